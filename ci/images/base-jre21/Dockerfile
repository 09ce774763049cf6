# Headless Java 21. Debian 12 does not have it, so it comes from Debian 13 on the same mirror.
FROM ackproof/base:bookworm
RUN sed -i 's/ bookworm / trixie /' /etc/apt/sources.list \
 && apt-get -qq update \
 && mkdir -p /usr/share/man/man1 \
 && DEBIAN_FRONTEND=noninteractive apt-get -qq install -y --no-install-recommends openjdk-21-jre-headless \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/archives/*.deb /tmp/hsperfdata_*
