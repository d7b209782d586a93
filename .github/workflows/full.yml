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
    # The steps below rely on what this image has: Conda, Java, Maven, Chrome and Firefox.
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/cache
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: actions/setup-python@v7
        with:
          python-version: "3.14"
      - run: pip install cqlsh duckdb 'psycopg[binary]' psycopg2-binary pymongo
      - run: npm install --global dynalite
      # The image has a newer PostgreSQL, but the expected results were recorded on version 15.
      - name: Install PostgreSQL
        run: |
          sudo /usr/share/postgresql-common/pgdg/apt.postgresql.org.sh -y
          sudo apt-get install --yes postgresql-15
          echo /usr/lib/postgresql/15/bin >> "$GITHUB_PATH"
      # AppArmor keeps the image's own MySQL out of the tests' data directories.
      - name: Install MySQL
        run: |
          "$CONDA/bin/conda" create --yes --prefix "$RUNNER_TEMP/mysql" \
            --override-channels --channel conda-forge mysql-server=8 mysql-client=8
          echo "$RUNNER_TEMP/mysql/bin" >> "$GITHUB_PATH"
      - name: Install MongoDB, Valkey and etcd
        run: >-
          "$CONDA/bin/conda" create --yes --prefix "$RUNNER_TEMP/servers"
          --override-channels --channel conda-forge mongodb=8 valkey-server=9 etcd=3.4
      - run: cargo xtask corpora
      - run: PATH="$PATH:$RUNNER_TEMP/servers/bin" cargo xtask test --full
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: screenshots
          path: target/lab/failed
          if-no-files-found: ignore
