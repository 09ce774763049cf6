# base: jre
# Builds a Kafka image from the jars in payload/libs, with the same command, variables and paths as
# apache/kafka. Broker settings are not built in: pass them as KAFKA_* variables at start-up.
ARG BASE
FROM $BASE
RUN groupadd -g 1000 appuser && useradd -u 1000 -g 1000 -M -d /opt/kafka appuser \
 && mkdir -p /opt/kafka/config /opt/kafka/logs /etc/kafka/docker /etc/kafka/secrets \
      /mnt/shared/config /var/lib/kafka/data \
 && touch /opt/kafka/config/server.properties \
 && chown -R 1000:1000 /opt/kafka /etc/kafka /mnt/shared /var/lib/kafka
COPY --chown=1000:1000 payload/libs /opt/kafka/libs
COPY --chown=1000:1000 docker /etc/kafka/docker
USER 1000:1000
COPY warm-up /tmp/warm-up
RUN bash /tmp/warm-up
EXPOSE 9092
CMD ["/etc/kafka/docker/run"]
