//! A node's persistent state, the writes that change it, and crash recovery. See the [crate's
//! terms](crate#terms).
//!
//! The paper assumes that a disk keeps whatever was written, but a simulated disk can be damaged or
//! erased. The model assumes checksummed records and a separate end-of-log marker written after
//! them. A bad record beyond the marker is a torn write, which was never acknowledged and simply
//! disappears. A bad record before the marker is corruption.
//!
//! Recovery discards the corrupt records and reports whether the node may have lost a promise,
//! which is its vote or an acknowledged entry. Such a node takes a new replica id (see
//! `readmit.rs`). For example, let the log hold entries 1 to 9, of which entry 6 is corrupt.
//! Recovery keeps 1 to 5 and reports a loss. If a snapshot covers entry 6, it drops the covered
//! entries and nothing is lost.

use super::entry::{Entry, Payload, Snapshot};
use super::entry_id::{EntryId, Index, Term};
use super::log::Log;
use super::membership::ReplicaId;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Rng};

/// Simulated size of a hard state or replica id record.
const METADATA_BYTES: u64 = 8;

/// The paper's `currentTerm` and `votedFor`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct HardState {
    pub term: Term,
    pub vote: Option<NodeId>,
}

/// Persistent state. The default is the empty, formatted disk of a founding member of the group.
#[derive(Clone, Debug)]
pub struct Durable<P: Payload> {
    /// `None` on an unformatted disk, which may have replaced one that held data.
    pub replica: Option<ReplicaId>,
    pub hard_state: HardState,
    /// The latest snapshot. The log may still hold some of the entries that it covers.
    pub snapshot: Option<Rc<Snapshot<P>>>,
    pub log: Log<P>,
    pub corruption: Corruption,
}

/// Records that fail their checksum.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Corruption {
    pub hard_state: bool,
    pub snapshot: bool,
    /// Log indexes of the corrupt entries, in ascending order.
    pub entries: Vec<Index>,
}

impl<P: Payload> Default for Durable<P> {
    fn default() -> Self {
        Self {
            replica: Some(ReplicaId::FIRST),
            hard_state: HardState::default(),
            snapshot: None,
            log: Log::default(),
            corruption: Corruption::default(),
        }
    }
}

/// The result of crash recovery.
#[derive(Clone, Debug)]
pub struct Recovered<P: Payload> {
    pub durable: Durable<P>,
    /// Acknowledged data may be missing.
    pub data_lost: bool,
    /// The recovered state differs from what is on disk.
    pub needs_rewrite: bool,
}

impl<P: Payload> Durable<P> {
    /// An unformatted disk.
    #[must_use]
    pub fn blank() -> Self {
        Self { replica: None, ..Self::default() }
    }

    /// Discards corrupt records and reports whether acknowledged data may be lost.
    #[must_use]
    pub fn recover(&self) -> Recovered<P> {
        let mut disk = self.clone();
        let Corruption { hard_state, snapshot, entries } = core::mem::take(&mut disk.corruption);
        // An unformatted disk may have replaced one that held acknowledged data.
        let mut data_lost = disk.replica.is_none();
        let mut needs_rewrite = hard_state || snapshot || !entries.is_empty();
        if hard_state {
            disk.hard_state = HardState::default();
            data_lost = true;
        }
        if snapshot {
            disk.snapshot = None;
            if disk.log.base().index > Index(0) {
                // Entries up to the log's `base` were only in the snapshot; later ones need them.
                disk.log.reset(EntryId::default());
                data_lost = true;
            }
        }
        let snapshot_last =
            disk.snapshot.as_ref().map_or(EntryId::default(), |snapshot| snapshot.last_included);
        // Corrupt entries that the snapshot covers can be compacted away without loss.
        if entries.first().is_some_and(|index| *index <= snapshot_last.index)
            && disk.log.contains(snapshot_last)
        {
            disk.log.compact(snapshot_last.index);
        }
        // A log cannot have holes, so it ends before the first corrupt entry that remains.
        if let Some(first_corrupt) =
            entries.into_iter().find(|index| disk.log.get(*index).is_some())
        {
            // If the snapshot covers that entry, the log contradicts the snapshot or ends before
            // it, since it was not compacted above. The snapshot supersedes such a log.
            data_lost |= first_corrupt > snapshot_last.index;
            disk.log.truncate(first_corrupt.prev());
        }
        if !disk.log.contains(snapshot_last) {
            // The remaining log does not reach the snapshot.
            disk.log.reset(snapshot_last);
            needs_rewrite = true;
        }
        // The log can be ahead of the stored term if a crash lost the hard state write. Clearing
        // the vote is safe, because a vote is sent only after that write is durable.
        let last_term = disk.log.last().term;
        if last_term > disk.hard_state.term {
            disk.hard_state = HardState { term: last_term, vote: None };
            needs_rewrite = true;
        }
        Recovered { durable: disk, data_lost, needs_rewrite }
    }

    #[must_use]
    pub fn bytes(&self) -> u64 {
        let snapshot = self.snapshot.as_ref().map_or(0, |snapshot| snapshot.bytes());
        METADATA_BYTES + snapshot + self.log.bytes()
    }

    /// Whether corruption would cost the node a part of its log at the next restart. A corrupt hard
    /// state does not, and neither does a corrupt entry that the snapshot covers.
    #[must_use]
    pub fn loses_entries_on_recovery(&self) -> bool {
        self.corruption != Corruption::default()
            && self.recover().durable.log.last().index < self.log.last().index
    }

    /// Whether the log or the snapshot includes the entry, ignoring corruption.
    #[must_use]
    pub fn covers(&self, entry_id: EntryId) -> bool {
        self.log.contains(entry_id)
            || self
                .snapshot
                .as_ref()
                .is_some_and(|snapshot| entry_id.index <= snapshot.last_included.index)
    }

    /// Corrupts a uniformly chosen record. Returns false if there is none.
    pub fn corrupt(&mut self, rng: &mut Rng) -> bool {
        let entries = self.log.len() as u64;
        let snapshots = u64::from(self.snapshot.is_some());
        let hard_state_records = u64::from(self.hard_state.term > Term(0));
        let records = entries + snapshots + hard_state_records;
        if records == 0 {
            return false;
        }
        match rng.below(records) {
            record if record < entries => {
                let index = Index(self.log.base().index.0 + 1 + record);
                if let Err(position) = self.corruption.entries.binary_search(&index) {
                    self.corruption.entries.insert(position, index);
                }
            }
            record if record < entries + snapshots => self.corruption.snapshot = true,
            _ => self.corruption.hard_state = true,
        }
        true
    }
}

/// An update of a node's [`Durable`] state. A write that carries `Some` hard state stores that too.
#[derive(Clone, Debug)]
pub enum Write<P: Payload> {
    HardState(HardState),
    /// Replaces the entries after `prev`.
    Append {
        hard_state: Option<HardState>,
        /// Checked on apply, so that a lost earlier write cannot splice two different logs.
        prev: EntryId,
        entries: Rc<[Entry<P>]>,
    },
    /// Installs a snapshot from the leader.
    Install(Option<HardState>, Rc<Snapshot<P>>),
    /// Stores a local snapshot and discards the entries up to the index, which may be lower than
    /// the snapshot's so that slow followers can still be served from the log.
    Compact(Rc<Snapshot<P>>, Index),
    /// Replaces everything with the recovered state.
    Reset(Rc<Durable<P>>),
    /// Stores the id that a running node has taken on learning that it lost data.
    SetReplicaId(ReplicaId),
    /// The writes of one step, in order.
    Batch(Vec<Self>),
}

impl<P: Payload> Write<P> {
    #[must_use]
    pub fn bytes(&self) -> u64 {
        match self {
            Self::HardState(_) | Self::SetReplicaId(_) => METADATA_BYTES,
            Self::Append { entries, .. } => {
                METADATA_BYTES + entries.iter().map(Entry::bytes).sum::<u64>()
            }
            Self::Install(_, snapshot) | Self::Compact(snapshot, _) => {
                METADATA_BYTES + snapshot.bytes()
            }
            // The snapshot is not rewritten.
            Self::Reset(disk) => METADATA_BYTES + disk.log.bytes(),
            Self::Batch(writes) => writes.iter().map(Self::bytes).sum(),
        }
    }

    /// First log index whose contents this write may change. Compaction changes none.
    #[must_use]
    pub fn first_modified_index(&self) -> Option<Index> {
        match self {
            Self::Append { prev, .. } => Some(prev.index.next()),
            Self::Install(..) | Self::Reset(_) => Some(Index(0)),
            Self::HardState(_) | Self::SetReplicaId(_) | Self::Compact(..) => None,
            Self::Batch(writes) => writes.iter().filter_map(Self::first_modified_index).min(),
        }
    }

    /// Changes the disk. Overwriting a record also clears its corruption.
    pub fn apply(self, durable: &mut Durable<P>) {
        match self {
            Self::HardState(hard_state) => durable.set_hard_state(Some(hard_state)),
            Self::Append { hard_state, prev, entries } => {
                durable.set_hard_state(hard_state);
                // A crash may keep this write but lose the earlier one that held `prev`. Writes are
                // acknowledged in order, so this one was never acknowledged and can be dropped.
                if durable.log.contains(prev) {
                    durable.log.truncate(prev.index);
                    durable.log.append(&entries);
                    durable.corruption.entries.retain(|index| *index <= prev.index);
                }
            }
            Self::Install(hard_state, snapshot) => {
                durable.set_hard_state(hard_state);
                if durable.log.contains(snapshot.last_included) {
                    durable.compact(snapshot.last_included.index);
                } else {
                    durable.log.reset(snapshot.last_included);
                    durable.corruption.entries.clear();
                }
                durable.corruption.snapshot = false;
                durable.snapshot = Some(snapshot);
            }
            Self::Compact(snapshot, upto) => {
                durable.compact(upto);
                durable.corruption.snapshot = false;
                durable.snapshot = Some(snapshot);
            }
            Self::Reset(disk) => *durable = Rc::unwrap_or_clone(disk),
            Self::SetReplicaId(replica) => durable.replica = Some(replica),
            Self::Batch(writes) => {
                for write in writes {
                    write.apply(durable);
                }
            }
        }
    }

    /// The part that survives a power failure mid-write. Appends and batches keep a prefix; other
    /// writes are atomic.
    pub fn tear(self, rng: &mut Rng) -> Option<Self> {
        match self {
            Self::Append { hard_state, prev, entries } => {
                let surviving = rng.below(entries.len() as u64) as usize;
                let entries = entries[..surviving].into();
                (surviving > 0).then_some(Self::Append { hard_state, prev, entries })
            }
            Self::Batch(writes) => {
                let surviving = rng.below(writes.len().max(1) as u64) as usize;
                let mut writes = writes.into_iter();
                let mut prefix: Vec<Self> = writes.by_ref().take(surviving).collect();
                // The write that was interrupted may itself survive in part.
                prefix.extend(writes.next().and_then(|write| write.tear(rng)));
                (!prefix.is_empty()).then_some(Self::Batch(prefix))
            }
            Self::HardState(_)
            | Self::Install(..)
            | Self::Compact(..)
            | Self::Reset(_)
            | Self::SetReplicaId(_) => None,
        }
    }
}

impl<P: Payload> Durable<P> {
    fn set_hard_state(&mut self, hard_state: Option<HardState>) {
        if let Some(hard_state) = hard_state {
            self.hard_state = hard_state;
            self.corruption.hard_state = false;
        }
    }

    fn compact(&mut self, upto: Index) {
        self.log.compact(upto);
        let base = self.log.base().index;
        self.corruption.entries.retain(|index| *index > base);
    }
}
