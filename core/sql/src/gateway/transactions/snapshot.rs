//! Starts transactions and obtains the snapshots of their statements.
//!
//! A snapshot is a timestamp from the oracle in the metadata service. A transaction's first
//! statement requests one, which also becomes the transaction's ID. READ COMMITTED requests a new
//! snapshot for each later statement, whereas stricter levels keep the first. For example, if a
//! transaction begins at 10 and another commits at 12, its second SELECT sees that commit under
//! READ COMMITTED but not under REPEATABLE READ.
//!
//! There are two exceptions. Some foreign key actions read at a fresh timestamp at every isolation
//! level. A *stale read* is an autocommit query at an earlier timestamp that the gateway already
//! has, which saves the round trip to the oracle and lets followers answer.

use super::transaction::Transaction;
use crate::gateway::dml::foreign_keys::ActionKind;
use crate::gateway::state::JobState;
use crate::gateway::{Responses, SessionContext};
use crate::metadata::{MetadataRequest, SerializableMode};
use crate::txn::Timestamp;
use alloc::boxed::Box;
use shardlab_sql_syntax::statement::IsolationLevel;
use shardlab_sql_value::SqlResult;

/// The progress of obtaining a snapshot from the metadata service.
#[derive(Clone, Copy, Debug)]
pub(crate) enum SnapshotPhase {
    Begin,
    /// Awaiting the ID of a new transaction.
    AwaitBegin,
    /// A DEFERRABLE transaction waits for a snapshot that is free of serialization anomalies.
    AwaitSafe,
    /// Awaiting a newer snapshot for a transaction that has already begun.
    AwaitTimestamp,
}

/// The mode to announce to the metadata service, or `None` below SERIALIZABLE.
fn serializable_mode(txn: &Transaction) -> Option<SerializableMode> {
    let modes = txn.modes;
    if modes.level != Some(IsolationLevel::Serializable) {
        return None;
    }
    // As in PostgreSQL, DEFERRABLE has no effect without READ ONLY.
    Some(if txn.may_write() {
        SerializableMode::ReadWrite
    } else if modes.deferrable == Some(true) {
        SerializableMode::Deferrable
    } else {
        SerializableMode::ReadOnly
    })
}

/// Sends `request`, and enters `phase` with the reply.
fn ask(request: MetadataRequest, phase: SnapshotPhase, next: JobState) -> JobState {
    JobState::ask(request, JobState::Snapshot(phase, Box::new(next)))
}

impl SessionContext<'_> {
    /// Takes a new snapshot if the isolation level calls for one, then enters `next`.
    pub(crate) fn take_snapshot(&mut self, next: JobState) -> JobState {
        let txn = &mut self.session.txn;
        txn.is_checking_children = false;
        match txn.id {
            None => JobState::Snapshot(SnapshotPhase::Begin, Box::new(next)),
            // The first statement was cancelled while it waited, and ROLLBACK TO revived the block.
            Some(id) if txn.needs_safe_snapshot => {
                ask(MetadataRequest::SafeSnapshot(id), SnapshotPhase::AwaitSafe, next)
            }
            Some(_) if txn.is_read_committed() => {
                ask(MetadataRequest::Timestamp, SnapshotPhase::AwaitTimestamp, next)
            }
            Some(_) => {
                // Return to the first snapshot, in case a foreign key action has read a later one.
                txn.snapshot = txn.conflict_snapshot;
                next
            }
        }
    }

    /// Takes the snapshot for a foreign key action, then enters `next`.
    ///
    /// A check for parents reads like a statement. Any other action needs the latest snapshot,
    /// since it also covers child rows that the transaction cannot see.
    pub(crate) fn take_foreign_key_snapshot(
        &mut self,
        kind: ActionKind,
        next: JobState,
    ) -> JobState {
        self.session.txn.is_checking_children = kind == ActionKind::ChildCheck;
        match kind {
            ActionKind::ParentCheck => self.take_snapshot(next),
            ActionKind::ChildCheck | ActionKind::Cascade => {
                ask(MetadataRequest::Timestamp, SnapshotPhase::AwaitTimestamp, next)
            }
        }
    }

    /// Starts an autocommit query without asking the oracle, if stale reads are enabled, and
    /// returns whether it did. The snapshot is never older than the session's last commit.
    pub(crate) fn begin_stale_read(&mut self) -> bool {
        let session = &mut *self.session;
        let is_eligible = !session.txn.in_block
            && !session.options.leader_reads
            && self.gateway.catalog.version > Timestamp::ZERO;
        if !is_eligible {
            return false;
        }
        let Some(snapshot) = self.gateway.stale_snapshot else { return false };
        session.txn.set_snapshot(snapshot.max(session.last_commit));
        session.txn.is_stale_read = true;
        true
    }

    /// Handles the reply that `phase` awaits, and enters `next` once the snapshot is known.
    pub(crate) fn advance_snapshot(
        &mut self,
        phase: SnapshotPhase,
        next: JobState,
        input: &Responses,
    ) -> SqlResult<JobState> {
        let txn = &mut self.session.txn;
        let mode = serializable_mode(txn);
        let await_safe =
            |id, next| ask(MetadataRequest::SafeSnapshot(id), SnapshotPhase::AwaitSafe, next);
        txn.begins_after = None;
        Ok(match phase {
            SnapshotPhase::Begin => {
                txn.begins_after = Some(self.gateway.oracle_time);
                ask(MetadataRequest::Begin(mode), SnapshotPhase::AwaitBegin, next)
            }
            SnapshotPhase::AwaitBegin => {
                let id = input.timestamp()?;
                txn.id = Some(id);
                // A safe snapshot cannot be part of an anomaly, so it needs no certification.
                let is_deferrable = mode == Some(SerializableMode::Deferrable);
                txn.is_certified = mode.is_some() && !is_deferrable;
                txn.needs_safe_snapshot = is_deferrable;
                txn.set_snapshot(id);
                if is_deferrable { await_safe(id, next) } else { next }
            }
            SnapshotPhase::AwaitSafe if input.must_retry() => {
                JobState::Sleep(Box::new(await_safe(self.txn_id(), next)))
            }
            // A foreign key action reads later data, but `conflict_snapshot` stays as it was.
            SnapshotPhase::AwaitTimestamp if !txn.is_read_committed() => {
                txn.snapshot = input.timestamp()?;
                next
            }
            SnapshotPhase::AwaitSafe | SnapshotPhase::AwaitTimestamp => {
                txn.set_snapshot(input.timestamp()?);
                txn.needs_safe_snapshot = false;
                next
            }
        })
    }
}
