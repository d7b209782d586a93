//! Collects the effects of one step, and passes them to the simulator in a safe order.
//!
//! The simulator holds back every effect that follows a write until that write is durable. Raft
//! relies on this, and emits its acknowledgements after its write. A program instead waits with
//! `await disk.sync()`, and its messages must leave at once, or it could never acknowledge a write
//! too early. The program's effects therefore go first, and Raft's keep their own order.

use super::ProcessContext;
use crate::system::disk::Write;
use crate::system::halt::Halt;
use crate::system::message::{Envelope, Message, ProgramEvent, Timer};
use crate::system::protocol::DiskChanges;
use crate::system::replica::{RaftContext, RaftNode};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::machine::{Context, Effect};
use shardlab_base::{Duration, NodeId};

#[derive(Default)]
pub(super) struct Outbox {
    pub(super) events: Vec<ProgramEvent>,
    messages: Vec<(NodeId, Envelope)>,
    /// Set if the program has asked for a sync, even one without changes.
    changes: Option<DiskChanges>,
    raft_effects: Vec<Effect<RaftNode>>,
}

impl Outbox {
    /// A context that collects Raft's effects here.
    pub(super) fn raft_context<'c>(
        &'c mut self,
        ctx: &'c mut ProcessContext<'_>,
    ) -> RaftContext<'c> {
        Context::new(ctx.id, ctx.now, ctx.rng, &mut self.raft_effects)
    }

    pub(super) fn send(&mut self, to: NodeId, envelope: Envelope) {
        self.messages.push((to, envelope));
    }

    pub(super) fn sync(&mut self, changes: DiskChanges) {
        self.changes.get_or_insert_default().extend(changes);
    }

    /// Stops the node. Only its trace events are kept, since its last log lines help to explain why.
    pub(super) fn halt(self, reason: Halt, ctx: &mut ProcessContext<'_>) {
        for event in self.events {
            ctx.trace(event);
        }
        ctx.trace(ProgramEvent::Halted(reason));
        ctx.halt();
    }

    /// `log_length` and `is_sole_group` complete Raft's trace events.
    pub(super) fn release(
        self,
        log_length: u32,
        is_sole_group: bool,
        ctx: &mut ProcessContext<'_>,
    ) {
        let Self { events, messages, mut changes, raft_effects } = self;
        for event in events {
            ctx.trace(event);
        }
        for (to, envelope) in messages {
            ctx.send(to, Message::Program(Rc::new(envelope)));
        }
        for effect in raft_effects {
            match effect {
                Effect::Send { to, message, .. } => ctx.send(to, Message::Raft(Rc::new(message))),
                Effect::SetTimer { timer, after } => ctx.set_timer(Timer::Raft(timer), after),
                Effect::CancelTimer(timer) => ctx.cancel_timer(Timer::Raft(timer)),
                Effect::Notify(timer) => ctx.notify(Timer::Raft(timer)),
                Effect::Persist(write) => persist(changes.take(), Some(write), ctx),
                // Behind the fence, the program's write could be overtaken by one of a later step.
                Effect::Fence => {
                    persist(changes.take(), None, ctx);
                    ctx.fence();
                }
                Effect::Trace(event) => {
                    ctx.trace(ProgramEvent::Raft { event, log_length, is_sole_group });
                }
                Effect::Halt => ctx.halt(),
                // A Raft node that is called through its methods emits neither.
                Effect::Reply { .. } | Effect::ReadDisk { .. } => {}
            }
        }
        persist(changes, None, ctx);
    }
}

/// Writes both parts as one batch, if there is any.
fn persist(
    changes: Option<DiskChanges>,
    raft: Option<shardlab_raft::Write<crate::system::replica::JsonLog>>,
    ctx: &mut ProcessContext<'_>,
) {
    let is_program_waiting = changes.is_some();
    if is_program_waiting || raft.is_some() {
        ctx.persist(Write { keys: changes.unwrap_or_default(), raft });
    }
    if is_program_waiting {
        // The write holds this timer back, so it fires when the write is durable.
        ctx.set_timer(Timer::Synced, Duration::ZERO);
    }
}
