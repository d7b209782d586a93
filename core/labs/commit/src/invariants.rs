//! Bank invariants: conservation of money, atomicity, truthful responses and isolation.
//!
//! A transfer consists of *legs*, each a debit or credit of one account. An *audit* is a read-only
//! transaction over the balances. The `GlobalLedger` gives the monitor the state of all nodes. The
//! escrow and counter protocols split one *shared* account into a *share* per shard.
//!
//! Each *attempt* at a transfer is a separate transaction. A replicated shard is identified by its
//! `group_address`, the ID of its first replica. Events are identified by trace sequence number.
//!
//! A saga runs each leg as a separate *step*. An audit is *fractured* if it saw no consistent
//! snapshot, and *stale* if it missed a commit that had completed before it began.

use super::audit_checker::AuditChecker;
use super::ledger::{GlobalLedger, NodeState};
use super::message::{AttemptId, BankEvent, BankEventKind, Leg, TransferOutcome};
use super::metrics::BankMetrics;
use super::serializability::SerializabilityChecker;
use super::spec::Protocol;
use super::{Process, keywords};
use alloc::boxed::Box;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::pluralize;
use shardlab_base::{Duration, NodeId, NodeTable, Time};
use shardlab_runtime::lab::Invariant;
use shardlab_runtime::lab::Monitor;
use shardlab_runtime::lab::{CheckInput, ClusterView, EventMeta, MonitorResult, Observation};
use shardlab_runtime::metric::CommonMetrics;

#[derive(Clone, Debug, Default)]
struct TransferRecord {
    legs: Rc<[Leg]>,
    /// Shards that committed. Saga progress is read from node state instead, because steps can be
    /// compensated.
    applied_shard_count: usize,
    /// Shards that aborted after preparing.
    aborted_shard_count: u32,
    /// Shards that prepared, have not committed and still remember the transfer.
    prepared_shards: Vec<NodeId>,
    /// Shards that lost their prepare in a crash.
    lost_prepares: Vec<NodeId>,
    /// Whether the client was told that the transfer committed; `None` if unknown.
    reported_committed: Option<bool>,
}

impl TransferRecord {
    /// Inspects node state, because a lost prepare emits no event.
    fn detect_lost_prepares(&mut self, txn: AttemptId, ledger: &GlobalLedger<'_>) {
        self.lost_prepares
            .extend(self.prepared_shards.extract_if(.., |it| ledger.has_forgotten(*it, txn)));
    }

    /// Stops tracking a shard's prepare because it committed or prepared again.
    fn forget_prepare(&mut self, shard: NodeId) {
        self.prepared_shards.retain(|it| *it != shard);
        self.lost_prepares.retain(|it| *it != shard);
    }
}

/// Event sequence number and description of an invariant's first violation.
pub(super) type FirstViolation = Option<(u32, String)>;

/// The quantities that a bank must conserve.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Totals {
    money: i64,
    accounts: i64,
}

#[derive(Clone, Debug, Default)]
pub struct BankMonitor {
    /// Recent transfers of each client, with their attempt numbers.
    transfers: BTreeMap<u32, VecDeque<(u32, TransferRecord)>>,
    initial_totals: Option<Totals>,
    /// Current totals minus `initial_totals`. The event `imbalance_event` last changed it.
    imbalance: Totals,
    imbalance_event: u32,
    /// Acquisition time of the oldest lock on a running shard.
    oldest_lock_since: Option<Time>,
    /// The latest event at which `oldest_lock_since` was recomputed.
    last_lock_check_event: u32,
    prepare_count: u64,
    shard_commit_count: u64,
    response_count: u64,
    partial_commit: FirstViolation,
    false_response: FirstViolation,
    overdrawn: FirstViolation,
    audits: Box<AuditChecker>,
    serializability: Box<SerializabilityChecker>,
    /// Serializability does not apply to an account split into shares.
    has_shared_account: bool,
    /// Latest term and leader of each Raft group, which is identified by its first replica.
    leaders: BTreeMap<NodeId, (u32, NodeId)>,
}

/// Limit on each client's records in `transfers`. Unfinished attempts are never evicted.
const MAX_TRACKED_ATTEMPTS: usize = 32;
/// An older lock counts as leaked.
const MAX_LOCK_AGE: Duration = Duration::seconds(1);

impl BankMonitor {
    /// Money created or destroyed, after allowing for transfers in flight.
    pub(super) fn permanent_imbalance(&self) -> u64 {
        self.imbalance.money.unsigned_abs()
    }

    fn transfer_record_mut(
        &mut self,
        txn: AttemptId,
        ledger: &GlobalLedger<'_>,
    ) -> &mut TransferRecord {
        let attempts = self.transfers.entry(txn.client).or_default();
        let existing = attempts.iter().rposition(|(attempt, _)| *attempt == txn.attempt);
        let index = existing.unwrap_or_else(|| {
            let is_finished = |(attempt, _): &(u32, TransferRecord)| {
                !ledger.is_in_flight(AttemptId { attempt: *attempt, ..txn })
            };
            if attempts.len() >= MAX_TRACKED_ATTEMPTS
                && let Some(finished_index) = attempts.iter().position(is_finished)
            {
                attempts.remove(finished_index);
            }
            attempts.push_back((txn.attempt, TransferRecord::default()));
            attempts.len() - 1
        });
        &mut attempts[index].1
    }

    /// Returns true if the event is an invariant's first violation.
    fn track_event(
        &mut self,
        EventMeta { seq, node, .. }: EventMeta,
        event: &BankEvent,
        ledger: &GlobalLedger<'_>,
    ) -> bool {
        let audit_violation = self.audits.observe(seq, event, ledger.settings);
        if !event.is_transfer_event() {
            return audit_violation;
        }
        let shard = ledger.settings.group_address(node);
        let record = self.transfer_record_mut(event.txn, ledger);
        match &event.kind {
            BankEventKind::Requested(transfer) => record.legs = transfer.legs.clone(),
            // Calvin's prepares are not tracked: a shard that forgets one loses nothing, because it
            // can re-execute the transfer from the sequencer's log.
            BankEventKind::Prepared if ledger.settings.protocol != Protocol::Calvin => {
                record.forget_prepare(shard);
                record.prepared_shards.push(shard);
            }
            BankEventKind::Applied { .. } => {
                record.forget_prepare(shard);
                record.applied_shard_count += 1;
            }
            BankEventKind::Aborted => record.aborted_shard_count += 1,
            BankEventKind::Completed(TransferOutcome::Unknown, _) => return false,
            BankEventKind::Completed(outcome, _) => {
                record.reported_committed = Some(*outcome == TransferOutcome::Committed);
            }
            _ => {}
        }
        record.detect_lost_prepares(event.txn, ledger);
        let record = record.clone();
        match event.kind {
            BankEventKind::Prepared => self.prepare_count += 1,
            BankEventKind::Applied { .. } => self.shard_commit_count += 1,
            BankEventKind::Completed(..) => self.response_count += 1,
            _ => {}
        }
        let is_negative = match event.kind {
            BankEventKind::Applied { min_balance, .. }
            | BankEventKind::Compensated { min_balance, .. } => min_balance < 0,
            _ => false,
        };
        let is_shared_overdrawn =
            matches!(event.kind, BankEventKind::Applied { .. }) && ledger.shared_balance() < 0;
        let is_first_overdraft = (is_negative || is_shared_overdrawn) && self.overdrawn.is_none();
        if is_first_overdraft {
            let description = "overdrew an account";
            self.overdrawn =
                Some((seq, format!("{} {description}", super::display::txn_name(event.txn))));
        }
        self.check_atomicity(seq, event.txn, &record, ledger) || is_first_overdraft
    }

    /// Records anomalies for `BankInvariant::Serializable`, which is evaluated at the end of the
    /// run. They are not flagged as violations when they occur, because a correct saga has them
    /// too.
    fn check_serializability(
        &mut self,
        meta: EventMeta,
        event: &BankEvent,
        ledger: &GlobalLedger<'_>,
    ) {
        let settings = ledger.settings;
        self.has_shared_account = settings.protocol.has_shared_account();
        let is_participant_event = matches!(
            event.kind,
            BankEventKind::Prepared
                | BankEventKind::Applied { .. }
                | BankEventKind::Aborted
                | BankEventKind::Compensated { .. }
        );
        let shard = settings.group_address(meta.node);
        if let BankEventKind::BecameLeader(takeover) = &event.kind {
            let newest = self.leaders.entry(shard).or_insert((0, shard));
            *newest = (takeover.term, meta.node).max(*newest);
        }
        // A deposed leader may emit its events long after its successor has moved on.
        let is_stale_leader =
            self.leaders.get(&shard).is_some_and(|(_, leader)| *leader != meta.node);
        if !is_participant_event || self.has_shared_account || is_stale_leader {
            return;
        }
        let legs = self.transfer_record_mut(event.txn, ledger).legs.clone();
        let local_legs: Vec<Leg> =
            legs.iter().filter(|leg| settings.shard_of(leg) == shard).copied().collect();
        if !local_legs.is_empty() {
            self.serializability.observe(meta.seq, event, local_legs, legs.len());
        }
    }

    /// Returns true on a first violation of atomicity or of truthful responses.
    fn check_atomicity(
        &mut self,
        seq: u32,
        txn: AttemptId,
        record: &TransferRecord,
        ledger: &GlobalLedger<'_>,
    ) -> bool {
        let applied_saga_legs = ledger.applied_saga_legs(txn, &record.legs);
        let applied = applied_saga_legs.unwrap_or(record.applied_shard_count);
        // A finished saga will never run its missing steps.
        let is_abandoned = applied_saga_legs.is_some_and(|count| count < record.legs.len())
            && !ledger.is_in_flight(txn);
        let mut violated = false;
        let mut report = |first: &mut FirstViolation, is_violated: bool, description: &str| {
            if is_violated && first.is_none() {
                *first = Some((seq, format!("{} {description}", super::display::txn_name(txn))));
                violated = true;
            }
        };
        let partial_commit = applied > 0 && record.aborted_shard_count > 0;
        report(
            &mut self.partial_commit,
            partial_commit,
            "committed on one shard and aborted on another",
        );
        report(
            &mut self.partial_commit,
            is_abandoned && applied > 0,
            "was abandoned while partly applied",
        );
        let aborted_after_commit_response = record.reported_committed == Some(true)
            && (record.aborted_shard_count > 0 || is_abandoned);
        report(
            &mut self.false_response,
            aborted_after_commit_response,
            "was reported as committed, but a shard aborted it",
        );
        let has_lost_prepare = !record.lost_prepares.is_empty();
        let partly_lost = has_lost_prepare && applied > 0;
        report(
            &mut self.partial_commit,
            partly_lost,
            "committed on one shard, but another lost its prepare",
        );
        let lost_commit = has_lost_prepare && record.reported_committed == Some(true);
        report(
            &mut self.false_response,
            lost_commit,
            "was reported as committed, but a shard lost its prepare",
        );
        let applied_after_abort_response = record.reported_committed == Some(false) && applied > 0;
        report(
            &mut self.false_response,
            applied_after_abort_response,
            "was reported as aborted, but a shard applied it",
        );
        violated
    }
}

impl Monitor<Process> for BankMonitor {
    fn observe(
        &mut self,
        meta: EventMeta,
        observation: Observation<'_, BankEvent>,
        cluster: &ClusterView<'_, Process>,
        _: &mut CommonMetrics,
    ) -> MonitorResult {
        if matches!(observation, Observation::WriteCompleted | Observation::Client(_)) {
            return MonitorResult::default();
        }
        let Some(ledger) = &GlobalLedger::from_cluster(cluster) else {
            return MonitorResult::default();
        };
        let violated = match observation {
            Observation::Lab(event) => self.track_event(meta, event, ledger),
            // A crash may erase a prepare, so recheck every tracked transfer.
            Observation::Fault(_) => {
                let mut transfers = core::mem::take(&mut self.transfers);
                let attempts = transfers.iter_mut().flat_map(|(client, attempts)| {
                    attempts.iter_mut().map(|(attempt, record)| {
                        (AttemptId { client: *client, attempt: *attempt }, record)
                    })
                });
                let violated = attempts.fold(false, |violated, (txn, record)| {
                    record.detect_lost_prepares(txn, ledger);
                    self.check_atomicity(meta.seq, txn, record, ledger) || violated
                });
                self.transfers = transfers;
                violated
            }
            Observation::WriteCompleted | Observation::Client(_) => false,
        };
        if let Observation::Lab(event) = observation {
            self.check_serializability(meta, event, ledger);
        }
        // "Eventual" totals are those that result once all transfers in flight have finished.
        let current =
            Totals { money: ledger.eventual_total(), accounts: ledger.eventual_account_count() };
        let initial = *self.initial_totals.get_or_insert(current);
        let imbalance = Totals {
            money: current.money - initial.money,
            accounts: current.accounts - initial.accounts,
        };
        if imbalance != self.imbalance {
            (self.imbalance, self.imbalance_event) = (imbalance, meta.seq);
        }
        let oldest_lock = |node_state: &NodeState<'_>| {
            let since =
                node_state.state.prepared.values().map(|prepared| prepared.prepared_at).min()?;
            // Convert to simulated time from the clock of `running_on`, which is the node itself
            // or, for a replicated shard, its leader.
            Some(Time(
                meta.at.0.saturating_sub(cluster.clock(node_state.running_on?).since(since).0),
            ))
        };
        self.oldest_lock_since = ledger.nodes.iter().filter_map(oldest_lock).min();
        self.last_lock_check_event = meta.seq;
        MonitorResult { violated, metrics_changed: false }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum BankInvariant {
    TotalConserved,
    Atomic,
    /// The outcome reported to a client is the actual outcome.
    TruthfulResponses,
    NoOverdraft,
    LocksReleased,
    /// Every audit sees a consistent snapshot.
    ConsistentAudits,
    /// Every audit sees the commits that completed before it began.
    FreshAudits,
    Serializable,
}

/// In the order of `keywords::INVARIANTS`.
const ALL: [BankInvariant; 8] = [
    BankInvariant::TotalConserved,
    BankInvariant::Atomic,
    BankInvariant::TruthfulResponses,
    BankInvariant::NoOverdraft,
    BankInvariant::LocksReleased,
    BankInvariant::ConsistentAudits,
    BankInvariant::FreshAudits,
    BankInvariant::Serializable,
];

type BankCheckInput<'p> = CheckInput<'p, BankMonitor, BankMetrics>;

impl BankInvariant {
    fn violation(self, input: BankCheckInput<'_>) -> Option<(u32, String)> {
        let monitor = input.monitor;
        match self {
            Self::TotalConserved => {
                let description = match (monitor.imbalance.money, monitor.imbalance.accounts) {
                    (0, 0) => return None,
                    (0, 1..) => String::from("an account exists on two shards"),
                    (0, _) => String::from("an account exists on no shard"),
                    (money @ 1.., _) => format!("total is {money} too high"),
                    (money, _) => format!("total is {} too low", -money),
                };
                Some((monitor.imbalance_event, description))
            }
            Self::Atomic => monitor.partial_commit.clone(),
            Self::TruthfulResponses => monitor.false_response.clone(),
            Self::NoOverdraft => monitor.overdrawn.clone(),
            Self::ConsistentAudits => monitor.audits.fractured_audit.clone(),
            Self::FreshAudits => monitor.audits.stale_audit.clone(),
            Self::Serializable => {
                let violations = [
                    &monitor.serializability.anomaly,
                    &monitor.partial_commit,
                    &monitor.audits.fractured_audit,
                ];
                // No serial execution changes the total.
                violations
                    .into_iter()
                    .flatten()
                    .min()
                    .cloned()
                    .or_else(|| Self::TotalConserved.violation(input))
            }
            Self::LocksReleased => {
                let lock_age = input.now.since(monitor.oldest_lock_since?);
                (lock_age > MAX_LOCK_AGE).then(|| {
                    (monitor.last_lock_check_event, format!("a lock has been held for {lock_age}"))
                })
            }
        }
    }
}

impl Invariant<Process> for BankInvariant {
    fn from_keyword(keyword: &str) -> Option<Self> {
        keywords::INVARIANTS
            .iter()
            .zip(ALL)
            .find(|((candidate, _), _)| *candidate == keyword)
            .map(|(_, invariant)| invariant)
    }

    fn is_checked_at_end(self) -> bool {
        matches!(self, Self::TotalConserved | Self::LocksReleased | Self::Serializable)
    }

    fn holds(self, input: BankCheckInput<'_>) -> bool {
        self.violation(input).is_none()
    }

    /// Explains why the run did not really test the invariant; `None` if it did.
    fn vacuous_reason(self, input: BankCheckInput<'_>) -> Option<&'static str> {
        let monitor = input.monitor;
        match self {
            Self::TotalConserved | Self::NoOverdraft => {
                (monitor.shard_commit_count == 0).then_some("no money was moved")
            }
            Self::Atomic => (monitor.shard_commit_count + monitor.prepare_count == 0)
                .then_some("no shard took part in a transfer"),
            Self::TruthfulResponses => {
                (monitor.response_count == 0).then_some("no client received a response")
            }
            Self::LocksReleased => {
                (monitor.prepare_count == 0).then_some("no shard ever held a lock")
            }
            Self::ConsistentAudits => (monitor.audits.audits_after_transfer_began == 0)
                .then_some("no audit ended after a transfer had begun"),
            Self::FreshAudits => {
                (monitor.audits.audits_after_commit == 0).then_some("no audit began after a commit")
            }
            Self::Serializable if monitor.has_shared_account => {
                Some("serializability does not apply to an account split into shares")
            }
            Self::Serializable if monitor.serializability.completed_transfers == 0 => {
                Some("no transfer was applied on all its shards")
            }
            Self::Serializable if monitor.serializability.exceeded_partial_limit => {
                Some("the checker's limit on partly applied transfers was exceeded")
            }
            Self::Serializable => (monitor.serializability.completed_transfers
                + monitor.audits.audits_after_transfer_began
                < 2)
            .then_some("fewer than two transactions completed"),
        }
    }

    fn describe(self, clusters: &[BankCheckInput<'_>], _: &NodeTable) -> String {
        if let Some((_, description)) = clusters.iter().find_map(|input| self.violation(*input)) {
            return description;
        }
        let sum = |counter: fn(&BankMonitor) -> u64| {
            clusters.iter().map(|it| counter(it.monitor)).sum::<u64>()
        };
        match self {
            Self::TotalConserved => {
                let total: i64 = clusters
                    .iter()
                    .filter_map(|input| Some(input.monitor.initial_totals?.money))
                    .sum();
                format!("total unchanged at {total}")
            }
            Self::Atomic | Self::NoOverdraft => {
                pluralize(sum(|monitor| monitor.shard_commit_count), "shard commit")
            }
            Self::TruthfulResponses => {
                pluralize(sum(|monitor| monitor.response_count), "correct response")
            }
            Self::LocksReleased => {
                format!("{} acquired", pluralize(sum(|monitor| monitor.prepare_count), "lock"))
            }
            Self::ConsistentAudits => {
                pluralize(sum(|monitor| monitor.audits.audits_after_transfer_began), "audit")
            }
            Self::FreshAudits => {
                pluralize(sum(|monitor| monitor.audits.audits_after_commit), "audit")
            }
            Self::Serializable => {
                format!(
                    "{} checked",
                    pluralize(
                        sum(|monitor| monitor.serializability.completed_transfers
                            + monitor.audits.audits_after_transfer_began),
                        "transaction"
                    )
                )
            }
        }
    }

    /// The sequence numbers of the trace events that show the violations.
    fn evidence(self, clusters: &[BankCheckInput<'_>]) -> Vec<u32> {
        clusters.iter().filter_map(|input| self.violation(*input)).map(|(seq, _)| seq).collect()
    }
}
