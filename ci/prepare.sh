# shellcheck shell=bash
# Sourced by ci/quickstart and ci/test after lib.sh: takes ACKPROOF_IMAGES (auto, local, upstream),
# ACKPROOF_INSTALL and ACKPROOF_KEEP_ENGINE. `prepare COMMAND...` leaves an engine and the images,
# made while COMMAND (a build) ran; what it started ends with the shell. It must never stop an
# engine that was there before, nor hide the log of a step that failed.

images_log=
images_job=
here=${here:?set by the script that sources this}
export MAKEFILES=$here/librdkafka.mk

trap 'finish $?' EXIT
trap 'exit 130' INT TERM

prepare() {
  "$here/prerequisites" engine build || exit $?
  local engine
  engine=$("$here/engine" ensure) || exit $?
  say "$engine"
  case $engine in *started*) started_engine=yes ;; esac

  if local_images_wanted; then
    "$here/prerequisites" images || exit $?
    images_log=$(mktemp)
    say "images: local ones, beside the build (log: $images_log)"
    # A process group of its own, so that all of it can be ended at once.
    set -m
    build_images >"$images_log" 2>&1 &
    images_job=$!
    set +m
  else
    say 'images: the runner pulls the upstream ones'
  fi

  local built=0
  "$@" || built=$?
  say "the build ended with $built"
  wait_for_images
  [ "$built" = 0 ] || exit "$built"
}

# A script that needs only one set of suites/pins.yaml names it in `image_set`.
build_images() {
  if [ -z "${image_set-}" ]; then
    "$here/images/build" all
  else
    sed -nE "/^sets:/,\$ { /^  $image_set:/,/^  [^ ]/ s/^    ([a-z]+): / \1 /p }" \
      "$here/../suites/pins.yaml" | xargs -P 2 -n 2 "$here/images/build"
  fi
}

# Local images are wanted when one is there already, or when none can be pulled.
local_images_wanted() {
  case ${ACKPROOF_IMAGES:-auto} in
    local) return 0 ;;
    upstream) return 1 ;;
    auto) ;;
    *) fail "ACKPROOF_IMAGES is auto, local or upstream, not $ACKPROOF_IMAGES" ;;
  esac
  [ -z "$(docker image ls --quiet --filter label=dev.ackproof.server)" ] || return 0
  local probe=${ACKPROOF_REGISTRY:+${ACKPROOF_REGISTRY%/}/}apache/kafka:4.3.1
  say "images: none is here, trying to pull $probe"
  local error code=0
  error=$(timeout 300 docker pull --quiet "$probe" 2>&1) || code=$?
  [ "$code" != 0 ] || return 1
  [ "$code" != 124 ] || error='timed out after 300 s'
  say "images: cannot pull $probe: $error" >&2
  say 'images: building local images instead; set ACKPROOF_REGISTRY to use a mirror' >&2
}

wait_for_images() {
  [ -n "$images_job" ] || return 0
  local code=0
  wait "$images_job" || code=$?
  images_job=
  if [ "$code" != 0 ]; then
    tail -n 30 "$images_log" >&2
    rm -f "$images_log"
    say 'the images could not be built' >&2
    exit 3
  fi
  say "images: $(grep -c ' built$\| is current$' "$images_log") are there"
  rm -f "$images_log"
}

# finish EXIT_CODE
finish() {
  local code=$1
  trap - EXIT
  if [ -n "$images_job" ]; then
    kill -TERM -- "-$images_job" 2>/dev/null || true
    wait "$images_job" 2>/dev/null || true
    rm -f "$images_log"
  fi
  if [ "${started_engine-}" = yes ] && [ "${ACKPROOF_KEEP_ENGINE-}" != 1 ]; then
    say "$("$here/engine" stop)" || true
  fi
  exit "$code"
}
