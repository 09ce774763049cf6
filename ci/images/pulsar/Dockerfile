# base: jre
# Builds a Pulsar image from the jars in payload/lib, with the same command, variables and paths as
# apachepulsar/pulsar. ackproof's broker settings are not built in: they are passed as
# PULSAR_PREFIX_* variables at start-up.
ARG BASE
FROM $BASE
RUN useradd -u 10000 -g 0 -M -d /pulsar pulsar \
 && mkdir -p /pulsar/data /pulsar/logs /pulsar/download && chown -R 10000:0 /pulsar
COPY --chown=10000:0 payload/lib /pulsar/lib
COPY --chown=10000:0 bin /pulsar/bin
COPY --chown=10000:0 conf /pulsar/conf
ENV PATH=$PATH:/pulsar/bin
WORKDIR /pulsar
USER 10000:0
COPY warm-up /tmp/warm-up
RUN bash /tmp/warm-up
EXPOSE 6650 8080
# The runner builds an image again that lacks this label, if it needs a cluster.
LABEL dev.ackproof.cluster=true
