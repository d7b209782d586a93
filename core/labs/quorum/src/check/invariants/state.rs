//! The checker's model of keys and pending operations.
//!
//! To decide whether a read is stale or a write is lost, the checker must know what the store has
//! promised and what it really holds. A `KeyState` records both for one key. `records_by_node` and
//! `hints` mirror the disks, while `acked_writes`, `last_write` and `deletes` list the promises.
//! The modules `operations` and `disks` update this state from trace events, and `reads` consults
//! it.
//!
//! A write need not stay on disk itself, because a later write may replace it. `WriteRef::is_in`
//! therefore accepts a legitimate successor as a copy of the write. For example, A writes "milk",
//! and B reads it and writes "eggs". A disk with only "eggs" still counts as holding A's write. If
//! B had not read "milk", the two values would be siblings, and that disk would lack A's write.
//!
//! A causal context alone is no proof of a successor, since a faulty node could drop a value and
//! keep its dot. The checker keeps its own list of the dots that writers have replaced,
//! `superseded_dots`.
//!
//! `shardlab_runtime` defines *ledger*, and the [crate documentation](crate) defines the other
//! terms.

use super::overlap::WriteQuorum;
use crate::system::record::{Cells, PRELOAD_ACTOR, is_tombstone, newest};
use crate::system::replication::{ConsistencyLevel, Dot, Sibling, VersionVector};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_runtime::metric::ledger::SiblingStatus;
use shardlab_storage::{Key, Keyed, Value, Version};

/// A key's last acknowledged write, if no other write was concurrent with it or has been applied
/// since.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct LastWrite {
    pub(super) version: Version,
    pub(super) dot: Dot,
    pub(super) quorum: WriteQuorum,
    pub(super) is_delete: bool,
    /// The trace event of the acknowledgement.
    pub(super) acked_seq: u32,
}

/// A write that a coordinator has applied or the scenario has loaded, acknowledged or not.
#[derive(Clone, Copy, Debug)]
pub(super) struct KnownWrite {
    pub(super) version: Version,
    pub(super) dot: Dot,
    pub(super) is_delete: bool,
    pub(super) applied_at: Time,
}

/// An acknowledged delete. `quorum` counts the copies of its tombstone.
#[derive(Clone, Debug)]
pub(super) struct AckedDelete {
    pub(super) version: Version,
    pub(super) dot: Dot,
    /// The delete's causal context; `None` under last write wins.
    pub(super) replaces: Option<VersionVector>,
    /// The highest version that had been acknowledged when the delete began. Clock skew can put it
    /// above `version`, but the client was told that this value is deleted all the same.
    pub(super) max_acked_at_start: Version,
    /// The values that had been applied before the acknowledgement. Only these can be resurrected,
    /// because a value that is applied later appears for the first time.
    pub(super) earlier_values: VersionVector,
    pub(super) quorum: WriteQuorum,
    pub(super) acked_at: Time,
    /// The trace event of the acknowledgement.
    pub(super) acked_seq: u32,
}

impl AckedDelete {
    /// Whether `write` is a value that this delete removed, or an older one that it replaced.
    pub(super) fn removes(&self, write: &KnownWrite) -> bool {
        let is_superseded = match &self.replaces {
            Some(context) => write.dot.actor == self.dot.actor || context.covers(write.dot),
            None => write.version < self.version || write.version == self.max_acked_at_start,
        };
        is_superseded && !write.is_delete && self.earlier_values.covers(write.dot)
    }
}

/// An acknowledged write that no acknowledged write has superseded.
#[derive(Clone, Debug)]
pub(super) struct AckedWrite {
    pub(super) version: Version,
    pub(super) dot: Dot,
    /// Last write wins: any greater version supersedes this write.
    pub(super) lww: bool,
    pub(super) is_delete: bool,
    /// The number of copies that the coordinator reported as stored: replicas plus hints.
    pub(super) copies: u32,
    pub(super) acked_at: Time,
    /// The trace event of the acknowledgement.
    pub(super) acked_seq: u32,
    /// Nodes that lost the write and have not recovered it.
    pub(super) lost_on: Vec<NodeId>,
}

/// One coordinator's application of a write. A write that the client retries may have several.
#[derive(Clone, Debug)]
pub(super) struct WriteAttempt {
    pub(super) dot: Dot,
    /// The superseded writes; `None` under last write wins.
    pub(super) replaces: Option<VersionVector>,
    pub(super) is_delete: bool,
}

/// The record of a key on the disk of `holder`.
#[derive(Clone, Debug)]
pub(super) struct StoredRecord {
    pub(super) holder: NodeId,
    pub(super) cells: Rc<Cells>,
}

/// The causal context with which the write `dot` was first applied.
#[derive(Clone, Debug)]
pub(super) struct FirstAttempt {
    pub(super) dot: Dot,
    pub(super) context: VersionVector,
}

/// A hint on the disk of `holder`.
#[derive(Clone, Debug)]
pub(super) struct StoredHint {
    pub(super) holder: NodeId,
    /// Unique among the holder's hints.
    pub(super) id: u64,
    pub(super) cells: Rc<Cells>,
}

/// Everything that the checker knows about one key.
#[derive(Clone, Debug)]
pub(super) struct KeyState {
    pub(super) key: Key,
    pub(super) replicas: Rc<[NodeId]>,
    /// The durable records, at most one per node.
    pub(super) records_by_node: Vec<StoredRecord>,
    /// Running nodes whose entry in `records_by_node` is corrupt on disk, but intact in memory.
    pub(super) corrupt_on: Vec<NodeId>,
    pub(super) hints: Vec<StoredHint>,
    /// The writes that must stay on some disk.
    pub(super) acked_writes: Vec<AckedWrite>,
    /// The number of writes for which a client is still waiting.
    pub(super) pending_writes: u32,
    /// The number of writes that have ever begun. The counter may wrap.
    pub(super) writes_started: u32,
    /// The write that reads must return if their quorums intersect its own.
    pub(super) last_write: Option<LastWrite>,
    /// The deletes whose values must not come back.
    pub(super) deletes: Vec<AckedDelete>,
    /// The number of `acked_writes` that `MAX_TRACKED_WRITES` has displaced.
    pub(super) untracked_writes: u64,
    /// The number of displaced `deletes` that were the only ones to remove some known value.
    pub(super) untracked_deletes: u64,
    /// The latest `MAX_TRACKED_WRITES` writes, oldest first, except those that `pruning` removed.
    pub(super) recent_writes: Vec<KnownWrite>,
    /// The dots of all values that were ever applied.
    pub(super) applied_values: VersionVector,
    pub(super) max_acked_version: Version,
    /// An acknowledged value that was found on no disk, until the key is written again.
    pub(super) lost_write: Option<AckedWrite>,
    /// An acknowledged delete that was found on no disk. Its loss matters only while an older value
    /// remains.
    pub(super) lost_delete: Option<AckedWrite>,
    /// The last result of `sibling_status` that was passed on to the ledger.
    pub(super) reported_sibling_status: SiblingStatus,
    /// Whether conflicts on this key are resolved by last write wins instead of kept as siblings.
    pub(super) lww: bool,
    /// Union of the writers' causal contexts: every dot that was legitimately superseded.
    pub(super) superseded_dots: VersionVector,
    /// The causal context of the first attempt, for the latest `MAX_TRACKED_WRITES` writes. A retry
    /// must not supersede more.
    pub(super) first_attempt_contexts: Vec<FirstAttempt>,
    /// Distinguishes duplicates of acknowledged writes from new writes.
    pub(super) acked_dots: VersionVector,
    /// Union of the causal contexts of purged (garbage-collected) tombstones.
    pub(super) purged_dots: VersionVector,
    pub(super) max_purged_version: Version,
    /// When the replicas began to disagree; `None` while they agree.
    pub(super) divergent_since: Option<Time>,
}

impl Keyed for KeyState {
    fn key(&self) -> &Key {
        &self.key
    }
}

/// A read or write that a client has invoked, and has neither completed nor abandoned.
#[derive(Clone, Debug)]
pub(super) struct PendingOp {
    pub(super) key: Key,
    /// `None` for a read.
    pub(super) write_version: Option<Version>,
    /// Quorum size that the client requested.
    pub(super) requested_quorum: u32,
    /// Whether hints count toward the quorum.
    pub(super) counts_hints: bool,
    /// For a write, whether no other write of the key was pending at invocation.
    pub(super) uncontended: bool,
    /// The key's `writes_started` at invocation. A later change reveals a concurrent write.
    pub(super) writes_at_start: u32,
    /// The trace event of the invocation.
    pub(super) started_seq: u32,
    /// The key's `max_acked_version` at invocation.
    pub(super) max_acked_at_start: Version,
    /// For an uncontended write, the highest version on any replica at invocation. Its writer had
    /// finished by then, although it may have given up without an acknowledgement.
    pub(super) max_stored_at_start: Option<Version>,
    pub(super) attempts: Vec<WriteAttempt>,
    /// For `LOCAL_QUORUM`, the replicas whose responses counted.
    pub(super) local_replicas: Option<Rc<[NodeId]>>,
    /// Nodes that lost the write before it was acknowledged.
    pub(super) lost_on: Vec<NodeId>,
}

impl PendingOp {
    pub(super) fn is_delete(&self) -> bool {
        self.attempts.iter().any(|attempt| attempt.is_delete)
    }

    /// The requested quorum size; for `LOCAL_QUORUM`, a majority of the local replicas.
    pub(super) fn required_copies(&self) -> u32 {
        let local_replicas = self.local_replicas.as_ref();
        local_replicas.map_or(self.requested_quorum, |local_replicas| {
            // The first argument, the total number of replicas, does not affect this level.
            ConsistencyLevel::LocalQuorum
                .required_responses(local_replicas.len(), local_replicas.len()) as u32
        })
    }
}

/// Bounds each per-key list of writes, so that the work per event does not grow with the length of
/// the run. The verdicts count the obligations that the checker has dropped as a result.
pub(super) const MAX_TRACKED_WRITES: usize = 64;

/// Replicas that disagree for less than this are merely waiting for a write to arrive.
pub(super) const MAX_REPLICATION_LAG: Duration = Duration::millis(100);

/// Appends `entry`, and removes and returns the oldest one if the list was full.
pub(super) fn push_bounded<T>(list: &mut Vec<T>, entry: T) -> Option<T> {
    let displaced = (list.len() == MAX_TRACKED_WRITES).then(|| list.remove(0));
    list.push(entry);
    displaced
}

impl KeyState {
    pub(super) fn new(key: &Key) -> Self {
        Self {
            key: key.clone(),
            replicas: Rc::from([]),
            records_by_node: Vec::new(),
            corrupt_on: Vec::new(),
            hints: Vec::new(),
            acked_writes: Vec::new(),
            pending_writes: 0,
            writes_started: 0,
            last_write: None,
            deletes: Vec::new(),
            untracked_writes: 0,
            untracked_deletes: 0,
            recent_writes: Vec::new(),
            applied_values: VersionVector::default(),
            max_acked_version: Version(0),
            lost_write: None,
            lost_delete: None,
            reported_sibling_status: SiblingStatus::default(),
            lww: false,
            superseded_dots: VersionVector::default(),
            first_attempt_contexts: Vec::new(),
            acked_dots: VersionVector::default(),
            purged_dots: VersionVector::default(),
            max_purged_version: Version(0),
            divergent_since: None,
        }
    }

    pub(super) fn cells_on(&self, node: NodeId) -> Option<&Rc<Cells>> {
        let record = self.records_by_node.iter().find(|record| record.holder == node)?;
        Some(&record.cells)
    }

    /// The contents of the key's record on each disk that has one.
    pub(super) fn stored_cells(&self) -> impl Iterator<Item = &Cells> {
        self.records_by_node.iter().map(|record| &*record.cells)
    }

    pub(super) fn remove_record(&mut self, holder: NodeId) {
        self.records_by_node.retain(|record| record.holder != holder);
    }

    pub(super) fn remove_hint(&mut self, holder: NodeId, id: u64) {
        self.hints.retain(|hint| hint.holder != holder || hint.id != id);
    }

    pub(super) fn max_stored_version(&self) -> Option<Version> {
        let newest_cells = self.stored_cells().filter_map(newest);
        newest_cells.map(|cell| cell.version).max()
    }

    /// Distinct nodes with a record or hint that satisfies `predicate`.
    pub(super) fn nodes_holding(&self, predicate: impl Fn(&Cells) -> bool) -> Vec<NodeId> {
        let records = self.records_by_node.iter();
        let stored = records.filter(|record| predicate(&record.cells)).map(|record| record.holder);
        let hinted =
            self.hints.iter().filter(|hint| predicate(&hint.cells)).map(|hint| hint.holder);
        let mut nodes: Vec<NodeId> = stored.chain(hinted).collect();
        nodes.sort();
        nodes.dedup();
        nodes
    }

    /// Removes `node`, which now stores `cells`, from `lost_on` of every write found in `cells`.
    pub(super) fn mark_restored(&mut self, node: NodeId, cells: &Cells) {
        let superseded = &self.superseded_dots;
        for acked in &mut self.acked_writes {
            if has_acked_write(cells, acked, superseded) {
                acked.lost_on.retain(|lost| *lost != node);
            }
        }
    }

    /// Treats a value that was loaded before the run started as acknowledged by all replicas.
    pub(super) fn register_preloaded(&mut self, replicas: &Rc<[NodeId]>, cells: &Cells) {
        let [Sibling { dot, value: cell }] = cells.values() else { return };
        if dot.actor != PRELOAD_ACTOR || is_tombstone(cells) {
            return;
        }
        let (version, dot, copies) = (cell.version, *dot, replicas.len() as u32);
        self.acked_writes.push(AckedWrite {
            version,
            dot,
            lww: false,
            is_delete: false,
            copies,
            acked_at: Time::ZERO,
            acked_seq: 0,
            lost_on: Vec::new(),
        });
        self.remember(KnownWrite { version, dot, is_delete: false, applied_at: Time::ZERO });
    }

    /// Notes that a write has been applied. A retry keeps the time of the first attempt.
    pub(super) fn remember(&mut self, write: KnownWrite) {
        if !write.is_delete {
            self.applied_values.observe(write.dot);
        }
        if self.recent_writes.iter().all(|known| known.dot != write.dot) {
            push_bounded(&mut self.recent_writes, write);
        }
    }

    /// Adds `delete` to those whose values must not come back.
    pub(super) fn track_delete(&mut self, delete: AckedDelete) {
        let Some(displaced) = push_bounded(&mut self.deletes, delete) else { return };
        let was_needed = self.known_writes().any(|write| {
            displaced.removes(&write) && !self.deletes.iter().any(|later| later.removes(&write))
        });
        self.untracked_deletes += u64::from(was_needed);
    }

    /// The recent writes, followed by all that the replicas store, however old.
    pub(super) fn known_writes(&self) -> impl Iterator<Item = KnownWrite> {
        let stored = self.stored_cells().flat_map(Cells::values);
        let stored = stored.map(|Sibling { dot, value: cell }| KnownWrite {
            version: cell.version,
            dot: *dot,
            is_delete: cell.value == Value::Tombstone,
            applied_at: Time::ZERO,
        });
        self.recent_writes.iter().copied().chain(stored)
    }

    /// Whether corruption has destroyed every stored copy of a write that a running node may still
    /// serve.
    pub(super) fn is_only_in_memory(&self, acked: &AckedWrite) -> bool {
        let contains_write = |cells: &Cells| has_acked_write(cells, acked, &self.superseded_dots);
        let mut intact =
            self.records_by_node.iter().filter(|record| !self.corrupt_on.contains(&record.holder));
        !self.corrupt_on.is_empty()
            && !intact.any(|record| contains_write(&record.cells))
            && !self.hints.iter().any(|hint| contains_write(&hint.cells))
    }

    /// Whether an acknowledged value is on no disk, or the loss of a delete exposes an older value.
    fn has_lost_write(&self) -> bool {
        let is_still_lost = |lost: &AckedWrite| !is_on_any_disk(self, lost);
        let leaves_older_value = |delete: &AckedWrite| {
            let mut stored = self.stored_cells().filter_map(newest);
            stored.any(|cell| cell.value != Value::Tombstone && cell.version < delete.version)
        };
        let has_lost_value = self.lost_write.as_ref().is_some_and(is_still_lost);
        let has_lost_delete = self
            .lost_delete
            .as_ref()
            .is_some_and(|delete| is_still_lost(delete) && leaves_older_value(delete));
        let mut values = self.acked_writes.iter().filter(|acked| !acked.is_delete);
        has_lost_value || has_lost_delete || values.any(|acked| self.is_only_in_memory(acked))
    }

    /// Looks for acknowledged writes that are lost or under-replicated. The ledger compares only
    /// the highest versions, so it would overlook a missing sibling with a lower version.
    pub(super) fn sibling_status(&self) -> SiblingStatus {
        if self.has_lost_write() {
            return SiblingStatus::Lost;
        }
        let is_missing_behind_higher_version = |acked: &AckedWrite| {
            self.stored_cells().any(|cells| {
                newest(cells).is_some_and(|cell| cell.version > acked.version)
                    && !has_acked_write(cells, acked, &self.superseded_dots)
            })
        };
        let mut values = self.acked_writes.iter().filter(|acked| !acked.is_delete);
        if values.any(is_missing_behind_higher_version) {
            SiblingStatus::UnderReplicated
        } else {
            SiblingStatus::Replicated
        }
    }

    /// Whether all replicas hold the same values.
    pub(super) fn is_converged(&self) -> bool {
        // A purged tombstone is equivalent to a present one.
        let live_values = |node: &NodeId| {
            let cells = self.cells_on(*node)?;
            (!is_tombstone(cells)).then(|| cells.values())
        };
        let mut replicas = self.replicas.iter().map(live_values);
        let first = replicas.next();
        replicas.all(|values| Some(values) == first)
    }
}

/// The facts about a write by which it can be recognized in a key's cells.
#[derive(Clone, Copy)]
pub(super) struct WriteRef {
    pub(super) dot: Dot,
    pub(super) version: Version,
    /// Whether the store resolves conflicts by last write wins.
    pub(super) lww: bool,
}

impl WriteRef {
    /// Whether `cells` holds the write or a successor: a greater version under last write wins,
    /// otherwise a write that observed it. If the context of `cells` covers the dot but
    /// `superseded` (`KeyState::superseded_dots`) does not, no writer replaced the write, so it was
    /// lost.
    pub(super) fn is_in(self, cells: &Cells, superseded: &VersionVector) -> bool {
        if self.lww {
            return newest(cells).is_some_and(|cell| cell.version >= self.version);
        }
        cells.contains(self.dot)
            || (cells.context().covers(self.dot) && superseded.covers(self.dot))
    }
}

/// Whether `cells` holds `acked` or a successor, as `WriteRef::is_in` defines it.
pub(super) fn has_acked_write(
    cells: &Cells,
    acked: &AckedWrite,
    superseded: &VersionVector,
) -> bool {
    WriteRef { dot: acked.dot, version: acked.version, lww: acked.lww }.is_in(cells, superseded)
}

/// Adds the nodes in `before` but not in `after` to `lost` and returns their number.
pub(super) fn record_losses(lost: &mut Vec<NodeId>, before: &[NodeId], after: &[NodeId]) -> u64 {
    let newly_lost: Vec<NodeId> =
        before.iter().copied().filter(|node| !after.contains(node)).collect();
    lost.retain(|node| !newly_lost.contains(node));
    lost.extend(&newly_lost);
    newly_lost.len() as u64
}

pub(super) fn is_on_any_disk(state: &KeyState, acked: &AckedWrite) -> bool {
    let contains_write = |cells: &Cells| has_acked_write(cells, acked, &state.superseded_dots);
    let stored = state.stored_cells().any(contains_write);
    stored || state.hints.iter().any(|hint| contains_write(&hint.cells))
}
