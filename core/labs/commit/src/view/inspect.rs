//! Builds the views of a bank that the UI shows: a few lines about one node for the inspector, and
//! a `BankView` of all accounts, locks and recent transfers. The state comes from the
//! `GlobalLedger`, so the accounts of a crashed shard remain visible. The crate root defines the
//! terms.

use super::display;
use super::timeline::TransferView;
use crate::Process;
use crate::check::ledger::{GlobalLedger, NodeState};
use crate::check::metrics::TransferTimeline;
use crate::system::clock::TimestampSource;
use crate::system::machine::{BankDisk, ProcessConfig};
use crate::system::protocol::Protocol;
use crate::system::wal::DurableState;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use serde::{Serialize, Serializer};
use shardlab_base::number::pluralize;
use shardlab_base::{Duration, NodeId, NodeTable};
use shardlab_runtime::lab::{Field, LabView};

fn describe_accounts(state: &DurableState) -> String {
    format!("{}, total balance {}", pluralize(state.accounts.len(), "account"), state.total_balance)
}

/// Label-value pairs for the node inspector.
#[must_use]
pub fn state_fields(process: &Process, _: &NodeTable) -> Vec<Field> {
    let mut rows = Vec::new();
    let mut row = |label: &str, value: String| rows.push(Field::new(label, value));
    let node = match process {
        Process::Clients(clients) => {
            row("Awaiting response", pluralize(clients.waiting_count(), "client"));
            // Present if clients coordinate their own transfers.
            clients.local_coordinator.as_ref()
        }
        Process::Node(node) => Some(&**node),
        Process::Replica(member) => {
            let raft_node = member.replication.replica().node();
            row("Role", format!("{} in term {}", raft_node.role().name(), raft_node.term().0));
            row("Applied", pluralize(member.replication.replica().state().next_lsn, "record"));
            member.replication.primary()
        }
    };
    if let Some(node) = node {
        let state = node.state();
        if !state.accounts.is_empty() {
            row("Data", describe_accounts(state));
            row("Prepared", pluralize(state.prepared.len(), "transfer"));
        }
        row("Coordinating", pluralize(node.active().count(), "transfer"));
        row("Unacknowledged", pluralize(state.unacked_commits.len(), "commit"));
    }
    rows
}

/// Summarizes the disk of a node that is down.
#[must_use]
pub fn describe_disk(config: &ProcessConfig, BankDisk { state, log }: &BankDisk) -> Option<String> {
    match config {
        ProcessConfig::Clients(_) => None,
        ProcessConfig::Replica(..) => {
            log.as_ref().map(|raft| format!("Raft log up to index {}", raft.log.last().index.0))
        }
        ProcessConfig::Node(_) => Some(format!(
            "{}, {}",
            describe_accounts(state),
            pluralize(state.prepared.len(), "prepared transfer")
        )),
    }
}

/// The state of one bank at the playback position.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct BankView {
    pub name: String,
    pub protocol: &'static str,
    /// A label for how audits get their snapshot timestamp; `None` if they use no snapshots.
    pub timestamp_source_label: Option<&'static str>,
    /// One list of replicas per non-shard node, that is, the coordinator or the timestamp oracle.
    pub control_groups: Vec<Vec<BankNodeView>>,
    /// Per-shard subtotals of the last audit.
    pub audit_subtotals: Vec<i64>,
    /// Names of two transfers in a waits-for cycle.
    pub deadlocked_transfers: Option<[String; 2]>,
    /// `None` unless the protocol shares one account among all shards.
    pub shared_account: Option<SharedAccountView>,
    pub shards: Vec<BankShardView>,
    /// Initial sum of all balances.
    pub initial_total: i64,
    /// The sum seen by a reader that waits for locks.
    pub observed_total: i64,
    /// Recent transfers, newest first.
    pub transfers: Vec<TransferView>,
}

/// The one account from which all shards withdraw.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SharedAccountView {
    /// The remaining balance, which is negative if the account is overdrawn.
    pub balance: i64,
    /// The total of the withdrawals that the least up-to-date shard has not heard of.
    pub unseen_withdrawals: u64,
}

/// Serialized as an array of the two fields.
impl Serialize for SharedAccountView {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.balance, self.unseen_withdrawals).serialize(serializer)
    }
}

impl BankView {
    /// The role of the node with this name; `None` for the clients.
    #[must_use]
    pub fn role_of(&self, name: &str) -> Option<BankRole> {
        let groups = self.control_groups.iter().chain(self.shards.iter().map(|shard| &shard.nodes));
        groups.flatten().find(|node| node.name == name).map(|node| node.role)
    }
}

/// A simulated node, which is either unreplicated or one replica of a Raft group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct BankNodeView {
    pub name: String,
    pub role: BankRole,
    pub is_up: bool,
    pub is_leader: bool,
}

/// The job of a node, which all replicas of a group share.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum BankRole {
    Shard,
    Coordinator,
    /// Calvin's replacement for a coordinator.
    Sequencer,
    Oracle,
}

/// A shard with its replicas and its accounts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct BankShardView {
    pub nodes: Vec<BankNodeView>,
    /// Calvin transfers waiting for locks.
    pub queued_transfers: usize,
    pub accounts: Vec<AccountView>,
}

/// An account with its balance and its lock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct AccountView {
    /// The account's number as scenarios write it, counted from 1.
    pub number: u32,
    pub balance: i64,
    /// How long a prepared transfer has held the account's lock.
    pub locked_for: Option<Duration>,
    /// The shard has had to ask for that transfer's outcome.
    pub in_doubt: bool,
}

fn replica_views(
    view: LabView<'_, Process>,
    ledger: &GlobalLedger<'_>,
    node_state: &NodeState<'_>,
) -> Vec<BankNodeView> {
    let replicas = ledger.settings.replicas(node_state.address);
    let role = match Some(node_state.address) {
        address if address == ledger.settings.oracle => BankRole::Oracle,
        address if address != ledger.settings.coordinator => BankRole::Shard,
        _ if ledger.settings.protocol == Protocol::Calvin => BankRole::Sequencer,
        _ => BankRole::Coordinator,
    };
    // `replicas` is `None` for an unreplicated node, which is not shown as a leader.
    let node_view = |node: &NodeId| BankNodeView {
        name: view.cluster.node_table().name(*node),
        role,
        is_up: view.cluster.machine(*node).is_some(),
        is_leader: replicas.is_some() && node_state.running_on == Some(*node),
    };
    replicas.unwrap_or(&[node_state.address]).iter().map(node_view).collect()
}

fn shard_view(
    view: LabView<'_, Process>,
    ledger: &GlobalLedger<'_>,
    node_state: &NodeState<'_>,
) -> BankShardView {
    let (node, state) = (node_state.address, &node_state.state);
    // `prepared_at` was read from the shard's own clock, so a lock's age must use that clock too.
    let now = view.cluster.clock(node_state.running_on.unwrap_or(node));
    let is_in_doubt =
        |txn| view.lab_metrics().is_some_and(|metrics| metrics.is_in_doubt(txn, node));
    let mut accounts = Vec::new();
    for (&account_index, account) in &state.accounts {
        let holder = state.lock_holder(account_index);
        let prepared = holder.and_then(|txn| state.prepared.get(&txn));
        accounts.push(AccountView {
            number: account_index + 1,
            balance: account.balance,
            locked_for: prepared.map(|prepared| now.since(prepared.prepared_at)),
            in_doubt: holder.is_some_and(is_in_doubt),
        });
    }
    // Calvin's queue holds all unfinished transfers; the prepared ones already have their locks.
    let queued_transfers = state.execution_queue.len().saturating_sub(state.prepared.len());
    BankShardView { nodes: replica_views(view, ledger, node_state), queued_transfers, accounts }
}

/// The view of the bank in `view`; `None` if that cluster is no bank.
#[must_use]
pub fn bank(view: LabView<'_, Process>) -> Option<BankView> {
    let spec = view.spec.lab_spec.get::<Process>()?;
    let ledger = GlobalLedger::from_cluster(&view.cluster)?;
    // The ledger lists the shards first.
    let (shards, control_groups) = ledger.nodes.split_at_checked(ledger.settings.shards.len())?;
    let metrics = view.lab_metrics()?;
    let transfer = |timeline: &TransferTimeline| {
        let participants = ledger.settings.shards_of(&timeline.transfer.legs);
        TransferView::from_timeline(
            timeline,
            metrics,
            ledger.settings.protocol,
            &participants,
            view.cluster.now(),
            view.cluster.node_table(),
        )
    };
    let ignores_logical_part =
        ledger.settings.bugs.contains(&crate::system::bugs::Bug::WallClockTimestamps);
    let timestamp_source_label = match spec.timestamp_source {
        TimestampSource::Oracle => spec.snapshot_reads.then_some("snapshot reads"),
        TimestampSource::Hybrid(_) if ignores_logical_part => Some("wall clocks"),
        TimestampSource::Hybrid(_) => Some("hybrid clocks"),
        TimestampSource::CommitWait(_) => Some("commit wait"),
    };
    let subtotals = metrics.last_audit.iter().flat_map(|audit| &audit.subtotals);
    let deadlock = metrics.waits_for.deadlock();
    Some(BankView {
        name: view.spec.name.clone(),
        protocol: spec.protocol.keyword(),
        timestamp_source_label,
        control_groups: control_groups
            .iter()
            .map(|group| replica_views(view, &ledger, group))
            .collect(),
        audit_subtotals: subtotals.map(|subtotal| subtotal.sum).collect(),
        deadlocked_transfers: deadlock
            .map(|wait| [wait.waiter, wait.holder].map(display::txn_name)),
        shared_account: spec.protocol.has_shared_account().then(|| SharedAccountView {
            balance: ledger.shared_balance(),
            unseen_withdrawals: metrics.unseen_withdrawals(),
        }),
        shards: shards.iter().map(|shard| shard_view(view, &ledger, shard)).collect(),
        initial_total: ledger.settings.initial_total,
        observed_total: ledger.observed_total(),
        transfers: metrics.timelines.iter().rev().map(transfer).collect(),
    })
}
