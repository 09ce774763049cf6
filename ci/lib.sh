# shellcheck shell=bash
# Sourced by the scripts of this folder: takes the name and the arguments of the script that sources it.
# Gives its head as `--help`, progress lines, probes with a deadline, and the runner's state folder.
# It must never change anything outside the shell that sources it.

case ${1-} in
  -h | --help)
    sed -n '2,/^[^#]/s/^# \{0,1\}//p' "$0"
    exit 0
    ;;
esac

started_at=$(date +%s)

# The runner keeps its locks in the same place.
state_folder() {
  if [ -n "${XDG_STATE_HOME-}" ]; then
    echo "$XDG_STATE_HOME/ackproof"
  elif [ -n "${HOME-}" ]; then
    echo "$HOME/.local/state/ackproof"
  else
    echo "${TMPDIR:-/tmp}/ackproof-$(id -u)"
  fi
}

say() {
  printf '[%4ds] %s: %s\n' "$(($(date +%s) - started_at))" "${0##*/}" "$*"
}

fail() {
  say "$*" >&2
  exit 1
}

usage_error() {
  echo "${0##*/}: $*; see --help" >&2
  exit 2
}

# use_target_folder CHECKOUT: export an absolute CARGO_TARGET_DIR, so that all builds share it.
use_target_folder() {
  CARGO_TARGET_DIR=$(realpath -ms "${CARGO_TARGET_DIR:-$1/target}")
  export CARGO_TARGET_DIR
}

# poll SECONDS COMMAND...: true as soon as the command is, false when the deadline has passed.
poll() {
  local deadline=$(($(date +%s) + $1))
  shift
  until "$@" >/dev/null 2>&1; do
    [ "$(date +%s)" -lt "$deadline" ] || return 1
    sleep 0.2
  done
}

have() {
  command -v "$1" >/dev/null 2>&1
}

engine_answers() {
  have docker && timeout 20 docker info >/dev/null 2>&1
}

has_image() {
  docker image inspect "$1" >/dev/null 2>&1
}

# upstream_image SERVER VERSION: the published image, on the mirror if there is one.
upstream_image() {
  local repository=$1
  case $1 in
    kafka) repository=apache/kafka ;;
    pulsar) repository=apachepulsar/pulsar ;;
  esac
  echo "${ACKPROOF_REGISTRY:+${ACKPROOF_REGISTRY%/}/}$repository:$2"
}

# can_pull IMAGE: does not wait for the download. Docker prints its first line once the registry has
# served the manifest, and gives up on a silent registry before this timeout.
can_pull() (
  exec 3< <(exec timeout 40 docker pull "$1")
  if read -r -u 3; then
    kill "$!" 2>/dev/null || true
  else
    # Podman prints nothing here until it has finished.
    wait "$!" || [ $? = 124 ]
  fi
)

# Debian 12 has Go 1.19, which cannot read the worker's go.mod.
has_go() {
  go -C "${BASH_SOURCE[0]%/*}/../fixtures/workers/go" list -m >/dev/null 2>&1
}

# May packages be installed? Only on Debian, as root, and unless ACKPROOF_INSTALL says never.
may_install() {
  [ "$(id -u)" = 0 ] && [ -f /etc/debian_version ] && [ "${ACKPROOF_INSTALL:-auto}" != never ] &&
    have apt-get
}

# start_time PID: when a process began, in ticks since boot; a process id alone is used again.
start_time() {
  sed 's/.*) //' "/proc/$1/stat" 2>/dev/null | cut -d ' ' -f 20
}
