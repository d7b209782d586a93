# Runs a sweep as a GitHub Actions matrix. Copy this file to .github/workflows/ and trigger it manually.
#
# The same pattern works in any CI system: number the jobs from 1 to N, and pass `--part K/N` to each.
name: Sweep

on:
  workflow_dispatch:
    inputs:
      scenario:
        description: The scenario file
        default: static/scenarios/raft/raft-nemesis.lab
      seeds:
        description: Seed range A..B, excluding B
        default: 1..100001

permissions:
  contents: read

jobs:
  part:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    strategy:
      # Keep the other jobs running if one fails; "Re-run failed jobs" retries only that one.
      fail-fast: false
      matrix:
        part: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10]
    env:
      PART: ${{ matrix.part }}
      PART_COUNT: ${{ strategy.job-total }}
      SCENARIO: ${{ inputs.scenario }}
      SEEDS: ${{ inputs.seeds }}
    steps:
      - uses: actions/checkout@v7
      - run: cargo build --locked --profile fast --package shardlab-cli
      # Only scenarios with a `program` statement need the JavaScript engine.
      - run: cargo xtask quickjs
      # Exit code 1 reports a failing seed and does not fail the job.
      - run: >-
          target/fast/shardlab sweep "$SCENARIO" --seeds "$SEEDS" --part "$PART/$PART_COUNT" --json
          > "part-$PART.jsonl"
          || { code=$?; test $code -eq 1 || exit $code; }
      - uses: actions/upload-artifact@v7
        with:
          name: part-${{ matrix.part }}
          path: part-${{ matrix.part }}.jsonl
          overwrite: true

  merge:
    needs: part
    # Run even if a job failed, so that the summary lists the missing seeds.
    if: ${{ !cancelled() }}
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          pattern: part-*
          merge-multiple: true
          path: parts
      - run: cargo run --locked --profile fast --package shardlab-cli -- merge parts/part-*.jsonl
