//! Collects a database's metrics, its history and its isolation verdict from the trace. The crate
//! root defines the terms.
//!
//! The runtime passes every trace event to `DatabaseMetrics`, which hands it to the `History`, the
//! workload's metrics and the online checker. Whenever a session's transaction ends or the online
//! checker finds something new, the verdict is recomputed.
//!
//! Under replication, several nodes may report on the same transaction, so `admit_event` filters
//! the events first. For example, a paused leader can wake up and acknowledge a commit that its
//! successor has already found in the log. The commit must count once, so commits are taken only
//! from the current primary. A deposed leader's answers to other steps are still recorded, because
//! a session has seen them.

use super::history::History;
use super::history_cut::SessionSummary;
use super::in_doubt::InDoubtCommits;
use super::online_checker::OnlineChecker;
use super::verdict::{IsolationVerdict, check_history, depends_on_open_transaction};
use super::workload_metrics::{self, WorkloadMetrics};
use crate::DatabaseEvent;
use crate::language::keywords::DURABILITY_INVARIANT;
use crate::system::message::{StepResult, TxnAttemptOutcome};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::number::Number;
use shardlab_base::{NodeId, Time};
use shardlab_check::isolation::LEVELS;
use shardlab_raft::{self as raft, Index, Term};
use shardlab_runtime::lab::{
    Alert, AttemptOutcome, DataCounts, EventEffect, MetricSubject, MetricsCollector, RequestCounts,
    StatementReport,
};
use shardlab_runtime::metric::{Backlog, CommonMetrics};

/// The first violation of an invariant.
#[derive(Clone, Copy, Debug)]
pub struct Violation {
    /// The invariant's keyword.
    pub invariant: &'static str,
    /// The sequence number of the trace event that revealed the violation.
    pub seq: u32,
}

/// What the trace has shown about one database node.
#[derive(Clone, Copy, Debug, Default)]
struct NodeEpoch {
    /// The node's latest Raft term.
    term: Term,
    /// The epoch in which the node last opened the database.
    epoch: u32,
}

/// Everything that is measured and checked about one database.
#[derive(Clone, Debug, Default)]
pub struct DatabaseMetrics {
    pub history: History,
    pub workload: WorkloadMetrics,
    /// Checks the workload's transactions for anomalies as they commit.
    pub checker: OnlineChecker,
    pub verdict: Rc<IsolationVerdict>,
    /// In the order in which they were revealed.
    pub violations: Vec<Violation>,
    /// The sequence number of the latest trace event.
    last_seq: Option<u32>,
    /// The node that last opened the database.
    pub(crate) primary: Option<NodeId>,
    /// The Raft term in which `primary` opened the database.
    term: Term,
    node_epochs: BTreeMap<NodeId, NodeEpoch>,
    /// The primary crashed or stepped down, and no node has opened the database since.
    pub(crate) is_down: bool,
    /// Replicas whose disk was corrupted or wiped, and that have not restarted since. A node reads
    /// its disk only when it starts, so the database keeps running as if nothing had happened.
    pub(crate) damaged_disks: BTreeSet<NodeId>,
    /// Zero for an unreplicated database.
    pub(crate) replica_count: usize,
    /// Whether any transaction has committed a write, or begun to.
    has_write_commit: bool,
    /// Whether the database has reopened after such a commit, with a committed row to recover. The
    /// initial rows alone do not test durability, because no transaction wrote them.
    pub(crate) has_reopened_after_write: bool,
    /// Commits since the database last opened, which no restart has put to the test.
    pub(crate) commits_since_open: u64,
    /// With workload clients, `checker` examines the scripted transactions too.
    pub(crate) has_workload: bool,
    /// Under the planted bug `early-commit`, a leader acknowledges each commit before it logs it.
    pub(crate) acknowledges_early: bool,
    /// Commits up to this Raft log index are already recorded here. A new leader emits
    /// `CommitRecovered` for commits that it finds in its log, which must not count twice.
    reported_index: Index,
    pub(crate) in_doubt: InDoubtCommits,
    /// A session has committed after reading a version that the history no longer has.
    has_read_forgotten_version: bool,
}

impl DatabaseMetrics {
    pub(crate) fn on_crash(&mut self, node: NodeId) {
        self.is_down |= self.primary == Some(node);
    }

    /// Whether the intact disks are too few to form a majority, so that a restart of all replicas
    /// might not recover.
    pub(crate) fn lacks_intact_majority(&self) -> bool {
        !self.damaged_disks.is_empty() && 2 * self.damaged_disks.len() >= self.replica_count
    }

    /// Records total data loss. Loss is normally detected when the database reopens, but wiped
    /// replicas elect no leader, so it never does.
    pub(crate) fn on_all_disks_wiped(&mut self) {
        self.history.lose_all_rows();
        self.record_data_loss(self.last_seq.unwrap_or(0));
    }

    /// An early acknowledgment by a leader whose successor has already opened the database is a
    /// lost commit, because its log entry can never be replicated.
    fn detect_commit_by_deposed_leader(&mut self, node: NodeId, seq: u32, event: &DatabaseEvent) {
        if self.acknowledges_early
            && let Some(&NodeEpoch { term, epoch }) = self.node_epochs.get(&node)
            && term < self.term
        {
            for row in self.history.acknowledged_rows(epoch, event) {
                if !self.history.lost_rows.contains(&row) {
                    self.history.lost_rows.push(row);
                }
            }
            self.record_data_loss(seq);
        }
    }

    /// Whether `event` belongs to the commit of a write. A commit that a crash interrupts tests
    /// recovery too, because it must survive either entirely or not at all.
    fn commits_write(&self, node: NodeId, event: &DatabaseEvent) -> bool {
        match event {
            DatabaseEvent::CommitStarted(commit) => !commit.rows.is_empty(),
            DatabaseEvent::CommitRecovered(_, commit) => {
                self.history.epoch_count > 0 && !commit.rows.is_empty()
            }
            _ => self.node_epochs.get(&node).is_some_and(|opened| {
                !self.history.acknowledged_rows(opened.epoch, event).is_empty()
            }),
        }
    }

    pub(crate) fn violation_of(&self, invariant: &str) -> Option<&Violation> {
        self.violations.iter().find(|violation| violation.invariant == invariant)
    }

    /// Records a violation, unless the invariant already has one.
    fn record_violation(&mut self, invariant: &'static str, seq: u32) {
        if self.violation_of(invariant).is_none() {
            self.violations.push(Violation { invariant, seq });
        }
    }

    /// Records a violation of durability if the history has lost rows.
    fn record_data_loss(&mut self, seq: u32) {
        if !self.history.lost_rows.is_empty() {
            self.record_violation(DURABILITY_INVARIANT, seq);
        }
    }

    /// Tracks which node is the primary. Returns false if the event must not be recorded any
    /// further, because it comes from a deposed leader or repeats a known commit.
    fn admit_event(&mut self, node: NodeId, at: Time, seq: u32, event: &DatabaseEvent) -> bool {
        let NodeEpoch { term, epoch } = self.node_epochs.entry(node).or_default();
        let is_primary = self.primary == Some(node);
        match event {
            // A paused leader may open the database after its successor has.
            DatabaseEvent::Opened(rows) if *term < self.term => {
                *epoch = self.history.record_open_by_deposed_leader(rows);
                return false;
            }
            DatabaseEvent::Opened(rows) => {
                for commit in self.in_doubt.take_survivors(rows) {
                    self.history.record_surviving_commit(at, seq, &commit);
                    self.workload.committed += u64::from(commit.step.is_none());
                    self.checker.has_lost_session_commit |= commit.step.is_some();
                }
                let history = &self.history;
                let mut written_rows = history.versions.iter().map(|version| &version.row);
                self.has_reopened_after_write |= self.has_write_commit
                    && written_rows.any(|row| history.latest_committed(row).is_some());
                self.commits_since_open = 0;
                self.primary = Some(node);
                self.term = *term;
                self.is_down = false;
                // The history starts this epoch when it records the event.
                *epoch = self.history.epoch_count + 1;
            }
            DatabaseEvent::Raft(raft::RaftEvent::RoleChanged { term: new_term, .. }) => {
                *term = *new_term;
                // A primary whose role changes has stopped leading.
                if is_primary {
                    self.primary = None;
                    self.is_down = true;
                }
            }
            // The primary traces a transaction's commit as soon as its log entry commits, so every
            // transaction up to this index counts as reported.
            DatabaseEvent::Raft(raft::RaftEvent::Committed { upto, .. }) if is_primary => {
                self.reported_index = self.reported_index.max(*upto);
            }
            // The commit was recorded when it was acknowledged. Recording it again would replace
            // the values of later commits, and so hide their loss.
            DatabaseEvent::CommitRecovered(..) if self.acknowledges_early => return false,
            DatabaseEvent::CommitRecovered(index, _) if *index <= self.reported_index => {
                return false;
            }
            DatabaseEvent::CommitRecovered(index, _) => self.reported_index = *index,
            // A deposed leader may belatedly report what its successor already found in the log.
            DatabaseEvent::WorkloadCommitted(_)
            | DatabaseEvent::RolledBackToSavepoint(_)
            | DatabaseEvent::Wounded(_)
                if !is_primary =>
            {
                return false;
            }
            DatabaseEvent::StepExecuted(outcome) if !is_primary => {
                self.history.record_step_by_deposed_leader(at, seq, *epoch, outcome);
                return false;
            }
            _ => {}
        }
        true
    }

    /// The reason why the checkers may have missed a violation of `level`, if there is one.
    pub(crate) fn incomplete_check_reason(&self, level: &'static str) -> Option<&'static str> {
        if !self.history.lost_rows.is_empty() {
            // The history restarts from the recovered rows, and so hides that later reads are
            // stale.
            Some("committed writes were lost in a crash, which `recovered` reports")
        } else if self.has_workload {
            self.checker.incomplete_reason(level)
        } else if self.has_read_forgotten_version {
            Some("a session read a version from before the checker's window")
        } else if self.verdict.hit_work_limit {
            Some("the search for dependency cycles exhausted its budget")
        } else {
            // Such a read becomes an anomaly if its writer aborts, except where dirty reads are
            // allowed.
            let is_undecided =
                level != "read-uncommitted" && depends_on_open_transaction(&self.history);
            is_undecided.then_some(
                "a committed transaction read a write of a transaction that is still open",
            )
        }
    }

    /// A counter for one session, or for the whole database.
    fn count(&self, keyword: &str, session: Option<&str>) -> Option<u64> {
        let is_selected = |name: &str| session.is_none_or(|session| session == name);
        let sessions = self.history.session_summaries();
        let sum = |counter: fn(&SessionSummary) -> u64| -> u64 {
            let selected = sessions.iter().filter(|(name, _)| is_selected(name));
            selected.map(|(_, summary)| counter(summary)).sum()
        };
        let workload_count = |count: u64| if session.is_none() { count } else { 0 };
        let WorkloadMetrics { committed, aborted, timed_out, .. } = self.workload;
        Some(match keyword {
            "commits" => sum(|summary| summary.commits) + workload_count(committed),
            "aborts" => sum(|summary| summary.aborts) + workload_count(aborted + timed_out),
            // Aborts that the database imposed, as opposed to requested rollbacks and timeouts.
            "forced-aborts" => sum(|summary| summary.forced_aborts) + workload_count(aborted),
            "lock-waits" => sum(|summary| summary.lock_waits),
            "serialization-failures" => sum(|summary| summary.serialization_failures),
            "write-skews" if session.is_none() => {
                let findings = self.verdict.findings.iter();
                findings.filter(|finding| finding.phenomenon.is_write_skew()).count() as u64
            }
            _ => return None,
        })
    }

    /// The value that a session last read from a row; `name` is `session.row`. `None` if its last
    /// read of the row did not find it.
    fn last_read(&self, name: &str) -> Option<i64> {
        let (session, row) = name.split_once('.')?;
        self.history.session_summaries().get(session)?.last_reads.get(row).copied()
    }
}

/// Like `Number::count`, for a value that may be negative.
fn signed_count(value: i64) -> Number {
    Number { millionths: value.saturating_mul(1_000_000), ..Number::count(0) }
}

impl MetricsCollector for DatabaseMetrics {
    type Event = DatabaseEvent;

    fn record_event(
        &mut self,
        node: NodeId,
        at: Time,
        seq: u32,
        event: &DatabaseEvent,
        common: &mut CommonMetrics,
    ) {
        self.last_seq = Some(seq);
        self.detect_commit_by_deposed_leader(node, seq, event);
        if !self.admit_event(node, at, seq, event) {
            return;
        }
        let is_commit = match event {
            DatabaseEvent::WorkloadCommitted(_) => true,
            DatabaseEvent::StepExecuted(outcome) => outcome.result.is_commit(),
            _ => false,
        };
        self.commits_since_open += u64::from(is_commit);
        self.has_write_commit = self.has_write_commit || self.commits_write(node, event);
        self.in_doubt.record(event);
        self.workload.record(at, event, common);
        // Count a workload commit (one without a session step) that a new leader found in its log
        // and that its predecessor never traced.
        if let DatabaseEvent::CommitRecovered(_, commit) = event
            && commit.session_step.is_none()
            && self.history.epoch_count > 0
        {
            self.workload.committed += 1;
        }
        let found_new_anomaly = self.checker.record(at, event);
        let was_cut = matches!(event, DatabaseEvent::StepExecuted(_))
            && self.history.slide_window(at, &self.verdict);
        let may_have_ended_txn = self.history.record(at, seq, event);
        if matches!(event, DatabaseEvent::Opened(_)) {
            self.history.prune_epochs(self.node_epochs.values().map(|opened| opened.epoch));
        }
        if !may_have_ended_txn && !found_new_anomaly && !was_cut {
            return;
        }
        self.record_data_loss(seq);
        // Combine the anomalies of the scripted sessions with those found in the workload.
        let scripted = self.history.forgotten.merge_into(check_history(&self.history));
        let verdict = self.checker.merge_into(scripted);
        self.has_read_forgotten_version |= self.history.reads_forgotten_version();
        // Each isolation level's name is also the keyword of an invariant.
        for level in LEVELS {
            if verdict.violated_levels.contains(&level) {
                self.record_violation(level, seq);
            }
        }
        self.verdict = Rc::new(verdict);
    }

    fn effect(event: &DatabaseEvent) -> EventEffect<'_> {
        let none = RequestCounts::default();
        let requests = match event {
            DatabaseEvent::AttemptEnded(attempt) => match attempt.outcome {
                TxnAttemptOutcome::Committed => RequestCounts { completed: 1, ..none },
                TxnAttemptOutcome::Aborted => RequestCounts { aborted: 1, ..none },
                TxnAttemptOutcome::TimedOut | TxnAttemptOutcome::Unknown => {
                    RequestCounts { failed: 1, timed_out: 1, ..none }
                }
            },
            _ => none,
        };
        EventEffect {
            requests,
            batch: None,
            query: None,
            changes_leader: matches!(
                event,
                DatabaseEvent::Raft(raft::RaftEvent::RoleChanged { .. })
            ),
            statement: match event {
                DatabaseEvent::StepExecuted(outcome) => Some(StatementReport {
                    session: &outcome.session,
                    sql: None,
                    result: None,
                    has_failed: matches!(outcome.result, StepResult::Failed(_)),
                    is_blocked: matches!(outcome.result, StepResult::Blocked(_)),
                }),
                _ => None,
            },
        }
    }

    fn data_counts(&self, shared: DataCounts) -> DataCounts {
        DataCounts { lost_writes: self.history.lost_rows.len() as u64, ..shared }
    }

    fn aggregate<'m>(
        keyword: &str,
        clusters: &(impl Iterator<Item = &'m Self> + Clone),
        now: Time,
    ) -> Option<Number> {
        if keyword == "anomalies" {
            let per_cluster = clusters.clone().map(|metrics| metrics.verdict.findings.len() as u64);
            return Some(Number::count(per_cluster.sum()));
        }
        // `total` is the sum of all rows. `drift` is its distance from the sum that the committed
        // transactions intended, and reveals lost updates.
        if keyword == "drift"
            && clusters.clone().any(|metrics| metrics.workload.has_recorded_work())
        {
            let drift =
                |metrics: &Self| metrics.history.total.abs_diff(metrics.history.expected_total);
            return Some(Number::count(clusters.clone().map(drift).sum()));
        }
        if keyword == "total" {
            let per_cluster = clusters.clone().map(|metrics| metrics.history.total);
            return Some(signed_count(per_cluster.fold(0, i64::saturating_add)));
        }
        if let Some(number) = workload_metrics::metric(
            keyword,
            &clusters.clone().map(|metrics| &metrics.workload),
            now,
        ) {
            return Some(number);
        }
        let per_cluster: Option<Vec<u64>> =
            clusters.clone().map(|metrics| metrics.count(keyword, /* session */ None)).collect();
        Some(Number::count(per_cluster?.iter().sum()))
    }

    /// Why the metric has no samples, so that an expectation on it would prove nothing.
    fn vacuous_reason(&self, keyword: &str) -> Option<&'static str> {
        if matches!(keyword, "anomalies" | "write-skews") {
            let mut scripted = self.history.session_summaries().into_values();
            let has_commits =
                self.workload.committed > 0 || scripted.any(|session| session.commits > 0);
            return if !self.verdict.findings.is_empty() {
                None
            } else if has_commits {
                self.incomplete_check_reason("serializable")
            } else {
                Some("no transaction was committed")
            };
        }
        let needs_attempt = matches!(
            keyword,
            "abort-rate"
                | "wasted"
                | "retries"
                | "failed"
                | "throughput"
                | "unknown-commits"
                | "tracked-reads"
                | "unfinished-transactions"
                | "starved-transactions"
        );
        if needs_attempt && self.workload.attempts() == 0 {
            return Some("no request has ended");
        }
        if keyword == "total" && self.history.epoch_count == 0 {
            return Some("the database never opened");
        }
        if keyword == "lock-waits" && self.has_workload {
            return Some("waits are counted only for scripted sessions, not for workload clients");
        }
        let is_idle = self.history.steps.is_empty() && !self.workload.has_recorded_work();
        if keyword == "serialization-failures" && self.history.steps.is_empty() {
            return Some("no scripted statement was executed");
        }
        if is_idle && matches!(keyword, "aborts" | "forced-aborts" | "lock-waits") {
            return Some("no statement was executed");
        }
        let lacks_samples = match keyword {
            // A latency is measured only for a commit that was acknowledged.
            "latency" | "p50" | "p99" => self.workload.latency.succeeded() == 0,
            // Any commit can cause drift, and a drift above zero is evidence in itself.
            "drift" => {
                self.workload.committed == 0 && self.history.total == self.history.expected_total
            }
            _ => false,
        };
        lacks_samples.then_some("no client transaction committed")
    }

    fn alerts(&self, now: Time) -> Vec<Alert> {
        self.workload.insert_limit_alert().into_iter().filter(|alert| alert.at <= now).collect()
    }

    fn backlog(&self, _: &str, _: Option<&str>, now: Time) -> Backlog {
        self.workload.latency.backlog(now)
    }

    fn attempt_outcome(event: &DatabaseEvent) -> Option<AttemptOutcome> {
        match event {
            DatabaseEvent::AttemptEnded(attempt) => Some(match attempt.outcome {
                TxnAttemptOutcome::Committed => AttemptOutcome::Succeeded(attempt.latency),
                TxnAttemptOutcome::Aborted
                | TxnAttemptOutcome::TimedOut
                | TxnAttemptOutcome::Unknown => AttemptOutcome::Failed,
            }),
            DatabaseEvent::Opened(_)
            | DatabaseEvent::StepExecuted(_)
            | DatabaseEvent::WorkloadCommitted(_)
            | DatabaseEvent::RolledBackToSavepoint(_)
            | DatabaseEvent::Raft(_)
            | DatabaseEvent::CommitStarted(_)
            | DatabaseEvent::Wounded(_)
            | DatabaseEvent::CommitRecovered(..) => None,
        }
    }

    /// The sequence number of the trace event that explains a metric's value.
    fn evidence(&self, keyword: &str, _: &CommonMetrics) -> Option<u32> {
        match keyword {
            "anomalies" | "write-skews" => self.violations.first().map(|violation| violation.seq),
            "commits" | "aborts" | "forced-aborts" | "lock-waits" | "value" | "last-read"
            | "total" | "drift" => self.last_seq,
            _ => None,
        }
    }

    /// A metric of a row or session.
    fn subject_metric(&self, keyword: &str, subject: MetricSubject<'_>, _: Time) -> Option<Number> {
        let MetricSubject::Object(name) = subject else { return None };
        match keyword {
            "value" => {
                let last = self.history.latest_committed(name)?;
                self.history.versions[last].value.map(signed_count)
            }
            "last-read" => self.last_read(name).map(signed_count),
            // A session that has executed nothing must not pass for one that met no conflict.
            "aborts" | "forced-aborts" | "lock-waits" | "serialization-failures"
                if !self.history.session_summaries().contains_key(name) =>
            {
                None
            }
            _ => self.count(keyword, Some(name)).map(Number::count),
        }
    }
}
