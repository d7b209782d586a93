//! Faults that target a single in-flight message, with which a scenario can force one particular
//! interleaving. See the [crate's terms](crate#terms).
//!
//! A message is addressed by its link and its zero-based `index` in arrival order. For example, if
//! n1 has sent two messages to n2, delaying index 0 lets the second overtake the first.
//!
//! The message's arrival is taken out of the event queue and, unless it is dropped, scheduled anew.
//! It then follows any other event that is due at the same time. The resulting trace events go to
//! `out`, with the message's send event (`send_seq`) as their cause.

use super::slot::ScheduledEvent;
use super::{MessageFault, World};
use crate::queue::Timed;
use crate::trace::{Event, Fault, LossReason, SimEventKind};
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::machine::Machine;

impl<M: Machine> World<M> {
    /// Replaces a message by the result of `mutate`. Returns false if the message does not exist or
    /// `mutate` returns `None`.
    pub fn mutate_message(
        &mut self,
        from: NodeId,
        to: NodeId,
        index: usize,
        mutate: impl Fn(&M::Message) -> Option<M::Message>,
        out: &mut Vec<Event<M>>,
    ) -> bool {
        // Inspect the message before removing it, so that a failed attempt leaves the order intact.
        let original = self.find_in_flight(from, to, index);
        let Some(mutated) = original.and_then(mutate) else { return false };
        let found = self.remove_in_flight(from, to, index);
        let Some(Timed { due, item: mut scheduled }) = found else { return false };
        let ScheduledEvent::Arrival { message, send_seq, .. } = &mut scheduled else {
            return false;
        };
        *message = mutated;
        let kind = SimEventKind::Fault(Fault::MessageMutated);
        self.trace.write(out, self.now, to, *send_seq, kind);
        self.queue.push(due, scheduled);
        true
    }

    /// The message that `remove_in_flight` would remove.
    fn find_in_flight(&self, from: NodeId, to: NodeId, index: usize) -> Option<&M::Message> {
        let mut on_link = self.queue.sorted().into_iter().filter_map(|queued| match queued.item {
            ScheduledEvent::Arrival { from: sender, to: receiver, message, .. } => {
                (*sender == from && *receiver == to).then_some(message)
            }
            _ => None,
        });
        on_link.nth(index)
    }

    /// Takes a message's arrival out of the queue, and returns it with its due time.
    pub(super) fn remove_in_flight(
        &mut self,
        from: NodeId,
        to: NodeId,
        index: usize,
    ) -> Option<Timed<ScheduledEvent<M>>> {
        let mut seen = 0;
        // `remove_first` offers the events in the order in which they are due.
        self.queue.remove_first(|_, scheduled| {
            let ScheduledEvent::Arrival { from: sender, to: receiver, .. } = scheduled else {
                return false;
            };
            if *sender != from || *receiver != to {
                return false;
            }
            seen += 1;
            seen == index + 1
        })
    }

    /// Drops, delays or duplicates a message. Returns false if there is no such message.
    pub fn inject_message_fault(
        &mut self,
        from: NodeId,
        to: NodeId,
        index: usize,
        fault: MessageFault,
        out: &mut Vec<Event<M>>,
    ) -> bool {
        let found = self.remove_in_flight(from, to, index);
        let Some(Timed { due, item: scheduled }) = found else { return false };
        let ScheduledEvent::Arrival { send_seq, .. } = &scheduled else { return false };
        let send_seq = *send_seq;
        match fault {
            MessageFault::Drop => {
                let kind = SimEventKind::Lost { reason: LossReason::Dropped };
                self.trace.write(out, self.now, to, send_seq, kind);
            }
            MessageFault::Delay(delay) => {
                let kind = SimEventKind::Fault(Fault::MessageDelayed { delay_micros: delay.0 });
                self.trace.write(out, self.now, to, send_seq, kind);
                self.queue.push(due + delay, scheduled);
            }
            MessageFault::Duplicate => {
                let kind = SimEventKind::Fault(Fault::MessageDuplicated);
                self.trace.write(out, self.now, to, send_seq, kind);
                self.queue.push(due, scheduled.clone());
                self.queue.push(due, scheduled);
            }
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use crate::ping::{Ping, PingConfig};
    use crate::{DiskProfile, LinkProfile, World};
    use alloc::vec::Vec;
    use shardlab_base::{DelayDistribution, Duration, NodeId};

    #[test]
    fn a_failed_mutation_keeps_the_order_of_messages() {
        let latency = DelayDistribution::Constant(Duration::millis(1));
        let links = LinkProfile { latency, bandwidth: 0, ..LinkProfile::default() };
        let (mut world, mut events) = (World::<Ping>::new(/* seed */ 1, links), Vec::new());
        let config = PingConfig { neighbour: NodeId(1), interval: Duration::ZERO };
        let sender = world.add_node(/* stream_id */ 0, config, DiskProfile::default());
        let receiver = world.add_node(/* stream_id */ 1, config, DiskProfile::default());
        // Each boot sends a ping, and both pings are due at the same time.
        world.start(sender, &mut events);
        let first_send_seq = world.next_event_seq() - 1;
        world.crash(sender, &mut events);
        world.start(sender, &mut events);
        assert!(!world.mutate_message(sender, receiver, 0, |_| None, &mut events));
        events.clear();
        world.step(&mut events);
        assert_eq!(events[0].cause, first_send_seq);
    }
}
