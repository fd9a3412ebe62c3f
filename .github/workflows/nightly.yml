# Checks that take too long for every commit, or whose result can change without a commit.
name: Nightly
on:
  schedule: [{cron: "17 2 * * *"}]
  workflow_dispatch:
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        target: [fuzz, soak, differential, writerules, settings, migration, events]
    steps:
      - uses: actions/checkout@v4
        with: {fetch-depth: 0} # the upgrade test builds the last release
      - uses: actions/setup-go@v5
        with: {go-version: "1.27", check-latest: true}
      - uses: actions/setup-node@v4
        with: {node-version: "26"}
      - uses: mamba-org/setup-micromamba@v2
      - run: sudo --preserve-env=HOME,CI env "PATH=$PATH" make peers "$TARGET"
        env: {TARGET: "${{ matrix.target }}"}
      - uses: actions/upload-artifact@v4
        if: failure() && matrix.target == 'fuzz'
        with: {name: fuzz-inputs, path: "**/testdata/fuzz"}
  full:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        part: [long, long-untimed, chaos, seeds]
    steps:
      - uses: actions/checkout@v4
        with: {fetch-depth: 0}
      - uses: actions/setup-go@v5
        with: {go-version: "1.27", check-latest: true}
      - uses: actions/setup-node@v4
        with: {node-version: "26"}
      - uses: mamba-org/setup-micromamba@v2
      - run: sudo --preserve-env=HOME env "PATH=$PATH" NIGHTLY=1 .ci/run ${{ matrix.part }}
  race:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        packages:
          - ./tests/...
          - ./server/...
          - ./client/... ./cluster/... ./cmd/... ./eviction/... ./internal/... ./protocol/...
    steps:
      - uses: actions/checkout@v4
        with: {fetch-depth: 0}
      - uses: actions/setup-go@v5
        with: {go-version: "1.27", check-latest: true}
      - uses: actions/setup-node@v4
        with: {node-version: "26"}
      - uses: mamba-org/setup-micromamba@v2
      - run: sudo --preserve-env=HOME,CI env "PATH=$PATH" make peers race-long "PACKAGES=$PACKAGES"
        env: {PACKAGES: "${{ matrix.packages }}"}
  platform:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
        with: {fetch-depth: 0} # the chart is upgraded from the last release
      - uses: actions/setup-go@v5
        with: {go-version: "1.27", check-latest: true}
      - uses: actions/setup-node@v4
        with: {node-version: "26"}
      - uses: mamba-org/setup-micromamba@v2
      - run: sudo --preserve-env=HOME env "PATH=$PATH" make platform-tools test-platform
  govulncheck:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
        with: {fetch-depth: 0}
      - uses: actions/setup-go@v5
        with: {go-version: "1.27", check-latest: true}
      - uses: actions/setup-node@v4
        with: {node-version: "26"}
      - uses: mamba-org/setup-micromamba@v2
      - run: .ci/lint
        env: {VULNDB: "https://vuln.go.dev"}
