//! Keeps the leaders spread over the machines, as Kafka's preferred leader election does.
//!
//! A leader does most of its group's work, but Raft elects whichever replica times out first. A new
//! or restarted machine may therefore lead nothing, and relieve nobody. With `preferred-leaders`,
//! any other leader hands over to the group's first replica once that is responsive and up to date.
//!
//! For example, n5 joins and founds a group on n5, n1 and n2. If n1 wins the election, it transfers
//! the leadership to n5 at its next poll.

use super::{Handler, Server};
use crate::configuration::CONTROLLER;
use crate::service::Service;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_raft::host::GroupId;
use shardlab_raft::machine::Request as RaftRequest;

impl<S: Service, H: Handler<Service = S>> Server<S, H> {
    pub(super) fn yield_to_preferred_leaders(&mut self, self_id: NodeId, now: Time) {
        if !self.config.has_preferred_leaders {
            return;
        }
        let groups: Vec<GroupId> = self.host.replicas().map(|(group, _)| group).collect();
        for group in groups.into_iter().filter(|group| *group != CONTROLLER) {
            if let Some(preferred) = self.machines(group).first().copied()
                && preferred != self_id
                && self.can_take_over(group, preferred, now)
            {
                self.queue_raft_request(group, RaftRequest::TransferLeadership(preferred));
            }
        }
    }

    /// A group accepts no writes during a transfer, so only one that will be quick is attempted.
    fn can_take_over(&self, group: GroupId, successor: NodeId, now: Time) -> bool {
        let Some(replica) = self.local_leader(group) else { return false };
        let raft = replica.node();
        let peer = raft.progress().iter().find(|peer| peer.node == successor);
        let Some(progress) = peer.map(|peer| &peer.progress) else { return false };
        let is_responsive =
            progress.last_contact.is_some_and(|at| now.since(at) <= self.config.poll_interval);
        is_responsive
            && progress.matched >= raft.commit_index()
            && raft.members().is_voter(successor)
    }
}
