//! An omniscient view of the state of all nodes, for the checkers and the UI. The crate root
//! defines the terms.
//!
//! A running node is read from memory, and a crashed one from its disk. A Raft group is read from
//! its leader, or else replayed from its most up-to-date log.
//!
//! Adding up the balances is not enough to check that money is conserved, because shards apply a
//! transfer at different moments. For example, n1 has committed a debit of 30 while n2 is still
//! prepared to credit it, so the balances are 30 short. The ledger offers two corrected totals:
//!
//! - `observed_total` is the sum that a reader sees, which would wait for n2's lock. It counts a
//!   prepared branch as applied once any node has recorded the commit.
//! - `eventual_total` is the sum once all transfers have finished, and must never change. It
//!   differs where no lock hides a partial transfer, as under a saga. It leaves out the applied
//!   legs of unfinished sagas and Calvin transfers, which is right because all legs together sum to
//!   zero. Under escrow, it adds the funds that are on their way from one shard to another.

use crate::Process;
use crate::system::escrow::SHARED_ACCOUNT;
use crate::system::group::ReplicatedWal;
use crate::system::machine::ProcessConfig;
use crate::system::message::{AttemptId, Leg};
use crate::system::protocol::Protocol;
use crate::system::settings::BankSettings;
use crate::system::wal::{DurableState, SagaStepStatus};
use alloc::borrow::Cow;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_raft::{self as raft, EntryData, Index};
use shardlab_runtime::lab::ClusterView;

/// The state of one shard, coordinator or oracle, whether it is a single node or a Raft group.
pub(crate) struct NodeState<'w> {
    /// The ID by which others address this node. A Raft group goes by its first replica's ID.
    pub(crate) address: NodeId,
    /// The node that currently runs it; `None` if the node is down or the group has no leader.
    pub(crate) running_on: Option<NodeId>,
    pub(crate) state: Cow<'w, DurableState>,
}

/// The state of a whole bank at one instant, which no node of it could observe.
pub(crate) struct GlobalLedger<'w> {
    pub(crate) settings: &'w BankSettings,
    /// The shards come first.
    pub(crate) nodes: Vec<NodeState<'w>>,
}

/// The Raft log from which a replica could still recover; `None` if its disk was wiped and has
/// received no entry since.
fn surviving_log<'w>(
    cluster: &ClusterView<'w, Process>,
    replica: NodeId,
) -> Option<Cow<'w, raft::Durable<ReplicatedWal>>> {
    // A running replica still has in memory what its disk has not synced or has corrupted.
    let mut disk = match cluster.acked_unsynced_state(replica) {
        Some(unsynced) => Cow::Owned(*unsynced.log?),
        None => Cow::Borrowed(cluster.durable(replica)?.log.as_deref()?),
    };
    let is_down = cluster.machine(replica).is_none();
    let is_corrupt = disk.corruption != Default::default();
    if is_down && is_corrupt {
        disk = Cow::Owned(disk.recover().durable);
    }
    let is_original = disk.replica == Some(raft::ReplicaId::FIRST);
    (is_original || disk.log.last().index.0 > 0).then_some(disk)
}

/// The state of the Raft group with this `address`, which consists of `replicas`.
fn group_state<'w>(
    cluster: &ClusterView<'w, Process>,
    address: NodeId,
    replicas: &[NodeId],
    initial_state: &'w DurableState,
) -> NodeState<'w> {
    let disks = replicas.iter().filter_map(|replica| surviving_log(cluster, *replica));
    // Without any disk, the group has lost its accounts, as an unreplicated shard would have.
    let Some(latest_disk) = disks.max_by_key(|disk| disk.log.last()) else {
        return NodeState { address, running_on: None, state: Cow::Owned(DurableState::default()) };
    };
    // Only a leader has a primary, the shard or coordinator that the group runs. A leader whose
    // term is behind the latest log entry has been deposed.
    for replica in replicas {
        if let Some(Process::Replica(member)) = cluster.machine(*replica)
            && let Some(primary) = member.replication.primary()
            && member.replication.replica().node().term() >= latest_disk.log.last().term
        {
            let state = Cow::Borrowed(primary.state());
            return NodeState { address, running_on: Some(*replica), state };
        }
    }
    let state = replay_log(&latest_disk, latest_disk.log.last().index, initial_state);
    NodeState { address, running_on: None, state: Cow::Owned(state) }
}

/// The state that results from the disk's snapshot and its log entries up to `last_index`.
fn replay_log(
    disk: &raft::Durable<ReplicatedWal>,
    last_index: Index,
    initial_state: &DurableState,
) -> DurableState {
    // The log may overlap the Raft snapshot; `replay` skips such entries by log sequence number.
    let mut state =
        disk.snapshot.as_ref().map_or(initial_state, |snapshot| &snapshot.state).clone();
    let entries = disk.log.iter_from(disk.log.base().index.next());
    for raft::IndexedEntry { entry, .. } in
        entries.take_while(|indexed| indexed.index <= last_index)
    {
        if let EntryData::Command(wal_entry) = &entry.data {
            state.replay(wal_entry);
        }
    }
    state
}

/// The group's state without the entries that a majority of its `replicas` has yet to store.
fn replicated_state(
    cluster: &ClusterView<'_, Process>,
    replicas: &[NodeId],
    initial_state: &DurableState,
) -> Option<DurableState> {
    let disks: Vec<_> =
        replicas.iter().filter_map(|replica| surviving_log(cluster, *replica)).collect();
    let latest_disk = disks.iter().max_by_key(|disk| disk.log.last())?;
    let log = &latest_disk.log;
    let is_on_majority = |index: &Index| {
        // Only committed entries are compacted, so a log that begins after the entry once had it.
        let holders = disks.iter().filter(|disk| {
            disk.log.base().index >= *index || disk.log.term(*index) == log.term(*index)
        });
        2 * holders.count() > replicas.len()
    };
    let indexes = log.iter_from(log.base().index.next()).map(|indexed| indexed.index);
    let last_index = indexes.take_while(is_on_majority).last().unwrap_or(log.base().index);
    Some(replay_log(latest_disk, last_index, initial_state))
}

/// The state of a shard without the writes that it is still logging.
pub(crate) fn logged_state(
    cluster: &ClusterView<'_, Process>,
    shard: NodeId,
) -> Option<DurableState> {
    if let ProcessConfig::Replica(settings, initial_state) = cluster.config(shard)? {
        return replicated_state(cluster, settings.replicas(shard)?, initial_state);
    }
    let disk = cluster.acked_unsynced_state(shard).or_else(|| cluster.durable(shard).cloned())?;
    Some(disk.state)
}

/// `None` for a node that holds no bank state, and for every replica of a group but the first.
fn node_state<'w>(cluster: &ClusterView<'w, Process>, address: NodeId) -> Option<NodeState<'w>> {
    let (running_on, state) = match (cluster.config(address)?, cluster.machine(address)) {
        (_, Some(Process::Node(node))) => (Some(address), Cow::Borrowed(node.state())),
        // The client process has bank state only if clients coordinate their own transfers.
        (_, Some(Process::Clients(clients))) => {
            (Some(address), Cow::Borrowed(clients.local_coordinator.as_ref()?.state()))
        }
        (ProcessConfig::Clients(config), _) if config.settings.coordinator == Some(address) => {
            (None, Cow::Borrowed(&cluster.durable(address)?.state))
        }
        (ProcessConfig::Node(_), _) => (None, Cow::Borrowed(&cluster.durable(address)?.state)),
        (ProcessConfig::Replica(settings, initial_state), _)
            if settings.group_address(address) == address =>
        {
            return Some(group_state(cluster, address, settings.replicas(address)?, initial_state));
        }
        (ProcessConfig::Replica(..) | ProcessConfig::Clients(_), _) => return None,
    };
    Some(NodeState { address, running_on, state })
}

fn settings<'w>(cluster: &ClusterView<'w, Process>) -> Option<&'w BankSettings> {
    Some(match cluster.config(cluster.nodes().next()?)? {
        ProcessConfig::Node(settings) | ProcessConfig::Replica(settings, _) => settings,
        ProcessConfig::Clients(config) => &config.settings,
    })
}

/// Returns a predicate for transfers that readers may see partly applied: those in flight under a
/// saga or Calvin, and all under a shared-account protocol. The other protocols lock every
/// participant before any applies its legs.
pub(crate) fn may_be_partly_visible<'w>(
    cluster: &ClusterView<'w, Process>,
) -> impl Fn(AttemptId) -> bool + use<'w> {
    let protocol = settings(cluster).map_or_default(|settings| settings.protocol);
    // `Queued` is a saga that responds to the client after its last debit.
    let applies_early = matches!(protocol, Protocol::Saga | Protocol::Queued | Protocol::Calvin);
    let ledger = applies_early.then(|| GlobalLedger::from_cluster(cluster)).flatten();
    move |txn| {
        protocol.has_shared_account()
            || ledger.as_ref().is_some_and(|ledger| ledger.is_in_flight(txn))
    }
}

impl<'w> GlobalLedger<'w> {
    pub(crate) fn from_cluster(cluster: &ClusterView<'w, Process>) -> Option<Self> {
        let settings = settings(cluster)?;
        Some(Self {
            settings,
            nodes: cluster.nodes().filter_map(|node| node_state(cluster, node)).collect(),
        })
    }

    /// The shards alone, each without the writes that it is still logging.
    pub(crate) fn from_disks(cluster: &ClusterView<'w, Process>) -> Option<Self> {
        let settings = settings(cluster)?;
        let nodes = settings.shards.iter().filter_map(|shard| {
            let state = Cow::Owned(logged_state(cluster, *shard)?);
            Some(NodeState { address: *shard, running_on: None, state })
        });
        Some(Self { settings, nodes: nodes.collect() })
    }

    fn states(&self) -> impl Iterator<Item = &DurableState> {
        self.nodes.iter().map(|node_state| &*node_state.state)
    }

    pub(crate) fn state_of(&self, shard: NodeId) -> Option<&DurableState> {
        self.nodes.iter().find(|node| node.address == shard).map(|node| &*node.state)
    }

    /// The sum seen by a reader that waits for locks.
    pub(crate) fn observed_total(&self) -> i64 {
        let mut total: i64 = self.states().map(|state| state.total_balance).sum();
        for prepared in self.states().flat_map(|state| state.prepared.values()) {
            let branch = &prepared.branch;
            if self.states().any(|state| state.has_committed(branch.txn)) {
                total += branch.net_delta();
            }
        }
        total
    }

    /// The sum once all transfers in flight have finished.
    pub(crate) fn eventual_total(&self) -> i64 {
        match self.settings.protocol {
            Protocol::Calvin => return self.total_excluding_sequenced(),
            Protocol::Escrow => return self.observed_total() + self.escrow_in_transit(),
            _ => {}
        }
        let mut total = self.observed_total();
        for saga in self.states().flat_map(|state| state.sagas.values()) {
            let txn = saga.transfer.txn;
            for leg in &*saga.transfer.legs {
                let mut statuses =
                    self.states().filter_map(|state| state.step_status(txn, leg.account));
                if statuses.any(|status| status == SagaStepStatus::Applied) {
                    total -= leg.delta;
                }
            }
        }
        total
    }

    /// The funds that shards have granted and their peers have yet to receive. A shard that has
    /// forgotten a grant has less on record than its peer received. That difference is no debt, but
    /// money that now exists twice.
    fn escrow_in_transit(&self) -> i64 {
        let mut in_transit = 0;
        for sender in &self.nodes {
            for (peer, sent) in &sender.state.peer_counters {
                let receipts =
                    self.state_of(*peer).and_then(|state| state.peer_counters.get(&sender.address));
                in_transit +=
                    (sent.granted - receipts.map_or(0, |counters| counters.received)).max(0);
            }
        }
        in_transit
    }

    /// The number of accounts on all shards, which falls if a shard loses its disk.
    pub(crate) fn account_count(&self) -> i64 {
        self.states().map(|state| state.accounts.len() as i64).sum()
    }

    /// The change in the eventual total if every transfer that some shard has applied were to
    /// commit on the others too, although no node has a record of its decision.
    pub(crate) fn in_doubt_remainder(
        &self,
        has_applied: impl Fn(NodeId, AttemptId) -> bool,
    ) -> i64 {
        let is_decided = |txn| self.states().any(|state| state.has_committed(txn));
        let is_applied = |txn| self.nodes.iter().any(|node| has_applied(node.address, txn));
        let prepared = self.states().flat_map(|state| state.prepared.values());
        prepared
            .map(|prepared| &prepared.branch)
            .filter(|branch| !is_decided(branch.txn) && is_applied(branch.txn))
            .map(|branch| branch.net_delta())
            .sum()
    }

    /// The sum without the effects of Calvin transfers that some participant has yet to
    /// acknowledge.
    fn total_excluding_sequenced(&self) -> i64 {
        let mut total: i64 = self.states().map(|state| state.total_balance).sum();
        // A shard's queue still has the transfer if the sequencer has lost its log.
        let unfinished: BTreeMap<_, _> = self
            .states()
            .flat_map(|state| state.unacked_sequenced.values().chain(&state.execution_queue))
            .map(|sequenced| (sequenced.transfer.txn, sequenced))
            .collect();
        for (txn, sequenced) in &unfinished {
            for leg in &*sequenced.transfer.legs {
                let shard = self.settings.shard_of(leg.account);
                if self.state_of(shard).is_some_and(|state| state.has_committed(*txn)) {
                    total -= leg.delta;
                }
            }
        }
        total
    }

    /// The true balance of the shared account, given the withdrawals on all shards.
    pub(crate) fn shared_balance(&self) -> i64 {
        self.settings.initial_shared_balance
            - self.states().map(|state| state.withdrawn).sum::<i64>()
    }

    /// Whether some node's log shows that it is still working on `txn`.
    pub(crate) fn is_in_flight(&self, txn: AttemptId) -> bool {
        self.states().any(|state| {
            state.prepared.contains_key(&txn)
                || state.sagas.contains_key(&txn)
                || state.unacked_sequenced.contains_key(&txn)
                || state.execution_queue.iter().any(|queued| queued.transfer.txn == txn)
        })
    }

    /// Whether the shard that holds `account` has discarded its records of `txn`.
    pub(crate) fn has_expired(&self, txn: AttemptId, account: u32) -> bool {
        self.state_of(self.settings.shard_of(account))
            .is_some_and(|state| state.expired.covers(txn))
    }

    /// For a shard known to have prepared `txn`: whether it has lost all record of it.
    pub(crate) fn has_forgotten(&self, shard: NodeId, txn: AttemptId) -> bool {
        self.state_of(shard).is_some_and(|state| !state.has_seen(txn))
    }

    /// Whether any balance is negative. A share of the shared account may be, but not their sum.
    pub(crate) fn has_overdraft(&self) -> bool {
        let has_shares = self.settings.protocol.has_shared_account();
        let mut accounts = self.states().flat_map(|state| &state.accounts);
        self.shared_balance() < 0
            || accounts
                .any(|(id, account)| account.balance < 0 && !(has_shares && *id == SHARED_ACCOUNT))
    }

    /// The number of applied `legs`; `None` if the transfer is not a saga or has not started.
    /// Expired steps do not count.
    pub(crate) fn applied_saga_legs(&self, txn: AttemptId, legs: &[Leg]) -> Option<usize> {
        let status =
            |leg: &Leg| self.states().find_map(|state| state.step_status(txn, leg.account));
        let has_started = legs.iter().any(|leg| status(leg).is_some());
        let applied_legs = legs.iter().filter(|leg| status(leg) == Some(SagaStepStatus::Applied));
        has_started.then(|| applied_legs.count())
    }
}
