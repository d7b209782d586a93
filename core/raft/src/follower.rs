//! Follower handling of appends and heartbeats (paper §5.3).

use super::bug::{Bug, Bugs};
use super::disk::Write;
use super::entry::{Entry, Payload};
use super::entry_id::{EntryId, Index};
use super::membership::Membership;
use super::message::{Body, Note};
use super::node::{Node, NodeTurn};
use alloc::rc::Rc;
use shardlab_base::{NodeId, Time};

impl<P: Payload> Node<P> {
    pub(super) fn on_append(
        &mut self,
        from: NodeId,
        prev: EntryId,
        entries: &Rc<[Entry<P>]>,
        commit: Index,
        acked: bool,
        turn: &mut NodeTurn<'_, P>,
    ) {
        if prev.index < self.commit && self.log.term(prev.index).is_none() {
            // `prev` is already compacted.
            self.acknowledge(from, self.commit, turn);
            return;
        }
        if !self.log.holds(prev) {
            let hint = self.log.last_not_after(prev.index, prev.term);
            self.say(from, Body::Rejected { prev: prev.index, hint, acked }, turn);
            return;
        }
        let upto = Index(prev.index.0 + entries.len() as u64);
        // Skip matching entries: a delayed append must not truncate later ones.
        let mut known = 0;
        if !self.makes(Bug::TruncateMatching) {
            for entry in entries.iter() {
                let index = Index(prev.index.0 + known as u64 + 1);
                if self.log.term(index) != Some(entry.term) {
                    break;
                }
                known += 1;
            }
        }
        let after = Index(prev.index.0 + known as u64);
        let fresh = known < entries.len();
        // A conflict with a committed entry means that safety is already violated, for example by a
        // lying disk. Halt rather than hide it. With planted bugs, continue so that the checker
        // reports the result.
        if fresh && after < self.commit && self.config.bugs == Bugs::default() {
            turn.note(Note::AtOdds { after });
            turn.halt();
            return;
        }
        if fresh {
            let fresh: Rc<[Entry<P>]> =
                if known == 0 { entries.clone() } else { entries[known..].into() };
            self.truncate(after, turn);
            self.take_entries(&fresh);
            turn.note(Note::Appended { after, entries: fresh.clone() });
            // Commit before queuing the write to keep trace events in order.
            self.commit_to(commit.min(upto), None, turn);
            let hard = self.hard_if_dirty();
            let prev = EntryId::new(after, self.log.term(after).unwrap_or(prev.term));
            let number = self.save(Write::Append { hard, prev, entries: fresh });
            self.disk.appends.push_back((number, self.log.last()));
            if self.makes(Bug::AckUnsynced) {
                turn.send(from, self.message(from, Body::Appended { upto }));
            } else {
                self.acknowledge(from, upto, turn);
            }
        } else {
            self.commit_to(commit.min(upto), None, turn);
            self.acknowledge(from, upto, turn);
        }
    }

    /// Advances the commit index. The log must be known to match the leader's up to `upto`.
    pub(super) fn commit_to(
        &mut self,
        upto: Index,
        counted: Option<Rc<Membership>>,
        turn: &mut NodeTurn<'_, P>,
    ) {
        let upto = upto.min(self.log.last().index);
        if upto > self.commit {
            self.commit = upto;
            turn.note(Note::Committed { upto, counted });
        }
    }

    pub(super) fn on_heartbeat(
        &mut self,
        from: NodeId,
        commit: EntryId,
        round: u64,
        stamp: Time,
        turn: &mut NodeTurn<'_, P>,
    ) {
        if commit.index <= self.commit || self.log.holds(commit) {
            self.commit_to(commit.index, None, turn);
            self.fresh = self.fresh.max(Some(stamp));
        }
        self.answer_beat(from, round, turn);
    }

    /// Also called for heartbeats addressed to a previous replica id, so that the leader learns the
    /// new one.
    pub(super) fn answer_beat(&mut self, from: NodeId, round: u64, turn: &mut NodeTurn<'_, P>) {
        if round > 0 {
            self.say(from, Body::HeartbeatReply { round }, turn);
        }
    }
}
