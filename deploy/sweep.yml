# A sweep as a matrix of GitHub Actions: put this file into .github/workflows/ and start it by hand.
#
# GitLab (`parallel: 20`), CircleCI (`parallelism`), Buildkite (`parallelism`), Bitbucket, Semaphore and Azure
# Pipelines tell a job its part by variables that `shardlab sweep` knows: there the command stands alone.
name: Sweep

on:
  workflow_dispatch:
    inputs:
      scenario:
        description: The scenario file
        default: static/scenarios/raft/raft-nemesis.lab
      seeds:
        description: Seeds from A up to, but without, B
        default: 1..100001

permissions:
  contents: read

jobs:
  part:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    strategy:
      # The other parts go on when one is lost; "Re-run failed jobs" runs that one again.
      fail-fast: false
      matrix:
        part: [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]
    env:
      # Actions know the part only in expressions, so they are handed over here.
      SHARDLAB_PART_INDEX: ${{ strategy.job-index }}
      SHARDLAB_PART_COUNT: ${{ strategy.job-total }}
      SCENARIO: ${{ inputs.scenario }}
      SEEDS: ${{ inputs.seeds }}
    steps:
      - uses: actions/checkout@v4
      - run: cargo build --locked --profile fast --package shardlab-cli
      # A seed that fails (1) is a finding; the job has done its work.
      - run: >-
          target/fast/shardlab sweep "$SCENARIO" --seeds "$SEEDS" --json
          > "part-$SHARDLAB_PART_INDEX.jsonl"
          || { code=$?; test $code -eq 1 || exit $code; }
      - uses: actions/upload-artifact@v4
        with:
          name: part-${{ strategy.job-index }}
          path: part-${{ strategy.job-index }}.jsonl
          overwrite: true

  merge:
    needs: part
    # Also when a part is lost: then the summary names the seeds that are missing.
    if: ${{ !cancelled() }}
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          pattern: part-*
          merge-multiple: true
          path: parts
      - run: cargo run --locked --profile fast --package shardlab-cli -- merge parts/part-*.jsonl
