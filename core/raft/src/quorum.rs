//! Majority and joint quorum arithmetic. See the [crate's terms](crate#terms).
//!
//! Raft asks two questions of a set of voters: whether a majority has said yes, and what the
//! highest value is that a majority has reached. The first decides elections, and the second gives
//! the commit index. For example, five voters that have stored the log up to 9, 9, 7, 4 and 2 have
//! a majority at 7.
//!
//! A joint quorum needs a majority of both its halves, so it takes the lower of their two values.
//! Outside joint consensus the outgoing half is empty, and an empty set never objects.

use super::entry_id::Index;
use shardlab_base::NodeId;

/// The state of a vote. It is lost as soon as the missing answers could no longer make a majority.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VoteResult {
    Won,
    Lost,
    Pending,
}

/// The size of the smallest majority of `voters` nodes.
#[must_use]
pub fn majority(voters: usize) -> usize {
    voters / 2 + 1
}

/// Counts the votes. `vote` returns `None` for a voter that has not answered. An empty set of
/// voters always wins.
pub fn tally(voters: &[NodeId], vote: impl Fn(NodeId) -> Option<bool>) -> VoteResult {
    if voters.is_empty() {
        return VoteResult::Won;
    }
    let (mut yes, mut pending) = (0, 0);
    for voter in voters {
        match vote(*voter) {
            Some(true) => yes += 1,
            Some(false) => {}
            None => pending += 1,
        }
    }
    let needed = majority(voters.len());
    if yes >= needed {
        VoteResult::Won
    } else if yes + pending < needed {
        VoteResult::Lost
    } else {
        VoteResult::Pending
    }
}

/// The highest value reached by a majority. An empty set yields `u64::MAX`, leaving the other half
/// of a joint quorum to decide.
pub fn majority_value(voters: &[NodeId], value_of: impl Fn(NodeId) -> u64) -> u64 {
    if voters.is_empty() {
        return u64::MAX;
    }
    if let [first, second, third] = *voters {
        // Fast path: the median of three.
        let (first, second) = (value_of(first), value_of(second));
        return value_of(third).clamp(first.min(second), first.max(second));
    }
    let needed = majority(voters.len());
    let mut best = 0;
    for voter in voters {
        let candidate = value_of(*voter);
        // Clusters are small: counting beats sorting, and needs no memory.
        if candidate > best
            && voters.iter().filter(|other| value_of(**other) >= candidate).count() >= needed
        {
            best = candidate;
        }
    }
    best
}

/// Like [`tally`], but both halves must win.
pub fn joint_tally(
    incoming: &[NodeId],
    outgoing: &[NodeId],
    vote: impl Fn(NodeId) -> Option<bool>,
) -> VoteResult {
    match (tally(incoming, &vote), tally(outgoing, &vote)) {
        (VoteResult::Lost, _) | (_, VoteResult::Lost) => VoteResult::Lost,
        (VoteResult::Won, VoteResult::Won) => VoteResult::Won,
        (VoteResult::Pending, _) | (_, VoteResult::Pending) => VoteResult::Pending,
    }
}

/// The highest index reached by a majority of both halves; zero if both are empty.
pub fn joint_majority_index(
    incoming: &[NodeId],
    outgoing: &[NodeId],
    value_of: impl Fn(NodeId) -> u64,
) -> Index {
    let mut index = majority_value(incoming, &value_of);
    if !outgoing.is_empty() {
        index = index.min(majority_value(outgoing, &value_of));
    }
    Index(if index == u64::MAX { 0 } else { index })
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec::Vec;
    use shardlab_base::Rng;

    fn majority_value_by_sorting(voters: &[NodeId], value_of: impl Fn(NodeId) -> u64) -> u64 {
        let mut values: Vec<u64> = voters.iter().map(|voter| value_of(*voter)).collect();
        values.sort_unstable();
        values.get((voters.len().max(1) - 1) / 2).copied().unwrap_or(u64::MAX)
    }

    #[test]
    fn counting_agrees_with_sorting() {
        let mut rng = Rng::derive(/* seed */ 1, /* stream */ 2);
        for _ in 0..2_000 {
            let voters: Vec<NodeId> = (0..rng.below(8) as u32).map(NodeId).collect();
            let values: Vec<u64> = voters.iter().map(|_| rng.below(5)).collect();
            let value_of = |voter: NodeId| values[voter.index()];
            assert_eq!(
                majority_value(&voters, value_of),
                majority_value_by_sorting(&voters, value_of)
            );
        }
    }

    #[test]
    fn majority_index_agrees_with_tally() {
        let mut rng = Rng::derive(/* seed */ 3, /* stream */ 4);
        for _ in 0..2_000 {
            let random_voters = |rng: &mut Rng| -> Vec<NodeId> {
                (0..6).filter(|_| rng.bernoulli(/* per_million */ 500_000)).map(NodeId).collect()
            };
            let (incoming, outgoing) = (random_voters(&mut rng), random_voters(&mut rng));
            if incoming.is_empty() && outgoing.is_empty() {
                continue;
            }
            let values: Vec<u64> = (0..6).map(|_| rng.below(5)).collect();
            let quorum_index =
                joint_majority_index(&incoming, &outgoing, |voter| values[voter.index()]).0;
            let has_quorum = |bound: u64| {
                joint_tally(&incoming, &outgoing, |voter| Some(values[voter.index()] >= bound))
                    == VoteResult::Won
            };
            assert!(has_quorum(quorum_index) && !has_quorum(quorum_index + 1));
        }
    }

    #[test]
    fn vote_is_lost_once_majority_is_unreachable() {
        let voters = [NodeId(0), NodeId(1), NodeId(2), NodeId(3)];
        let vote = |yes: u32, no: u32| {
            tally(&voters, |voter| match voter.0 {
                id if id < yes => Some(true),
                id if id < yes + no => Some(false),
                _ => None,
            })
        };
        assert_eq!(vote(2, 0), VoteResult::Pending);
        assert_eq!(vote(2, 2), VoteResult::Lost);
        assert_eq!(vote(3, 0), VoteResult::Won);
        assert_eq!(tally(&[], |_| None), VoteResult::Won);
    }
}
