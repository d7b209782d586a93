//! Commit timestamps: a timestamp oracle, hybrid logical clocks (Kulkarni et al., 2014) or
//! Spanner's commit wait (Corbett et al., 2012).
//!
//! Without an oracle, each vote carries a timestamp above every read and write its shard has seen,
//! and the commit takes the maximum. Invariant: no transfer commits below a served read, whatever
//! the skew. The clock bound is needed only for recency, that is, for a read to see all commits
//! that completed before it began. Hybrid clocks charge readers for that (`auditors.rs`); commit
//! wait charges writers.
//!
//! Spanner overlaps the wait with logging the decision. Here the wait comes first, so recovery need
//! not repeat it.

use super::bugs::Bug;
use super::message::{End, Message, Timer, Txn};
use super::node::{Node, Out};
use super::open::Phase;
use super::spec::Protocol;
use shardlab_base::{NodeId, Span, Time};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Clock {
    /// A central oracle, if the protocol needs timestamps at all.
    #[default]
    Oracle,
    /// Hybrid logical clocks with this maximum error. Reads restart on uncertain commits.
    Hybrid(Span),
    /// Clocks with this maximum error. A commit waits until its timestamp is certainly in the past.
    CommitWait(Span),
}

/// Timestamps per microsecond: the last three decimal digits are the logical counter.
const TICKS: u64 = 1_000;

/// The first timestamp of a microsecond, clamped so that increments cannot overflow.
pub(super) fn stamp_at(wall: Time) -> u64 {
    wall.0.min(u64::MAX / TICKS / 2) * TICKS + 1
}

impl Node {
    pub(super) fn hybrid_now(&self, wall: Time) -> u64 {
        stamp_at(wall).max(self.stamp.max(self.books.stamps) + 1)
    }

    /// The timestamp for the prepare record. Nonzero only for parallel commits, where no
    /// coordinator logs one.
    pub(super) fn promise_stamp(&self, wall: Time) -> u64 {
        match (self.setting.protocol, self.setting.clock) {
            (Protocol::Parallel, Clock::Hybrid(_)) if self.has(Bug::WallStamps) => stamp_at(wall),
            (Protocol::Parallel, Clock::Hybrid(_)) => self.hybrid_now(wall),
            _ => 0,
        }
    }

    pub(super) fn send_vote(&mut self, to: NodeId, txn: Txn, end: End, turn: Out<'_, '_>) {
        let stamp = (self.setting.clock != Clock::Oracle).then(|| match self.setting.protocol {
            Protocol::Parallel => self.books.logged_stamp(txn),
            _ => self.hybrid_now(turn.wall),
        });
        let vote = match (self.books.given(txn), stamp) {
            (Some(balance), _) => Message::Leaves(txn, balance, stamp.unwrap_or(0)),
            (None, None) => Message::Vote(txn, end),
            (None, Some(stamp)) => Message::VoteAt(txn, end, stamp),
        };
        self.send(to, vote, turn);
    }

    /// Called once all participants have voted yes.
    pub(super) fn stamp_commit(&mut self, txn: Txn, turn: Out<'_, '_>) {
        let latest = match self.setting.clock {
            Clock::Oracle if self.setting.oracle.is_none() => return self.commit(txn, 0, turn),
            Clock::Oracle => return self.ask_stamp(txn, Phase::Stamping, turn),
            Clock::Hybrid(_) => turn.wall,
            Clock::CommitWait(bound) => turn.wall + bound,
        };
        self.stamp = self.hybrid_now(latest);
        let stamp = if self.has(Bug::WallStamps) { stamp_at(latest) } else { self.stamp };
        if let Some(open) = self.open.get_mut(&txn) {
            open.phase = Phase::Waiting(stamp);
        }
        self.wait_out(txn, stamp, turn);
    }

    pub(super) fn wait_out(&mut self, txn: Txn, stamp: u64, turn: Out<'_, '_>) {
        let rest = match self.setting.clock {
            Clock::CommitWait(bound) if !self.has(Bug::NoCommitWait) => {
                (Time(stamp / TICKS + 1) + bound).since(turn.wall)
            }
            _ => Span::ZERO,
        };
        if rest == Span::ZERO {
            self.commit_at(txn, stamp, turn);
        } else if rest > self.setting.timeout {
            // A clock is far ahead. Abort rather than hold locks that long.
            self.give_up(txn, End::Ahead, turn);
        } else {
            turn.arm(Timer::Waited(txn), rest);
        }
    }

    pub(super) fn commit_at(&mut self, txn: Txn, stamp: u64, turn: Out<'_, '_>) {
        match self.setting.protocol {
            Protocol::Percolator => self.commit_stamped(txn, stamp, turn),
            _ => self.commit(txn, stamp, turn),
        }
    }
}
