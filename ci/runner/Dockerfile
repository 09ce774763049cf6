# The runner image. ci/release builds it with the unpacked release archive as its context.
# BASE needs a shell, zlib, libgcc and a glibc at least as new as that of the build machine.
ARG BASE
FROM $BASE
COPY bin /usr/local/bin
COPY share /usr/local/share
# Fail here, not in a user's job, if the base image cannot load the binaries.
RUN ackproof --version && ! ldd /usr/local/bin/ackproof-worker 2>&1 | grep 'not found'
WORKDIR /workspace
ENTRYPOINT ["ackproof"]
CMD ["--help"]
