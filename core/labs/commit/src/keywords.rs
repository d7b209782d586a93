//! Scenario keywords of this lab, with their help texts.

use shardlab_base::text::KeywordDoc;

pub const STATEMENTS: &[KeywordDoc] =
    &[("transfers", "accounts on several shards, and money that is moved between them")];

pub const EXAMPLES: &[KeywordDoc] =
    &[("transfers", "transfers a: 3 shards, 12 accounts = 100, 4 clients, two-phase")];

pub const OPTIONS: &[KeywordDoc] = &[
    ("shards", "on how many nodes the accounts lie: 3 shards"),
    ("accounts", "how many accounts there are, and what each has: 12 accounts = 100"),
    ("clients", "how many clients move money by themselves: 4 clients"),
    (
        "two-phase",
        "two-phase commit: all shards vote, and the coordinator's log decides: two-phase",
    ),
    ("percolator", "the record of one shard decides, an oracle gives timestamps: percolator"),
    ("parallel", "committed once all shards have promised, without a log to wait for: parallel"),
    ("saga", "one step after the other without locks, undone if one fails: saga"),
    ("queued", "an answer once the money is taken; it arrives later: queued"),
    ("calvin", "a sequencer orders all transfers first, and shards run them in that order: calvin"),
    ("escrow", "each shard pays from its own share of account 1: escrow"),
    ("counters", "each shard counts what it takes from account 1; they reconcile later: counters"),
    ("stock", "what account 1 has, from which all clients then take: stock 1000"),
    ("replicas", "each shard, the coordinator and the oracle is a Raft group: 3 replicas"),
    ("auditors", "how many clients add up all accounts by themselves: 2 auditors"),
    ("movers", "how many clients move accounts to other shards by themselves: 2 movers"),
    ("snapshot-reads", "an audit reads all shards at one timestamp: snapshot-reads"),
    ("hybrid", "snapshot reads by hybrid clocks that are off by at most so much: hybrid 5ms"),
    ("commit-wait", "snapshot reads by clocks whose error each commit waits out: commit-wait 5ms"),
    ("lock-wait", "a transfer waits for a lock, and a timeout ends a deadlock: lock-wait"),
    ("lock-order", "a transfer waits for locks, one shard after the other: lock-order"),
    ("across", "how many shards a transfer is about; with 1 its accounts are co-located: across 3"),
    ("at-first", "the first shard of a transfer coordinates it, and no other node: at-first"),
    ("at-client", "the machine of the clients coordinates their transfers: at-client"),
    ("until", "when clients begin with nothing more: until 5s"),
    ("timeout", "how long a node waits for another one: timeout 250ms"),
];

pub const COMMANDS: &[KeywordDoc] = &[
    ("pay", "move money from one account to others: pay 30 from 1 to 2"),
    ("relocate", "move an account to another shard, by two-phase commit: relocate 1 to n3"),
    ("audit", "a client adds up the accounts of all shards: audit"),
    ("resolve", "an operator ends all that a shard is in doubt about: resolve n2 abort"),
];

/// Triggers for `when`.
pub const EVENTS: &[KeywordDoc] = &[
    ("prepared", "a shard has promised its part of a transfer, and holds its locks"),
    ("in-doubt", "a shard has promised its part, hears nothing, and asks"),
    ("decided", "it is on a disk that a transfer is committed"),
    ("applied", "a shard has done its part of a transfer"),
    ("undone", "a shard has taken back a step of a saga"),
    ("audited", "a client has added up the accounts of all shards"),
];

pub const METRICS: &[KeywordDoc] = &[
    ("transferred", "transfers that were committed, as their clients know"),
    ("conflicts", "tries that met a lock, or an account that had changed"),
    ("lock-time", "how long a shard held its locks for a transfer, on average"),
    ("longest-lock", "the longest time that a shard held its locks for a transfer"),
    (
        "doubt-time",
        "the longest time that a shard was in doubt, from its vote on, if it had to ask",
    ),
    ("wrong-time", "how long the accounts that one could read did not add up"),
    ("transfer-messages", "messages between nodes for each transfer that was committed"),
    ("transfer-writes", "writes that something waited for, for each transfer that was committed"),
    ("relocated", "moves of accounts that were committed, as their clients know"),
    ("misrouted", "tries of transfers that came to a shard which an account had left"),
    ("audits", "audits that had an answer from every shard"),
    ("audit-time", "how long an audit took, on average"),
    ("audit-restarts", "audits that met an uncertain commit and read again"),
    ("lock-cycles", "deadlocks across shards"),
    ("stock-drift", "how much was taken from account 1 that some shard does not know of"),
    ("oversold", "how much more was taken from account 1 than it had"),
];

pub const DURATION_METRICS: &[&str] =
    &["lock-time", "longest-lock", "doubt-time", "wrong-time", "audit-time"];

/// Generic client metrics that this lab also reports.
pub const CLIENT_METRICS: &[&str] = &["throughput", "latency", "p50", "p99", "failed", "retries"];

/// Must be in the same order as `invariants::ALL`.
pub const INVARIANTS: &[KeywordDoc] = &[
    (
        "bank-total",
        "what the accounts have, with all that is on its way, is what they had at first",
    ),
    (
        "all-or-nothing",
        "no shard does its part of a transfer that another one has given up or forgotten",
    ),
    (
        "true-answers",
        "no shard gives up what a client was told is committed, or does what is aborted",
    ),
    ("never-overdrawn", "no account has less than nothing"),
    ("no-lock-left", "in the end no shard that runs has held a lock for longer than a second"),
    (
        "one-snapshot",
        "every audit finds the bank's total, and agrees with the last one on the order of transfers",
    ),
    ("fresh-audits", "every audit sees the transfers that were committed before it began"),
    (
        "serializable-transfers",
        "transfers find what they would one after the other, and audits the right sum",
    ),
];

pub const SUGGESTED_EXPECTATION: &str = "expect bank-total";
