//! The view model of one statement's path through the cluster, reconstructed from the trace.
//!
//! The gateway runs a statement as a *task*, in *rounds* of parallel requests. The task's ID selects
//! the statement's messages, and the causal links between events lead on to Raft and the disks.

mod replication;
mod rounds;
mod window;

use crate::event::StatementOutcome;
use crate::{Message, SqlEvent};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::Time;
use shardlab_runtime::session::Session;
use shardlab_sql::parse::scanner::starts_with_keyword;
use window::{Event, Window};
pub(crate) use window::{sent, traced};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Waterfall {
    pub start: Time,
    pub end: Time,
    /// Depth first. Empty if the statement never left its client.
    pub spans: Vec<Span>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
pub struct Span {
    pub label: String,
    pub kind: SpanKind,
    pub depth: usize,
    pub start: Time,
    pub end: Time,
    /// The span is off the critical path, and an overview can omit it.
    pub is_detail: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
pub enum SpanKind {
    Gateway,
    Metadata,
    Shard,
    Wait,
    Raft,
    Fsync,
    Commit,
    Unanswered,
}

impl Span {
    fn new(kind: SpanKind, label: String, start: Time, end: Time) -> Self {
        Self { label, kind, depth: 0, start, end, is_detail: false }
    }

    fn nested(self, is_detail: bool) -> Self {
        Self { depth: self.depth + 1, is_detail: self.is_detail || is_detail, ..self }
    }
}

/// The waterfall of the statement that event `seq` completes, even ahead of the playback position.
#[must_use]
pub fn of_statement(session: &Session, seq: u32) -> Option<Waterfall> {
    let completed = session.timeline().trace().get(seq)?;
    let SqlEvent::Completed(outcome) = traced(completed)? else { return None };
    let window = Window::of_statement(session, completed, outcome)?;
    let spans = statement_spans(&window, outcome).unwrap_or_default();
    Some(Waterfall { start: window.start, end: window.end, spans })
}

fn statement_spans(window: &Window<'_>, outcome: &StatementOutcome) -> Option<Vec<Span>> {
    let client = &outcome.client;
    let requests = || {
        window.messages().filter_map(|(event, message)| match message {
            Message::Statement(it) if it.client == *client => {
                Some((event, (it.connection, it.seq)))
            }
            _ => None,
        })
    };
    requests().next()?;
    let Some((arrival, id)) = requests().find_map(|(it, id)| Some((window.delivery(it)?, id)))
    else {
        let label = "Send to the gateway: no reply".into();
        return Some([Span::new(SpanKind::Unanswered, label, window.start, window.end)].into());
    };
    let reply = window.messages().find_map(|(event, message)| {
        matches!(message, Message::Result { connection, seq, .. } if (*connection, *seq) == id)
            .then_some(event)
    });
    let label = format!("Send to {}", window.name(arrival.node));
    let mut spans = Vec::from([Span::new(SpanKind::Gateway, label, window.start, arrival.at)]);
    spans.extend(task_spans(window, outcome, arrival, reply));
    let label = format!("Reply to {client}");
    spans.extend(reply.map(|it| Span::new(SpanKind::Gateway, label, it.at, window.end)));
    Some(spans)
}

fn task_spans(
    window: &Window<'_>,
    outcome: &StatementOutcome,
    arrival: &Event,
    reply: Option<&Event>,
) -> Vec<Span> {
    let (mut spans, mut now, mut needs_plan) = (Vec::new(), arrival.at, is_planned(outcome));
    for round in rounds::of_task(window, outcome, arrival, reply) {
        // Planning needs the catalog, which arrives with the snapshot. It takes no simulated time.
        if !round.is_timestamp() && core::mem::take(&mut needs_plan) {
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

/// The time that the gateway spent before it sent `next`.
fn gap(window: &Window<'_>, since: Time, next: &Event) -> Option<Span> {
    let (kind, action) = match window.ancestors(next).nth(1).and_then(sent) {
        Some(Message::Work { .. }) => (SpanKind::Gateway, "Process rows"),
        _ => (SpanKind::Wait, "Wait"),
    };
    let label = format!("{action} on {}", window.name(next.node));
    (since < next.at).then(|| Span::new(kind, label, since, next.at))
}
