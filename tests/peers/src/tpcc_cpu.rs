//! Compares the CPU time of simulating a TPC-C transaction with that of running it in PostgreSQL.
//!
//! The simulation has twelve replicas, a network and checkers. PostgreSQL is one server with one
//! client, and only the time of its backend process counts. Both run the same workload.

use std::collections::VecDeque;
use std::process::Command;

use postgres::NoTls;
use shardlab::LABS;
use shardlab::base::{Rng, Time};
use shardlab::session::Session;
use shardlab::sql::{Cluster, Settings};
use shardlab_advisor_cli::Result;
use shardlab_advisor_cli::servers::{self, Package, Postgres};
use shardlab_bench_report::{Measurement, Peer, report_skipped};
use shardlab::workload::{ADMIN_CLIENT, Action, Traffic, TrafficSpec, Workload};

use crate::measure::time_ms;

/// The default of the workload, and also the number of shards.
const WAREHOUSES: u32 = 4;
const TRANSACTIONS: u64 = 4_000;
const PER_SECOND: u64 = 200;

/// The CPU milliseconds of a whole run, and its number of commits.
fn simulate(seconds: u64) -> (f64, f64) {
    let text = format!(
        "sql 4 shards, 3 replicas\n\
         workload tpcc, {WAREHOUSES} warehouses, {PER_SECOND}/s, 32 clients\n\
         end {seconds}s\nexpect commits > 0\nexpect consistent-tables\n"
    );
    let mut session = Session::open_incremental(LABS, &text);
    let run = time_ms(|| while !session.compute_without_checkpoints(10_000) {});
    session.seek(session.end());
    let verdicts = session.verdicts();
    assert!(verdicts.iter().all(|verdict| verdict.holds == Some(true)), "{verdicts:?}");
    let commits = verdicts[0].operands.values[0].number.expect("commits are a count");
    (run.elapsed_ms, commits.millionths as f64 / 1e6)
}

/// The statements of the workload. Later ones depend on earlier results, so they must be run.
#[derive(Default)]
struct Statements {
    setup: Vec<String>,
    transactions: Vec<String>,
}

fn record_statements() -> Result<Statements> {
    let workload = Workload::named("tpcc").ok_or("TPC-C is a built-in workload")?;
    let spec =
        TrafficSpec { clients: 1, max_requests: Some(TRANSACTIONS), ..TrafficSpec::new(workload) };
    let mut cluster = Cluster::new(Settings { shards: WAREHOUSES as usize, ..Settings::default() });
    let (mut traffic, mut rng) = (Traffic::new(spec, WAREHOUSES, Time::ZERO), Rng::derive(1, 1));
    let mut statements = Statements::default();
    let mut actions = VecDeque::from(traffic.poll(Time::ZERO, &mut rng));
    while let Some(action) = actions.pop_front() {
        let Action::Execute { client, sql } = action else { continue };
        let reply = cluster.run(&sql).expect(&sql).pop().unwrap_or_default();
        actions.extend(traffic.on_result(client, &Ok(reply), Time::ZERO, &mut rng));
        if client != ADMIN_CLIENT {
            statements.transactions.push(sql);
        } else if statements.transactions.is_empty() {
            statements.setup.push(sql.split("shard by").next().unwrap_or_default().into());
        }
    }
    Ok(statements)
}

pub(crate) fn run() -> Result<()> {
    // Subtracting a short run leaves out start-up and loading.
    let (short_ms, short_commits) = simulate(2);
    let (long_ms, long_commits) = simulate(2 + TRANSACTIONS / PER_SECOND);
    let simulated_ms = (long_ms - short_ms) / (long_commits - short_commits);
    let measurement = Measurement::new("CPU time per transaction", simulated_ms, "ms");

    let Some(bin_dir) = Package::POSTGRES.find(None).ok().filter(|_| cfg!(target_os = "linux"))
    else {
        measurement.report();
        report_skipped("The comparison needs PostgreSQL on Linux.");
        return Ok(());
    };
    let Statements { setup, transactions } = record_statements()?;
    let server = Postgres::start(&bin_dir, 1, &[])?;
    let client = &mut server.config(0).connect(NoTls)?;
    setup.iter().try_for_each(|sql| client.batch_execute(sql))?;
    client.batch_execute("analyze")?;
    let before = Postgres::cpu_nanos(client)?;
    transactions.iter().try_for_each(|sql| client.batch_execute(sql))?;
    let real_ms = (Postgres::cpu_nanos(client)? - before) as f64 / 1e6 / TRANSACTIONS as f64;

    let version = servers::run(Command::new(bin_dir.join("postgres")).arg("--version"))?;
    let version = version.split(' ').nth(2).unwrap_or_default().trim();
    measurement.against(&Peer::project("PostgreSQL", version), real_ms).report();
    Ok(())
}
