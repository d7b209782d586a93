//! Per-node simulator state and scheduled events.

use super::Power;
use super::work::Desk;
use crate::clock::Clock;
use crate::disk::{Disk, DiskProfile};
use crate::trace::{Event, Kind, digest, head, sent_digest};
use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use shardlab_base::machine::{Effect, Machine, RequestId, WriteError};
use shardlab_base::{NodeId, Rng, Time};

// The fixed layout puts the node at the same offset in every variant, making `node` branchless.
#[derive(Clone, Debug)]
#[repr(u32)]
pub(super) enum Pending<M: Machine> {
    Arrival { to: NodeId, from: NodeId, sent: u32, left: Time, bytes: u32, message: M::Message },
    Alarm { node: NodeId, life: u32, number: u32, armed: u32, timer: M::Timer },
    Landing { node: NodeId, life: u32 },
    Synced { node: NodeId, life: u32, number: u32 },
    Worked { node: NodeId, number: u32 },
    Order { node: NodeId, id: RequestId, request: Box<M::Request>, cause: u32 },
}

impl<M: Machine> Pending<M> {
    pub(super) fn node(&self) -> NodeId {
        match self {
            Self::Arrival { to, .. } => *to,
            Self::Alarm { node, .. }
            | Self::Landing { node, .. }
            | Self::Synced { node, .. }
            | Self::Worked { node, .. }
            | Self::Order { node, .. } => *node,
        }
    }
}

/// An in-flight write, or a fence if `write` is `None`.
#[derive(Clone, Debug)]
pub(super) struct Held<M: Machine> {
    pub(super) write: Option<M::Write>,
    /// Effects waiting for completion, in reverse order.
    pub(super) rest: Vec<Effect<M>>,
    pub(super) cause: u32,
    pub(super) bytes: u32,
    pub(super) lie: Option<(u32, Time)>,
    /// Decided at submission and reported at completion.
    pub(super) fails: Option<WriteError>,
}

#[derive(Clone, Debug)]
pub(super) struct Slot<M: Machine> {
    pub(super) config: M::Config,
    pub(super) machine: Option<M>,
    pub(super) durable: M::Durable,
    pub(super) power: Power,
    /// Incremented on each crash to invalidate scheduled events.
    pub(super) life: u32,
    pub(super) rng: Rng,
    pub(super) clock: Clock,
    pub(super) disk: Disk,
    pub(super) held: VecDeque<Held<M>>,
    pub(super) unsynced: VecDeque<(u32, M::Write)>,
    pub(super) writes: u32,
    /// Since the last boot.
    pub(super) landed: u32,
    pub(super) loose: bool,
    pub(super) alarms: Vec<(M::Timer, u32)>,
    pub(super) alarm_count: u32,
    pub(super) waiting: Vec<Pending<M>>,
    /// Present only if the node has a CPU cost.
    pub(super) desk: Option<Box<Desk<M>>>,
    /// CPU and disk time multiplier in percent.
    pub(super) slow: u32,
    pub(super) refused: Option<WriteError>,
}

impl<M: Machine> Slot<M> {
    /// Decides whether a new write fails. In-flight writes count against the capacity.
    pub(super) fn fails(&mut self, bytes: u64) -> Option<WriteError> {
        let DiskProfile { size, fails, .. } = self.disk.profile;
        if let Some(size) = size {
            let held: u64 = self.held.iter().map(|held| u64::from(held.bytes)).sum();
            let late: u64 = self.unsynced.iter().map(|(_, write)| M::write_bytes(write)).sum();
            let used = M::disk_bytes(&self.durable).saturating_add(held).saturating_add(late);
            // Empty writes succeed even on a full disk.
            if bytes > 0 && used.saturating_add(bytes) > size {
                return Some(WriteError::Full);
            }
        }
        (fails > 0 && self.rng.chance(fails)).then_some(WriteError::Failed)
    }
}

/// The running number and the running hash of a world's events.
#[derive(Clone, Debug)]
pub(super) struct TraceWriter {
    pub(super) seq: u32,
    pub(super) hash: u64,
}

impl TraceWriter {
    #[cfg_attr(not(target_arch = "wasm32"), inline(always))]
    pub(super) fn write<M: Machine>(
        &mut self,
        out: &mut Vec<Event<M>>,
        at: Time,
        node: NodeId,
        cause: u32,
        kind: Kind<M>,
    ) -> u32 {
        let digest = digest(at, node, cause, &kind);
        let seq = self.count(digest);
        out.push(Event { seq, cause, at, node, kind });
        seq
    }

    /// Records a send. The hash covers the full message even if the stored copy is abridged.
    #[inline]
    pub(super) fn write_sent<M: Machine>(
        &mut self,
        out: &mut Vec<Event<M>>,
        (at, node, cause): (Time, NodeId, u32),
        (to, bytes, message): (NodeId, u32, &M::Message),
    ) -> u32 {
        let digest = sent_digest(head(at, node, cause), to, bytes, message);
        let seq = self.count(digest);
        let message = M::abridged(message, digest).unwrap_or_else(|| message.clone());
        let kind = Kind::Sent { to, bytes, message };
        out.push(Event { seq, cause, at, node, kind });
        seq
    }

    /// Folds in an event's digest and returns its sequence number.
    #[inline(always)]
    fn count(&mut self, digest: u64) -> u32 {
        self.hash = (self.hash.rotate_left(29) ^ digest).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        self.seq += 1;
        self.seq - 1
    }
}
