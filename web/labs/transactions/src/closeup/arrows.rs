//! Chooses the dependencies that the close-up draws between statements.
//!
//! The checker considers only committed transactions, whereas serializable snapshot isolation
//! notices a read-write dependency as soon as both statements have run. Until there is an anomaly,
//! the close-up therefore draws an arrow from each read to every concurrent write that it missed.
//!
//! For example, Ann reads `x = 5` in step 1, and Bob writes `x = 0` in step 2. The arrow leads from
//! step 1 to step 2, because Ann can have seen the 5 only if she comes before Bob. Had she read his
//! 0 instead, she would have to come after him, and the arrow would lead from his write to her read.

use shardlab_lab_transactions::check::history::TransactionStatus;
use shardlab_lab_transactions::system::message::{StepError, StepResult};
use shardlab_lab_transactions::system::step::{RowPredicate, SessionStep};
use shardlab_lab_transactions::view::explain::witnesses;
use shardlab_lab_transactions::view::inspect::{DatabaseView, SessionStepView, VersionPosition};
use shardlab_lab_transactions::{DependencyEdge, DependencyKind};
use shardlab_layout::wording::capitalize;

/// A dependency between two statements.
pub(super) struct Arrow {
    /// The indexes of the source and the target step.
    pub(super) ends: [usize; 2],
    kind: DependencyKind,
}

impl Arrow {
    pub(super) fn of_edge(db: &DatabaseView, edge: &DependencyEdge) -> Option<Self> {
        Some(Self { ends: witnesses(db, edge)?.map(|witness| witness.step), kind: edge.kind })
    }

    /// Whether the arrow leads from a write to a read that returned it.
    pub(super) fn is_seen_write(&self) -> bool {
        self.kind == DependencyKind::WriteRead
    }

    /// Whether a rollback has cancelled the dependency. The arrow explains that rollback, so it
    /// counts until another transaction runs a statement.
    pub(super) fn is_void(&self, db: &DatabaseView) -> bool {
        let latest = db.steps.last().and_then(|step| step.transaction);
        let mut transactions = self.ends.iter().filter_map(|step| db.steps[*step].transaction);
        transactions.any(|txn| {
            db.transactions[txn].status == TransactionStatus::Aborted && Some(txn) != latest
        })
    }

    /// The meaning of the arrow, as a remark about its target.
    pub(super) fn note(&self, db: &DatabaseView) -> String {
        let source = self.ends[0] + 1;
        let session = capitalize(&db.sessions[db.steps[self.ends[0]].session]);
        match self.kind {
            DependencyKind::ReadWrite | DependencyKind::PredicateReadWrite => {
                format!("missed by {session}'s read")
            }
            DependencyKind::WriteRead => format!("sees {session}'s write"),
            DependencyKind::WriteWrite => format!("replaces {session}'s write"),
            DependencyKind::Order => format!("follows step {source}"),
        }
    }
}

/// The read-write dependencies among the `shown` steps.
pub(super) fn missed_writes(db: &DatabaseView, shown: &[usize]) -> Vec<Arrow> {
    let pairs = shown.iter().flat_map(|read| shown.iter().map(|write| [*read, *write]));
    let missed = pairs.filter(|[read, write]| misses(db, *read, *write));
    missed.map(|ends| Arrow { ends, kind: DependencyKind::ReadWrite }).collect()
}

/// Adds to `missed_writes` an arrow from each write to the other sessions' reads that returned it.
pub(super) fn missed_and_seen_writes(db: &DatabaseView, shown: &[usize]) -> Vec<Arrow> {
    let pairs = shown.iter().flat_map(|write| shown.iter().map(|read| [*write, *read]));
    let seen = pairs.filter(|ends| {
        let [write, read] = ends.map(|index| &db.steps[index]);
        write.session != read.session
            && write.step != SessionStep::Commit
            && write.writes.iter().any(|written| read.reads.contains(written))
    });
    let mut arrows = missed_writes(db, shown);
    arrows.extend(seen.map(|ends| Arrow { ends, kind: DependencyKind::WriteRead }));
    arrows
}

/// Whether `read` asked for the `written` version, but got an older one or none.
fn overlooks(db: &DatabaseView, read: &SessionStepView, written: &VersionPosition) -> bool {
    if let Some(seen) = read.reads.iter().find(|seen| seen.row == written.row) {
        return seen.version < written.version;
    }
    let SessionStep::Read(predicate, None) = &read.step else { return false };
    let row = &db.rows[written.row];
    let version = &row.versions[written.version];
    let reader_start = read.transaction.map(|txn| db.transactions[txn].start_step);
    // The reader's snapshot excludes a version that was unresolved when the reader began.
    let is_recent = version.resolved_at_step.is_none_or(|step| Some(step) > reader_start);
    match (&read.result, predicate) {
        // A search has missed a phantom.
        (StepResult::Rows(_), RowPredicate::Value(value)) => {
            is_recent && version.value == Some(*value)
        }
        // The database refused the read because of the write that it was about to miss.
        (StepResult::Failed(StepError::SerializationFailure), _) => {
            is_recent
                && predicate.covers(&row.name)
                && Some(version.written_at_step) < read.completed_during_step
        }
        _ => false,
    }
}

/// Whether the read saw an older version of a row than the one that a concurrent write created.
fn misses(db: &DatabaseView, read_index: usize, write_index: usize) -> bool {
    let (read, write) = (&db.steps[read_index], &db.steps[write_index]);
    let (Some(reader), Some(writer)) = (read.transaction, write.transaction) else { return false };
    let (reader, writer) = (&db.transactions[reader], &db.transactions[writer]);
    let is_concurrent = reader.end_step.is_none_or(|end| writer.start_step < end);
    // A write that waited for the reader's lock simply comes after the reader.
    let has_waited = write.blocked_by.contains(&db.sessions[read.session]);
    // A commit lists buffered writes again.
    if read.session == write.session
        || write.step == SessionStep::Commit
        || !is_concurrent
        || has_waited
    {
        return false;
    }
    let is_missed = |written: &VersionPosition| {
        let version = &db.rows[written.row].versions[written.version];
        let was_undone = version.status == TransactionStatus::Aborted
            && version.resolved_at_step <= read.completed_during_step;
        !was_undone && overlooks(db, read, written)
    };
    write.writes.iter().any(is_missed)
}
