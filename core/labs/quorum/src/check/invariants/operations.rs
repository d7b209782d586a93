//! Checks that the acknowledgement of a write tells the truth.
//!
//! A coordinator with a bug may acknowledge a write that too few replicas have stored. The checker
//! therefore compares the number of copies that an acknowledgement claims with the quorum that the
//! client asked for, and with the copies that exist in records and hints. For example, an
//! acknowledgement that claims two replicas is false if one of the two copies is only a hint.
//!
//! An acknowledged write also creates obligations, which this module records for later checks:
//!
//! - The write joins `acked_writes`. It must stay on some disk until a later write replaces it or
//!   its tombstone is purged.
//! - It becomes the key's `last_write` if no other write overlapped it. Until another write is
//!   applied, a read whose quorum intersects this write's quorum must return it.
//! - A delete also joins `deletes`, so that `reads` can notice if a deleted value comes back.
//!
//! `seq` is the trace event at which a violation is reported. The [crate documentation](crate)
//! defines the other terms.

use super::overlap::WriteQuorum;
use super::state::{
    AckedDelete, AckedWrite, FirstAttempt, KeyState, KnownWrite, LastWrite, PendingOp,
    WriteAttempt, WriteRef, push_bounded,
};
use super::{OpId, QuorumChecker, QuorumInvariant};
use crate::system::message::CoordinatedWrite;
use crate::system::record::{Cells, is_tombstone, newest};
use crate::system::replication::{Dot, VersionVector};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::pluralize;
use shardlab_base::{NodeId, Time};
use shardlab_storage::{Key, Version};

/// The read or write that a client asked for.
#[derive(Clone, Copy)]
pub(super) struct Invocation {
    /// `None` for a read.
    pub(super) write_version: Option<Version>,
    /// The operation's R or W.
    pub(super) requested_quorum: u32,
    /// Whether hints count toward `requested_quorum`.
    pub(super) counts_hints: bool,
}

/// A coordinator's claim that so many replicas and hint holders have stored the write `dot`.
#[derive(Clone, Copy)]
pub(super) struct Acknowledgement {
    pub(super) dot: Dot,
    pub(super) replicas: u32,
    pub(super) hints: u32,
}

impl Acknowledgement {
    fn disks(self) -> u32 {
        self.replicas.saturating_add(self.hints)
    }
}

/// The copies that a write really has when it is acknowledged. A copy that a fault has destroyed
/// since it was stored counts too, because the coordinator could not know of its loss.
struct ActualCopies {
    replicas: usize,
    /// The nodes that hold the write in a record or in a hint.
    disks: usize,
    /// False only for a write at `LOCAL_QUORUM` that too few replicas of its region hold.
    has_local_quorum: bool,
    /// A tombstone that covers the write has been purged, so no copy needs to remain.
    is_purged: bool,
}

impl QuorumChecker {
    /// Registers an operation, and notes what had been written to its key by then.
    pub(super) fn on_invoke(&mut self, op_id: OpId, key: &Key, invocation: Invocation) {
        let Invocation { write_version, requested_quorum, counts_hints } = invocation;
        let started_seq = self.last_seq;
        let state = self.key_state(key);
        if write_version.is_some() {
            state.pending_writes += 1;
            state.writes_started = state.writes_started.wrapping_add(1);
        }
        let uncontended = state.pending_writes <= 1;
        let max_stored_at_start =
            if write_version.is_some() && uncontended { state.max_stored_version() } else { None };
        let pending = PendingOp {
            key: key.clone(),
            write_version,
            requested_quorum,
            counts_hints,
            uncontended,
            writes_at_start: state.writes_started,
            started_seq,
            max_acked_at_start: state.max_acked_version,
            max_stored_at_start,
            attempts: Vec::new(),
            local_replicas: None,
            lost_on: Vec::new(),
        };
        self.pending.insert(op_id, pending);
    }

    /// Records that a coordinator applied a write, which may happen again for each retry.
    pub(super) fn on_coordinated(&mut self, write: &CoordinatedWrite, at: Time, seq: u32) {
        let CoordinatedWrite {
            client,
            op,
            key,
            version,
            dot,
            superseded_writes,
            is_delete,
            replicas,
        } = write;
        let pending = self.pending.get_mut(&OpId { client: *client, op: *op });
        let pending = pending.filter(|pending| pending.write_version == Some(*version));
        let is_awaited = pending.is_some();
        if let Some(pending) = pending {
            pending.attempts.push(WriteAttempt {
                dot: *dot,
                replaces: superseded_writes.clone(),
                is_delete: *is_delete,
            });
        }
        let state = self.key_state(key);
        state.replicas = replicas.clone();
        state.remember(KnownWrite {
            version: *version,
            dot: *dot,
            is_delete: *is_delete,
            applied_at: at,
        });
        let mut context_grew = false;
        match superseded_writes {
            Some(context) => {
                context_grew = exceeds_first_attempt(state, *dot, context);
                record_causal_context(state, *dot, context);
            }
            // The store uses LWW. Preloaded writes were recorded before the checker could know
            // that, so mark them too.
            None => {
                state.lww = true;
                state.acked_writes.iter_mut().for_each(|acked| acked.lww = true);
            }
        }
        // A *late* write takes effect after its client has stopped waiting. Reads may return it
        // instead of `last_write`, so it is treated as a newly started write. A duplicate of a
        // stored or acknowledged write adds no value, so it is not late.
        let is_late_write = !is_awaited
            && state.nodes_holding(|cells| cells.context().covers(*dot)).is_empty()
            && !state.acked_dots.covers(*dot);
        if is_late_write {
            state.writes_started = state.writes_started.wrapping_add(1);
        }
        if is_awaited || is_late_write {
            state.last_write = None;
        }
        if context_grew {
            let message = format!(
                "a retried write of {} supersedes more versions than its first attempt",
                key.text()
            );
            self.report_violation(QuorumInvariant::Durability, seq, message);
        }
        self.update_divergence(key, at);
    }

    /// Checks an acknowledgement, and records the obligations that it creates.
    pub(super) fn on_write_acked(&mut self, op_id: OpId, ack: Acknowledgement, at: Time, seq: u32) {
        let Some(mut pending) = self.pending.remove(&op_id) else { return };
        let Some(version) = pending.write_version else { return };
        let state = self.key_state(&pending.key);
        state.pending_writes = state.pending_writes.saturating_sub(1);
        state.acked_dots.observe(ack.dot);
        state.max_acked_version = state.max_acked_version.max(version);
        // The key has a new acknowledged state, so the findings about the previous one lapse.
        state.last_write = None;
        state.lost_write = None;
        state.lost_delete = None;

        let write = WriteRef { dot: ack.dot, version, lww: state.lww };
        // A replica that lost the write and has stored it again has one copy, which is not lost.
        pending.lost_on.retain(|node| {
            !state.cells_on(*node).is_some_and(|cells| write.is_in(cells, &state.superseded_dots))
        });
        let actual = count_copies(state, &pending, write);
        let earlier = highest_earlier_version(state, &pending, version);
        if let Some(message) = find_false_claim(&pending, ack, &actual) {
            self.report_violation(QuorumInvariant::Durability, seq, message);
        }
        self.check_write_order(&pending.key, version, pending.is_delete(), earlier);

        // A write that no coordinator applied, because it was superseded, creates no obligation.
        let Some(first_attempt) = pending.attempts.first() else { return };
        let state = self.key_state(&pending.key);
        record_read_obligations(state, &pending, version, ack, at, seq);
        state.acked_writes.retain(|acked| !supersedes(&pending, write, acked));
        // A write whose tombstone has been purged need not be on any disk.
        let is_delete = pending.is_delete();
        if !actual.is_purged || (!is_delete && actual.disks > 0) {
            let acked = AckedWrite {
                version,
                dot: ack.dot,
                lww: first_attempt.replaces.is_none(),
                is_delete,
                copies: ack.disks(),
                acked_at: at,
                acked_seq: seq,
                lost_on: pending.lost_on,
            };
            let displaced = push_bounded(&mut state.acked_writes, acked);
            state.untracked_writes += u64::from(displaced.is_some());
        }
        self.check_durability(&pending.key, seq);
    }

    /// Reports a write that is lost to clock skew. Under last write wins, a write that had finished
    /// before this one began overrides it if its version, `earlier`, is higher. A delete that
    /// yields to an earlier delete loses nothing, since the key is absent either way.
    fn check_write_order(
        &mut self,
        key: &Key,
        version: Version,
        is_delete: bool,
        earlier: Version,
    ) {
        let state = self.key_state(key);
        let overrides_write = |cells: &Cells| {
            newest(cells).is_some_and(|cell| cell.version == earlier)
                && !(is_delete && is_tombstone(cells))
        };
        if state.lww && version < earlier && !state.nodes_holding(overrides_write).is_empty() {
            let message = format!(
                "an acknowledged write of {} was discarded in favor of an earlier write with a \
                 higher timestamp",
                key.text()
            );
            self.coverage.discarded_writes += 1;
            self.report_violation(QuorumInvariant::Durability, self.last_seq, message);
        }
    }
}

/// Whether a retry of the write `dot` supersedes more than its first attempt did. Such a retry
/// could erase concurrent writes.
fn exceeds_first_attempt(state: &KeyState, dot: Dot, context: &VersionVector) -> bool {
    let first = state.first_attempt_contexts.iter().find(|first| first.dot == dot);
    first.is_some_and(|first| !first.context.includes(context))
}

/// Notes the writes that an attempt of the write `dot` supersedes.
fn record_causal_context(state: &mut KeyState, dot: Dot, context: &VersionVector) {
    if state.first_attempt_contexts.iter().all(|first| first.dot != dot) {
        let first = FirstAttempt { dot, context: context.clone() };
        push_bounded(&mut state.first_attempt_contexts, first);
    }
    // A write supersedes all earlier writes of its client, observed or not.
    let previous_dot = Dot { actor: dot.actor, counter: dot.counter.saturating_sub(1) };
    state.superseded_dots.join(context);
    state.superseded_dots.observe(previous_dot);
}

fn count_copies(state: &KeyState, pending: &PendingOp, write: WriteRef) -> ActualCopies {
    let lost_on = &pending.lost_on;
    let contains_write = |cells: &Cells| write.is_in(cells, &state.superseded_dots);
    let stored = state.stored_cells().filter(|cells| contains_write(cells)).count();
    let had_write = |node: &&NodeId| {
        lost_on.contains(node) || state.cells_on(**node).is_some_and(|cells| contains_write(cells))
    };
    let has_local_quorum = pending.local_replicas.as_ref().is_none_or(|local_replicas| {
        pending.required_copies() as usize <= local_replicas.iter().filter(had_write).count()
    });
    let mut disks = state.nodes_holding(contains_write);
    disks.extend(lost_on);
    disks.sort();
    disks.dedup();
    let is_purged = state.purged_dots.covers(write.dot)
        || (write.lww && state.max_purged_version >= write.version);
    ActualCopies {
        replicas: stored + lost_on.len(),
        disks: disks.len(),
        has_local_quorum,
        is_purged,
    }
}

/// Explains what is wrong with `ack`, or returns `None` if it tells the truth.
fn find_false_claim(
    pending: &PendingOp,
    ack: Acknowledgement,
    actual: &ActualCopies,
) -> Option<String> {
    let key = pending.key.text();
    let Acknowledgement { replicas, hints, .. } = ack;
    // Coordinators skip a write that a later write of the same client has superseded. It then has
    // no attempt, but counts as applied because the superseding write counts as a copy of it.
    let was_applied = !pending.attempts.is_empty() || actual.disks > 0 || actual.is_purged;
    if !was_applied {
        return Some(format!("a write of {key} was acknowledged, but no coordinator applied it"));
    }

    let claim = || format!("{} and {}", pluralize(replicas, "replica"), pluralize(hints, "hint"));
    // The claim must satisfy the level that the client requested.
    let required = pending.required_copies();
    let counted = if pending.counts_hints { ack.disks() } else { replicas };
    if counted < required {
        return Some(format!(
            "a write of {key} with W = {required} was acknowledged with only {}",
            claim()
        ));
    }

    // The claimed copies must exist, unless they have been purged with a tombstone.
    if actual.is_purged {
        None
    } else if !actual.has_local_quorum {
        Some(format!(
            "a write of {key} was acknowledged before {} in the local region had stored it",
            pluralize(required, "replica")
        ))
    } else if ack.disks() as usize > actual.disks {
        Some(format!(
            "a write of {key} was acknowledged with {}, but was on {}",
            claim(),
            pluralize(actual.disks as u64, "disk")
        ))
    } else if replicas as usize > actual.replicas {
        Some(format!(
            "a write of {key} was acknowledged with {}, but was on only {}",
            pluralize(replicas, "replica"),
            actual.replicas
        ))
    } else {
        None
    }
}

/// The highest version of the writes that ended before the `pending` write of `version` began.
///
/// An unacknowledged one may still vanish with its few copies, so it is known to have displaced
/// this write only if no node stores this write.
fn highest_earlier_version(state: &KeyState, pending: &PendingOp, version: Version) -> Version {
    let is_stored = |cells: &Cells| newest(cells).is_some_and(|cell| cell.version == version);
    match pending.max_stored_at_start {
        Some(stored) if state.lww && state.nodes_holding(is_stored).is_empty() => {
            stored.max(pending.max_acked_at_start)
        }
        _ => pending.max_acked_at_start,
    }
}

/// The copies on which later reads may rely: as many as were claimed or promised to the client,
/// whichever is more, less those that are already lost.
fn reliable_copies(pending: &PendingOp, ack: Acknowledgement) -> WriteQuorum {
    let required = pending.required_copies();
    // Reads do not see hints, so a quorum that counts them promises no replica.
    let promised = if pending.counts_hints { 0 } else { required };
    let lost_on = &pending.lost_on;
    let quorum = WriteQuorum::new(ack.replicas.max(promised).saturating_sub(lost_on.len() as u32));
    let Some(local_replicas) = &pending.local_replicas else { return quorum };
    let lost_locally = lost_on.iter().filter(|node| local_replicas.contains(node)).count() as u32;
    quorum.with_local(local_replicas.clone(), required.saturating_sub(lost_locally))
}

/// Records what reads must return from now on: this write if no other overlapped it, and none of
/// the values that it deleted.
fn record_read_obligations(
    state: &mut KeyState,
    pending: &PendingOp,
    version: Version,
    ack: Acknowledgement,
    acked_at: Time,
    acked_seq: u32,
) {
    let (dot, is_delete) = (ack.dot, pending.is_delete());
    let quorum = reliable_copies(pending, ack);
    if pending.uncontended && state.writes_started == pending.writes_at_start {
        let quorum = quorum.clone();
        state.last_write = Some(LastWrite { version, dot, quorum, is_delete, acked_seq });
    }
    // A coordinator skips a delete that is already superseded, which then removes nothing.
    if is_delete && !state.superseded_dots.covers(dot) {
        let delete = AckedDelete {
            version,
            dot,
            replaces: pending.attempts.first().and_then(|attempt| attempt.replaces.clone()),
            max_acked_at_start: pending.max_acked_at_start,
            earlier_values: state.applied_values.clone(),
            quorum,
            acked_at,
            acked_seq,
        };
        if state.known_writes().any(|write| delete.removes(&write)) {
            state.track_delete(delete);
        }
    }
}

/// Whether any attempt of the `pending` operation, which is `write`, superseded `acked`.
fn supersedes(pending: &PendingOp, write: WriteRef, acked: &AckedWrite) -> bool {
    let is_own_earlier_write =
        acked.dot.actor == write.dot.actor && acked.dot.counter < write.dot.counter;
    pending.attempts.iter().any(|attempt| match &attempt.replaces {
        Some(context) => is_own_earlier_write || context.covers(acked.dot),
        None => acked.version < write.version,
    })
}
