# A composite action: one run of ackproof, with caches, annotations, a job summary and the evidence as
# an artifact. Use it as OWNER/ackproof/ci/pipelines/github@REF, or by its path in a checkout.
name: ackproof
description: Runs suites or tests a service against real brokers and keeps the evidence

inputs:
  command:
    description: >-
      `run` for suites, `try` or `chaos` for the service in ackproof.yaml, `audit` for known defects, or `build` to fill
      the cache
    default: run
  arguments:
    description: Arguments of that command, one a line, without quotes
    default: ''
  directory:
    description: Directory in which the command runs
    default: .
  name:
    description: Name of the artifact; each job of a matrix needs its own
    default: ackproof
  merge:
    description: Pattern of artifact names, such as `shard-*`. Merges those shards instead of running suites
    default: ''

runs:
  using: composite
  steps:
    - id: place
      shell: bash
      env:
        ACTION: ${{ github.action_path }}
      run: |
        top=$(cd "$ACTION/../../.." && pwd)
        printf '%s\n' "root=$top" "target=${CARGO_TARGET_DIR:-$top/target}" "day=$(date +%F)" >>"$GITHUB_OUTPUT"

    # GitHub-hosted runners have every build tool except protoc.
    - shell: bash
      run: |
        if [[ ${RUNNER_ENVIRONMENT-} == github-hosted && -z ${ACKPROOF_BIN-} && ${ACKPROOF_INSTALL-} != never ]] &&
          ! command -v protoc && command -v sudo; then
          sudo apt-get -q update
          sudo apt-get -q install -y protobuf-compiler
        fi

    # Caches images, workers and the runner. The key changes daily; the newest entry is restored.
    - id: cache
      uses: actions/cache/restore@v6
      with:
        path: |
          ~/.cache/ackproof
          ~/.cargo/registry
          ${{ steps.place.outputs.target }}
        key: ackproof-${{ runner.os }}-${{ runner.arch }}-${{ inputs.name }}-${{ steps.place.outputs.day }}
        restore-keys: |
          ackproof-${{ runner.os }}-${{ runner.arch }}-${{ inputs.name }}-
          ackproof-${{ runner.os }}-${{ runner.arch }}-

    - if: inputs.merge
      uses: actions/download-artifact@v8
      with:
        pattern: ${{ inputs.merge }}
        path: ${{ inputs.directory }}/ackproof-out/shards

    - id: run
      shell: bash
      env:
        COMMAND: ${{ inputs.command }}
        DIRECTORY: ${{ inputs.directory }}
        MERGE: ${{ inputs.merge }}
        ROOT: ${{ steps.place.outputs.root }}
        ARGUMENTS: ${{ inputs.arguments }}
      run: |
        cd "$DIRECTORY" || exit 2
        mapfile -t words < <(grep . <<<"$ARGUMENTS")
        if [ -n "$MERGE" ]; then
          # A single artifact is downloaded without a folder of its own.
          mapfile -t shards < <(find ackproof-out/shards -maxdepth 2 -name previous-run -prune -o -name plan.json -printf '%h\n' | sort)
          words=(--merge "${shards[@]}" "${words[@]}")
        elif [[ $COMMAND =~ ^(try|chaos|audit|build)$ ]]; then
          words=("--$COMMAND" "${words[@]}")
        elif [ "$COMMAND" != run ]; then
          echo "invalid command '$COMMAND': expected run, try, chaos, audit or build" >&2
          exit 2
        fi
        "$ROOT/ci/pipelines/run" "${words[@]}"

    - if: always() && steps.run.outputs.out
      uses: actions/upload-artifact@v7
      with:
        name: ${{ inputs.name }}
        path: ${{ steps.run.outputs.out }}
        if-no-files-found: warn

    # actions/cache would save only if the job succeeds. An entry cannot be replaced, so an unfinished
    # build must not take the day's key.
    - if: ${{ !cancelled() && steps.run.outputs.built && steps.cache.outputs.cache-hit != 'true' }}
      uses: actions/cache/save@v6
      with:
        path: |
          ~/.cache/ackproof
          ~/.cargo/registry
          ${{ steps.place.outputs.target }}
        key: ${{ steps.cache.outputs.cache-primary-key }}
