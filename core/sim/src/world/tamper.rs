//! Faults that target a single in-flight message, with which a scenario can force one particular
//! interleaving. See the [crate's terms](crate#terms).
//!
//! A message is addressed by its link and its zero-based `index` in arrival order. Its arrival is
//! taken out of the event queue and, unless it is dropped, put back. The resulting trace events go
//! to `out`, with the message's send event (`send_seq`) as their cause.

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
        let Some(Timed { due, item: mut scheduled }) = self.remove_in_flight(from, to, index)
        else {
            return false;
        };
        let mut mutated_seq = None;
        if let ScheduledEvent::Arrival { message, send_seq, .. } = &mut scheduled
            && let Some(mutated) = mutate(message)
        {
            *message = mutated;
            mutated_seq = Some(*send_seq);
        }
        if let Some(send_seq) = mutated_seq {
            let kind = SimEventKind::Fault(Fault::MessageMutated);
            self.trace.write(out, self.now, to, send_seq, kind);
        }
        self.queue.push(due, scheduled);
        mutated_seq.is_some()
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
