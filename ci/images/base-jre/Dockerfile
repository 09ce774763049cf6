# Adds a headless Java to the Debian base. The JVM servers share the result, so it contains no
# server and no server settings.
FROM ackproof/base:bookworm
ARG JAVA
# Debian 12 has only Java 17. Newer versions come from Debian 13, on the same mirror.
RUN if [ "$JAVA" != 17 ]; then \
      find /etc/apt -type f \( -name sources.list -o -name '*.sources' \) \
        -exec sed -i 's/bookworm/trixie/g' {} +; \
    fi \
 && apt-get -qq update \
 && mkdir -p /usr/share/man/man1 \
 && DEBIAN_FRONTEND=noninteractive apt-get -qq install -y --no-install-recommends "openjdk-$JAVA-jre-headless" \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/archives/*.deb /tmp/hsperfdata_*
