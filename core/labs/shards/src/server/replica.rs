//! Replica movement.
//!
//! The new node creates an empty replica, and the leader changes the Raft membership to match its
//! adopted configuration; the newcomer is a learner until caught up. The old node deletes its
//! replica once a leader confirms the removal.
//!
//! **Invariant:** a deleted replica holds no entry beyond the commit index that confirmed its
//! removal, so a late reply cannot delete a re-added member.

use super::{Server, Work};
use crate::app::Shards;
use crate::machine::ProcessTurn;
use crate::message::{Message, Note};
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::machine::{Input, RequestId};
use shardlab_raft::Index;
use shardlab_raft::host::{GroupId, Member, Request};
use shardlab_raft::machine::Request as RaftRequest;

/// The configured nodes, if they differ from the Raft membership.
pub(super) fn lacking(group: GroupId, member: &Member<Shards>) -> Option<&[NodeId]> {
    let wanted = &member.state().store.configuration()?.group(group)?.machines;
    let members = member.node().members();
    let is_so = members.everybody().all(|it| wanted.contains(&it))
        && wanted.iter().all(|it| members.contains(*it));
    (!is_so).then_some(wanted)
}

impl Server {
    pub(super) fn is_apart(&self) -> bool {
        self.config.manner.is_apart
    }

    pub(super) fn ask_raft(&mut self, group: GroupId, request: RaftRequest<Shards>) {
        if self.led(group).is_some() {
            self.work.push_back(Work::Ask(Request::Group(group, request)));
        }
    }

    pub(super) fn is_spare(&self, group: GroupId, own: NodeId) -> bool {
        let machines = self.machines(group);
        self.is_apart() && !machines.is_empty() && !machines.contains(&own)
    }

    /// A redirect target for a group that has left this node.
    pub(super) fn successor(&self, group: GroupId, op: u32, own: NodeId) -> Option<NodeId> {
        let machines = self.is_spare(group, own).then(|| self.machines(group))?;
        Some(machines[op as usize % machines.len()])
    }

    pub(super) fn tend_replicas(&mut self, turn: &mut ProcessTurn<'_>) {
        if !self.is_apart() {
            return;
        }
        let groups: Vec<GroupId> = self.host.members().map(|(group, _)| group).collect();
        for group in groups {
            if let Some(member) = self.led(group) {
                let wanted = lacking(group, member).filter(|_| !member.node().members().is_joint());
                if let Some(voters) = wanted.map(<[NodeId]>::to_vec) {
                    self.ask_raft(group, RaftRequest::Members(voters, Vec::new()));
                }
            } else if self.is_spare(group, turn.id) {
                self.machines(group).iter().for_each(|it| turn.send(*it, Message::Spare(group)));
            }
        }
    }

    pub(super) fn spare(&self, from: NodeId, group: GroupId, turn: &mut ProcessTurn<'_>) {
        let Some(node) = self.led(group).map(Member::node) else { return };
        if !node.members().contains(from) && node.members_since() <= node.commit() {
            turn.send(from, Message::Retire(group, node.commit()));
        }
    }

    pub(super) fn retire(&mut self, group: GroupId, index: Index, turn: &mut ProcessTurn<'_>) {
        let is_old =
            self.host.member(group).is_some_and(|it| it.node().log().last().index <= index);
        if is_old && self.is_spare(group, turn.id) {
            turn.note(Note::Retired(group));
            // Destroy in this step, before the replica can receive anything else.
            let request = Request::Destroy(group);
            self.drive(Input::Request { id: RequestId(0), request }, None, turn);
        }
    }
}
