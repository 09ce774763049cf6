# Copy to .github/workflows/ackproof-upgrade.yml. Replace OWNER and REF with the location of ackproof.
on:
  pull_request:
    # The files that your dependency updates change.
    paths:
      - '**/Cargo.lock'
      - '**/Dockerfile'
      - '**/build.gradle*'
      - '**/go.mod'
      - '**/package-lock.json'
      - '**/pom.xml'
      - '**/requirements*.txt'
  # For the job `cache`. GitHub removes a cache that has not been used for seven days.
  schedule: [{cron: '17 2 * * 0,3'}]
  workflow_dispatch:
    # For the job `server`.
    inputs:
      old: {description: 'Old server, such as kafka=4.1.2. Leave it empty to only fill the cache'}
      new: {description: 'New server, such as kafka=4.3.1'}
permissions: {contents: read}
jobs:
  # Pull requests share no cache with each other, but all can read that of the default branch.
  cache:
    if: github.event_name != 'pull_request'
    runs-on: ubuntu-latest
    steps:
      - uses: OWNER/ackproof/ci/pipelines/github@REF
        with: {command: build, name: build}

  # Rehearses a server's upgrade with your service.
  server:
    if: inputs.old != ''
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
        with: {persist-credentials: false}
      # If the service does not run from a Compose file, build it here.
      - uses: OWNER/ackproof/ci/pipelines/github@REF
        with:
          command: try
          # Name your broker's configuration file, or remove that line.
          # --pin replaces the pins of your service file, so add a line for each other server.
          arguments: |
            --upgrade=${{ inputs.old }}
            --pin=${{ inputs.new }}
            --nodes=3
            --server-config=deploy/server.properties

  ackproof:
    if: github.event_name == 'pull_request'
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
        with: {path: new, fetch-depth: 2, persist-credentials: false}
      # A pull request is checked out as a merge, whose first parent is the target branch.
      - run: git -C new worktree add --detach ../old HEAD^1
      # If the service does not run from a Compose file, build it here, in both `old` and `new`.
      - uses: OWNER/ackproof/ci/pipelines/github@REF
        with:
          command: try
          directory: new
          arguments: |
            --against=../old
            --quick

  # A job of its own, so that the updated dependency never runs beside a token that can write.
  comment:
    needs: ackproof
    # The token of a fork's pull request cannot write.
    if: ${{ !cancelled() && github.event.pull_request.head.repo.full_name == github.repository }}
    runs-on: ubuntu-latest
    permissions: {pull-requests: write}
    steps:
      - uses: actions/download-artifact@v8
        with: {name: ackproof, path: report}
      # The report quotes the service, so it is only ever passed as a file.
      - env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          PULL_REQUEST: ${{ github.event.pull_request.number }}
        run: |
          url=$GITHUB_SERVER_URL/$GH_REPO/actions/runs/$GITHUB_RUN_ID
          printf 'The [run](%s) has the full report.\n\n' "$url" >comment.md
          # A comment can have 65,536 characters. Only whole lines are kept.
          LC_ALL=C awk '(size += length($0) + 1) > 60000 { exit } { print }' report/summary.md >>comment.md
          gh pr comment "$PULL_REQUEST" --body-file comment.md
