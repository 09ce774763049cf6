# shellcheck shell=bash
# Helpers for scripts that test an installed ackproof. Source it after lib.sh.

# unpack_archive ARCHIVE PREFIX: verify the checksum and install, as a user would.
unpack_archive() {
  (cd "$(dirname "$1")" && sha256sum --quiet --check "${1##*/}.sha256") &&
    mkdir -p "$2" && tar -xzf "$1" -C "$2" --strip-components=1
}

# isolated PREFIX FOLDER ARGUMENT...: run PREFIX/bin/ackproof in the new, empty FOLDER, with an empty
# cache, no checkout, and only a shell and Docker's programs on PATH.
isolated() {
  local tools=$2.tools tool
  mkdir "$2" "$tools" || return
  for tool in sh docker $(compgen -c docker-credential-); do
    ln -sf "$(command -v "$tool")" "$tools" || return
  done
  env --chdir "$2" -u ACKPROOF_ROOT -u ACKPROOF_WORKERS -u ACKPROOF_CACHE -u CARGO \
    -u CARGO_TARGET_DIR XDG_CACHE_HOME="$2.cache" PATH="$1/bin:$tools" ackproof "${@:3}"
}

# all_passed OUTPUT_FOLDER: exit code 0 alone would also allow known and unsupported cells.
all_passed() {
  jq --exit-status '.summary | .cells > 0 and .pass == .cells and
    .controls > 0 and .controls_caught == .controls' "$1/report.json" >/dev/null && return
  say "$1: expected every cell to pass and every negative control to be caught" >&2
  return 1
}
