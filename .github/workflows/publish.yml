# Publishes the release whose tag was pushed. docs/CONTRIBUTING.md lists the names and secrets.
name: publish

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

jobs:
  # Nothing is uploaded unless every part has its credentials, and the rehearsal passes.
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    environment: release
    permissions: &trusted-by-npm
      contents: read
      id-token: write
    steps:
      - &checkout
        uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The version depends on the history.
          persist-credentials: false
      # Trusted publishing needs npm 11.5.1, which is newer than the runner's.
      - &node
        uses: actions/setup-node@v6
        with:
          node-version: 24
          package-manager-cache: false
      - &go
        uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false
      # setup-go sets GOTOOLCHAIN to "local", which would keep the scripts from fetching the pinned Go.
      - &allow-pinned-go
        run: echo GOTOOLCHAIN=auto >>"$GITHUB_ENV"
      - name: Check that the tag is the number in internal/version
        run: diff <(echo "v$(packaging/version.sh)") <(echo "$GITHUB_REF_NAME")
      - run: packaging/publish.sh check
        # The script learns only whether each secret is set.
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: set
          REGISTRY: ${{ vars.REGISTRY }}
          REGISTRY_USER: ${{ vars.REGISTRY_USER }}
          REGISTRY_TOKEN: ${{ secrets.REGISTRY_TOKEN && 'set' }}
          PYPI_TOKEN: ${{ secrets.PYPI_TOKEN && 'set' }}
          MAVEN_USER: ${{ secrets.MAVEN_USER && 'set' }}
          MAVEN_TOKEN: ${{ secrets.MAVEN_TOKEN && 'set' }}
          MAVEN_GPG_KEY: ${{ secrets.MAVEN_GPG_KEY && 'set' }}
          MAVEN_GPG_PASSPHRASE: ${{ secrets.MAVEN_GPG_PASSPHRASE && 'set' }}

  # The rehearsal also scans the programs for known vulnerabilities.
  rehearse:
    needs: check
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - *checkout
      - *node
      - *go
      - *allow-pinned-go
      - run: packaging/publish.sh rehearse

  # Each part is a job, so that it sees only its own secrets, and can be repeated alone.
  # The images go first, because the rehearsal cannot build them, and the chart names them.
  images:
    needs: rehearse
    strategy:
      matrix:
        part: [images]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    environment: release
    permissions:
      contents: read
    steps: &upload
      - *checkout
      - *go
      - *allow-pinned-go
      - run: packaging/publish.sh upload ${{ matrix.part }}
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ matrix.part == 'files' && github.token || '' }}
          REGISTRY: ${{ vars.REGISTRY }}
          REGISTRY_USER: ${{ vars.REGISTRY_USER }}
          REGISTRY_TOKEN: ${{ contains('images chart', matrix.part) && secrets.REGISTRY_TOKEN || '' }}
          PYPI_TOKEN: ${{ matrix.part == 'python' && secrets.PYPI_TOKEN || '' }}
          MAVEN_USER: ${{ matrix.part == 'java' && secrets.MAVEN_USER || '' }}
          MAVEN_TOKEN: ${{ matrix.part == 'java' && secrets.MAVEN_TOKEN || '' }}
          MAVEN_GPG_KEY: ${{ matrix.part == 'java' && secrets.MAVEN_GPG_KEY || '' }}
          MAVEN_GPG_PASSPHRASE: ${{ matrix.part == 'java' && secrets.MAVEN_GPG_PASSPHRASE || '' }}

  others:
    needs: images
    strategy:
      fail-fast: false
      matrix:
        part: [files, chart, python, java]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    environment: release
    permissions:
      contents: write
    steps: *upload

  # npm trusts every job of this file that has the environment and an ID token. So the other parts
  # get no such token.
  typescript:
    needs: images
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    environment: release
    permissions: *trusted-by-npm
    steps:
      - *checkout
      - *node
      - run: packaging/publish.sh upload typescript
