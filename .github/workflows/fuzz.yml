# Fuzzes the readers of untrusted input. See "Fuzzing" in CONTRIBUTING.md.
name: Fuzz

on:
  schedule:
    - cron: "41 2 * * 4"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  fuzz:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/cache
      # Each run continues from the corpus of the last one, for as long as GitHub keeps it.
      - uses: actions/cache/restore@v6
        with:
          path: tests/fuzz/corpus
          key: fuzz-corpus-${{ github.run_id }}
          restore-keys: fuzz-corpus-
      - run: cargo xtask fuzz --minutes 10
      # `actions/cache` saves only after a success, so one failing target would lose the progress of all.
      - if: ${{ !cancelled() }}
        uses: actions/cache/save@v6
        with:
          path: tests/fuzz/corpus
          key: fuzz-corpus-${{ github.run_id }}
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: failing-inputs
          path: tests/fuzz/artifacts
          if-no-files-found: ignore
