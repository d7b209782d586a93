//! Request forwarding during migration (`forward`). The target holds requests until the shard
//! arrives and the source forwards late ones. Responses go directly to the client.
//!
//! A forwarded request is as safe as a delayed or duplicated one. It carries the sender's epoch and
//! a lagging group holds it, which prevents loops.
//!
//! A previous owner may still serve the shard of a held request, so a copy goes there too;
//! deduplication suppresses the second execution.

use super::{Server, Work};
use crate::configuration::{CONFIGURATIONS, Configuration, Group, ShardId};
use crate::data::Call;
use crate::machine::ProcessTurn;
use crate::message::{Forward, Message, Note};
use crate::store::Phase;
use crate::whereabouts::Whereabouts;
use alloc::boxed::Box;
use alloc::rc::Rc;
use shardlab_base::NodeId;
use shardlab_raft::host::GroupId;
use shardlab_runtime::client::Verb;
use shardlab_storage::Key;

const SEEKS: u32 = 3;

impl Server {
    pub(super) fn not_served(&self, call: &Call, group: GroupId, shard: ShardId) -> Message {
        let number = self.host.member(group).map_or(0, |it| it.state().store.number());
        let holder = self.holder(group, shard, &call.what.key);
        let whereabouts = Rc::new(Whereabouts { group, shard, holder });
        Message::NotServed { op: call.op, number, whereabouts }
    }

    /// The shard's likely holder and the first epoch at which it may hand off: the source if the
    /// shard is awaited, else the group it was recently sent to, else its owner.
    fn holder(&self, group: GroupId, shard: ShardId, key: &Key) -> Option<(Group, u32)> {
        let store = &self.host.member(group)?.state().store;
        let known = store.configuration()?;
        // The key's region ID may differ between epochs.
        let owner =
            |it: &Configuration| it.owner(if it.regions.is_some() { it.shard(key) } else { shard });
        let gave = |pair: &&[Rc<Configuration>]| owner(&pair[0]) == Some(group);
        let adopted = self.known.get(..known.number as usize).unwrap_or_default();
        let (id, until) = match store.shard(shard).map(|it| it.phase) {
            Some(Phase::Awaited(from)) => (from, known.number),
            _ => {
                let given = adopted.windows(2).rev().take(CONFIGURATIONS).find(gave);
                let by = given.map_or(known, |pair| &pair[1]);
                (owner(by).filter(|owner| *owner != group)?, by.number + 1)
            }
        };
        let holder = self.known.iter().rev().chain([known]).find_map(|it| it.group(id))?;
        Some((holder.clone(), until))
    }

    /// Scans are never forwarded, because the client tracks which group covers which shard.
    pub(super) fn forwards(&self, call: &Call) -> bool {
        self.config.manner.forwards && !matches!(call.what.verb, Verb::Scan(_))
    }

    /// Handles a request for a shard not served here. `forwarded_by` is the previous hop and its
    /// epoch.
    pub(super) fn pass_on(
        &mut self,
        client: NodeId,
        (group, shard): (GroupId, ShardId),
        call: &Rc<Call>,
        passed: Option<(GroupId, u32)>,
        turn: &mut ProcessTurn<'_>,
    ) {
        let known = self.led(group).and_then(|it| it.state().store.configuration().cloned());
        let Some(known) = known else { return };
        let number = passed.map_or(0, |(_, number)| number);
        let to = known.owner(shard).filter(|owner| *owner != group && known.number >= number);
        turn.note(Note::Forwarded { shard, key: call.what.key.clone(), to });
        let (call, by) = (call.clone(), group);
        let forward =
            Forward { client, group, call, number: known.number, is_first: true, by, seeks: None };
        let Some(owner) = to else {
            self.wait(client, (group, shard), &forward.call, number.max(known.number), turn);
            let passer = passed.map_or(group, |(passer, _)| passer);
            return self.seek(&forward, (shard, passer), SEEKS, turn);
        };
        // The shard may still be at an intermediate owner.
        self.seek(&Forward { by: owner, ..forward.clone() }, (shard, owner), SEEKS, turn);
        let Some(target) = self.target(owner, turn.id) else { return };
        turn.send(target, Message::Forward(Box::new(Forward { group: owner, ..forward })));
        // Update the client's routing.
        turn.send(client, Message::Configurations([known].into()));
    }

    fn seek(
        &self,
        it: &Forward,
        (shard, asked): (ShardId, GroupId),
        seeks: u32,
        turn: &mut ProcessTurn<'_>,
    ) {
        let holder = self.holder(it.group, shard, &it.call.what.key).map(|(holder, _)| holder);
        let Some(holder) = holder.filter(|holder| seeks > 0 && holder.id != asked) else { return };
        turn.note(Note::Forwarded { shard, key: it.call.what.key.clone(), to: Some(holder.id) });
        // The previous owner's leader is unknown, so send to all its replicas.
        let copy = Forward { group: holder.id, is_first: false, seeks: Some(seeks), ..it.clone() };
        for machine in holder.machines.iter() {
            turn.send(*machine, Message::Forward(Box::new(copy.clone())));
        }
    }

    pub(super) fn forwarded(&mut self, it: &Forward, turn: &mut ProcessTurn<'_>) {
        let Forward { client, group, ref call, number, is_first, by, seeks } = *it;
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
        match seeks {
            Some(seeks) => self.seek(it, (shard, by), seeks.saturating_sub(1), turn),
            None => self.pass_on(client, (group, shard), call, Some((by, number)), turn),
        }
    }
}
