//! Tells the new entries of each Raft log from those that were seen before.
//!
//! A new or restarted leader applies old entries again, and the checkers must count each only once.
//! The index alone does not identify an entry, because a disk that lies about fsync can lose the
//! end of the log. For example, n1 applies entries 8 to 10, crashes, and recovers only up to 7. Its
//! next entries reuse those indexes, but have a later term, which reveals the loss. If the disk has
//! lost the term too, the new entries reuse that as well. The loss then shows as a leader whose log
//! lacks entries of its own term.
//!
//! The lost entries may have held commits, or write intents of a transaction that is still open. A
//! lost intent is hard to notice: the shard commits what is left of the transaction without an
//! error, and its final state matches that commit. This module therefore also tracks the writes of
//! open transactions. A transaction must not commit after losing a write, unless it has repeated
//! that write or rolled it back. A staged schema change counts as a write. It is tracked beyond its
//! commit, because that commit changes no row whose loss could be noticed later.
//!
//! Tracking the writes also shows when a shard executes a write of a part, such as a consumer,
//! twice. The part's own checker cannot tell that from the committed rows.

use super::Check;
use super::commits::CommitChecker;
use crate::Process;
use crate::parts::PartId;
use crate::system::message::ShardCall;
use crate::system::server::SqlServer;
use crate::system::service::{AppliedCall, LogCommand, SqlService};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::cow_log::CowLog;
use shardlab_base::{NodeId, Time};
use shardlab_raft::host::GroupId;
use shardlab_raft::{EntryData, Index, IndexedEntry, Term};
use shardlab_runtime::lab::ClusterView;
use shardlab_sharding::app::ShardCommand;
use shardlab_sql::shard::{AppliedCommand, ShardRequest, ShardResponse, ShardStore};
use shardlab_sql::txn::TxnId;

/// The share of one shard in a transaction's commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ShardCommit {
    pub(super) txn: TxnId,
    pub(super) shard: usize,
}

/// The identity of a log entry.
#[derive(Clone, Copy, Debug)]
struct Position {
    index: Index,
    /// `None` if the entry had already left the node's log.
    term: Option<Term>,
}

/// What the checkers have seen of one group's log.
#[derive(Clone, Debug)]
struct GroupLog {
    last: Position,
    /// The entries that committed changes to rows, oldest first.
    commits: CowLog<CommitEntry>,
}

#[derive(Clone, Copy, Debug)]
struct CommitEntry {
    position: Position,
    commit: ShardCommit,
}

/// An entry that left write intents on a shard.
#[derive(Clone, Copy, Debug)]
struct Write {
    /// The sequence number within the transaction.
    seq: u32,
    group: GroupId,
    position: Position,
    is_schema_change: bool,
    is_lost: bool,
}

/// Whether an entry that a replica has applied is news to the checkers.
pub(super) enum AppliedEntry {
    AlreadySeen,
    New {
        /// The commits that have vanished from the log since the previous entry.
        lost_commits: Vec<ShardCommit>,
    },
}

/// The entries that the checkers have seen, by group.
#[derive(Clone, Debug, Default)]
pub(super) struct Logs {
    groups: BTreeMap<GroupId, GroupLog>,
    /// The writes of open transactions, and all that are lost, by the commit that must include
    /// them.
    writes: BTreeMap<ShardCommit, Vec<Write>>,
    /// The transactions of parts in which a shard has executed a write twice.
    repetitions: BTreeMap<TxnId, PartId>,
}

impl Logs {
    /// Notes that `node` has applied an entry.
    pub(super) fn on_applied(
        &mut self,
        node: NodeId,
        group: GroupId,
        index: Index,
        cluster: &ClusterView<'_, Process>,
    ) -> AppliedEntry {
        let replica = match cluster.machine(node) {
            Some(Process::Server(server)) => server.replica(group),
            _ => None,
        };
        let term_at = |index: Index| replica.and_then(|replica| replica.node().log().term(index));
        let position = Position { index, term: term_at(index) };
        let Some(log) = self.groups.get_mut(&group) else {
            self.groups.insert(group, GroupLog { last: position, commits: CowLog::default() });
            return AppliedEntry::New { lost_commits: Vec::new() };
        };
        // A leader never truncates its own log, so a shorter one means that it has lost its disk's
        // latest writes and then won the same term again.
        let has_reused_term = replica.is_some_and(|replica| {
            let raft = replica.node();
            raft.leader() == Some(node)
                && log.last.term == Some(raft.term())
                && raft.log().last().index < log.last.index
        });
        // An index that was seen before is new only if a later leader has written it again.
        let has_new_leader = has_reused_term || is_newer(position.term, log.last);
        if index <= log.last.index && !has_new_leader {
            return AppliedEntry::AlreadySeen;
        }
        log.last = position;
        // An earlier entry is lost if the new one is not after it, or if it has been overwritten.
        let is_lost = |seen: Position| {
            has_new_leader && (seen.index >= index || is_newer(term_at(seen.index), seen))
        };
        if has_new_leader {
            for write in self.writes.values_mut().flatten().filter(|write| write.group == group) {
                write.is_lost |= is_lost(write.position);
            }
        }
        let lost = log.commits.iter_from(0).rev().take_while(|entry| is_lost(entry.position));
        AppliedEntry::New { lost_commits: lost.map(|entry| entry.commit).collect() }
    }

    /// Notes the commit or the write in the latest entry of `group`. The caller must just have
    /// passed that entry to `on_applied`, which records its position.
    pub(super) fn on_call(&mut self, group: GroupId, applied: &AppliedCall) {
        let Some(log) = self.groups.get_mut(&group) else { return };
        let AppliedCall { call, effects, .. } = applied;
        let context = &call.context;
        let commit = ShardCommit { txn: context.txn.id, shard: call.shard.index() };
        if !effects.changes.is_empty() {
            log.commits.push(CommitEntry { position: log.last, commit });
        }
        let mut writes = self.writes.remove(&commit).unwrap_or_default();
        // A write that the shard still has, and now executes again, takes effect twice.
        if leaves_intents(applied)
            && writes.iter().any(|write| write.seq == context.seq && !write.is_lost)
            && let Some(part) = PartId::of_session(&context.txn.client)
        {
            self.repetitions.insert(commit.txn, part);
        }
        let is_schema_change = matches!(call.request, ShardRequest::StageSchema(_));
        let is_write = is_schema_change || call.request.is_write();
        // Forget the writes that have been repeated after a loss, rolled back or safely ended.
        writes.retain(|write| {
            let is_repeated = write.is_lost && is_write && write.seq == context.seq;
            let is_needed = write.is_lost || write.is_schema_change || effects.ended.is_none();
            is_needed && !is_repeated && !context.rolled_back.contains(write.seq)
        });
        // A retransmission must not stand in for the first entry, which may outlive it.
        let is_staged =
            writes.iter().any(|write| write.is_schema_change && write.seq == context.seq);
        if (is_schema_change && !is_staged) || leaves_intents(applied) {
            let (seq, position) = (context.seq, log.last);
            writes.push(Write { seq, group, position, is_schema_change, is_lost: false });
        }
        if !writes.is_empty() {
            self.writes.insert(commit, writes);
        }
    }

    /// Notes the writes of `txn` that a shard has acknowledged before applying them, as it does
    /// with the planted bug `shard-ack-before-sync`. Such a write could otherwise be lost unseen.
    pub(super) fn on_acknowledged(&mut self, txn: TxnId, cluster: &ClusterView<'_, Process>) {
        for node in cluster.nodes() {
            let Some(Process::Server(server)) = cluster.machine(node) else { continue };
            self.note_unapplied_writes(txn, server);
        }
    }

    /// Searches the unapplied log entries of one server for writes of `txn`. A copy of the shard
    /// tells whether a write affects any row.
    fn note_unapplied_writes(&mut self, txn: TxnId, server: &SqlServer) {
        for (group, replica) in server.replicas() {
            let (log, applied) = (replica.node().log(), replica.node().applied_index());
            // A replica that lags would offer entries that the checkers have already seen.
            if self.groups.get(&group).is_none_or(|seen| applied < seen.last.index) {
                continue;
            }
            for IndexedEntry { index, entry } in log.iter_from(Index(applied.0 + 1)) {
                let EntryData::Command(command) = &entry.data else { continue };
                let Some(call) = shard_call(command) else { continue };
                let store = replica.state().store.served_shard(call.shard);
                if call.context.txn.id == txn
                    && store.is_some_and(|store| would_leave_intents(store, &call))
                {
                    let commit = ShardCommit { txn, shard: call.shard.index() };
                    self.writes.entry(commit).or_default().push(Write {
                        seq: call.context.seq,
                        group,
                        position: Position { index, term: log.term(index) },
                        is_schema_change: false,
                        is_lost: false,
                    });
                }
            }
        }
    }

    /// Forgets the commits from before `cutoff`, except the last of each group, and the
    /// transactions that are over, except the first violation.
    pub(super) fn expire(
        &mut self,
        cutoff: Time,
        is_over: &impl Fn(TxnId) -> bool,
        commits: &CommitChecker,
    ) {
        for log in self.groups.values_mut() {
            let entries = log.commits.iter_from(0);
            let old = entries
                .take_while(|entry| !commits.is_reported_since(entry.commit.txn, cutoff))
                .count();
            log.commits.drop_front(old.min(log.commits.len().saturating_sub(1)));
        }
        let has_committed = |txn| commits.commit_timestamp(txn).is_some();
        let mut has_violation = false;
        self.writes.retain(|commit, writes| {
            let is_first_violation = !has_violation
                && has_committed(commit.txn)
                && writes.iter().any(|write| write.is_lost);
            has_violation |= is_first_violation;
            is_first_violation || !is_over(commit.txn)
        });
        // One committed repetition of each part decides its verdict.
        let mut parts = BTreeSet::new();
        self.repetitions
            .retain(|txn, part| !is_over(*txn) || (has_committed(*txn) && parts.insert(*part)));
    }

    /// The transactions whose records must outlive their usual retention.
    pub(super) fn needed_txns(&self) -> impl Iterator<Item = TxnId> {
        let last_commits = self.groups.values().filter_map(|log| log.commits.last());
        let commits = last_commits.map(|entry| &entry.commit).chain(self.writes.keys());
        commits.map(|commit| commit.txn).chain(self.repetitions.keys().copied())
    }

    /// Checks that no transaction has committed without one of its writes.
    pub(super) fn check_writes(&self, commits: &CommitChecker) -> Check {
        for (ShardCommit { txn, shard }, writes) in &self.writes {
            if writes.iter().any(|write| write.is_lost) && commits.commit_timestamp(*txn).is_some()
            {
                return Err(format!(
                    "transaction {txn} committed without a write that s{shard} lost"
                ));
            }
        }
        Ok(())
    }

    /// The parts that have committed a write which a shard executed twice.
    pub(super) fn parts_with_repeated_writes(&self, commits: &CommitChecker) -> BTreeSet<PartId> {
        let committed =
            self.repetitions.iter().filter(|(txn, _)| commits.commit_timestamp(**txn).is_some());
        committed.map(|(_, part)| *part).collect()
    }

    /// Whether the shard of `call` has already staged this round of its schema change.
    pub(super) fn has_staged_schema(&self, call: &ShardCall) -> bool {
        let commit = ShardCommit { txn: call.context.txn.id, shard: call.shard.index() };
        let mut writes = self.writes.get(&commit).into_iter().flatten();
        writes
            .any(|write| write.is_schema_change && write.seq == call.context.seq && !write.is_lost)
    }

    /// The calls in the running replicas' logs that no replica has applied yet.
    pub(super) fn unapplied_calls(&self, cluster: &ClusterView<'_, Process>) -> Vec<Rc<ShardCall>> {
        let mut calls = Vec::new();
        for node in cluster.nodes() {
            let Some(Process::Server(server)) = cluster.machine(node) else { continue };
            for (group, replica) in server.replicas() {
                let Some(seen) = self.groups.get(&group) else { continue };
                for IndexedEntry { entry, .. } in
                    replica.node().log().iter_from(Index(seen.last.index.0 + 1))
                {
                    if let EntryData::Command(command) = &entry.data {
                        calls.extend(shard_call(command));
                    }
                }
            }
        }
        calls
    }

    /// The index of the latest entry that has been seen in each group.
    pub(super) fn last_indexes(&self) -> BTreeMap<GroupId, Index> {
        self.groups.iter().map(|(group, log)| (*group, log.last.index)).collect()
    }
}

/// Whether `term` is later than that of the entry `seen`. False if either term is unknown.
fn is_newer(term: Option<Term>, seen: Position) -> bool {
    term.zip(seen.term).is_some_and(|(new, old)| new > old)
}

pub(super) fn shard_call(command: &ShardCommand<SqlService>) -> Option<Rc<ShardCall>> {
    match command {
        ShardCommand::Service(LogCommand::Shard { call, .. }) => Some(Rc::clone(call)),
        _ => None,
    }
}

fn would_leave_intents(store: &ShardStore, call: &Rc<ShardCall>) -> bool {
    if !call.request.is_write() || store.must_wait(&call.context, &call.request) {
        return false;
    }
    let AppliedCommand { response, effects } = store.clone().apply(&call.context, &call.request);
    leaves_intents(&AppliedCall { call: Rc::clone(call), response, effects })
}

/// Whether the call wrote rows that are still uncommitted. This is false for a retransmission,
/// which the shard answers without processing any row.
fn leaves_intents(applied: &AppliedCall) -> bool {
    let AppliedCall { call, response, effects } = applied;
    let ShardResponse::Receipt(receipt) = response else { return false };
    let has_rows = receipt.modified_rows > 0 || matches!(call.request, ShardRequest::Write { .. });
    has_rows && effects.rows_processed > 0 && effects.ended.is_none()
}
