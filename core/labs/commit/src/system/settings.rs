//! The configuration that all nodes of a bank share, and the lookups that depend only on it, such
//! as which shard holds an account. The crate root defines the terms.

use super::bugs::Bug;
use super::clock::TimestampSource;
use super::lock_wait::LockPolicy;
use super::message::Leg;
use super::protocol::Protocol;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId};

/// The fixed layout and options of one bank, which `build.rs` derives from the scenario.
#[derive(Clone, Debug)]
pub struct BankSettings {
    pub protocol: Protocol,
    /// The address of each shard. Accounts are assigned to the shards round-robin.
    pub shards: Rc<[NodeId]>,
    /// `None` if each transfer's first shard coordinates it.
    pub coordinator: Option<NodeId>,
    /// The timestamp oracle, if there is one.
    pub oracle: Option<NodeId>,
    pub clock: TimestampSource,
    pub locking: LockPolicy,
    /// Replicas of each Raft group; empty without replication.
    pub groups: Vec<Vec<NodeId>>,
    /// The node that hosts all clients.
    pub client_node: NodeId,
    /// The initial balance of the first account, which may be the shared account.
    pub initial_shared_balance: i64,
    /// Initial sum of all balances.
    pub initial_total: i64,
    /// Timeout for requests between nodes, which is also the retransmission interval.
    pub timeout: Duration,
    /// How long a client waits for the outcome of one attempt.
    pub attempt_timeout: Duration,
    /// The planted bugs that the scenario enables.
    pub bugs: Rc<[Bug]>,
}

impl BankSettings {
    /// The position in `shards` of the shard that holds `account`.
    pub(crate) fn shard_index_of(&self, account: u32) -> usize {
        account as usize % self.shards.len()
    }

    #[must_use]
    pub fn shard_of(&self, account: u32) -> NodeId {
        self.shards[self.shard_index_of(account)]
    }

    /// The participants that hold an account which `legs` debits.
    #[must_use]
    pub fn debited_shards(&self, legs: &[Leg]) -> Vec<NodeId> {
        let debits: Vec<Leg> = legs.iter().filter(|leg| leg.is_debit()).copied().collect();
        self.shards_of(&debits)
    }

    /// The participants of a transfer, in the order of their first legs.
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

    /// The members of the Raft group to which `node` belongs; `None` if it is not replicated.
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
