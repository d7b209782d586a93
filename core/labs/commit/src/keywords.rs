//! Scenario keywords of the atomic commit lab, which simulates a bank, with their help texts.
//!
//! The text of an option or command ends with a usage example after the colon. Account 1 can model
//! the *stock* of a product that every client buys. The `escrow` and `counters` protocols spread
//! this contended balance over all shards.
//! An *audit* is a read-only transaction that sums all balances. *Background* clients run a random
//! workload, as opposed to the scenario's explicit commands.
//!
//! A `KeywordDoc` is a keyword and its text.

use shardlab_base::text::KeywordDoc;
use shardlab_runtime::lab::shared_keywords;

pub const STATEMENTS: &[KeywordDoc] =
    &[("transfers", "a teaching model of commit protocols on a sharded bank, separate from sql")];

pub const EXAMPLES: &[KeywordDoc] =
    &[("transfers", "transfers a: 3 shards, 12 accounts = 100, 4 clients, two-phase")];

pub const OPTIONS: &[KeywordDoc] = &[
    ("shards", "number of shards: 3 shards"),
    ("accounts", "number of accounts and their initial balance: 12 accounts = 100"),
    ("clients", "number of background clients that issue transfers: 4 clients"),
    (
        "two-phase",
        "two-phase commit; all shards vote and the coordinator logs the decision: two-phase",
    ),
    (
        "percolator",
        "the primary shard's record is the commit point; an oracle issues timestamps: percolator",
    ),
    ("parallel", "parallel commits; committed once all shards have prepared: parallel"),
    ("saga", "sequential local commits without locks, compensated on failure: saga"),
    ("queued", "a saga that responds after its debits; credits are asynchronous: queued"),
    ("calvin", "a sequencer orders all transfers first, and shards run them in that order: calvin"),
    ("escrow", "each shard pays from its own share of account 1: escrow"),
    (
        "counters",
        "each shard counts its withdrawals from account 1 and reconciles by gossip: counters",
    ),
    (
        "stock",
        "initial balance of account 1, which every background transfer then debits: stock 1000",
    ),
    ("replicas", "Raft group size for each shard, the coordinator and the oracle: 3 replicas"),
    ("auditors", "number of background clients that sum all accounts: 2 auditors"),
    ("movers", "number of background clients that migrate accounts between shards: 2 movers"),
    ("snapshot-reads", "an audit reads all shards at one timestamp: snapshot-reads"),
    ("hybrid", "snapshot reads using hybrid logical clocks with this maximum error: hybrid 5ms"),
    (
        "commit-wait",
        "snapshot reads using commit wait with this maximum clock error: commit-wait 5ms",
    ),
    ("lock-wait", "wait for locks and break deadlocks by timeout: lock-wait"),
    ("lock-order", "wait for locks and acquire them in shard order: lock-order"),
    ("across", "number of shards per transfer; with 1, its accounts are co-located: across 3"),
    ("shard-coordinated", "coordinate each transfer on its first shard: shard-coordinated"),
    ("client-coordinated", "coordinate transfers on the client node: client-coordinated"),
    ("until", "time at which the background workload stops: until 5s"),
    ("timeout", "timeout for requests between nodes: timeout 250ms"),
];

pub const COMMANDS: &[KeywordDoc] = &[
    ("pay", "transfer money between accounts: pay 30 from 1 to 2"),
    ("relocate", "migrate an account to another shard with two-phase commit: relocate 1 to n3"),
    ("audit", "sum the balances on all shards: audit"),
    ("resolve", "heuristically commit or abort a shard's in-doubt transfers: resolve n2 abort"),
];

/// Events that can trigger a statement, as in `when n2 prepared crash coordinator`.
pub const EVENTS: &[KeywordDoc] = &[
    ("prepared", "a shard prepares a transfer and holds its locks"),
    ("in-doubt", "a prepared shard times out and queries the outcome"),
    ("decided", "a commit decision is durable"),
    ("applied", "a shard applies its part of a transfer"),
    ("compensated", "a shard compensates a saga step"),
    ("resolved", "an operator forces a shard to commit or abort"),
    ("audited", "an audit completes"),
];

pub const METRICS: &[KeywordDoc] = &[
    ("transferred", "committed transfers acknowledged to clients"),
    ("refused-transfers", "transfers refused for insufficient funds or a missing account"),
    ("unfinished-transfers", "transfers in progress, or abandoned without a final outcome"),
    ("starved-transfers", "transfers, finished or not, whose client waited a second or more"),
    ("conflicts", "attempts aborted by a lock or write conflict"),
    ("lock-time", "mean time that a shard held a transfer's locks"),
    ("longest-lock", "maximum time that a shard held a transfer's locks"),
    (
        "in-doubt-time",
        "maximum time from vote to decision on a shard that had to query the outcome",
    ),
    ("inconsistent-time", "time during which readers would have seen a wrong total balance"),
    ("transfer-messages", "protocol and replication messages per committed transfer"),
    ("replication-messages", "Raft appends and their replies per committed transfer"),
    ("transfer-writes", "forced log writes per committed transfer"),
    ("relocated", "committed account migrations acknowledged to clients"),
    ("misrouted", "transfer attempts sent to a migrated account's former shard"),
    ("audits", "completed audits"),
    ("audit-time", "mean audit latency"),
    ("audit-restarts", "audits restarted by a commit in their uncertainty interval"),
    shared_keywords::DEADLOCKS,
    (
        "stock-drift",
        "largest amount withdrawn from account 1 that some shard has not yet learned of",
    ),
    ("oversold", "amount by which account 1 is overdrawn"),
];

pub const DURATION_METRICS: &[&str] =
    &["lock-time", "longest-lock", "in-doubt-time", "inconsistent-time", "audit-time"];

/// Generic client metrics that this lab also reports.
pub const CLIENT_METRICS: &[&str] = &["throughput", "latency", "p50", "p99", "failed", "retries"];

/// Must be in the same order as `invariants::ALL`.
pub const INVARIANTS: &[KeywordDoc] = &[
    ("bank-total", "the sum of all balances and money in flight equals the initial total"),
    ("atomic-commit", "no shard commits a transfer that another shard has aborted or lost"),
    (
        "outcome-matches-reply",
        "the outcome reported to a client matches the outcome on every shard",
    ),
    ("never-overdrawn", "no balance is ever negative"),
    (
        "no-orphaned-locks",
        "at the end of the run, no running shard holds a lock older than one second",
    ),
    (
        "consistent-audits",
        "every audit sees only whole transfers, and agrees with all other audits on their order",
    ),
    ("fresh-audits", "every audit sees the transfers that were committed before it began"),
    ("serializable-transfers", "transfers and audits are equivalent to some serial execution"),
];

pub const SUGGESTED_EXPECTATION: &str = "expect bank-total";
