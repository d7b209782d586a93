# Checks the dependencies against the RustSec database. CI leaves this out, because a new advisory
# would otherwise fail changes that have nothing to do with it.
name: Advisories

on:
  schedule:
    - cron: "41 4 * * *"
  pull_request:
    paths: [Cargo.lock, deny.toml]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  deny:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
      - run: cargo xtask test deny --full
