# shellcheck shell=bash
# Runs a command beside four busy processes. Call `stop_busy` after it, and on exit.

busy_processes=()

# with_busy COMMAND...
with_busy() {
  for _ in 1 2 3 4; do
    sh -c 'while :; do :; done' &
    busy_processes+=($!)
  done
  "$@"
}

stop_busy() {
  if [ ${#busy_processes[@]} -gt 0 ]; then
    kill "${busy_processes[@]}" 2>/dev/null || true
    wait "${busy_processes[@]}" 2>/dev/null || true
  fi
  busy_processes=()
}
