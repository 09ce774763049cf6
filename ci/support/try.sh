# shellcheck shell=bash
# Compares the result of `ackproof try` with a known one, or times it. Source it after steps.sh, and
# call `end_tries` on exit.

work=$(mktemp -d -t "ackproof-${0##*/}.XXXXXX")
checker=$(realpath "$(dirname "${BASH_SOURCE[0]}")/check_try.py")

# has_result EXPECTATION COMMAND...: keeps the output only if the result differs. EXPECTATION is
# `pass`, or a line in the notation of fixtures/testdata/recordings/README.md.
has_result() {
  local expectation=$1 folder code=0 expected_code=1
  [[ ! $expectation =~ ^([^ ]+ +)?pass( |$) ]] || expected_code=0
  [[ ! $expectation =~ ^[^\ ]+\ +(ask|inconclusive)\  ]] || expected_code=3
  folder=$(mktemp -d -p "$work") || return
  "${@:2}" --dir "$folder/try" >"$folder/log" 2>&1 </dev/null || code=$?
  if [ "$code" != "$expected_code" ]; then
    tail -n 40 "$folder/log"
    say "exit code $code, expected $expected_code; the output is in $folder" >&2
    return 1
  fi
  if [ "$expectation" != pass ] && ! python3 "$checker" "$folder/try/out" <<<"$expectation"; then
    say "the report is not as expected; the output is in $folder" >&2
    return 1
  fi
  rm -r "$folder"
}

# milliseconds EXIT_CODE COMMAND...: prints how long COMMAND took, if it had that exit code.
milliseconds() {
  local folder
  folder=$(mktemp -d -p "$work") && milliseconds_in "$folder" "$@" && rm -r "$folder"
}

# milliseconds_in FOLDER EXIT_CODE COMMAND...: the same, and keeps the output in FOLDER.
milliseconds_in() {
  local folder=$1 began code=0
  shift
  began=$(date +%s%3N)
  # In the checkout, an earlier build would find worker manifests that may be too new for it.
  env --chdir "$folder" "${@:2}" --dir "$folder/try" >"$folder/log" 2>&1 </dev/null || code=$?
  if [ "$code" != "$1" ]; then
    say "exit code $code, expected $1; the output is in $folder" >&2
    return 1
  fi
  echo $(($(date +%s%3N) - began))
}

# at_most PERCENT MEASURED REFERENCE
at_most() {
  say "$2 ms is $((100 * $2 / $3))% of $3 ms, and the limit is $1%"
  [ $((100 * $2)) -le $(($1 * $3)) ]
}

end_tries() {
  end_steps
  rmdir --ignore-fail-on-non-empty "$work"
}
