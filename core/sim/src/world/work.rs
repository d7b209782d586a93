//! CPU model: a single-server FIFO queue for each node that has a processing cost.
//!
//! A node's slowdown scales its CPU and disk times, but not its links.

use super::slot::Pending;
use super::{Power, World};
use crate::trace::{Aside, Event, Fault, Kind, Loss};
use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use shardlab_base::machine::{Input, Machine};
use shardlab_base::{NodeId, Span, Time};

/// Overrides for a node's costs; `None` keeps the current value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WorkChange {
    /// Service time per message.
    pub message: Option<Span>,
    /// Additional service time per entry in a message.
    pub entry: Option<Span>,
    /// Total egress in bytes per second; 0 is unlimited.
    pub card: Option<u64>,
    /// CPU and disk time multiplier in percent.
    pub slow: Option<u32>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Load {
    /// Queue length, including the message in service.
    pub queue: u32,
    pub queue_most: u32,
    /// Cumulative over the run.
    pub worked: Span,
    /// Service time per message.
    pub message: Span,
}

#[derive(Clone, Debug)]
struct Letter<M: Machine> {
    from: NodeId,
    sent: u32,
    message: M::Message,
}

/// The message at the front of the queue is in service.
#[derive(Clone, Debug)]
pub(super) struct Desk<M: Machine> {
    message: Span,
    entry: Span,
    line: VecDeque<Letter<M>>,
    /// Start and end of the current service interval.
    hand: Option<(Time, Time)>,
    /// Service time left when the node was paused.
    rest: Span,
    /// Invalidates the completion event of an interrupted interval.
    number: u32,
    worked: Span,
    most: u32,
    /// The last processed message and its service time.
    last: Option<(M::Message, Span)>,
    /// `busy_time` when the front message entered service.
    before: Span,
}

impl<M: Machine> Desk<M> {
    fn new() -> Self {
        Self {
            message: Span::ZERO,
            entry: Span::ZERO,
            line: VecDeque::new(),
            hand: None,
            rest: Span::ZERO,
            number: 0,
            worked: Span::ZERO,
            most: 0,
            last: None,
            before: Span::ZERO,
        }
    }

    fn cost(&self, message: &M::Message) -> Span {
        let entries = u128::from(M::message_entries(message));
        let all = u128::from(self.message.0) + u128::from(self.entry.0) * entries;
        Span(all.min(1 << 60) as u64)
    }

    /// Ends the current service interval.
    fn stop(&mut self, now: Time) {
        if let Some((since, until)) = self.hand.take() {
            self.worked = self.worked + now.since(since);
            self.rest = until.since(now);
            self.number = self.number.wrapping_add(1);
        }
    }
}

impl<M: Machine> World<M> {
    /// `None` if the node has no CPU cost.
    #[must_use]
    pub fn load(&self, node: NodeId) -> Option<Load> {
        let desk = self.nodes.get(node.index())?.desk.as_deref()?;
        let queue = desk.line.len() as u32;
        let under_way = desk.hand.map_or(Span::ZERO, |(since, _)| self.now.since(since));
        Some(Load {
            queue,
            queue_most: desk.most,
            worked: desk.worked + under_way,
            message: desk.message,
        })
    }

    /// The last processed message and its service time.
    #[must_use]
    pub fn last_work(&self, node: NodeId) -> Option<(&M::Message, Span)> {
        let (message, took) = self.nodes.get(node.index())?.desk.as_deref()?.last.as_ref()?;
        Some((message, *took))
    }

    /// CPU and disk time multiplier in percent.
    #[must_use]
    pub fn slowness(&self, node: NodeId) -> u32 {
        self.nodes.get(node.index()).map_or(100, |slot| slot.slow)
    }

    /// Changes a node's costs from its next message on.
    pub fn set_work(&mut self, node: NodeId, change: WorkChange, out: &mut Vec<Event<M>>) {
        if node.index() < self.nodes.len() {
            let was = self.burden(node);
            self.preset_work(node, change);
            self.fault(node, Fault::Work { was, is: self.burden(node) }, out);
        }
    }

    /// Score for a one-entry message. The constant makes a slowdown visible even without a CPU
    /// cost.
    fn burden(&self, node: NodeId) -> Aside {
        let slot = &self.nodes[node.index()];
        let cost = slot.desk.as_deref().map_or(Span::ZERO, |desk| desk.message + desk.entry);
        Aside::burden((cost + Span(100)).scaled(slot.slow).0, self.network.card(node), 0)
    }

    /// Like `set_work`, but records no event; for initial configuration.
    pub fn preset_work(&mut self, node: NodeId, change: WorkChange) {
        if let Some(rate) = change.card {
            self.network.set_card(node, rate);
        }
        let slot = &mut self.nodes[node.index()];
        slot.slow = change.slow.unwrap_or(slot.slow);
        if change.message.is_some() || change.entry.is_some() {
            let desk = slot.desk.get_or_insert_with(|| Box::new(Desk::new()));
            desk.message = change.message.unwrap_or(desk.message);
            desk.entry = change.entry.unwrap_or(desk.entry);
        }
    }

    pub(super) fn line_up(&mut self, to: NodeId, from: NodeId, sent: u32, message: M::Message) {
        let Some(desk) = &mut self.nodes[to.index()].desk else { return };
        desk.line.push_back(Letter { from, sent, message });
        desk.most = desk.most.max(desk.line.len() as u32);
        if desk.hand.is_none() {
            self.take_up(to, None);
        }
    }

    /// Starts serving the front message, or resumes it if `remaining` is given.
    fn take_up(&mut self, node: NodeId, rest: Option<Span>) {
        let slot = &mut self.nodes[node.index()];
        let Some(desk) = &mut slot.desk else { return };
        let Some(first) = desk.line.front() else { return };
        let until = self.now + rest.unwrap_or_else(|| desk.cost(&first.message).scaled(slot.slow));
        desk.hand = Some((self.now, until));
        if rest.is_none() {
            desk.before = desk.worked;
        }
        let number = desk.number;
        self.queue.put(until, Pending::Worked { node, number });
    }

    /// Delivers the front message and starts on the next.
    pub(super) fn worked(&mut self, node: NodeId, number: u32, out: &mut Vec<Event<M>>) {
        let now = self.now;
        let Some(desk) = &mut self.nodes[node.index()].desk else { return };
        if desk.number != number || desk.hand.is_none() {
            return;
        }
        desk.stop(now);
        let Some(Letter { from, sent, message }) = desk.line.pop_front() else { return };
        desk.last = Some((message.clone(), Span(desk.worked.0 - desk.before.0)));
        let cause = self.trace.write(out, now, node, sent, Kind::Delivered { from });
        self.turn(node, cause, Input::Message { from, message }, out);
        if self.power(node) == Power::Up {
            self.take_up(node, None);
        }
    }

    pub(super) fn lay_down(&mut self, node: NodeId) {
        let now = self.now;
        if let Some(desk) = &mut self.nodes[node.index()].desk {
            desk.stop(now);
        }
    }

    pub(super) fn go_on(&mut self, node: NodeId) {
        let rest = self.nodes[node.index()].desk.as_ref().map(|desk| desk.rest);
        self.take_up(node, rest);
    }

    pub(super) fn clear_desk(&mut self, node: NodeId, out: &mut Vec<Event<M>>) {
        let now = self.now;
        let Some(desk) = &mut self.nodes[node.index()].desk else { return };
        desk.stop(now);
        for letter in core::mem::take(&mut desk.line) {
            let lost = Kind::Lost { why: Loss::Down };
            self.trace.write(out, now, node, letter.sent, lost);
        }
    }
}
