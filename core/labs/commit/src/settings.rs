//! Static configuration shared by all nodes of a bank, the cluster on which the atomic commit
//! protocols run money transfers. A transfer consists of legs: each debits or credits one account.

use super::bugs::Bug;
use super::clock::TimestampSource;
use super::lock_wait::LockPolicy;
use super::message::Leg;
use super::spec::Protocol;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId};

#[derive(Clone, Debug)]
pub struct BankSettings {
    pub protocol: Protocol,
    /// Accounts are assigned to these round-robin.
    pub shards: Rc<[NodeId]>,
    /// The timestamp oracle, if there is one.
    pub oracle: Option<NodeId>,
    pub clock: TimestampSource,
    pub locking: LockPolicy,
    /// Replicas of each Raft group; empty without replication.
    pub groups: Vec<Vec<NodeId>>,
    /// The node that hosts all clients.
    pub client_node: NodeId,
    /// Initial balance of the first account. Under the `escrow` and `counters` protocols, this is
    /// the *shared account*: every transfer debits it, and any shard can execute that debit.
    pub initial_shared_balance: i64,
    /// Initial sum of all balances.
    pub initial_total: i64,
    /// Timeout for requests between nodes, which is also the retransmission interval.
    pub timeout: Duration,
    /// The planted bugs that the scenario enables.
    pub bugs: Rc<[Bug]>,
}

impl BankSettings {
    /// The position in `shards` of the shard that holds `account`.
    pub(super) fn shard_index_of(&self, account: u32) -> usize {
        account as usize % self.shards.len()
    }

    #[must_use]
    pub fn shard_of(&self, account: u32) -> NodeId {
        self.shards[self.shard_index_of(account)]
    }

    #[must_use]
    pub fn debited_shards(&self, legs: &[Leg]) -> Vec<NodeId> {
        let debits: Vec<Leg> = legs.iter().filter(|leg| leg.delta < 0).copied().collect();
        self.shards_of(&debits)
    }

    /// The participants, in leg order.
    #[must_use]
    pub fn shards_of(&self, legs: &[Leg]) -> Vec<NodeId> {
        let mut shards = Vec::new();
        // With a shared account, the first leg is its debit. That adds no participant, because
        // it runs on the shard of the credited account.
        for leg in legs.iter().skip(usize::from(self.protocol.has_shared_account())) {
            let shard = self.shard_of(leg.account);
            if !shards.contains(&shard) {
                shards.push(shard);
            }
        }
        shards
    }

    #[must_use]
    pub fn replicas(&self, node: NodeId) -> Option<&[NodeId]> {
        self.groups.iter().map(Vec::as_slice).find(|group| group.contains(&node))
    }

    /// The address of a node's group: its first replica, or the node itself if unreplicated.
    #[must_use]
    pub fn group_address(&self, node: NodeId) -> NodeId {
        self.replicas(node).map_or(node, |replicas| replicas[0])
    }
}
