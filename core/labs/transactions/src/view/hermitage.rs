//! Computes the Hermitage table, which shows which isolation level of which product prevents which
//! anomaly.
//!
//! Each anomaly has a few interleavings that provoke it. A cell is computed by running them at one
//! level and checking the history. For example, in the case for lost updates two sessions read x
//! and both write it. PostgreSQL's `read-committed` lets both commit, whereas its `repeatable-read`
//! aborts the second, and so prevents the anomaly.
//!
//! The tests and published results are from Martin Kleppmann's Hermitage (CC BY 4.0). The original
//! varies the steps by product; here all products run the same ones. The original files are
//! replayed by `cargo lab conformance isolation`.

use super::inspect::DatabaseView;
use crate::system::level::{self, LevelName};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_isolation::IsolationLevel;

/// The columns of the table, under the names that Adya (1999) and Hermitage use:
///
/// - G0: dirty write.
/// - G1a, G1b: a read of a write that is later rolled back, or overwritten by its own transaction.
/// - G1c: transactions that each read the other's writes.
/// - OTV, observed transaction vanishes: a reader sees one write of a transaction, then misses
///   another.
/// - PMP, predicate-many-preceders: two predicate reads of one transaction see different commits.
/// - P4: lost update.
/// - G-single: read skew.
/// - G2-item, G2: write skew, on named rows or through predicates.
pub const ANOMALIES: [&str; 10] =
    ["G0", "G1a", "G1b", "G1c", "OTV", "PMP", "P4", "G-single", "G2-item", "G2"];

/// Interleavings that provoke each anomaly, simplest first. Each starts from the rows `x = 10` and
/// `y = 20`. `value` stands for any row's value, so `write value = value + 10` updates every row.
const CASES: [(&str, &str); 14] = [
    (
        "G0",
        "t1: write x = 11; t2: write x = 12; t1: write y = 21; t1: commit; t2: write y = 22; \
         t2: commit",
    ),
    ("G1a", "t1: write x = 101; t2: read all; t1: abort; t2: read all; t2: commit"),
    (
        "G1b",
        "t1: write x = 101; t2: read all; t1: write x = 11; t1: commit; t2: read all; t2: commit",
    ),
    ("G1c", "t1: write x = 11; t2: write y = 22; t1: read y; t2: read x; t1: commit; t2: commit"),
    (
        "OTV",
        "t1: write x = 11; t1: write y = 19; t2: write x = 12; t1: commit; t3: read x; \
         t3: read y; t2: write y = 18; t3: read y; t2: commit; t3: read y; t3: read x; \
         t3: commit",
    ),
    (
        "PMP",
        "t1: read where value = 30; t2: insert z = 30; t2: commit; t1: read where value % 3 = 0; \
         t1: commit",
    ),
    (
        "PMP",
        "t1: write value = value + 10; t2: read where value = 20; t2: remove where value = 20; \
         t1: commit; t2: read all; t2: commit",
    ),
    ("P4", "t1: read x; t2: read x; t1: write x = 11; t2: write x = 11; t1: commit; t2: commit"),
    (
        "G-single",
        "t1: read x; t2: read x y; t2: write x = 12; t2: write y = 18; t2: commit; t1: read y; \
         t1: commit",
    ),
    (
        "G-single",
        "t1: read where value % 5 = 0; t2: insert z = 30; t2: commit; \
         t1: read where value % 3 = 0; t1: commit",
    ),
    (
        "G-single",
        "t1: read x; t2: read all; t2: write x = 12; t2: write y = 18; t2: commit; \
         t1: remove where value = 20; t1: commit",
    ),
    (
        "G2-item",
        "t1: read x y; t2: read x y; t1: write x = 11; t2: write y = 21; t1: commit; t2: commit",
    ),
    (
        "G2",
        "t1: read where value % 3 = 0; t2: read where value % 3 = 0; t1: insert z = 30; \
         t2: insert w = 42; t1: commit; t2: commit",
    ),
    (
        "G2",
        "t1: read all; t2: write y = y + 5; t2: commit; t3: read all; t3: commit; \
         t1: write x = 0; t1: commit",
    ),
];

/// Builds a scenario from initial rows and newline-separated steps, allowing a second per step.
#[must_use]
pub fn scenario(level: IsolationLevel, rows: &str, steps: &str) -> String {
    let LevelName { product, keyword: level } = level::name_of(level);
    let product = product.keyword();
    let end_seconds = steps.lines().count() + 1;
    let comma = if rows.is_empty() { "" } else { ", " };
    format!(
        "title    {product} {level}\n\
         end      {end_seconds}s\n\
         database like {product} {level}{comma}{rows}\n\
         {steps}\n"
    )
}

/// Whether a level prevents an anomaly.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Prevented {
    Always,
    /// Prevented in the simplest interleaving, but not in all.
    Sometimes,
    /// Occurs in the simplest interleaving.
    Never,
}

impl Prevented {
    #[must_use]
    pub fn symbol(self) -> &'static str {
        match self {
            Self::Always => "✓",
            Self::Sometimes => "some",
            Self::Never => "—",
        }
    }
}

/// The result for one isolation level and one anomaly.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HermitageCell {
    pub prevented: Prevented,
    /// The symbol in Hermitage's published table, if it covers this level.
    pub published: Option<&'static str>,
    /// The scenario that demonstrates the result.
    pub scenario_text: String,
}

/// Computes the cell for `ANOMALIES[column]`; `run` runs a scenario to completion.
pub fn cell(
    level: IsolationLevel,
    column: usize,
    run: impl Fn(&str) -> Option<DatabaseView>,
) -> Option<HermitageCell> {
    let anomaly = *ANOMALIES.get(column)?;
    let mut result = None;
    for (_, steps) in CASES.iter().filter(|(case_anomaly, _)| *case_anomaly == anomaly) {
        let scenario_text = scenario(level, "x = 10, y = 20", &steps.replace("; ", "\n"));
        if has_anomaly(&run(&scenario_text)?, anomaly) {
            // `result` is already set if an earlier, simpler interleaving was prevented.
            let prevented = if result.is_some() { Prevented::Sometimes } else { Prevented::Never };
            result = Some((prevented, scenario_text));
            break;
        }
        result.get_or_insert((Prevented::Always, scenario_text));
    }
    result.map(|(prevented, scenario_text)| HermitageCell {
        prevented,
        published: published(level, column),
        scenario_text,
    })
}

/// The published symbol. Hermitage's "prevented only in read-only transactions" maps to `some`.
#[must_use]
pub fn published(level: IsolationLevel, column: usize) -> Option<&'static str> {
    use IsolationLevel as L;
    // One symbol per entry of `ANOMALIES`. Levels without a product prefix are PostgreSQL's, except
    // `Optimistic` (FoundationDB) and the textbook `Locking` levels.
    let symbols = match level {
        L::MySqlReadUncommitted | L::SqlServerReadUncommitted => "✓ — — — — — — — — —",
        L::ReadCommitted
        | L::MySqlReadCommitted
        | L::OracleReadCommitted
        | L::SqlServerReadCommitted
        | L::SqlServerReadCommittedSnapshot
        | L::CockroachReadCommitted
        | L::YugabyteReadCommitted => "✓ ✓ ✓ ✓ ✓ — — — — —",
        L::RepeatableRead
        | L::SqlServerSnapshot
        | L::CockroachRepeatableRead
        | L::YugabyteRepeatableRead
        | L::MemgraphSnapshot => "✓ ✓ ✓ ✓ ✓ ✓ ✓ ✓ — —",
        L::Serializable
        | L::MySqlSerializable
        | L::SqlServerSerializable
        | L::Optimistic
        | L::CockroachSerializable
        | L::YugabyteSerializable => "✓ ✓ ✓ ✓ ✓ ✓ ✓ ✓ ✓ ✓",
        L::MySqlRepeatableRead => "✓ ✓ ✓ ✓ ✓ some — some — —",
        L::OracleSerializable => "✓ ✓ ✓ ✓ ✓ ✓ ✓ ✓ — some",
        L::SqlServerRepeatableRead => "✓ ✓ ✓ ✓ ✓ — ✓ some ✓ —",
        L::MemgraphReadCommitted => "✓ ✓ ✓ ✓ ✓ — ✓ — — —",
        L::MemgraphReadUncommitted => "✓ — — — ✓ — ✓ — — —",
        L::LockingReadUncommitted
        | L::LockingReadCommitted
        | L::LockingRepeatableRead
        | L::LockingSerializable
        | L::TiDbReadCommitted
        | L::TiDbRepeatableRead
        | L::TiDbOptimistic => return None,
    };
    symbols.split(' ').nth(column)
}

/// Why a cell is known to differ from the published one.
#[must_use]
pub fn known_difference(level: IsolationLevel, anomaly: &str) -> Option<&'static str> {
    (level == IsolationLevel::OracleSerializable && anomaly == "G2").then_some(
        "Oracle rejected \
     a write to an unmodified row, probably because it detects conflicts per block; this model \
     has no blocks",
    )
}

/// Observed transaction vanishes (OTV): a reader saw one write of a transaction and later missed
/// another.
fn has_otv(db: &DatabaseView) -> bool {
    for reader in 0..db.transactions.len() {
        // The transactions of which the reader has seen a write in its earlier steps.
        let mut observed_writers: Vec<usize> = Vec::new();
        for step in db.steps.iter().filter(|step| step.transaction == Some(reader)) {
            for read in &step.reads {
                let missed_versions = &db.rows[read.row].versions[read.version + 1..];
                let mut missed_writers =
                    missed_versions.iter().filter_map(|version| version.writer);
                if missed_writers
                    .any(|writer| writer != reader && observed_writers.contains(&writer))
                {
                    return true;
                }
            }
            for read in &step.reads {
                observed_writers.extend(db.rows[read.row].versions[read.version].writer);
            }
        }
    }
    false
}

/// Whether a run of one of the `CASES` for `anomaly` exhibits it.
#[must_use]
pub fn has_anomaly(db: &DatabaseView, anomaly: &str) -> bool {
    // `findings` are the anomalies that the isolation checker detected in the run.
    let found = |names: &[&str]| db.findings.iter().any(|finding| names.contains(&finding.name));
    match anomaly {
        "G0" | "G1a" | "G1b" => found(&[anomaly]),
        // A cycle of only write dependencies is reported as G0, but is also a case of G1c.
        "G1c" => found(&["G0", "G1c"]),
        "OTV" => has_otv(db),
        // The other cases each provoke just one anomaly, so any non-serializable run shows it.
        _ => !db.is_serializable,
    }
}
