//! What all nodes of a bank are told at first.

use super::bugs::Bug;
use super::clock::Clock;
use super::message::Leg;
use super::moving::Place;
use super::spec::Protocol;
use super::waiting::Locking;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Span};

/// How a node is set up.
#[derive(Clone, Debug)]
pub struct Setting {
    /// By which protocol transfers are committed.
    pub protocol: Protocol,
    /// The nodes with accounts: account 0 lies on the first, account 1 on the next.
    pub shards: Rc<[NodeId]>,
    /// Who gives out timestamps.
    pub oracle: Option<NodeId>,
    /// Whether clocks do so in its place.
    pub clock: Clock,
    /// What a transfer does that finds a lock.
    pub locking: Locking,
    /// The replicas of each group; none if every node is on its own.
    pub groups: Vec<Vec<NodeId>>,
    /// The node of the clients.
    pub clients: NodeId,
    /// What account 1 has at first.
    pub stock: i64,
    /// What all accounts have at first.
    pub total: i64,
    /// How long a node waits for another one.
    pub timeout: Span,
    /// Mistakes that are switched on.
    pub bugs: Rc<[Bug]>,
}

impl Setting {
    /// The place among the shards of the one on which an account lies at the start.
    pub(super) fn first_place(&self, account: u32) -> usize {
        account as usize % self.shards.len()
    }

    /// That shard.
    #[must_use]
    pub fn shard(&self, account: u32) -> NodeId {
        self.shards[self.first_place(account)]
    }

    /// The shard that a leg is meant for.
    #[must_use]
    pub fn shard_of(&self, leg: &Leg) -> NodeId {
        match leg.place {
            Place::First => self.shard(leg.account),
            Place::At(place) | Place::Leaves(place, _) | Place::Arrives(place) => {
                self.shards[usize::from(place) % self.shards.len()]
            }
        }
    }

    /// The shards that give money in a transfer.
    #[must_use]
    pub fn payers(&self, legs: &[Leg]) -> Vec<NodeId> {
        let taken: Vec<Leg> = legs.iter().filter(|leg| leg.by < 0).copied().collect();
        self.shards_of(&taken)
    }

    /// The shards that take part in a transfer, in the order of its accounts.
    #[must_use]
    pub fn shards_of(&self, legs: &[Leg]) -> Vec<NodeId> {
        let mut shards = Vec::new();
        // A stock in shares is wherever the other account is.
        for leg in legs.iter().skip(usize::from(self.protocol.has_shares())) {
            let shard = self.shard_of(leg);
            if !shards.contains(&shard) {
                shards.push(shard);
            }
        }
        shards
    }

    /// The replicas of a node's group, if it is in one.
    #[must_use]
    pub fn replicas(&self, node: NodeId) -> Option<&[NodeId]> {
        self.groups.iter().map(Vec::as_slice).find(|group| group.contains(&node))
    }

    /// The address of a node's group, which is its first replica; or the node itself.
    #[must_use]
    pub fn group(&self, node: NodeId) -> NodeId {
        self.replicas(node).map_or(node, |replicas| replicas[0])
    }
}
