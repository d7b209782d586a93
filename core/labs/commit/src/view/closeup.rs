//! The view model of a bank's close-up: the state that one transfer has left on each machine.
//!
//! A sequence diagram shows what happened, but recovery depends on what a machine has on disk. For
//! example, a shard that voted yes without logging it looks like any other in the diagram, whereas
//! its log is empty here. The crate root defines the terms.
//!
//! The view draws on three sources. Balances and prepared changes come from the ledger, log records
//! from each node's disk, and the steps that leave no lasting record from the transfer's timeline.

pub mod clocks;
pub mod evidence;
pub mod percolator;

use self::clocks::ClocksView;
use self::percolator::PercolatorColumns;
use crate::Process;
use crate::check::ledger::{GlobalLedger, logged_state};
use crate::check::metrics::{BankMetrics, TransferTimeline};
use crate::system::coordinator::{ActiveTransfer, CoordinatorPhase};
use crate::system::message::{BankEventKind, Leg};
use crate::system::node::BankNode;
use crate::system::protocol::Protocol;
use crate::system::wal::{DurableState, SagaStepStatus};
use crate::view::display;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::NodeId;
use shardlab_runtime::lab::ClusterView;
use shardlab_runtime::session::Session;

/// The details that a close-up adds to a `BankView`. Accounts are numbered from 1.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct BankDetails {
    /// The latest durable record of the transfer, by the name of the node or of its first replica.
    pub logs: BTreeMap<String, &'static str>,
    /// The changes that are prepared but not applied, by account.
    pub pending_changes: BTreeMap<u32, i64>,
    /// The debits and credits of the shown transfer. Empty if no transfer is shown.
    pub legs: Vec<LegView>,
    /// By account. Empty unless the bank runs Percolator with a timestamp oracle.
    pub percolator: BTreeMap<u32, PercolatorColumns>,
    /// `None` unless timestamps come from clocks.
    pub clocks: Option<ClocksView>,
    /// The balance that each shard believes the shared account to have. Empty unless the bank uses
    /// counters, the only protocol that acts on this belief.
    pub estimates: Vec<i64>,
    /// The sum of all balances once the transfers in flight have finished.
    pub eventual_total: i64,
    /// The checker found that the last audit missed a transfer, whatever total it read.
    pub is_audit_stale: bool,
}

/// One debit or credit of the transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct LegView {
    pub account: u32,
    /// The change to the balance, which is negative for a debit.
    pub delta: i64,
    /// `None` unless the transfer is a saga.
    pub progress: Option<SagaProgress>,
}

/// How far a saga has come with one leg.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum SagaProgress {
    /// The leg has not been applied. A credit that was refused also has this state.
    NotRun,
    /// The shard has applied the leg, which is visible even if the saga later fails.
    Committed,
    /// The shard rejected the debit, so there is nothing to undo.
    Refused,
    /// The debit was applied and then undone.
    Compensated,
}

/// The details at the playback position, for the recent transfer with the name `transfer`.
#[must_use]
pub fn details(session: &Session, cluster: usize, transfer: Option<&str>) -> Option<BankDetails> {
    let view = session.lab_view::<Process>(cluster)?;
    let (metrics, ledger) = (view.lab_metrics()?, GlobalLedger::from_cluster(&view.cluster)?);
    let timeline = transfer.and_then(|name| {
        metrics.timelines.iter().rfind(|timeline| display::txn_name(timeline.transfer.txn) == name)
    });
    let monitor = session.playback_run().monitors.get(cluster)?.as_ref()?.get::<Process>()?;
    let bank = Inspector { cluster: view.cluster, ledger, timeline };
    let logs =
        bank.ledger.nodes.iter().filter_map(|node| {
            Some((session.node_name(node.address), bank.log_record(node.address)?))
        });
    let legs = bank.legs().iter().map(|leg| LegView {
        account: leg.account + 1,
        delta: leg.delta,
        progress: bank.saga_progress(*leg),
    });
    Some(BankDetails {
        logs: logs.collect(),
        pending_changes: bank.pending_changes(),
        legs: legs.collect(),
        percolator: percolator::columns(session, &bank, metrics.timelines.len() == 1),
        clocks: clocks::clocks(&bank),
        estimates: bank.estimates(metrics),
        eventual_total: bank.ledger.eventual_total(),
        is_audit_stale: monitor.audits.is_last_audit_stale,
    })
}

/// Answers questions about one transfer from the state of all nodes.
struct Inspector<'w> {
    cluster: ClusterView<'w, Process>,
    ledger: GlobalLedger<'w>,
    /// `None` before the first transfer.
    timeline: Option<&'w TransferTimeline>,
}

impl Inspector<'_> {
    fn legs(&self) -> &[Leg] {
        self.timeline.map_or(&[], |timeline| &timeline.transfer.legs)
    }

    /// The net change that all prepared transfers, not only this one, would make to each account.
    fn pending_changes(&self) -> BTreeMap<u32, i64> {
        let prepared = self.ledger.nodes.iter().flat_map(|node| node.state.prepared.values());
        let mut changes = BTreeMap::<u32, i64>::new();
        for leg in prepared.flat_map(|prepared| prepared.branch.legs.iter()) {
            *changes.entry(leg.account + 1).or_default() += leg.delta;
        }
        changes
    }

    /// A shard overestimates the shared balance by the withdrawals that it has not heard of.
    fn estimates(&self, metrics: &BankMetrics) -> Vec<i64> {
        if self.ledger.settings.protocol != Protocol::Counters {
            return Vec::new();
        }
        let initial = self.ledger.settings.initial_shared_balance;
        let summaries = self.ledger.settings.shards.iter().map(|shard| metrics.shares.get(shard));
        summaries
            .map(|summary| summary.map_or(initial, |summary| summary.estimate(initial)))
            .collect()
    }

    fn has_traced(&self, node: NodeId, is_match: fn(&BankEventKind) -> bool) -> bool {
        let mut steps = self.timeline.iter().flat_map(|timeline| &timeline.steps);
        steps.any(|step| step.node == node && is_match(&step.kind))
    }

    fn has_applied(&self, node: NodeId) -> bool {
        self.has_traced(node, |kind| matches!(kind, BankEventKind::Applied { .. }))
    }

    /// Whether the node applied a step and undid it. A step that never ran does not count.
    fn has_compensated(&self, node: NodeId) -> bool {
        self.has_applied(node)
            && self.has_traced(node, |kind| matches!(kind, BankEventKind::Compensated { .. }))
    }

    /// The bank logic that runs on a machine: a plain node, a group's primary, or a coordinator
    /// inside the client.
    fn running_node(&self, node: NodeId) -> Option<&BankNode> {
        match self.cluster.machine(node)? {
            Process::Node(node) => Some(node),
            Process::Replica(member) => member.replication.primary(),
            Process::Clients(clients) => clients.local_coordinator.as_ref(),
        }
    }

    /// The transfer as its coordinator holds it in memory.
    fn active(&self) -> Option<&ActiveTransfer> {
        let txn = self.timeline?.transfer.txn;
        self.cluster.nodes().find_map(|node| self.running_node(node)?.active_transfers.get(&txn))
    }

    /// `None` until the coordinator has chosen a commit timestamp.
    fn commit_timestamp(&self) -> Option<u64> {
        let txn = self.timeline?.transfer.txn;
        let chosen = self.active().and_then(|active| match active.phase {
            CoordinatorPhase::CommitWait(timestamp) => Some(timestamp),
            CoordinatorPhase::CommittingPrimary => Some(active.commit_ts),
            _ => None,
        });
        let recorded = |state: &DurableState| {
            let applied = state.recent_commits.iter().rfind(|commit| commit.txn == txn);
            let decided = state.unacked_commits.get(&txn).map(|commit| commit.commit_ts);
            applied.map(|commit| commit.timestamp).or(decided)
        };
        chosen.or_else(|| self.ledger.nodes.iter().find_map(|node| recorded(&node.state)))
    }

    /// The latest record of the transfer on the node's disk, which is all that recovery would find.
    fn log_record(&self, node: NodeId) -> Option<&'static str> {
        let txn = self.timeline?.transfer.txn;
        let disk = logged_state(&self.cluster, node)?;
        if disk.unacked_commits.contains_key(&txn) {
            Some("decided to commit")
        } else if disk.prepared.contains_key(&txn) {
            Some("prepared")
        } else if let Some(saga) = disk.sagas.get(&txn) {
            Some(if saga.compensation.is_some() { "plan to undo" } else { "plan" })
        } else if let Some(outcome) = disk.outcomes.get(&txn) {
            Some(if outcome.is_committed() { "committed" } else { "rolled back" })
        } else if disk.unacked_sequenced.contains_key(&txn) {
            Some("sequenced")
        } else if disk.next_lsn == 0 {
            None
        } else {
            let has_begun = disk.last_begun_attempt.get(&txn.client) == Some(&txn.attempt);
            self.final_record(node).or(has_begun.then_some("finished"))
        }
    }

    /// A shard's last record of a transfer leaves no mark in its state, so it is read from the trace.
    fn final_record(&self, shard: NodeId) -> Option<&'static str> {
        if self.has_compensated(shard) {
            Some("compensated")
        } else if self.has_applied(shard) {
            Some("committed")
        } else {
            self.has_traced(shard, |kind| *kind == BankEventKind::Aborted).then_some("rolled back")
        }
    }

    /// Combines the shard's record of the step with the trace. The record alone cannot tell a
    /// refused step from an undone one, because a shard logs both as compensated.
    fn saga_progress(&self, leg: Leg) -> Option<SagaProgress> {
        if !matches!(self.ledger.settings.protocol, Protocol::Saga | Protocol::Queued) {
            return None;
        }
        let (txn, shard) =
            (self.timeline?.transfer.txn, self.ledger.settings.shard_of(leg.account));
        let status = self.ledger.state_of(shard)?.step_status(txn, leg.account);
        // A shard eventually forgets the steps of a finished saga.
        let stays_applied = !self.ledger.is_in_flight(txn)
            && self.has_applied(shard)
            && !self.has_compensated(shard);
        Some(if status == Some(SagaStepStatus::Applied) || stays_applied {
            SagaProgress::Committed
        } else if !leg.is_debit() {
            SagaProgress::NotRun
        } else if self.has_applied(shard) {
            SagaProgress::Compensated
        } else if self.has_traced(shard, |kind| matches!(kind, BankEventKind::Rejected(_))) {
            SagaProgress::Refused
        } else {
            SagaProgress::NotRun
        })
    }
}
