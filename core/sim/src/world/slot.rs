//! The private data types of `World`: scheduled events, the state of one node, and the writer of
//! the trace. See the [crate's terms](crate#terms).

use super::PowerState;
use super::cpu::CpuQueue;
use crate::clock::Clock;
use crate::disk::{Disk, DiskProfile};
use crate::network::Network;
use crate::trace::{Event, SimEventKind, digest, hash_header, sent_digest};
use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use shardlab_base::machine::{Admission, Effect, Machine, RequestId, WriteError};
use shardlab_base::{Duration, NodeId, Rng, Time};

/// An entry in the event queue. `send_seq`, `set_by_seq` and `cause` identify the trace event that
/// scheduled it.
// The fixed layout puts the node at the same offset in every variant, making `node` branchless.
#[derive(Clone, Debug)]
#[repr(u32)]
pub(super) enum ScheduledEvent<M: Machine> {
    /// A message reaches its receiver.
    Arrival {
        to: NodeId,
        from: NodeId,
        send_seq: u32,
        sent_at: Time,
        bytes: u32,
        admission: Admission,
        message: M::Message,
    },
    Timer {
        node: NodeId,
        incarnation: u32,
        timer_seq: u32,
        set_by_seq: u32,
        timer: M::Timer,
    },
    /// The node's oldest pending write or fence completes.
    WriteDone {
        node: NodeId,
        incarnation: u32,
    },
    /// A write that a lying fsync acknowledged early becomes durable.
    Synced {
        node: NodeId,
        incarnation: u32,
        write_seq: u32,
    },
    /// The CPU finishes its current message.
    CpuDone {
        node: NodeId,
        /// Makes the event stale if the CPU has been interrupted since it was scheduled.
        generation: u32,
    },
    /// A request that had to wait because its node was paused.
    Request {
        node: NodeId,
        id: RequestId,
        request: Box<M::Request>,
        cause: u32,
    },
}

impl<M: Machine> ScheduledEvent<M> {
    pub(super) fn node(&self) -> NodeId {
        match self {
            Self::Arrival { to, .. } => *to,
            Self::Timer { node, .. }
            | Self::WriteDone { node, .. }
            | Self::Synced { node, .. }
            | Self::CpuDone { node, .. }
            | Self::Request { node, .. } => *node,
        }
    }
}

/// An in-flight write, or if `write` is `None`, a fence that waits for all earlier writes.
#[derive(Clone, Debug)]
pub(super) struct PendingWrite<M: Machine> {
    pub(super) write: Option<M::Write>,
    /// The node's outputs, such as messages, that wait for this write. In reverse order.
    pub(super) deferred_effects: Vec<Effect<M>>,
    /// Sequence number of the trace event that caused the write.
    pub(super) cause: u32,
    pub(super) bytes: u32,
    /// Present only with a lying fsync.
    pub(super) delayed_sync: Option<DelayedSync>,
    /// Decided at submission and reported at completion.
    pub(super) error: Option<WriteError>,
}

impl<M: Machine> PendingWrite<M> {
    pub(super) fn is_fence(&self) -> bool {
        self.write.is_none()
    }
}

/// When a write that will be acknowledged early really becomes durable.
#[derive(Clone, Copy, Debug)]
pub(super) struct DelayedSync {
    pub(super) write_seq: u32,
    pub(super) durable_at: Time,
}

/// A write that has been acknowledged but is not yet durable.
#[derive(Clone, Debug)]
pub(super) struct UnsyncedWrite<M: Machine> {
    pub(super) write_seq: u32,
    pub(super) write: M::Write,
}

/// A timer that has been set, and has neither fired nor been cancelled.
#[derive(Clone, Debug)]
pub(super) struct ActiveTimer<M: Machine> {
    pub(super) timer: M::Timer,
    /// Identifies the scheduled event of the timer's latest setting.
    pub(super) timer_seq: u32,
}

/// Everything that the simulator keeps for one node, whether or not the node is running.
#[derive(Clone, Debug)]
pub(super) struct NodeSlot<M: Machine> {
    pub(super) config: M::Config,
    /// The node's in-memory state; `None` while the node is down.
    pub(super) machine: Option<M>,
    pub(super) durable: M::Durable,
    pub(super) power: PowerState,
    /// The time of the latest start.
    pub(super) started_at: Time,
    /// For how long the node ran before its latest crash.
    pub(super) earlier_uptime: Duration,
    /// Incremented on each crash to invalidate scheduled events.
    pub(super) incarnation: u32,
    pub(super) rng: Rng,
    pub(super) clock: Clock,
    pub(super) disk: Disk,
    pub(super) pending_writes: VecDeque<PendingWrite<M>>,
    pub(super) unsynced: VecDeque<UnsyncedWrite<M>>,
    /// The sequence number of the latest write.
    pub(super) write_seq: u32,
    /// Number of writes completed since the last boot.
    pub(super) completed_writes: u32,
    /// On the next crash, each write that is not yet durable is lost, applied or partly applied.
    pub(super) tear_on_crash: bool,
    /// A scheduled timer event that is not listed here is stale.
    pub(super) timers: Vec<ActiveTimer<M>>,
    /// The sequence number of the latest setting of any timer.
    pub(super) timer_seq: u32,
    /// Events that came due while the node was paused.
    pub(super) pause_backlog: Vec<ScheduledEvent<M>>,
    /// Present only if the node has a CPU cost.
    pub(super) cpu: Option<Box<CpuQueue<M>>>,
    /// CPU and disk time multiplier in percent.
    pub(super) slowdown_percent: u32,
    pub(super) last_write_error: Option<WriteError>,
}

impl<M: Machine> NodeSlot<M> {
    /// For how long the node has been running or paused in all.
    pub(super) fn uptime(&self, now: Time) -> Duration {
        match self.power {
            PowerState::Down => self.earlier_uptime,
            PowerState::Up | PowerState::Paused => self.earlier_uptime + now.since(self.started_at),
        }
    }

    /// How long the answer to a request would wait for this node's disk or network interface.
    pub(super) fn output_backlog(&self, now: Time, node: NodeId, network: &Network) -> Duration {
        self.disk.acked_at().since(now).max(network.nic_backlog(now, node))
    }

    /// Decides whether a new write fails. In-flight writes count against the capacity.
    pub(super) fn decide_write_error(&mut self, bytes: u64) -> Option<WriteError> {
        let DiskProfile { capacity, failure_ppm, .. } = self.disk.profile;
        if let Some(capacity) = capacity {
            let pending: u64 =
                self.pending_writes.iter().map(|pending| u64::from(pending.bytes)).sum();
            let unsynced: u64 =
                self.unsynced.iter().map(|unsynced| M::write_bytes(&unsynced.write)).sum();
            let used =
                M::disk_bytes(&self.durable).saturating_add(pending).saturating_add(unsynced);
            // Empty writes succeed even on a full disk.
            if bytes > 0 && used.saturating_add(bytes) > capacity {
                return Some(WriteError::Full);
            }
        }
        (failure_ppm > 0 && self.rng.bernoulli(failure_ppm)).then_some(WriteError::Failed)
    }
}

/// A message that is being sent, with its receiver and its size on the wire.
pub(super) struct Outgoing<'m, Message> {
    pub(super) to: NodeId,
    pub(super) bytes: u32,
    pub(super) message: &'m Message,
}

/// Assigns sequence numbers to events and maintains the trace hash.
#[derive(Clone, Debug)]
pub(super) struct TraceWriter {
    pub(super) next_seq: u32,
    pub(super) hash: u64,
}

impl TraceWriter {
    /// Appends an event to `out` and returns its sequence number.
    #[cfg_attr(not(target_arch = "wasm32"), inline(always))]
    pub(super) fn write<M: Machine>(
        &mut self,
        out: &mut Vec<Event<M>>,
        at: Time,
        node: NodeId,
        cause: u32,
        kind: SimEventKind<M>,
    ) -> u32 {
        let digest = digest(at, node, cause, &kind);
        let seq = self.advance(digest);
        out.push(Event { seq, cause, at, node, kind });
        seq
    }

    /// Records a send. The hash covers the full message even if the stored copy is a summary.
    #[inline]
    pub(super) fn write_sent<M: Machine>(
        &mut self,
        out: &mut Vec<Event<M>>,
        at: Time,
        node: NodeId,
        cause: u32,
        outgoing: &Outgoing<'_, M::Message>,
    ) -> u32 {
        let Outgoing { to, bytes, message } = *outgoing;
        let digest = sent_digest(hash_header(at, node, cause), to, bytes, message);
        let seq = self.advance(digest);
        let message = M::summarize_for_trace(message, digest).unwrap_or_else(|| message.clone());
        let kind = SimEventKind::Sent { to, bytes, message };
        out.push(Event { seq, cause, at, node, kind });
        seq
    }

    /// Mixes an event's digest into the trace hash and returns the event's sequence number. The
    /// multiplier is 2^64 divided by the golden ratio, as in Fibonacci hashing.
    #[inline(always)]
    fn advance(&mut self, digest: u64) -> u32 {
        self.hash = (self.hash.rotate_left(29) ^ digest).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        self.next_seq += 1;
        self.next_seq - 1
    }
}
