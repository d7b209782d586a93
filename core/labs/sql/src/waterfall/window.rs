//! The events of a cluster while a statement ran, indexed by cause.

use crate::event::StatementOutcome;
use crate::{Message, Process, SqlEvent};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::{NodeId, NodeTable, Time};
use shardlab_runtime::lab;
use shardlab_runtime::session::Session;
use shardlab_sim::{SimEventKind, Trace};

pub(super) type Event = shardlab_sim::Event<lab::Process>;

pub(crate) fn sent(event: &Event) -> Option<&Message> {
    let SimEventKind::Sent { message, .. } = &event.kind else { return None };
    message.get::<Process>()
}

pub(crate) fn traced(event: &Event) -> Option<&SqlEvent> {
    let SimEventKind::Traced(payload) = &event.kind else { return None };
    payload.get::<Process>()
}

pub(super) struct Window<'s> {
    pub(super) start: Time,
    pub(super) end: Time,
    pub(super) events: Vec<&'s Event>,
    effects: BTreeMap<u32, Vec<&'s Event>>,
    trace: &'s Trace<lab::Process>,
    nodes: &'s NodeTable,
}

impl<'s> Window<'s> {
    pub(super) fn of_statement(
        session: &'s Session,
        completed: &Event,
        outcome: &StatementOutcome,
    ) -> Option<Self> {
        let (trace, nodes) = (session.timeline().trace(), &session.timeline().frontier().nodes);
        let earlier = (0..completed.seq).rev().filter_map(|seq| trace.get(seq));
        let started = earlier.filter(|it| it.node == completed.node).find(|it| {
            matches!(traced(it), Some(SqlEvent::Started { client, .. }) if *client == outcome.client)
        })?;
        let cluster = |event: &Event| nodes.get(event.node).map(|it| it.cluster);
        let events = trace.since(started.seq).take_while(|it| it.seq < completed.seq);
        let events: Vec<_> = events.filter(|it| cluster(it) == cluster(completed)).collect();
        let mut effects = BTreeMap::<_, Vec<_>>::new();
        for event in &events {
            effects.entry(event.cause).or_default().push(*event);
        }
        Some(Self { start: started.at, end: completed.at, events, effects, trace, nodes })
    }

    pub(super) fn name(&self, node: NodeId) -> &str {
        self.nodes.get(node).map_or("", |it| &it.short_name)
    }

    pub(super) fn messages(&self) -> impl Iterator<Item = (&'s Event, &'s Message)> {
        self.events.iter().filter_map(|event| Some((*event, sent(event)?)))
    }

    pub(super) fn effects(&self, cause: &Event) -> impl Iterator<Item = &'s Event> {
        self.effects.get(&cause.seq).into_iter().flatten().copied()
    }

    /// The chain of causes, nearest first.
    pub(super) fn ancestors(&self, event: &Event) -> impl Iterator<Item = &'s Event> {
        core::iter::successors(self.trace.get(event.cause), |it| self.trace.get(it.cause))
    }

    pub(super) fn delivery(&self, send: &Event) -> Option<&'s Event> {
        self.effects(send).find(|it| matches!(it.kind, SimEventKind::Delivered { .. }))
    }
}
