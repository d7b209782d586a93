//! Legacy spellings of scenario keywords.
//!
//! Shared links embed their scenario text, so a renamed keyword must keep parsing. The parser
//! resolves an alias only where it expects a keyword of that category, never in a name or a key.
//! Completion, suggestions and the reference documentation show only canonical names. Aliases of
//! the options of labs and of the nemesis are not in these tables, because they are handled where
//! those options are parsed. The keywords of removed features, and their aliases, are
//! listed in [`super::removed`].

/// Another spelling that the parser accepts for a keyword.
#[derive(Clone, Copy, Debug)]
pub struct Alias {
    pub spelling: &'static str,
    pub canonical: &'static str,
}

const fn alias(spelling: &'static str, canonical: &'static str) -> Alias {
    Alias { spelling, canonical }
}

/// The aliases of one category of keywords.
pub type AliasTable = &'static [Alias];

/// The canonical name for `word`, or `word` itself if it is not an alias in `table`.
#[must_use]
pub fn resolve(table: AliasTable, word: &str) -> &str {
    table.iter().find(|alias| alias.spelling == word).map_or(word, |alias| alias.canonical)
}

/// Statement keywords.
pub const STATEMENTS: AliasTable =
    &[alias("cut", "partition"), alias("quiet", "stop-traffic"), alias("say", "caption")];

/// Options of the `disk` and `node` statements.
pub const HARDWARE_OPTIONS: AliasTable = &[alias("card", "nic"), alias("grouped", "group-commit")];

/// Nemesis faults.
pub const FAULTS: AliasTable = &[alias("cut", "partition"), alias("double", "replay")];

/// Planted bugs.
pub const BUGS: AliasTable = &[
    alias("blind-deletes", "ignore-delete-conflicts"),
    alias("blind-filter", "bloom-omits-tombstones"),
    alias("blind-refresh", "skip-read-refresh"),
    alias("blind-repair", "repair-ignores-versions"),
    alias("cut-stream", "early-cutover"),
    alias("early-collect", "early-gc"),
    alias("early-confirm", "shard-ack-before-sync"),
    alias("early-double", "early-dual-write-ack"),
    alias("early-log-cut", "early-wal-truncation"),
    alias("forget-all", "skip-coordinator-recovery"),
    alias("forget-clients", "snapshot-loses-dedup"),
    alias("forget-reads", "lose-read-timestamps"),
    alias("late-snapshot", "statement-snapshots"),
    alias("near-sighted", "two-cycles-only"),
    alias("one-step", "no-joint-consensus"),
    alias("partial-answers", "silent-partial-results"),
    alias("sloppy-strict", "hints-count-as-replicas"),
    alias("split-forgets", "split-loses-dedup"),
    alias("split-unseals", "split-loses-read-timestamps"),
    alias("undo-twice", "compensate-twice"),
    alias("untracked-searches", "no-predicate-locks"),
    alias("vote-blindly", "skip-log-check"),
    alias("wall-stamps", "wall-clock-timestamps"),
];

/// Events in a `when` clause.
pub const TRIGGERS: AliasTable = &[
    alias("answered", "statement-completed"),
    alias("back", "reachable"),
    alias("broken", "violated"),
    alias("collected", "tombstone-purged"),
    alias("copy-differs", "checksum-mismatch"),
    alias("handed-over", "hint-delivered"),
    alias("refuses", "id-rejected"),
    alias("region-cut", "region-split"),
    alias("region-joined", "region-merged"),
    alias("unanswered", "statement-timed-out"),
    alias("undone", "compensated"),
    alias("unmet", "quorum-failed"),
    alias("waits", "deferred"),
];

/// Invariants in an `expect` statement.
pub const INVARIANTS: AliasTable = &[
    alias("all-or-nothing", "atomic-commit"),
    alias("committed-stays", "committed-entries-retained"),
    alias("deleted-stays", "no-resurrection"),
    alias("kept", "no-lost-writes"),
    alias("leader-appends", "leader-append-only"),
    alias("leader-complete", "leader-completeness"),
    alias("no-lock-left", "no-orphaned-locks"),
    alias("no-way-back", "monotonic-term-and-commit"),
    alias("one-leader", "election-safety"),
    alias("one-snapshot", "consistent-audits"),
    alias("right-answers", "correct-results"),
    alias("right-reads", "correct-reads"),
    alias("same-state", "state-machine-safety"),
    alias("sees-last", "quorum-intersection"),
    alias("stored", "majority-durable"),
    alias("true-answers", "outcome-matches-reply"),
    alias("true-past", "stable-snapshots"),
];

/// Metrics in an `expect` statement, including commonly guessed names.
pub const METRICS: AliasTable = &[
    alias("answer", "result"),
    alias("at-the-end", "rightmost-inserts"),
    alias("bad-copies", "checksum-mismatches"),
    alias("behind", "divergent-keys"),
    alias("blocks", "lock-waits"),
    alias("card-queue", "nic-queue"),
    alias("collected", "tombstones-purged"),
    alias("compared", "merkle-comparisons"),
    alias("dark-time", "shard-downtime"),
    alias("doubt-time", "in-doubt-time"),
    alias("errors", "failed"),
    alias("handed-over", "hints-delivered"),
    alias("heirs", "receiving-nodes"),
    alias("hit-directly", "affected-directly"),
    alias("hit-indirectly", "affected-indirectly"),
    alias("imbalance", "balance"),
    alias("judged-reads", "checked-reads"),
    alias("kept-versions", "retained-versions"),
    alias("key-dark", "key-downtime"),
    alias("keys-hit", "keys-affected"),
    alias("latency-p50", "p50"),
    alias("latency-p99", "p99"),
    alias("latency-p999", "p999"),
    alias("lock-cycles", "deadlocks"),
    alias("median", "p50"),
    alias("not-begun", "shed-operations"),
    alias("questions", "shard-reads"),
    alias("refusals", "forced-aborts"),
    alias("region-cuts", "region-splits"),
    alias("region-joins", "region-merges"),
    alias("repeated", "deduplicated"),
    alias("seen", "last-read"),
    alias("spread", "load-cv"),
    alias("stale", "stale-reads"),
    alias("too-old", "snapshot-too-old"),
    alias("turned-away", "wrong-shard-errors"),
    alias("unanswered", "statement-timeouts"),
    alias("unmet", "quorum-failures"),
    alias("wrong", "stale-reads"),
    alias("wrong-time", "inconsistent-time"),
];
