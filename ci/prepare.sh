# shellcheck shell=bash
# Sourced by ci/quickstart and ci/test after lib.sh: takes ACKPROOF_IMAGES (auto, local, upstream),
# ACKPROOF_INSTALL and ACKPROOF_KEEP_ENGINE. `prepare COMMAND...` leaves an engine and the images,
# made while COMMAND (a build) ran; what it started ends with the shell. It must never stop an
# engine that was there before, nor hide the log of a step that failed.

images_log=
images_job=
here=${here:?set by the script that sources this}

trap 'finish $?' EXIT
trap 'exit 130' INT TERM

# A script names its further needs (see ci/prerequisites) in `needs`.
prepare() {
  request_images
  local built=0
  "$@" || built=$?
  say "the build ended with $built"
  [ "$built" = 0 ] || exit "$built"
  wait_for_images
}

# Starts the engine, and obtains the images in the background, until `wait_for_images`.
request_images() {
  local all_needs obtain_images=pull_images
  read -ra all_needs <<<"engine build ${needs-}"
  if may_install; then
    "$here/prerequisites" "${all_needs[@]}" || exit $?
    start_engine
  fi
  if local_images_wanted; then
    all_needs+=(images)
    obtain_images=build_images
  fi
  "$here/prerequisites" "${all_needs[@]}" || exit $?

  images_log=$(mktemp)
  say "images: ${obtain_images%_images}ing them in the background (log: $images_log)"
  # A process group of its own, so that all of it can be ended at once.
  set -m
  "$obtain_images" >"$images_log" 2>&1 &
  images_job=$!
  set +m
}

start_engine() {
  local engine
  engine=$("$here/engine" ensure) || exit $?
  say "$engine"
  case $engine in *started*) started_engine=yes ;; esac
}

# servers_of SET: prints `SERVER VERSION` for each server of a set of suites/pins.yaml.
servers_of() {
  sed -nE "/^sets:/,\$ { /^  $1:/,/^  [^ ]/ s/^    ([a-z]+): /\1 /p }" "$here/../suites/pins.yaml"
}

# A script that needs only some servers lists them in `servers`, as `servers_of` does.
build_images() {
  if [ -z "${servers-}" ]; then
    "$here/images/build" all
  else
    xargs -P 2 -n 2 "$here/images/build" <<<"$servers"
  fi
}

# Without `servers`, the runner pulls the images that it needs.
pull_images() {
  [ -z "${servers-}" ] || images_to_pull <<<"$servers" | xargs -r -P 2 -n 1 docker pull --quiet
}

# Reads servers, and prints the upstream image of each for which the engine has none.
images_to_pull() {
  local server version image
  while read -r server version; do
    image=$(upstream_image "$server" "$version")
    has_image "ackproof/$server:$version" || has_image "$image" || echo "$image"
  done
}

# Local images are wanted when one is there and can be kept current, or when none can be pulled.
local_images_wanted() {
  case ${ACKPROOF_IMAGES:-auto} in
    local) return 0 ;;
    upstream) return 1 ;;
    auto) ;;
    *) fail "ACKPROOF_IMAGES is auto, local or upstream, not $ACKPROOF_IMAGES" ;;
  esac
  engine_answers || return 1
  if [ -n "$(docker image ls --quiet --filter label=dev.ackproof.server 'ackproof/*')" ]; then
    if may_install || "$here/prerequisites" images 2>/dev/null; then return 0; fi
  fi
  local probe error
  probe=$(images_to_pull <<<"${servers:-$(servers_of current)}" | sed -n 1p)
  if [ -z "$probe" ] || error=$(can_pull "$probe" 2>&1); then return 1; fi
  say "images: cannot pull $probe: $error" >&2
  say 'images: they must be built instead; set ACKPROOF_REGISTRY to use a mirror' >&2
}

wait_for_images() {
  [ -n "$images_job" ] || return 0
  local code=0
  wait "$images_job" || code=$?
  images_job=
  if [ "$code" != 0 ]; then
    tail -n 30 "$images_log" >&2
    rm -f "$images_log"
    say 'the images could not be obtained' >&2
    exit 3
  fi
  say 'images: ready'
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
