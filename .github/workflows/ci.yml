name: CI
on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:
permissions:
  contents: read
jobs:
  test:
    if: github.event_name == 'push' || github.event_name == 'pull_request'
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      image: debian:bookworm
      # Tests make namespaces and mount file systems, and with CI=true a skipped test fails. --init reaps orphans.
      options: --privileged --init
    steps:
      # Without git, the checkout would be an archive instead of a clone.
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the tests of compatibility build the last release from the history
          persist-credentials: false
      - run: .ci/run
  full:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    strategy:
      fail-fast: false
      matrix:
        part: [search, sanitize, deliver, system, extra]
    runs-on: ubuntu-latest
    timeout-minutes: 360
    container:
      image: debian:bookworm
      options: --privileged --init
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: tests/run --full ${{ matrix.part }}
        env:
          DGRAFT_COMMIT: ${{ github.sha }}-${{ github.run_number }} # each night draws other seeds
