//! The monitor, which checks a bank while it runs. The crate root defines the terms.
//!
//! The runtime calls the monitor after every trace event and every fault. The monitor reads the
//! state of all nodes into a `GlobalLedger`, and passes both to the checkers for atomicity, audits
//! and serializability. It checks three simpler things itself: the total of the money, overdrafts,
//! and the age of locks. `invariants.rs` turns the findings into verdicts.
//!
//! Events alone are not enough, because a node traces a write only once it is durable. A shard can,
//! for example, commit a debit and crash before its event is emitted. After faults and at the end
//! of the run, the monitor therefore consults the nodes' state as well. A long run also gets
//! periodic *reviews*, which make those final checks and discard what the checkers no longer need.

use super::atomicity_checker::{AtomicityChecker, SETTLING_TIME};
use super::audit_checker::AuditChecker;
use super::invariants::{FirstViolation, Violation};
use super::ledger::{GlobalLedger, NodeState};
use super::serializability::SerializabilityChecker;
use crate::Process;
use crate::system::machine::ProcessConfig;
use crate::system::message::{AttemptId, BankEvent, BankEventKind, Leg, TransferOutcome};
use crate::system::wal::WalRecord;
use crate::view::display::txn_name;
use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::cadence::{Cadence, Ticker};
use shardlab_base::{Duration, NodeId, Time};
use shardlab_runtime::lab::{ClusterView, EventMeta, Monitor, MonitorResult, Observation};
use shardlab_runtime::metric::CommonMetrics;
use shardlab_sim::Fault;

/// A lock's recovery time, in timeouts. A prepared shard waits for two timeouts before it asks for
/// the outcome, and the others allow for the answer and one retransmission.
const LOCK_RECOVERY_TIMEOUTS: u64 = 4;
/// A shorter run needs no review, because the checks at its end come soon enough.
const REVIEWS: Cadence = Cadence { delay: Duration::seconds(30), interval: Duration::seconds(1) };

/// The monitor's own record of a lock's age. The time that a shard records is of no use here,
/// because its clock may drift.
#[derive(Clone, Copy, Debug)]
struct LockTimes {
    acquired_at: Time,
    /// The start of the lock's recovery time; `None` while its shard is not running. A stopped
    /// shard cannot ask for the outcome, so the recovery time begins anew when the shard returns.
    recoverable_since: Option<Time>,
}

/// A replica's leadership of its Raft group. Later terms sort last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Leadership {
    term: u32,
    leader: NodeId,
}

/// The quantities that a bank must conserve.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Totals {
    pub(crate) money: i64,
    pub(crate) accounts: i64,
}

/// The state of all checkers of one bank.
#[derive(Clone, Debug, Default)]
pub struct BankMonitor {
    /// `None` until the first event.
    pub(crate) initial_totals: Option<Totals>,
    /// Current totals minus `initial_totals`. The event `imbalance_event` last changed it.
    pub(crate) imbalance: Totals,
    pub(crate) imbalance_event: u32,
    /// Whether the imbalance vanishes if the shards that are in doubt about a partly applied
    /// transfer commit it. They may, because the decision can still be on its way to them.
    pub(crate) is_imbalance_in_doubt: bool,
    /// Acquisition time of the oldest lock on a running shard.
    pub(crate) oldest_lock_since: Option<Time>,
    /// The timeout for requests between nodes, which determines how soon a lock can be recovered.
    protocol_timeout: Duration,
    /// Each shard's current locks.
    locks: BTreeMap<(NodeId, AttemptId), LockTimes>,
    /// Set at the end: a shard that is down, is paused or has no leader holds a lock.
    pub(crate) has_lock_on_down_shard: bool,
    /// A lock, which may have been orphaned, vanished with the data on a shard's disk.
    pub(crate) has_lost_lock: bool,
    /// The latest event, at which the totals and `oldest_lock_since` were recomputed.
    pub(crate) last_event: u32,
    /// This and the next two counts show whether the run has tested an invariant at all.
    pub(crate) prepare_count: u64,
    pub(crate) shard_commit_count: u64,
    pub(crate) response_count: u64,
    /// Attempts whose client gave up without learning the outcome.
    pub(crate) unanswered_count: u64,
    pub(crate) overdrawn: FirstViolation,
    /// The sum of the withdrawals from the shared account that shards have reported as durable.
    durable_withdrawals: i64,
    pub(crate) atomicity: Box<AtomicityChecker>,
    pub(crate) audits: Box<AuditChecker>,
    pub(crate) serializability: Box<SerializabilityChecker>,
    /// Serializability does not apply to an account split into shares.
    pub(crate) has_shared_account: bool,
    /// The unfinished transfers in each stopped node's log.
    awaiting_recovery: BTreeMap<NodeId, Vec<AttemptId>>,
    /// The transfers that a node failed to recover from its log when it restarted.
    abandoned: BTreeSet<AttemptId>,
    /// The latest leader of each Raft group, by group address.
    leaders: BTreeMap<NodeId, Leadership>,
    reviews: Ticker,
    /// Since when every review has found a wrong total.
    imbalanced_since: Option<Time>,
    /// A wrong total that lasted for `SETTLING_TIME`, or until the end of the run. A briefer one
    /// may only reflect a write that a crash or a change of leader is about to undo.
    pub(crate) lasting_imbalance: FirstViolation,
}

/// Whether the node, or the leader of its Raft group, is up and not paused.
fn is_running(node: &NodeState<'_>, cluster: &ClusterView<'_, Process>) -> bool {
    node.running_on.is_some_and(|host| cluster.running_machine(host).is_some())
}

impl BankMonitor {
    /// Money created or destroyed, after allowing for transfers in flight.
    pub(crate) fn permanent_imbalance(&self) -> u64 {
        self.imbalance.money.unsigned_abs()
    }

    /// Acquisition time of the oldest lock on a running shard that has outlived its recovery time.
    pub(crate) fn oldest_overdue_lock_since(&self, now: Time) -> Option<Time> {
        let recovery_time =
            Duration(self.protocol_timeout.0.saturating_mul(LOCK_RECOVERY_TIMEOUTS));
        let is_overdue = |lock: &&LockTimes| {
            lock.recoverable_since.is_some_and(|since| now.since(since) > recovery_time)
        };
        self.locks.values().filter(is_overdue).map(|lock| lock.acquired_at).min()
    }

    /// The number of violated invariants, among those that must hold at every moment.
    fn violation_count(&self) -> usize {
        let (atomicity, audits) = (&self.atomicity, &self.audits);
        let violations = [
            &self.overdrawn,
            &atomicity.partial_commit,
            &atomicity.false_response,
            &audits.fractured_audit,
            &audits.stale_audit,
        ];
        violations.into_iter().flatten().count()
    }

    /// Reads the state of all nodes, without the transfers that a coordinator has abandoned.
    ///
    /// Under the planted bug `SkipCoordinatorRecovery`, a restarted coordinator forgets its
    /// unfinished transfers in memory, although its log still has them. If it crashes again, the
    /// ledger reads that log, and the transfers would seem to be in flight once more. The monitor
    /// therefore notes which transfers a stopped node has logged. Any that the node lacks once it
    /// runs again are abandoned, and are removed from the ledger's copy of its log from then on.
    fn read_ledger<'w>(&mut self, cluster: &ClusterView<'w, Process>) -> Option<GlobalLedger<'w>> {
        let mut ledger = GlobalLedger::from_cluster(cluster)?;
        for node in &mut ledger.nodes {
            if node.running_on.is_some() {
                let logged = self.awaiting_recovery.remove(&node.address);
                self.abandoned.extend(logged.into_iter().flatten());
                // A transfer that the node knows was recovered, or its client has begun it again.
                for txn in node.state.unfinished_transfers() {
                    self.abandoned.remove(&txn);
                }
                continue;
            }
            let (abandoned, recoverable): (Vec<AttemptId>, Vec<AttemptId>) =
                node.state.unfinished_transfers().partition(|txn| self.abandoned.contains(txn));
            for txn in abandoned {
                node.state.to_mut().apply(&WalRecord::Ended(txn));
            }
            self.awaiting_recovery.insert(node.address, recoverable);
        }
        Some(ledger)
    }

    /// Passes an event to the audit and atomicity checkers, counts it, and looks for an overdraft.
    fn track_event(&mut self, meta: EventMeta, event: &BankEvent, ledger: &GlobalLedger<'_>) {
        if self.atomicity.has_lost_acknowledged_transfer {
            self.audits.record_lost_transfer();
        }
        self.audits.observe(meta, event, ledger);
        if let BankEventKind::BecameLeader(_) = event.kind {
            // If disks have lied about syncing, the new leader may lack committed entries.
            self.atomicity.recheck_all(meta.seq, ledger);
        }
        if !event.is_transfer_event() {
            return;
        }
        self.atomicity.observe(meta.seq, ledger.settings.group_address(meta.node), event, ledger);
        self.record_evidence(meta, event);
        self.check_overdraft(meta, event, ledger);
    }

    /// Counts a transfer's event as evidence that the invariants were tested, and notes the
    /// possible commits that an audit has yet to cover.
    fn record_evidence(&mut self, meta: EventMeta, event: &BankEvent) {
        // A transfer can commit without its client ever being told.
        let is_commit = matches!(
            event.kind,
            BankEventKind::Applied { .. } | BankEventKind::Decided { commit: true }
        );
        if is_commit && !self.atomicity.is_acknowledged(event.txn) {
            self.audits.coverage.record_commit(event.txn.client, meta);
        }
        match event.kind {
            BankEventKind::Requested(_) => self.audits.coverage.record_request(event.txn, meta),
            BankEventKind::Prepared => {
                self.prepare_count += 1;
                self.audits.coverage.record_prepare(event.txn, meta);
            }
            BankEventKind::Applied { .. } => self.shard_commit_count += 1,
            BankEventKind::Completed(TransferOutcome::Unknown, _) => self.unanswered_count += 1,
            BankEventKind::Completed(..) => {
                self.response_count += 1;
                self.audits.coverage.record_outcome(event.txn);
            }
            _ => {}
        }
    }

    /// Records the first event that leaves a balance or the shared account below zero.
    fn check_overdraft(&mut self, meta: EventMeta, event: &BankEvent, ledger: &GlobalLedger<'_>) {
        let is_overdraft = match event.kind {
            BankEventKind::Applied { min_balance, .. } => {
                self.record_withdrawal(event.txn, ledger) || min_balance < 0
            }
            BankEventKind::Compensated { min_balance, .. } => min_balance < 0,
            _ => false,
        };
        if is_overdraft && self.overdrawn.is_none() {
            let description = format!("{} overdrew an account", txn_name(event.txn));
            self.overdrawn = Some(Violation { seq: meta.seq, description });
        }
    }

    /// Checks the nodes' state again after a fault, which may have destroyed data or events.
    fn track_fault(&mut self, meta: EventMeta, fault: Fault, ledger: &GlobalLedger<'_>) {
        let had_lost_transfer = self.atomicity.has_lost_acknowledged_transfer;
        self.atomicity.recheck_all(meta.seq, ledger);
        // Even a plain crash loses data if a planted bug has kept that data off the disk.
        if self.atomicity.has_lost_acknowledged_transfer && !had_lost_transfer {
            self.audits.coverage.record_disk_loss(meta);
        }
        if matches!(fault, Fault::Wiped | Fault::Corrupted | Fault::UnsyncedWritesLost { .. }) {
            self.audits.coverage.record_disk_loss(meta);
            self.has_lost_lock |= self.atomicity.has_lost_prepare();
        }
        let is_crash = matches!(fault, Fault::Crashed | Fault::Halted);
        if is_crash && meta.node == ledger.settings.client_node {
            self.audits.coverage.record_auditor_crash(meta);
        }
        // The surviving writes of a Raft group are known only once it has a new leader.
        if is_crash
            && ledger.settings.groups.is_empty()
            && let Some(state) = ledger.state_of(meta.node)
        {
            let leg_count = |txn| self.atomicity.leg_count(txn);
            self.serializability.recover(meta.seq, state, ledger, leg_count);
        }
    }

    /// Counts an applied transfer against the shared account, if there is one, and returns whether
    /// that account is now overdrawn.
    ///
    /// The ledger's balance alone does not prove an overdraft, because it includes withdrawals that
    /// are still being logged. A crash would undo those before any client saw them. The withdrawals
    /// that shards have reported as durable must therefore exceed the initial balance too.
    fn record_withdrawal(&mut self, txn: AttemptId, ledger: &GlobalLedger<'_>) -> bool {
        if !ledger.settings.protocol.has_shared_account() {
            return false;
        }
        // The last leg credits the payee with the amount withdrawn.
        let legs = self.atomicity.legs(txn, ledger);
        self.durable_withdrawals += legs.last().map_or(0, |leg| leg.delta);
        self.durable_withdrawals > ledger.settings.initial_shared_balance
            && ledger.shared_balance() < 0
    }

    /// Remembers `node` as the leader of `group` if the event is the newest takeover so far.
    fn track_leadership(&mut self, group: NodeId, node: NodeId, event: &BankEvent) {
        if let BankEventKind::BecameLeader(takeover) = &event.kind {
            let newest = self.leaders.entry(group).or_insert(Leadership { term: 0, leader: group });
            *newest = Leadership { term: takeover.term, leader: node }.max(*newest);
        }
    }

    /// Records anomalies for `BankInvariant::Serializable`, which is evaluated at the end of the
    /// run. They are not flagged as violations when they occur, because a correct saga has them
    /// too.
    fn check_serializability(
        &mut self,
        meta: EventMeta,
        event: &BankEvent,
        cluster: &ClusterView<'_, Process>,
        ledger: &GlobalLedger<'_>,
    ) {
        let settings = ledger.settings;
        self.has_shared_account = settings.protocol.has_shared_account();
        if let BankEventKind::Completed(outcome, _) = event.kind {
            self.serializability.observe_response(meta.seq, event.txn, outcome);
        }
        let is_participant_event = matches!(
            event.kind,
            BankEventKind::Prepared
                | BankEventKind::Applied { .. }
                | BankEventKind::Aborted
                | BankEventKind::Rejected(TransferOutcome::InsufficientFunds)
                | BankEventKind::Compensated { .. }
        );
        let shard = settings.group_address(meta.node);
        self.track_leadership(shard, meta.node, event);
        // A deposed leader may emit its events long after its successor has moved on.
        let is_stale_leader =
            self.leaders.get(&shard).is_some_and(|newest| newest.leader != meta.node);
        if matches!(event.kind, BankEventKind::BecameLeader(_))
            && !is_stale_leader
            && let Some(Process::Replica(member)) = cluster.machine(meta.node)
        {
            // The leader's own state may already include requests that waited for the election, so
            // the inherited writes are read from the state that its group has committed.
            let leg_count = |txn| self.atomicity.leg_count(txn);
            let committed_state = member.replication.replica().state();
            self.serializability.recover(meta.seq, committed_state, ledger, leg_count);
        }
        if !is_participant_event || self.has_shared_account || is_stale_leader {
            return;
        }
        let legs = self.atomicity.legs(event.txn, ledger);
        let local_legs: Vec<Leg> =
            legs.iter().filter(|leg| settings.shard_of(leg.account) == shard).copied().collect();
        if !local_legs.is_empty() {
            let current_balance = |id: u32| {
                let account = ledger.state_of(shard).and_then(|state| state.accounts.get(&id));
                account.map_or(0, |account| account.balance)
            };
            self.serializability.observe(meta.seq, event, local_legs, legs.len(), current_balance);
        }
    }

    /// Brings `locks` and `oldest_lock_since` in line with the branches that are prepared now.
    fn update_lock_ages(
        &mut self,
        now: Time,
        cluster: &ClusterView<'_, Process>,
        ledger: &GlobalLedger<'_>,
    ) {
        self.protocol_timeout = ledger.settings.timeout;
        self.oldest_lock_since = None;
        let mut lock_count = 0;
        for node in &ledger.nodes {
            lock_count += node.state.prepared.len();
            for txn in node.state.prepared.keys() {
                let new_lock = LockTimes { acquired_at: now, recoverable_since: None };
                let lock = self.locks.entry((node.address, *txn)).or_insert(new_lock);
                if !is_running(node, cluster) {
                    lock.recoverable_since = None;
                    continue;
                }
                lock.recoverable_since.get_or_insert(now);
                self.oldest_lock_since =
                    Time::earlier(self.oldest_lock_since, Some(lock.acquired_at));
            }
        }
        // Most events release no lock, and so need no search for entries to remove.
        if self.locks.len() > lock_count {
            self.locks.retain(|(shard, txn), _| {
                let node = ledger.nodes.iter().find(|node| node.address == *shard);
                node.is_some_and(|node| node.state.prepared.contains_key(txn))
            });
        }
    }

    /// Checks the final state in place of the audit that background auditors no longer start.
    fn check_final_state(&mut self, cluster: &ClusterView<'_, Process>, ledger: &GlobalLedger<'_>) {
        let settings = ledger.settings;
        let mut shards = ledger.nodes.iter().filter(|node| settings.shards.contains(&node.address));
        let coverage = &mut self.audits.coverage;
        coverage.presume_commits(/* may_learn_outcome */ |_| false);
        coverage.are_auditors_stopped = cluster.running_machine(settings.client_node).is_none();
        coverage.audited_workload = match cluster.config(settings.client_node) {
            Some(ProcessConfig::Clients(config)) if config.auditors > 0 => Some(config.clone()),
            _ => None,
        };
        coverage.is_final_state_correct = shards.all(|shard| is_running(shard, cluster))
            && self.imbalance == Totals::default()
            && self.atomicity.partial_commit.is_none()
            && self.atomicity.false_response.is_none();
    }

    /// Makes the checks that no event prompts, and prunes the state of the checkers.
    fn review(
        &mut self,
        meta: EventMeta,
        cluster: &ClusterView<'_, Process>,
        ledger: &GlobalLedger<'_>,
    ) {
        self.atomicity.review(meta.seq, meta.at, ledger, |txn| {
            GlobalLedger::from_disks(cluster).is_some_and(|durable| durable.is_in_flight(txn))
        });
        self.check_durable_overdraft(cluster, ledger);
        let wrong_total = self.wrong_total();
        if wrong_total.is_none() {
            self.imbalanced_since = None;
        } else if meta.at.since(*self.imbalanced_since.get_or_insert(meta.at)) >= SETTLING_TIME {
            self.lasting_imbalance = self.lasting_imbalance.take().or(wrong_total);
        }
        let is_tracked = |txn: AttemptId| self.atomicity.leg_count(txn).is_some();
        self.serializability.prune(is_tracked);
        self.audits.coverage.presume_commits(is_tracked);
    }

    /// Finds an overdraft whose event was lost in a crash. A write that is still being logged does
    /// not count, because nobody has seen it and a crash would undo it.
    fn check_durable_overdraft(
        &mut self,
        cluster: &ClusterView<'_, Process>,
        ledger: &GlobalLedger<'_>,
    ) {
        if self.overdrawn.is_none()
            && ledger.has_overdraft()
            && GlobalLedger::from_disks(cluster).is_some_and(|durable| durable.has_overdraft())
        {
            let description = String::from("an account is overdrawn");
            self.overdrawn = Some(Violation { seq: self.last_event, description });
        }
    }

    /// Describes the present imbalance, unless a transfer that is in doubt explains it.
    pub(crate) fn wrong_total(&self) -> Option<Violation> {
        if self.is_imbalance_in_doubt {
            return None;
        }
        let description = match (self.imbalance.money, self.imbalance.accounts) {
            (0, 0) => return None,
            (0, _) => String::from("an account exists on no shard"),
            (money @ 1.., _) => format!("total is {money} too high"),
            (money, _) => format!("total is {} too low", -money),
        };
        Some(Violation { seq: self.imbalance_event, description })
    }

    /// Recomputes the imbalance, and blames the event `seq` if it has changed.
    fn update_totals(&mut self, seq: u32, ledger: &GlobalLedger<'_>) {
        // The eventual total is the one that results once all transfers in flight have finished.
        let (money, accounts) = (ledger.eventual_total(), ledger.account_count());
        let initial = *self
            .initial_totals
            .get_or_insert(Totals { money: ledger.settings.initial_total, accounts });
        let imbalance =
            Totals { money: money - initial.money, accounts: accounts - initial.accounts };
        if imbalance != self.imbalance {
            self.imbalance = imbalance;
            self.imbalance_event = seq;
        }
        let Totals { money, accounts } = self.imbalance;
        self.is_imbalance_in_doubt = money != 0
            && accounts == 0
            && ledger
                .in_doubt_remainder(|shard, txn| self.atomicity.has_applied(shard, txn, ledger))
                == -money;
    }
}

impl Monitor<Process> for BankMonitor {
    fn observe(
        &mut self,
        meta: EventMeta,
        observation: Observation<'_, Process>,
        cluster: &ClusterView<'_, Process>,
        _: &mut CommonMetrics,
    ) -> MonitorResult {
        if !matches!(observation, Observation::Lab(_) | Observation::Fault(_)) {
            return MonitorResult::default();
        }
        let Some(ledger) = &self.read_ledger(cluster) else {
            return MonitorResult::default();
        };
        let violations_before = self.violation_count();
        self.atomicity.archive_writes(ledger);
        match observation {
            Observation::Lab(event) => {
                self.track_event(meta, event, ledger);
                self.check_serializability(meta, event, cluster, ledger);
            }
            Observation::Fault(fault) => self.track_fault(meta, fault, ledger),
            _ => {}
        }
        self.update_totals(meta.seq, ledger);
        self.update_lock_ages(meta.at, cluster, ledger);
        self.last_event = meta.seq;
        if self.reviews.tick(meta.at, REVIEWS) {
            self.review(meta, cluster, ledger);
        }
        MonitorResult {
            violated: self.violation_count() > violations_before,
            metrics_changed: false,
        }
    }

    fn finish(&mut self, cluster: &ClusterView<'_, Process>, _: &mut CommonMetrics) {
        let Some(ledger) = &self.read_ledger(cluster) else { return };
        // A leader steps down without an event, so a shard may have stopped since the last one.
        self.update_lock_ages(cluster.now(), cluster, ledger);
        // The log of a group without a leader may end in a release that was never committed.
        let is_replicated = !ledger.settings.groups.is_empty();
        let holds_lock = |node: &NodeState<'_>| {
            !node.state.prepared.is_empty()
                || is_replicated && self.atomicity.awaits_outcome_from(node.address)
        };
        self.has_lock_on_down_shard =
            ledger.nodes.iter().any(|node| !is_running(node, cluster) && holds_lock(node));
        // A shard changes its state before it emits the event, so an imbalance may already be over.
        if self.imbalance != Totals::default() {
            self.update_totals(self.last_event, ledger);
        }
        self.atomicity.finish(self.last_event, ledger);
        self.check_final_state(cluster, ledger);
        self.lasting_imbalance = self.lasting_imbalance.take().or_else(|| self.wrong_total());
        self.check_durable_overdraft(cluster, ledger);
    }
}
