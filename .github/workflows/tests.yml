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
          - gcc campaigns models swarm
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
      - uses: ./.github/compilers
      - run: tests/run ${{ matrix.steps }}

  nightly-steps:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v5
      - id: list
        shell: bash
        run: |
          names=$(tests/run --list | awk '$2 == "nightly" { print $1 }' | jq -Rnc '[inputs]')
          echo "names=$names" >>"$GITHUB_OUTPUT"

  nightly:
    name: ${{ matrix.steps }}
    needs: nightly-steps
    strategy:
      fail-fast: false
      matrix:
        steps: ${{ fromJSON(needs.nightly-steps.outputs.names) }}
    runs-on: ubuntu-latest
    container:
      image: debian:bookworm
      options: --privileged  # The steps wheel and kubernetes make namespaces and mounts.
    timeout-minutes: 360
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends git ca-certificates
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
      - run: git config --global --add safe.directory "$PWD"
      - uses: ./.github/compilers
      - run: tests/run ${{ matrix.steps }}
