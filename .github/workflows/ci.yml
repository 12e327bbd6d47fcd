name: CI
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  test:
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
          fetch-depth: 0 # the tests of compatibility build earlier releases from the history
          persist-credentials: false
      - run: .ci/run
