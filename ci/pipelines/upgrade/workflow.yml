# Copy to .github/workflows/ackproof-upgrade.yml. Replace OWNER and REF with the location of ackproof.
on:
  pull_request:
    # The files that decide the versions of clients and servers. Remove those of other languages.
    paths:
      - '**/*requirement*.*'
      - '**/*reqs*.*'
      - '**/*constraints*.*'
      - '**/requirements/**'
      - '**/*.lock'
      - '**/pyproject.toml'
      - '**/pylock*.toml'
      - '**/Pipfile'
      - '**/setup.py'
      - '**/setup.cfg'
      - '**/environment.y*ml'
      - '**/go.mod'
      - '**/package.json'
      - '**/package-lock.json'
      - '**/npm-shrinkwrap.json'
      - '**/pnpm-lock.yaml'
      - '**/Cargo.toml'
      - '**/pom.xml'
      - '**/gradle.lockfile'
      - '**/*.gradle'
      - '**/*.gradle.kts'
      - '**/*.versions.toml'
      - '**/*.sbt'
      - '**/*.*sproj'
      - '**/Gemfile'
      - '**/*bom*.json'
      - '**/*bom*.xml'
      - '**/*cdx*.*'
      - '**/*cyclonedx*.*'
      - '**/Dockerfile'
      - '**/*compose*.y*ml'
      - '**/ackproof.y*ml'
      - '**/pins.y*ml'
      - '**/deviations.y*ml'
  # For the job `cache`. GitHub removes a cache that has not been used for seven days.
  schedule: [{cron: '17 2 * * 0,3'}]
  workflow_dispatch:
    # For the job `server`.
    inputs:
      old: {description: 'Old server, such as kafka=4.3.1. Leave it empty to only fill the cache'}
      new: {description: 'New server, such as kafka=4.4.0'}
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

  # Names the versions that the pull request changes, and their known defects.
  audit:
    if: github.event_name == 'pull_request'
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
        with: {path: new, fetch-depth: 2, persist-credentials: false}
      # A pull request is checked out as a merge, whose first parent is the target branch.
      - run: git -C new worktree add --detach ../old HEAD^1
      - uses: OWNER/ackproof/ci/pipelines/github@REF
        with:
          command: audit
          name: ackproof-audit
          directory: new
          arguments: --against=../old

  ackproof:
    if: github.event_name == 'pull_request'
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
        with: {path: new, fetch-depth: 2, persist-credentials: false}
      - run: git -C new worktree add --detach ../old HEAD^1
      # If the service does not run from a Compose file, build it here, in both `old` and `new`.
      - uses: OWNER/ackproof/ci/pipelines/github@REF
        with:
          command: try
          directory: new
          arguments: |
            --against=../old
            --locked
            --quick

  # A job of its own, so that the updated dependency never runs beside a token that can write.
  comment:
    needs: [audit, ackproof]
    # The token of a fork's pull request cannot write.
    if: ${{ !cancelled() && github.event.pull_request.head.repo.full_name == github.repository }}
    runs-on: ubuntu-latest
    permissions: {pull-requests: write}
    steps:
      - uses: actions/download-artifact@v8
        with: {pattern: 'ackproof*', merge-multiple: true, path: reports}
      # The reports quote the repository and the service, so they are only ever passed as files.
      - env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          PULL_REQUEST: ${{ github.event.pull_request.number }}
          REPORTS: audit.md summary.md
        run: |
          url=$GITHUB_SERVER_URL/$GH_REPO/actions/runs/$GITHUB_RUN_ID
          printf 'The [run](%s) has the full reports.\n' "$url" >whole.md
          for report in $REPORTS; do
            echo
            cat "reports/$report" || echo "**$report is missing:** its job ended early. See the run's log."
          done >>whole.md
          # A comment can have 65,536 characters. Only whole lines are kept.
          LC_ALL=C awk '(size += length($0) + 1) > 60000 { exit } { print }' whole.md >comment.md
          gh pr comment "$PULL_REQUEST" --body-file comment.md
