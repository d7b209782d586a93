//! TPC-C, SmallBank and YCSB: consistency checks, comparison with PostgreSQL and cross-shard
//! transaction rates.

use clap::ValueEnum;
use harness::postgres::{Client, Server};
use shardlab_cli::sql::workload::{WorkloadArgs, WorkloadKind, run};

/// `scale` is the number of TPC-C warehouses, or thousands of customers or records.
fn workload_config(name: WorkloadKind, scale: u64, transactions: u64) -> WorkloadArgs {
    WorkloadArgs {
        name,
        shards: 3,
        scale,
        transactions,
        // TPC-C's percentages of order lines and payments that involve another warehouse.
        remote_lines: 1,
        remote_payments: 15,
        seed: 1,
        print: false,
    }
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn workloads_match_postgres() {
    let Some(server) = Server::start_or_skip() else { return };
    run_all(Some(Client::open(&server)));
}

#[test]
fn workloads_pass_their_consistency_checks() {
    run_all(None);
}

/// Runs every workload, and compares each result with PostgreSQL's if there is a client.
fn run_all(mut client: Option<Client>) {
    for name in WorkloadKind::value_variants() {
        // The YCSB workloads each create `usertable`.
        client.iter_mut().for_each(|client| drop(client.query("drop table if exists usertable;")));
        // `run` calls the closure with each statement and its result rows.
        let costs_by_txn_type = run(&workload_config(*name, 2, 100), &mut |sql, rows| {
            let Some(client) = &mut client else { return };
            // PostgreSQL has no SHARD BY clause, so end the CREATE TABLE statement in its place.
            let unsharded: Vec<&str> = sql
                .lines()
                .map(|line| if line.starts_with("  shard by") { ";" } else { line })
                .collect();
            let mut ours: Vec<String> = rows.iter().map(|row| row.join("|")).collect();
            let mut theirs = client.query(&(unsharded.join("\n") + ";"));
            if !sql.contains("order by") {
                ours.sort();
                theirs.sort();
            }
            assert_eq!(ours, theirs, "{sql}");
        });
        let txn_type_count = match name {
            WorkloadKind::Tpcc => 5,
            WorkloadKind::Smallbank => 6,
            WorkloadKind::YcsbC => 1,
            WorkloadKind::Append => 3,
            _ => 2,
        };
        assert_eq!(costs_by_txn_type.expect("the workload runs").len(), txn_type_count, "{name:?}");
    }
}

#[test]
fn tpcc_cross_shard_rates_are_as_specified() {
    for (kind, cost) in
        run(&workload_config(WorkloadKind::Tpcc, 3, 800), /* observer */ &mut |_, _| {})
            .expect("the workload runs")
    {
        let expected_percent = match kind.as_str() {
            "new-order" => 6..14,
            "payment" => 11..20,
            _ => 0..1,
        };
        // `multi_shard_commits` counts transactions that committed on several shards, and
        // `all_shard_reads` counts statements that read from all shards.
        assert!(
            expected_percent.contains(&(100 * cost.multi_shard_commits / cost.count))
                && cost.all_shard_reads == 0,
            "{kind}: {cost:?}"
        );
    }
}
