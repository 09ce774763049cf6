name: release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  build:
    strategy:
      matrix:
        include:
          # The crate and the launcher are the same for all architectures.
          - {runner: ubuntu-24.04, parts: crate archive image launcher}
          - {runner: ubuntu-24.04-arm, parts: archive image}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    env:
      # The binaries need the glibc of the build machine, so keep this equal to the runners.
      BASE: ubuntu:24.04
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup update stable
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - run: sudo apt-get -q update && sudo apt-get -q install -y protobuf-compiler
      # The image gets these plugins from this machine.
      - run: docker compose version && docker buildx version
      - run: ci/release --tag "$GITHUB_REF_NAME" --base "$BASE" ${{ matrix.parts }}
      - run: ci/checks/install-check --base "$BASE"
      - uses: actions/upload-artifact@v7
        with:
          name: dist-${{ matrix.runner }}
          path: target/dist
          if-no-files-found: error

  # A separate job, so that no build script runs with write access to the repository.
  publish:
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: dist-*
          merge-multiple: true
      - run: sha256sum --check ./*.sha256
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes ./*
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
