# Publishes the release whose tag was pushed. docs/CONTRIBUTING.md lists the names and secrets.
name: publish

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

jobs:
  # Nothing is uploaded unless the rehearsal passes.
  rehearse:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - &checkout
        uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The version depends on the history.
          persist-credentials: false
      - &go
        uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false
      - name: Check that the tag is the number in internal/version
        run: test "v$(packaging/version.sh)" = "$GITHUB_REF_NAME"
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
      - run: packaging/publish.sh upload ${{ matrix.part }}
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ matrix.part == 'files' && github.token || '' }}
          REGISTRY: ${{ vars.REGISTRY }}
          REGISTRY_USER: ${{ vars.REGISTRY_USER }}
          REGISTRY_TOKEN: ${{ contains('images chart', matrix.part) && secrets.REGISTRY_TOKEN || '' }}
          PYPI_TOKEN: ${{ matrix.part == 'python' && secrets.PYPI_TOKEN || '' }}
          NPM_TOKEN: ${{ matrix.part == 'typescript' && secrets.NPM_TOKEN || '' }}
          MAVEN_USER: ${{ matrix.part == 'java' && secrets.MAVEN_USER || '' }}
          MAVEN_TOKEN: ${{ matrix.part == 'java' && secrets.MAVEN_TOKEN || '' }}
          MAVEN_GPG_KEY: ${{ matrix.part == 'java' && secrets.MAVEN_GPG_KEY || '' }}
          MAVEN_GPG_PASSPHRASE: ${{ matrix.part == 'java' && secrets.MAVEN_GPG_PASSPHRASE || '' }}

  others:
    needs: images
    strategy:
      fail-fast: false
      matrix:
        part: [files, chart, python, typescript, java]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    environment: release
    permissions:
      contents: write
    steps: *upload
