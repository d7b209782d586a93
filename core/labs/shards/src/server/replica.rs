//! How a replica goes to another machine.
//!
//! A configuration names the machines of a group. The new one makes an empty replica (`order.rs`); the group's leader changes the
//! members of its Raft group to those of the configuration that the group goes by, so the newcomer is a learner until it keeps up.
//! The old machine asks until a leader says that it is no member, and deletes its replica then.
//!
//! **Invariant:** a replica that is deleted holds no entry behind the committed change that left it out. So a late answer does
//! not delete one that has been made a member again.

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

/// The machines that a group is to have, unless these are its members.
pub(super) fn lacking(group: GroupId, member: &Member<Shards>) -> Option<&[NodeId]> {
    let wanted = &member.state().store.configuration()?.group(group)?.machines;
    let members = member.node().members();
    let is_so = members.everybody().all(|it| wanted.contains(&it))
        && wanted.iter().all(|it| members.contains(*it));
    (!is_so).then_some(wanted)
}

impl Server {
    /// True if leaders and replicas move.
    pub(super) fn is_apart(&self) -> bool {
        self.config.manner.is_apart
    }

    /// Asks something of the replica of a group, if that leads.
    pub(super) fn ask_raft(&mut self, group: GroupId, request: RaftRequest<Shards>) {
        if self.led(group).is_some() {
            self.work.push_back(Work::Ask(Request::Group(group, request)));
        }
    }

    /// True if a replica here is wanted by no configuration that this machine knows of.
    pub(super) fn is_spare(&self, group: GroupId, own: NodeId) -> bool {
        let machines = self.machines(group);
        self.is_apart() && !machines.is_empty() && !machines.contains(&own)
    }

    /// A machine of a group that has moved away, for a client that does not know of that.
    pub(super) fn successor(&self, group: GroupId, op: u32, own: NodeId) -> Option<NodeId> {
        let machines = self.is_spare(group, own).then(|| self.machines(group))?;
        Some(machines[op as usize % machines.len()])
    }

    /// Leaders bring their members in line, and spare replicas ask whether they may go.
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

    /// A machine asks whether a group that may be led here needs its replica.
    pub(super) fn spare(&self, from: NodeId, group: GroupId, turn: &mut ProcessTurn<'_>) {
        let Some(node) = self.led(group).map(Member::node) else { return };
        if !node.members().contains(from) && node.members_since() <= node.commit() {
            turn.send(from, Message::Retire(group, node.commit()));
        }
    }

    /// The replica here is no member by what is committed up to there.
    pub(super) fn retire(&mut self, group: GroupId, index: Index, turn: &mut ProcessTurn<'_>) {
        let is_old =
            self.host.member(group).is_some_and(|it| it.node().log().last().index <= index);
        if is_old && self.is_spare(group, turn.id) {
            turn.note(Note::Retired(group));
            // In this very turn, before the replica can hear anything else.
            let request = Request::Destroy(group);
            self.drive(Input::Request { id: RequestId(0), request }, None, turn);
        }
    }
}
