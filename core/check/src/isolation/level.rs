//! The hierarchy of isolation levels and the anomalies that each forbids.
//!
//! Names follow Adya (1999) and Elle. The suffixes `-process` and `-realtime` mark cycles that need
//! a session-order or real-time edge; `-item` marks those that need no predicate read.
//!
//! The `G` names are phenomena in the graph of dependencies between transactions. `G0` is a cycle
//! of writes, `G1a` an aborted read, `G1b` an intermediate read and `G1c` a cycle of writes and
//! reads. A `G2` cycle has anti-dependencies: exactly one in `G-single`, and no two in a row in
//! `G-nonadjacent`. `G-cursor`, `G-monotonic`, `G-MSR`, `G-SIb` and `G-SI` are the phenomena by
//! which Adya defines the levels that forbid them below. The other names mean:
//! - `duplicate-elements`: a list contains an appended element twice.
//! - `incompatible-order`: reads disagree on the order of a list, with each other or with a writer.
//! - `cyclic-versions`: a key's inferred version order has a cycle.
//! - `garbage-read`: a read returned a value that no transaction wrote.
//! - `unwritten-read`: a read returned a version that the known version order lacks.
//! - `dirty-update`: a write built on an aborted write.
//! - `future-read`: a transaction read a value that it wrote only later.
//! - `internal`: a read contradicts its own transaction's earlier reads or writes.
//! - `missed-own-write`: the case of `internal` in which the read lacks an earlier write.
//! - `predicate-read-miss`: a predicate read omitted a row that matches in every version.

use alloc::string::String;
use alloc::vec::Vec;

pub type Level = &'static str;

/// A level forbids its own anomalies and those of the weaker levels it implies.
struct LevelDefinition {
    level: Level,
    forbids: &'static [&'static str],
    implies: &'static [Level],
}

const fn define(
    level: Level,
    forbids: &'static [&'static str],
    implies: &'static [Level],
) -> LevelDefinition {
    LevelDefinition { level, forbids, implies }
}

/// Topologically sorted, weakest first.
const DEFINITIONS: [LevelDefinition; 16] = [
    define(
        "read-uncommitted",
        &["G0", "duplicate-elements", "incompatible-order", "cyclic-versions", "garbage-read"],
        &[],
    ),
    define(
        "read-committed",
        &["G1a", "G1b", "G1c", "unwritten-read", "dirty-update", "future-read", "missed-own-write"],
        &["read-uncommitted"],
    ),
    define("read-atomic", &["internal"], &["read-committed"]),
    define("update-atomic", &["lost-update"], &["read-atomic"]),
    define("cursor-stability", &["G-cursor", "lost-update"], &["read-committed"]),
    define("monotonic-view", &["G-monotonic"], &["read-committed"]),
    define("monotonic-snapshot-read", &["G-MSR"], &["monotonic-view"]),
    define(
        "consistent-view",
        &["G-single-item", "G-single"],
        &["cursor-stability", "monotonic-view"],
    ),
    define("forward-consistent-view", &["G-SIb"], &["consistent-view"]),
    define(
        "snapshot-isolation",
        &["G-nonadjacent-item", "G-nonadjacent", "G-SI"],
        &["forward-consistent-view", "monotonic-snapshot-read", "update-atomic"],
    ),
    define(
        "repeatable-read",
        &["G-single-item", "G-nonadjacent-item", "G2-item"],
        &["cursor-stability", "update-atomic"],
    ),
    define(
        "serializable",
        &["G2", "predicate-read-miss"],
        &["snapshot-isolation", "repeatable-read"],
    ),
    define(
        "strong-session-snapshot-isolation",
        &[
            "G0-process",
            "G1c-process",
            "G-single-item-process",
            "G-nonadjacent-item-process",
            "G-single-process",
            "G-nonadjacent-process",
        ],
        &["snapshot-isolation"],
    ),
    define(
        "strong-session-serializable",
        &["G2-item-process", "G2-process"],
        &["serializable", "strong-session-snapshot-isolation"],
    ),
    define(
        "strong-snapshot-isolation",
        &[
            "G0-realtime",
            "G1c-realtime",
            "G-single-item-realtime",
            "G-nonadjacent-item-realtime",
            "G-single-realtime",
            "G-nonadjacent-realtime",
        ],
        &["strong-session-snapshot-isolation"],
    ),
    define(
        "strict-serializable",
        &["G2-item-realtime", "G2-realtime"],
        &["strong-session-serializable", "strong-snapshot-isolation"],
    ),
];

/// All level names, topologically sorted, weakest first.
pub const LEVELS: [Level; DEFINITIONS.len()] = {
    let mut names = [""; DEFINITIONS.len()];
    let mut index = 0;
    while index < names.len() {
        names[index] = DEFINITIONS[index].level;
        index += 1;
    }
    names
};

/// Returns the weakest violated levels, and the stronger levels that imply them.
pub(super) fn violated_levels<'a>(
    anomalies: impl Iterator<Item = &'a str>,
) -> (Vec<Level>, Vec<Level>) {
    let names: Vec<&str> = anomalies.collect();
    let (mut weakest, mut stronger): (Vec<Level>, Vec<Level>) = (Vec::new(), Vec::new());
    for LevelDefinition { level, forbids, implies } in &DEFINITIONS {
        let is_violated = |other: &Level| weakest.contains(other) || stronger.contains(other);
        if implies.iter().any(is_violated) {
            stronger.push(level);
        } else if forbids.iter().any(|name| names.contains(name)) {
            weakest.push(level);
        }
    }
    (weakest, stronger)
}

/// Whether none of `anomalies` violates `level`.
pub(super) fn allows(anomalies: &[super::Anomaly], level: Level) -> bool {
    let (weakest, stronger) = violated_levels(anomalies.iter().map(|anomaly| anomaly.name));
    !weakest.contains(&level) && !stronger.contains(&level)
}

/// The minimal elements of a set of violated levels.
#[must_use]
pub fn weakest(violated: &[Level]) -> Vec<Level> {
    let is_violated = |level: &Level| violated.contains(level);
    let definitions = DEFINITIONS
        .iter()
        .filter(|it| is_violated(&it.level) && !it.implies.iter().any(is_violated));
    definitions.map(|it| it.level).collect()
}

/// Elle's anomaly implication graph, extended with Adya's special cases of G-single. A history that
/// exhibits an entry's first anomaly also exhibits the listed ones.
///
/// G-SIb and G-SI depend on the snapshot start points that the database chose, which a history does
/// not record. They are reported only if they occur for every possible choice: G-single implies
/// G-SIb, and G-nonadjacent implies G-SI (Cerone and Gotsman, 2016).
const ANOMALY_IMPLICATIONS: [(&str, &[&str]); 18] = [
    ("G0", &["G1c"]),
    ("G1a", &["G1"]),
    ("G1b", &["G1"]),
    ("G1c", &["G1"]),
    ("G-single-item", &["G-single", "G-nonadjacent-item"]),
    ("G-single", &["G-nonadjacent", "G-SIb"]),
    ("G-SIb", &["G-SI"]),
    ("G-cursor", &["G-single-item", "lost-update"]),
    ("G-monotonic", &["G-MSR"]),
    ("G-MSR", &["G-single"]),
    ("G-nonadjacent-item", &["G-nonadjacent", "G2-item"]),
    ("G-nonadjacent", &["G2", "G-SI"]),
    ("G2-item", &["G2"]),
    // Elle treats a lost update as the special case of write skew on a single key.
    ("lost-update", &["write-skew", "G2-item"]),
    ("write-skew", &["G2"]),
    ("incompatible-order", &["G1a"]),
    ("dirty-update", &["G1a"]),
    ("future-read", &["G1c"]),
];

/// The more general anomalies that `anomaly` implies, nearest first.
#[must_use]
pub fn implied_anomalies(anomaly: &str) -> Vec<String> {
    let order_suffix =
        ["-process", "-realtime"].into_iter().find(|it| anomaly.ends_with(it)).unwrap_or("");
    let mut closure = Vec::from([&anomaly[..anomaly.len() - order_suffix.len()]]);
    let mut index = 0;
    while let Some(name) = closure.get(index).copied() {
        for next in ANOMALY_IMPLICATIONS
            .iter()
            .filter(|(premise, _)| *premise == name)
            .flat_map(|(_, next)| *next)
        {
            if !closure.contains(next) {
                closure.push(next);
            }
        }
        index += 1;
    }
    // G-SI and G-SIb have no `-process` or `-realtime` variants.
    closure[1..]
        .iter()
        .filter(|name| order_suffix.is_empty() || !name.starts_with("G-SI"))
        .map(|name| [name, order_suffix].concat())
        .collect()
}
