//! The events of a cluster while a statement ran, indexed by cause.
//!
//! A trace event names only its cause. The window inverts those links for its short period, so that
//! the other modules can also walk forward, for example from a sent message to its delivery.

use crate::event::StatementOutcome;
use crate::{Message, Process, SqlEvent};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::{NodeId, NodeTable, Time};
use shardlab_runtime::lab;
use shardlab_runtime::session::Session;
use shardlab_sim::{SimEventKind, Trace};

/// A trace event of any lab.
pub(super) type Event = shardlab_sim::Event<lab::Process>;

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
    trace: &'s Trace<lab::Process>,
    nodes: &'s NodeTable,
}

impl<'s> Window<'s> {
    /// The window that ends with the event `completed`; `None` if the start is no longer in the
    /// trace.
    pub(super) fn of_statement(
        session: &'s Session,
        completed: &Event,
        outcome: &StatementOutcome,
    ) -> Option<Self> {
        let (trace, nodes) = (session.timeline().trace(), &session.timeline().frontier().nodes);
        let earlier = (0..completed.seq).rev().filter_map(|seq| trace.get(seq));
        let started = earlier.filter(|event| event.node == completed.node).find(|event| {
            match traced(event) {
                Some(SqlEvent::Started { client, .. }) => *client == outcome.client,
                _ => false,
            }
        })?;
        let cluster = |event: &Event| nodes.get(event.node).map(|entry| entry.cluster);
        let events = trace.since(started.seq).take_while(|event| event.seq < completed.seq);
        let events: Vec<_> = events.filter(|event| cluster(event) == cluster(completed)).collect();
        let mut effects = BTreeMap::<_, Vec<_>>::new();
        for event in &events {
            effects.entry(event.cause).or_default().push(*event);
        }
        Some(Self { start: started.at, end: completed.at, events, effects, trace, nodes })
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

    /// The chain of causes, nearest first.
    pub(super) fn ancestors(&self, event: &Event) -> impl Iterator<Item = &'s Event> {
        core::iter::successors(self.trace.get(event.cause), |cause| self.trace.get(cause.cause))
    }

    /// The first arrival of the message that `send` sent; `None` if it was lost or came too late.
    pub(super) fn delivery(&self, send: &Event) -> Option<&'s Event> {
        self.effects(send).find(|effect| matches!(effect.kind, SimEventKind::Delivered { .. }))
    }
}
