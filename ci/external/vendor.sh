# shellcheck shell=bash
# Tests another vendor's server, for the scripts of this folder. Source it after lib.sh.
# The functions take the script's arguments: `ACKPROOF OUT [RUN_OPTION]...` or `--with FILE COMMAND...`.

check_arguments() {
  [ $# -ge 2 ] || usage_error "expected ackproof's binary and an output directory"
  [[ $1 != --with || $# -ge 3 ]] || usage_error "expected a file and a command after --with"
}

# describe_product SERVER_FILE PROJECT VERSION URL: write the file for `--implementation` beside the
# cluster or pins file. It is JSON, so that ci/conformance-table can read it too.
describe_product() {
  cat >"$(implementation_of "$1")" <<END
{"organization": "ackproof, not the vendor", "project": "$2", "version": "$3", "url": "$4", "contact": "none"}
END
}

implementation_of() { echo "${1%.*}.implementation.json"; }

# test_server cluster|pins SERVER_FILE DEFAULT_OPTIONS ARGUMENT...
# Returns the exit code of the run or of COMMAND. Exits with 1 if the report or the clean-up fails.
test_server() {
  local kind=$1 server_file=$2 implementation options status=0
  implementation=$(implementation_of "$server_file")
  read -r -a options <<<"$3"
  shift 3
  if [ "$1" = --with ]; then
    mkdir -p "$(dirname "$2")"
    cp "$server_file" "$2"
    cp "$implementation" "$(implementation_of "$2")"
    "${@:3}"
    return
  fi

  local ackproof=$1 out=$2 server_options=("$server_file") log=$server_file.log
  [ $# = 2 ] || options=("${@:3}")
  [ "$kind" = pins ] || server_options=(--cluster "$server_file")
  "$ackproof" run "${server_options[@]}" --out "$out" "${options[@]}" 2>&1 | tee "$log" || status=$?
  # A folder with a conformance report is refused with 2, and keeps its earlier run.
  if [ "$status" != 2 ] && [ -f "$out/report.json" ]; then
    "$ackproof" report conformance "$out" --implementation "$implementation" ||
      fail "cannot write the conformance report"
    "$ackproof" verify "$out/conformance.yaml" || fail "the conformance report does not verify"
  fi
  if grep -q 'cannot confirm the clean-up' "$log"; then
    fail "the run left topics or groups behind"
  fi
  return "$status"
}
