//! Checks write acknowledgements and read results against the modelled disk contents.

use super::overlap::WriteQuorum;
use super::state::{
    AckedWrite, DeletedVersion, LastWrite, MAX_TRACKED_WRITES, PendingOp, WriteAttempt, has_write,
};
use super::{OpId, QuorumChecker, QuorumInvariant};
use crate::message::CoordinatedWrite;
use crate::record::Cells;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_quorum::Dot;
use shardlab_storage::{Key, Version};

impl QuorumChecker {
    pub(super) fn on_invoke(
        &mut self,
        op_id: OpId,
        key: &Key,
        write_version: Option<Version>,
        (required, hints_count): (u32, bool),
    ) {
        let state = self.key_state(key);
        if write_version.is_some() {
            state.pending_writes += 1;
            state.writes_started = state.writes_started.wrapping_add(1);
            state.last = None;
        }
        let (uncontended, writes_at_start) = (state.pending_writes <= 1, state.writes_started);
        let (last, deleted) = match write_version {
            None => (state.last.clone(), state.deleted.clone()),
            Some(_) => (None, Vec::new()),
        };
        let (key, attempts, local_replicas, lost) = (key.clone(), Vec::new(), None, Vec::new());
        let pending = PendingOp {
            key,
            write_version,
            required,
            hints_count,
            uncontended,
            writes_at_start,
            last,
            deleted,
            attempts,
            local_replicas,
            lost,
        };
        self.pending.insert(op_id, pending);
    }

    pub(super) fn on_coordinated(&mut self, write: &CoordinatedWrite, at: Time, seq: u32) {
        let CoordinatedWrite { client, op, key, version, dot, replaces, is_delete, replicas } =
            write;
        let pending = self.pending.get_mut(&(*client, *op));
        let pending = pending.filter(|pending| pending.write_version == Some(*version));
        // A write that its client has abandoned counts as a new write, unless it is already on a
        // disk.
        let mut late = pending.is_none();
        if let Some(pending) = pending {
            pending.attempts.push(WriteAttempt {
                dot: *dot,
                replaces: replaces.clone(),
                is_delete: *is_delete,
            });
        }
        let state = self.key_state(key);
        state.replicas = replicas.clone();
        let mut context_grew = false;
        match replaces {
            Some(seen) => {
                let first = state.first_contexts.iter().find(|(known, _)| known == dot);
                context_grew = first.is_some_and(|(_, first)| !first.includes(seen));
                if first.is_none() {
                    let excess =
                        (state.first_contexts.len() + 1).saturating_sub(MAX_TRACKED_WRITES);
                    state.first_contexts.drain(..excess);
                    state.first_contexts.push((*dot, seen.clone()));
                }
                // A write supersedes all earlier writes of its client, observed or not.
                let before = Dot { actor: dot.actor, count: dot.count.saturating_sub(1) };
                state.replaced.join(seen);
                state.replaced.observe(before);
            }
            // Preloaded records were registered before the conflict resolution mode was known.
            None => {
                state.lww = true;
                state.acked.iter_mut().for_each(|acked| acked.lww = true);
            }
        }
        late &= state.disks(|cells| cells.context().covers(*dot)).is_empty();
        // A duplicate of an acknowledged write is not new and cannot excuse a stale read.
        late &= !state.acked_dots.covers(*dot);
        if late {
            state.writes_started = state.writes_started.wrapping_add(1);
            state.last = None;
        }
        if context_grew {
            let message =
                format!("a retried write of {} supersedes more versions than its first attempt", key.text());
            self.report_violation(QuorumInvariant::Durability, seq, message);
        }
        self.update_divergence(key, at);
    }

    pub(super) fn on_write_acked(
        &mut self,
        op_id: OpId,
        dot: Dot,
        copies: u32,
        hints: u32,
        seq: u32,
    ) {
        let Some(pending) = self.pending.remove(&op_id) else { return };
        let Some(version) = pending.write_version else { return };
        let required = pending.required_copies();
        let (local_replicas, lost, promised) =
            (pending.local_replicas, pending.lost, copies.saturating_add(hints));
        let claimed = copies;
        // Check against the level that the client requested, not the coordinator's claim.
        let quorum_met = required <= if pending.hints_count { promised } else { copies };
        let min_copies = if pending.hints_count { 0 } else { required };
        let lost_locally = |replica_copies: &Rc<[NodeId]>| {
            lost.iter().filter(|node| replica_copies.contains(node)).count() as u32
        };
        let local_quorum = local_replicas.clone().map(|replica_copies| {
            let left = required.saturating_sub(lost_locally(&replica_copies));
            (replica_copies, left)
        });
        let copies = copies.max(min_copies).saturating_sub(lost.len() as u32);
        let copies = WriteQuorum::new(copies, local_quorum);
        let state = self.key_state(&pending.key);
        state.pending_writes = state.pending_writes.saturating_sub(1);
        state.acked_dots.observe(dot);
        // The claimed copies must exist, unless they have since been lost or purged with a
        // tombstone.
        let lww = state.lww;
        let covers = |cells: &Cells| has_write(cells, (dot, version, lww), &state.replaced);
        let replica_copies = state.holders.iter().filter(|(_, cells)| covers(cells)).count();
        let had_write = |node: &&NodeId| {
            lost.contains(node) || state.cells_on(**node).is_some_and(|cells| covers(cells))
        };
        let local_quorum_met = local_replicas.as_ref().is_none_or(|local_replicas| {
            required as usize <= local_replicas.iter().filter(had_write).count()
        });
        let mut disks = state.disks(covers);
        disks.extend(&lost);
        disks.sort();
        disks.dedup();
        let (replica_copies, disks) = (replica_copies + lost.len(), disks.len());
        let purged = state.purged.covers(dot) || lww && state.max_purged_version >= version;
        // No coordinator applies a write that a later write of the same client has overtaken.
        let is_known = !pending.attempts.is_empty() || disks > 0 || purged;
        let claim_holds = purged
            || local_quorum_met && claimed as usize <= replica_copies && promised as usize <= disks;
        if !is_known || !claim_holds || !quorum_met {
            let key = pending.key.text();
            let message = match (is_known, quorum_met) {
                (false, _) => {
                    format!("a write of {key} was acknowledged, but no coordinator applied it")
                }
                (true, false) => format!(
                    "a write of {key} with W = {required} was acknowledged with only {claimed} \
                     replicas and {hints} hints"
                ),
                (true, true) if !local_quorum_met => {
                    format!(
                        "a write of {key} was acknowledged before {required} replicas in the \
                         local region had stored it"
                    )
                }
                (true, true) => format!(
                    "a write of {key} was acknowledged with {claimed} replicas and {hints} \
                     hints, but was on {disks} disks"
                ),
            };
            self.report_violation(QuorumInvariant::Durability, seq, message);
        }
        let state = self.key_state(&pending.key);
        let Some(first) = pending.attempts.first() else { return };
        let (lww, is_delete) = (first.replaces.is_none(), first.is_delete);
        // Retries of a delete may have superseded different values at different coordinators.
        let supersedes = |attempt: &WriteAttempt, acked: &AckedWrite| {
            let earlier = acked.dot.actor == dot.actor && acked.dot.count < dot.count;
            match &attempt.replaces {
                Some(seen) => earlier || seen.covers(acked.dot),
                None => acked.version < version,
            }
        };
        let always_replaced =
            |acked: &AckedWrite| pending.attempts.iter().all(|attempt| supersedes(attempt, acked));
        let replaced =
            |acked: &AckedWrite| pending.attempts.iter().any(|attempt| supersedes(attempt, acked));
        let uncontended = pending.uncontended && state.writes_started == pending.writes_at_start;
        if uncontended {
            state.last = Some(LastWrite { version, dot, copies: copies.clone(), is_delete });
            if is_delete {
                let before = state.acked.iter().filter(|acked| always_replaced(acked));
                let before: Vec<Version> = before.map(|acked| acked.version).collect();
                let deleted =
                    |version| DeletedVersion { version, deleted_by: dot, copies: copies.clone() };
                state.deleted.extend(before.into_iter().map(deleted));
                let excess = state.deleted.len().saturating_sub(MAX_TRACKED_WRITES);
                state.deleted.drain(..excess);
            }
        }
        state.acked.retain(|acked| !replaced(acked));
        if !is_delete {
            if state.acked.len() == MAX_TRACKED_WRITES {
                state.acked.remove(0);
            }
            state.acked.push(AckedWrite { version, dot, lww, copies: promised, lost });
        }
        self.check_durability(&pending.key.clone(), seq);
    }

    pub(super) fn on_read_completed(
        &mut self,
        op_id: OpId,
        versions: &[Version],
        alive: u32,
        copies: u32,
        seq: u32,
    ) {
        let Some(pending) = self.pending.remove(&op_id) else { return };
        // Check against the level that the client requested, not the coordinator's claim.
        let copies = copies.max(pending.required_copies());
        let state = self.key_state(&pending.key);
        let all = state.replicas.len();
        let overlap = |other: &WriteQuorum| {
            other.intersects_read(copies, pending.local_replicas.as_ref(), all)
        };
        // Use the current state: copies may have been lost during the read.
        let current_deletes: Vec<DeletedVersion> = state.deleted.clone();
        let no_new_writes = state.writes_started == pending.writes_at_start;
        let same =
            |last: &LastWrite| pending.last.as_ref().is_some_and(|earlier| earlier.version == last.version);
        let last = state.last.clone().filter(same);
        if let Some(last) = last.filter(|last| no_new_writes && overlap(&last.copies)) {
            self.coverage.reads += 1;
            self.coverage.local_reads += u64::from(pending.local_replicas.is_some());
            let sees = versions.contains(&last.version) || last.is_delete && alive == 0;
            if !sees {
                self.coverage.stale_reads += 1;
                let message = format!(
                    "a read of {} from {copies} of {} replicas missed the latest write, which \
                     was acknowledged by {}",
                    pending.key.text(),
                    pending
                        .local_replicas
                        .as_ref()
                        .map_or(all, |local_replicas| local_replicas.len()),
                    last.copies.acked()
                );
                self.report_violation(QuorumInvariant::ReadsLatestWrite, seq, message);
            }
        }
        let known =
            |it: &&DeletedVersion| pending.deleted.iter().any(|other| other.version == it.version);
        let must_be_absent = current_deletes.iter().filter(known).filter(|it| overlap(&it.copies));
        let must_be_absent: Vec<Version> = must_be_absent.map(|it| it.version).collect();
        if must_be_absent.is_empty() {
            return;
        }
        self.coverage.deletes += 1;
        let found = must_be_absent.iter().find(|version| versions.contains(version));
        if found.is_some() {
            let message =
                format!("a read of {} returned a deleted value", pending.key.text());
            self.report_violation(QuorumInvariant::NoResurrection, seq, message);
        }
    }
}
