//! The view model of one statement's path through the cluster, reconstructed from the trace.
//!
//! A waterfall shows where the time went, as one bar or *span* per activity. Nodes record no spans,
//! but every trace event names its cause. `window` collects the events between the statement's
//! start and end, `rounds` pairs the requests of its task with their replies, and `replication`
//! follows the causes of each write on to Raft and the disks. `lib.rs` defines tasks and rounds.
//!
//! ```text
//! Send to gateway          ██
//! Get a start timestamp      ███
//! Write and commit s0 on n1     ████████
//!   fsync on n1                  ███
//!   Raft append to n2            ██████
//! Reply to ann                          ██
//! ```

mod replication;
mod rounds;
mod window;

use crate::system::event::StatementOutcome;
use crate::{Message, SqlEvent};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::Time;
use shardlab_runtime::session::Session;
use shardlab_sql::parse::scanner::starts_with_keyword;
pub(crate) use window::{Event, sent, traced};
use window::{MessageSend, Window, WindowError};

/// The activities between a statement's start and its completion.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Waterfall {
    pub start: Time,
    pub end: Time,
    /// Depth first. Empty if the statement never left its client.
    pub spans: Vec<Span>,
    /// Set if `spans` is empty because the statement's events do not fit in the trace cache.
    pub is_too_long: bool,
}

/// One activity and its period of time.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
pub struct Span {
    pub label: String,
    pub kind: SpanKind,
    /// The number of spans that contain this one.
    pub depth: usize,
    pub start: Time,
    pub end: Time,
    /// The span is off the critical path, and an overview can omit it.
    pub is_detail: bool,
}

/// The kind of an activity, which selects its color.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
pub enum SpanKind {
    Gateway,
    Metadata,
    Shard,
    /// Waiting for a lock, a timer or a queue.
    Wait,
    Raft,
    Fsync,
    Commit,
    /// A request that never got a reply.
    Unanswered,
}

impl Span {
    fn new(kind: SpanKind, label: String, start: Time, end: Time) -> Self {
        Self { label, kind, depth: 0, start, end, is_detail: false }
    }

    /// Makes this span a child of another. The children of a detail are details too.
    fn nested(self, is_detail: bool) -> Self {
        Self { depth: self.depth + 1, is_detail: self.is_detail || is_detail, ..self }
    }
}

/// The waterfall of the statement that event `seq` completes, even ahead of the playback position.
/// `None` if no client ran the statement, and while its events are being replayed.
#[must_use]
pub fn of_statement(session: &Session, seq: u32) -> Option<Waterfall> {
    let completed = session.trace().get(seq)?;
    let SqlEvent::Completed(outcome) = traced(completed)? else { return None };
    if !outcome.is_from_client() {
        return None;
    }
    let window = match Window::of_statement(session, completed, outcome) {
        Ok(window) => window,
        Err(WindowError::Loading) => return None,
        Err(WindowError::TooLong) => {
            let start = Time(completed.at.0.saturating_sub(outcome.latency.0));
            return Some(Waterfall {
                start,
                end: completed.at,
                spans: Vec::new(),
                is_too_long: true,
            });
        }
    };
    let spans = statement_spans(&window, outcome).unwrap_or_default();
    Some(Waterfall { start: window.start, end: window.end, spans, is_too_long: false })
}

/// The spans from client to gateway and back; `None` if the statement was never sent.
fn statement_spans(window: &Window<'_>, outcome: &StatementOutcome) -> Option<Vec<Span>> {
    let client = &outcome.client;
    let requests = || {
        window.sends().filter_map(|MessageSend { event, message }| match message {
            Message::Statement(request) if request.client == *client => Some((event, request)),
            _ => None,
        })
    };
    let was_sent = requests().next().is_some();
    if !was_sent {
        return None;
    }
    // The client may have retransmitted, and the first copy that arrived is the one that ran.
    let delivered = requests().find_map(|(send, request)| Some((window.delivery(send)?, request)));
    let Some((arrival, request)) = delivered else {
        let label = "Send to the gateway: no reply".into();
        return Some([Span::new(SpanKind::Unanswered, label, window.start, window.end)].into());
    };
    let reply = window.sends().find_map(|MessageSend { event, message }| {
        let Message::Result { connection, seq, .. } = message else { return None };
        (*connection == request.connection && *seq == request.seq).then_some(event)
    });
    let label = format!("Send to {}", window.name(arrival.node));
    let mut spans = Vec::from([Span::new(SpanKind::Gateway, label, window.start, arrival.at)]);
    spans.extend(task_spans(window, outcome, arrival, reply));
    let label = format!("Reply to {client}");
    spans.extend(reply.map(|reply| Span::new(SpanKind::Gateway, label, reply.at, window.end)));
    Some(spans)
}

/// The spans between the statement's `arrival` at the gateway and the sending of its `reply`.
fn task_spans(
    window: &Window<'_>,
    outcome: &StatementOutcome,
    arrival: &Event,
    reply: Option<&Event>,
) -> Vec<Span> {
    let mut spans = Vec::new();
    let mut now = arrival.at;
    let mut needs_plan = is_planned(outcome);
    for round in rounds::of_task(window, outcome, arrival, reply) {
        // Planning needs the catalog, which arrives with the snapshot. It takes no simulated time.
        if needs_plan && !round.is_timestamp() {
            needs_plan = false;
            spans.push(Span::new(SpanKind::Gateway, "Plan".into(), now, now));
        }
        spans.extend(gap(window, now, round.first_send()));
        spans.extend(round.spans(window));
        now = round.end();
    }
    spans.extend(reply.and_then(|reply| gap(window, now, reply)));
    spans
}

fn is_planned(outcome: &StatementOutcome) -> bool {
    outcome.plan.is_some() || starts_with_keyword(&outcome.text, &["insert", "update", "delete"])
}

/// The time that the gateway spent between `since` and the sending of `next`, if any.
fn gap(window: &Window<'_>, since: Time, next: &Event) -> Option<Span> {
    // The cause of `next` is a delivery or a timer, and the event before that tells which message
    // it was.
    let (kind, action) = match window.ancestors(next).nth(1).and_then(sent) {
        Some(Message::Work { .. }) => (SpanKind::Gateway, "Compute"),
        _ => (SpanKind::Wait, "Wait"),
    };
    let label = format!("{action} on {}", window.name(next.node));
    (since < next.at).then(|| Span::new(kind, label, since, next.at))
}
