//! Faults that target a single in-flight message.
//!
//! A message is addressed by its link and its zero-based `index` in arrival order. The resulting
//! trace events go to `out`, with the message's send event (`send_seq`) as their cause.

use super::slot::ScheduledEvent;
use super::{MessageFault, World};
use crate::trace::{Event, Fault, LossReason, SimEventKind};
use alloc::vec::Vec;
use shardlab_base::machine::Machine;
use shardlab_base::{NodeId, Time};

impl<M: Machine> World<M> {
    /// Returns false if the message does not exist or `mutate` does not apply.
    pub fn mutate_message(
        &mut self,
        from: NodeId,
        to: NodeId,
        index: usize,
        mutate: impl Fn(&M::Message) -> Option<M::Message>,
        out: &mut Vec<Event<M>>,
    ) -> bool {
        let Some((due, mut pending)) = self.remove_in_flight(from, to, index) else { return false };
        let mut mutated_seq = None;
        if let ScheduledEvent::Arrival { message, send_seq, .. } = &mut pending
            && let Some(mutated) = mutate(message)
        {
            *message = mutated;
            mutated_seq = Some(*send_seq);
        }
        if let Some(send_seq) = mutated_seq {
            self.trace.write(
                out,
                self.now,
                to,
                send_seq,
                SimEventKind::Fault(Fault::MessageMutated),
            );
        }
        self.queue.push(due, pending);
        mutated_seq.is_some()
    }

    pub(super) fn remove_in_flight(
        &mut self,
        from: NodeId,
        to: NodeId,
        index: usize,
    ) -> Option<(Time, ScheduledEvent<M>)> {
        let mut seen = 0;
        self.queue.remove_first(|_, pending| match pending {
            ScheduledEvent::Arrival { from: sender, to: receiver, .. }
                if (*sender, *receiver) == (from, to) =>
            {
                seen += 1;
                seen == index + 1
            }
            _ => false,
        })
    }

    /// Returns false if there is no such message.
    pub fn inject_message_fault(
        &mut self,
        from: NodeId,
        to: NodeId,
        index: usize,
        fault: MessageFault,
        out: &mut Vec<Event<M>>,
    ) -> bool {
        let found = self.remove_in_flight(from, to, index);
        let Some((due, pending)) = found else { return false };
        let ScheduledEvent::Arrival { send_seq, .. } = &pending else { return false };
        let send_seq = *send_seq;
        match fault {
            MessageFault::Drop => {
                self.trace.write(
                    out,
                    self.now,
                    to,
                    send_seq,
                    SimEventKind::Lost { reason: LossReason::Dropped },
                );
            }
            MessageFault::Delay(delay) => {
                let kind = SimEventKind::Fault(Fault::MessageDelayed { delay_micros: delay.0 });
                self.trace.write(out, self.now, to, send_seq, kind);
                self.queue.push(due + delay, pending);
            }
            MessageFault::Duplicate => {
                self.trace.write(
                    out,
                    self.now,
                    to,
                    send_seq,
                    SimEventKind::Fault(Fault::MessageDuplicated),
                );
                self.queue.push(due, pending.clone());
                self.queue.push(due, pending);
            }
        }
        true
    }
}
