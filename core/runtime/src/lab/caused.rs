//! Attributes messages to client reads, for the `messages-per-read` metric.
//!
//! - A client request and its response count if the request is read-only.
//! - A follower's ReadIndex request and its response always count.
//! - A heartbeat counts unless a timer or an election started its round.
//! - An append counts by the share of reads among its entries.
//!
//! Acknowledgements and commit notifications inherit the share of their cause. A message that
//! serves several reads counts once. Effects of a duplicate delivery do not count.

use super::{Message, Process};
use alloc::collections::{BTreeMap, VecDeque};
use shardlab_base::NodeId;
use shardlab_base::machine::Machine;
use shardlab_sim::{Event, Kind};

/// How a message is attributed to reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Errand {
    /// Unrelated to reads.
    Other,
    Ask {
        op: u32,
        reads: bool,
        /// Messages caused by this one inherit its share.
        leads_on: bool,
    },
    /// A response to the client operation with this ID.
    Answer(u32),
    /// Counts by this share, in parts per million, and propagates it.
    Part(u32),
    /// Counts fully, without propagating.
    Read,
    /// Inherits the share of its cause, without propagating.
    Ends,
    /// Inherits the share of its cause and propagates it.
    Passes,
    /// Counts fully and propagates, unless the round is periodic.
    Round,
}

/// How the messages sent on a timer are attributed to reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Alarm {
    /// Unrelated to reads.
    Other,
    /// Messages inherit the share of the event that caused the disk write.
    Stored,
    /// Starts a periodic round.
    Round,
}

/// Classifies the messages, timers and trace events (`N`) of a lab.
pub trait Reads<N>: Machine {
    fn errand(message: &Self::Message) -> Errand;

    fn alarm(_: Self::Timer) -> Alarm {
        Alarm::Other
    }

    /// Whether a round started in the same step as this event counts as periodic.
    fn begins_rounds(_: &N) -> bool {
        false
    }
}

/// An event whose effects inherit a read share.
#[derive(Clone, Copy, Debug)]
struct Trail {
    seq: u32,
    node: NodeId,
    share: u32,
}

const WHOLE: u32 = 1_000_000;
/// Bounds tracking of messages to paused nodes; the oldest are dropped.
const FLIGHTS_MAX: usize = 4_096;
/// Deliveries are remembered because a response may wait for a disk write.
const ARRIVALS_MAX: usize = 1_024;

/// Calls remembered per client. Unanswered ones are kept up to `MAX_PENDING_CALLS`.
const CALLS_MAX: usize = 64;
const OPEN_MAX: usize = 1_024;

#[derive(Clone, Copy, Debug)]
struct Call {
    op: u32,
    reads: bool,
    answered: bool,
}

/// The event that a machine is handling.
#[derive(Clone, Copy, Debug, Default)]
struct Turn {
    seq: u32,
    share: u32,
    regular: bool,
}

/// The messages that reads caused so far.
#[derive(Clone, Debug, Default)]
pub struct Caused {
    millionths: u64,
    flights: VecDeque<Trail>,
    arrivals: VecDeque<Trail>,
    turn: Turn,
    /// Each client's recent operations and highest operation ID.
    calls: BTreeMap<NodeId, (VecDeque<Call>, u32)>,
}

impl Caused {
    /// The message count, in millionths.
    #[must_use]
    pub fn millionths(&self) -> u64 {
        self.millionths
    }

    pub fn read(&mut self, event: &Event<Process>) {
        match &event.kind {
            Kind::Sent { to, message, .. } => {
                let (share, leads_on) = self.share(event, *to, message);
                self.millionths += u64::from(share);
                if leads_on {
                    let trail = Trail { seq: event.seq, node: *to, share };
                    follow(&mut self.flights, trail, FLIGHTS_MAX);
                }
            }
            Kind::Lost { .. } => {
                leave(&mut self.flights, event.cause);
            }
            Kind::Delivered { .. } => {
                let share = leave(&mut self.flights, event.cause);
                self.begin(event, share, false);
                // The response may wait for a disk write.
                self.remember(event, share);
            }
            Kind::Landed { .. } => {
                let share = leave(&mut self.arrivals, event.cause);
                // Writes complete in order, so earlier arrivals caused no write.
                let older = |trail: &Trail| trail.node == event.node && trail.seq < event.cause;
                self.arrivals.retain(|trail| !older(trail));
                self.begin(event, share, false);
                self.remember(event, share);
            }
            Kind::Rang(timer) => match timer.alarm() {
                Alarm::Stored => {
                    let share = leave(&mut self.arrivals, event.cause);
                    self.begin(event, share, false);
                }
                Alarm::Round => self.begin(event, 0, true),
                Alarm::Other => self.begin(event, 0, false),
            },
            Kind::Noted(note) if note.begins_rounds() => {
                self.turn = Turn { seq: event.cause, share: 0, regular: true };
            }
            Kind::Noted(_) | Kind::Fault(_) | Kind::Requested { .. } | Kind::Replied { .. } => {}
        }
    }

    fn begin(&mut self, event: &Event<Process>, share: u32, regular: bool) {
        self.turn = Turn { seq: event.seq, share, regular };
    }

    fn remember(&mut self, event: &Event<Process>, share: u32) {
        let trail = Trail { seq: event.seq, node: event.node, share };
        follow(&mut self.arrivals, trail, ARRIVALS_MAX);
    }

    /// Returns a message's read share and whether it propagates.
    fn share(&mut self, event: &Event<Process>, to: NodeId, message: &Message) -> (u32, bool) {
        let same = self.turn.seq == event.cause;
        let inherited = if same { self.turn.share } else { 0 };
        let regular = same && self.turn.regular;
        match message.errand() {
            Errand::Other => (0, false),
            Errand::Ask { op, reads, leads_on } => (self.call(event.node, op, reads), leads_on),
            Errand::Answer(op) => (self.answer(to, op), false),
            Errand::Part(share) => (share, true),
            Errand::Read => (WHOLE, false),
            Errand::Ends => (inherited, false),
            Errand::Passes => (inherited, true),
            Errand::Round => (if regular { 0 } else { WHOLE }, true),
        }
    }

    fn answer(&mut self, client: NodeId, op: u32) -> u32 {
        let calls = self.calls.get_mut(&client);
        let call = calls.and_then(|(calls, _)| calls.iter_mut().rev().find(|call| call.op == op));
        call.map_or(0, |call| {
            call.answered = true;
            if call.reads { WHOLE } else { 0 }
        })
    }

    fn call(&mut self, client: NodeId, op: u32, reads: bool) -> u32 {
        let (calls, highest) = self.calls.entry(client).or_default();
        // An ID repeats on a retry, or after a client restart.
        if op <= *highest
            && let Some(call) = calls.iter_mut().rev().find(|call| call.op == op)
        {
            (call.reads, call.answered) = (reads, false);
        } else {
            while calls.len() >= OPEN_MAX
                || calls.len() >= CALLS_MAX && calls.front().is_some_and(|call| call.answered)
            {
                calls.pop_front();
            }
            *highest = op.max(*highest);
            calls.push_back(Call { op, reads, answered: false });
        }
        if reads { WHOLE } else { 0 }
    }
}

/// Tracks a nonzero share, evicting the oldest entry at capacity.
fn follow(trails: &mut VecDeque<Trail>, trail: Trail, most: usize) {
    if trail.share > 0 {
        if trails.len() >= most {
            trails.pop_front();
        }
        trails.push_back(trail);
    }
}

#[inline]
fn leave(trails: &mut VecDeque<Trail>, seq: u32) -> u32 {
    if trails.is_empty() {
        return 0;
    }
    let place = trails.binary_search_by_key(&seq, |trail| trail.seq);
    place.ok().and_then(|at| trails.remove(at)).map_or(0, |trail| trail.share)
}
