# Finds what no change triggers: a fault that the fixed seeds miss, and a new advisory for a dependency.
# Also runs all system tests, which take too long for each change.
name: Weekly

on:
  schedule:
    - cron: "23 4 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  system:
    runs-on: ubuntu-24.04
    container:
      # The tools need Debian 12. Some tests create network namespaces, or wait for the end of an orphaned process.
      image: rust:1-bookworm
      options: --privileged --init
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v6
        with:
          node-version: 20
      - uses: actions/setup-go@v6
        with:
          go-version-file: tests/clients/go/go.mod
          cache: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: apt-get update && apt-get install --yes python3-dev
      - run: tests/run tools system

  seeds:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
      - run: rustup update stable --no-self-update
      - run: tests/run fresh-seeds

  fuzz:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - run: rustup update stable --no-self-update
      - run: tests/run fuzz
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: findings
          path: target/fuzz/findings

  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - run: cargo install --locked --debug cargo-deny@0.19.0
      # The step itself would only report an unreachable database.
      - run: cargo deny fetch --config tests/steps/deny.toml db
      - run: tests/run advisories
