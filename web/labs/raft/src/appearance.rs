//! The words and colors for a replica's state, which the board and the inspector share.

use shardlab_lab_raft::view::view_model::{MembershipStatus, RaftRole, ReplicaView};
use shardlab_ui::player::session::{NodeId, NodeSnapshot, PowerState};

/// The one word that best describes a replica. It combines the node's power state, its membership
/// and its Raft role; if several variants apply, the first one wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReplicaState {
    Crashed,
    Paused,
    Leader,
    /// Lost its disk, and neither votes nor counts toward a quorum until the group readmits it.
    DiskLost,
    Learner,
    NonMember,
    Follower,
    PreCandidate,
    Candidate,
}

impl ReplicaState {
    pub(super) fn of(node: &NodeSnapshot, replica: &ReplicaView) -> Self {
        match (node.power, replica.membership, replica.role) {
            // A replica has no role while its node is down.
            (PowerState::Down, ..) | (.., None) => Self::Crashed,
            (PowerState::Paused, ..) => Self::Paused,
            (.., Some(RaftRole::Leader)) => Self::Leader,
            _ if replica.awaits_readmission => Self::DiskLost,
            (_, MembershipStatus::Learner, _) => Self::Learner,
            (_, MembershipStatus::NonMember, _) => Self::NonMember,
            (.., Some(RaftRole::Follower)) => Self::Follower,
            (.., Some(RaftRole::PreCandidate)) => Self::PreCandidate,
            (.., Some(RaftRole::Candidate)) => Self::Candidate,
        }
    }

    pub(super) fn label(self) -> &'static str {
        match self {
            Self::Crashed => "down",
            Self::Paused => "paused",
            Self::Leader => "leader",
            Self::DiskLost => "disk lost",
            Self::Learner => "learner",
            Self::NonMember => "non-member",
            Self::Follower => "follower",
            Self::PreCandidate => "pre-candidate",
            Self::Candidate => "candidate",
        }
    }

    /// The state's identifier in the style sheet and in the `data-state` attribute.
    pub(super) fn dom_name(self) -> &'static str {
        match self {
            Self::Crashed => "crashed",
            Self::DiskLost => "disk-lost",
            Self::NonMember => "outside",
            _ => self.label(),
        }
    }

    /// The status color, from a palette shared by all labs. `moved` is the color of data transfer.
    pub(super) fn css_class(self) -> &'static str {
        match self {
            Self::Crashed | Self::DiskLost => "fault",
            Self::Paused | Self::Candidate | Self::PreCandidate => "waiting",
            Self::Leader => "good",
            Self::Learner => "moved",
            Self::NonMember | Self::Follower => "neutral",
        }
    }
}

/// A candidate's votes, such as `2 of 5`. Joint consensus needs a majority of both the old and the
/// new voters, so each set then has its own count.
pub(crate) fn vote_tally(candidate: &ReplicaView) -> String {
    let tally = |voters: &[NodeId]| {
        let granted = candidate.vote_responses.iter().filter(|vote| vote.is_granted);
        let count = granted.filter(|vote| voters.contains(&vote.voter)).count();
        format!("{count} of {}", voters.len())
    };
    if candidate.outgoing_voters.is_empty() {
        tally(&candidate.voters)
    } else {
        format!("{} old, {} new", tally(&candidate.outgoing_voters), tally(&candidate.voters))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::LABS;
    use shardlab_lab_raft::view::view_model::{self, VoteView};
    use shardlab_ui::player::session::{Session, Time};
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn joint_consensus_counts_old_and_new_votes_separately() {
        let mut session = Session::open(LABS, "raft 3 nodes\nend 1s\n");
        session.seek(Time(500_000));
        let granted = |id| VoteView { voter: NodeId(id), is_granted: true };
        let mut replica = view_model::replicas(&session).remove(0);
        replica.outgoing_voters = [0, 1, 2].map(NodeId).to_vec();
        replica.voters = [2, 3, 4].map(NodeId).to_vec();
        replica.vote_responses = [0, 1, 2].map(granted).to_vec();
        assert_eq!(vote_tally(&replica), "3 of 3 old, 1 of 3 new");
    }
}
