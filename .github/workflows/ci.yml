name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/cache
      - run: cargo xtask test
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: screenshots
          path: target/lab/failed
          if-no-files-found: ignore
