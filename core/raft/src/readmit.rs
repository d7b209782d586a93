//! Detects nodes that lost acknowledged data and readmits them under a new replica id.
//!
//! The node stops using its old id. The leader demotes it to a learner through a membership change
//! committed without it, and promotes it once it has caught up.
//!
//! Invariant: quorums count only replicas that still hold what they acknowledged. If too few
//! remain, the group is unavailable.
//!
//! A node detects a blank or corrupt disk at startup. The leader detects a lying disk when a
//! follower rejects an entry that it acknowledged in this term; the append's `acked` flag
//! distinguishes this from a delayed rejection.
//!
//! Messages can outlive replicas, so each carries both replica ids. Of the leader's messages to its
//! predecessor, a new replica answers only heartbeats. It writes and sends nothing until its id is
//! durable (`node::persistence`).

use super::bug::Bug;
use super::disk::Write;
use super::entry::Payload;
use super::membership::{Change, ReplicaId};
use super::message::{Body, Note};
use super::node::{Node, NodeTurn, Role};
use super::progress::Progress;
use shardlab_base::{NodeId, Rng};

/// A random id other than `previous`.
pub(super) fn another(than: ReplicaId, rng: &mut Rng) -> ReplicaId {
    let drawn = ReplicaId(rng.bits() as u32);
    if drawn == than || drawn == ReplicaId::FIRST { ReplicaId(than.0 ^ 1 << 31) } else { drawn }
}

impl<P: Payload> Node<P> {
    /// Whether the membership lists a different replica id for this node, which excludes it from
    /// quorums.
    #[must_use]
    pub fn is_estranged(&self) -> bool {
        self.members().replica_of(self.id) != self.replica
    }

    pub(super) fn counts(&self, node: NodeId, heard: ReplicaId) -> bool {
        self.members().replica_of(node) == heard || self.makes(Bug::Amnesia)
    }

    pub(super) fn relies_on(&self, node: NodeId, progress: &Progress<P>) -> bool {
        !progress.forgot && self.counts(node, progress.replica)
    }

    /// Filters out replies from superseded replicas. Heartbeat replies always pass, because they
    /// announce new ids.
    pub(super) fn is_from_known(&self, from: NodeId, replica: ReplicaId, body: &Body<P>) -> bool {
        match body {
            Body::Appended { .. } | Body::Rejected { .. } | Body::SnapshotTaken { .. } => {
                let known = self.leading.progress.iter().find(|(node, _)| *node == from);
                known.is_none_or(|(_, progress)| progress.replica == replica)
            }
            Body::Vote { .. } => self.counts(from, replica),
            _ => true,
        }
    }

    /// Resets progress when a new replica id responds. Only rounds started since the last reset
    /// count, so a delayed reply cannot restore an old id.
    pub(super) fn meet_replica(
        &mut self,
        from: NodeId,
        replica: ReplicaId,
        round: u64,
        turn: &mut NodeTurn<'_, P>,
    ) {
        let next = self.log.last().index.next();
        let latest = self.leading.round;
        let Some(progress) = self.progress_of(from) else { return };
        if progress.replica == replica || round <= progress.since_round || round > latest {
            return;
        }
        let matched = progress.matched;
        let told = progress.forgot;
        progress.begin_again(replica, next, latest);
        if !told {
            turn.note(Note::Forgot { node: from, upto: matched });
        }
    }

    pub(super) fn found_out(&mut self, node: NodeId, turn: &mut NodeTurn<'_, P>) {
        let Some(progress) = self.progress_of(node) else { return };
        if progress.forgot {
            return;
        }
        let upto = progress.matched;
        progress.forget();
        turn.note(Note::Forgot { node, upto });
        self.remind(node, turn);
    }

    /// Repeated on every heartbeat reply until the node responds with a new replica id.
    pub(super) fn remind(&mut self, node: NodeId, turn: &mut NodeTurn<'_, P>) {
        if self.progress_of(node).is_some_and(|progress| progress.forgot) {
            self.say(node, Body::Forgotten, turn);
        }
    }

    /// Takes a new replica id, even if delayed messages have restored the lost entries: replies in
    /// between were based on an incomplete log. The id is not announced until durable, so the
    /// leader still knows of the loss if a crash reverts it.
    #[cold]
    pub(super) fn on_forgotten(&mut self, from: NodeId, turn: &mut NodeTurn<'_, P>) {
        let meant = self.leader == Some(from) && self.role == Role::Follower;
        if !meant || self.makes(Bug::Amnesia) {
            return;
        }
        self.replica = another(self.replica, turn.rng);
        self.seal(Write::Rename(self.replica));
        self.disk.vows.push(Note::DiskLost { replica: self.replica, last: self.log.last() });
    }

    /// Unblocks a joint change whose new voter lost its disk after catching up, by substituting its
    /// new replica id. Safe because every joint quorum needs an outgoing majority, which excludes
    /// that node, and the replicas that commit this entry hold the log up to it.
    fn rename_newcomer(&mut self, turn: &mut NodeTurn<'_, P>) {
        let waits = self.members_since() > self.commit && self.commit >= self.leading.start;
        if !waits || self.makes(Bug::Amnesia) {
            return;
        }
        let members = self.members();
        let found = self.leading.progress.iter().find_map(|(node, progress)| {
            let other = progress.replica != members.replica_of(*node) && progress.active;
            other.then(|| members.renamed(*node, progress.replica)).flatten()
        });
        if let Some(next) = found {
            self.append_members(next, turn);
        }
    }

    /// Proposes the next demotion or promotion, one change at a time.
    pub(super) fn tend_returned(&mut self, turn: &mut NodeTurn<'_, P>) {
        self.rename_newcomer(turn);
        if self.may_change().is_err() || self.makes(Bug::Amnesia) {
            return;
        }
        let members = self.members();
        let readmit = self.leading.progress.iter().find_map(|(node, progress)| {
            (progress.replica != members.replica_of(*node))
                .then_some(Change::Readmit(*node, progress.replica))
        });
        let now = turn.now;
        let promote = || {
            let mut back = members.returned.iter().filter(|one| one.voter);
            back.find(|one| self.keeps_up(one.node, now)).map(|one| Change::Voter(one.node))
        };
        if let Some(change) = readmit.or_else(promote) {
            // Fails harmlessly if no voter would remain.
            let _ = self.change(&[change], true, turn);
        }
    }
}
