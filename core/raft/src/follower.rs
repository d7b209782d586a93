//! Follower handling of appends and heartbeats (Raft paper §5.3).
//!
//! A `Bug` is a defect planted to test the checkers. `TruncateMatching` truncates the log even
//! without a conflict, and `AckUnsynced` acknowledges entries before they are durable.

use super::bug::{Bug, Bugs};
use super::disk::Write;
use super::entry::{Entry, Payload};
use super::entry_id::{EntryId, Index};
use super::membership::Membership;
use super::message::{Body, RaftEvent};
use super::node::{Node, NodeContext};
use alloc::rc::Rc;
use shardlab_base::{NodeId, Time};

impl<P: Payload> Node<P> {
    /// `prev_acked` means that this follower has already acknowledged `prev` to the leader. A
    /// rejection echoes the flag, which proves to the leader that the follower lost data.
    pub(super) fn on_append(
        &mut self,
        from: NodeId,
        prev: EntryId,
        entries: &Rc<[Entry<P>]>,
        commit: Index,
        prev_acked: bool,
        ctx: &mut NodeContext<'_, P>,
    ) {
        if prev.index < self.commit && self.log.term(prev.index).is_none() {
            // `prev` is already compacted.
            self.acknowledge(from, self.commit, ctx);
            return;
        }
        if !self.log.contains(prev) {
            let hint = self.log.find_conflict_by_term(prev.index, prev.term);
            self.send(from, Body::Rejected { prev: prev.index, hint, prev_acked }, ctx);
            return;
        }
        let upto = Index(prev.index.0 + entries.len() as u64);
        // Skip matching entries: a delayed append must not truncate later ones.
        let mut matching = 0;
        if !self.has_bug(Bug::TruncateMatching) {
            for entry in entries.iter() {
                let index = Index(prev.index.0 + matching as u64 + 1);
                if self.log.term(index) != Some(entry.term) {
                    break;
                }
                matching += 1;
            }
        }
        let after = Index(prev.index.0 + matching as u64);
        let has_new_entries = matching < entries.len();
        // A conflict with a committed entry means that safety is already violated, for example by a
        // disk that lost synced writes. Halt rather than hide it. With planted bugs, continue so
        // that the checker reports the result.
        if has_new_entries && after < self.commit && self.config.bugs == Bugs::default() {
            ctx.trace(RaftEvent::CommitConflict { after });
            ctx.halt();
            return;
        }
        if has_new_entries {
            let new_entries: Rc<[Entry<P>]> =
                if matching == 0 { entries.clone() } else { entries[matching..].into() };
            self.truncate(after, ctx);
            self.append_in_memory(&new_entries);
            ctx.trace(RaftEvent::Appended { after, entries: new_entries.clone() });
            // Commit before queuing the write to keep trace events in order.
            self.commit_to(commit.min(upto), None, ctx);
            let hard_state = self.take_dirty_hard_state();
            let prev = EntryId::new(after, self.log.term(after).unwrap_or(prev.term));
            let write_seq =
                self.queue_write(Write::Append { hard_state, prev, entries: new_entries });
            self.write_state.inflight_appends.push_back((write_seq, self.log.last()));
            if self.has_bug(Bug::AckUnsynced) {
                ctx.send(from, self.message(from, Body::Appended { upto }));
            } else {
                self.acknowledge(from, upto, ctx);
            }
        } else {
            self.commit_to(commit.min(upto), None, ctx);
            self.acknowledge(from, upto, ctx);
        }
    }

    /// Advances the commit index. The log must be known to match the leader's up to `upto`.
    /// `quorum_members` is the membership in which a leader counted a quorum; `None` on followers.
    pub(super) fn commit_to(
        &mut self,
        upto: Index,
        quorum_members: Option<Rc<Membership>>,
        ctx: &mut NodeContext<'_, P>,
    ) {
        let upto = upto.min(self.log.last().index);
        if upto > self.commit {
            self.commit = upto;
            ctx.trace(RaftEvent::Committed { upto, quorum_members });
        }
    }

    /// `commit` includes every entry that was committed by `safe_time`, a time on the leader's
    /// clock; followers use it to bound the staleness of reads. `round` numbers the leader's
    /// heartbeat broadcasts, except that round 0 only announces the commit index and gets no reply.
    pub(super) fn on_heartbeat(
        &mut self,
        from: NodeId,
        commit: EntryId,
        round: u64,
        safe_time: Time,
        ctx: &mut NodeContext<'_, P>,
    ) {
        if commit.index <= self.commit || self.log.contains(commit) {
            self.commit_to(commit.index, None, ctx);
            self.safe_time = self.safe_time.max(Some(safe_time));
        }
        self.reply_to_heartbeat(from, round, ctx);
    }

    /// A node that loses its data takes a new replica id. Heartbeats addressed to its previous id
    /// are answered too, so that the leader learns the new one.
    pub(super) fn reply_to_heartbeat(
        &mut self,
        from: NodeId,
        round: u64,
        ctx: &mut NodeContext<'_, P>,
    ) {
        if round > 0 {
            self.send(from, Body::HeartbeatReply { round }, ctx);
        }
    }
}
