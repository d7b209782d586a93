//! The events of a cluster while a statement ran, indexed by cause.
//!
//! A trace event names only its cause. The window inverts those links for its short period, so that
//! the other modules can also walk forward, for example from a sent message to its delivery.

use crate::system::event::StatementOutcome;
use crate::{Message, Process, SqlEvent};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::{NodeId, NodeTable, Time};
use shardlab_runtime::lab;
use shardlab_runtime::session::{Session, TraceReader};
use shardlab_sim::SimEventKind;

/// A window must fit in the trace cache.
const MAX_WINDOW_EVENTS: u32 = 100_000;

/// A trace event of any lab.
pub(crate) type Event = shardlab_sim::Event<lab::Process>;

/// The message, if the event is the sending of one in a SQL cluster.
pub(crate) fn sent(event: &Event) -> Option<&Message> {
    let SimEventKind::Sent { message, .. } = &event.kind else { return None };
    message.get::<Process>()
}

/// The payload, if a node of a SQL cluster has traced the event.
pub(crate) fn traced(event: &Event) -> Option<&SqlEvent> {
    let SimEventKind::Traced(payload) = &event.kind else { return None };
    payload.get::<Process>()
}

/// A message, and the event in which it was sent.
#[derive(Clone, Copy)]
pub(super) struct MessageSend<'s> {
    pub(super) event: &'s Event,
    pub(super) message: &'s Message,
}

/// The events of one cluster from the start of a statement to its completion.
pub(super) struct Window<'s> {
    pub(super) start: Time,
    pub(super) end: Time,
    pub(super) events: Vec<&'s Event>,
    /// The events that each event has caused, by its sequence number.
    effects: BTreeMap<u32, Vec<&'s Event>>,
    first_seq: u32,
    trace: TraceReader<'s>,
    nodes: &'s NodeTable,
}

/// The reason why a statement has no window.
pub(super) enum WindowError {
    /// Some of its events are still being replayed.
    Loading,
    /// Its start is not among the recent events before its completion.
    TooLong,
}

/// The event in which `client` started the statement that `completed` ends.
fn find_start<'s>(
    trace: TraceReader<'s>,
    completed: &Event,
    client: &str,
) -> Result<&'s Event, WindowError> {
    for seq in trace.recent(completed.seq, MAX_WINDOW_EVENTS).rev() {
        let event = trace.get(seq).ok_or(WindowError::Loading)?;
        if event.node == completed.node
            && matches!(traced(event), Some(SqlEvent::Started { client: starter, .. }) if **starter == *client)
        {
            return Ok(event);
        }
    }
    Err(WindowError::TooLong)
}

impl<'s> Window<'s> {
    /// The window that ends with the event `completed`.
    pub(super) fn of_statement(
        session: &'s Session,
        completed: &Event,
        outcome: &StatementOutcome,
    ) -> Result<Self, WindowError> {
        let (trace, nodes) = (session.trace(), &session.timeline().frontier().nodes);
        let started = find_start(trace, completed, &outcome.client)?;
        let cluster = |event: &Event| nodes.get(event.node).map(|entry| entry.cluster);
        let events = trace.since(started.seq).take_while(|event| event.seq < completed.seq);
        let events: Vec<_> = events.filter(|event| cluster(event) == cluster(completed)).collect();
        let mut effects = BTreeMap::<_, Vec<_>>::new();
        for event in &events {
            effects.entry(event.cause).or_default().push(*event);
        }
        Ok(Self {
            start: started.at,
            end: completed.at,
            events,
            effects,
            first_seq: started.seq,
            trace,
            nodes,
        })
    }

    pub(super) fn name(&self, node: NodeId) -> &str {
        self.nodes.get(node).map_or("", |entry| &entry.short_name)
    }

    pub(super) fn sends(&self) -> impl Iterator<Item = MessageSend<'s>> {
        self.events.iter().filter_map(|event| Some(MessageSend { event, message: sent(event)? }))
    }

    pub(super) fn effects(&self, cause: &Event) -> impl Iterator<Item = &'s Event> {
        self.effects.get(&cause.seq).into_iter().flatten().copied()
    }

    /// The chain of causes within the window, nearest first.
    pub(super) fn ancestors(&self, event: &Event) -> impl Iterator<Item = &'s Event> {
        core::iter::successors(self.cause(event), |effect| self.cause(effect))
    }

    fn cause(&self, event: &Event) -> Option<&'s Event> {
        if event.cause < self.first_seq { None } else { self.trace.get(event.cause) }
    }

    /// The first arrival of the message that `send` sent; `None` if it was lost or came too late.
    pub(super) fn delivery(&self, send: &Event) -> Option<&'s Event> {
        self.effects(send).find(|effect| matches!(effect.kind, SimEventKind::Delivered { .. }))
    }
}
