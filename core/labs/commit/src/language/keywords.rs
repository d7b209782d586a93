//! The scenario keywords of the atomic commit lab, with their help texts. The runtime uses these
//! tables to parse scenarios, to complete words in the editor and to print the reference. The crate
//! root defines the terms.

use shardlab_base::text::{
    CommandDoc, InvariantDoc, KeywordDoc, KeywordExample, MetricDoc, OutcomeRole,
};
use shardlab_base::{command_doc, keyword_doc};
use shardlab_runtime::lab::shared_keywords;

/// The keyword that declares a bank.
pub const STATEMENTS: &[KeywordDoc] = &[KeywordDoc::new(
    "transfers",
    "a teaching model of commit protocols on a sharded bank, separate from sql",
)];

pub const EXAMPLES: &[KeywordExample] = &[KeywordExample::new(
    "transfers",
    "transfers a: 3 shards, 12 accounts = 100, 4 clients, two-phase",
)];

/// The options of that statement. Each text ends with a usage example after the colon.
pub const OPTIONS: &[KeywordDoc] = &[
    keyword_doc!("shards", "number of shards", "3 shards"),
    keyword_doc!("accounts", "number of accounts and their initial balance", "12 accounts = 100"),
    keyword_doc!("clients", "number of background clients that issue transfers", "4 clients"),
    keyword_doc!(
        "two-phase",
        "two-phase commit; all shards vote and the coordinator logs the decision",
        "two-phase"
    ),
    keyword_doc!(
        "percolator",
        "the primary shard's record is the commit point; an oracle issues timestamps",
        "percolator"
    ),
    keyword_doc!(
        "parallel",
        "parallel commits; committed once all shards have prepared",
        "parallel"
    ),
    keyword_doc!("saga", "sequential local commits without locks, compensated on failure", "saga"),
    keyword_doc!(
        "queued",
        "a saga that responds after its debits; credits are asynchronous",
        "queued"
    ),
    keyword_doc!(
        "calvin",
        "a sequencer orders all transfers first, and shards run them in that order",
        "calvin"
    ),
    keyword_doc!("escrow", "each shard pays from its own share of account 1", "escrow"),
    keyword_doc!(
        "counters",
        "each shard counts its withdrawals from account 1 and reconciles by gossip",
        "counters"
    ),
    keyword_doc!(
        "stock",
        "initial balance of account 1, which every background transfer then debits",
        "stock 1000"
    ),
    keyword_doc!(
        "replicas",
        "Raft group size for each shard, the coordinator and the oracle",
        "3 replicas"
    ),
    keyword_doc!("auditors", "number of background clients that sum all accounts", "2 auditors"),
    keyword_doc!("snapshot-reads", "an audit reads all shards at one timestamp", "snapshot-reads"),
    keyword_doc!(
        "hybrid",
        "snapshot reads using hybrid logical clocks with this maximum error",
        "hybrid 5ms"
    ),
    keyword_doc!(
        "commit-wait",
        "snapshot reads using commit wait with this maximum clock error",
        "commit-wait 5ms"
    ),
    keyword_doc!("lock-wait", "wait for locks and break deadlocks by timeout", "lock-wait"),
    keyword_doc!("lock-order", "wait for locks and acquire them in shard order", "lock-order"),
    keyword_doc!(
        "across",
        "number of shards per transfer; with 1, its accounts are co-located",
        "across 3"
    ),
    keyword_doc!(
        "shard-coordinated",
        "coordinate each transfer on its first shard",
        "shard-coordinated"
    ),
    keyword_doc!(
        "client-coordinated",
        "coordinate transfers on the client node",
        "client-coordinated"
    ),
    keyword_doc!("until", "time at which the background workload stops", "until 5s"),
    keyword_doc!("timeout", "timeout for requests between nodes", "timeout 250ms"),
];

/// The actions that a scenario can schedule.
pub const COMMANDS: &[CommandDoc] = &[
    command_doc!("pay", "transfer money between accounts", "pay 30 from 1 to 2"),
    command_doc!("audit", "sum the balances on all shards", "audit"),
    command_doc!(
        "resolve",
        "heuristically commit or abort a shard's in-doubt transfers",
        "resolve n2 abort"
    ),
    shared_keywords::CHANGE_WORKLOAD,
];

/// Events that can trigger a statement, as in `when n2 prepared crash coordinator`.
pub const EVENTS: &[KeywordDoc] = &[
    KeywordDoc::new("prepared", "a shard prepares a transfer and holds its locks"),
    KeywordDoc::new("in-doubt", "a prepared shard times out and queries the outcome"),
    KeywordDoc::new("decided", "a commit decision is durable"),
    KeywordDoc::new("applied", "a shard applies its part of a transfer"),
    KeywordDoc::new("compensated", "a shard compensates a saga step"),
    KeywordDoc::new("resolved", "an operator forces a shard to commit or abort"),
    KeywordDoc::new("audited", "an audit completes"),
];

/// Each metric's keyword, its help text and the sentence that reports it in a verdict. In that
/// sentence, brackets enclose the plural ending, or the singular and plural forms.
pub const METRICS: &[MetricDoc] = &[
    MetricDoc::count(
        "transferred",
        "committed transfers acknowledged to clients",
        "{subject} committed {count} transfer[s]",
    ),
    MetricDoc::count(
        "refused-transfers",
        "transfers refused for insufficient funds or a missing account",
        "{subject} refused {count} transfer[s]",
    )
    .with_outcome_role(OutcomeRole::CountsSuccesses),
    MetricDoc::count(
        "unfinished-transfers",
        "transfers in progress, or abandoned without a final outcome",
        "{count} [transfer was|transfers were] left unfinished",
    ),
    MetricDoc::count(
        "starved-transfers",
        "transfers, finished or not, whose client waited a second or more",
        "{count} transfer[s] took a second or more",
    ),
    MetricDoc::count(
        "conflicts",
        "attempts aborted by a lock or write conflict",
        "{count} attempt[s] aborted on a conflict",
    ),
    MetricDoc::time(
        "lock-time",
        "mean time that a shard held a transfer's locks",
        "{subject} held locks for {value} on average",
    )
    .with_latency_per_mille(990),
    MetricDoc::time(
        "longest-lock",
        "maximum time that a shard held a transfer's locks",
        "the longest lock was held for {value}",
    ),
    MetricDoc::time(
        "in-doubt-time",
        "maximum time from vote to decision on a shard that had to query the outcome",
        "the longest wait for a commit decision was {value}",
    )
    .with_latency_per_mille(1_000),
    MetricDoc::time(
        "inconsistent-time",
        "time during which readers would have seen a wrong total balance",
        "{subject} showed a wrong total for {value}",
    )
    .with_sentence_at(0, "{subject} never showed a wrong total"),
    MetricDoc::ratio(
        "transfer-messages",
        "protocol and replication messages per committed transfer",
        "{subject} sent {count} message[s] per transfer",
    ),
    MetricDoc::ratio(
        "replication-messages",
        "Raft appends and their replies per committed transfer",
        "{subject} sent {count} replication message[s] per transfer",
    ),
    MetricDoc::ratio(
        "transfer-writes",
        "forced log writes per committed transfer",
        "{subject} needed {count} log write[s] per transfer",
    ),
    MetricDoc::count("audits", "completed audits", "{subject} completed {count} audit[s]"),
    MetricDoc::time("audit-time", "mean audit latency", "the average audit took {value}")
        .with_latency_per_mille(990),
    MetricDoc::count(
        "audit-restarts",
        "audits restarted by a commit in their uncertainty interval",
        "clock uncertainty caused {count} audit restart[s]",
    ),
    shared_keywords::DEADLOCKS,
    MetricDoc::count(
        "stock-drift",
        "largest amount withdrawn from account 1 that some shard has not yet learned of",
        "the least informed shard had {count} sold item[s] left to learn of",
    ),
    MetricDoc::count(
        "oversold",
        "amount by which account 1 is overdrawn",
        "{subject} oversold {count} item[s]",
    ),
];

/// Generic client metrics that this lab also reports.
pub const CLIENT_METRICS: &[&str] = &["throughput", "latency", "p50", "p99", "failed", "retries"];

/// The invariants that `expect` can name. They must be in the same order as `invariants::ALL`.
pub const INVARIANTS: &[InvariantDoc] = &[
    InvariantDoc {
        keyword: "bank-total",
        help: "the sum of all balances and money in flight equals the initial total",
        held: "no money appeared or vanished",
        violated: "the money did not add up ({value})",
    },
    InvariantDoc {
        keyword: "atomic-commit",
        help: "no shard commits a transfer that another shard has aborted or lost",
        held: "shards agreed on the outcome of every transfer",
        violated: "a transfer committed on one shard but not on another",
    },
    InvariantDoc {
        keyword: "outcome-matches-reply",
        help: "the outcome reported to a client matches the outcome on every shard",
        held: "clients were told the true outcome of their transfers",
        violated: "a client was told the wrong outcome of a transfer",
    },
    InvariantDoc {
        keyword: "never-overdrawn",
        help: "no balance is ever negative",
        held: "no account was overdrawn",
        violated: "an account was overdrawn",
    },
    InvariantDoc {
        keyword: "no-orphaned-locks",
        help: "at the end of the run, no running shard holds a lock older than one second",
        held: "no lock was still stuck at the end of the run",
        violated: "a lock was stuck for over a second",
    },
    InvariantDoc {
        keyword: "consistent-audits",
        help: "every audit sees only whole transfers, and agrees with all other audits on their \
               order",
        held: "every audit saw the correct total",
        violated: "an audit saw inconsistent balances",
    },
    InvariantDoc {
        keyword: "fresh-audits",
        help: "every audit sees the transfers that were committed before it began",
        held: "every audit saw all earlier transfers",
        violated: "an audit missed a transfer that had already committed",
    },
    InvariantDoc {
        keyword: "serializable-transfers",
        help: "transfers and audits are equivalent to some serial execution",
        held: "transfers behaved as if run one at a time",
        violated: "transfers and audits fit no serial order",
    },
];

pub const SUGGESTED_EXPECTATION: &str = "expect bank-total";

/// The options of `change-workload`.
pub const CHANGE_OPTIONS: &[KeywordDoc] = &[
    keyword_doc!("across", "transfers between random accounts on this many shards", "across 3"),
    keyword_doc!("stock", "every transfer debits account 1", "stock"),
];
