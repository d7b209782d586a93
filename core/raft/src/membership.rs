//! Cluster membership: single-server changes and joint consensus (dissertation, chapter 4).

use alloc::vec::Vec;
use serde::{Deserialize, Serialize};
use shardlab_base::NodeId;
use shardlab_base::hash::tagged;

/// Identifies a node's persistent state. A node that loses data takes a new id, so that it is not
/// credited with the old one's votes and acknowledgements.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct ReplicaId(pub u32);

impl ReplicaId {
    /// The id of a node that has never lost data.
    pub const FIRST: Self = Self(0);
}

/// A member that rejoined under a new replica id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Returned {
    pub node: NodeId,
    pub replica: ReplicaId,
    /// A former voter, to be promoted once it has caught up.
    pub voter: bool,
}

/// The membership to adopt once all new voters have caught up.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Wanted {
    pub voters: Vec<NodeId>,
    pub learners: Vec<NodeId>,
}

/// A Raft configuration. All lists are sorted and free of duplicates.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Membership {
    pub voters: Vec<NodeId>,
    /// The old voters during joint consensus; otherwise empty.
    pub outgoing: Vec<NodeId>,
    pub learners: Vec<NodeId>,
    /// Outgoing voters that become learners on leaving joint consensus.
    pub learners_next: Vec<NodeId>,
    /// The leader leaves joint consensus as soon as this membership commits.
    pub auto_leave: bool,
    pub returned: Vec<Returned>,
    /// Stored in the log so that the next leader can complete the change.
    pub wanted: Option<Wanted>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    Voter(NodeId),
    Learner(NodeId),
    Remove(NodeId),
    /// Assigns a new replica id. A voter is demoted to learner until it has caught up.
    Readmit(NodeId, ReplicaId),
}

tagged!(Change {
    0 Voter(a),
    1 Learner(a),
    2 Remove(a),
    3 Readmit(a, b),
});

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum Invalid {
    Joint = 0,
    NotJoint = 1,
    NoVoters = 2,
    TooMany = 3,
}

impl Invalid {
    #[must_use]
    pub fn words(self) -> &'static str {
        match self {
            Self::Joint => "members are being changed already",
            Self::NotJoint => "no change of members is under way",
            Self::NoVoters => "nobody would be left to vote",
            Self::TooMany => "more than one voter changes, which needs a joint step",
        }
    }
}

fn add(list: &mut Vec<NodeId>, node: NodeId) {
    if let Err(place) = list.binary_search(&node) {
        list.insert(place, node);
    }
}

fn take(list: &mut Vec<NodeId>, node: NodeId) {
    list.retain(|other| *other != node);
}

impl Membership {
    #[must_use]
    pub fn of(voters: impl IntoIterator<Item = NodeId>) -> Self {
        let mut members = Self::default();
        for voter in voters {
            add(&mut members.voters, voter);
        }
        members
    }

    #[must_use]
    pub fn is_joint(&self) -> bool {
        !self.outgoing.is_empty()
    }

    /// Includes outgoing voters.
    #[must_use]
    pub fn votes(&self, node: NodeId) -> bool {
        self.voters.contains(&node) || self.outgoing.contains(&node)
    }

    #[must_use]
    pub fn contains(&self, node: NodeId) -> bool {
        self.votes(node) || self.learners.contains(&node) || self.learners_next.contains(&node)
    }

    /// All voters and learners, sorted and deduplicated.
    pub fn everybody(&self) -> impl Iterator<Item = NodeId> {
        let mut all: Vec<NodeId> = Vec::new();
        for list in [&self.voters, &self.outgoing, &self.learners, &self.learners_next] {
            for node in list {
                add(&mut all, *node);
            }
        }
        all.into_iter()
    }

    fn change(&mut self, changes: &[Change]) -> Result<(), Invalid> {
        for change in changes {
            match *change {
                Change::Voter(node) => {
                    take(&mut self.learners, node);
                    take(&mut self.learners_next, node);
                    add(&mut self.voters, node);
                    self.settle_returned(node);
                }
                Change::Learner(node) if self.learners.contains(&node) => {
                    self.settle_returned(node);
                }
                Change::Learner(node) => {
                    self.settle_returned(node);
                    take(&mut self.voters, node);
                    // A demoted voter stays in the outgoing quorum until joint consensus ends.
                    let still = self.outgoing.contains(&node);
                    add(if still { &mut self.learners_next } else { &mut self.learners }, node);
                }
                Change::Remove(node) => {
                    take(&mut self.voters, node);
                    take(&mut self.learners, node);
                    take(&mut self.learners_next, node);
                    // Keep the replica id: the node may still be an outgoing voter, or rejoin
                    // later.
                    self.settle_returned(node);
                }
                Change::Readmit(node, replica) => {
                    let was = self.returned.iter().any(|old| old.node == node && old.voter);
                    let voter = was || self.voters.contains(&node);
                    take(&mut self.voters, node);
                    add(&mut self.learners, node);
                    self.returned.retain(|old| old.node != node);
                    self.returned.push(Returned { node, replica, voter });
                    self.returned.sort();
                }
            }
        }
        if self.voters.is_empty() { Err(Invalid::NoVoters) } else { Ok(()) }
    }

    /// Records the target and adds its new voters as learners. A quorum that depended on an
    /// unavailable new voter could not even revert the change.
    ///
    /// # Errors
    ///
    /// Fails if the membership is joint or `voters` is empty.
    pub fn prepare(&self, voters: &[NodeId], learners: &[NodeId]) -> Result<Self, Invalid> {
        if self.is_joint() {
            return Err(Invalid::Joint);
        }
        let mut wanted = Wanted::default();
        voters.iter().for_each(|node| add(&mut wanted.voters, *node));
        learners.iter().for_each(|node| add(&mut wanted.learners, *node));
        let mut next = self.clone();
        for node in wanted.voters.iter().filter(|node| !self.voters.contains(node)) {
            add(&mut next.learners, *node);
        }
        next.wanted = Some(wanted);
        if voters.is_empty() { Err(Invalid::NoVoters) } else { Ok(next) }
    }

    #[must_use]
    pub fn awaits(&self, node: NodeId) -> bool {
        let wanted = self.wanted.as_ref();
        !self.voters.contains(&node) && wanted.is_some_and(|it| it.voters.contains(&node))
    }

    /// Replaces the replica id of a voter that is only in the incoming half of a joint membership;
    /// otherwise `None`. Safe because every quorum also needs an outgoing majority, which excludes
    /// that node.
    #[must_use]
    pub fn renamed(&self, node: NodeId, replica: ReplicaId) -> Option<Self> {
        let fresh = self.voters.contains(&node) && !self.outgoing.contains(&node);
        if !self.is_joint() || !fresh {
            return None;
        }
        let mut next = self.clone();
        next.returned.retain(|old| old.node != node);
        next.returned.push(Returned { node, replica, voter: false });
        next.returned.sort();
        Some(next)
    }

    /// An explicit change overrides automatic promotion.
    fn settle_returned(&mut self, node: NodeId) {
        for returned in self.returned.iter_mut().filter(|returned| returned.node == node) {
            returned.voter = false;
        }
    }

    #[must_use]
    pub fn replica_of(&self, node: NodeId) -> ReplicaId {
        let returned = self.returned.iter().find(|returned| returned.node == node);
        returned.map_or(ReplicaId::FIRST, |returned| returned.replica)
    }

    /// Applies a change that adds or removes at most one voter.
    ///
    /// # Errors
    ///
    /// Fails if the membership is joint, several voters change, or none would remain.
    pub fn simple(&self, changes: &[Change]) -> Result<Self, Invalid> {
        if self.is_joint() {
            return Err(Invalid::Joint);
        }
        let mut next = self.clone();
        next.change(changes)?;
        let gone = self.voters.iter().filter(|voter| !next.voters.contains(voter)).count();
        let come = next.voters.iter().filter(|voter| !self.voters.contains(voter)).count();
        if gone + come > 1 { Err(Invalid::TooMany) } else { Ok(next) }
    }

    /// Applies a change of any size through joint consensus.
    ///
    /// # Errors
    ///
    /// Fails if the membership is already joint or either half would be empty.
    pub fn enter(&self, changes: &[Change], auto_leave: bool) -> Result<Self, Invalid> {
        if self.is_joint() {
            return Err(Invalid::Joint);
        }
        if self.voters.is_empty() {
            return Err(Invalid::NoVoters);
        }
        let mut next = self.clone();
        next.outgoing.clone_from(&self.voters);
        next.change(changes)?;
        next.auto_leave = auto_leave;
        Ok(next)
    }

    /// Drops the outgoing voters.
    ///
    /// # Errors
    ///
    /// Fails if the membership is not joint.
    pub fn leave(&self) -> Result<Self, Invalid> {
        if !self.is_joint() {
            return Err(Invalid::NotJoint);
        }
        let mut next = self.clone();
        for node in core::mem::take(&mut next.learners_next) {
            add(&mut next.learners, node);
        }
        next.outgoing.clear();
        next.auto_leave = false;
        Ok(next)
    }

    /// The changes that lead from these members to those voters and learners.
    #[must_use]
    pub fn changes_to(&self, voters: &[NodeId], learners: &[NodeId]) -> Vec<Change> {
        let mut changes = Vec::new();
        for node in self.voters.iter().chain(&self.learners) {
            if !voters.contains(node) && !learners.contains(node) {
                changes.push(Change::Remove(*node));
            }
        }
        let mut wanted: Vec<NodeId> = voters.to_vec();
        wanted.sort();
        for node in wanted {
            if !self.voters.contains(&node) {
                changes.push(Change::Voter(node));
            }
        }
        // A readmitted learner needs an explicit change to cancel its promotion.
        let again =
            |node: &NodeId| self.returned.iter().any(|back| back.node == *node && back.voter);
        for node in learners {
            if (!self.learners.contains(node) || again(node)) && !voters.contains(node) {
                changes.push(Change::Learner(*node));
            }
        }
        changes
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_base::Rng;

    fn random_changes(rng: &mut Rng) -> Vec<Change> {
        let one = |rng: &mut Rng| {
            let node = NodeId(rng.below(6) as u32);
            match rng.below(3) {
                0 => Change::Voter(node),
                1 => Change::Learner(node),
                _ => Change::Remove(node),
            }
        };
        (0..=rng.below(4)).map(|_| one(rng)).collect()
    }

    #[test]
    fn a_joint_change_ends_where_simple_steps_would() {
        let mut rng = Rng::derive(5, 6);
        let (mut done, mut refused) = (0, 0);
        for _ in 0..3_000 {
            let start = Membership::of((0..=rng.below(4) as u32).map(NodeId));
            let changes = random_changes(&mut rng);
            let mut simple = Ok(start.clone());
            for change in &changes {
                simple = simple.and_then(|members| members.simple(&[*change]));
            }
            let joint = start.enter(&changes, false).and_then(|members| members.leave());
            // Simple steps may pass through a membership without voters, which is refused.
            if let (Ok(simple), Ok(joint)) = (simple, joint) {
                assert_eq!(simple.voters, joint.voters, "{start:?} {changes:?}");
                assert_eq!(simple.learners, joint.learners, "{start:?} {changes:?}");
                done += 1;
            } else {
                refused += 1;
            }
        }
        assert!(done > 500 && refused > 100, "{done} {refused}");
    }

    #[test]
    fn nobody_is_voter_and_learner_at_once() {
        let mut rng = Rng::derive(7, 8);
        for _ in 0..3_000 {
            let mut members = Membership::of([NodeId(0), NodeId(1), NodeId(2)]);
            for _ in 0..6 {
                let changes = random_changes(&mut rng);
                let next = match rng.below(3) {
                    0 => members.simple(&changes),
                    1 => members.enter(&changes, rng.chance(500_000)),
                    _ => members.leave(),
                };
                let Ok(next) = next else { continue };
                members = next;
                assert!(!members.voters.is_empty());
                for learner in &members.learners {
                    assert!(!members.votes(*learner), "{members:?}");
                }
                for next in &members.learners_next {
                    assert!(members.outgoing.contains(next), "{members:?}");
                    assert!(!members.voters.contains(next), "{members:?}");
                }
                assert!(members.is_joint() || members.learners_next.is_empty());
            }
        }
    }

    #[test]
    fn changes_lead_where_they_should() {
        let mut rng = Rng::derive(9, 10);
        for _ in 0..2_000 {
            let draw = |rng: &mut Rng| -> Vec<NodeId> {
                (0..6).filter(|_| rng.chance(500_000)).map(NodeId).collect()
            };
            let start = Membership::of(draw(&mut rng));
            let voters = draw(&mut rng);
            let mut learners = draw(&mut rng);
            learners.retain(|node| !voters.contains(node));
            if start.voters.is_empty() || voters.is_empty() {
                continue;
            }
            let changes = start.changes_to(&voters, &learners);
            let joint = start.enter(&changes, true).and_then(|joint| joint.leave());
            let joint = joint.expect("there are voters before and after");
            assert_eq!((joint.voters, joint.learners), (voters, learners));
        }
    }
}
