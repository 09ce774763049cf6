# shellcheck shell=bash
# Runs named steps and reports their results and durations. Source it after lib.sh, and call
# `end_steps` on exit. Results are kept in files so that background steps count too.

scratch=$(mktemp -d)
touch "$scratch"/{steps,tests,skipped,panics}
# By process id, the function that each job runs.
background_jobs=()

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

# can_run NAME TOOL...: true if every tool is usable. Otherwise the step is recorded as not run.
can_run() {
  local tool absent=
  for tool in "${@:2}"; do
    if [ "$tool" = go ]; then
      has_go || absent+=', the Go version of fixtures/workers/go/go.mod'
    else
      have "$tool" || absent+=", $tool"
    fi
  done
  [ -n "$absent" ] || return 0
  cannot_run "$1" "needs ${absent#, }"
  return 1
}

# keep_panics LOG: the summary repeats why each Rust test failed.
keep_panics() {
  grep -aE -A 2 "^ *thread '.*panicked at" "$1" | cut -c 1-300 >>"$scratch/panics"
}

# in_background FUNCTION: run its steps beside the next ones. `join_background` prints the output.
in_background() {
  # Its own process group lets `end_steps` stop all of it.
  set -m
  "$1" >"$scratch/$1.log" 2>&1 </dev/null &
  background_jobs[$!]=$1
  set +m
}

join_background() {
  local job name
  for job in "${!background_jobs[@]}"; do
    name=${background_jobs[job]}
    wait "$job" || record FAILED 0 "$name ended early (exit code $?)"
    unset 'background_jobs[job]'
    cat "$scratch/$name.log"
  done
}

# Print every step and the test totals. Fails if any step failed.
summarize() {
  cat "$scratch/panics" "$scratch/steps"
  # Each line has the numbers of tests that ran and that passed.
  awk -v skipped="$(wc -l <"$scratch/skipped")" '{ passed += $2; failed += $1 - $2 }
    END { if (NR) print passed " passed, " failed " failed, " skipped " skipped" }' "$scratch/tests"
  ! grep -q '^FAILED' "$scratch/steps"
}

end_steps() {
  local job
  for job in "${!background_jobs[@]}"; do
    kill -TERM -- "-$job" 2>/dev/null || true
    wait "$job" 2>/dev/null || true
  done
  rm -rf "$scratch"
}
