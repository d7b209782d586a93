//! Checks the sessions' history for Adya's phenomena (Adya, 1999). The crate root defines the
//! terms.
//!
//! A history is serializable if the dependencies between its committed transactions form no cycle,
//! and each weaker level forbids only some kinds of cycle. This module translates the `History` for
//! the general checker, `check_exact`, which builds the dependency graph and searches it.
//! `classify.rs` then gives the cycles their common names.
//!
//! For example, t1 and t2 both read x and y, and then t1 writes x and t2 writes y. Each has missed
//! the other's write, which is an *anti-dependency*. Two of them form a cycle, known as write skew.
//!
//! G-single is a cycle with exactly one anti-dependency, G2 allows several, and in G-nonadjacent no
//! two are consecutive. The suffix `-item` means that no predicate is involved.
//!
//! The checker works on interned strings (`Symbol`). `ABSENT` is the value of a deleted row, and
//! `OPEN` is the end time of an unfinished transaction.

use super::classify::classify_anomalies;
use super::history::{History, StepRecord, TransactionStatus, TxnRecord};
use super::undone_writes::step_uses_values;
use crate::system::message::{NamedVersion, StepError, StepOutcome, StepResult};
use crate::system::step::{RowPredicate, SessionStep};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_check::isolation::{
    self, Anomaly, DependencyEdge, DependencyKind, StatementRead, TxnHistory, VisibleVersion,
    check_exact,
};
use shardlab_check::{ABSENT, OPEN, Symbol, SymbolTable};
use shardlab_isolation::SKIPPED_VERSION;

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
    pub fn is_write_skew(self) -> bool {
        matches!(self, Self::WriteSkew | Self::PhantomSkew)
    }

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

/// An anomaly that occurred in a history, with the evidence for it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct AnomalyFinding {
    pub phenomenon: Phenomenon,
    /// The formal name, such as `G2-item`.
    pub name: &'static str,
    /// The names of the rows involved.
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

/// The anomalies in a history, and the isolation levels that they violate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IsolationVerdict {
    /// Most severe first.
    pub findings: Vec<AnomalyFinding>,
    pub violated_levels: Vec<isolation::Level>,
    /// Describes a cycle that needs session or real-time order, and so does not violate plain
    /// serializability.
    pub realtime_cycle_description: Option<String>,
    /// The row on which a session missed a write although it had already seen a later state.
    pub non_monotonic_row: Option<String>,
    /// The search for cycles gave up, so there may be more anomalies than it found.
    pub hit_work_limit: bool,
}

/// Checks the retained history from scratch. That is affordable, because it has few steps.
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
            call_time: 2 * txn.answered_at_start,
            return_time: txn.end_step.map_or(OPEN, |until| 2 * until + 1),
            outcome: to_outcome(txn.status),
            accesses: Vec::new(),
            display_id: index,
        });
    let transactions: Vec<isolation::Transaction> = transactions.collect();
    // Maps the symbols of values back to numbers, for `matcher`.
    let mut decoded: BTreeMap<Symbol, i64> = BTreeMap::new();
    let mut versions = Vec::new();
    for (version_id, version) in (0..).zip(&history.versions) {
        let key = symbols.intern(&version.row);
        let value = version.value.map_or(ABSENT, |value| symbols.intern(&value.to_string()));
        decoded.insert(value, version.value.unwrap_or_default());
        versions.push(isolation::Version {
            writer: version.writer,
            key,
            number: version_id,
            value,
            is_retained: version.rollback_step.is_none(),
        });
    }
    let predicate_reads: Vec<_> = history
        .steps
        .iter()
        .filter_map(|step| statement_read(history, step, &mut symbols, &decoded))
        .collect();

    let report = check_exact(&TxnHistory { transactions, symbols }, &versions, &predicate_reads);
    let violated = report.violated_levels();
    let violated_levels = violated.weakest.into_iter().chain(violated.stronger).collect();
    let has_writes =
        |index: u32| history.versions.iter().any(|version| version.writer == Some(index));
    // These suffixes mark cycles that need a session-order or real-time edge.
    let needs_order_edge = |anomaly: &Anomaly| {
        anomaly.name.ends_with("-process") || anomaly.name.ends_with("-realtime")
    };
    let (realtime_cycle, anomalies): (Vec<_>, Vec<_>) =
        report.anomalies.into_iter().partition(needs_order_edge);
    let realtime_cycle_description =
        realtime_cycle.first().map(|cycle| describe_realtime_cycle(history, cycle));
    let non_monotonic_row = anomalies
        .iter()
        .filter(|anomaly| anomaly.name == "G-monotonic")
        .flat_map(|anomaly| &anomaly.edges)
        .find(|edge| edge.kind == DependencyKind::ReadWrite)
        .map(|edge| edge.key.clone());
    IsolationVerdict {
        findings: classify_anomalies(&has_writes, anomalies),
        violated_levels,
        realtime_cycle_description,
        non_monotonic_row,
        hit_work_limit: report.hit_work_limit,
    }
}

/// Describes to the checker which versions a step saw, and which rows its predicate would match.
/// `None` if the step did not search for rows, or if a cut has split its transaction.
fn statement_read<'d>(
    history: &History,
    step: &StepRecord,
    symbols: &mut SymbolTable,
    decoded: &'d BTreeMap<Symbol, i64>,
) -> Option<StatementRead<impl Fn(Symbol, Symbol) -> bool + use<'d>>> {
    let txn_index = step.transaction.filter(|txn| !history.transactions[*txn as usize].is_split)?;
    let examined = step.outcome.examined.as_ref()?;
    let predicate = predicate_of(&step.outcome.step)?;

    let mut visible = Vec::new();
    // The session learned nothing about the rows that `skip locked` passed over.
    let mut skipped = Vec::new();
    for NamedVersion { row: name, id: version_id } in examined {
        let row = symbols.intern(name);
        if let Some(index) = history.version_index(txn_index, *version_id) {
            visible.push(VisibleVersion { key: row, number: index as u64 });
        }
        if *version_id == SKIPPED_VERSION || history.is_forgotten_version(txn_index, *version_id) {
            skipped.push(row);
        }
    }
    // The engine keeps no version for some rows deleted before the transaction began, so they are
    // missing from `examined`. Add their tombstones, because the statement did find them absent.
    for index in history.implicit_tombstones(txn_index) {
        let name = &history.versions[index].row;
        if predicate.covers(name) && examined.iter().all(|version| version.row != *name) {
            visible.push(VisibleVersion { key: symbols.intern(name), number: index as u64 });
        }
    }
    visible.retain(|version| !skipped.contains(&version.key));

    let keys = match &predicate {
        RowPredicate::Named(names) => {
            let rows = names.iter().map(|name| symbols.intern(name));
            Some(rows.filter(|row| !skipped.contains(row)).collect())
        }
        RowPredicate::All | RowPredicate::Value(_) | RowPredicate::MultipleOf(_) => None,
    };
    Some(StatementRead {
        reader: txn_index,
        keys,
        predicate: matcher(predicate, skipped, decoded),
        visible,
        uses_values: step_uses_values(history, txn_index, step),
    })
}

/// Whether the step tried to change a row. One that found no row to change has only read.
fn attempts_write(record: &StepRecord) -> bool {
    let has_no_target = matches!(
        record.outcome.result,
        StepResult::RowsAffected(0) | StepResult::Failed(StepError::ReadOnly)
    );
    !has_no_target && !matches!(record.outcome.step, SessionStep::Read(..))
}

/// A statement that read or wrote rows, or tried to.
struct RowAccess {
    /// Index of the step.
    step: usize,
    txn: u32,
    status: TransactionStatus,
    rows: RowPredicate,
    is_write: bool,
    /// The database made the statement wait, refused it a lock, or aborted its transaction because
    /// of a conflict.
    met_concurrency_control: bool,
}

fn outcomes_of(history: &History, txn: u32) -> impl Iterator<Item = &StepOutcome> {
    let steps = history.steps.iter().filter(move |step| step.transaction == Some(txn));
    steps.map(|step| &*step.outcome)
}

/// Whether the step failed because of a concurrent transaction, as opposed to being invalid.
fn lost_conflict(outcome: &StepOutcome) -> bool {
    matches!(
        outcome.result,
        StepResult::Failed(
            StepError::ConcurrentUpdate(_)
                | StepError::SerializationFailure
                | StepError::Deadlock
                | StepError::Locked(_)
                | StepError::Wounded(_)
                | StepError::Died(_)
        )
    )
}

/// Whether the database aborted the transaction to keep it isolated from another.
fn is_conflict_victim(history: &History, txn: u32) -> bool {
    // A transaction that is wounded while idle has no failing step.
    let failing_step = outcomes_of(history, txn).find(|outcome| outcome.aborts_txn);
    history.transactions[txn as usize].is_forced_abort && failing_step.is_none_or(lost_conflict)
}

/// Counts the transactions that read and then rolled back for a reason other than a conflict. The
/// checker ignores their reads, although the database might have let them commit.
pub(crate) fn count_rolled_back_readers(history: &History) -> usize {
    let has_read = |txn: u32| {
        outcomes_of(history, txn).any(|outcome| matches!(outcome.result, StepResult::Rows(_)))
    };
    let aborted = (0..)
        .zip(&history.transactions)
        .filter(|(_, txn)| txn.status == TransactionStatus::Aborted);
    aborted.filter(|(index, _)| has_read(*index) && !is_conflict_victim(history, *index)).count()
}

/// Whether a committed transaction and another have statements on a common row, of which at least
/// one writes. Without such a conflict, every isolation level behaves alike.
///
/// Only the reads of committed transactions are checked. A statement of an open or rolled-back
/// transaction therefore counts only if the database intervened to isolate it, or if it is a write
/// that the committed transaction could have seen.
pub(crate) fn has_conflict(history: &History) -> bool {
    if history.forgotten.has_conflict {
        return true;
    }
    // Each answer scans the steps, so it is computed once per transaction and not once per step.
    let txn_indexes = 0..history.transactions.len() as u32;
    let is_victim: Vec<bool> = txn_indexes.map(|txn| is_conflict_victim(history, txn)).collect();
    let to_access = |(step, record): (usize, &StepRecord)| {
        let txn = record.transaction?;
        Some(RowAccess {
            step,
            txn,
            status: history.transactions[txn as usize].status,
            rows: predicate_of(&record.outcome.step)?,
            is_write: attempts_write(record),
            met_concurrency_control: !record.blocked_by.is_empty()
                || lost_conflict(&record.outcome)
                || is_victim[txn as usize],
        })
    };
    let accesses: Vec<RowAccess> = history.steps.iter().enumerate().filter_map(to_access).collect();
    let overlap = |first: &RowPredicate, second: &RowPredicate| match (first, second) {
        (RowPredicate::Named(first), RowPredicate::Named(second)) => {
            first.iter().any(|row| second.contains(row))
        }
        // Any other predicate examines all rows.
        _ => true,
    };
    let mut committed = accesses.iter().filter(|own| own.status == TransactionStatus::Committed);
    committed.any(|own| {
        accesses.iter().any(|other| {
            let is_evidence = other.status == TransactionStatus::Committed
                || other.met_concurrency_control
                || other.is_write && other.step < own.step;
            other.txn != own.txn
                && is_evidence
                && (own.is_write || other.is_write)
                && overlap(&own.rows, &other.rows)
        })
    })
}

/// Whether a committed transaction saw a write of one that is still open. That read is an aborted
/// read (G1a) unless the writer goes on to commit, so the verdict is not final yet.
pub(crate) fn depends_on_open_transaction(history: &History) -> bool {
    let status = |txn: u32| history.transactions[txn as usize].status;
    history.steps.iter().any(|step| {
        let (Some(reader), Some(seen)) = (step.transaction, &step.outcome.examined) else {
            return false;
        };
        let mut writers = seen.iter().filter_map(|version| {
            history.versions[history.version_index(reader, version.id)?].writer
        });
        status(reader) == TransactionStatus::Committed
            && writers.any(|writer| status(writer) == TransactionStatus::Open)
    })
}

fn describe_realtime_cycle(history: &History, anomaly: &Anomaly) -> String {
    let name =
        |index: u32| history.transactions.get(index as usize).map_or_default(TxnRecord::name);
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

/// The rows that a step searches for; `None` if it only controls the transaction.
pub(crate) fn predicate_of(step: &SessionStep) -> Option<RowPredicate> {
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

/// Whether a row that the predicate covers matches it with this value.
fn accepts_value(predicate: &RowPredicate, value: i64) -> bool {
    match predicate {
        RowPredicate::All | RowPredicate::Named(_) => true,
        RowPredicate::Value(expected) => value == *expected,
        RowPredicate::MultipleOf(divisor) => value.checked_rem(*divisor) == Some(0),
    }
}

/// Evaluates a predicate on an interned row and value. The checker asks only about the rows that
/// the predicate covers, and a `skipped` row matches in no version.
fn matcher(
    predicate: RowPredicate,
    skipped: Vec<Symbol>,
    decoded: &BTreeMap<Symbol, i64>,
) -> impl Fn(Symbol, Symbol) -> bool + '_ {
    move |row, value| {
        !skipped.contains(&row)
            && decoded.get(&value).is_some_and(|value| accepts_value(&predicate, *value))
    }
}
