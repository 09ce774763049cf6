# shellcheck shell=bash
# Installs pinned Python and Node.js packages into the ackproof cache. Source it from a script.

cache=$(realpath -m "${ACKPROOF_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/ackproof}")

# cached RUNTIME INSTALLER FILE...: print the folder that `INSTALLER FOLDER FILE...` filled.
# A new runtime version, a changed file or an interrupted installation causes a fresh one.
cached() (
  local runtime=$1 installer=$2 key folder
  shift 2
  key=$({ "$runtime" --version && cat "$@"; } | sha256sum) || exit
  folder=$cache/tools/$runtime-${key:0:16}
  mkdir -p "$cache/tools" && exec 9>"$folder.lock" && flock 9 || exit
  if [ ! -f "$folder/complete" ]; then
    rm -rf "$folder" && "$installer" "$folder" "$@" >&2 && touch "$folder/complete" || exit
  fi
  echo "$folder"
)

# Uses the runtime that `cached` was given.
install_venv() {
  "$runtime" -m venv "$1" && "$1/bin/pip" install --quiet --disable-pip-version-check -r "$2"
}

install_node_modules() {
  mkdir "$1" && cp "${@:2}" "$1" &&
    npm ci --prefix "$1" --ignore-scripts --no-audit --no-fund --loglevel=error
}

# Export the bin folder of a virtual environment that can run the programs in fixtures/consumers.
# pulsar-client has no wheel for a newer Python than the one in .python-version.
provide_consumer_python() {
  local venv
  venv=$(cached "python$(<.python-version)" install_venv fixtures/consumers/requirements.txt) || return
  export ACKPROOF_TEST_PYTHON_BIN=$venv/bin
}

install_compose() {
  micromamba create --yes --quiet --prefix "$1" -c conda-forge docker-compose=5
}

# Put docker-compose from conda-forge on the PATH, unless Compose is installed.
provide_compose() {
  local folder
  if docker compose version >/dev/null 2>&1 || have docker-compose; then return; fi
  folder=$(cached micromamba install_compose /dev/null) || return
  export PATH=$PATH:$folder/bin
}

install_nextest() {
  local version=0.9.132
  if have micromamba; then
    micromamba create --yes --quiet --prefix "$1" -c conda-forge "cargo-nextest=$version" && return
  fi
  cargo install --locked --root "$1" "cargo-nextest@$version"
}

# Put cargo-nextest on the PATH, unless it is installed.
provide_nextest() {
  local folder
  if have cargo-nextest; then return; fi
  folder=$(cached cargo install_nextest /dev/null) || return
  export PATH=$PATH:$folder/bin
}

mdbook_version=0.5.2

install_mdbook() {
  if have micromamba; then
    micromamba create --yes --quiet --prefix "$1" -c conda-forge "mdbook=$mdbook_version" && return
  fi
  cargo install --locked --root "$1" "mdbook@$mdbook_version"
}

# Put the pinned mdBook on the PATH. Other versions differ in their preprocessor protocol.
provide_mdbook() {
  local folder
  if [ "$(mdbook --version 2>/dev/null)" = "mdbook v$mdbook_version" ]; then return; fi
  folder=$(cached cargo install_mdbook - <<<"mdbook $mdbook_version") || return
  export PATH=$folder/bin:$PATH
}
