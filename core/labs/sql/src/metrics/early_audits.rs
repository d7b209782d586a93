//! Records the background work that was pending while each audit ran.
//!
//! Such an audit may pass or fail only because it came too early, which `invariants::verdicts`
//! takes into account. The checkers cannot keep this record themselves. Only the observers of the
//! parts know their backlogs, and only the gateway's result, which is a message and not a trace
//! event, tells which indexes a query has read.

use crate::event::StatementOutcome;
use crate::parts::ClientId;
use alloc::collections::BTreeMap;
use shardlab_workload::{ADMIN_CLIENT, TrafficEvent};

/// The reason why an audit may not have seen all the effects of the workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PendingWork {
    /// The audit read an asynchronous index, so it may have seen a state that never existed.
    Index,
    /// The audit saw a real state, but a part had yet to change it.
    Part,
}

/// The audits that ran while background work on their tables was pending.
#[derive(Clone, Debug, Default)]
pub(crate) struct EarlyAudits {
    /// The trace event that began the running audit.
    running: Option<u32>,
    /// Whether a final audit has begun since the last call of `sample_backlog`.
    needs_backlog: bool,
    /// The pending work, by the trace event of an audit's start or of one of its wrong results.
    pending: BTreeMap<u32, PendingWork>,
}

impl EarlyAudits {
    pub(super) fn on_result(&mut self, outcome: &StatementOutcome) {
        if let Some(start) = self.running
            && !outcome.trace.async_indexes.is_empty()
            && *outcome.client == *ClientId::workload_name(ADMIN_CLIENT)
        {
            self.pending.insert(start, PendingWork::Index);
        }
    }

    pub(super) fn on_event(&mut self, seq: u32, event: &TrafficEvent) {
        match event {
            TrafficEvent::AuditStarted { is_final } => {
                self.running = Some(seq);
                self.needs_backlog = is_final.0;
            }
            TrafficEvent::AuditFinished { .. } | TrafficEvent::AuditFailed { .. } => {
                self.running = None;
            }
            TrafficEvent::WrongResult { .. } => {
                if let Some(work) = self.running.and_then(|start| self.pending_at(start)) {
                    self.pending.insert(seq, work);
                }
            }
            _ => {}
        }
    }

    /// Asks for the parts' backlog once per final audit. A periodic audit is never the last one.
    pub(super) fn sample_backlog(&mut self, has_backlog: impl FnOnce() -> bool) {
        if core::mem::take(&mut self.needs_backlog)
            && let Some(start) = self.running
            && has_backlog()
        {
            self.pending.entry(start).or_insert(PendingWork::Part);
        }
    }

    /// The work that was pending during the audit that began or failed in the trace event `seq`.
    pub(crate) fn pending_at(&self, seq: u32) -> Option<PendingWork> {
        self.pending.get(&seq).copied()
    }
}
