//! Tells the new entries of each Raft log from those that were seen before.
//!
//! A new or restarted leader applies old entries again, and the checkers must count each only once.
//! The index alone does not identify an entry, because a disk that lies about fsync can lose the end of
//! the log. For example, n1 applies entries 8 to 10, crashes, and recovers only up to 7. Its next
//! entries reuse those indexes, but have a later term. Any commit among the old ones is lost.

use crate::Process;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::cow_log::CowLog;
use shardlab_raft::host::GroupId;
use shardlab_raft::{Index, Term};
use shardlab_runtime::lab::ClusterView;
use shardlab_sql::txn::TxnId;

/// The share of one shard in a transaction's commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ShardCommit {
    pub(super) txn: TxnId,
    pub(super) shard: usize,
}

#[derive(Clone, Copy, Debug)]
struct Position {
    index: Index,
    /// `None` if the entry had already left the node's log.
    term: Option<Term>,
}

#[derive(Clone, Debug)]
struct GroupLog {
    last: Position,
    /// The entries that committed changes to rows, oldest first.
    commits: CowLog<(Position, ShardCommit)>,
}

/// The entries that the checkers have seen, by group.
#[derive(Clone, Debug, Default)]
pub(super) struct Logs {
    groups: BTreeMap<GroupId, GroupLog>,
}

impl Logs {
    /// Notes that `node` has applied an entry. Returns `None` if the entry was seen before, and
    /// otherwise the commits that have vanished from the log since the previous one.
    pub(super) fn on_applied(
        &mut self,
        node: NodeId,
        group: GroupId,
        index: Index,
        cluster: &ClusterView<'_, Process>,
    ) -> Option<Vec<ShardCommit>> {
        let replica = match cluster.machine(node) {
            Some(Process::Server(server)) => server.replica(group),
            _ => None,
        };
        let term_at = |index: Index| replica.and_then(|replica| replica.node().log().term(index));
        let position = Position { index, term: term_at(index) };
        let Some(log) = self.groups.get_mut(&group) else {
            self.groups.insert(group, GroupLog { last: position, commits: CowLog::default() });
            return Some(Vec::new());
        };
        let is_newer = |term: Option<Term>, seen: Position| {
            term.zip(seen.term).is_some_and(|(new, old)| new > old)
        };
        let has_new_term = is_newer(position.term, log.last);
        if index <= log.last.index && !has_new_term {
            return None;
        }
        log.last = position;
        let is_lost = |seen: Position| {
            has_new_term && (seen.index >= index || is_newer(term_at(seen.index), seen))
        };
        let lost = log.commits.iter_from(0).rev().take_while(|(seen, _)| is_lost(*seen));
        Some(lost.map(|(_, commit)| *commit).collect())
    }

    /// Notes that the latest entry of `group` committed changes to rows.
    pub(super) fn on_commit(&mut self, group: GroupId, commit: ShardCommit) {
        if let Some(log) = self.groups.get_mut(&group) {
            log.commits.push((log.last, commit));
        }
    }

    pub(super) fn last_indexes(&self) -> BTreeMap<GroupId, Index> {
        self.groups.iter().map(|(group, log)| (*group, log.last.index)).collect()
    }
}
