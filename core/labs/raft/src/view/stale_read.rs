//! Explains a stale read, by finding the write that it missed and the replica that served it.
//!
//! A read is stale if it returns an older version than a write that was acknowledged before the
//! read began. Given the trace event that completed a read, this module searches the trace for such
//! a write. It then follows the event's causes back to the replica that sent the reply, and looks
//! up when that replica applied the write.
//!
//! For example, the steps may be: n1 applies `x = 2`, c1 receives the acknowledgement, c2 starts
//! reading x, n3 serves the read before applying the write, and c2 receives the stale value 1.
//!
//! Only the events near the read are searched, because a long run has too many. If they include no
//! write of the key, the explanation is a single step which says that the search was cut.

use crate::ReplicaEvent;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;
use shardlab_base::{Duration, NodeId};
use shardlab_runtime::client::{self, OpKind, Outcome};
use shardlab_runtime::lab::{ExplanationStep, Process, TraceEvent as AnyTraceEvent, TraceView};
use shardlab_runtime::session::TraceReader;
use shardlab_sim::{Event, NO_CAUSE, SimEventKind};
use shardlab_storage::{Item, Key, Value};

const MAX_EVENTS_BEFORE: u32 = 100_000;
/// With `MAX_TIME_AFTER`, limits the search for the moment when the serving replica caught up.
const MAX_EVENTS_AFTER: u32 = 40_000;
const MAX_TIME_AFTER: Duration = Duration::seconds(60);

/// The event with which a client began to read `key`.
struct ReadInvocation<'t> {
    event: &'t Event<Process>,
    key: Key,
}

/// The event with which a client learned that its write of `item` had succeeded.
struct AckedWrite<'t> {
    ack: &'t Event<Process>,
    item: &'t Item,
}

/// The steps that led to a stale read. Empty unless event `seq` completes a read that is or may be
/// stale. Each step's text is displayed after the name of its event's node.
#[must_use]
pub fn explain(history: TraceView<'_>, seq: u32) -> Vec<ExplanationStep> {
    explain_read(history, seq).unwrap_or_default()
}

fn events_in(trace: TraceReader<'_>, seqs: Range<u32>) -> impl Iterator<Item = &Event<Process>> {
    trace.since(seqs.start).take(seqs.len())
}

/// The trace events that show a read to be stale.
struct StaleRead<'t> {
    invocation: ReadInvocation<'t>,
    completion: &'t Event<Process>,
    /// `None` if the read found no value.
    returned: Option<&'t Item>,
    missed_write: AckedWrite<'t>,
    /// The serving replica's sending of the reply.
    reply_send: &'t Event<Process>,
    /// The first application of the missed write, or of a newer one to the key, on any replica.
    first_apply: Option<&'t Event<Process>>,
    /// The first such application on the serving replica.
    server_apply: Option<&'t Event<Process>>,
}

fn explain_read(
    TraceView { trace, nodes }: TraceView<'_>,
    seq: u32,
) -> Option<Vec<ExplanationStep>> {
    let completion = trace.get(seq)?;
    let SimEventKind::Traced(AnyTraceEvent::Client(client_event)) = &completion.kind else {
        return None;
    };
    let client::ClientEvent::Completed { op, outcome } = client_event else { return None };
    let returned: Option<&Item> = match outcome {
        Outcome::Found(item) => Some(&**item),
        Outcome::Absent => None,
        _ => return None,
    };
    let cluster = nodes.get(completion.node)?.cluster;
    let in_cluster = |node: NodeId| nodes.get(node).is_some_and(|info| info.cluster == cluster);
    let start = trace.recent(seq, MAX_EVENTS_BEFORE).start;
    let invocation = find_invocation(trace, completion.node, *op, start..seq)?;
    let before_read = start..invocation.event.seq;
    let Some(missed_write) = latest_acked_write(trace, &invocation.key, before_read, &in_cluster)
    else {
        let (key, since) = (invocation.key.text(), trace.get(start)?.at);
        let text =
            format!("missed no write of {key} since {since} (earlier events were not searched)");
        return (start > 0).then(|| Vec::from([ExplanationStep { seq, text }]));
    };
    let missed = missed_write.item;
    let was_deleted_since = || {
        let events = events_in(trace, start..seq);
        let mut items = events.filter(|event| in_cluster(event.node)).flat_map(stored_items);
        missed.value == Value::Tombstone
            || items.any(|item| includes_write(item, missed) && item.value == Value::Tombstone)
    };
    // An absent key has no version. That answer is correct if the write or a later one is a delete.
    let is_fresh = returned.map_or_else(was_deleted_since, |item| includes_write(item, missed));
    if is_fresh {
        return None;
    }

    let reply_send = find_reply_send(trace, completion)?;
    let applies_write = |event: &&Event<Process>| {
        in_cluster(event.node)
            && stored_items(event).into_iter().any(|item| includes_write(item, missed))
    };
    let applies = || {
        let events = events_in(trace, start..seq.saturating_add(MAX_EVENTS_AFTER));
        events
            .take_while(|event| event.at.since(completion.at) <= MAX_TIME_AFTER)
            .filter(applies_write)
    };
    let first_apply = applies().next();
    let server_apply = applies().find(|event| event.node == reply_send.node);
    let read = StaleRead {
        invocation,
        completion,
        returned,
        missed_write,
        reply_send,
        first_apply,
        server_apply,
    };
    Some(read.steps())
}

/// Whether `item` results from `write` or from a later write of its key.
fn includes_write(item: &Item, write: &Item) -> bool {
    item.key == write.key && item.version >= write.version
}

/// The items that `event` put into a replica's store, from a command or from a snapshot.
fn stored_items(event: &Event<Process>) -> Vec<&Item> {
    match crate::view::entry_history::lab_event(event) {
        Some(ReplicaEvent::Applied { items, .. }) => items.iter().map(|item| &**item).collect(),
        Some(ReplicaEvent::Restored { items, .. }) => items.iter().collect(),
        _ => Vec::new(),
    }
}

impl StaleRead<'_> {
    fn steps(&self) -> Vec<ExplanationStep> {
        let key = self.invocation.key.text();
        let write = format!("{key} = {}", self.missed_write.item.value.format());
        let mut steps = Vec::new();
        let mut add_step = |event: &Event<Process>, text: String| {
            steps.push(ExplanationStep { seq: event.seq, text });
        };
        if let Some(first_apply) = self.first_apply {
            add_step(first_apply, format!("applies the write of {write}"));
        }
        add_step(self.missed_write.ack, format!("receives the acknowledgement of {write}"));
        add_step(
            self.invocation.event,
            format!("starts reading {key} after the write was acknowledged"),
        );
        let served_seq = self.reply_send.seq;
        let description = if self.server_apply.is_some_and(|apply| apply.seq < served_seq) {
            "serves a stale value despite having applied the write"
        } else {
            "serves the read locally before applying the write"
        };
        add_step(self.reply_send, String::from(description));
        let value = self.returned.map_or_else(|| String::from("null"), |item| item.value.format());
        add_step(self.completion, format!("receives the stale value {value}"));
        if let Some(late_apply) = self.server_apply.filter(|apply| apply.seq > served_seq) {
            add_step(late_apply, String::from("applies the write after serving the read"));
        }
        steps
    }
}

/// The invocation of `client`'s operation `op`, if it is a get. A restarted client reuses its
/// numbers, so the last match counts.
fn find_invocation(
    trace: TraceReader<'_>,
    client: NodeId,
    op: u32,
    seqs: Range<u32>,
) -> Option<ReadInvocation<'_>> {
    let events = events_in(trace, seqs);
    let invocations =
        events.filter(|event| event.node == client).filter_map(|event| match &event.kind {
            SimEventKind::Traced(AnyTraceEvent::Client(client::ClientEvent::Invoked(
                invocation,
            ))) if invocation.op == op && invocation.kind == OpKind::Get => {
                Some(ReadInvocation { event, key: invocation.key.clone() })
            }
            _ => None,
        });
    invocations.last()
}

/// The write of `key` with the highest version among those acknowledged within `seqs`.
fn latest_acked_write<'t>(
    trace: TraceReader<'t>,
    key: &Key,
    seqs: Range<u32>,
    in_cluster: &impl Fn(NodeId) -> bool,
) -> Option<AckedWrite<'t>> {
    let events = events_in(trace, seqs);
    let written = events.filter_map(|event| match &event.kind {
        SimEventKind::Traced(AnyTraceEvent::Client(client::ClientEvent::Completed {
            outcome: Outcome::Written(item),
            ..
        })) if item.key == *key && in_cluster(event.node) => Some(AckedWrite { ack: event, item }),
        _ => None,
    });
    written.max_by_key(|write| write.item.version)
}

/// Follows the causal chain from a client's completion event back to the replica's send.
fn find_reply_send<'t>(
    trace: TraceReader<'t>,
    read_completion: &Event<Process>,
) -> Option<&'t Event<Process>> {
    let mut next = read_completion.cause;
    while next != NO_CAUSE {
        let event = trace.get(next)?;
        if matches!(event.kind, SimEventKind::Sent { .. }) && event.node != read_completion.node {
            return Some(event);
        }
        next = event.cause;
    }
    None
}
