# shellcheck shell=bash
# Compares the exit code of `ackproof try` with a known one. Source it after steps.sh, and call
# `end_tries` on exit.

work=$(mktemp -d -t "ackproof-${0##*/}.XXXXXX")

# exits_with CODE COMMAND...: keeps the output only if the exit code differs.
exits_with() {
  local folder code=0
  folder=$(mktemp -d -p "$work") || return
  "${@:2}" --dir "$folder/try" >"$folder/log" 2>&1 </dev/null || code=$?
  if [ "$code" != "$1" ]; then
    tail -n 40 "$folder/log"
    say "exit code $code, expected $1; the output is in $folder" >&2
    return 1
  fi
  rm -r "$folder"
}

end_tries() {
  end_steps
  rmdir --ignore-fail-on-non-empty "$work"
}
