//! The hierarchy of isolation levels and the anomalies that each forbids.
//!
//! Following Adya (1999) and Elle, a level is defined by what it forbids: its own anomalies and
//! those of every weaker level that it implies. The levels are only partially ordered, so an
//! anomaly may rule out several weakest ones. For example, write skew (`G2-item`) violates
//! `repeatable-read` and therefore `serializable`, but not `snapshot-isolation`.
//!
//! `class` explains the names of cycles, such as `G0`, `G-single` and `G2-item`. The other names
//! mean:
//!
//! - `G1a`: a transaction read a write of one that aborted.
//! - `G1b`: a transaction read a write that its writer later replaced.
//! - `G-SIb` and `G-SI`: Adya's phenomena for snapshots; see `ANOMALY_IMPLICATIONS`.
//! - `lost-update`: a transaction overwrote a write that was made after it read the key.
//! - `duplicate-elements`: a list contains an appended element twice.
//! - `incompatible-order`: reads disagree on the order of a list, with each other or with a writer.
//! - `cyclic-versions`: a key's inferred version order has a cycle.
//! - `garbage-read`: a read returned a value that no transaction wrote.
//! - `unwritten-read`: a read saw no known version of a row that exists in the initial state.
//! - `dirty-update`: a write built on an aborted write.
//! - `future-read`: a transaction read a value that it wrote only later.
//! - `internal`: a read contradicts its own transaction's earlier reads or writes.
//! - `missed-own-write`: the case of `internal` in which the read lacks an earlier write.
//! - `predicate-read-miss`: a predicate read omitted a row that matches in every version.

use alloc::string::String;
use alloc::vec::Vec;

/// An isolation level, given by one of the names in `LEVELS`.
pub type Level = &'static str;

/// The levels that a history violates. Both lists are in the order of `LEVELS`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ViolatedLevels {
    /// The violated levels that imply no other violated level.
    pub weakest: Vec<Level>,
    /// The levels that are violated because they imply one of the weakest.
    pub stronger: Vec<Level>,
}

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

/// The levels that anomalies with these names violate. One pass suffices, because `DEFINITIONS`
/// lists each level after those that it implies.
pub(super) fn violated_levels<'a>(anomalies: impl Iterator<Item = &'a str>) -> ViolatedLevels {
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
    ViolatedLevels { weakest, stronger }
}

/// Whether none of `anomalies` violates `level`.
pub(super) fn allows(anomalies: &[super::Anomaly], level: Level) -> bool {
    let ViolatedLevels { weakest, stronger } =
        violated_levels(anomalies.iter().map(|anomaly| anomaly.name));
    !weakest.contains(&level) && !stronger.contains(&level)
}

/// The minimal elements of a set of violated levels.
#[must_use]
pub fn weakest(violated: &[Level]) -> Vec<Level> {
    let is_violated = |level: &Level| violated.contains(level);
    let is_minimal = |definition: &&LevelDefinition| {
        is_violated(&definition.level) && !definition.implies.iter().any(is_violated)
    };
    DEFINITIONS.iter().filter(is_minimal).map(|definition| definition.level).collect()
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
    // The table has only the plain names, so the suffix is taken off and put back at the end.
    let mut suffixes = ["-process", "-realtime"].into_iter();
    let order_suffix = suffixes.find(|suffix| anomaly.ends_with(suffix)).unwrap_or("");
    let plain_name = &anomaly[..anomaly.len() - order_suffix.len()];
    // A breadth-first search of the table, with `closure` as its queue.
    let mut closure = Vec::from([plain_name]);
    let mut index = 0;
    while let Some(name) = closure.get(index).copied() {
        let entries = ANOMALY_IMPLICATIONS.iter().filter(|(premise, _)| *premise == name);
        for implied in entries.flat_map(|(_, implied)| *implied) {
            if !closure.contains(implied) {
                closure.push(implied);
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
