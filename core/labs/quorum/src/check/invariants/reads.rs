//! Checks the results of gets and scans against the writes that their quorums must have met.
//!
//! A read of R replicas *meets* a write that W of the N replicas acknowledged if R + W > N, because
//! the two quorums then share a replica. Such a read must return the key's last write, provided
//! that the write was acknowledged before the read began and that no other write is pending or has
//! been applied since. A read that meets a delete must never return a value that the delete
//! removed, even while other writes are in progress.
//!
//! For example, a client writes the values `a` and `b` and then deletes the key. The delete's
//! causal context covers both values. A replica that received only `a` must therefore not bring it
//! back, although `b` was the value that the delete replaced.
//!
//! The quorums are taken from the key's state when the read completes, because they shrink if a
//! disk loses its copy during the read. A scan is checked as one read of each key in its range.
//!
//! The [crate documentation](crate) defines the terms.

use super::overlap::WriteQuorum;
use super::state::{AckedDelete, KeyState, LastWrite};
use super::{OpId, QuorumChecker, QuorumInvariant};
use crate::system::replication::VersionVector;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_runtime::client::ScanRows;
use shardlab_runtime::metric::MissedSibling;
use shardlab_storage::{Key, Version};

/// A scan that has not completed.
#[derive(Clone, Copy, Debug)]
pub(super) struct PendingScan {
    pub(super) limit: u16,
    pub(super) read_quorum: u32,
    /// The trace event of the invocation.
    pub(super) started_seq: u32,
}

/// The result of reading one key.
struct KeyRead<'r> {
    key: &'r Key,
    versions: &'r [Version],
    /// Whether any of the `versions` is not a tombstone.
    has_value: bool,
    /// A scan reveals only the highest sibling, and nothing if that is a tombstone.
    is_scan: bool,
    quorum: u32,
    /// For `LOCAL_QUORUM`, the replicas whose responses counted.
    local_replicas: Option<&'r Rc<[NodeId]>>,
    started_seq: u32,
}

impl KeyRead<'_> {
    /// Whether a write was acknowledged before this read began, by a quorum that the read's quorum
    /// must intersect.
    fn meets(&self, write_quorum: &WriteQuorum, acked_seq: u32, state: &KeyState) -> bool {
        acked_seq < self.started_seq
            && write_quorum.intersects_read(self.quorum, self.local_replicas, state.replicas.len())
    }

    fn observes(&self, last: &LastWrite) -> bool {
        self.versions.contains(&last.version) || (last.is_delete && !self.has_value)
    }

    /// If this get missed a write that was acknowledged before it began, returns the time of that
    /// acknowledgement. The get either lacks a value that no write has replaced, or includes a
    /// deleted one. Quorum sizes play no part, because this serves the `fresh` invariant, which
    /// applies to every read.
    fn missed_sibling_at(&self, state: &KeyState) -> Option<Time> {
        // Under last write wins there are no siblings. A preloaded key does not know its mode until
        // it is written, but then has a single value, which the client metrics check themselves.
        if state.lww {
            return None;
        }
        let acked = state.acked_writes.iter().chain(&state.lost_write);
        let missed = acked.filter(|write| {
            !write.is_delete
                && write.acked_seq < self.started_seq
                && !state.superseded_dots.covers(write.dot)
                && !self.versions.contains(&write.version)
        });
        let missed_deletes = state.deletes.iter().filter(|delete| {
            delete.acked_seq < self.started_seq && self.returns_deleted_value(&[delete], state)
        });
        missed.map(|write| write.acked_at).chain(missed_deletes.map(|delete| delete.acked_at)).min()
    }

    /// Whether the scan found a sibling that hides the write of `version`. A scan that found
    /// nothing may have found a tombstone. Dots break ties between versions, so a tombstone can
    /// also hide a value of the same version.
    fn shows_higher_sibling(&self, version: Version, state: &KeyState) -> bool {
        match self.versions.first() {
            Some(found) => *found > version,
            None => state.known_writes().any(|write| write.is_delete && write.version >= version),
        }
    }

    /// Whether the read returned a value that one of the `deletes` removed. Clients can assign the
    /// same version to different writes, so a version counts only if all of its writes were
    /// deleted.
    fn returns_deleted_value(&self, deletes: &[&AckedDelete], state: &KeyState) -> bool {
        self.versions.iter().any(|version| {
            let mut writes =
                state.known_writes().filter(|write| write.version == *version).peekable();
            writes.peek().is_some()
                && writes.all(|write| deletes.iter().any(|delete| delete.removes(&write)))
        })
    }
}

impl QuorumChecker {
    /// Checks a get that `copies` replicas answered. It returned `versions`, of which `live_count`
    /// are not tombstones.
    pub(super) fn on_read_completed(
        &mut self,
        op_id: OpId,
        versions: &[Version],
        live_count: u32,
        copies: u32,
    ) {
        let Some(pending) = self.pending.remove(&op_id) else { return };
        let read = KeyRead {
            key: &pending.key,
            versions,
            has_value: live_count > 0,
            is_scan: false,
            // The client is owed the guarantee of the quorum size that it requested, even if the
            // coordinator waited for fewer replicas.
            quorum: copies.max(pending.required_copies()),
            local_replicas: pending.local_replicas.as_ref(),
            started_seq: pending.started_seq,
        };
        self.check_read(&read);
        let missed_at = self.keys.get(read.key).and_then(|state| read.missed_sibling_at(state));
        self.missed_sibling = missed_at.map(|acked_at| MissedSibling {
            client: op_id.client,
            op: op_id.op,
            acked_at,
        });
    }

    pub(super) fn on_scan_completed(&mut self, scan: PendingScan, rows: &ScanRows) {
        let states = self.keys.iter_in_text_order(rows.from.text());
        let keys: Vec<Key> = states
            .map(|state| state.key.clone())
            .take_while(|key| rows.covers(scan.limit, key))
            .collect();
        for key in &keys {
            let found = rows.get(key).map(|item| item.version);
            self.check_read(&KeyRead {
                key,
                versions: found.as_slice(),
                has_value: found.is_some(),
                is_scan: true,
                quorum: scan.read_quorum,
                local_replicas: None,
                started_seq: scan.started_seq,
            });
        }
    }

    fn check_read(&mut self, read: &KeyRead<'_>) {
        self.check_last_write(read);
        self.check_deletes(read);
    }

    fn check_last_write(&mut self, read: &KeyRead<'_>) {
        let Some(state) = self.keys.get(read.key) else { return };
        let Some(last) = &state.last_write else { return };
        if state.pending_writes > 0 || !read.meets(&last.quorum, last.acked_seq, state) {
            return;
        }
        // A key that never had a value is absent whether or not the read met its delete.
        if state.applied_values == VersionVector::default() {
            return;
        }
        let is_observed = read.observes(last);
        // A scan returns only a key's highest sibling. If that is another write, the result does
        // not show whether the scan saw the last write, so it is not checked.
        let shows_one_sibling = read.is_scan && !state.lww;
        if !is_observed && shows_one_sibling && read.shows_higher_sibling(last.version, state) {
            return;
        }
        self.coverage.checked_reads += 1;
        self.coverage.local_quorum_reads += u64::from(read.local_replicas.is_some());
        if !is_observed {
            self.coverage.stale_reads += 1;
            let message = format!(
                "a read of {} from {} of {} replicas missed the latest write, which was \
                 acknowledged by {}",
                read.key.text(),
                read.quorum,
                read.local_replicas.unwrap_or(&state.replicas).len(),
                last.quorum.acked()
            );
            self.report_violation(QuorumInvariant::ReadsLatestWrite, self.last_seq, message);
        }
    }

    fn check_deletes(&mut self, read: &KeyRead<'_>) {
        let Some(state) = self.keys.get(read.key) else { return };
        let is_met = |delete: &&AckedDelete| read.meets(&delete.quorum, delete.acked_seq, state);
        let deletes: Vec<&AckedDelete> = state.deletes.iter().filter(is_met).collect();
        if deletes.is_empty() {
            return;
        }
        self.coverage.reads_after_delete += 1;
        if read.returns_deleted_value(&deletes, state) {
            let message = format!("a read of {} returned a deleted value", read.key.text());
            self.report_violation(QuorumInvariant::NoResurrection, self.last_seq, message);
        }
    }
}
