# shellcheck shell=bash
# Compares the result of `ackproof try` with a known one. Source it after steps.sh, and call
# `end_tries` on exit.

work=$(mktemp -d -t "ackproof-${0##*/}.XXXXXX")
checker=$(realpath "$(dirname "${BASH_SOURCE[0]}")/check_try.py")

# has_result EXPECTATION COMMAND...: keeps the output only if the result differs. EXPECTATION is
# `pass`, or a failure in the notation of fixtures/recordings/README.md.
has_result() {
  local expectation=$1 folder code=0 expected_code=1
  [ "$expectation" != pass ] || expected_code=0
  folder=$(mktemp -d -p "$work") || return
  "${@:2}" --dir "$folder/try" >"$folder/log" 2>&1 </dev/null || code=$?
  if [ "$code" != "$expected_code" ]; then
    tail -n 40 "$folder/log"
    say "exit code $code, expected $expected_code; the output is in $folder" >&2
    return 1
  fi
  if [ "$expectation" != pass ] && ! python3 "$checker" "$folder/try/out" <<<"$expectation"; then
    say "the run failed for another reason; the output is in $folder" >&2
    return 1
  fi
  rm -r "$folder"
}

end_tries() {
  end_steps
  rmdir --ignore-fail-on-non-empty "$work"
}
