//! Decides whether read and write quorums must intersect, allowing for lost copies.
//!
//! A read of R replicas must see a write that W of the N replicas acknowledged if R + W > N. That
//! argument assumes that the W replicas still have the write. A replica that loses its copy without
//! noticing goes on answering reads, so it lowers the effective W. For example, with N = 3 and R =
//! W = 2, one such loss lets a correct read miss the write.
//!
//! A replica that knows of its loss, as after a wipe, rebuilds its data before it serves reads. It
//! therefore still counts toward W, as long as one acknowledged copy is left to rebuild from.
//!
//! The [crate documentation](crate) defines the terms.

use super::state::StoredRecord;
use crate::system::replication::Dot;
use crate::system::replication::level::quorums_intersect;
use alloc::rc::Rc;
use shardlab_base::NodeId;

/// The copies of an acknowledged write: overall and, for `LOCAL_QUORUM`, in one geographic region.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct WriteQuorum {
    overall: CopyCount,
    local: Option<LocalCopies>,
}

/// The replicas in the coordinator's region, and the copies among them.
#[derive(Clone, Debug, PartialEq, Eq)]
struct LocalCopies {
    replicas: Rc<[NodeId]>,
    count: CopyCount,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct CopyCount {
    /// Acknowledged copies, minus those that a replica lost without noticing.
    acked: u32,
    /// Detected losses. A wiped replica rebuilds before serving reads, so it still counts unless
    /// every copy was wiped.
    wiped: u32,
}

impl CopyCount {
    fn new(acked: u32) -> Self {
        Self { acked, wiped: 0 }
    }

    /// The effective W in the condition R + W > N.
    fn guaranteed(self) -> u32 {
        if self.wiped < self.acked { self.acked } else { 0 }
    }

    fn record_loss(&mut self, count: u32, detected: bool) {
        if detected {
            self.wiped = self.wiped.saturating_add(count);
        } else {
            self.acked = self.acked.saturating_sub(count);
        }
    }
}

/// Number of disks that hold a write: overall and within the region of its local quorum.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct DiskCounts {
    pub(super) overall: u32,
    local: u32,
}

impl WriteQuorum {
    /// `acked` counts the acknowledged copies.
    pub(super) fn new(acked: u32) -> Self {
        Self { overall: CopyCount::new(acked), local: None }
    }

    /// Marks a write at `LOCAL_QUORUM`, with `acked` copies among the `replicas` of its region.
    pub(super) fn with_local(self, replicas: Rc<[NodeId]>, acked: u32) -> Self {
        Self { local: Some(LocalCopies { replicas, count: CopyCount::new(acked) }), ..self }
    }

    pub(super) fn acked(&self) -> u32 {
        self.overall.acked
    }

    /// Counts the disks that hold the write `dot` or a later write that supersedes it.
    pub(super) fn count_on_disks(&self, records: &[StoredRecord], dot: Dot) -> DiskCounts {
        let covering = || records.iter().filter(|record| record.cells.context().covers(dot));
        let local = self.local.as_ref().map_or(0, |local| {
            covering().filter(|record| local.replicas.contains(&record.holder)).count() as u32
        });
        DiskCounts { overall: covering().count() as u32, local }
    }

    /// Forgets earlier wipes. Call this when every replica holds the write again.
    pub(super) fn record_full_replication(&mut self) {
        self.overall.wiped = 0;
        if let Some(local) = &mut self.local {
            local.count.wiped = 0;
        }
    }

    /// Records the copies lost between two counts. A loss is `detected` if the replica knows of it,
    /// as after a wipe.
    pub(super) fn record_loss(&mut self, before: DiskCounts, after: DiskCounts, detected: bool) {
        self.overall.record_loss(before.overall.saturating_sub(after.overall), detected);
        if let Some(local) = &mut self.local {
            local.count.record_loss(before.local.saturating_sub(after.local), detected);
        }
    }

    /// Whether R + W > N holds over all replicas, or within a region that both operations used.
    pub(super) fn intersects_read(
        &self,
        read_quorum: u32,
        read_region_replicas: Option<&Rc<[NodeId]>>,
        replica_count: usize,
    ) -> bool {
        let read_quorum = read_quorum as usize;
        let intersects_locally = |LocalCopies { replicas, count }: &LocalCopies| {
            read_region_replicas == Some(replicas)
                && quorums_intersect(read_quorum, count.guaranteed() as usize, replicas.len())
        };
        quorums_intersect(read_quorum, self.overall.guaranteed() as usize, replica_count)
            || self.local.as_ref().is_some_and(intersects_locally)
    }
}
