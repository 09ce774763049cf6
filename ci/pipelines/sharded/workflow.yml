# Copy to .github/workflows/ackproof-nightly.yml. Replace OWNER and REF with the location of ackproof.
on:
  schedule: [{cron: '17 2 * * *'}]
  workflow_dispatch:
permissions: {contents: read}
jobs:
  shard:
    runs-on: ubuntu-latest
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2]
    steps:
      - uses: actions/checkout@v7
      - uses: OWNER/ackproof/ci/pipelines/github@REF
        with:
          name: shard-${{ matrix.shard }}
          arguments: |
            --locked
            --repeat=10
            --shard=${{ matrix.shard }}/${{ strategy.job-total }}
  merge:
    needs: shard
    if: ${{ !cancelled() }}
    runs-on: ubuntu-latest
    steps:
      - uses: OWNER/ackproof/ci/pipelines/github@REF
        with:
          merge: shard-*
