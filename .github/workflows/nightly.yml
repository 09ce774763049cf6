name: nightly

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

concurrency: nightly

jobs:
  extended:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    env:
      # Some tests derive their images from the local ones.
      ACKPROOF_IMAGES: local
      CARGO_INCREMENTAL: '0'
      CARGO_PROFILE_DEV_DEBUG: 'false'
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: fixtures/workers/go/go.mod
          cache: false
      # debootstrap needs Debian's keys, which Ubuntu does not install.
      - run: sudo apt-get -q update && sudo apt-get -q install -y debian-archive-keyring
      # Root can build the base image and install the missing packages.
      - run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" ci/extended
