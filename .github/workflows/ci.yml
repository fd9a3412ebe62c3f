name: CI
on:
  push: {branches: [main]}
  pull_request:
  workflow_call: # by the release workflow
permissions:
  contents: read
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true
jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        parts: [test, root chaos, long, applications, race, lint api, seeds long-untimed]
    steps:
      - uses: actions/checkout@v4
        with: {fetch-depth: 0} # the linter, the API check and the upgrade test need earlier commits
      - uses: actions/setup-go@v5
        with: {go-version: "1.27", check-latest: true}
      - uses: actions/setup-node@v4
        with: {node-version: "26"}
      - uses: mamba-org/setup-micromamba@v2
      # As root, for the tests with networks of their own.
      - run: sudo --preserve-env=HOME env "PATH=$PATH" .ci/run ${{ matrix.parts }}
  image:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - run: docker build --file deploy/docker/Dockerfile --tag cached .
      - name: Three nodes form a healthy cluster
        env: {CACHED_PASSWORD: secret}
        run: |
          docker compose --file deploy/docker/compose.yaml up --detach --wait --wait-timeout 120
          # A node is healthy before the cluster has formed, so wait for the status to become ok.
          for _ in $(seq 60); do
            docker compose --file deploy/docker/compose.yaml exec -T --env "CACHED_PASSWORD=$CACHED_PASSWORD" \
              node-1 /usr/bin/cached status && exit 0
            sleep 1
          done
          exit 1
