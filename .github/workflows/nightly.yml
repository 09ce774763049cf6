name: nightly

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:
    inputs:
      parts:
        description: Names of parts of ci/extended, or --all. If empty, the default parts run
        type: string

permissions:
  contents: read

concurrency: nightly

jobs:
  parts:
    runs-on: ubuntu-24.04
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - id: list
        # A named shell has pipefail, so an unknown part fails this step.
        shell: bash
        env:
          PARTS: ${{ inputs.parts }}
        run: |
          read -ra parts <<<"$PARTS"
          names=$(ci/extended --list "${parts[@]}" | jq -Rnc '[inputs]')
          echo "names=$names" >>"$GITHUB_OUTPUT"

  extended:
    needs: parts
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.parts.outputs.names) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    env:
      PART: ${{ matrix.part }}
      # Some tests derive their images from the local ones.
      ACKPROOF_IMAGES: local
      CARGO_INCREMENTAL: '0'
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup update stable
      - uses: actions/setup-go@v7
        with:
          go-version-file: fixtures/services/go-outbox/go.mod
          cache: false
      - uses: actions/setup-java@v6
        with:
          distribution: temurin
          java-version: 25
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      # Some parts install servers from conda-forge.
      - uses: mamba-org/setup-micromamba@v2
      # debootstrap needs Debian's keys, which Ubuntu does not install.
      - run: sudo apt-get -q update && sudo apt-get -q install -y debian-archive-keyring
      # Root can build the base image and install the missing packages.
      - run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" ci/extended "$PART"

  # `ci/extended` runs only local images. These are the ones that users get.
  published-images:
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    env:
      CARGO_INCREMENTAL: '0'
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup update stable
      - run: sudo apt-get -q update && sudo apt-get -q install -y protobuf-compiler
      - id: build
        run: cargo build --locked --bins && echo "$PWD/target/debug" >>"$GITHUB_PATH"
      - name: The quick profile
        run: ackproof run --images upstream --workers rust --profile quick --out target/out/quick
      - name: A restart of each server
        if: ${{ !cancelled() && steps.build.outcome == 'success' }}
        run: >-
          ackproof run --images upstream --workers rust --out target/out/restarts
          --filter 'id(at-least-once/broker-killed) or id(at-least-once/database-killed)'
      - name: The Compose example
        if: ${{ !cancelled() && steps.build.outcome == 'success' }}
        working-directory: fixtures/services/compose
        run: ackproof try --images upstream --dir "$GITHUB_WORKSPACE/target/out/compose"
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: published-images
          path: target/out
