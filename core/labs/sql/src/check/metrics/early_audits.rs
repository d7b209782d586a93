//! Finds the audits that ran too early to be trusted.
//!
//! A workload's audits decide the invariant `consistent-tables`. Some effects of a request arrive
//! only later, however: a write buffer flushes, a consumer catches up, an asynchronous index is
//! refreshed. An audit that overtakes this work can fail on a correct database, or pass before a
//! faulty part has done its damage.
//!
//! For example, suppose that an audit compares the rows of `orders` with those that it finds
//! through an asynchronous index. If it runs between an insert and the next refresh, it reports a
//! missing row. This module records that the audit read such an index, and `invariants::verdicts`
//! then declares `consistent-tables` untested instead of violated. A pass that rests on an early
//! audit becomes untested too.
//!
//! The record is part of the metrics because only they see the parts' backlogs and the gateways'
//! result messages, which name the indexes that a query has read.
//!
//! The crate root defines *audit* and *final audit*.

use crate::parts::ClientId;
use crate::system::event::StatementOutcome;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_workload::{ADMIN_CLIENT, TrafficEvent, Unhashed};

/// The reason why an audit may not have seen all the effects of the workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EarlyAuditCause {
    /// The audit read an asynchronous index, so it may have seen a state that never existed. This
    /// is recorded whether or not the index actually lagged, and it excuses a failure.
    AsyncIndex,
    /// The audit saw a real state, but a part had yet to change it. This does not excuse the
    /// failure of a condition that must hold in every state.
    PartBacklog,
}

/// The audits that may have overtaken background work on their tables.
#[derive(Clone, Debug, Default)]
pub(crate) struct EarlyAudits {
    running: Option<RunningAudit>,
    /// The cause of each early audit, by the sequence number of its `AuditStarted` event.
    by_start: BTreeMap<u32, EarlyAuditCause>,
    /// The same causes, by the sequence number of each `WrongResult` event during such an audit.
    by_wrong_result: BTreeMap<u32, EarlyAuditCause>,
}

#[derive(Clone, Copy, Debug)]
struct RunningAudit {
    /// The sequence number of the `AuditStarted` event.
    start_seq: u32,
    /// Whether this is a final audit for which `sample_backlog` has yet to run.
    needs_backlog_sample: bool,
}

impl EarlyAudits {
    /// Notes whether a statement of the running audit has read an asynchronous index.
    pub(super) fn on_result(&mut self, outcome: &StatementOutcome) {
        let Some(audit) = self.running else { return };
        let read_async_index = !outcome.trace.async_indexes.is_empty();
        // A workload runs its audits as its admin client.
        if read_async_index && *outcome.client == *ClientId::workload_name(ADMIN_CLIENT) {
            self.record(audit.start_seq, EarlyAuditCause::AsyncIndex);
        }
    }

    pub(super) fn on_event(&mut self, seq: u32, event: &TrafficEvent) {
        match event {
            TrafficEvent::AuditStarted { is_final: Unhashed(is_final) } => {
                self.running =
                    Some(RunningAudit { start_seq: seq, needs_backlog_sample: *is_final });
            }
            TrafficEvent::AuditFinished { .. } | TrafficEvent::AuditFailed { .. } => {
                self.running = None;
            }
            TrafficEvent::WrongResult { .. } => {
                if let Some(audit) = self.running
                    && let Some(cause) = self.by_start.get(&audit.start_seq)
                {
                    self.by_wrong_result.insert(seq, *cause);
                }
            }
            _ => {}
        }
    }

    /// Notes whether the parts had a backlog when a final audit began. The metrics call this after
    /// every event, so the first call for an audit directly follows its start.
    ///
    /// A periodic audit needs no sample, because a backlog could not change the verdict on it. Its
    /// conditions must hold in every state, so its failure counts regardless. Its pass is never
    /// conclusive, because further requests may change the tables.
    pub(super) fn sample_backlog(&mut self, has_backlog: impl FnOnce() -> bool) {
        let Some(audit) = &mut self.running else { return };
        if !audit.needs_backlog_sample {
            return;
        }
        audit.needs_backlog_sample = false;
        let start_seq = audit.start_seq;
        if has_backlog() {
            self.record(start_seq, EarlyAuditCause::PartBacklog);
        }
    }

    /// Forgets the events before the running audit, except those that a verdict may cite.
    pub(super) fn prune(&mut self, cited_events: impl FnOnce() -> Vec<u32>) {
        const PRUNING_THRESHOLD: usize = 64;
        let Some(audit) = self.running else { return };
        if self.by_start.len() + self.by_wrong_result.len() > PRUNING_THRESHOLD {
            let cited = cited_events();
            for causes in [&mut self.by_start, &mut self.by_wrong_result] {
                causes.retain(|seq, _| *seq >= audit.start_seq || cited.contains(seq));
            }
        }
    }

    /// `AsyncIndex` takes precedence if both causes apply. Either makes a pass untested, but only
    /// the index excuses a failure, so losing it would report a violation on a correct database.
    fn record(&mut self, start_seq: u32, cause: EarlyAuditCause) {
        if self.by_start.get(&start_seq) != Some(&EarlyAuditCause::AsyncIndex) {
            self.by_start.insert(start_seq, cause);
        }
    }

    /// The reason why an audit was early, if it was. `seq` is the trace event of the audit's start
    /// or of one of its wrong results, since the workload's checker cites both as evidence.
    pub(crate) fn cause_at(&self, seq: u32) -> Option<EarlyAuditCause> {
        self.by_start.get(&seq).or(self.by_wrong_result.get(&seq)).copied()
    }
}
