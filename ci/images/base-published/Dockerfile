# Takes the place of base/debootstrap, which needs root, where Debian's image can be pulled.
ARG BASE
FROM $BASE
RUN apt-get -qq update \
 && DEBIAN_FRONTEND=noninteractive apt-get -qq install -y --no-install-recommends xz-utils \
 && rm -rf /var/lib/apt/lists/*
ENV LANG=C.UTF-8
