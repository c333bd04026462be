# Runs the checks that every change must pass, with the linters and the race detector.
name: checks

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  # .ci/run installs Debian's packages only as root. So it relies on the runner's image for Python, a JDK,
  # Maven, shellcheck and a C compiler.
  linux:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The step "compatibility" builds the latest release from the history.
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 24
          package-manager-cache: false
      - uses: actions/setup-go@v6
        with:
          go-version: stable
      # setup-go sets GOTOOLCHAIN to "local", which would keep the script from fetching the pinned Go.
      - run: echo GOTOOLCHAIN=auto >>"$GITHUB_ENV"
      - run: .ci/run
