//! Follows the changes to each node's log, and checks Log Matching, Leader Append-Only and that no
//! committed entry is discarded.
//!
//! Comparing whole logs would be too slow, so Log Matching is checked one entry at a time. For
//! example, once n1 has appended `5@2` after `4@1`, any other `5@2` must have the same payload and
//! must follow an entry of term 1. That entry has passed the same test, and so on back to index 1.

use super::entries::ObservedEntry;
use super::terms::TermRuns;
use super::{EventOrigin, NO_EARLIER_EVENT, RaftChecker, RaftInvariant};
use crate::{Entry, EntryId, Index, Payload, Term};
use alloc::format;

impl RaftChecker {
    /// The log ending at `last`, as far back as the history reaches.
    pub(super) fn reconstruct_log(&self, last: EntryId) -> TermRuns {
        if last.index == Index(0) {
            return TermRuns::default();
        }
        let mut log = TermRuns::ending_at(last);
        let mut entry_id = last;
        while let Some(recorded) = self.entries.get(entry_id) {
            entry_id = EntryId::new(entry_id.index.prev(), recorded.prev_term);
            if entry_id.index <= self.entries.first_index() {
                break;
            }
            log.push_front(entry_id);
        }
        log
    }

    pub(super) fn on_appended<P: Payload>(
        &mut self,
        origin: EventOrigin,
        after: Index,
        entries: &[Entry<P>],
    ) {
        let node = origin.node;
        self.coverage.appends += 1;
        self.check_truncation(origin, after);
        let observed = &mut self.nodes[node.index()];
        if after > observed.log.last() {
            let message = format!(
                "{node} appends after index {}, but its log ends at {}",
                after.0,
                observed.log.last().0
            );
            self.report(RaftInvariant::LogMatching, origin, NO_EARLIER_EVENT, message);
            self.nodes[node.index()].log = TermRuns::unknown(after);
        }
        self.nodes[node.index()].variants.truncate(after);
        let log = &mut self.nodes[node.index()].log;
        log.truncate(after);
        // `None` if that part of the log is no longer tracked; the predecessor check is then
        // skipped.
        let mut prev_term = log.term_at(after);
        for entry in entries {
            let log = &mut self.nodes[node.index()].log;
            log.push(entry.term);
            let entry_id = EntryId::new(log.last(), entry.term);
            self.memberships.record(entry_id, entry);
            self.check_log_matching(origin, entry_id, entry.digest(), prev_term);
            prev_term = Some(entry.term);
        }
    }

    /// Compares an appended entry with the first one seen under its id, or records it as the first.
    /// If both its payload and its predecessor's term agree, then by induction so do the logs up to
    /// it.
    fn check_log_matching(
        &mut self,
        origin: EventOrigin,
        entry_id: EntryId,
        digest: u64,
        prev_term: Option<Term>,
    ) {
        let EventOrigin { node, seq, .. } = origin;
        let Some(recorded) = self.entries.get(entry_id).copied() else {
            self.skipped_checks += u64::from(self.entries.is_incomplete_at(entry_id.index));
            if let Some(prev_term) = prev_term {
                self.record_entry(ObservedEntry { entry_id, prev_term, digest, seq });
            }
            return;
        };
        let payload_differs = recorded.digest != digest;
        let predecessor_differs = prev_term.is_some_and(|term| term != recorded.prev_term);
        if !payload_differs && !predecessor_differs {
            self.coverage.replicated_entries += u64::from(recorded.seq != seq);
            return;
        }
        if payload_differs {
            self.nodes[node.index()].variants.insert(entry_id.index, digest);
        }
        let difference = if payload_differs { "payload" } else { "predecessor" };
        let message =
            format!("{node} has {entry_id} with a different {difference} than another log");
        self.report(RaftInvariant::LogMatching, origin, Some(recorded.seq), message);
    }

    fn record_entry(&mut self, recorded: ObservedEntry) {
        let evicted_old_entries = self.entries.insert(recorded);
        if evicted_old_entries {
            self.prune_logs();
        }
    }

    /// Checks that discarding the entries after `after` affects neither committed entries nor a
    /// leader's log.
    fn check_truncation(&mut self, origin: EventOrigin, after: Index) {
        let node = origin.node;
        let observed = &self.nodes[node.index()];
        let (commit, last) = (observed.commit, observed.log.last());
        if after < commit.index.min(last) {
            let message = format!(
                "{node} truncates its log after index {}, but its commit index is {}",
                after.0, commit.index.0
            );
            self.report(RaftInvariant::CommitStability, origin, Some(commit.seq), message);
        }
        if self.nodes[node.index()].is_leader && after < last {
            let message =
                format!("{node} truncates its log after index {} while it is the leader", after.0);
            self.report(RaftInvariant::LeaderAppendOnly, origin, NO_EARLIER_EVENT, message);
        }
    }

    pub(super) fn on_truncated(&mut self, origin: EventOrigin, after: Index) {
        self.coverage.truncations += 1;
        self.check_truncation(origin, after);
        self.nodes[origin.node.index()].log.truncate(after);
    }

    pub(super) fn on_snapshot_installed(&mut self, origin: EventOrigin, entry_id: EntryId) {
        self.coverage.snapshots_installed += 1;
        let node = origin.node;
        let commit = self.nodes[node.index()].commit;
        if entry_id.index < commit.index {
            let message = format!(
                "{node} installs a snapshot at {entry_id}, but its commit index is {}",
                commit.index.0
            );
            self.report(RaftInvariant::CommitStability, origin, Some(commit.seq), message);
        }
        if self.nodes[node.index()].is_leader {
            let message =
                format!("{node} installs a snapshot at {entry_id} while it is the leader");
            self.report(RaftInvariant::LeaderAppendOnly, origin, NO_EARLIER_EVENT, message);
        }
        self.nodes[node.index()].log = self.reconstruct_log(entry_id);
        self.nodes[node.index()].installed_upto = entry_id.index;
    }
}
