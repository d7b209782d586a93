//! Random faults on every role, during workloads and every kind of resharding.

use crate::LABS;
use shardlab_base::Rng;
use shardlab_testkit::{SeedReport, counters, run_headless, scale, sweep, violations};

/// A workload, one of its tables, that table's key, and a column that the workload updates.
struct Workload {
    options: &'static str,
    table: &'static str,
    key: &'static str,
    column: &'static str,
}

const fn bank(options: &'static str) -> Workload {
    Workload { options, table: "bank", key: "id", column: "balance" }
}

const fn append(options: &'static str) -> Workload {
    Workload { options, table: "lists", key: "id", column: "writes" }
}

const WORKLOADS: [Workload; 6] = [
    bank("bank, 12 accounts, 40/s"),
    bank("bank, 20 accounts, 30/s, isolation repeatable read"),
    bank("bank, 20 accounts, 30/s, isolation serializable"),
    append("append, 15/s"),
    append("append, 15/s, isolation repeatable read"),
    Workload {
        options: "ycsb-a, 12 records, 100/s",
        table: "usertable",
        key: "ycsb_key",
        column: "writes",
    },
];

/// Loading TPC-C costs as much as several other runs, so few seeds use it.
const TPCC: Workload = Workload {
    options: "tpcc, 2 warehouses, 10/s",
    table: "district",
    key: "d_id",
    column: "d_next_o_id",
};

const CLUSTERS: [&str; 5] = [
    "3 shards, 3 machines, 3 replicas, 2 gateways",
    "6 shards, 3 groups, 4 machines, 3 replicas, 2 gateways, snapshot every 8kB",
    "3 shards, 4 machines, 3 replicas, 3 gateways, follower-reads 1s, timeout 300ms",
    "4 shards, 3 groups, 5 machines, 3 replicas, snapshot every 2kB",
    "4 shards, 3 groups, 2 gateways",
];

const FAULTS: [&str; 4] = [
    "mix",
    "mix",
    "crash pause partition one-way, target leader",
    "crash tear lose duplicate reorder replay",
];

/// Metrics that must be positive over the whole sweep, or it would pass without testing much.
const COVERAGE: [&str; 8] = [
    "failed",
    "one-phase-commits",
    "two-phase-commits",
    "resolved-transactions",
    "collected-versions",
    "shard-moves",
    "rows-migrated",
    "follower-reads",
];

pub(crate) fn pick<'a, T>(rng: &mut Rng, choices: &'a [T]) -> &'a T {
    &choices[rng.below(choices.len() as u64) as usize]
}

fn resharding(rng: &mut Rng, workload: &Workload) -> String {
    let Workload { table, key, column, .. } = workload;
    let (at, shard, group) = (300 + rng.below(3_000), rng.below(3), 1 + rng.below(3));
    let soon = at + rng.below(150);
    let run = |sql: &str| format!("admin{at}: run \"{sql}\"");
    let command = match rng.below(13) {
        0 | 1 => format!("move s{shard} to g{group}"),
        2 => format!("move s{shard} to g{group}\nat {soon}ms cancel-move s{shard}"),
        3 => format!("join n{}", 20 + shard),
        4 => format!("leave g{group}"),
        5 => format!("drain n{group}"),
        6 => run(&format!("alter cluster split shard s{shard}")),
        7 => {
            run("alter cluster add shard")
                + &format!("\nat {soon}ms operator: run \"alter cluster cancel resharding\"")
        }
        8 => run(&format!("alter table {table} isolate tenant {group}")),
        9 => run(&format!("alter table {table} shard by range ({key}) at (4, 8)")),
        // Rows then change shards with most updates.
        10 => run(&format!("alter table {table} shard by hash ({column})")),
        11 => run(&format!("alter table {table} shard by reference")),
        _ => run(&format!("create index by_value on {table} ({column}) global")),
    };
    format!("at {at}ms {command}\n")
}

fn scenario(seed: u64) -> String {
    let rng = &mut Rng::derive(seed, 0);
    let workload = if seed.is_multiple_of(25) { &TPCC } else { pick(rng, &WORKLOADS) };
    let (cluster, faults) = (pick(rng, &CLUSTERS), pick(rng, &FAULTS));
    let reshardings: String = (0..3).map(|_| resharding(rng, workload)).collect();
    let Workload { options, table, column, .. } = workload;
    format!(
        "seed {seed}
sql {cluster}
workload {options}, 6 clients
nemesis {faults}, from 300ms, every 150ms..600ms, lasting 100ms..1500ms, until 4s
{reshardings}every 400ms from 1s until 5s reader: run \"select count(*), sum({column}) from {table}\"
at 4500ms workload off
at 11s last: run \"update {table} set {column} = {column}; select 1\"
end 12s
expect consistent-tables
expect isolated-transactions
expect cleaned-up
expect statement-timeouts(last) = 0
expect result(last) = 1
"
    )
}

#[test]
fn all_faults_with_resharding() {
    let totals = sweep(&scale::seeds(12, 1..=2_000), |seed| {
        if scale::is_replay() {
            println!("{}", scenario(seed));
        }
        let session = run_headless(LABS, &scenario(seed));
        SeedReport { counts: counters(&session, COVERAGE), violations: violations(&session) }
    });
    assert!(scale::is_replay() || totals.iter().all(|total| *total > 0), "{totals:?}");
}
