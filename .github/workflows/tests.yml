# The steps of `tests/run ci` for every push, on each supported Debian, and those of `tests/run nightly` once a day.
name: tests
on:
  push:
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
env:
  CI: "true"
jobs:
  ci:
    name: ${{ matrix.steps }} (${{ matrix.debian }})
    strategy:
      fail-fast: false
      matrix:
        debian: [bookworm, trixie]
        steps:
          - conventions lint clang-tidy site
          - gcc models swarm
          - server postgres page compat install
          - asan
          - tsan
        include:
          - debian: bookworm
            steps: python-newest
    runs-on: ubuntu-latest
    container: debian:${{ matrix.debian }}
    timeout-minutes: 30
    steps:
      # Without git the action would fetch no history, and tests/compat builds earlier commits.
      - run: apt-get update && apt-get install -y --no-install-recommends git ca-certificates
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
      - run: git config --global --add safe.directory "$PWD"
      - if: matrix.steps == 'python-newest'
        run: apt-get install -y --no-install-recommends bzip2
      - if: matrix.steps == 'python-newest'
        uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: tests/run ${{ matrix.steps }}

  nightly:
    name: ${{ matrix.steps }}
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    strategy:
      fail-fast: false
      matrix:
        steps:
          - separate asan-long tsan-e2e arm64
          - server-long packages compat-all
          - swarm-long
          - fuzz
          - mutants
          - bench bench-full
    runs-on: ubuntu-latest
    container: debian:bookworm
    timeout-minutes: 360
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends git ca-certificates
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
      - run: git config --global --add safe.directory "$PWD"
      - run: tests/run ${{ matrix.steps }}
