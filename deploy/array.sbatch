#!/usr/bin/env bash
# A sweep as a job array of Slurm: every task takes its part and writes one file.
#
#   sbatch deploy/array.sbatch static/scenarios/raft/raft-nemesis.lab 1..100001 parts
#
# When all tasks are done: `shardlab merge parts/part-*.jsonl`. It names the seeds that are missing. Tasks that
# were killed run again by their numbers, and every seed counts once:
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

# All tasks of the array, numbered from 0. An array of a few tasks does not know of the others.
export SHARDLAB_PART_COUNT=20

mkdir -p "$parts"
# The command on the path, or that of `cargo build --profile fast --package shardlab-cli`: set LAB to it. A seed that
# fails (1) is a finding; the task has done its work.
"${LAB:-shardlab}" sweep "$scenario" --seeds "$seeds" --json \
    > "$parts/part-$SLURM_ARRAY_TASK_ID.jsonl" || { code=$?; test $code -eq 1 || exit $code; }
