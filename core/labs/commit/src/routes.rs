//! Routes messages to Raft leaders. Protocols address a group by its first replica.
//!
//! Only leaders send on behalf of a group, so the last sender is the presumed leader. Once a
//! request times out, messages are broadcast to all replicas until one answers.

use super::machine::Process;
use super::message::Message;
use super::node::Out;
use super::setting::Setting;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use shardlab_base::machine::Effect;
use shardlab_base::{NodeId, Time};

#[derive(Clone, Debug)]
pub(super) struct Routes {
    setting: Rc<Setting>,
    /// By group: the presumed leader and the time of the oldest unanswered request.
    leaders: BTreeMap<NodeId, (NodeId, Option<Time>)>,
}

impl Routes {
    pub(super) fn new(setting: &Rc<Setting>) -> Self {
        Self { setting: setting.clone(), leaders: BTreeMap::new() }
    }

    /// Records the sender as leader and returns its group's address.
    pub(super) fn heard(&mut self, from: NodeId) -> NodeId {
        let group = self.setting.group(from);
        self.leaders.insert(group, (from, None));
        group
    }

    /// Emits an effect of an embedded node, routing any message.
    pub(super) fn pass_on(&mut self, effect: Effect<Process>, turn: Out<'_, '_>) {
        match effect {
            Effect::Send { to, message } => self.send(to, message, turn),
            Effect::Arm { timer, after } => turn.arm(timer, after),
            Effect::Disarm(timer) => turn.disarm(timer),
            Effect::Save(write) => turn.save(write),
            Effect::Fence => turn.fence(),
            Effect::Note(note) => turn.note(note),
            Effect::Halt => turn.halt(),
            Effect::Reply { .. } | Effect::Fetch { .. } => {}
        }
    }

    pub(super) fn send(&mut self, to: NodeId, message: Message, turn: Out<'_, '_>) {
        let Some(replicas) = self.setting.replicas(to) else { return turn.send(to, message) };
        if replicas.contains(&turn.id) {
            return turn.send(turn.id, message);
        }
        let (leader, owes) = self.leaders.entry(to).or_insert((to, None));
        if owes.is_some_and(|since| turn.now.since(since) >= self.setting.timeout) {
            for replica in replicas {
                turn.send(*replica, message.clone());
            }
            return;
        }
        if message.is_question(self.setting.protocol) {
            owes.get_or_insert(turn.now);
        }
        turn.send(*leader, message);
    }
}
