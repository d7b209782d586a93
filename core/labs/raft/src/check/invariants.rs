//! Feeds Raft's invariant checker, and exposes its findings to scenario expectations.
//!
//! The checker, in `shardlab_raft::invariants`, knows only what it is told. [`RaftMonitor`] passes
//! it every trace event, restart and disk fault of one cluster. The monitor also inspects the
//! disks, because a buggy node can misreport its state. For example, if a leader traces the commit
//! of entry 5 while only one of three disks holds that entry, `expect majority-durable` fails.
//!
//! The monitor also maintains the ledger, from which lost and unavailable keys are counted. A
//! write's version is its log index, so one number describes a whole replica: a disk that holds the
//! committed log up to index 7 holds every write up to version 7.
//!
//! That reasoning fails once the log has *forked*, which means that one index has held two
//! committed entries. `overwritten.rs` then searches for the writes that were replaced.
//!
//! `shardlab_runtime` defines *ledger*, and the [crate documentation](crate) defines the other
//! terms.

use super::overwritten::{may_reveal_overwrite, report_overwritten_keys};
use super::replication::RecentCommits;
use crate::system::kv::Kv;
use crate::{Config, Process, ReplicaEvent};
use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::pluralize;
use shardlab_base::{NodeId, NodeTable};
use shardlab_raft::disk::Corruption;
use shardlab_raft::invariants as check;
use shardlab_raft::{self as raft, Membership};
use shardlab_runtime::lab::Monitor;
use shardlab_runtime::lab::{
    CheckInput, ClusterView, Coverage, EventMeta, MonitorResult, Observation,
};
use shardlab_runtime::lab::{Invariant, InvariantKind};
use shardlab_runtime::metric::CommonMetrics;
use shardlab_sim::Fault;

/// A guarantee that a scenario can assert with `expect`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RaftKvInvariant {
    /// All of Raft's invariants together.
    Agreement,
    Single(check::RaftInvariant),
}

/// Checks one cluster's invariants after each event.
#[derive(Clone, Debug, Default)]
pub struct RaftMonitor {
    checker: Box<check::RaftChecker>,
    /// Tells a member that is slightly behind at the end of the run from one that is stuck.
    pub(crate) recent_commits: RecentCommits,
}

/// One node's advance of its commit index.
#[derive(Clone, Copy)]
struct Commit<'a> {
    upto: raft::Index,
    /// The membership in which a leader counted a quorum; `None` on a follower.
    quorum_members: Option<&'a Membership>,
    /// The highest index that any node had committed before.
    previous_highest: raft::Index,
}

impl RaftMonitor {
    /// Passes a trace event to the checker. Returns whether the ledger changed.
    fn on_event(
        &mut self,
        meta: EventMeta,
        event: &ReplicaEvent,
        cluster: &ClusterView<'_, Process>,
        common: &mut CommonMetrics,
    ) -> bool {
        let EventMeta { at, seq, node } = meta;
        match event {
            ReplicaEvent::Raft(event) => {
                let previous_commit_index = self.checker.highest_commit_index();
                self.checker.observe(at, seq, node, event);
                if let raft::RaftEvent::Compacted { last_included, .. } = event {
                    self.on_compacted(meta, last_included.index, cluster);
                }
                let raft::RaftEvent::Committed { upto, quorum_members } = event else {
                    return false;
                };
                let commit = Commit {
                    upto: *upto,
                    quorum_members: quorum_members.as_deref(),
                    previous_highest: previous_commit_index,
                };
                self.on_committed(meta, commit, cluster, common)
            }
            ReplicaEvent::Applied { index, digest, .. }
            | ReplicaEvent::Restored { index, digest, .. } => {
                self.checker.on_applied(at, seq, node, *index, *digest);
                false
            }
            ReplicaEvent::StaleReadRejected { .. } | ReplicaEvent::CommandRejected(_) => false,
        }
    }

    /// Checks a commit that the checker has just observed against the replicas' stores and disks.
    /// Returns whether the ledger changed.
    fn on_committed(
        &mut self,
        meta: EventMeta,
        commit: Commit<'_>,
        cluster: &ClusterView<'_, Process>,
        common: &mut CommonMetrics,
    ) -> bool {
        let Commit { upto, quorum_members, previous_highest } = commit;
        self.check_state_after_empty_entry(meta, cluster);
        if let Some(counted_members) = quorum_members {
            // The membership in the leader's log takes precedence over the one that it counted,
            // because a faulty leader may have forgotten a change.
            let logged_members = self.checker.logged_membership(meta.node);
            let members = logged_members.as_deref().unwrap_or(counted_members);
            self.check_commit_durability(meta, upto, members, cluster);
            if upto > previous_highest {
                common.ledger.record_members(members.all_nodes());
            }
        }
        let advanced = self.checker.highest_commit_index() > previous_highest;
        if advanced && let Some(Process::Replica(leader)) = cluster.machine(meta.node) {
            self.recent_commits.record(meta.at, upto, leader);
        }
        // After a fork, a leader commits anew at indexes below the highest one.
        let has_new_commits = advanced || self.has_forked();
        let mut ledger_changed = false;
        if has_new_commits {
            // The new entries may already be on disk, so any node's committed prefix can grow
            // without a write.
            for replica in cluster.nodes() {
                ledger_changed |= self.update_ledger(replica, cluster, common);
            }
        }
        ledger_changed
    }

    /// Reports the replica's state if its last applied entry is a no-op or a membership change.
    /// Replicas trace their state only after commands. The entry that overwrites a committed one is
    /// typically a new leader's no-op, though, and the divergence would otherwise go unnoticed.
    fn check_state_after_empty_entry(
        &mut self,
        meta: EventMeta,
        cluster: &ClusterView<'_, Process>,
    ) {
        let Some(Process::Replica(replica)) = cluster.machine(meta.node) else { return };
        let index = replica.applied();
        let entry = replica.raft().log().get(index);
        if entry.is_some_and(|entry| !matches!(entry.data, raft::EntryData::Command(_))) {
            let digest = replica.store().content_checksum();
            self.checker.on_applied_empty(meta.at, meta.seq, meta.node, index, digest);
        }
    }

    /// Reports the replica's state when it takes a snapshot at `index`. A replica that restores the
    /// snapshot is then compared with this report, even if no command was applied at that index.
    fn on_compacted(
        &mut self,
        meta: EventMeta,
        index: raft::Index,
        cluster: &ClusterView<'_, Process>,
    ) {
        if let Some(Process::Replica(replica)) = cluster.machine(meta.node)
            && replica.applied() == index
        {
            let digest = replica.store().content_checksum();
            self.checker.on_applied(meta.at, meta.seq, meta.node, index, digest);
        }
    }

    /// Passes a restart or disk fault to the checker. Returns whether the ledger changed.
    fn on_fault(
        &mut self,
        node: NodeId,
        fault: Fault,
        cluster: &ClusterView<'_, Process>,
        common: &mut CommonMetrics,
    ) -> bool {
        match fault {
            Fault::Started => self.checker.on_started(node),
            Fault::Wiped => self.checker.on_wiped(node),
            Fault::UnsyncedWritesLost { .. } => self.checker.on_disk_lied(node),
            Fault::WritesTorn { .. } | Fault::Corrupted => {}
            _ => return false,
        }
        self.update_ledger(node, cluster, common)
    }

    /// Passes a completed disk write to the checker. Returns whether the ledger changed.
    fn on_write_completed(
        &mut self,
        node: NodeId,
        cluster: &ClusterView<'_, Process>,
        common: &mut CommonMetrics,
    ) -> bool {
        let Some(disk) = cluster.durable(node) else { return false };
        self.checker.on_persisted(node, disk.log.last());
        // A disk with a durability lag acknowledges writes before syncing them. The checker exempts
        // such a node from its durability checks.
        if cluster.disk(node).durability_lag.is_some() {
            self.checker.on_disk_lied(node);
        }
        self.update_ledger(node, cluster, common)
    }

    /// Records how much of the committed log a replica holds, on disk and in memory. Returns
    /// whether the part on disk, or the number of unavailable keys, changed.
    ///
    /// Writes that a faulty disk acknowledged without syncing are treated as on disk until a crash
    /// drops them: no event marks their eventual sync, and nothing is lost before the crash.
    fn update_ledger(
        &self,
        node: NodeId,
        cluster: &ClusterView<'_, Process>,
        common: &mut CommonMetrics,
    ) -> bool {
        let is_replica =
            cluster.contains(node) && matches!(cluster.config(node), Some(Config::Replica(_)));
        if !is_replica {
            return false;
        }
        let Some(disk) = cluster.durable(node) else { return false };
        // `Some` only if the disk has acknowledged writes that it has not synced.
        let acknowledged = cluster.acked_unsynced_state(node);
        let disk = acknowledged.as_ref().unwrap_or(disk);
        let written_index = self.checker.committed_prefix_end(disk);
        let unavailable_before = common.ledger.unavailable();
        // A running replica serves from memory what its disk has corrupted or not yet received.
        if let Some(Process::Replica(replica)) = cluster.machine(node) {
            let raft = replica.raft();
            let held_index = self.checker.committed_log_end(raft.log(), raft.commit_index());
            let memory_index = written_index.max(held_index);
            common.ledger.record_memory_index(node, memory_index.0, cluster.now());
        }
        // An intact disk has the default `Corruption`. On any other, count what recovery keeps.
        let durable_index = if disk.corruption == Corruption::default() {
            written_index
        } else {
            self.checker.committed_prefix_end(&disk.recover().durable)
        };
        // A node that joins later holds no key, not even a preloaded one, until it gets an entry.
        let is_new_joiner = common.ledger.durable_index(node).is_none()
            && matches!(
                cluster.config(node),
                Some(Config::Replica(config)) if config.joins_as.is_some()
            );
        if is_new_joiner {
            common.ledger.record_empty_log(node, cluster.now());
        }
        if common.ledger.durable_index(node) == Some(durable_index.0) {
            return common.ledger.unavailable() != unavailable_before;
        }
        common.ledger.record_durable_index(node, durable_index.0, cluster.now());
        true
    }

    /// Whether different entries have been committed at one index, or share an index and a term.
    fn has_forked(&self) -> bool {
        use check::RaftInvariant::{LogMatching, StateMachineSafety};
        let mut violations = self.checker.violations().iter();
        violations.any(|violation| matches!(violation.invariant, LogMatching | StateMachineSafety))
    }

    /// Checks that an entry committed by the leader is durable on a quorum.
    fn check_commit_durability(
        &mut self,
        meta: EventMeta,
        commit_index: raft::Index,
        members: &Membership,
        cluster: &ClusterView<'_, Process>,
    ) {
        let EventMeta { at, seq, node } = meta;
        let Some(Process::Replica(replica)) = cluster.machine(node) else { return };
        // The leader may have compacted its log in this step, but compaction retains the latest
        // entries.
        let Some(term) = replica.raft().log().term(commit_index) else { return };
        let entry_id = raft::EntryId::new(commit_index, term);
        // An altered message can give a follower another command under the same ID.
        let committed = replica.raft().log().get(commit_index);
        let is_altered = |disk: &raft::Durable<Kv>| {
            let both = disk.log.get(commit_index).zip(committed);
            both.is_some_and(|(stored, committed)| stored.digest() != committed.digest())
        };
        // A node that loses its data gets a new replica ID. Its disk counts toward the quorum only
        // if `members` lists the node under its current replica ID.
        let has_entry = |voter: NodeId| {
            cluster.durable(voter).is_some_and(|disk: &raft::Durable<Kv>| {
                disk.replica == Some(members.replica_of(voter))
                    && disk.covers(entry_id)
                    && !is_altered(disk)
            })
        };
        self.checker.check_durability(at, seq, node, entry_id, members, has_entry);
    }
}

impl Monitor<Process> for RaftMonitor {
    fn observe(
        &mut self,
        meta: EventMeta,
        observation: Observation<'_, Process>,
        cluster: &ClusterView<'_, Process>,
        common: &mut CommonMetrics,
    ) -> MonitorResult {
        let violations_before = self.checker.violation_count();
        let mut ledger_changed = match observation {
            Observation::NetworkFault(_) | Observation::Request(_) | Observation::Timer => {
                return MonitorResult::default();
            }
            Observation::Client(_) => false,
            Observation::Lab(event) => self.on_event(meta, event, cluster, common),
            Observation::WriteCompleted => self.on_write_completed(meta.node, cluster, common),
            Observation::Fault(fault) => self.on_fault(meta.node, fault, cluster, common),
        };
        let violated = self.checker.violation_count() != violations_before;
        if violated {
            common.ledger.record_possible_fork();
        }
        if (violated || may_reveal_overwrite(observation)) && self.has_forked() {
            ledger_changed |= report_overwritten_keys(cluster, common);
        }
        MonitorResult { violated, metrics_changed: ledger_changed }
    }
}

type RaftCheckInput<'p> = CheckInput<'p, RaftMonitor, super::metrics::RaftMetrics>;

impl RaftKvInvariant {
    fn first_violation(self, input: RaftCheckInput<'_>) -> Option<&check::Violation> {
        let mut violations = input.monitor.checker.violations().iter();
        match self {
            Self::Agreement => violations.next(),
            Self::Single(invariant) => {
                violations.find(|violation| violation.invariant == invariant)
            }
        }
    }
}

impl Invariant<Process> for RaftKvInvariant {
    fn from_keyword(keyword: &str) -> Option<Self> {
        Some(Self::Single(match keyword {
            "agreement" => return Some(Self::Agreement),
            "election-safety" => check::RaftInvariant::ElectionSafety,
            "one-vote" => check::RaftInvariant::OneVote,
            "leader-append-only" => check::RaftInvariant::LeaderAppendOnly,
            "log-matching" => check::RaftInvariant::LogMatching,
            "leader-completeness" => check::RaftInvariant::LeaderCompleteness,
            "state-machine-safety" => check::RaftInvariant::StateMachineSafety,
            "committed-entries-retained" => check::RaftInvariant::CommitStability,
            "monotonic-term-and-commit" => check::RaftInvariant::Monotonicity,
            "majority-durable" => check::RaftInvariant::Durability,
            "same-digest" => check::RaftInvariant::ReplicaConsistency,
            _ => return None,
        }))
    }

    fn kind(self) -> InvariantKind {
        InvariantKind::Safety
    }

    fn holds(self, input: RaftCheckInput<'_>) -> bool {
        self.first_violation(input).is_none()
    }

    fn coverage(self, input: RaftCheckInput<'_>) -> Coverage {
        let coverage = input.monitor.checker.coverage();
        let reason = match self {
            Self::Agreement => (coverage.commits == 0).then_some("no entry was committed"),
            Self::Single(invariant) => invariant.untested_reason(&coverage),
        };
        // A violation shows that the invariant was exercised, whatever the counters say.
        if self.holds(input) { Coverage::from_gap(reason) } else { Coverage::Exercised }
    }

    fn describe(self, inputs: &[RaftCheckInput<'_>], nodes: &NodeTable) -> String {
        if let Some(first) = inputs.iter().find_map(|input| self.first_violation(*input)) {
            return format!(
                "{}: {}",
                first.invariant.description(),
                resolve_node_ids(&first.message, nodes)
            );
        }
        let coverage = || inputs.iter().map(|input| input.monitor.checker.coverage());
        let leaders: u64 = coverage().map(|coverage| u64::from(coverage.leaders_elected)).sum();
        let commits: u64 = coverage().map(|coverage| coverage.commits).sum();
        let mut summary = format!(
            "{}, {} committed, no invariant violated",
            pluralize(leaders, "election"),
            pluralize(commits, "entry")
        );
        let skipped: u64 = inputs.iter().map(|input| input.monitor.checker.skipped_checks()).sum();
        if skipped > 0 {
            let checks = pluralize(skipped, "check");
            summary = format!("{summary}; {checks} of long-past entries or terms skipped");
        }
        let exempt: u64 = inputs.iter().map(|input| input.monitor.checker.exempt_commits()).sum();
        let covers_durability =
            matches!(self, Self::Agreement | Self::Single(check::RaftInvariant::Durability));
        if exempt == 0 || !covers_durability {
            return summary;
        }
        let unchecked = pluralize(exempt, "commit");
        format!("{summary}; {unchecked} on faulty disks not checked for durability")
    }

    /// Trace sequence numbers of the first violation and of any event that it conflicts with.
    fn evidence(self, inputs: &[RaftCheckInput<'_>]) -> Vec<u32> {
        let Some(violation) = inputs.iter().find_map(|input| self.first_violation(*input)) else {
            return Vec::new();
        };
        violation.conflicting_seq.into_iter().chain([violation.seq]).collect()
    }
}

/// Replaces each `#id` in a message with the node's name.
fn resolve_node_ids(message: &str, nodes: &NodeTable) -> String {
    let mut text = String::with_capacity(message.len());
    let mut rest = message;
    while let Some((before, after)) = rest.split_once('#') {
        text.push_str(before);
        let digits = after.bytes().take_while(u8::is_ascii_digit).count();
        match after[..digits].parse() {
            Ok(number) => text.push_str(&nodes.name(NodeId(number))),
            Err(_) => text.push('#'),
        }
        rest = &after[digits..];
    }
    text.push_str(rest);
    text
}
