//! Tells pruning which snapshots and transactions the result checker still needs.
//!
//! A *replay* is a list of a client's statements that the checker repeats on the reference
//! database. It may have to wait, and its snapshot must survive until then. For example, if Ann's
//! COMMIT times out, her replay waits for a shard to reveal the outcome. Should none ever do so,
//! `expire` ends the wait, because an endless run has no final check that would.
//! `invariants::pruning` explains the method as a whole.

use super::{CommitChecker, ResultChecker};
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use shardlab_base::{Duration, Time};
use shardlab_sql::txn::{Timestamp, TxnId};

/// For this long, a query is checked again if a commit arrives below its snapshot.
const QUERY_RETENTION: Duration = Duration::seconds(10);

impl ResultChecker {
    /// Drops the queries that are too old to be checked again.
    pub(crate) fn prune_queries(&mut self, now: Time) {
        Rc::make_mut(&mut self.correct_queries).retain(|_, replay| {
            let is_old = replay.is_older_than(now - QUERY_RETENTION);
            if is_old {
                self.pruned_snapshot = self.pruned_snapshot.max(Some(replay.snapshot));
            }
            !is_old
        });
    }

    /// The earliest start since `cutoff` of a statement that is running or may be checked again.
    pub(crate) fn oldest_start(&self, cutoff: Time) -> Option<Time> {
        let running = self.sessions.values().filter(|session| session.running.is_some());
        let queries = self.correct_queries.values().map(|replay| replay.steps[0].started_at);
        let starts = running.filter_map(|session| session.started_at).chain(queries);
        starts.filter(|start| *start >= cutoff).min()
    }

    /// The snapshots at which a replay may still run.
    pub(crate) fn needed_snapshots(&self) -> BTreeSet<Timestamp> {
        let writers = self.sessions.values().filter(|session| session.writer.is_some());
        let open = writers.map(|session| &session.replay).chain(self.undecided.values());
        let ended = self.waiting.iter().chain(self.correct_queries.values());
        let mut snapshots: BTreeSet<_> = open.map(|replay| replay.snapshot).collect();
        snapshots.extend(ended.map(|replay| replay.snapshot));
        snapshots.extend(self.sessions.values().filter_map(|session| session.snapshot));
        snapshots
    }

    /// The transactions whose outcomes and changes a replay may still need.
    pub(crate) fn needed_txns(&self) -> BTreeSet<TxnId> {
        let open = self.sessions.values().filter_map(|session| session.writer);
        let committed =
            self.waiting.iter().filter_map(|replay| replay.commit).map(|commit| commit.txn);
        open.chain(committed).chain(self.undecided.keys().copied()).collect()
    }

    /// Old acknowledgements are about to expire, so each open transaction saves the latest commit
    /// that its snapshot must include.
    pub(crate) fn save_required_snapshots(&mut self, commits: &CommitChecker) {
        for session in self.sessions.values_mut() {
            if let Some(began_at) = session.began_at {
                session.required_snapshot =
                    session.required_snapshot.max(commits.acknowledged_by(began_at));
            }
        }
    }

    pub(crate) fn has_replay_before(&self, cutoff: Time) -> bool {
        let mut replays = self.waiting.iter().map(Rc::as_ref).chain(self.undecided.values());
        replays.any(|replay| replay.is_older_than(cutoff))
    }

    /// Stops waiting for the replays from before `cutoff`, and checks them against `commits`, in
    /// which the commits in flight are complete. A replay whose transaction may still commit goes
    /// on waiting.
    pub(crate) fn expire(
        &mut self,
        cutoff: Time,
        is_over: &impl Fn(TxnId) -> bool,
        commits: &CommitChecker,
    ) {
        self.undecided.retain(|txn, replay| {
            let is_abandoned = replay.is_older_than(cutoff) && is_over(*txn);
            if is_abandoned {
                self.waiting.push_back(Rc::new(core::mem::take(replay)));
            }
            !is_abandoned
        });
        while let Some(replay) = self.waiting.pop_front_if(|replay| replay.is_older_than(cutoff)) {
            self.check(&replay, commits);
        }
    }
}
