//! Checks a history for Adya's phenomena (Adya, 1999) and gives the anomalies their common names.
//!
//! A *step* is one statement of a session. The checker (`check_exact`) names anomalies as Elle
//! does, and works on interned strings (`Symbol`). `ABSENT` is the value of a deleted row, and
//! `OPEN` the end time of an unfinished transaction.
//!
//! G-single is a dependency cycle with exactly one anti-dependency (read-write edge), G2 allows
//! several, and in G-nonadjacent no two are consecutive. `-item` means that no predicate is
//! involved.

use super::history::{History, TransactionStatus};
use super::step::{RowPredicate, SessionStep};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_check::isolation::{
    self, Anomaly, DependencyEdge, DependencyKind, StatementRead, TxnHistory, check_exact,
};
use shardlab_check::{ABSENT, OPEN, Symbol, SymbolTable};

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
    ReadOnlyAnomaly,
    /// G2: write skew through predicate reads.
    PhantomSkew,
    /// A read missed a row that was never deleted.
    VanishedRow,
    Other,
}

impl Phenomenon {
    #[must_use]
    pub fn label(self) -> &'static str {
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
            Self::ReadOnlyAnomaly => "read-only anomaly",
            Self::PhantomSkew => "write skew by phantoms",
            Self::VanishedRow => "vanished row",
            Self::Other => "anomaly",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct AnomalyFinding {
    pub phenomenon: Phenomenon,
    /// The formal name, such as `G2-item`.
    pub name: &'static str,
    pub rows: Vec<String>,
    /// The dependencies that demonstrate the anomaly: a cycle or a single forbidden edge. Their
    /// endpoints are transaction indexes.
    pub edges: Vec<DependencyEdge>,
}

impl AnomalyFinding {
    /// For example, `write skew on x, y`.
    #[must_use]
    pub fn text(&self) -> String {
        match self.rows.as_slice() {
            [] => String::from(self.phenomenon.label()),
            rows => format!("{} on {}", self.phenomenon.label(), rows.join(", ")),
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IsolationVerdict {
    /// Most severe first.
    pub findings: Vec<AnomalyFinding>,
    pub violated_levels: Vec<isolation::Level>,
    /// Describes a cycle that needs session or real-time order, and so does not violate plain
    /// serializability.
    pub realtime_cycle_description: Option<String>,
    /// The search for cycles gave up, so there may be more anomalies than it found.
    pub hit_work_limit: bool,
}

#[must_use]
pub fn check_history(history: &History) -> IsolationVerdict {
    let mut symbols = SymbolTable::default();
    let to_outcome = |status| match status {
        TransactionStatus::Open => isolation::TxnOutcome::Unknown,
        TransactionStatus::Committed => isolation::TxnOutcome::Committed,
        TransactionStatus::Aborted => isolation::TxnOutcome::Aborted,
    };
    let transactions =
        (1..).zip(&history.transactions).map(|(index, txn)| isolation::Transaction {
            client: symbols.intern(&txn.session),
            // Doubling the step indexes places a transaction's end just after its last step.
            call_time: 2 * txn.start_step,
            return_time: txn.end_step.map_or(OPEN, |until| 2 * until + 1),
            outcome: to_outcome(txn.status),
            accesses: Vec::new(),
            display_id: index,
        });
    let transactions: Vec<isolation::Transaction> = transactions.collect();
    // Maps symbols back to (row name, numeric value) for `matcher`. Only the name is meaningful for
    // a row's symbol, and only the number for a value's.
    let mut decoded: BTreeMap<Symbol, (Arc<str>, i64)> = BTreeMap::new();
    let mut versions = Vec::new();
    for (version_id, version) in (0..).zip(&history.versions) {
        let key = symbols.intern(&version.row);
        decoded.entry(key).or_default().0 = version.row.clone();
        let value = version.value.map_or(ABSENT, |value| symbols.intern(&value.to_string()));
        decoded.entry(value).or_default().1 = version.value.unwrap_or_default();
        // A version is retained unless a rollback to a savepoint undid it.
        let (txn_index, is_retained) = (version.writer, version.rollback_step.is_none());
        versions.push(isolation::Version {
            writer: txn_index,
            key,
            number: version_id,
            value,
            is_retained,
        });
    }
    let mut predicate_reads = Vec::new();
    for step in &history.steps {
        // `examined` lists the row versions that the step looked at, whether or not they matched.
        let (Some(txn_index), Some(seen)) = (step.transaction, &step.outcome.examined) else {
            continue;
        };
        let Some(predicate) = predicate_of(&step.outcome.step) else { continue };
        let resolve_version = |(row, version_id): &(Arc<str>, u64)| {
            Some((symbols.intern(row), history.version_index(txn_index, *version_id)? as u64))
        };
        // The engine keeps no version for some rows deleted before the transaction began, so they
        // are missing from `seen`. Add their tombstones: the statement did find those rows absent.
        let tombstones = history
            .implicit_tombstones(txn_index)
            .map(|index| (&history.versions[index].row, index as u64));
        let in_scope = |row: &Arc<str>| match &predicate {
            RowPredicate::Named(names) => names.contains(row),
            RowPredicate::All | RowPredicate::Value(_) | RowPredicate::MultipleOf(_) => true,
        };
        let tombstones: Vec<(&Arc<str>, u64)> = tombstones
            .filter(|(row, _)| in_scope(row) && !seen.iter().any(|(other, _)| other == *row))
            .collect();
        let mut seen: Vec<_> = seen.iter().filter_map(resolve_version).collect();
        seen.extend(tombstones.into_iter().map(|(row, index)| (symbols.intern(row), index)));
        let visible = seen.into_iter().collect();
        let keys = match &predicate {
            RowPredicate::Named(names) => {
                Some(names.iter().map(|name| symbols.intern(name)).collect())
            }
            RowPredicate::All | RowPredicate::Value(_) | RowPredicate::MultipleOf(_) => None,
        };
        predicate_reads.push(StatementRead {
            reader: txn_index,
            keys,
            predicate: matcher(predicate, &decoded),
            visible,
        });
    }
    let report = check_exact(&TxnHistory { transactions, symbols }, &versions, &predicate_reads);
    let (weakest_violated, stronger_violated) = report.violated_levels();
    let violated_levels = weakest_violated.into_iter().chain(stronger_violated).collect();
    let has_writes =
        |index: u32| history.versions.iter().any(|version| version.writer == Some(index));
    // These suffixes mark cycles that need a session-order or real-time edge.
    let needs_order_edge =
        |it: &Anomaly| it.name.ends_with("-process") || it.name.ends_with("-realtime");
    let (realtime_cycle, anomalies): (Vec<_>, Vec<_>) =
        report.anomalies.into_iter().partition(needs_order_edge);
    let realtime_cycle_description =
        realtime_cycle.first().map(|it| describe_realtime_cycle(history, it));
    IsolationVerdict {
        findings: classify_anomalies(&has_writes, anomalies),
        violated_levels,
        realtime_cycle_description,
        hit_work_limit: report.hit_work_limit,
    }
}

/// Whether a committed transaction and another have statements on a common row, of which at least one
/// writes. Without such a conflict, every isolation level behaves alike.
pub(super) fn has_conflict(history: &History) -> bool {
    let statements: Vec<(u32, RowPredicate, bool)> = history
        .steps
        .iter()
        .filter_map(|record| {
            let step = &record.outcome.step;
            Some((record.transaction?, predicate_of(step)?, !matches!(step, SessionStep::Read(..))))
        })
        .collect();
    let is_committed =
        |txn: u32| history.transactions[txn as usize].status == TransactionStatus::Committed;
    let overlap = |one: &RowPredicate, other: &RowPredicate| match (one, other) {
        (RowPredicate::Named(one), RowPredicate::Named(other)) => {
            one.iter().any(|row| other.contains(row))
        }
        // Any other predicate examines all rows.
        _ => true,
    };
    let mut writes = statements.iter().filter(|(.., is_write)| *is_write);
    writes.any(|(writer, written, _)| {
        statements.iter().any(|(txn, rows, _)| {
            txn != writer && (is_committed(*txn) || is_committed(*writer)) && overlap(written, rows)
        })
    })
}

/// Whether a committed transaction saw a write of one that is still open. That read is an aborted
/// read (G1a) unless the writer goes on to commit, so the history cannot be judged yet.
pub(super) fn depends_on_open_transaction(history: &History) -> bool {
    let status = |txn: u32| history.transactions[txn as usize].status;
    history.steps.iter().any(|step| {
        let (Some(reader), Some(seen)) = (step.transaction, &step.outcome.examined) else {
            return false;
        };
        let mut writers = seen.iter().filter_map(|(_, version_id)| {
            history.versions[history.version_index(reader, *version_id)?].writer
        });
        status(reader) == TransactionStatus::Committed
            && writers.any(|writer| status(writer) == TransactionStatus::Open)
    })
}

fn describe_realtime_cycle(history: &History, anomaly: &Anomaly) -> String {
    let name = |index: u32| history.transactions.get(index as usize).map_or("", |it| &*it.session);
    let edges = anomaly.edges.iter().map(|edge| {
        let (from, to, row) = (name(edge.from), name(edge.to), &edge.key);
        match edge.kind {
            DependencyKind::WriteWrite => format!("{to} overwrote {from}'s write to {row}"),
            DependencyKind::WriteRead => format!("{to} read {from}'s write to {row}"),
            DependencyKind::ReadWrite | DependencyKind::PredicateReadWrite => {
                format!("{from} did not see {to}'s write to {row}")
            }
            DependencyKind::Order => format!("{to} began after {from} had committed"),
        }
    });
    format!("{}: {}", anomaly.name, edges.collect::<Vec<_>>().join(", "))
}

pub(super) fn predicate_of(step: &SessionStep) -> Option<RowPredicate> {
    match step {
        SessionStep::Read(rows, _) | SessionStep::Write(rows, _) | SessionStep::Remove(rows) => {
            Some(rows.clone())
        }
        SessionStep::Insert { row: name, .. } => {
            Some(RowPredicate::Named(Vec::from([name.clone()])))
        }
        SessionStep::Begin(_)
        | SessionStep::BeginReadOnly(..)
        | SessionStep::Commit
        | SessionStep::Abort
        | SessionStep::Savepoint(_)
        | SessionStep::RollbackTo(_)
        | SessionStep::Release(_) => None,
    }
}

/// Evaluates a predicate on an interned row name and value.
fn matcher(
    predicate: RowPredicate,
    decoded: &BTreeMap<Symbol, (Arc<str>, i64)>,
) -> impl Fn(Symbol, Symbol) -> bool + '_ {
    move |key, value| {
        let (name, number) = (decoded.get(&key), decoded.get(&value));
        let number = number.map_or(0, |(_, number)| *number);
        match &predicate {
            RowPredicate::All => true,
            RowPredicate::Named(names) => name.is_some_and(|(name, _)| names.contains(name)),
            RowPredicate::Value(expected) => number == *expected,
            RowPredicate::MultipleOf(divisor) => number.checked_rem(*divisor) == Some(0),
        }
    }
}

/// Names the anomalies, omitting a non-repeatable read that a lost update already explains.
/// `has_writes` tells whether the transaction with a given index wrote anything.
pub(super) fn classify_anomalies(
    has_writes: &dyn Fn(u32) -> bool,
    anomalies: Vec<Anomaly>,
) -> Vec<AnomalyFinding> {
    let mut findings: Vec<AnomalyFinding> = Vec::new();
    for Anomaly { name, edges, .. } in anomalies {
        // These are special cases of anomalies that are also reported under a general name. They
        // affect only `violated_levels`.
        if matches!(name, "G-cursor" | "G-monotonic" | "G-MSR" | "predicate-read-miss") {
            continue;
        }
        let mut rows: Vec<String> = Vec::new();
        for edge in edges.iter().filter(|edge| !edge.key.is_empty()) {
            if !rows.contains(&edge.key) {
                rows.push(edge.key.clone());
            }
        }
        rows.sort();
        let phenomenon = phenomenon(has_writes, name, &edges, rows.len());
        findings.push(AnomalyFinding { phenomenon, name, rows, edges });
    }
    let lost_update = findings.iter().find(|it| it.phenomenon == Phenomenon::LostUpdate);
    let lost_update_rows = lost_update.map(|it| it.rows.clone());
    findings.retain(|it| {
        it.phenomenon != Phenomenon::FuzzyRead || Some(&it.rows) != lost_update_rows.as_ref()
    });
    findings.sort_by_key(|it| it.phenomenon);
    findings
}

fn phenomenon(
    has_writes: &dyn Fn(u32) -> bool,
    name: &str,
    edges: &[DependencyEdge],
    row_count: usize,
) -> Phenomenon {
    match name {
        "G0" => Phenomenon::DirtyWrite,
        "G1a" => Phenomenon::DirtyRead,
        "G1b" => Phenomenon::IntermediateRead,
        "G1c" => Phenomenon::CircularFlow,
        "lost-update" => Phenomenon::LostUpdate,
        "G-single-item" if row_count == 1 => Phenomenon::FuzzyRead,
        "G-single-item" => Phenomenon::ReadSkew,
        "G-single" => Phenomenon::Phantom,
        "G-nonadjacent" | "G-nonadjacent-item" => Phenomenon::LongFork,
        "G2" if edges.iter().any(|edge| edge.kind == DependencyKind::PredicateReadWrite) => {
            Phenomenon::PhantomSkew
        }
        "G2-item" if edges.iter().any(|edge| !has_writes(edge.from)) => Phenomenon::ReadOnlyAnomaly,
        "G2-item" => Phenomenon::WriteSkew,
        "unwritten-read" => Phenomenon::VanishedRow,
        _ => Phenomenon::Other,
    }
}
