# Runs the checks that every change must pass. Each step of .ci/run is a job of its own.
name: checks

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      steps: ${{ steps.list.outputs.steps }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: list
        shell: bash
        run: |
          steps=$(.ci/run --help | sed -n 's/^Steps: //p' | jq --raw-input --compact-output --exit-status 'split(" ")')
          echo "steps=$steps" >>"$GITHUB_OUTPUT"

  # .ci/run installs Debian's packages only as root. So it relies on the runner's image for Python, a JDK,
  # Maven, shellcheck and a C compiler.
  linux:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.list.outputs.steps) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 45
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
      - run: .ci/run "$STEP"
        env:
          STEP: ${{ matrix.step }}
