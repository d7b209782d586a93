//! Attributes messages to client reads, for the `messages-per-read` metric.
//!
//! Dividing all messages by the number of reads would charge reads for writes and for routine
//! heartbeats. This module instead follows the causal links of the trace. Each message gets a
//! *share*, which is the fraction of it that is charged to reads, in parts per million. The lab
//! gives every message a [`MessageRole`], which either fixes its share or lets it inherit the share
//! of the message that caused it. A share *propagates* if it can be inherited in that way.
//!
//! For example, a ReadIndex read on three Raft nodes costs six messages. The client's request and
//! its response count because the request is read-only. The leader's two heartbeats count because
//! no timer caused them, and their two acknowledgements inherit that share. Heartbeats that a timer
//! or an election caused, both called *periodic* here, would be sent anyway and do not count. An
//! append counts by the fraction of its log entries that are reads.
//!
//! A message that serves several reads counts once. If the network duplicates a message, only the
//! first delivery passes its share on.
//!
//! A *step* is one node's handling of one message, timer or completed disk write. A share passes
//! through three places: it waits in `in_flight` until its message is delivered, it belongs to the
//! `step` that handles the delivery, and it waits in `arrivals` in case that step has started a
//! disk write whose completion sends the reply. Each entry is found by its `seq`, the index of its
//! event in the trace, which the next event names as its `cause`.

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

/// The share of a message that serves only reads.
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

/// The operations of one client that `forget_old_calls` has kept, oldest first.
#[derive(Clone, Debug, Default)]
struct ClientCalls {
    calls: VecDeque<Call>,
    /// The highest operation ID so far. A higher one is new, and needs no search.
    max_op_id: u32,
}

/// The part of one message that is charged to reads.
#[derive(Clone, Copy, Debug)]
struct Charge {
    share: u32,
    /// Whether the messages that this one causes can inherit the share.
    propagates: bool,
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
    clients: BTreeMap<NodeId, ClientCalls>,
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
                let Charge { share, propagates } = self.attribute(event, *to, message);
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

    /// Decides the charge for a message that `event` sends.
    fn attribute(&mut self, event: &Event<Process>, to: NodeId, message: &Message) -> Charge {
        let is_current_step = self.step.seq == event.cause;
        let inherited = if is_current_step { self.step.share } else { 0 };
        let is_periodic = is_current_step && self.step.is_periodic;
        match message.role() {
            MessageRole::Other => Charge { share: 0, propagates: false },
            MessageRole::Request { op, is_read, propagates } => {
                Charge { share: self.record_request(event.node, op, is_read), propagates }
            }
            MessageRole::Response(op) => {
                Charge { share: self.record_response(to, op), propagates: false }
            }
            MessageRole::Weighted(share) => Charge { share, propagates: true },
            MessageRole::ReadSupport => Charge { share: FULL_SHARE, propagates: false },
            MessageRole::Inherit => Charge { share: inherited, propagates: false },
            MessageRole::InheritAndPropagate => Charge { share: inherited, propagates: true },
            MessageRole::HeartbeatRound => {
                Charge { share: if is_periodic { 0 } else { FULL_SHARE }, propagates: true }
            }
        }
    }

    /// Marks the call as answered and returns the response's share.
    fn record_response(&mut self, client: NodeId, op: u32) -> u32 {
        let Some(ClientCalls { calls, .. }) = self.clients.get_mut(&client) else { return 0 };
        let Some(call) = calls.iter_mut().rev().find(|call| call.op == op) else { return 0 };
        call.answered = true;
        if call.is_read { FULL_SHARE } else { 0 }
    }

    /// Remembers the call and returns the request's share.
    fn record_request(&mut self, client: NodeId, op: u32, is_read: bool) -> u32 {
        let ClientCalls { calls, max_op_id } = self.clients.entry(client).or_default();
        // An ID repeats on a retry, or after a client restart.
        if op <= *max_op_id
            && let Some(call) = calls.iter_mut().rev().find(|call| call.op == op)
        {
            call.is_read = is_read;
            call.answered = false;
        } else {
            forget_old_calls(calls);
            *max_op_id = op.max(*max_op_id);
            calls.push_back(Call { op, is_read, answered: false });
        }
        if is_read { FULL_SHARE } else { 0 }
    }
}

/// Makes room for one more call. An answered call is kept for a while, in case its response is sent
/// again. An unanswered one is kept much longer, because its response has yet to be charged.
fn forget_old_calls(calls: &mut VecDeque<Call>) {
    while let Some(oldest) = calls.front() {
        let limit = if oldest.answered { MAX_RECENT_CALLS } else { MAX_PENDING_CALLS };
        if calls.len() < limit {
            break;
        }
        calls.pop_front();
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

/// Removes and returns the share of the event `seq`; zero if it has none. The attributions are
/// sorted by `seq`, because events are recorded in order.
#[inline]
fn take_share(attributions: &mut VecDeque<Attribution>, seq: u32) -> u32 {
    if attributions.is_empty() {
        return 0;
    }
    let Ok(index) = attributions.binary_search_by_key(&seq, |attribution| attribution.seq) else {
        return 0;
    };
    attributions.remove(index).map_or(0, |attribution| attribution.share)
}
