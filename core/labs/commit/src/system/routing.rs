//! Routes messages to the leaders of Raft groups.
//!
//! The commit protocols address a group by its first replica, but only the group's current leader
//! can handle a message. Only leaders send on behalf of a group, so the router presumes that the
//! last sender from each group still leads. Once a request has gone unanswered for a timeout, the
//! router sends its messages to all replicas of the group until one of them answers.
//!
//! For example, suppose that n1 crashes and n4 takes over its shard. If n4's announcement is lost,
//! the coordinator's `Prepare` goes to n1 in vain. A later one goes to every replica, and n4's vote
//! makes n4 the presumed leader.

use super::machine::Process;
use super::message::Message;
use super::node::Ctx;
use super::settings::BankSettings;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use shardlab_base::machine::{Admission, Effect};
use shardlab_base::{NodeId, Time};

impl Message {
    /// A request that brings a transfer to a node yields to the transfers that already hold locks
    /// there, and is dropped once its sender has stopped waiting.
    pub(crate) fn admission(&self, settings: &BankSettings) -> Admission {
        match self {
            Self::Transfer { .. } => Admission::NEW_WORK.within(settings.attempt_timeout),
            Self::Prepare(_) | Self::ExecuteStep(_) => Admission::NEW_WORK.within(settings.timeout),
            _ => Admission::default(),
        }
    }
}

/// Translates between the addresses of groups and the replicas that lead them.
#[derive(Clone, Debug)]
pub(crate) struct LeaderRouter {
    settings: Rc<BankSettings>,
    /// Keyed by group address.
    routes: BTreeMap<NodeId, Route>,
}

/// What the router knows about one group.
#[derive(Clone, Copy, Debug)]
struct Route {
    presumed_leader: NodeId,
    /// When the oldest request was sent since the group was last heard from.
    unanswered_since: Option<Time>,
}

impl LeaderRouter {
    pub(crate) fn new(settings: &Rc<BankSettings>) -> Self {
        Self { settings: settings.clone(), routes: BTreeMap::new() }
    }

    /// Records the sender as leader and returns its group's address.
    pub(crate) fn observe_sender(&mut self, from: NodeId) -> NodeId {
        let group = self.settings.group_address(from);
        self.routes.insert(group, Route { presumed_leader: from, unanswered_since: None });
        group
    }

    /// Emits an effect of the wrapped protocol state machine, routing any message to a leader.
    pub(crate) fn forward_effect(&mut self, effect: Effect<Process>, ctx: Ctx<'_, '_>) {
        match effect {
            Effect::Send { to, message, .. } => self.send(to, message, ctx),
            Effect::SetTimer { timer, after } => ctx.set_timer(timer, after),
            Effect::CancelTimer(timer) => ctx.cancel_timer(timer),
            Effect::Notify(timer) => ctx.notify(timer),
            Effect::Persist(write) => ctx.persist(write),
            Effect::Fence => ctx.fence(),
            Effect::Trace(event) => ctx.trace(event),
            Effect::Halt => ctx.halt(),
            // The commit protocols never emit these; they answer clients with messages.
            Effect::Reply { .. } | Effect::ReadDisk { .. } => {}
        }
    }

    /// Sends a message to the group with the address `to`, or to that node if it is not replicated.
    pub(crate) fn send(&mut self, to: NodeId, message: Message, ctx: Ctx<'_, '_>) {
        let admission = message.admission(&self.settings);
        let Some(replicas) = self.settings.replicas(to) else {
            return ctx.send_with(to, message, admission);
        };
        // A message to the sender's own group stays here, since the sender is that group's leader.
        if replicas.contains(&ctx.id) {
            return ctx.send(ctx.id, message);
        }
        let Route { presumed_leader, unanswered_since } =
            self.routes.entry(to).or_insert(Route { presumed_leader: to, unanswered_since: None });
        if unanswered_since.is_some_and(|since| ctx.now.since(since) >= self.settings.timeout) {
            for replica in replicas {
                ctx.send_with(*replica, message.clone(), admission);
            }
            return;
        }
        if message.expects_reply(self.settings.protocol) {
            unanswered_since.get_or_insert(ctx.now);
        }
        ctx.send_with(*presumed_leader, message, admission);
    }
}
