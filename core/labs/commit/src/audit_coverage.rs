//! Decides whether a run's audits cover everything that happened in it.
//!
//! An audit says nothing about what follows it. For example, if an audit at 1 s is correct and a
//! transfer commits at 2 s, a later audit might well have missed that transfer. The audit invariants
//! are therefore untested unless a completed audit began after the last commit, after the last loss
//! of a disk, and after the start of the last audit that failed.
//!
//! Background auditors stop together with the workload, so they usually miss its last few commits. A
//! check of the shards' final state stands in for the missing audit, but only if the auditors kept
//! up with the workload. A scenario with scripted audits must schedule the last one itself.

use alloc::collections::BTreeMap;
use shardlab_base::{Duration, Time};
use shardlab_runtime::lab::EventMeta;

/// An audit that is unanswered for longer at the end of the run counts as failed. Background
/// auditors that fall further behind the last commit have not kept up with the workload.
const MAX_AUDIT_DELAY: Duration = Duration::seconds(1);

/// The latest events that an audit must follow. They are ordered by their trace sequence numbers.
#[derive(Clone, Debug, Default)]
pub(super) struct AuditCoverage {
    /// The start of each auditor's current audit.
    running: BTreeMap<u32, EventMeta>,
    /// The latest start of an audit that completed.
    last_completed: Option<EventMeta>,
    /// The latest start of an audit that failed.
    last_failed: Option<EventMeta>,
    last_commit: Option<EventMeta>,
    last_disk_loss: Option<EventMeta>,
    /// Set at the end: the bank has background auditors.
    pub(super) has_background_auditors: bool,
    /// Set at the end: all shards are running, their total is right, and they hold every committed
    /// transfer in full, or are certain to apply the rest of it.
    pub(super) is_final_state_correct: bool,
}

fn keep_latest(latest: &mut Option<EventMeta>, candidate: Option<EventMeta>) {
    *latest = latest.iter().copied().chain(candidate).max_by_key(|event| event.seq);
}

impl AuditCoverage {
    pub(super) fn record_start(&mut self, auditor: u32, event: EventMeta) {
        // The auditor's previous audit is still listed only if a crash interrupted it.
        keep_latest(&mut self.last_failed, self.running.insert(auditor, event));
    }

    pub(super) fn record_completion(&mut self, auditor: u32) {
        keep_latest(&mut self.last_completed, self.running.remove(&auditor));
    }

    pub(super) fn record_failure(&mut self, auditor: u32) {
        keep_latest(&mut self.last_failed, self.running.remove(&auditor));
    }

    pub(super) fn record_commit(&mut self, event: EventMeta) {
        self.last_commit = Some(event);
    }

    pub(super) fn record_disk_loss(&mut self, event: EventMeta) {
        self.last_disk_loss = Some(event);
    }

    fn is_unaudited(&self, event: &EventMeta) -> bool {
        self.last_completed.is_none_or(|audit| audit.seq < event.seq)
    }

    /// The last commit, unless a completed audit began after it.
    pub(super) fn unaudited_commit(&self) -> Option<EventMeta> {
        self.last_commit.filter(|commit| self.is_unaudited(commit))
    }

    /// Explains what the audits have left unchecked; `None` if they cover the whole run.
    pub(super) fn gap(&self, now: Time) -> Option<&'static str> {
        if self.last_disk_loss.is_some_and(|loss| self.is_unaudited(&loss)) {
            return Some("no audit has run since a disk lost data");
        }
        let overdue = self.running.values().filter(|start| now.since(start.at) > MAX_AUDIT_DELAY);
        if overdue.chain(&self.last_failed).any(|start| self.is_unaudited(start)) {
            return Some("the last audit failed or was never answered");
        }
        let commit = self.unaudited_commit()?;
        let has_kept_up = self.has_background_auditors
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
