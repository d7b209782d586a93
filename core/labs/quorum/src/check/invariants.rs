//! Checks the quorum store's guarantees against the trace of a run.
//!
//! A leaderless store is not linearizable, so it is held to weaker promises, which
//! [`QuorumInvariant`] lists. The checker follows the trace and mirrors, for each key, what every
//! disk holds and which writes have been acknowledged. Each acknowledgement, read and disk fault is
//! then compared with that model. An invariant that a run never exercises is reported as untested
//! rather than as holding.
//!
//! For example, if a write is acknowledged by two of three replicas, the checker verifies that two
//! disks hold it. A later read from two replicas must return it, but a read from one need not.
//!
//! This file dispatches the events. `state` has the model, `operations` checks acknowledgements,
//! `reads` checks results, and `disks` checks durability and convergence. A *copy* of a write is
//! its instance on one node, and `seq` is the sequence number of a trace event. The [crate
//! documentation](crate) defines the other terms.

mod deliveries;
mod disks;
mod membership;
mod monitor;
mod operations;
mod overlap;
mod pruning;
mod reads;
mod state;
mod verdict;

use crate::system::message::QuorumEvent;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use disks::DiskContents;
pub(crate) use membership::GossipMetrics;
pub use monitor::QuorumMonitor;
use operations::{Acknowledgement, Invocation};
use shardlab_base::cadence::Ticker;
use shardlab_base::number::pluralize;
use shardlab_base::{NodeId, Time};
use shardlab_runtime::metric::MissedSibling;
use shardlab_runtime::metric::ledger::SiblingStatus;
use shardlab_storage::{CowMap, Key};
use state::{KeyState, MAX_REPLICATION_LAG, PendingOp, StoredHint};

/// A guarantee that a scenario can assert with `expect`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum QuorumInvariant {
    /// A read whose quorum intersects that of the last acknowledged write observes it.
    ReadsLatestWrite,
    /// An acknowledged write survives unless every disk that acknowledged it is lost.
    Durability,
    /// The replicas of each key hold the same values at the end of the run.
    Converged,
    /// A read whose quorum intersects that of a delete never returns the deleted value.
    NoResurrection,
    /// At the end, every running node has marked down exactly the crashed and paused nodes.
    MembershipConverged,
}

/// One breach of an invariant, with an explanation for the user.
#[derive(Clone, Debug)]
pub struct Violation {
    pub invariant: QuorumInvariant,
    /// Sequence number of the event that exposed the violation.
    pub seq: u32,
    pub message: String,
}

/// How often each invariant was exercised.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct InvariantCoverage {
    /// Reads required to observe the last write.
    pub checked_reads: u64,
    /// The subset of `checked_reads` whose quorum was confined to one geographic region.
    pub local_quorum_reads: u64,
    /// The subset of `checked_reads` that missed the write.
    pub stale_reads: u64,
    /// Copies of acknowledged writes that were lost.
    pub lost_copies: u64,
    /// Acknowledged writes that lost every copy to disk faults; not a violation.
    pub excused_lost_writes: u64,
    /// Acknowledged writes that an earlier write overrode, because of its higher timestamp.
    pub discarded_writes: u64,
    /// Times a key was repaired after diverging for at least `MAX_REPLICATION_LAG` (100 ms).
    pub reconverged: u64,
    /// Reads required to observe a delete.
    pub reads_after_delete: u64,
}

/// Identifies an operation within a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct OpId {
    client: NodeId,
    op: u32,
}

/// The model of one cluster, with the violations found in it so far.
#[derive(Clone, Debug, Default)]
pub struct QuorumChecker {
    membership: membership::MembershipChecker,
    keys: CowMap<KeyState>,
    pending: BTreeMap<OpId, PendingOp>,
    coverage: InvariantCoverage,
    /// The divergent keys, ordered by the time at which they diverged.
    divergences: BTreeSet<(Time, Key)>,
    violations: Vec<Violation>,
    /// Includes the violations that `MAX_VIOLATIONS` kept out of `violations`.
    violation_count: u64,
    /// The sequence number of the event being checked.
    last_seq: u32,
    /// Changes that the monitor has yet to pass on to the ledger.
    sibling_changes: BTreeMap<Key, SiblingStatus>,
    /// A finding about the latest read, which the monitor has yet to pass on to the client metrics.
    missed_sibling: Option<MissedSibling>,
    pruning: Ticker,
}

pub(crate) const NO_INTERSECTING_READS: &str =
    "no read quorum had to intersect the quorum of an earlier acknowledged write";

/// Beyond this limit only the first violation of each invariant is recorded.
const MAX_VIOLATIONS: usize = 16;

impl QuorumChecker {
    #[must_use]
    pub fn violations(&self) -> &[Violation] {
        &self.violations
    }

    #[must_use]
    pub fn coverage(&self) -> InvariantCoverage {
        self.coverage
    }

    /// Number of keys whose replicas currently disagree.
    #[must_use]
    pub fn divergent_count(&self) -> u64 {
        self.divergences.len() as u64
    }

    /// The keys that have been divergent for at least `MAX_REPLICATION_LAG`, oldest first.
    fn lasting_divergences(&self, now: Time) -> impl Iterator<Item = &KeyState> {
        self.divergences
            .iter()
            .take_while(move |(since, _)| now.since(*since) >= MAX_REPLICATION_LAG)
            .filter_map(|(_, key)| self.keys.get(key))
    }

    /// Event sequence number of the first `ReadsLatestWrite` violation.
    #[must_use]
    pub fn first_stale_read(&self) -> Option<u32> {
        let mut violations = self.violations.iter();
        let first =
            violations.find(|found| found.invariant == QuorumInvariant::ReadsLatestWrite)?;
        Some(first.seq)
    }

    /// Keys whose replicas currently disagree.
    pub fn divergent_keys(&self) -> impl Iterator<Item = &Key> {
        self.keys.iter().filter(|state| state.divergent_since.is_some()).map(|state| &state.key)
    }

    #[must_use]
    pub fn holds(&self, invariant: QuorumInvariant) -> bool {
        match invariant {
            QuorumInvariant::Converged => self.divergences.is_empty(),
            QuorumInvariant::MembershipConverged => self.membership.wrong_views() == 0,
            invariant => !self.violations.iter().any(|violation| violation.invariant == invariant),
        }
    }

    /// If `invariant` holds only because the run never put it to the test, explains why.
    #[must_use]
    pub fn untested_reason(&self, invariant: QuorumInvariant) -> Option<&'static str> {
        if !self.holds(invariant) {
            return None;
        }
        let coverage = self.coverage;
        let unless_counted = |count: u64, reason: &'static str| (count == 0).then_some(reason);
        match invariant {
            QuorumInvariant::ReadsLatestWrite => {
                unless_counted(coverage.checked_reads, NO_INTERSECTING_READS)
            }
            // Losing every acknowledged copy to disk faults is no violation, but a run that lost a
            // write must not be reported as durable either.
            QuorumInvariant::Durability if coverage.excused_lost_writes > 0 => {
                Some("disk faults destroyed every acknowledged copy of a write")
            }
            QuorumInvariant::Durability => {
                unless_counted(coverage.lost_copies, "no copy of an acknowledged write was lost")
            }
            QuorumInvariant::Converged if self.has_lost_all_records() => {
                Some("disk faults left no record to compare")
            }
            QuorumInvariant::Converged => unless_counted(
                coverage.reconverged,
                "no key converged after its replicas had diverged for at least 100 ms",
            ),
            QuorumInvariant::MembershipConverged if self.membership.are_all_down() => {
                Some("no node is running at the end")
            }
            QuorumInvariant::MembershipConverged => {
                unless_counted(self.membership.suspicions(), "gossip never marked a node down")
            }
            QuorumInvariant::NoResurrection => unless_counted(
                coverage.reads_after_delete,
                "no read quorum had to intersect the quorum of an earlier delete",
            ),
        }
    }

    fn has_lost_all_records(&self) -> bool {
        self.coverage.excused_lost_writes > 0
            && self.keys.iter().all(|state| state.records_by_node.is_empty())
    }

    /// The first violation, or a coverage summary if there is none.
    #[must_use]
    pub fn summary(&self, invariant: QuorumInvariant) -> String {
        if let Some(first) =
            self.violations.iter().find(|violation| violation.invariant == invariant)
        {
            return first.message.clone();
        }
        let mut parts = Vec::from([self.describe_checks(invariant)]);
        parts.extend(self.coverage_remarks(invariant));
        parts.join("; ")
    }

    fn describe_checks(&self, invariant: QuorumInvariant) -> String {
        let InvariantCoverage {
            checked_reads,
            lost_copies,
            excused_lost_writes,
            reconverged,
            reads_after_delete,
            ..
        } = self.coverage;
        // No read quorum can include a write that is on no disk, so the checker requires no read to
        // return it.
        let unchecked = match excused_lost_writes {
            0 => String::new(),
            count => format!(
                "; not checked: later reads of {} that disk faults destroyed",
                pluralize(count, "write")
            ),
        };
        match invariant {
            QuorumInvariant::ReadsLatestWrite => {
                format!(
                    "{} checked, none missed the latest write{unchecked}",
                    pluralize(checked_reads, "read")
                )
            }
            QuorumInvariant::Durability if excused_lost_writes > 0 => {
                let lost = pluralize(lost_copies, "copy");
                let writes = pluralize(excused_lost_writes, "acknowledged write");
                format!("{lost} lost; disk faults destroyed every copy of {writes}")
            }
            QuorumInvariant::Durability => {
                format!("{} lost; all acknowledged writes survived", pluralize(lost_copies, "copy"))
            }
            QuorumInvariant::Converged => {
                let divergent_count = pluralize(self.divergent_count(), "key");
                let repaired = pluralize(reconverged, "divergence");
                format!("{divergent_count} with divergent replicas, {repaired} repaired")
            }
            QuorumInvariant::MembershipConverged => self.membership.summary(),
            QuorumInvariant::NoResurrection => {
                format!(
                    "{} checked after a delete, none returned a deleted value{unchecked}",
                    pluralize(reads_after_delete, "read")
                )
            }
        }
    }

    fn report_violation(&mut self, invariant: QuorumInvariant, seq: u32, message: String) {
        self.violation_count += 1;
        let already_reported =
            self.violations.iter().any(|violation| violation.invariant == invariant);
        if self.violations.len() < MAX_VIOLATIONS || !already_reported {
            self.violations.push(Violation { invariant, seq, message });
        }
    }

    fn key_state(&mut self, key: &Key) -> &mut KeyState {
        self.keys.get_or_insert_with(key, || KeyState::new(key))
    }

    /// Updates the model with an event that `node` traced, and checks whatever the event exposes.
    pub fn observe(&mut self, node: NodeId, at: Time, seq: u32, event: &QuorumEvent) {
        self.last_seq = seq;
        // Events about an operation are traced by its client.
        let op_id = |op: u32| OpId { client: node, op };
        match event {
            QuorumEvent::ReadInvoked { op, key, read_quorum } => {
                let invocation = Invocation {
                    write_version: None,
                    requested_quorum: *read_quorum,
                    counts_hints: false,
                };
                self.on_invoke(op_id(*op), key, invocation);
            }
            QuorumEvent::WriteInvoked(write) => {
                let invocation = Invocation {
                    write_version: Some(write.version),
                    requested_quorum: write.requested_quorum,
                    counts_hints: write.counts_hints,
                };
                self.on_invoke(op_id(write.op), &write.key, invocation);
            }
            QuorumEvent::TombstoneVersionRaised { op, version } => {
                // A client reads a key before deleting it. If it finds a newer version, it raises
                // the tombstone's version above that one.
                if let Some(pending) = self.pending.get_mut(&op_id(*op)) {
                    pending.write_version = Some(*version);
                }
            }
            QuorumEvent::WriteCoordinated(write) => self.on_coordinated(write, at, seq),
            QuorumEvent::WriteAcked { op, dot, copies, hints } => {
                let ack = Acknowledgement { dot: *dot, replicas: *copies, hints: *hints };
                self.on_write_acked(op_id(*op), ack, at, seq);
            }
            QuorumEvent::Abandoned { op } => self.on_abandoned(op_id(*op)),
            QuorumEvent::LocalQuorumUsed { op, replicas } => {
                if let Some(pending) = self.pending.get_mut(&op_id(*op)) {
                    pending.local_replicas = Some(replicas.clone());
                }
            }
            QuorumEvent::ReadCompleted { op, versions, live_count, copies } => {
                self.on_read_completed(op_id(*op), versions, *live_count, *copies);
            }
            QuorumEvent::Stored(record, _) => self.on_stored(node, record, at, seq),
            QuorumEvent::HintStored { hint_id, record, .. } => {
                let state = self.key_state(&record.key);
                state.remove_hint(node, *hint_id);
                let cells = record.cells.clone();
                state.hints.push(StoredHint { holder: node, id: *hint_id, cells });
                // If this node had lost its copy of one of these writes, it now has one again.
                state.mark_restored(node, &record.cells);
            }
            QuorumEvent::HintDelivered { hint_id, key, .. } => {
                self.key_state(key).remove_hint(node, *hint_id);
                // The replica may have lost the write again before its acknowledgement arrived.
                self.check_durability(key, seq);
            }
            QuorumEvent::HintsExpired { hint_ids } => self.on_hints_expired(node, hint_ids, seq),
            QuorumEvent::TombstonePurged(record) => self.on_tombstone_purged(node, record, at),
            QuorumEvent::RemovedWithoutTombstone(key) => {
                // Only a planted bug deletes a record without leaving a tombstone.
                self.key_state(key).remove_record(node);
                self.update_sibling_status(key);
                self.update_divergence(key, at);
            }
            QuorumEvent::GossipStarted => self.membership.on_start(node, at),
            QuorumEvent::PeerMarked { peer, is_down } => {
                self.membership.on_marked(node, *peer, *is_down, at);
            }
            QuorumEvent::Booted(disk) => {
                // Records that no client wrote were loaded by the scenario before the run.
                self.register_preloaded(&disk.records, &disk.replicas_by_record);
                let contents = DiskContents {
                    records: &disk.records,
                    hints: &disk.hints,
                    needs_rebuild: disk.needs_rebuild,
                };
                self.reconcile_with_disk(node, contents, at, seq);
            }
            QuorumEvent::QuorumFailed { .. }
            | QuorumEvent::Siblings { .. }
            | QuorumEvent::ReadRepair { .. }
            | QuorumEvent::TreesCompared { .. } => {}
        }
    }

    /// Abandons the pending operations of a client that has stopped.
    pub fn on_process_exit(&mut self, node: NodeId) {
        let abandoned: Vec<OpId> =
            self.pending.keys().filter(|op_id| op_id.client == node).copied().collect();
        for op_id in abandoned {
            self.on_abandoned(op_id);
        }
    }

    fn on_abandoned(&mut self, op_id: OpId) {
        if let Some(pending) = self.pending.remove(&op_id)
            && pending.write_version.is_some()
        {
            let state = self.key_state(&pending.key);
            state.pending_writes = state.pending_writes.saturating_sub(1);
        }
    }
}
