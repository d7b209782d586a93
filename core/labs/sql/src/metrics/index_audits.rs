//! Finds the audits that failed on the answer of an asynchronous index.
//!
//! Such an index may lack recent rows, so an audit that compares it with its table can fail although
//! the database is correct. Only the gateway's result tells which indexes a query has read. The
//! results of a workload are messages and not trace events, so the checkers cannot see them.

use crate::event::StatementOutcome;
use crate::parts::ClientId;
use alloc::collections::BTreeSet;
use shardlab_workload::{ADMIN_CLIENT, TrafficEvent};

/// Matches the wrong results of a workload with the audit queries that preceded them.
#[derive(Clone, Debug, Default)]
pub(crate) struct IndexAudits {
    /// Whether the running audit has read an asynchronous index.
    has_read_index: bool,
    /// The trace events of the wrong results that such an index may explain.
    doubtful_seqs: BTreeSet<u32>,
}

impl IndexAudits {
    pub(super) fn on_result(&mut self, outcome: &StatementOutcome) {
        self.has_read_index |= !outcome.trace.async_indexes.is_empty()
            && *outcome.client == *ClientId::workload_name(ADMIN_CLIENT);
    }

    pub(super) fn on_event(&mut self, seq: u32, event: &TrafficEvent) {
        match event {
            TrafficEvent::AuditStarted { .. } | TrafficEvent::AuditFinished { .. } => {
                self.has_read_index = false;
            }
            TrafficEvent::WrongResult { .. } if self.has_read_index => {
                self.doubtful_seqs.insert(seq);
            }
            _ => {}
        }
    }

    /// Whether a lagging index may explain the wrong result in the trace event `seq`.
    pub(crate) fn may_explain(&self, seq: u32) -> bool {
        self.doubtful_seqs.contains(&seq)
    }
}
