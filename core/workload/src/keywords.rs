//! Scenario keywords of the `workload` command.
//!
//! The parser, the editor's completion and the language reference all read these tables. A
//! `KeywordDoc` pairs a keyword with its help text, which may end in an example after a colon.

use alloc::format;
use shardlab_base::text::{
    CommandDoc, InvariantDoc, KeywordDoc, MetricDoc, OutcomeRole, ReferenceSection,
};
use shardlab_base::{command_doc, keyword_doc};
use shardlab_runtime::concat_keywords;
use shardlab_runtime::lab::shared_keywords;

pub const COMMAND: CommandDoc = command_doc!(
    "workload",
    "runs SQL transactions from many clients, until `workload off`",
    "workload bank, 8 clients"
);

/// Options of a built-in workload that `change-workload` also takes.
pub const OVERRIDES: &[KeywordDoc] = &[
    keyword_doc!("mix", "the share of each kind of request", "mix 50% transfer 50% total"),
    keyword_doc!(
        "keys",
        "popularity of accounts, records or warehouses, `uniform` or `zipf`",
        "keys zipf 1.2"
    ),
    keyword_doc!(
        "hot-key",
        "one account, record or warehouse takes this share, until `no hot-key`",
        "hot-key 7 gets 50%"
    ),
    KeywordDoc::new("closed", "drops the rate, so that each client is always busy"),
];

pub const WORKLOADS: &[KeywordDoc] = &[
    KeywordDoc::new(
        "tpcc",
        "TPC-C's five transactions on scaled-down tables, sharded by warehouse",
    ),
    KeywordDoc::new("smallbank", "SmallBank's six transactions; serializable by default"),
    KeywordDoc::new("bank", "90% transfers between accounts, 10% reads of the total"),
    KeywordDoc::new("append", "Elle's list-append transactions; serializable by default"),
    KeywordDoc::new("ycsb-a", "50% reads, 50% updates"),
    KeywordDoc::new("ycsb-b", "95% reads, 5% updates"),
    KeywordDoc::new("ycsb-c", "only reads"),
    KeywordDoc::new("ycsb-d", "95% reads of the latest records, 5% inserts"),
    KeywordDoc::new("ycsb-e", "95% short scans, 5% inserts"),
    KeywordDoc::new("ycsb-f", "50% reads, 50% read-modify-writes"),
];

pub const OPTIONS: &[KeywordDoc] = &[
    keyword_doc!(
        "clients",
        "connections; without a rate such as `200/s`, each is always busy",
        "16 clients"
    ),
    keyword_doc!(
        "isolation",
        "`read committed`, `repeatable read` or `serializable`",
        "isolation serializable"
    ),
    keyword_doc!(
        "check",
        "checks the history against another level than it ran at",
        "check serializable"
    ),
    keyword_doc!(
        "from",
        "starts at this time, and requests wait if the set-up takes longer",
        "from 500ms"
    ),
    KeywordDoc::new("steady", "requests arrive at equal intervals instead of random ones"),
    keyword_doc!(
        "backlog",
        "requests that may wait per client, beyond which new ones are shed",
        "backlog 4"
    ),
    keyword_doc!("for", "stops this long after the traffic has started", "for 5s"),
    keyword_doc!("transactions", "stops after this many requests", "3000 transactions"),
    keyword_doc!("warehouses", "size of `tpcc`", "8 warehouses"),
    keyword_doc!("accounts", "size of `bank` and `smallbank`", "100 accounts"),
    keyword_doc!("records", "size of a YCSB workload", "1000 records"),
    keyword_doc!("lists", "lists that `append` uses at a time", "8 lists"),
    keyword_doc!(
        "remote-lines",
        "TPC-C order lines supplied by another warehouse",
        "remote-lines 1%"
    ),
    keyword_doc!(
        "remote-payments",
        "TPC-C payments by another warehouse's customer",
        "remote-payments 15%"
    ),
    keyword_doc!(
        "setup",
        "idempotent SQL to run before templates",
        "setup \"create table t (id int)\""
    ),
    keyword_doc!(
        "audit",
        "a periodic query that must return no rows",
        "audit \"select * from t where id < 0\""
    ),
    keyword_doc!(
        "final-audit",
        "an audit that runs only after the traffic",
        "final-audit \"select * from t\""
    ),
];

/// Distributions of a template parameter such as `:k`, which has one value per transaction.
pub const DISTRIBUTIONS: &[KeywordDoc] = &[
    keyword_doc!("uniform", "equally likely integers from 1", "k uniform of 1000"),
    keyword_doc!(
        "zipf",
        "skewed integers from 1; the default exponent is 0.99",
        "k zipf 1.2 of 1000"
    ),
    keyword_doc!("hot", "key 1 gets this share, and the others are uniform", "k hot 60% of 1000"),
    keyword_doc!("time", "the request's arrival time in simulated milliseconds", "k time"),
    keyword_doc!(
        "unique",
        "a new integer for each request, by default from 1",
        "k unique from 1001"
    ),
    keyword_doc!("client", "the number of the client, from 1", "k client"),
];

/// Every keyword that may follow `workload`.
pub const ARGUMENTS: &[KeywordDoc] = concat_keywords!(
    WORKLOADS,
    OPTIONS,
    OVERRIDES,
    DISTRIBUTIONS,
    &[KeywordDoc::new("off", "stops the workload")]
);

/// The workloads' section of the language reference. Each example is prefixed with a workload that
/// accepts the option, so that it can be run.
#[must_use]
pub fn reference_section() -> ReferenceSection {
    ReferenceSection::new("SQL workloads", ARGUMENTS, |entry| {
        let prerequisite = match entry.keyword {
            "warehouses" | "remote-lines" | "remote-payments" => "tpcc, ",
            "records" => "ycsb-a, ",
            "lists" => "append, ",
            "setup" | "audit" | "final-audit" => "\"select * from t\", ",
            _ if OPTIONS.contains(&entry) || OVERRIDES.contains(&entry) => "bank, ",
            _ if DISTRIBUTIONS.contains(&entry) => "\"select :k\", ",
            _ => "",
        };
        format!("workload {prerequisite}{}", entry.example)
    })
}

pub const INVARIANTS: &[InvariantDoc] = &[
    InvariantDoc {
        keyword: "consistent-tables",
        help: "audits find the workload's totals and consistency conditions intact, every \
               acknowledged transaction present and every failed one absent",
        held: "every audit found the tables consistent",
        violated: "an audit found the tables inconsistent",
    },
    InvariantDoc {
        keyword: "isolated-transactions",
        help: "the workload's history satisfies its isolation level; checked as the run goes on",
        held: "transactions kept their isolation level",
        violated: "transactions broke their isolation level ({value})",
    },
];

pub const METRICS: &[MetricDoc] = &[
    shared_keywords::COMMITS,
    MetricDoc::count(
        "rollbacks",
        "transactions that the workload chose to roll back, such as overdrafts",
        "the workload chose to roll back {count} transaction[s]",
    )
    .with_outcome_role(OutcomeRole::CountsSuccesses),
    shared_keywords::UNKNOWN_COMMITS,
    shared_keywords::ABORT_RATE,
    MetricDoc::count(
        "unfinished-requests",
        "requests in progress or queued, or left queued by a stopped workload",
        "{count} [request was|requests were] left unfinished",
    ),
    MetricDoc::ratio(
        "shards-per-request",
        "mean shards that a request contacted, overall or per template",
        "{subject} reached {value} shard[s] per request",
    ),
    MetricDoc::ratio(
        "rows-read-per-request",
        "mean rows that shards scanned for a request, overall or per template",
        "{subject} read {value} row[s] per request",
    ),
    MetricDoc::ratio(
        "rows-written-per-request",
        "mean rows that a request wrote, with index entries and retries",
        "{subject} wrote {value} row[s] per request",
    ),
    MetricDoc::count(
        "starved-clients",
        "clients that tried for over a second without completing a transaction",
        "{count} client[s] went over a second without completing a transaction",
    ),
    MetricDoc::time(
        "longest-commit-gap",
        "longest time without a commit while the workload was running",
        "the longest time without a commit was {value}",
    ),
];

/// Generic client metrics that workloads also report.
pub const CLIENT_METRICS: &[&str] =
    &["throughput", "latency", "p50", "p99", "failed", "retries", "shed-operations"];
