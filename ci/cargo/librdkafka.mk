# Shortens the build of librdkafka. .cargo/config.toml names this file.
# Exporting CFLAGS would make Cargo rebuild whenever it runs without them, and librdkafka's
# configure script overwrites WITHOUT_OPTIMIZATION.
ifeq ($(CARGO_PKG_NAME),rdkafka-sys)
CFLAGS += -g0
ifeq ($(OPT_LEVEL),0)
CFLAGS += -O0
endif
# The crate does not link the C++ library.
override LIBSUBDIRS := src
endif
