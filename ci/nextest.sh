# shellcheck shell=bash disable=SC2154
# Builds the Rust tests and runs them with cargo-nextest, as scheduled in .config/nextest.toml.
# Source it after tools.sh and steps.sh.

# linting_cargo ARGUMENT...: every Cargo command on the test build needs the same compiler.
linting_cargo() { RUSTC_WORKSPACE_WRAPPER=$here/clippy-rustc cargo "$@"; }

# Builds and lints every target. Also saves the list of binaries, so that `run_tests` need not wait
# for the Cargo lock.
build_tests() {
  provide_nextest &&
    linting_cargo build --lib --bins --tests --examples &&
    linting_cargo nextest list --tests --list-type binaries-only --message-format json \
      >"$scratch/binaries.json" &&
    cargo metadata --format-version 1 --no-deps >"$scratch/metadata.json"
}

# run_tests [NEXTEST_OPTION]...: adds the results to the totals. Running no test is a failure.
run_tests() {
  local log code=0
  log=$(mktemp -p "$scratch")
  cargo nextest run --color never --binaries-metadata "$scratch/binaries.json" \
    --cargo-metadata "$scratch/metadata.json" "$@" 2>&1 | tee "$log" || code=$?
  sed -nE 's|^ *Summary \[.*\] ([0-9]+)(/[0-9]+)? tests? run: ([0-9]+) passed.*|\1 \3|p' "$log" \
    >>"$scratch/tests"
  grep -aE -A 2 "^ *thread '.*panicked at" "$log" | cut -c 1-300 >>"$scratch/panics"
  return "$code"
}

live_tests() { run_tests --profile live --run-ignored only "$@"; }

extended_tests() { run_tests --profile extended --run-ignored all "$@"; }
