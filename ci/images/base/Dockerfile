# Adds headless Java 17 to the Debian image that `debootstrap` builds. The JVM servers share this
# base, so it contains no server and no server settings.
FROM ackproof/base:bookworm
RUN apt-get -qq update \
 && mkdir -p /usr/share/man/man1 \
 && DEBIAN_FRONTEND=noninteractive apt-get -qq install -y --no-install-recommends openjdk-17-jre-headless \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/archives/*.deb /tmp/hsperfdata_*
