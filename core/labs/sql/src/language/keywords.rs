//! Scenario keywords of the SQL lab.
//!
//! A `KeywordDoc` pairs a keyword with its help text, which may end in an example after a colon.
//!
//! Each public table lists the database's own keywords and then those of every kind of part, which
//! `collect_keywords!` appends at compile time. In a metric's sentence, `{count} row[s]` becomes
//! `1 row` or `2 rows`.

use crate::parts::{KINDS, OptionHelp, collect_keywords};
use alloc::format;
use alloc::vec::Vec;
use shardlab_base::text::{
    CommandDoc, InvariantDoc, KeywordDoc, KeywordExample, MetricDoc, ReferenceEntry,
    ReferenceSection, StallEffect,
};
use shardlab_base::{command_doc, keyword_doc};
use shardlab_runtime::concat_keywords;
use shardlab_runtime::lab::{CommandOptions, shared_keywords};
use shardlab_sharding::keywords as sharding;
use shardlab_workload::keywords as workload;

/// Keywords that declare a cluster.
pub const STATEMENTS: &[KeywordDoc] = &[KeywordDoc::new(
    "sql",
    "a distributed SQL database: gateways, transactions and shards replicated by Raft",
)];

/// A sample declaration for each keyword in `STATEMENTS`.
pub const EXAMPLES: &[KeywordExample] =
    &[KeywordExample::new("sql", "sql      a: 4 shards, row 1us")];

/// The options of the `sql` statement, which `spec` parses.
pub const OPTIONS: &[KeywordDoc] = &[
    keyword_doc!("shards", "initial number of logical shards", "4 shards"),
    keyword_doc!("replicas", "replicas per Raft group", "3 replicas"),
    keyword_doc!(
        "groups",
        "number of Raft groups that hold the shards, by default one per shard",
        "2 groups"
    ),
    keyword_doc!("machines", "number of storage nodes, by default one per replica", "4 machines"),
    keyword_doc!(
        "gateways",
        "number of stateless nodes that plan and coordinate statements",
        "2 gateways"
    ),
    keyword_doc!(
        "controllers",
        "replicas of the catalog, shard map and timestamp oracle",
        "3 controllers"
    ),
    keyword_doc!("caches", "number of cache nodes, named `cache1` and so on", "2 caches"),
    keyword_doc!(
        "workers",
        "number of nodes that run consumers, sagas and other background parts",
        "2 workers"
    ),
    keyword_doc!(
        "placement",
        "groups are `spread` over regions, `regional`, or regional with `pinned` shards",
        "placement spread"
    ),
    keyword_doc!(
        "timestamps",
        "autocommit statements that need only one request ask the `oracle`, or stay `local` to the shard",
        "timestamps local"
    ),
    keyword_doc!(
        "follow-the-sun",
        "move leaders, or else shards, to the region that sent most requests in this window",
        "follow-the-sun 1s"
    ),
    keyword_doc!("election", "range of the Raft election timeout", "election 1s..2s"),
    keyword_doc!("heartbeat", "interval between Raft heartbeats", "heartbeat 100ms"),
    keyword_doc!("snapshot", "Raft log size that triggers a snapshot", "snapshot every 64kB"),
    keyword_doc!(
        "follower-reads",
        "autocommit queries read the nearest replica, at most this stale",
        "follower-reads 1s"
    ),
    keyword_doc!(
        "index-refresh",
        "interval at which asynchronous indexes apply their change feeds",
        "index-refresh 2s"
    ),
    keyword_doc!(
        "backfill",
        "rows that a schema change or resharding may scan, until ALTER JOB sets another throttle",
        "backfill 2000/s"
    ),
    keyword_doc!(
        "hedge",
        "delay or latency percentile after which a follower read is also sent to another replica",
        "hedge 10ms",
        "hedge p95"
    ),
    keyword_doc!(
        "cold-read",
        "latency of a read from partitions in the cold tier",
        "cold-read 100ms"
    ),
    KeywordDoc::new(
        "partial",
        "return results without the rows of unresponsive shards, marked as partial",
    ),
    keyword_doc!(
        "memory",
        "memory per storage node for rows and their 8-byte IDs, beyond which reads use the disk",
        "memory 100kB"
    ),
    keyword_doc!(
        "cpu-scale",
        "how many times slower than PostgreSQL the machines serve requests; set-up is not slowed",
        "cpu-scale 100x"
    ),
    keyword_doc!("row", "flat CPU time per row, in place of the measured costs", "row 1us"),
    sharding::REQUEST_COST,
    sharding::PREFERRED_LEADERS,
    keyword_doc!("timeout", "statement timeout", "timeout 1s"),
];

pub const COMMANDS: &[CommandDoc] =
    collect_keywords!(DATABASE_COMMANDS, |kind| core::slice::from_ref(&kind.command));

const DATABASE_COMMANDS: &[CommandDoc] = concat_keywords!(sharding::COMMANDS, SQL_COMMANDS);

const SQL_COMMANDS: &[CommandDoc] = &[
    workload::COMMAND,
    shared_keywords::CHANGE_WORKLOAD,
    command_doc!(
        "change-part",
        "changes options of `cache`, `buffer`, `retry`, `throttle` or `users`; `no` drops one",
        "change-part cache authors, ttl 5s, no leases"
    ),
    command_doc!(
        "remove-part",
        "removes a pool or a part that can change, which first finishes its work",
        "remove-part cache authors"
    ),
    command_doc!(
        "run",
        "a client sends SQL to a gateway",
        "ann: run \"select count(*) from orders\""
    ),
];

/// The options of each command that has any, by the command's keyword.
pub(crate) const COMMAND_OPTIONS: &[CommandOptions] =
    concat_keywords!(WORKLOAD_OPTIONS, PART_OPTIONS);

/// A constant cannot allocate, so each part's options are converted in an array of this length.
/// A part with more options fails to compile.
const MAX_PART_OPTIONS: usize = 16;

/// For each kind of part, its options as `KeywordDoc`s, followed by padding.
const PADDED_PART_OPTIONS: &[[KeywordDoc; MAX_PART_OPTIONS]] = &{
    let mut docs = [[KeywordDoc::new("", ""); MAX_PART_OPTIONS]; KINDS.len()];
    let mut kind = 0;
    while kind < KINDS.len() {
        let mut position = 0;
        while position < KINDS[kind].options.len() {
            let option = KINDS[kind].options[position];
            docs[kind][position] = KeywordDoc {
                keyword: option.keyword,
                description: option.full_text,
                example: option.example,
            };
            position += 1;
        }
        kind += 1;
    }
    docs
};

const PART_OPTIONS: &[CommandOptions] = &{
    let mut commands = [CommandOptions { command: "", options: &[] }; KINDS.len()];
    let mut kind = 0;
    while kind < KINDS.len() {
        let (docs, _padding) = PADDED_PART_OPTIONS[kind].split_at(KINDS[kind].options.len());
        commands[kind] = CommandOptions { command: KINDS[kind].command.keyword, options: docs };
        kind += 1;
    }
    commands
};

const WORKLOAD_OPTIONS: &[CommandOptions] = &[
    CommandOptions { command: "workload", options: workload::ARGUMENTS },
    CommandOptions { command: "change-workload", options: workload::OVERRIDES },
];

/// The fields of a `PartKind` that the language reference shows.
#[derive(Clone, Copy)]
struct PartChapter {
    title: &'static str,
    example: &'static str,
    options: &'static [OptionHelp],
}

/// The page shows the reference before it downloads the SQL engine. Reading `KINDS` at run time
/// would link every part's parser, and through those the whole engine. This copy of the texts is
/// therefore made at compile time.
const PART_CHAPTERS: &[PartChapter] = &{
    let mut chapters = [PartChapter { title: "", example: "", options: &[] }; KINDS.len()];
    let mut index = 0;
    while index < KINDS.len() {
        let kind = &KINDS[index];
        chapters[index] =
            PartChapter { title: kind.title, example: kind.example, options: kind.options };
        index += 1;
    }
    chapters
};

/// This lab's sections of the language reference, with a runnable example for each option.
pub(crate) fn reference_sections() -> Vec<ReferenceSection> {
    let options = ReferenceSection::new("SQL cluster", OPTIONS, |entry| {
        let prerequisite =
            if matches!(entry.keyword, "hedge" | "follower-reads") { "3 replicas, " } else { "" };
        format!("sql      {prerequisite}{}", entry.example)
    });
    let parts = PART_CHAPTERS.iter().map(|kind| {
        let entries = kind.options.iter().map(|option| {
            let shows_option = kind.example.contains(&format!(", {}", option.keyword));
            let example = if shows_option {
                kind.example.into()
            } else {
                format!("{}, {}", kind.example, option.example)
            };
            ReferenceEntry {
                keyword: option.keyword,
                description: option.full_text.into(),
                example,
            }
        });
        ReferenceSection { title: kind.title, entries: entries.collect() }
    });
    [options, workload::reference_section()].into_iter().chain(parts).collect()
}

/// Events that `when` can wait for.
pub const EVENTS: &[KeywordDoc] = collect_keywords!(DATABASE_EVENTS, |kind| kind.events);

const DATABASE_EVENTS: &[KeywordDoc] = concat_keywords!(sharding::EVENTS, SQL_EVENTS);

const SQL_EVENTS: &[KeywordDoc] = &[
    KeywordDoc::new("statement-completed", "a SQL statement returns a result"),
    KeywordDoc::new("statement-timed-out", "a SQL statement times out"),
    KeywordDoc::new("shard-prepared", "a SQL shard prepares a transaction"),
    KeywordDoc::new(
        "commit-recorded",
        "a two-phase commit reaches its commit point at the primary shard",
    ),
    KeywordDoc::new("delete-only", "a new index has become delete-only"),
    KeywordDoc::new("write-only", "a new index has become write-only"),
    KeywordDoc::new("backfilling", "a job begins to add the existing rows to a new index"),
    KeywordDoc::new("validating", "a new index or constraint has entered its validation"),
    KeywordDoc::new("cut-over", "resharding has verified its copy and begins to cut over"),
];

pub const METRICS: &[MetricDoc] = collect_keywords!(DATABASE_METRICS, |kind| kind.metrics);

const DATABASE_METRICS: &[MetricDoc] =
    concat_keywords!(workload::METRICS, CLUSTER_METRICS, STATEMENT_METRICS);

const CLUSTER_METRICS: &[MetricDoc] = &[
    MetricDoc::count(
        "one-phase-commits",
        "SQL transactions that committed on one shard without preparing",
        "{count} transaction[s] committed in one phase",
    ),
    MetricDoc::count(
        "two-phase-commits",
        "SQL transactions that prepared on their shards and then committed",
        "{count} transaction[s] used two-phase commit",
    ),
    shared_keywords::DEADLOCKS,
    MetricDoc::count(
        "resolved-transactions",
        "abandoned transactions that a gateway committed or rolled back",
        "gateways resolved {count} abandoned transaction[s]",
    ),
    sharding::COLLECTED_VERSIONS,
    MetricDoc::count(
        "rows-written",
        "committed row and global index writes, excluding the workload's set-up",
        "{subject} wrote {count} row[s]",
    ),
    MetricDoc::fraction(
        "memory-hit-rate",
        "with `memory`, the fraction of shard scans that needed no disk read",
        "{subject} served {value} of the reads from memory",
    )
    .compared_per_cluster(),
    MetricDoc::fraction(
        "hottest-shard-share",
        "the busiest shard's fraction of all read and write requests",
        "the busiest shard received {value} of the requests",
    ),
    MetricDoc::count(
        "shard-count",
        "current number of logical SQL shards",
        "{subject} had {count} shard[s]",
    ),
    sharding::SHARD_MOVES,
    sharding::SHARD_DOWNTIME,
    MetricDoc::count(
        "rows-migrated",
        "rows copied by resharding and by completed shard moves",
        "{subject} migrated {count} row[s]",
    ),
    MetricDoc::fraction(
        "migrated-share",
        "migrated rows as a fraction of the rows stored when they were copied",
        "{subject} migrated {value} of the rows",
    ),
    MetricDoc::time(
        "cut-over-pause",
        "longest resharding cut-over, which holds back the keys that move",
        "the longest cut-over paused the moving keys for {value}",
    ),
    MetricDoc::count(
        "follower-reads",
        "shard reads that a follower answered",
        "followers answered {count} read[s]",
    ),
    MetricDoc::bytes(
        "cross-region-bytes",
        "bytes sent from one region to another, including heartbeats",
        "{subject} sent {value} between regions",
    ),
    MetricDoc::ratio(
        "transfer-cost",
        "dollars of transfer between regions per billion committed workload requests, without \
         heartbeats",
        "transfer between regions cost ${value} per billion requests",
    ),
    shared_keywords::ELECTIONS,
    MetricDoc::time(
        "feed-lag",
        "peak age of the oldest commit that a change feed had not consumed",
        "the change feed's lag peaked at {value}",
    ),
    MetricDoc::time(
        "feed-lag-now",
        "current age of the oldest commit that a change feed has not consumed",
        "the change feed was {value} behind",
    )
    .with_sentence_at(0, "the change feed had caught up"),
];

/// The metrics of scripted statements, which also accept a client, as in `rows-read(ann)`.
pub(crate) const STATEMENT_METRICS: &[MetricDoc] = &[
    MetricDoc::count(
        "shards-touched",
        "shards contacted by the last statement, overall or per client",
        "the last statement reached {count} shard[s]",
    ),
    MetricDoc::count(
        "rows-moved",
        "rows transferred by the last statement, overall or per client",
        "the last statement transferred {count} row[s]",
    ),
    MetricDoc::bytes(
        "bytes-moved",
        "bytes transferred by the last statement, overall or per client",
        "the last statement transferred {value}",
    ),
    MetricDoc::count(
        "rows-read",
        "rows scanned by the last statement, overall or per client",
        "the last statement scanned {count} row[s]",
    ),
    MetricDoc::time(
        "query-time",
        "latency of the last statement, overall or per client",
        "the last statement took {value}",
    ),
    MetricDoc::ratio(
        "result",
        "first value of the named client's last result; true is 1 and false is 0",
        "{subject} got the result {value}",
    )
    .reporting_query_result()
    .compared_per_cluster(),
    MetricDoc::count(
        "shard-reads",
        "read requests sent to shards, overall or per client",
        "{subject} sent {count} read[s] to shards",
    ),
    MetricDoc::count(
        "scatters",
        "statements that read from all shards, overall or per client",
        "{count} statement[s] read from every shard",
    ),
    MetricDoc::count(
        "hedges",
        "reads also sent to a second replica, overall or per client",
        "{count} read[s] also went to a second replica",
    ),
    MetricDoc::count(
        "hedges-won",
        "hedged reads where the second replica responded first, overall or per client",
        "the second replica answered first on {count} read[s]",
    ),
    MetricDoc::count(
        "incomplete",
        "partial results that omit unresponsive shards, overall or per client",
        "{count} [result was|results were] incomplete",
    )
    .with_stall_effect(StallEffect::RaisesCount),
    MetricDoc::count(
        "statement-timeouts",
        "statements that timed out, overall or per client",
        "{count} statement[s] timed out",
    )
    .with_stall_effect(StallEffect::RaisesCount),
];

pub const CORRECT_RESULTS: &str = "correct-results";
pub const ATOMIC_COMMITS: &str = "atomic-commits";
pub const CONSISTENT_INDEXES: &str = "consistent-indexes";
pub const CLEANED_UP: &str = "cleaned-up";

pub const INVARIANTS: &[InvariantDoc] =
    collect_keywords!(DATABASE_INVARIANTS, |kind| kind.invariants);

const DATABASE_INVARIANTS: &[InvariantDoc] = &[
    workload::INVARIANTS[0],
    workload::INVARIANTS[1],
    InvariantDoc {
        keyword: CORRECT_RESULTS,
        help: "scripted statements read a fresh enough snapshot and match a single-node database, \
               and no asynchronous unique index admits a duplicate",
        held: "every result matched a single-node database",
        violated: "a statement returned a wrong result",
    },
    InvariantDoc {
        keyword: ATOMIC_COMMITS,
        help: "shards and clients agree on each transaction's outcome, and the shards hold exactly \
               the committed rows, without duplicates in a primary key or synchronous index",
        held: "every transaction was all or nothing",
        violated: "the shards' data disagreed with a transaction's outcome",
    },
    InvariantDoc {
        keyword: CONSISTENT_INDEXES,
        help: "no index has a missing, stale or orphaned entry, apart from the rows that a backfill \
               or an asynchronous index has yet to reach",
        held: "every index matched its table",
        violated: "an index disagreed with its table",
    },
    InvariantDoc {
        keyword: CLEANED_UP,
        help: "no lock, write intent, unfinished write transaction, schema job or shard migration is \
               left at the end of the run, except by work that is still advancing",
        held: "no lock, pending write or migration was left behind",
        violated: "a lock, pending write or migration was left behind",
    },
];

/// The invariants that are checked even without an `expect`. These are all but `cleaned-up`,
/// because a script may leave a transaction open on purpose.
pub const IMPLICIT_INVARIANTS: &[&str] = &{
    const DATABASE: [&str; DATABASE_INVARIANTS.len() - 1] = [
        CORRECT_RESULTS,
        ATOMIC_COMMITS,
        CONSISTENT_INDEXES,
        workload::INVARIANTS[0].keyword,
        workload::INVARIANTS[1].keyword,
    ];
    let (_, part_invariants) = INVARIANTS.split_at(DATABASE_INVARIANTS.len());
    // Concatenates the two lists by hand, because a constant cannot use iterators.
    let mut all = [""; INVARIANTS.len() - 1];
    let (database, parts) = all.split_at_mut(DATABASE.len());
    database.copy_from_slice(&DATABASE);
    let mut index = 0;
    while index < parts.len() {
        parts[index] = part_invariants[index].keyword;
        index += 1;
    }
    all
};

pub const SUGGESTED_EXPECTATION: &str = "expect correct-results";
