//! Attributes messages to client reads, for the `messages-per-read` metric.
//!
//! - A client request and its response count if the request is read-only.
//! - A follower's ReadIndex request and its response always count.
//! - A Raft heartbeat counts if it confirms leadership for a read. Rounds that a timer or an
//!   election started, both called *periodic* here, would be sent anyway and do not count.
//! - A Raft append counts by the fraction of its log entries that are reads.
//!
//! Acknowledgements and commit notifications inherit the share of their cause. A message that
//! serves several reads counts once. If the network duplicates a message, only the first delivery
//! passes its share on.
//!
//! A message's *share* is the fraction of it that is charged to reads, in parts per million. A
//! share *propagates* if messages sent in reaction can inherit it. `seq` is a trace event's
//! sequence number, and `cause` is the `seq` of the event that led to it.
//! A *step* is one node's handling of one message, timer or completed disk write.

use super::{Lab, Message, Process};
use alloc::collections::{BTreeMap, VecDeque};
use shardlab_base::NodeId;
use shardlab_sim::{Event, SimEventKind};

/// How a message is attributed to reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageRole {
    /// Unrelated to reads.
    Other,
    /// A request for the client operation with the ID `op`. Counts fully if `is_read`.
    Request {
        op: u32,
        is_read: bool,
        /// Messages caused by this one inherit its share.
        propagates: bool,
    },
    /// A response to the client operation with this ID.
    Response(u32),
    /// Counts by this share, in parts per million, and propagates it.
    Weighted(u32),
    /// Exists only to serve reads, like a ReadIndex request. Counts fully, without propagating.
    ReadSupport,
    /// Inherits the share of its cause, without propagating.
    Inherit,
    /// Inherits the share of its cause and propagates it.
    InheritAndPropagate,
    /// Counts fully and propagates, unless a timer or an election started the round.
    HeartbeatRound,
}

/// How the messages sent on a timer are attributed to reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimerRole {
    /// Unrelated to reads.
    Other,
    /// The timer stands for a completed disk write. Messages inherit the share of the event that
    /// caused the write.
    WriteCompleted,
    /// Starts a periodic round.
    HeartbeatRound,
}

/// Classifies the messages, timers and trace events of key-value store `L`. In a lab without
/// [`Lab::KEY_VALUE`], nothing counts toward reads.
pub trait ReadAttribution<L: Lab> {
    fn message_role(&self, message: &L::Message) -> MessageRole;

    fn timer_role(&self, _timer: L::Timer) -> TimerRole {
        TimerRole::Other
    }

    /// Whether heartbeats sent in the same step as this event, such as an election, are periodic.
    fn starts_periodic_round(&self, _event: &L::Event) -> bool {
        false
    }
}

/// An event whose effects inherit a read share.
#[derive(Clone, Copy, Debug)]
struct Attribution {
    seq: u32,
    /// The node that handles the event; for a sent message, its recipient.
    node: NodeId,
    share: u32,
}

const FULL_SHARE: u32 = 1_000_000;
/// Bounds `in_flight`, where messages to a paused node pile up; the oldest are dropped.
const MAX_IN_FLIGHT: usize = 4_096;
/// Bounds `arrivals`; the oldest are dropped.
const MAX_ARRIVALS: usize = 1_024;

/// Beyond this many calls per client, the oldest is forgotten if it has been answered. Beyond
/// `MAX_PENDING_CALLS`, it is forgotten regardless.
const MAX_RECENT_CALLS: usize = 64;
const MAX_PENDING_CALLS: usize = 1_024;

/// A client operation, identified by `op`, whose response may still have to be attributed.
#[derive(Clone, Copy, Debug)]
struct Call {
    op: u32,
    is_read: bool,
    answered: bool,
}

/// The event that a machine is handling.
#[derive(Clone, Copy, Debug, Default)]
struct CurrentStep {
    seq: u32,
    share: u32,
    is_periodic: bool,
}

/// The messages that reads caused so far.
#[derive(Clone, Debug, Default)]
pub struct ReadCost {
    message_millionths: u64,
    /// The propagating shares of messages that have been sent but not yet delivered.
    in_flight: VecDeque<Attribution>,
    /// The shares of handled deliveries and write completions. If handling one started a disk
    /// write, the messages sent when that write completes inherit its share.
    arrivals: VecDeque<Attribution>,
    step: CurrentStep,
    /// Each client's recent operations and highest operation ID.
    calls: BTreeMap<NodeId, (VecDeque<Call>, u32)>,
}

impl ReadCost {
    /// The message count, in millionths.
    #[must_use]
    pub fn message_millionths(&self) -> u64 {
        self.message_millionths
    }

    pub fn record_event(&mut self, event: &Event<Process>) {
        match &event.kind {
            SimEventKind::Sent { to, message, .. } => {
                let (share, propagates) = self.attribute(event, *to, message);
                self.message_millionths += u64::from(share);
                if propagates {
                    let attribution = Attribution { seq: event.seq, node: *to, share };
                    track(&mut self.in_flight, attribution, MAX_IN_FLIGHT);
                }
            }
            SimEventKind::Lost { .. } => {
                take_share(&mut self.in_flight, event.cause);
            }
            SimEventKind::Delivered { .. } => {
                let share = take_share(&mut self.in_flight, event.cause);
                self.begin_step(event, share, /* is_periodic */ false);
                // The response may wait for a disk write.
                self.track_arrival(event, share);
            }
            SimEventKind::WriteCompleted { .. } => {
                let share = take_share(&mut self.arrivals, event.cause);
                // A node's writes complete in order, so a write started by an earlier arrival would
                // already have claimed its share. Those that remain started none and can go.
                let older = |attribution: &Attribution| {
                    attribution.node == event.node && attribution.seq < event.cause
                };
                self.arrivals.retain(|attribution| !older(attribution));
                self.begin_step(event, share, /* is_periodic */ false);
                self.track_arrival(event, share);
            }
            SimEventKind::TimerFired(timer) => match timer.role() {
                TimerRole::WriteCompleted => {
                    let share = take_share(&mut self.arrivals, event.cause);
                    self.begin_step(event, share, /* is_periodic */ false);
                }
                TimerRole::HeartbeatRound => {
                    self.begin_step(event, /* share */ 0, /* is_periodic */ true);
                }
                TimerRole::Other => {
                    self.begin_step(event, /* share */ 0, /* is_periodic */ false);
                }
            },
            SimEventKind::Traced(traced) if traced.starts_periodic_round() => {
                self.step = CurrentStep { seq: event.cause, share: 0, is_periodic: true };
            }
            SimEventKind::Traced(_)
            | SimEventKind::Fault(_)
            | SimEventKind::Requested { .. }
            | SimEventKind::Replied { .. } => {}
        }
    }

    fn begin_step(&mut self, event: &Event<Process>, share: u32, is_periodic: bool) {
        self.step = CurrentStep { seq: event.seq, share, is_periodic };
    }

    fn track_arrival(&mut self, event: &Event<Process>, share: u32) {
        let attribution = Attribution { seq: event.seq, node: event.node, share };
        track(&mut self.arrivals, attribution, MAX_ARRIVALS);
    }

    /// Returns a message's read share and whether it propagates.
    fn attribute(&mut self, event: &Event<Process>, to: NodeId, message: &Message) -> (u32, bool) {
        let is_current_step = self.step.seq == event.cause;
        let inherited = if is_current_step { self.step.share } else { 0 };
        let is_periodic = is_current_step && self.step.is_periodic;
        match message.role() {
            MessageRole::Other => (0, false),
            MessageRole::Request { op, is_read, propagates } => {
                (self.record_request(event.node, op, is_read), propagates)
            }
            MessageRole::Response(op) => (self.record_response(to, op), false),
            MessageRole::Weighted(share) => (share, true),
            MessageRole::ReadSupport => (FULL_SHARE, false),
            MessageRole::Inherit => (inherited, false),
            MessageRole::InheritAndPropagate => (inherited, true),
            MessageRole::HeartbeatRound => (if is_periodic { 0 } else { FULL_SHARE }, true),
        }
    }

    /// Marks the call as answered and returns the response's share.
    fn record_response(&mut self, client: NodeId, op: u32) -> u32 {
        let calls = self.calls.get_mut(&client);
        let call = calls.and_then(|(calls, _)| calls.iter_mut().rev().find(|call| call.op == op));
        call.map_or(0, |call| {
            call.answered = true;
            if call.is_read { FULL_SHARE } else { 0 }
        })
    }

    /// Remembers the call and returns the request's share.
    fn record_request(&mut self, client: NodeId, op: u32, is_read: bool) -> u32 {
        let (calls, max_op_id) = self.calls.entry(client).or_default();
        // An ID repeats on a retry, or after a client restart.
        if op <= *max_op_id
            && let Some(call) = calls.iter_mut().rev().find(|call| call.op == op)
        {
            (call.is_read, call.answered) = (is_read, false);
        } else {
            while calls.len() >= MAX_PENDING_CALLS
                || calls.len() >= MAX_RECENT_CALLS
                    && calls.front().is_some_and(|call| call.answered)
            {
                calls.pop_front();
            }
            *max_op_id = op.max(*max_op_id);
            calls.push_back(Call { op, is_read, answered: false });
        }
        if is_read { FULL_SHARE } else { 0 }
    }
}

/// Tracks a nonzero share, evicting the oldest entry at capacity.
fn track(attributions: &mut VecDeque<Attribution>, attribution: Attribution, capacity: usize) {
    if attribution.share > 0 {
        if attributions.len() >= capacity {
            attributions.pop_front();
        }
        attributions.push_back(attribution);
    }
}

#[inline]
fn take_share(attributions: &mut VecDeque<Attribution>, seq: u32) -> u32 {
    if attributions.is_empty() {
        return 0;
    }
    let index = attributions.binary_search_by_key(&seq, |attribution| attribution.seq);
    index.ok().and_then(|at| attributions.remove(at)).map_or(0, |attribution| attribution.share)
}
