//! Log replication on the follower (paper §5.3). See the [crate's terms](crate#terms).
//!
//! A follower's log may lack entries, or hold uncommitted ones from a deposed leader. Every append
//! therefore names `prev`, the entry before its own. If the follower has that entry, the two logs
//! are equal up to it. The follower then replaces whatever conflicts with the new entries, and
//! acknowledges them once they are durable. Otherwise it rejects the append, and the leader retries
//! from an earlier point.
//!
//! For example, a follower with `1@1 2@1 3@1` receives `3@2 4@2` after `2@1`. It discards `3@1` and
//! appends both entries. If the same message arrives again later, all its entries match and nothing
//! is discarded, which matters because the log may have grown since.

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
    /// Handles an append. `commit` is the leader's commit index. `prev_acked` means that this
    /// follower has already acknowledged `prev` to the leader. A rejection echoes the flag, which
    /// proves to the leader that the follower lost data.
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
            // `prev` has been compacted, so it cannot be checked. Committed entries always match,
            // though, so the leader can continue after the commit index.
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
        let matching = if self.has_bug(Bug::TruncateMatching) {
            0
        } else {
            self.count_matching(prev.index, entries)
        };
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
            self.commit_to(commit.min(upto), /* quorum_members */ None, ctx);
            let hard_state = self.take_dirty_hard_state();
            let prev = EntryId::new(after, self.log.term(after).unwrap_or(prev.term));
            let write_seq =
                self.queue_write(Write::Append { hard_state, prev, entries: new_entries });
            self.write_state.track_append(write_seq, self.log.last());
            if self.has_bug(Bug::AckUnsynced) {
                // The planted bug bypasses the wait for the write.
                ctx.send(from, self.message(from, Body::Appended { upto }));
            } else {
                self.acknowledge(from, upto, ctx);
            }
        } else {
            self.commit_to(commit.min(upto), /* quorum_members */ None, ctx);
            self.acknowledge(from, upto, ctx);
        }
    }

    /// How many of the leading `entries`, which follow index `prev`, the log already has.
    fn count_matching(&self, prev: Index, entries: &[Entry<P>]) -> usize {
        let indexed = (prev.0 + 1..).map(Index).zip(entries);
        indexed.take_while(|(index, entry)| self.log.term(*index) == Some(entry.term)).count()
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

    /// Adopts the leader's commit index and safe time, provided that this log has the entry
    /// `commit`.
    pub(super) fn on_heartbeat(
        &mut self,
        from: NodeId,
        commit: EntryId,
        round: u64,
        safe_time: Time,
        ctx: &mut NodeContext<'_, P>,
    ) {
        if commit.index <= self.commit || self.log.contains(commit) {
            self.commit_to(commit.index, /* quorum_members */ None, ctx);
            self.safe_time = self.safe_time.max(Some(safe_time));
        }
        self.reply_to_heartbeat(from, round, ctx);
    }

    /// Answers any round but 0. The reply carries this node's replica id, from which the leader
    /// learns of a new one.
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
