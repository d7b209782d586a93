//! Faults that target a single in-flight message.

use super::slot::Pending;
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
        let mut done = None;
        if let Pending::Arrival { message, sent, .. } = &mut pending
            && let Some(mutated) = mutate(message)
        {
            *message = mutated;
            done = Some(*sent);
        }
        if let Some(sent) = done {
            self.trace.write(out, self.now, to, sent, SimEventKind::Fault(Fault::Mutated));
        }
        self.queue.push(due, pending);
        done.is_some()
    }

    pub(super) fn remove_in_flight(
        &mut self,
        from: NodeId,
        to: NodeId,
        index: usize,
    ) -> Option<(Time, Pending<M>)> {
        let mut seen = 0;
        self.queue.remove_first(|_, pending| match pending {
            Pending::Arrival { from: f, to: t, .. } if (*f, *t) == (from, to) => {
                seen += 1;
                seen == index + 1
            }
            _ => false,
        })
    }

    /// `index` is zero-based, in arrival order on the link. Returns false if there is no such
    /// message.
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
        let Pending::Arrival { sent, .. } = &pending else { return false };
        let sent = *sent;
        match fault {
            MessageFault::Drop => {
                self.trace.write(
                    out,
                    self.now,
                    to,
                    sent,
                    SimEventKind::Lost { reason: LossReason::Dropped },
                );
            }
            MessageFault::Delay(by) => {
                let kind = SimEventKind::Fault(Fault::Delayed { by: by.0 });
                self.trace.write(out, self.now, to, sent, kind);
                self.queue.push(due + by, pending);
            }
            MessageFault::Duplicate => {
                self.trace.write(out, self.now, to, sent, SimEventKind::Fault(Fault::Duplicated));
                self.queue.push(due, pending.clone());
                self.queue.push(due, pending);
            }
        }
        true
    }
}
