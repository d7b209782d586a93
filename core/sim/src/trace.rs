//! The trace: an ordered, causally linked record of a run. See the [crate's terms](crate#terms).
//!
//! Metrics, invariant checkers and the page all learn what happened from these events. Following
//! the causes backward explains an event: for example, a `Sent` reply is caused by the `Delivered`
//! request, which in turn is caused by the `Sent` event at the client.

use alloc::boxed::Box;
use core::hash::{Hash, Hasher};
use shardlab_base::hash::tagged;
use shardlab_base::hash::{Digest, StableHasher};
use shardlab_base::machine::{Machine, RequestId, WriteError};
use shardlab_base::{NodeId, Time};

/// The `cause` of events injected by the scenario.
pub const NO_CAUSE: u32 = u32::MAX;

/// Something that happened at one node, or at `NodeId::WORLD` if it concerns the whole network.
#[derive(Clone, Debug)]
pub struct Event<M: Machine> {
    /// Zero-based index in the trace.
    pub seq: u32,
    /// The `seq` of the causing event, or `NO_CAUSE`.
    pub cause: u32,
    /// True time, unaffected by clock faults.
    pub at: Time,
    pub node: NodeId,
    pub kind: SimEventKind<M>,
}

/// What happened in an [`Event`].
#[derive(Clone, Debug)]
pub enum SimEventKind<M: Machine> {
    Sent {
        to: NodeId,
        bytes: u32,
        /// Possibly shortened by `Machine::summarize_for_trace`.
        message: M::Message,
    },
    /// Caused by the corresponding `Sent` event.
    Delivered {
        from: NodeId,
    },
    /// Caused by the corresponding `Sent` event.
    Lost {
        reason: LossReason,
    },
    TimerFired(M::Timer),
    WriteCompleted {
        bytes: u32,
    },
    /// The scenario gave the node a request directly, bypassing the network.
    Requested {
        id: RequestId,
        request: Box<M::Request>,
    },
    Replied {
        id: RequestId,
        reply: M::Reply,
    },
    /// A protocol-level event emitted by a machine.
    Traced(M::TraceEvent),
    Fault(Fault),
}

/// Why a message was not delivered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum LossReason {
    /// Random packet loss.
    Random = 0,
    /// Blocked by a network partition.
    Partitioned = 1,
    /// The receiver was down.
    ReceiverDown = 2,
    /// Dropped explicitly by the scenario.
    Dropped = 3,
    /// The receiver was paused, and its receive buffer was full.
    BufferFull = 4,
    /// The deadline passed while the message waited for the receiver's CPU.
    Expired = 5,
}

/// Event metadata that is excluded from the trace hash: a link rule's index or a severity score.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Unhashed(pub u32);

impl Unhashed {
    /// Scores how degraded a link, disk or node is: the sum of `delay` (µs), the time to transfer
    /// 1 kB at `bandwidth` (bytes/s) and the fault rate. The sum mixes units, so it only serves to
    /// tell whether a change made conditions worse.
    pub(super) fn severity(delay: u64, bandwidth: u64, fault_ppm: u32) -> Self {
        let transfer_time = 1_000_000_000_u64.checked_div(bandwidth).unwrap_or(0);
        let total = delay.saturating_add(transfer_time).saturating_add(fault_ppm.into());
        Self(u32::try_from(total).unwrap_or(u32::MAX))
    }
}

impl core::hash::Hash for Unhashed {
    fn hash<H: core::hash::Hasher>(&self, _: &mut H) {}
}

/// An injected fault or node lifecycle change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    Started,
    Crashed,
    /// Timers and messages are buffered until the node resumes.
    Paused,
    Resumed,
    /// The node's disk was erased.
    Wiped,
    /// Data on the node's disk was damaged.
    Corrupted,
    /// Torn writes are enabled for the node's next crash.
    TornWritesEnabled,
    /// What became of the in-flight writes after an I/O error, or a crash with torn writes enabled:
    /// how many were lost entirely, applied entirely, or applied in part (torn).
    WritesTorn {
        lost: u32,
        applied: u32,
        torn: u32,
    },
    WriteFailed(WriteError),
    /// A node stopped its own process.
    Halted,
    /// Acknowledged writes were lost because fsync lied.
    UnsyncedWritesLost {
        writes: u32,
    },
    ClockSkewed {
        offset_micros: i64,
    },
    ClockDrift {
        /// In ppm; positive is fast.
        drift_ppm: i32,
    },
    /// A network partition began.
    Partitioned {
        partition_index: u32,
    },
    /// All partitions were removed.
    Healed,
    /// A rule that overrides the latency, loss or other settings of some links was added.
    LinkRuleAdded {
        rule_index: Unhashed,
    },
    /// The disk's speed or other settings changed. The fields are `Unhashed::severity` scores.
    DiskChanged {
        before: Unhashed,
        after: Unhashed,
    },
    /// An in-flight message was delayed.
    MessageDelayed {
        delay_micros: u64,
    },
    /// An in-flight message was duplicated.
    MessageDuplicated,
    /// An in-flight message was mutated, which is outside the protocols' fault model.
    MessageMutated,
    /// CPU cost or network bandwidth changed. The fields are `Unhashed::severity` scores.
    NodeCostChanged {
        before: Unhashed,
        after: Unhashed,
    },
}

// Assigns each variant a stable tag for the trace hash.
tagged!(Fault {
    0 Started,
    1 Crashed,
    2 Paused,
    3 Resumed,
    4 Wiped,
    5 Corrupted,
    6 TornWritesEnabled,
    7 WritesTorn { lost, applied, torn },
    8 WriteFailed(payload),
    9 Halted,
    10 UnsyncedWritesLost { writes },
    11 ClockSkewed { offset_micros },
    12 ClockDrift { drift_ppm },
    13 Partitioned { partition_index },
    14 Healed,
    15 LinkRuleAdded { rule_index },
    16 DiskChanged { before, after },
    17 MessageDelayed { delay_micros },
    18 MessageDuplicated,
    19 MessageMutated,
    20 NodeCostChanged { before, after },
});

/// The position of an event's kind in the word that identifies it; see `digest`.
const KIND_SHIFT: u32 = 60;
const SENT_TAG: u64 = 1 << KIND_SHIFT;
const DELIVERED_TAG: u64 = 2 << KIND_SHIFT;
const LOST_TAG: u64 = 3 << KIND_SHIFT;
const TIMER_FIRED_TAG: u64 = 4 << KIND_SHIFT;
const WRITE_COMPLETED_TAG: u64 = 5 << KIND_SHIFT;
const REQUESTED_TAG: u64 = 6 << KIND_SHIFT;
const REPLIED_TAG: u64 = 7 << KIND_SHIFT;
const TRACED_TAG: u64 = 8 << KIND_SHIFT;
const FAULT_TAG: u64 = 9 << KIND_SHIFT;
/// The 32 bits of a `Sent` event's receiver lie directly below the tag. They overlap the top four
/// bits of its size, so the two are combined by XOR.
const RECEIVER_SHIFT: u32 = KIND_SHIFT - u32::BITS;

impl<M: Machine> Event<M> {
    /// This event's contribution to the trace hash.
    #[must_use]
    #[inline(always)]
    pub fn digest(&self) -> u64 {
        digest(self.at, self.node, self.cause, &self.kind)
    }
}

/// Hashes an event. The word after `hash_header` has a fixed number for the kind of event in its
/// top four bits, and the kind's small fields below them. Changing this layout changes every trace
/// hash.
///
/// Takes the fields separately for speed: reading them back from an `Event` that was just written
/// to memory would stall the CPU (failed store forwarding).
#[inline(always)]
pub(crate) fn digest<M: Machine>(
    at: Time,
    node: NodeId,
    cause: u32,
    kind: &SimEventKind<M>,
) -> u64 {
    let mut hasher = hash_header(at, node, cause);
    match kind {
        SimEventKind::Sent { to, bytes, message } => {
            return sent_digest(hasher, *to, *bytes, message);
        }
        SimEventKind::Delivered { from } => hasher.write_u64(DELIVERED_TAG | u64::from(from.0)),
        SimEventKind::Lost { reason } => hasher.write_u64(LOST_TAG | *reason as u64),
        SimEventKind::TimerFired(timer) => {
            hasher.write_u64(TIMER_FIRED_TAG);
            timer.digest(&mut hasher);
        }
        SimEventKind::WriteCompleted { bytes } => {
            hasher.write_u64(WRITE_COMPLETED_TAG | u64::from(*bytes));
        }
        SimEventKind::Requested { id, request } => {
            hasher.write_u64(REQUESTED_TAG | u64::from(id.0));
            request.digest(&mut hasher);
        }
        SimEventKind::Replied { id, reply } => {
            hasher.write_u64(REPLIED_TAG | u64::from(id.0));
            reply.hash(&mut hasher);
        }
        SimEventKind::Traced(event) => {
            hasher.write_u64(TRACED_TAG);
            event.digest(&mut hasher);
        }
        SimEventKind::Fault(fault) => {
            hasher.write_u64(FAULT_TAG);
            fault.hash(&mut hasher);
        }
    }
    hasher.finish()
}

/// Starts a digest with the fields that every event has.
#[inline(always)]
pub(super) fn hash_header(at: Time, node: NodeId, cause: u32) -> StableHasher {
    let mut hasher = StableHasher::default();
    hasher.write_u64(at.0);
    hasher.write_u64(u64::from(node.0) << 32 | u64::from(cause));
    hasher
}

/// Completes the digest of a `Sent` event from `hash_header`.
#[inline(always)]
pub(super) fn sent_digest(
    mut hasher: StableHasher,
    to: NodeId,
    bytes: u32,
    message: &impl Digest,
) -> u64 {
    hasher.write_u64(SENT_TAG | ((u64::from(to.0) << RECEIVER_SHIFT) ^ u64::from(bytes)));
    message.digest(&mut hasher);
    hasher.finish()
}
