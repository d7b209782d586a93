//! Checks a history for Adya's phenomena (Adya, 1999) and gives the anomalies their common names.

use super::history::{Fate, History};
use super::step::{Rows, Step};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_check::isolation::{self, Anomaly, Dependence, Link, Look, Transactions, judge_exact};
use shardlab_check::{ABSENT, OPEN, Symbol, Symbols};

/// Isolation anomalies, most severe first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub enum Phenomenon {
    /// G0: a cycle of write dependencies.
    DirtyWrite,
    /// G1a: a read of a rolled-back write.
    DirtyRead,
    /// G1b: a read of a write that was not its transaction's final one.
    IntermediateRead,
    /// G1c: a cycle of read and write dependencies.
    CircularFlow,
    /// P4: a transaction overwrote a version that it had not read.
    LostUpdate,
    /// G-single on one row.
    FuzzyRead,
    /// G-single across rows: a reader saw only part of a transaction.
    ReadSkew,
    /// G-single with a predicate anti-dependency.
    Phantom,
    /// Two readers observed two writes in opposite orders.
    LongFork,
    /// G2-item: each transaction read what the other overwrote.
    WriteSkew,
    /// G2-item involving a read-only transaction.
    ReadOnly,
    /// G2: write skew through predicate reads.
    PhantomSkew,
    /// A read missed a row that was never deleted.
    Vanished,
    Other,
}

impl Phenomenon {
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::DirtyWrite => "dirty write",
            Self::DirtyRead => "dirty read",
            Self::IntermediateRead => "intermediate read",
            Self::CircularFlow => "circular information flow",
            Self::LostUpdate => "lost update",
            Self::FuzzyRead => "non-repeatable read",
            Self::ReadSkew => "read skew",
            Self::Phantom => "phantom",
            Self::LongFork => "long fork",
            Self::WriteSkew => "write skew",
            Self::ReadOnly => "read-only anomaly",
            Self::PhantomSkew => "write skew by phantoms",
            Self::Vanished => "vanished row",
            Self::Other => "anomaly",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Finding {
    pub phenomenon: Phenomenon,
    /// The formal name, such as `G2-item`.
    pub name: &'static str,
    pub rows: Vec<String>,
    /// The dependency cycle or the single forbidden edge, by transaction index.
    pub links: Vec<Link>,
}

impl Finding {
    /// For example, `write skew on x, y`.
    #[must_use]
    pub fn text(&self) -> String {
        match self.rows.as_slice() {
            [] => String::from(self.phenomenon.word()),
            rows => format!("{} on {}", self.phenomenon.word(), rows.join(", ")),
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Verdict {
    /// Most severe first.
    pub findings: Vec<Finding>,
    pub missed: Vec<isolation::Level>,
    /// Describes a cycle that needs session or real-time order, and so does not violate plain
    /// serializability.
    pub late: Option<String>,
}

#[must_use]
pub fn judge(history: &History) -> Verdict {
    let mut words = Symbols::default();
    let fate = |fate| match fate {
        Fate::Open => isolation::Fate::Unknown,
        Fate::Committed => isolation::Fate::Committed,
        Fate::Aborted => isolation::Fate::Aborted,
    };
    let all = (1..).zip(&history.transactions).map(|(place, it)| isolation::Transaction {
        client: words.take(&it.session),
        // Doubling the step indexes places a transaction's end just after its last step.
        call: 2 * it.from,
        back: it.until.map_or(OPEN, |until| 2 * until + 1),
        fate: fate(it.fate),
        accesses: Vec::new(),
        place,
    });
    let all: Vec<isolation::Transaction> = all.collect();
    let mut meant: BTreeMap<Symbol, (Arc<str>, i64)> = BTreeMap::new();
    let mut versions = Vec::new();
    for (number, version) in (0..).zip(&history.versions) {
        let key = words.take(&version.row);
        meant.entry(key).or_default().0 = version.row.clone();
        let value = version.value.map_or(ABSENT, |value| words.take(&value.to_string()));
        meant.entry(value).or_default().1 = version.value.unwrap_or_default();
        let (by, is_kept) = (version.by, version.back.is_none());
        versions.push(isolation::Version { by, key, number, value, is_kept });
    }
    let mut looks = Vec::new();
    for step in &history.steps {
        let (Some(by), Some(seen)) = (step.transaction, &step.outcome.seen) else { continue };
        let Some(rows) = looked_for(&step.outcome.step) else { continue };
        let place = |(row, number): &(Arc<str>, u64)| {
            Some((words.take(row), history.seen(by, *number)? as u64))
        };
        let gone = history.unseen(by).map(|at| (&history.versions[at].row, at as u64));
        let is_looked_for = |row: &Arc<str>| match &rows {
            Rows::Named(names) => names.contains(row),
            Rows::All | Rows::Value(_) | Rows::Multiple(_) => true,
        };
        let gone: Vec<(&Arc<str>, u64)> = gone
            .filter(|(row, _)| is_looked_for(row) && !seen.iter().any(|(other, _)| other == *row))
            .collect();
        let mut seen: Vec<_> = seen.iter().filter_map(place).collect();
        seen.extend(gone.into_iter().map(|(row, at)| (words.take(row), at)));
        let seen = seen.into_iter().collect();
        let keys = match &rows {
            Rows::Named(names) => Some(names.iter().map(|name| words.take(name)).collect()),
            Rows::All | Rows::Value(_) | Rows::Multiple(_) => None,
        };
        looks.push(Look { by, keys, fits: fitting(rows, &meant), seen });
    }
    let found = judge_exact(&Transactions { all, words }, &versions, &looks);
    let (weakest, stronger) = found.missed();
    let missed = weakest.into_iter().chain(stronger).collect();
    let writes = |at: u32| history.versions.iter().any(|version| version.by == Some(at));
    let is_late = |it: &Anomaly| it.name.ends_with("-process") || it.name.ends_with("-realtime");
    let (late, anomalies): (Vec<_>, Vec<_>) = found.anomalies.into_iter().partition(is_late);
    let late = late.first().map(|it| against_time(history, it));
    Verdict { findings: findings(&writes, anomalies), missed, late }
}

fn against_time(history: &History, anomaly: &Anomaly) -> String {
    let name = |at: u32| history.transactions.get(at as usize).map_or("", |it| &*it.session);
    let told = anomaly.links.iter().map(|link| {
        let (from, to, row) = (name(link.from), name(link.to), &link.key);
        match link.how {
            Dependence::Replaced => format!("{to} replaced the {row} of {from}"),
            Dependence::Read => format!("{to} read the {row} of {from}"),
            Dependence::Outdated | Dependence::Appeared => {
                format!("{from} missed the {row} of {to}")
            }
            Dependence::Later => format!("{to} began after {from} had committed"),
        }
    });
    format!("{}: {}", anomaly.name, told.collect::<Vec<_>>().join(", "))
}

pub(super) fn looked_for(step: &Step) -> Option<Rows> {
    match step {
        Step::Read(rows, _) | Step::Write(rows, _) | Step::Remove(rows) => Some(rows.clone()),
        Step::Insert(name, _) => Some(Rows::Named(Vec::from([name.clone()]))),
        Step::Begin(_)
        | Step::ReadOnly(..)
        | Step::Commit
        | Step::Abort
        | Step::Savepoint(_)
        | Step::RollbackTo(_)
        | Step::Release(_) => None,
    }
}

/// Evaluates a predicate on an interned row name and value.
fn fitting(
    rows: Rows,
    meant: &BTreeMap<Symbol, (Arc<str>, i64)>,
) -> impl Fn(Symbol, Symbol) -> bool + '_ {
    move |key, value| {
        let (name, number) = (meant.get(&key), meant.get(&value));
        let number = number.map_or(0, |(_, number)| *number);
        match &rows {
            Rows::All => true,
            Rows::Named(names) => name.is_some_and(|(name, _)| names.contains(name)),
            Rows::Value(wanted) => number == *wanted,
            Rows::Multiple(of) => number.checked_rem(*of) == Some(0),
        }
    }
}

/// Names the anomalies, omitting a non-repeatable read that a lost update already explains.
pub(super) fn findings(writes: &dyn Fn(u32) -> bool, anomalies: Vec<Anomaly>) -> Vec<Finding> {
    let mut findings: Vec<Finding> = Vec::new();
    for Anomaly { name, links, .. } in anomalies {
        // These refine another anomaly and show only in the violated levels.
        if matches!(name, "G-cursor" | "G-monotonic" | "G-MSR" | "predicate-read-miss") {
            continue;
        }
        let mut rows: Vec<String> = Vec::new();
        for link in links.iter().filter(|link| !link.key.is_empty()) {
            if !rows.contains(&link.key) {
                rows.push(link.key.clone());
            }
        }
        rows.sort();
        let phenomenon = phenomenon(writes, name, &links, rows.len());
        findings.push(Finding { phenomenon, name, rows, links });
    }
    let lost = findings.iter().find(|it| it.phenomenon == Phenomenon::LostUpdate);
    let lost = lost.map(|it| it.rows.clone());
    findings.retain(|it| it.phenomenon != Phenomenon::FuzzyRead || Some(&it.rows) != lost.as_ref());
    findings.sort_by_key(|it| it.phenomenon);
    findings
}

fn phenomenon(writes: &dyn Fn(u32) -> bool, name: &str, links: &[Link], rows: usize) -> Phenomenon {
    match name {
        "G0" => Phenomenon::DirtyWrite,
        "G1a" => Phenomenon::DirtyRead,
        "G1b" => Phenomenon::IntermediateRead,
        "G1c" => Phenomenon::CircularFlow,
        "lost-update" => Phenomenon::LostUpdate,
        "G-single-item" if rows == 1 => Phenomenon::FuzzyRead,
        "G-single-item" => Phenomenon::ReadSkew,
        "G-single" => Phenomenon::Phantom,
        "G-nonadjacent" | "G-nonadjacent-item" => Phenomenon::LongFork,
        "G2" if links.iter().any(|link| link.how == Dependence::Appeared) => {
            Phenomenon::PhantomSkew
        }
        "G2-item" if links.iter().any(|link| !writes(link.from)) => Phenomenon::ReadOnly,
        "G2-item" => Phenomenon::WriteSkew,
        "unwritten-read" => Phenomenon::Vanished,
        _ => Phenomenon::Other,
    }
}
