//! With `forward` nobody is refused because a shard moves: a call waits at the new owner until the shard is there, and the old
//! owner passes on what still comes to it. The answer goes straight to the client.
//!
//! A call that is passed on is one that is late, or comes twice, so it needs no more care than these. It names the
//! configuration by which it was passed on, and a group that has not come so far lets it wait: so it does not go round.

use super::{Server, Work};
use crate::base::NodeId;
use crate::client::Verb;
use crate::raft::host::GroupId;
use crate::tenant::shards::configuration::ShardId;
use crate::tenant::shards::data::Call;
use crate::tenant::shards::machine::ProcessTurn;
use crate::tenant::shards::message::{Forward, Message, Note};
use alloc::boxed::Box;
use alloc::sync::Arc;

impl Server {
    /// True if a call is not to be refused. A scan is: its client has to know who has which part.
    pub(super) fn forwards(&self, call: &Call) -> bool {
        self.config.manner.forwards && !matches!(call.what.verb, Verb::Scan(_))
    }

    /// A group that is led here does not serve the shard of a call, which somebody has sent by that configuration.
    pub(super) fn pass_on(
        &mut self,
        client: NodeId,
        (group, shard): (GroupId, ShardId),
        call: &Arc<Call>,
        number: u32,
        turn: &mut ProcessTurn<'_>,
    ) {
        let known = self.led(group).and_then(|it| it.state().store.configuration().cloned());
        let Some(known) = known else { return };
        let to = known.owner(shard).filter(|owner| *owner != group && known.number >= number);
        turn.note(Note::Forwarded { shard, key: call.what.key.clone(), to });
        let Some(owner) = to else {
            return self.wait(client, (group, shard), call, number.max(known.number), turn);
        };
        let Some(target) = self.target(owner, turn.id) else { return };
        let (call, number) = (call.clone(), known.number);
        let forward = Forward { client, group: owner, call, number, is_first: true };
        turn.send(target, Message::Forward(Box::new(forward)));
        // The next time the client asks the right group.
        turn.send(client, Message::Configurations([known].into()));
    }

    /// A call was passed on to this machine.
    pub(super) fn forwarded(&mut self, it: &Forward, turn: &mut ProcessTurn<'_>) {
        let Forward { client, group, ref call, number, is_first } = *it;
        let Some(member) = self.led(group) else {
            if let Some(leader) = self.leader(group, turn.id).filter(|_| is_first) {
                let again = Forward { is_first: false, ..it.clone() };
                turn.send(leader, Message::Forward(Box::new(again)));
            }
            return;
        };
        let store = &member.state().store;
        let shard = store.meant(call);
        if store.serves(shard) {
            self.work.push_back(Work::Call(client, group, call.clone()));
            return self.go_on(turn);
        }
        self.pass_on(client, (group, shard), call, number, turn);
    }
}
