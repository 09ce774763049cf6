# shellcheck shell=bash
# Runs named steps and reports their results and durations. Source it after lib.sh, and call
# `end_steps` on exit. Results are kept in files so that background steps count too.

scratch=$(mktemp -d)
touch "$scratch"/{steps,tests,panics}
background_job=

# record RESULT SECONDS NAME
record() {
  say "$1: $3 ($2 s)"
  printf '%-7s %5d s  %s\n' "$@" >>"$scratch/steps"
}

# step NAME COMMAND...: a failure does not stop later steps. `set -e` is off inside COMMAND.
step() {
  local began=$SECONDS
  if "${@:2}"; then
    record ok $((SECONDS - began)) "$1"
  else
    record FAILED $((SECONDS - began)) "$1 (exit code $?)"
  fi
}

# cannot_run NAME REASON: a failure in CI, and a reported skip elsewhere.
cannot_run() {
  if [ -n "${CI-}" ]; then record FAILED 0 "$1: $2"; else record SKIPPED 0 "$1: $2"; fi
}

# in_background FUNCTION: run its steps at the lowest priority. `join_background` prints the output.
in_background() {
  # Its own process group lets `end_steps` stop all of it.
  set -m
  (
    renice 19 -p "$BASHPID" >/dev/null
    "$1"
  ) >"$scratch/background" 2>&1 </dev/null &
  background_job=$!
  set +m
}

join_background() {
  [ -n "$background_job" ] || return 0
  wait "$background_job" || record FAILED 0 "background steps ended early (exit code $?)"
  background_job=
  cat "$scratch/background"
}

# Print every step and the test totals. Fails if any step failed.
summarize() {
  cat "$scratch/panics" "$scratch/steps"
  # Each line has the numbers of tests that ran and that passed.
  awk '{ passed += $2; failed += $1 - $2 }
    END { if (NR) print passed " passed, " failed " failed" }' "$scratch/tests"
  ! grep -q '^FAILED' "$scratch/steps"
}

end_steps() {
  if [ -n "$background_job" ]; then
    kill -TERM -- "-$background_job" 2>/dev/null || true
    wait "$background_job" 2>/dev/null || true
  fi
  rm -rf "$scratch"
}
