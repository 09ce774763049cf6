# base: debian
# Builds a PostgreSQL image from payload/*.txz, or from Debian's package if there is no archive. It
# has the same variables, command and stop signal as the official `postgres` image.
# Server settings are not built in: pass them as `postgres -c KEY=VALUE`.
ARG BASE
FROM $BASE
ARG VERSION
RUN groupadd -g 999 postgres && useradd -u 999 -g 999 -d /var/lib/postgresql -s /bin/bash postgres
COPY payload /tmp/payload/
COPY docker-entrypoint.sh /usr/local/bin/
COPY set-up /tmp/
RUN sh /tmp/set-up "$VERSION" && rm -r /tmp/payload /tmp/set-up
ENV PATH=$PATH:/opt/postgres/bin PGDATA=/var/lib/postgresql/data
STOPSIGNAL SIGINT
EXPOSE 5432
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["postgres"]
