//! Decides whether a run's audits cover everything that happened in it.
//!
//! An audit says nothing about what follows it. For example, if an audit at 1 s is correct and a
//! transfer commits at 2 s, a later audit might well have missed that transfer. The audit
//! invariants are therefore untested unless a completed audit began after each of these events:
//!
//! - The last commit and the last loss of a disk, because both change the data.
//! - The start of the last audit that failed, because that audit might have found a violation.
//! - The last crash of the auditors' node, because an audit that is due while that node is down is
//!   skipped.
//!
//! A transfer can commit without any event that says so, for example once all shards have prepared
//! it under parallel commits. An attempt therefore counts as a commit until its client learns
//! otherwise.
//!
//! An audit that is still running at the end counts as failed. The only exception is a background
//! audit that has not yet taken much longer than the completed ones, since the end of the run
//! always interrupts some of those.
//!
//! Background auditors stop together with the workload, so they usually miss its last few commits.
//! A check of the shards' final state stands in for the missing audit, but only if the auditors
//! kept up with the workload. A scripted payment must be followed by a real audit.

use crate::system::clients::ClientsConfig;
use crate::system::message::AttemptId;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use shardlab_base::{Duration, Time};
use shardlab_runtime::lab::EventMeta;

/// An audit that is unanswered for longer at the end of the run counts as failed. Background
/// auditors that fall further behind the last commit have not kept up with the workload.
const MAX_AUDIT_DELAY: Duration = Duration::seconds(1);
/// A running audit is stuck once it has taken this many times as long as the slowest completed one,
/// plus `MIN_AUDIT_PATIENCE`, which allows for its first wait on a lock.
const STUCK_AUDIT_FACTOR: u64 = 3;
const MIN_AUDIT_PATIENCE: Duration = Duration::millis(100);

/// The latest events that an audit must follow. They are ordered by their trace sequence numbers.
#[derive(Clone, Debug, Default)]
pub(crate) struct AuditCoverage {
    /// The start of each auditor's current audit.
    running: BTreeMap<u32, EventMeta>,
    /// The latest start of an audit that completed.
    last_completed: Option<EventMeta>,
    /// The latest start of an audit that failed.
    last_failed: Option<EventMeta>,
    /// The latest commit of each client.
    last_commits: BTreeMap<u32, EventMeta>,
    /// The latest request or prepare of each attempt whose client has not learned the outcome.
    undecided: BTreeMap<AttemptId, EventMeta>,
    /// The highest latency of a completed audit.
    slowest_audit: Duration,
    last_disk_loss: Option<EventMeta>,
    last_auditor_crash: Option<EventMeta>,
    /// Set at the end: the node of the auditors is down or paused.
    pub(crate) are_auditors_stopped: bool,
    /// Set at the end: the background workload, if it includes auditors.
    pub(crate) audited_workload: Option<Rc<ClientsConfig>>,
    /// Set at the end: all shards are running and not paused, their total is right, and they hold
    /// every committed transfer in full, or are certain to apply the rest of it.
    pub(crate) is_final_state_correct: bool,
}

/// Replaces `latest` if `candidate` comes later in the trace.
fn keep_latest(latest: &mut Option<EventMeta>, candidate: Option<EventMeta>) {
    *latest = latest.iter().copied().chain(candidate).max_by_key(|event| event.seq);
}

impl AuditCoverage {
    pub(crate) fn record_start(&mut self, auditor: u32, event: EventMeta) {
        // The auditor's previous audit is still listed only if a crash interrupted it.
        keep_latest(&mut self.last_failed, self.running.insert(auditor, event));
    }

    pub(crate) fn record_completion(&mut self, auditor: u32, latency: Duration) {
        self.slowest_audit = self.slowest_audit.max(latency);
        keep_latest(&mut self.last_completed, self.running.remove(&auditor));
    }

    pub(crate) fn record_failure(&mut self, auditor: u32) {
        keep_latest(&mut self.last_failed, self.running.remove(&auditor));
    }

    pub(crate) fn record_commit(&mut self, client: u32, event: EventMeta) {
        self.last_commits.insert(client, event);
    }

    pub(crate) fn record_request(&mut self, txn: AttemptId, event: EventMeta) {
        self.undecided.insert(txn, event);
    }

    /// Moves the possible commit of an undecided attempt forward to this prepare.
    pub(crate) fn record_prepare(&mut self, txn: AttemptId, event: EventMeta) {
        self.undecided.entry(txn).and_modify(|latest| *latest = event);
    }

    /// Records that the client knows whether the attempt committed.
    pub(crate) fn record_outcome(&mut self, txn: AttemptId) {
        self.undecided.remove(&txn);
    }

    /// Counts each attempt without a known outcome as a commit. Attempts whose client
    /// `may_learn_outcome` are left for later.
    pub(crate) fn presume_commits(&mut self, may_learn_outcome: impl Fn(AttemptId) -> bool) {
        for (txn, event) in self.undecided.extract_if(.., |txn, _| !may_learn_outcome(*txn)) {
            let latest = self.last_commits.entry(txn.client).or_insert(event);
            if latest.seq < event.seq {
                *latest = event;
            }
        }
    }

    pub(crate) fn record_auditor_crash(&mut self, event: EventMeta) {
        self.last_auditor_crash = Some(event);
    }

    pub(crate) fn record_disk_loss(&mut self, event: EventMeta) {
        self.last_disk_loss = Some(event);
    }

    /// Whether no completed audit began after the event.
    fn is_unaudited(&self, event: &EventMeta) -> bool {
        self.last_completed.is_none_or(|audit| audit.seq < event.seq)
    }

    /// The last commit, unless a completed audit began after it.
    pub(crate) fn unaudited_commit(&self) -> Option<EventMeta> {
        let last_commit = self.last_commits.values().copied().max_by_key(|commit| commit.seq);
        last_commit.filter(|commit| self.is_unaudited(commit))
    }

    /// Whether all unaudited commits belong to a background workload that includes auditors.
    fn is_only_workload_unaudited(&self) -> bool {
        let Some(workload) = &self.audited_workload else { return false };
        let mut unaudited =
            self.last_commits.iter().filter(|(_, commit)| self.is_unaudited(commit));
        unaudited.all(|(client, _)| workload.is_background_client(*client))
    }

    /// Whether the audit that `auditor` began at `start` may merely have been interrupted by the
    /// end of the run.
    fn is_in_progress(&self, auditor: u32, start: Time, now: Time) -> bool {
        let workload = self.audited_workload.as_ref();
        let is_background = workload.is_some_and(|workload| auditor < workload.auditors);
        let patience = MIN_AUDIT_PATIENCE + Duration(self.slowest_audit.0 * STUCK_AUDIT_FACTOR);
        // The audit would fail if a shard is down or damaged.
        is_background
            && self.is_final_state_correct
            && now.since(start) <= patience.min(MAX_AUDIT_DELAY)
    }

    /// Explains what the audits have left unchecked; `None` if they cover the whole run.
    pub(crate) fn gap(&self, now: Time) -> Option<&'static str> {
        if self.last_disk_loss.is_some_and(|loss| self.is_unaudited(&loss)) {
            return Some("no audit has run since a disk lost data");
        }
        if self.are_auditors_stopped
            || self.last_auditor_crash.is_some_and(|crash| self.is_unaudited(&crash))
        {
            return Some("no audit has run since the node of the auditors stopped");
        }
        let overdue = self
            .running
            .iter()
            .filter(|(auditor, start)| !self.is_in_progress(**auditor, start.at, now))
            .map(|(_, start)| start);
        if overdue.chain(&self.last_failed).any(|start| self.is_unaudited(start)) {
            return Some("the last audit failed or was never answered");
        }
        let commit = self.unaudited_commit()?;
        let has_kept_up = self.is_only_workload_unaudited()
            && self.last_completed.is_some_and(|audit| commit.at <= audit.at + MAX_AUDIT_DELAY);
        if !has_kept_up {
            return Some("no completed audit began after the last commit");
        }
        (!self.is_final_state_correct).then_some(
            "no completed audit began after the last commit, and a shard is down or damaged at the \
             end",
        )
    }
}
