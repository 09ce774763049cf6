# Copy to .github/workflows/ackproof.yml. Replace OWNER and REF with the location of ackproof.
on:
  push:
  pull_request:
  schedule: [{cron: '17 2 * * *'}]
permissions: {contents: read}
jobs:
  ackproof:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - uses: OWNER/ackproof/ci/pipelines/github@REF
        with:
          command: try
          # The nightly run has all default scenarios.
          arguments: |
            --locked
            ${{ github.event_name != 'schedule' && '--quick' || '' }}
