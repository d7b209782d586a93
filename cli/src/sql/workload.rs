//! `shardlab workload`: runs a built-in workload and reports the cost per transaction type.
//!
//! The workloads are those of the simulator. Their driver, [`Traffic`], performs no I/O: it asks
//! for statements to be executed, and decides what comes next from their results. This module
//! executes them on an in-process [`Cluster`], and adds up the traffic between the SQL gateway and
//! the shards.
//!
//! A single client runs transactions serially, so the cost is in round trips and messages.
//! Contention and throughput (tpmC) are not measured.

use std::collections::{BTreeMap, VecDeque};

use clap::ValueEnum;
use shardlab::base::{Rng, Time};
use shardlab::sql::{Cluster, Dialect, Reply, Settings, Value};
use shardlab::workload::{
    ADMIN_CLIENT, Action, Tpcc, Traffic, TrafficChecker, TrafficEvent, TrafficInvariant,
    TrafficSpec, Workload,
};
use shardlab_cli_support::sql::{StatementError, execute};

/// A statement failed or returned a wrong result.
#[derive(Debug, thiserror::Error)]
pub enum WorkloadError {
    #[error(transparent)]
    Statement(#[from] StatementError),
    #[error("{0}")]
    Violation(String),
}

/// A workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum WorkloadKind {
    /// Nine tables and five transactions, sharded by warehouse.
    Tpcc,
    /// Three tables and six transactions, sharded by customer.
    Smallbank,
    /// Half reads, half updates.
    YcsbA,
    /// 95 % reads, 5 % updates.
    YcsbB,
    /// Only reads.
    YcsbC,
    /// 95 % reads of the latest records, 5 % inserts.
    YcsbD,
    /// 95 % short scans, 5 % inserts.
    YcsbE,
    /// Half reads, half read-modify-writes.
    YcsbF,
    /// Transfers and reads of the total balance.
    Bank,
    /// Elle's list-append transactions.
    Append,
}

/// Arguments of `shardlab workload`.
#[derive(Debug, Clone, clap::Args)]
pub struct WorkloadArgs {
    /// Workload to run.
    #[arg(value_enum)]
    pub name: WorkloadKind,
    /// Number of shards.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u16).range(1..=4_096))]
    pub shards: u16,
    /// Data size: the number of warehouses for TPC-C (about 2,000 rows each), thousands of
    /// accounts for SmallBank and bank, thousands of records for YCSB, or active lists for append.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u64).range(1..=1_000))]
    pub scale: u64,
    /// Number of transactions.
    #[arg(long, default_value_t = 2_000)]
    pub transactions: u64,
    /// TPC-C: percentage of order lines supplied by a remote warehouse.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(..=100))]
    pub remote_lines: u64,
    /// TPC-C: percentage of payments by a customer of a remote warehouse.
    #[arg(long, default_value_t = 15, value_parser = clap::value_parser!(u64).range(..=100))]
    pub remote_payments: u64,
    /// Random seed.
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// Print the statements instead of their costs.
    #[arg(long)]
    pub print: bool,
}

/// Totals for one transaction type.
#[derive(Debug, Clone, Copy, Default)]
pub struct TxnStats {
    pub count: u64,
    /// Rollbacks that the workload prescribes.
    pub rolled_back: u64,
    /// Transactions that committed on more than one shard.
    pub multi_shard_commits: u64,
    /// Statements that read from all shards.
    pub all_shard_reads: u64,
    /// Round trips between the gateway and shards.
    pub round_trips: u64,
    /// Messages between gateway and shards.
    pub messages: u64,
}

/// A query result, with each value as text.
pub type Rows = Vec<Vec<String>>;

/// Called with each statement and its result.
pub type StatementObserver<'w> = &'w mut dyn FnMut(&str, &Rows);

impl TxnStats {
    fn record(&mut self, reply: &Reply) {
        self.round_trips += reply.traffic.rounds;
        self.messages += reply.traffic.messages;
        self.all_shard_reads += u64::from(reply.traffic.scatters);
        self.rolled_back += u64::from(reply.command_tag == "ROLLBACK");
        self.multi_shard_commits += u64::from(reply.traffic.prepared_shards > 1);
    }
}

/// The driver takes probabilities in parts per million.
const PPM_PER_PERCENT: u32 = 10_000;

impl WorkloadArgs {
    fn spec(&self) -> TrafficSpec {
        let named =
            self.name.to_possible_value().and_then(|value| Workload::named(value.get_name()));
        let mut workload = named.expect("every kind names a built-in workload");
        match &mut workload {
            Workload::Tpcc(tpcc) => {
                let [remote_lines, remote_payments] = [self.remote_lines, self.remote_payments]
                    .map(|percent| percent as u32 * PPM_PER_PERCENT);
                *tpcc = Tpcc { warehouses: self.scale, remote_lines, remote_payments };
            }
            Workload::SmallBank { accounts: rows }
            | Workload::Bank { accounts: rows }
            | Workload::Ycsb { records: rows, .. } => *rows = self.scale * 1_000,
            Workload::Append { lists } => *lists = self.scale,
            Workload::Templates(_) => {}
        }
        TrafficSpec {
            clients: 1,
            max_requests: Some(self.transactions),
            ..TrafficSpec::new(workload)
        }
    }
}

fn text_rows(reply: &Reply) -> Rows {
    let to_text = |value: &Value| value.to_text(Dialect::Postgres);
    reply.rows.iter().map(|row| row.iter().map(to_text).collect()).collect()
}

/// Selects the workload's random stream among those derived from one seed.
const RNG_STREAM: u64 = 9;

/// Loads the tables, runs the transactions, and checks that the tables are consistent.
pub fn run(
    args: &WorkloadArgs,
    observer: StatementObserver<'_>,
) -> Result<BTreeMap<String, TxnStats>, WorkloadError> {
    let mut cluster = Cluster::new(Settings { shards: args.shards.into(), ..Settings::default() });
    // Time stands still, so the driver audits the tables for consistency only once, at the end.
    let (now, mut rng) = (Time::ZERO, Rng::derive(args.seed, RNG_STREAM));
    let mut traffic = Traffic::new(args.spec(), args.shards.into(), now);
    let mut checker = TrafficChecker::default();
    let mut event_seq = 0;
    let mut costs = BTreeMap::<String, TxnStats>::new();
    // There is one client, so each statement belongs to the transaction that began last.
    let mut current_kind = String::new();
    let mut actions = VecDeque::from(traffic.poll(now, &mut rng));
    while let Some(action) = actions.pop_front() {
        match action {
            Action::Execute { client, sql } => {
                let reply = execute(&mut cluster, &sql)?.pop().unwrap_or_default();
                observer(&sql, &text_rows(&reply));
                // The administrative client loads and audits the tables, which is not measured.
                if client != ADMIN_CLIENT {
                    costs.entry(current_kind.clone()).or_default().record(&reply);
                }
                actions.extend(traffic.on_result(client, &Ok(reply), now, &mut rng));
            }
            Action::Event(event) => {
                event_seq += 1;
                checker.observe(event_seq, now, &event);
                if let TrafficEvent::Began { kind, .. } = event {
                    current_kind = kind.to_string();
                    costs.entry(current_kind.clone()).or_default().count += 1;
                }
            }
        }
    }
    match TrafficInvariant::ALL.into_iter().find(|invariant| !checker.holds(*invariant)) {
        Some(violated) => Err(WorkloadError::Violation(checker.describe(violated))),
        None => Ok(costs),
    }
}

/// Runs a workload and prints statistics per transaction type. An inconsistency is an error.
pub fn workload(args: &WorkloadArgs) -> Result<bool, WorkloadError> {
    if args.print {
        return run(args, &mut |sql, _| println!("{sql};")).map(|_| true);
    }
    let costs = run(args, &mut |_, _| {})?;
    println!(
        "transaction         count  rolled back  distributed  scatters   rounds/txn   messages/txn"
    );
    for (kind, stats) in costs {
        let TxnStats { count, rolled_back, all_shard_reads, .. } = stats;
        let per_transaction = |total: u64| total as f64 / count as f64;
        let distributed_percent = per_transaction(100 * stats.multi_shard_commits);
        let (rounds, messages) =
            (per_transaction(stats.round_trips), per_transaction(stats.messages));
        println!(
            "{kind:18}{count:7}{rolled_back:13}{distributed_percent:11.1} %\
             {all_shard_reads:10}{rounds:13.1}{messages:15.1}"
        );
    }
    println!("the tables are consistent");
    Ok(true)
}
