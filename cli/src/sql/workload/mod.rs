//! `shardlab workload`: runs TPC-C, SmallBank or YCSB and reports the cost per transaction type.
//!
//! A single client runs transactions serially, so the cost is in round trips and messages.
//! Contention and throughput (tpmC) are not measured.

mod smallbank;
mod tpcc;
mod ycsb;

use std::collections::BTreeMap;

use shardlab::base::Rng;
use shardlab::sql::{Cluster, Dialect, Settings};

use super::{StatementError, execute};

/// A statement failed or returned a wrong result.
#[derive(Debug, thiserror::Error)]
pub enum WorkloadError {
    #[error(transparent)]
    Statement(#[from] StatementError),
    #[error("expected a row from `{sql}`, found none")]
    NoRow { sql: String },
    #[error("consistency check `{sql}` found {row:?}")]
    Inconsistent { sql: String, row: Vec<String> },
    #[error("expected an integer balance, found `{value}`")]
    InvalidBalance { value: String, source: std::num::ParseIntError },
    #[error("no customer has the generated last name")]
    NoCustomer,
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
    /// Data size: the number of warehouses for TPC-C (each 1% of the standard size), thousands of
    /// customers for SmallBank, or thousands of records for YCSB.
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

pub type Rows = Vec<Vec<String>>;

/// Called with each statement and its result.
pub type StatementObserver<'w> = &'w mut dyn FnMut(&str, &Rows);

struct Client<'w> {
    cluster: Cluster,
    rng: Rng,
    costs: BTreeMap<&'static str, TxnStats>,
    /// The kind of transaction that is running. While `None`, statement costs are not recorded.
    current_txn_kind: Option<&'static str>,
    observer: StatementObserver<'w>,
}

type WorkloadResult = Result<(), WorkloadError>;

impl Client<'_> {
    /// Attributes subsequent statements to a new transaction of type `kind`.
    fn start_txn_accounting(&mut self, kind: &'static str) {
        self.current_txn_kind = Some(kind);
        self.costs.entry(kind).or_default().count += 1;
    }

    /// Runs statements and returns the rows of the last one.
    fn query(&mut self, sql: &str) -> Result<Rows, WorkloadError> {
        let mut rows = Rows::new();
        for reply in execute(&mut self.cluster, sql)? {
            if let Some(cost) = self.current_txn_kind.and_then(|it| self.costs.get_mut(it)) {
                cost.round_trips += reply.traffic.rounds;
                cost.messages += reply.traffic.messages;
                cost.all_shard_reads += u64::from(reply.traffic.scatters);
                cost.rolled_back += u64::from(reply.command_tag == "ROLLBACK");
                // Two-phase commit takes four messages per written shard (prepare, vote, commit
                // and acknowledgement), so more than four imply several shards.
                cost.multi_shard_commits +=
                    u64::from(reply.command_tag == "COMMIT" && reply.traffic.messages > 4);
            }
            rows = reply
                .rows
                .iter()
                .map(|row| row.iter().map(|it| it.to_text(Dialect::Postgres)).collect())
                .collect();
        }
        (self.observer)(sql, &rows);
        Ok(rows)
    }

    fn run(&mut self, sql: &str) -> WorkloadResult {
        self.query(sql).map(drop)
    }

    /// Returns the first value; an empty result is an error.
    fn query_scalar(&mut self, sql: &str) -> Result<String, WorkloadError> {
        self.query(sql)?
            .into_iter()
            .flatten()
            .next()
            .ok_or_else(|| WorkloadError::NoRow { sql: sql.into() })
    }

    /// Checks a consistency condition, given as a query that must return no rows.
    fn expect_no_rows(&mut self, sql: &str) -> WorkloadResult {
        self.current_txn_kind = None;
        self.query(sql)?.first().map_or(Ok(()), |row| {
            Err(WorkloadError::Inconsistent { sql: sql.into(), row: row.clone() })
        })
    }

    fn percent_chance(&mut self, percent: u64) -> bool {
        self.rng.below(100) < percent
    }
}

/// Selects the workload's random stream among those derived from one seed.
const RNG_STREAM: u64 = 9;

/// Loads the tables, runs the transactions, and checks that the tables are consistent.
pub fn run(
    args: &WorkloadArgs,
    observer: StatementObserver<'_>,
) -> Result<BTreeMap<&'static str, TxnStats>, WorkloadError> {
    let cluster = Cluster::new(Settings { shards: args.shards.into(), ..Settings::default() });
    let mut client = Client {
        cluster,
        rng: Rng::derive(args.seed, RNG_STREAM),
        costs: BTreeMap::new(),
        current_txn_kind: None,
        observer,
    };
    match args.name {
        WorkloadKind::Tpcc => tpcc::run(&mut client, args)?,
        WorkloadKind::Smallbank => smallbank::run(&mut client, args)?,
        _ => ycsb::run(&mut client, args)?,
    }
    Ok(client.costs)
}

/// Runs a workload and prints statistics per transaction type.
///
/// The `bool` is the subcommand's success status. It is always true, because failures are errors.
pub fn workload(args: &WorkloadArgs) -> Result<bool, WorkloadError> {
    if args.print {
        return run(args, &mut |sql, _| println!("{};", sql.trim_end_matches([';', '\n'])))
            .map(|_| true);
    }
    let costs = run(args, &mut |_, _| {})?;
    println!(
        "transaction         count  rolled back  distributed  scatters   rounds/txn   messages/txn"
    );
    for (
        kind,
        TxnStats {
            count,
            rolled_back,
            multi_shard_commits,
            all_shard_reads,
            round_trips,
            messages,
        },
    ) in costs
    {
        let [distributed_percent, rounds, messages] =
            [100 * multi_shard_commits, round_trips, messages].map(|it| it as f64 / count as f64);
        println!(
            "{kind:18}{count:7}{rolled_back:13}{distributed_percent:11.1} %{all_shard_reads:10}{rounds:13.1}{messages:15.1}"
        );
    }
    println!("the tables are consistent");
    Ok(true)
}
