# Finds what no change triggers: a fault that the fixed seeds miss, and a new advisory for a dependency.
name: Weekly

on:
  schedule:
    - cron: "23 4 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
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
