//! The metrics of a bank: throughput, latency, the cost of the protocol, lock times, and the
//! timelines of the latest transfers for the UI. The crate root defines the terms.
//!
//! The runtime passes every trace event to `BankMetrics`, which reconstructs from the events who
//! holds which lock. For example, `Prepared` on n1 at 10 ms and `Applied` at 14 ms make a lock time
//! of 4 ms. A crash or a failover can lose such events, so the locks are then reset to those that
//! the shard really holds (`resync_locks`).
//!
//! The events of a Raft group are recorded under the group's address, so that a lock taken by one
//! leader can be released by the next. A deposed leader's late events still count toward the cost,
//! but change no locks.

use super::imbalance::{ImbalanceSeries, ImbalanceTracker};
use super::ledger::may_be_partly_visible;
use super::request_metrics::RequestMetrics;
use super::waits_for::WaitsForGraph;
use crate::Process;
use crate::system::auditors::{AuditResult, audit_report};
use crate::system::escrow::ShareSummary;
use crate::system::message::{
    AttemptId, BankEvent, BankEventKind, Takeover, Transfer, TransferOutcome,
};
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::number::{Number, fraction_millionths};
use shardlab_base::{Duration, NodeId, Time};
use shardlab_runtime::lab::{
    AttemptOutcome, ClusterView, DataCounts, EventEffect, EventMeta, MetricsCollector,
    RequestCounts,
};
use shardlab_runtime::metric::{Backlog, CommonMetrics, Histogram, RequestLatency};

/// The number of recent attempts whose events are kept for the UI.
const MAX_TIMELINES: usize = 12;

/// The trace events of one attempt, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransferTimeline {
    pub transfer: Rc<Transfer>,
    pub steps: Vec<TimelineStep>,
}

/// One trace event of a transfer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimelineStep {
    pub at: Time,
    /// Position in the trace.
    pub seq: u32,
    pub node: NodeId,
    pub kind: BankEventKind,
}

/// The locks that one transfer holds on one shard.
#[derive(Clone, Copy, Debug)]
struct HeldLock {
    since: Time,
    /// `None` until the shard has to ask for the outcome. The whole time since it prepared then
    /// counts as in doubt, so this is set to `since`.
    in_doubt_since: Option<Time>,
}

/// The term in which a replica last took over its Raft group.
#[derive(Clone, Copy, Debug)]
struct LeaderTerm {
    group: NodeId,
    term: u32,
}

/// Everything that is measured about one bank.
#[derive(Clone, Debug, Default)]
pub struct BankMetrics {
    /// Recent transfers, oldest first.
    pub timelines: VecDeque<TransferTimeline>,
    pub(crate) requests: RequestMetrics,
    protocol_messages: u64,
    pub(crate) replication_messages: u64,
    /// Log writes that had to be synced before the protocol could continue.
    pub(crate) forced_writes: u64,
    locks: BTreeMap<(AttemptId, NodeId), HeldLock>,
    lock_time: Histogram,
    max_lock_time: Duration,
    max_in_doubt_time: Duration,
    imbalance: ImbalanceTracker,
    /// The first event in which a shard had to ask for an outcome.
    first_in_doubt_seq: Option<u32>,
    pub last_audit: Option<Rc<AuditResult>>,
    pub(crate) audit_latency: RequestLatency,
    audits_begun: u64,
    failed_audits: u64,
    audit_restarts: u64,
    pub(crate) waits_for: WaitsForGraph,
    /// The latest summary that each shard has reported of the shared account.
    pub(crate) shares: BTreeMap<NodeId, ShareSummary>,
    /// Every replica that has been a leader.
    leaders: BTreeMap<NodeId, LeaderTerm>,
}

impl BankMetrics {
    /// Commits acknowledged to clients.
    #[must_use]
    pub fn committed(&self) -> u64 {
        self.requests.latency.succeeded()
    }

    pub(crate) fn latency(&self, now: Time) -> Histogram {
        self.requests.latency.histogram(now)
    }

    /// All messages that count toward the cost of transfers, including Raft's replication.
    pub(crate) fn messages(&self) -> u64 {
        self.protocol_messages + self.replication_messages
    }

    /// Whether some transfer has taken a lock, exposed a partial state or committed.
    fn has_touched_accounts(&self) -> bool {
        self.committed() > 0
            || self.lock_time.sample_count() > 0
            || !self.locks.is_empty()
            || self.imbalance.has_changed()
    }

    #[must_use]
    pub fn imbalance_series(&self, now: Time) -> ImbalanceSeries {
        self.imbalance.series_until(now)
    }

    /// Corrects the imbalance from node state, because a crashed or deposed node may not have
    /// emitted all its events.
    pub(crate) fn reconcile_with_state(
        &mut self,
        permanent_imbalance: u64,
        cluster: &ClusterView<'_, Process>,
    ) {
        let at = cluster.now();
        // Reading the state of all nodes is expensive, and needless without a partial transfer.
        if self.imbalance.has_partial_transfers() {
            self.imbalance.retain_transfers(at, may_be_partly_visible(cluster));
        }
        self.imbalance.set_permanent_imbalance(at, permanent_imbalance);
    }

    pub(crate) fn holds_lock(&self, txn: AttemptId, node: NodeId) -> bool {
        self.locks.contains_key(&(txn, node))
    }

    #[must_use]
    pub fn is_in_doubt(&self, txn: AttemptId, node: NodeId) -> bool {
        self.locks.get(&(txn, node)).is_some_and(|lock| lock.in_doubt_since.is_some())
    }

    fn append_to_timeline(&mut self, meta: EventMeta, event: &BankEvent) {
        let EventMeta { node, at, seq } = meta;
        if let BankEventKind::Requested(transfer) = &event.kind {
            if self.timelines.len() == MAX_TIMELINES {
                self.timelines.pop_front();
            }
            self.timelines
                .push_back(TransferTimeline { transfer: transfer.clone(), steps: Vec::new() });
        }
        let matching =
            self.timelines.iter_mut().rev().find(|timeline| timeline.transfer.txn == event.txn);
        // Collapse repeated in-doubt queries into one step.
        let is_repeat = |timeline: &TransferTimeline| {
            event.kind == BankEventKind::InDoubt
                && timeline
                    .steps
                    .iter()
                    .any(|step| step.node == node && step.kind == BankEventKind::InDoubt)
        };
        if let Some(timeline) = matching.filter(|timeline| !is_repeat(timeline)) {
            timeline.steps.push(TimelineStep { at, seq, node, kind: event.kind.clone() });
        }
    }

    /// Returns whether the transaction held a lock on the node.
    fn unlock(&mut self, txn: AttemptId, node: NodeId, at: Time) -> bool {
        let Some(lock) = self.locks.remove(&(txn, node)) else { return false };
        let lock_time = at.since(lock.since);
        self.lock_time.add(lock_time);
        self.max_lock_time = self.max_lock_time.max(lock_time);
        if let Some(since) = lock.in_doubt_since {
            self.max_in_doubt_time = self.max_in_doubt_time.max(at.since(since));
        }
        true
    }

    /// Resets a node's locks to `prepared` after a crash or failover, which can lose the events of
    /// logged lock changes.
    pub fn resync_locks(&mut self, node: NodeId, prepared: &[AttemptId], at: Time) {
        self.waits_for.remove_shard(node);
        let node_locks = self.locks.keys().filter(|(_, holder)| *holder == node);
        let released: Vec<AttemptId> =
            node_locks.map(|(txn, _)| *txn).filter(|txn| !prepared.contains(txn)).collect();
        for txn in released {
            self.unlock(txn, node, at);
        }
        for txn in prepared {
            self.locks.entry((*txn, node)).or_insert(HeldLock { since: at, in_doubt_since: None });
        }
    }

    /// The ID under which `node`'s events are recorded: its Raft group's if it has been a leader,
    /// otherwise its own. Returns `None` for a superseded leader, whose events are ignored.
    fn logical_node(&self, node: NodeId) -> Option<NodeId> {
        let Some(own) = self.leaders.get(&node) else { return Some(node) };
        let is_superseded =
            self.leaders.values().any(|other| other.group == own.group && other.term > own.term);
        (!is_superseded).then_some(own.group)
    }

    /// Adds the timeline steps for locks that the previous leader took or released without tracing.
    fn record_takeover(&mut self, takeover: &Rc<Takeover>, at: Time, seq: u32) {
        for timeline in &mut self.timelines {
            let txn = timeline.transfer.txn;
            let was_locked = self.locks.contains_key(&(txn, takeover.group));
            if was_locked != takeover.prepared.contains(&txn) {
                // A released lock's outcome is unknown, so the failover itself marks its end.
                let kind = if was_locked {
                    BankEventKind::BecameLeader(takeover.clone())
                } else {
                    BankEventKind::Prepared
                };
                timeline.steps.push(TimelineStep { at, seq, node: takeover.group, kind });
            }
        }
        self.resync_locks(takeover.group, &takeover.prepared, at);
    }

    /// Updates the locks, the imbalance and the audit counters. `meta.node` is the ID that
    /// `logical_node` returned.
    fn update_from_event(&mut self, meta: EventMeta, event: &BankEvent) {
        let EventMeta { node, at, seq } = meta;
        let txn = event.txn;
        match &event.kind {
            BankEventKind::Prepared => {
                self.locks.insert((txn, node), HeldLock { since: at, in_doubt_since: None });
                self.imbalance.update(txn, at, |partial| partial.locked_shard_count += 1);
            }
            BankEventKind::InDoubt => {
                if let Some(lock) = self.locks.get_mut(&(txn, node)) {
                    lock.in_doubt_since = Some(lock.since);
                }
                self.first_in_doubt_seq = self.first_in_doubt_seq.or(Some(seq));
            }
            BankEventKind::Applied { delta, .. } => self.finish_branch(txn, node, at, *delta),
            BankEventKind::Aborted => self.finish_branch(txn, node, at, /* delta */ 0),
            BankEventKind::Compensated { delta, .. } => {
                self.imbalance.update(txn, at, |partial| partial.net_delta += delta);
            }
            BankEventKind::AuditStarted => {
                self.audits_begun += 1;
                self.audit_latency.begin(txn.client, at);
            }
            BankEventKind::AuditRestarted => self.audit_restarts += 1,
            BankEventKind::AuditCompleted(audit) => {
                self.audit_latency.succeed(txn.client, audit.latency, at);
                self.last_audit = Some(audit.clone());
            }
            BankEventKind::ShareChanged(summary) => {
                // A grant is missing from the total between being sent and being received. All
                // share changes carry the same placeholder `txn`, so the two sides cancel out.
                let previous_net_granted =
                    self.shares.insert(node, **summary).map_or(0, |previous| previous.net_granted);
                self.imbalance.update(txn, at, |partial| {
                    partial.net_delta += previous_net_granted - summary.net_granted;
                });
            }
            BankEventKind::BecameLeader(takeover) => self.record_takeover(takeover, at, seq),
            BankEventKind::AuditFailed => {
                self.failed_audits += 1;
                self.audit_latency.abandon(txn.client, at);
            }
            BankEventKind::LockWait(_) | BankEventKind::Sequenced(_) => {}
            BankEventKind::Requested(_)
            | BankEventKind::Completed(..)
            | BankEventKind::Abandoned
            | BankEventKind::Rejected(_)
            | BankEventKind::Decided { .. }
            | BankEventKind::HeuristicDecision { .. }
            | BankEventKind::NothingToResolve
            | BankEventKind::NotLeader => {}
        }
    }

    /// Records that a shard has ended its branch of `txn`, which changed its total by `delta`. The
    /// branch held no lock if it was a saga step or a one-phase commit, for example.
    fn finish_branch(&mut self, txn: AttemptId, node: NodeId, at: Time, delta: i64) {
        let held_lock = self.unlock(txn, node, at);
        self.imbalance.update(txn, at, |partial| {
            partial.net_delta += delta;
            if held_lock {
                partial.locked_shard_count = partial.locked_shard_count.saturating_sub(1);
            }
        });
    }

    /// The largest amount withdrawn from the shared account that some shard has not heard of.
    #[must_use]
    pub fn unseen_withdrawals(&self) -> u64 {
        let total_withdrawn: i64 = self.shares.values().map(|summary| summary.withdrawn).sum();
        let known_to_each_shard =
            self.shares.values().map(|summary| summary.withdrawn + summary.peers_withdrawn);
        known_to_each_shard.map(|known| total_withdrawn - known).fold(0, i64::max).unsigned_abs()
    }

    /// How far the shared account is below zero. `net_granted` is a shard's grants sent minus those
    /// received, so adding it includes the grants that are still in transit.
    fn shared_overdraft(&self) -> u64 {
        let balance: i64 =
            self.shares.values().map(|summary| summary.share + summary.net_granted).sum();
        balance.min(0).unsigned_abs()
    }

    /// The longest of `max_finished` and the intervals that are still open. `interval_start` reads
    /// the start of such an interval from a lock.
    fn longest_interval(
        &self,
        now: Time,
        interval_start: impl Fn(&HeldLock) -> Option<Time>,
        max_finished: Duration,
    ) -> Duration {
        let active = self.locks.values().filter_map(interval_start).map(|since| now.since(since));
        active.max().unwrap_or_default().max(max_finished)
    }
}

impl MetricsCollector for BankMetrics {
    type Event = BankEvent;

    fn record_event(
        &mut self,
        node: NodeId,
        at: Time,
        seq: u32,
        event: &BankEvent,
        common: &mut CommonMetrics,
    ) {
        self.requests.record(at, event, common);
        self.protocol_messages += u64::from(event.messages);
        self.forced_writes += u64::from(event.forced_writes);
        if let BankEventKind::BecameLeader(takeover) = &event.kind {
            self.leaders.insert(node, LeaderTerm { group: takeover.group, term: takeover.term });
        }
        let Some(node) = self.logical_node(node) else { return };
        if event.is_transfer_event() {
            self.append_to_timeline(EventMeta { node, at, seq }, event);
        }
        self.waits_for.observe(event.txn, node, &event.kind);
        self.update_from_event(EventMeta { node, at, seq }, event);
    }

    fn effect(event: &BankEvent) -> EventEffect<'_> {
        let none = RequestCounts::default();
        let requests = match event.kind {
            BankEventKind::Completed(outcome, _) => match outcome {
                TransferOutcome::Committed => RequestCounts { completed: 1, ..none },
                TransferOutcome::Conflict | TransferOutcome::InsufficientFunds => {
                    RequestCounts { aborted: 1, ..none }
                }
                TransferOutcome::Expired | TransferOutcome::Unknown => {
                    RequestCounts { failed: 1, timed_out: 1, ..none }
                }
                _ => RequestCounts { failed: 1, ..none },
            },
            _ => none,
        };
        let changes_leader = matches!(event.kind, BankEventKind::BecameLeader(_));
        EventEffect {
            requests,
            changes_leader,
            query: audit_report(event),
            ..EventEffect::default()
        }
    }

    fn data_counts(&self, shared: DataCounts) -> DataCounts {
        let in_doubt = self.locks.iter().filter(|(_, lock)| lock.in_doubt_since.is_some());
        let transactions: BTreeSet<AttemptId> = in_doubt.map(|((txn, _), _)| *txn).collect();
        DataCounts { in_doubt: transactions.len() as u64, ..shared }
    }

    fn aggregate<'m>(
        metric: &str,
        clusters: &(impl Iterator<Item = &'m Self> + Clone),
        now: Time,
    ) -> Option<Number> {
        // Over several banks, counts are added up, and a time is that of the slowest bank. A metric
        // is `None` if nothing that it measures has happened.
        let sum = |select: fn(&Self) -> u64| -> u64 { clusters.clone().map(select).sum() };
        let max_of = |select: &dyn Fn(&Self) -> Duration| {
            Number::time(clusters.clone().map(|metrics| select(metrics).0).max().unwrap_or(0))
        };
        let committed = sum(Self::committed);
        let if_committed = |number| (committed > 0).then_some(number);
        let per_commit = |total| if_committed(Number::ratio(fraction_millionths(total, committed)));
        let count_if = |predicate: fn(&Self) -> bool, select| {
            clusters.clone().any(predicate).then(|| Number::count(sum(select)))
        };
        match metric {
            "audits" => {
                count_if(|bank| bank.audits_begun > 0, |bank| bank.audit_latency.succeeded())
            }
            "audit-restarts" => count_if(|bank| bank.audits_begun > 0, |bank| bank.audit_restarts),
            "audit-time" => (sum(|bank| bank.audit_latency.succeeded()) > 0)
                .then(|| max_of(&|bank| bank.audit_latency.histogram(now).mean())),
            "deadlocks" => count_if(
                |bank| bank.waits_for.deadlock_count.is_some(),
                |bank| bank.waits_for.deadlock_count.unwrap_or(0),
            ),
            "stock-drift" => count_if(|bank| !bank.shares.is_empty(), Self::unseen_withdrawals),
            "oversold" => count_if(|bank| !bank.shares.is_empty(), Self::shared_overdraft),
            "transferred" => Some(Number::count(committed)),
            "conflicts" => Some(Number::count(sum(|bank| bank.requests.conflicts))),
            "failed" => Some(Number::count(sum(|bank| bank.requests.failed()))),
            "retries" => Some(Number::count(sum(|bank| bank.requests.retryable_aborts()))),
            "refused-transfers" => Some(Number::count(sum(|bank| bank.requests.refused))),
            "unfinished-transfers" => {
                Some(Number::count(sum(|bank| bank.requests.latency.unfinished())))
            }
            "starved-transfers" => Some(Number::count(
                clusters.clone().map(|bank| bank.requests.latency.starved(now)).sum(),
            )),
            "throughput" => {
                Some(Number::rate(clusters.clone().map(|bank| bank.requests.throughput(now)).sum()))
            }
            "latency" => if_committed(max_of(&|bank| bank.latency(now).mean())),
            // Quantiles are given in thousandths.
            "p50" => if_committed(max_of(&|bank| bank.latency(now).quantile(500))),
            "p99" => if_committed(max_of(&|bank| bank.latency(now).quantile(990))),
            "lock-time" => Some(max_of(&|bank| bank.lock_time.mean())),
            "longest-lock" => Some(max_of(&|bank| {
                bank.longest_interval(now, |lock| Some(lock.since), bank.max_lock_time)
            })),
            "in-doubt-time" => Some(max_of(&|bank| {
                bank.longest_interval(now, |lock| lock.in_doubt_since, bank.max_in_doubt_time)
            })),
            "inconsistent-time" => Some(max_of(&|bank| bank.imbalance.imbalanced_time(now))),
            "transfer-messages" => per_commit(sum(Self::messages)),
            "replication-messages" => per_commit(sum(|bank| bank.replication_messages))
                .filter(|ratio| ratio.millionths > 0),
            "transfer-writes" => per_commit(sum(|bank| bank.forced_writes)),
            _ => None,
        }
    }

    fn attempt_outcome(event: &BankEvent) -> Option<AttemptOutcome> {
        match event.kind {
            BankEventKind::Completed(TransferOutcome::Committed, latency) => {
                Some(AttemptOutcome::Succeeded(latency))
            }
            // A conflict or a lack of funds aborts a transfer, but is not a failure.
            _ => (Self::effect(event).requests.failed > 0).then_some(AttemptOutcome::Failed),
        }
    }

    fn backlog(&self, metric: &str, _: Option<&str>, now: Time) -> Backlog {
        let age = |lock: &HeldLock| now.since(lock.since);
        match metric {
            // The mean covers only the locks that were released.
            "lock-time" => Backlog::new(&self.lock_time, self.locks.values().map(age)),
            // A lock's whole age counts once its shard asks for the outcome, which a shard that is
            // down or has not timed out may still do.
            "in-doubt-time" => {
                let uncounted = self.locks.values().filter(|lock| lock.in_doubt_since.is_none());
                Backlog::new(&self.lock_time, uncounted.map(age))
            }
            "audit-time" => self.audit_latency.backlog(now),
            _ => self.requests.latency.backlog(now),
        }
    }

    fn unknown_value_reason(&self, metric: &str, _: Option<&str>, _: Time) -> Option<&'static str> {
        (metric == "audit-time" && self.failed_audits > self.audit_latency.succeeded())
            .then_some("most audits failed, so their latency is unknown")
    }

    fn vacuous_reason(&self, metric: &str) -> Option<&'static str> {
        let is_duration = matches!(metric, "latency" | "p50" | "p99" | "inconsistent-time");
        let is_lock_time = matches!(metric, "lock-time" | "longest-lock" | "in-doubt-time");
        let requests = &self.requests;
        let ended = self.committed() + requests.failed() + requests.refused;
        let is_idle = ended + requests.latency.unfinished() == 0;
        let counts_problems = matches!(
            metric,
            "failed"
                | "conflicts"
                | "refused-transfers"
                | "starved-transfers"
                | "unfinished-transfers"
                | "deadlocks"
                | "oversold"
                | "stock-drift"
        );
        if is_idle && (is_duration || is_lock_time || counts_problems) {
            return Some("no transfer was requested");
        }
        if (is_lock_time || metric == "inconsistent-time") && !self.has_touched_accounts() {
            return Some("no transfer locked or changed an account");
        }
        match metric {
            "latency"
            | "p50"
            | "p99"
            | "transfer-messages"
            | "replication-messages"
            | "transfer-writes" => (self.committed() == 0).then_some("no transfer committed"),
            "conflicts" | "refused-transfers" => {
                (ended + requests.conflicts == 0).then_some("no attempt at a transfer has ended")
            }
            "audit-restarts" => (self.audit_latency.succeeded() + self.audit_restarts == 0)
                .then_some("no audit completed"),
            "audit-time" => (self.audit_latency.succeeded() == 0).then_some("no audit completed"),
            _ => None,
        }
    }

    /// The trace position of the event that explains the metric's value.
    fn evidence(&self, metric: &str, _: &CommonMetrics) -> Option<u32> {
        if metric == "in-doubt-time" { self.first_in_doubt_seq } else { None }
    }
}
