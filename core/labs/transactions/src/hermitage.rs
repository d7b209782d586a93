//! The table of Hermitage, computed: which level of which product prevents which anomaly.
//!
//! The questions and the published answers are those of Martin Kleppmann's Hermitage (CC BY 4.0). Its files vary the steps from
//! product to product; here all products get the same ones. `cargo lab isolation` replays the files themselves.

use super::fact::DatabaseFact;
use super::level;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_isolation::Level;

/// The columns of the table.
pub const ANOMALIES: [&str; 10] =
    ["G0", "G1a", "G1b", "G1c", "OTV", "PMP", "P4", "G-single", "G2-item", "G2"];

/// The interleavings that try to bring each about, the plainest first.
const CASES: [(&str, &str); 14] = [
    (
        "G0",
        "t1: write x = 11; t2: write x = 12; t1: write y = 21; t1: commit; t2: write y = 22; t2: commit",
    ),
    ("G1a", "t1: write x = 101; t2: read all; t1: abort; t2: read all; t2: commit"),
    (
        "G1b",
        "t1: write x = 101; t2: read all; t1: write x = 11; t1: commit; t2: read all; t2: commit",
    ),
    ("G1c", "t1: write x = 11; t2: write y = 22; t1: read y; t2: read x; t1: commit; t2: commit"),
    (
        "OTV",
        "t1: write x = 11; t1: write y = 19; t2: write x = 12; t1: commit; t3: read x; t3: read y; t2: write y = 18; t3: read y; t2: commit; t3: read y; t3: read x; t3: commit",
    ),
    (
        "PMP",
        "t1: read where value = 30; t2: insert z = 30; t2: commit; t1: read where value % 3 = 0; t1: commit",
    ),
    (
        "PMP",
        "t1: write value = value + 10; t2: read where value = 20; t2: remove where value = 20; t1: commit; t2: read all; t2: commit",
    ),
    ("P4", "t1: read x; t2: read x; t1: write x = 11; t2: write x = 11; t1: commit; t2: commit"),
    (
        "G-single",
        "t1: read x; t2: read x y; t2: write x = 12; t2: write y = 18; t2: commit; t1: read y; t1: commit",
    ),
    (
        "G-single",
        "t1: read where value % 5 = 0; t2: insert z = 30; t2: commit; t1: read where value % 3 = 0; t1: commit",
    ),
    (
        "G-single",
        "t1: read x; t2: read all; t2: write x = 12; t2: write y = 18; t2: commit; t1: remove where value = 20; t1: commit",
    ),
    (
        "G2-item",
        "t1: read x y; t2: read x y; t1: write x = 11; t2: write y = 21; t1: commit; t2: commit",
    ),
    (
        "G2",
        "t1: read where value % 3 = 0; t2: read where value % 3 = 0; t1: insert z = 30; t2: insert w = 42; t1: commit; t2: commit",
    ),
    (
        "G2",
        "t1: read all; t2: write y = y + 5; t2: commit; t3: read all; t3: commit; t1: write x = 0; t1: commit",
    ),
];

/// A scenario that plays these steps, one a line, on these rows at a level.
#[must_use]
pub fn scenario(level: Level, rows: &str, steps: &str) -> String {
    let ((book, level), end) = (level::name(level), steps.lines().count() + 1);
    let (book, comma) = (book.word(), if rows.is_empty() { "" } else { ", " });
    format!(
        "title    {book} {level}\nend      {end}s\ndatabase like {book} {level}{comma}{rows}\n{steps}\n"
    )
}

/// Whether a level prevents an anomaly.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Prevented {
    /// No interleaving has it.
    Always,
    /// The plainest has not, but others have.
    Sometimes,
    /// The plainest has it.
    Never,
}

impl Prevented {
    /// As Hermitage marks it.
    #[must_use]
    pub fn sign(self) -> &'static str {
        match self {
            Self::Always => "✓",
            Self::Sometimes => "some",
            Self::Never => "—",
        }
    }
}

/// One cell of the table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cell {
    /// What the runs have shown.
    pub mark: Prevented,
    /// The published mark, if there is one.
    pub published: Option<&'static str>,
    /// The scenario that shows it.
    pub text: String,
}

/// Computes a cell; `run` plays a scenario to its end.
pub fn cell(
    level: Level,
    column: usize,
    run: impl Fn(&str) -> Option<DatabaseFact>,
) -> Option<Cell> {
    let anomaly = *ANOMALIES.get(column)?;
    let mut shown = None;
    for (_, steps) in CASES.iter().filter(|(of, _)| *of == anomaly) {
        let text = scenario(level, "x = 10, y = 20", &steps.replace("; ", "\n"));
        if happened(&run(&text)?, anomaly) {
            let mark = if shown.is_some() { Prevented::Sometimes } else { Prevented::Never };
            shown = Some((mark, text));
            break;
        }
        shown.get_or_insert((Prevented::Always, text));
    }
    shown.map(|(mark, text)| Cell { mark, published: published(level, column), text })
}

/// What Hermitage says; its "prevented for read-only transactions" is `some` here.
#[must_use]
pub fn published(level: Level, column: usize) -> Option<&'static str> {
    use Level as L;
    let marks = match level {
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
        L::LockedReadUncommitted
        | L::LockedReadCommitted
        | L::LockedRepeatableRead
        | L::LockedSerializable
        | L::TiDbReadCommitted
        | L::TiDbRepeatableRead
        | L::TiDbOptimistic => return None,
    };
    marks.split(' ').nth(column)
}

/// Why a cell is known to differ from the published one.
#[must_use]
pub fn reason(level: Level, anomaly: &str) -> Option<&'static str> {
    (level == Level::OracleSerializable && anomaly == "G2").then_some("Oracle has refused a write of a row that nobody had changed, probably because it tracks changes by the block; there are no blocks here")
}

/// True if somebody saw a transaction, and later missed what else that had written.
fn vanishes(fact: &DatabaseFact) -> bool {
    let reads = |at: usize| fact.steps.iter().filter(move |step| step.transaction == Some(at));
    (0..fact.transactions.len()).any(|reader| {
        let mut known: Vec<usize> = Vec::new();
        reads(reader).any(|step| {
            let versions = |row: usize| &fact.rows[row].versions;
            let missed = step.read.iter().any(|(row, at)| {
                let later = versions(*row)[at + 1..].iter().filter_map(|version| version.by);
                later.into_iter().any(|by| by != reader && known.contains(&by))
            });
            known.extend(step.read.iter().filter_map(|(row, at)| versions(*row)[*at].by));
            missed
        })
    })
}

/// Whether an anomaly has happened in a database.
#[must_use]
pub fn happened(fact: &DatabaseFact, anomaly: &str) -> bool {
    let found = |names: &[&str]| fact.findings.iter().any(|it| names.contains(&it.name));
    match anomaly {
        "G0" | "G1a" | "G1b" => found(&[anomaly]),
        "G1c" => found(&["G0", "G1c"]),
        "OTV" => vanishes(fact),
        _ => !fact.is_serializable,
    }
}
