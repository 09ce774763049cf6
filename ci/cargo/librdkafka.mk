# Compiles librdkafka without optimization in debug builds. .cargo/config.toml names this file.
# Exporting CFLAGS would make Cargo rebuild whenever it runs without them, and librdkafka's
# configure script overwrites WITHOUT_OPTIMIZATION.
ifeq ($(CARGO_PKG_NAME):$(OPT_LEVEL),rdkafka-sys:0)
CFLAGS += -O0 -g0
# The crate does not link the C++ library.
override LIBSUBDIRS := src
endif
