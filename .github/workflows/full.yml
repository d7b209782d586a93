name: Full tests

on:
  schedule:
    - cron: "17 3 * * 1"
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    env:
      CARGO_INCREMENTAL: 0
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/cache
      - uses: actions/setup-python@v5
        with:
          python-version: "3.12"
      - run: pip install duckdb 'psycopg[binary]' psycopg2-binary
      # The runner already has PostgreSQL.
      - name: Install MongoDB, Valkey and etcd
        run: >-
          "$CONDA/bin/conda" create --yes --prefix "$RUNNER_TEMP/servers"
          --override-channels --channel conda-forge mongodb=8 valkey-server=9 etcd=3.4
      - run: cargo xtask corpora
      - run: PATH="$PATH:$RUNNER_TEMP/servers/bin" cargo xtask test --full
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: screenshots
          path: target/lab/failed
          if-no-files-found: ignore
