//! Persistent state, writes and crash recovery.
//!
//! The model assumes checksummed records and a separate end-of-log marker written after them. That
//! distinguishes corruption, which may lose acknowledged data, from a torn write, which was never
//! acknowledged.
//!
//! A node that lost its vote or possibly acknowledged entries must not count toward a quorum. It
//! restarts under a new `ReplicaId` and rejoins as a learner (see `readmit`). Corrupt entries
//! covered by a snapshot are not a loss.

use super::entry::{Entry, Payload, Snapshot};
use super::entry_id::{EntryId, Index, Term};
use super::log::Log;
use super::membership::ReplicaId;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Rng};

/// The paper's `currentTerm` and `votedFor`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Hard {
    pub term: Term,
    pub vote: Option<NodeId>,
}

/// Persistent state. The default is a disk formatted for an initial member.
#[derive(Clone, Debug)]
pub struct Durable<P: Payload> {
    /// `None` on an unformatted disk.
    pub replica: Option<ReplicaId>,
    pub hard: Hard,
    pub snapshot: Option<Rc<Snapshot<P>>>,
    pub log: Log<P>,
    pub damage: Damage,
}

/// Records that fail their checksum.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Damage {
    pub hard: bool,
    pub snapshot: bool,
    /// Sorted.
    pub entries: Vec<Index>,
}

impl<P: Payload> Default for Durable<P> {
    fn default() -> Self {
        Self {
            replica: Some(ReplicaId::FIRST),
            hard: Hard::default(),
            snapshot: None,
            log: Log::default(),
            damage: Damage::default(),
        }
    }
}

/// The result of crash recovery.
#[derive(Clone, Debug)]
pub struct Recovered<P: Payload> {
    pub durable: Durable<P>,
    /// Acknowledged data may be missing.
    pub lost: bool,
    /// The recovered state differs from what is on disk.
    pub changed: bool,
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
        let Damage { hard, snapshot, entries } = core::mem::take(&mut disk.damage);
        let mut lost = disk.replica.is_none();
        let mut changed = hard || snapshot || !entries.is_empty();
        if hard {
            disk.hard = Hard::default();
            lost = true;
        }
        if snapshot {
            disk.snapshot = None;
            if disk.log.base().index > Index(0) {
                // The compacted prefix is gone, so the remaining entries are unusable.
                disk.log.restart(EntryId::default());
                lost = true;
            }
        }
        let covered = disk.snapshot.as_ref().map_or(EntryId::default(), |kept| kept.mark);
        if entries.first().is_some_and(|at| *at <= covered.index) && disk.log.holds(covered) {
            disk.log.compact(covered.index);
        }
        if let Some(at) = entries.into_iter().find(|at| disk.log.get(*at).is_some()) {
            lost |= at > covered.index;
            disk.log.truncate(at.before());
        }
        if !disk.log.holds(covered) {
            // The remaining log does not reach the snapshot.
            disk.log.restart(covered);
            changed = true;
        }
        // A vote in this term may have been lost in the crash, but then it was never sent.
        let last = disk.log.last().term;
        if last > disk.hard.term {
            disk.hard = Hard { term: last, vote: None };
            changed = true;
        }
        Recovered { durable: disk, lost, changed }
    }

    #[must_use]
    pub fn bytes(&self) -> u64 {
        let snapshot = self.snapshot.as_ref().map_or(0, |kept| kept.bytes());
        8 + snapshot + self.log.bytes()
    }

    /// Whether the log or the snapshot includes the entry, ignoring corruption.
    #[must_use]
    pub fn keeps(&self, mark: EntryId) -> bool {
        self.log.holds(mark)
            || self.snapshot.as_ref().is_some_and(|kept| mark.index <= kept.mark.index)
    }

    /// Corrupts a uniformly chosen record. Returns false if there is none.
    pub fn damage(&mut self, rng: &mut Rng) -> bool {
        let entries = self.log.len() as u64;
        let snapshots = u64::from(self.snapshot.is_some());
        let hard = u64::from(self.hard.term > Term(0));
        let records = entries + snapshots + hard;
        if records == 0 {
            return false;
        }
        match rng.below(records) {
            at if at < entries => {
                let place = Index(self.log.base().index.0 + 1 + at);
                if let Err(at) = self.damage.entries.binary_search(&place) {
                    self.damage.entries.insert(at, place);
                }
            }
            at if at < entries + snapshots => self.damage.snapshot = true,
            _ => self.damage.hard = true,
        }
        true
    }
}

#[derive(Clone, Debug)]
pub enum Write<P: Payload> {
    Hard(Hard),
    /// Replaces the entries after `prev`.
    Append {
        hard: Option<Hard>,
        /// Checked on apply, so that a lost earlier write cannot splice two different logs.
        prev: EntryId,
        entries: Rc<[Entry<P>]>,
    },
    /// Installs a snapshot from the leader.
    Install(Option<Hard>, Rc<Snapshot<P>>),
    /// Stores a local snapshot and discards entries up to the index.
    Compact(Rc<Snapshot<P>>, Index),
    /// Replaces everything with the recovered state.
    Reset(Rc<Durable<P>>),
    Rename(ReplicaId),
    All(Vec<Self>),
}

impl<P: Payload> Write<P> {
    #[must_use]
    pub fn bytes(&self) -> u64 {
        match self {
            Self::Hard(_) | Self::Rename(_) => 8,
            Self::Append { entries, .. } => 8 + entries.iter().map(Entry::bytes).sum::<u64>(),
            Self::Install(_, snapshot) | Self::Compact(snapshot, _) => 8 + snapshot.bytes(),
            // The snapshot is not rewritten.
            Self::Reset(disk) => 8 + disk.log.bytes(),
            Self::All(writes) => writes.iter().map(Self::bytes).sum(),
        }
    }

    /// First log index whose contents this write may change. Compaction changes none.
    #[must_use]
    pub fn changes_log_from(&self) -> Option<Index> {
        match self {
            Self::Append { prev, .. } => Some(prev.index.next()),
            Self::Install(..) | Self::Reset(_) => Some(Index(0)),
            Self::Hard(_) | Self::Rename(_) | Self::Compact(..) => None,
            Self::All(writes) => writes.iter().filter_map(Self::changes_log_from).min(),
        }
    }

    pub fn settle(self, durable: &mut Durable<P>) {
        match self {
            Self::Hard(hard) => durable.set_hard(Some(hard)),
            Self::Append { hard, prev, entries } => {
                durable.set_hard(hard);
                // A crash may keep this write and lose its predecessor. Neither was acknowledged
                // then.
                if durable.log.holds(prev) {
                    durable.log.truncate(prev.index);
                    durable.log.append(&entries);
                    durable.damage.entries.retain(|at| *at <= prev.index);
                }
            }
            Self::Install(hard, snapshot) => {
                durable.set_hard(hard);
                if durable.log.holds(snapshot.mark) {
                    durable.compact(snapshot.mark.index);
                } else {
                    durable.log.restart(snapshot.mark);
                    durable.damage.entries.clear();
                }
                durable.damage.snapshot = false;
                durable.snapshot = Some(snapshot);
            }
            Self::Compact(snapshot, upto) => {
                durable.compact(upto);
                durable.damage.snapshot = false;
                durable.snapshot = Some(snapshot);
            }
            Self::Reset(disk) => *durable = Rc::unwrap_or_clone(disk),
            Self::Rename(replica) => durable.replica = Some(replica),
            Self::All(writes) => {
                for write in writes {
                    write.settle(durable);
                }
            }
        }
    }

    /// The part that survives a power failure mid-write. Appends and batches keep a prefix; other
    /// writes are atomic.
    pub fn torn(self, rng: &mut Rng) -> Option<Self> {
        match self {
            Self::Append { hard, prev, entries } => {
                let kept = rng.below(entries.len() as u64) as usize;
                let entries = entries[..kept].into();
                (kept > 0).then_some(Self::Append { hard, prev, entries })
            }
            Self::All(writes) => {
                let kept = rng.below(writes.len().max(1) as u64) as usize;
                let mut left: Vec<Self> = writes;
                let next = (kept < left.len()).then(|| left.remove(kept));
                left.truncate(kept);
                left.extend(next.and_then(|write| write.torn(rng)));
                (!left.is_empty()).then_some(Self::All(left))
            }
            Self::Hard(_)
            | Self::Install(..)
            | Self::Compact(..)
            | Self::Reset(_)
            | Self::Rename(_) => None,
        }
    }
}

impl<P: Payload> Durable<P> {
    fn set_hard(&mut self, hard: Option<Hard>) {
        if let Some(hard) = hard {
            self.hard = hard;
            self.damage.hard = false;
        }
    }

    fn compact(&mut self, upto: Index) {
        self.log.compact(upto);
        let base = self.log.base().index;
        self.damage.entries.retain(|at| *at > base);
    }
}
