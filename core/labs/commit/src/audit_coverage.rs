//! Decides whether a run's audits cover everything that happened in it.
//!
//! An audit says nothing about what follows it. For example, if an audit at 1 s is correct and a
//! transfer commits at 2 s, a later audit might well have missed that transfer. The audit invariants
//! are therefore untested unless a completed audit began after the last commit, after the last loss
//! of a disk, and after the start of the last audit that failed. It must also follow the last crash of
//! the auditors' node, because an audit that is due while that node is down is skipped.
//!
//! Background auditors stop together with the workload, so they usually miss its last few commits. A
//! check of the shards' final state stands in for the missing audit, but only if the auditors kept
//! up with the workload. A scripted payment must be followed by a real audit.

use super::clients::ClientsConfig;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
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
    /// The latest commit of each client.
    last_commits: BTreeMap<u32, EventMeta>,
    last_disk_loss: Option<EventMeta>,
    last_auditor_crash: Option<EventMeta>,
    /// Set at the end: the node of the auditors is down or paused.
    pub(super) are_auditors_stopped: bool,
    /// Set at the end: the background workload, if it includes auditors.
    pub(super) audited_workload: Option<Rc<ClientsConfig>>,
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

    pub(super) fn record_commit(&mut self, client: u32, event: EventMeta) {
        self.last_commits.insert(client, event);
    }

    pub(super) fn record_auditor_crash(&mut self, event: EventMeta) {
        self.last_auditor_crash = Some(event);
    }

    pub(super) fn record_disk_loss(&mut self, event: EventMeta) {
        self.last_disk_loss = Some(event);
    }

    fn is_unaudited(&self, event: &EventMeta) -> bool {
        self.last_completed.is_none_or(|audit| audit.seq < event.seq)
    }

    /// The last commit, unless a completed audit began after it.
    pub(super) fn unaudited_commit(&self) -> Option<EventMeta> {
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

    /// Explains what the audits have left unchecked; `None` if they cover the whole run.
    pub(super) fn gap(&self, now: Time) -> Option<&'static str> {
        if self.last_disk_loss.is_some_and(|loss| self.is_unaudited(&loss)) {
            return Some("no audit has run since a disk lost data");
        }
        if self.are_auditors_stopped
            || self.last_auditor_crash.is_some_and(|crash| self.is_unaudited(&crash))
        {
            return Some("no audit has run since the node of the auditors stopped");
        }
        // A running audit would fail too if a shard is down or damaged.
        let overdue = self
            .running
            .values()
            .filter(|start| now.since(start.at) > MAX_AUDIT_DELAY || !self.is_final_state_correct);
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
