# The runner image. In the context that ci/release gives it, `release` is the unpacked archive, and
# `docker` has the Docker CLI, its plugins and the CA certificates.
# BASE needs a shell, zlib, libgcc and a glibc at least as new as that of the build machine.
ARG BASE
FROM $BASE
COPY docker /
COPY release /usr/local
# Fail here, not in a user's job, if the base image cannot load the binaries.
RUN ackproof --version && docker compose version \
 && ! ldd /usr/local/bin/ackproof-worker 2>&1 | grep 'not found'
# The launcher's home volume inherits this mode, so that any user can write to it.
RUN install -d -m 1777 /var/lib/ackproof
WORKDIR /workspace
ENTRYPOINT ["ackproof"]
CMD ["--help"]
