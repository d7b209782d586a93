//! Chooses the dependencies that the close-up draws between statements.
//!
//! The checker considers only committed transactions, whereas serializable snapshot isolation
//! notices a read-write dependency as soon as both statements have run. Until there is an anomaly,
//! the close-up therefore draws an arrow from each read to every concurrent write that it missed.

use shardlab_lab_transactions::explain::witnesses;
use shardlab_lab_transactions::history::TransactionStatus;
use shardlab_lab_transactions::inspect::{DatabaseView, VersionPosition};
use shardlab_lab_transactions::step::SessionStep;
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
        !was_undone
            && read
                .reads
                .iter()
                .any(|seen| seen.row == written.row && seen.version < written.version)
    };
    write.writes.iter().any(is_missed)
}
