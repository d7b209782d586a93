//! Legacy spellings of scenario keywords.
//!
//! Shared links embed their scenario text, so a renamed keyword must keep parsing. The parser
//! resolves an alias only where it expects a keyword of that category, never in a name or a key.
//! Completion, suggestions and the reference documentation show only canonical names. Aliases of
//! the options of labs and of the nemesis are not in these tables, because they
//! are handled where those options are parsed. The keywords of removed features, and their aliases,
//! are listed in [`super::removed`].

/// Pairs of (alias, canonical name).
pub type AliasTable = &'static [(&'static str, &'static str)];

/// The canonical name for `word`, or `word` itself if it is not an alias in `table`.
#[must_use]
pub fn resolve(table: AliasTable, word: &str) -> &str {
    table.iter().find(|(alias, _)| *alias == word).map_or(word, |(_, canonical)| canonical)
}

/// Statement keywords.
pub const STATEMENTS: AliasTable =
    &[("cut", "partition"), ("quiet", "stop-traffic"), ("say", "caption")];

/// Options of the `disk` and `node` statements.
pub const HARDWARE_OPTIONS: AliasTable = &[("card", "nic"), ("grouped", "group-commit")];

/// Nemesis faults.
pub const FAULTS: AliasTable = &[("cut", "partition"), ("double", "replay")];

/// Planted bugs.
pub const BUGS: AliasTable = &[
    ("blind-deletes", "ignore-delete-conflicts"),
    ("blind-filter", "bloom-omits-tombstones"),
    ("blind-refresh", "skip-read-refresh"),
    ("blind-repair", "repair-ignores-versions"),
    ("cut-stream", "early-cutover"),
    ("early-collect", "early-gc"),
    ("early-confirm", "shard-ack-before-sync"),
    ("early-double", "early-dual-write-ack"),
    ("early-log-cut", "early-wal-truncation"),
    ("forget-all", "skip-coordinator-recovery"),
    ("forget-clients", "snapshot-loses-dedup"),
    ("forget-reads", "lose-read-timestamps"),
    ("late-snapshot", "statement-snapshots"),
    ("near-sighted", "two-cycles-only"),
    ("one-step", "no-joint-consensus"),
    ("partial-answers", "silent-partial-results"),
    ("sloppy-strict", "hints-count-as-replicas"),
    ("split-forgets", "split-loses-dedup"),
    ("split-unseals", "split-loses-read-timestamps"),
    ("undo-twice", "compensate-twice"),
    ("untracked-searches", "no-predicate-locks"),
    ("vote-blindly", "skip-log-check"),
    ("wall-stamps", "wall-clock-timestamps"),
];

/// Events in a `when` clause.
pub const TRIGGERS: AliasTable = &[
    ("answered", "statement-completed"),
    ("back", "reachable"),
    ("broken", "violated"),
    ("collected", "tombstone-purged"),
    ("copy-differs", "checksum-mismatch"),
    ("handed-over", "hint-delivered"),
    ("refuses", "id-rejected"),
    ("region-cut", "region-split"),
    ("region-joined", "region-merged"),
    ("unanswered", "statement-timed-out"),
    ("undone", "compensated"),
    ("unmet", "quorum-failed"),
    ("waits", "deferred"),
];

/// Invariants in an `expect` statement.
pub const INVARIANTS: AliasTable = &[
    ("all-or-nothing", "atomic-commit"),
    ("committed-stays", "committed-entries-retained"),
    ("deleted-stays", "no-resurrection"),
    ("kept", "no-lost-writes"),
    ("leader-appends", "leader-append-only"),
    ("leader-complete", "leader-completeness"),
    ("no-lock-left", "no-orphaned-locks"),
    ("no-way-back", "monotonic-term-and-commit"),
    ("one-leader", "election-safety"),
    ("one-snapshot", "consistent-audits"),
    ("right-answers", "correct-results"),
    ("right-reads", "correct-reads"),
    ("same-state", "state-machine-safety"),
    ("sees-last", "quorum-intersection"),
    ("stored", "majority-durable"),
    ("true-answers", "outcome-matches-reply"),
    ("true-past", "stable-snapshots"),
];

/// Metrics in an `expect` statement, including commonly guessed names.
pub const METRICS: AliasTable = &[
    ("answer", "result"),
    ("at-the-end", "rightmost-inserts"),
    ("bad-copies", "checksum-mismatches"),
    ("behind", "divergent-keys"),
    ("blocks", "lock-waits"),
    ("card-queue", "nic-queue"),
    ("collected", "tombstones-purged"),
    ("compared", "merkle-comparisons"),
    ("dark-time", "shard-downtime"),
    ("doubt-time", "in-doubt-time"),
    ("errors", "failed"),
    ("handed-over", "hints-delivered"),
    ("heirs", "receiving-nodes"),
    ("hit-directly", "affected-directly"),
    ("hit-indirectly", "affected-indirectly"),
    ("imbalance", "balance"),
    ("judged-reads", "checked-reads"),
    ("kept-versions", "retained-versions"),
    ("key-dark", "key-downtime"),
    ("keys-hit", "keys-affected"),
    ("latency-p50", "p50"),
    ("latency-p99", "p99"),
    ("latency-p999", "p999"),
    ("lock-cycles", "deadlocks"),
    ("median", "p50"),
    ("not-begun", "shed-operations"),
    ("questions", "shard-reads"),
    ("refusals", "forced-aborts"),
    ("region-cuts", "region-splits"),
    ("region-joins", "region-merges"),
    ("repeated", "deduplicated"),
    ("seen", "last-read"),
    ("spread", "load-cv"),
    ("stale", "stale-reads"),
    ("too-old", "snapshot-too-old"),
    ("turned-away", "wrong-shard-errors"),
    ("unanswered", "statement-timeouts"),
    ("unmet", "quorum-failures"),
    ("wrong", "stale-reads"),
    ("wrong-time", "inconsistent-time"),
];
