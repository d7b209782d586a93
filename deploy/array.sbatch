#!/usr/bin/env bash
# Runs a sweep as a Slurm job array. Each task runs a subset of the seeds and writes one file.
#
#   sbatch deploy/array.sbatch static/scenarios/raft/raft-nemesis.lab 1..100001 parts
#
# Afterwards, `shardlab merge parts/part-*.jsonl` combines the results, ignores duplicates and lists missing seeds.
# Resubmit killed tasks by index:
#
#   sbatch --array=3,7 deploy/array.sbatch static/scenarios/raft/raft-nemesis.lab 1..100001 parts
#
#SBATCH --job-name=shardlab-sweep
#SBATCH --array=0-19
#SBATCH --cpus-per-task=2
#SBATCH --mem=2G
#SBATCH --time=01:00:00
#SBATCH --requeue
set -euo pipefail

scenario=$1 seeds=$2 parts=$3

# Size of the full array. Set explicitly because a partial resubmission reports a smaller task count.
export SHARDLAB_PART_COUNT=20

mkdir -p "$parts"
# Set LAB to use a binary outside PATH, e.g. from `cargo build --profile fast --package shardlab-cli`.
# Exit code 1 reports a failing seed and does not fail the task.
"${LAB:-shardlab}" sweep "$scenario" --seeds "$seeds" --json \
    > "$parts/part-$SLURM_ARRAY_TASK_ID.jsonl" || { code=$?; test $code -eq 1 || exit $code; }
