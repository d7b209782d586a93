//! Routes messages to Raft leaders. Protocols address a group by its first replica.
//!
//! Only leaders send on behalf of a group, so the last sender is the presumed leader. Once a
//! request times out, messages are broadcast to all replicas until one answers.

use super::machine::Process;
use super::message::Message;
use super::node::Ctx;
use super::settings::BankSettings;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use shardlab_base::machine::Effect;
use shardlab_base::{NodeId, Time};

#[derive(Clone, Debug)]
pub(super) struct LeaderRouter {
    settings: Rc<BankSettings>,
    /// By group: the presumed leader and the time of the oldest unanswered request.
    leaders: BTreeMap<NodeId, (NodeId, Option<Time>)>,
}

impl LeaderRouter {
    pub(super) fn new(settings: &Rc<BankSettings>) -> Self {
        Self { settings: settings.clone(), leaders: BTreeMap::new() }
    }

    /// Records the sender as leader and returns its group's address.
    pub(super) fn observe_sender(&mut self, from: NodeId) -> NodeId {
        let group = self.settings.group_address(from);
        self.leaders.insert(group, (from, None));
        group
    }

    /// Emits an effect of the wrapped protocol state machine, routing any message to a leader.
    pub(super) fn forward_effect(&mut self, effect: Effect<Process>, ctx: Ctx<'_, '_>) {
        match effect {
            Effect::Send { to, message } => self.send(to, message, ctx),
            Effect::SetTimer { timer, after } => ctx.set_timer(timer, after),
            Effect::CancelTimer(timer) => ctx.cancel_timer(timer),
            Effect::Persist(write) => ctx.persist(write),
            Effect::Fence => ctx.fence(),
            Effect::Trace(event) => ctx.trace(event),
            Effect::Halt => ctx.halt(),
            // The commit protocols never emit these; they answer clients with messages.
            Effect::Reply { .. } | Effect::ReadDisk { .. } => {}
        }
    }

    pub(super) fn send(&mut self, to: NodeId, message: Message, ctx: Ctx<'_, '_>) {
        let Some(replicas) = self.settings.replicas(to) else { return ctx.send(to, message) };
        // A message to the sender's own group stays here, since the sender is that group's leader.
        if replicas.contains(&ctx.id) {
            return ctx.send(ctx.id, message);
        }
        let (leader, unanswered_since) = self.leaders.entry(to).or_insert((to, None));
        if unanswered_since.is_some_and(|since| ctx.now.since(since) >= self.settings.timeout) {
            for replica in replicas {
                ctx.send(*replica, message.clone());
            }
            return;
        }
        if message.expects_reply(self.settings.protocol) {
            unanswered_since.get_or_insert(ctx.now);
        }
        ctx.send(*leader, message);
    }
}
