//! Timestamps of commits: from an oracle, or from clocks that are off by at most a known bound.
//!
//! Without an oracle every vote carries a timestamp above all that its shard has seen, reads included, and the commit takes the
//! highest. So no commit slips under a read, whatever the clocks show. The bound matters for something else: that a read sees what
//! was committed before it began. With hybrid clocks the reader pays for that (`auditors.rs`), with a commit wait the writer.
//!
//! Spanner waits while it logs the decision. Here the wait comes first, so whoever recovers a commit need not wait again.

use super::bugs::Bug;
use super::message::{End, Message, Timer, Txn};
use super::node::{Node, Out};
use super::open::Phase;
use super::spec::Protocol;
use shardlab_base::{NodeId, Span, Time};

/// Where timestamps come from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Clock {
    /// One node gives them out, if any are needed.
    #[default]
    Oracle,
    /// Hybrid logical clocks, each off by at most so much; a read that meets an uncertain commit starts again.
    Hybrid(Span),
    /// The same clocks; a commit waits until its timestamp has surely passed.
    CommitWait(Span),
}

/// The last three digits of a timestamp are its logical part.
const TICKS: u64 = 1_000;

/// The first timestamp of a microsecond. There is always room above it.
pub(super) fn stamp_at(wall: Time) -> u64 {
    wall.0.min(u64::MAX / TICKS / 2) * TICKS + 1
}

impl Node {
    /// What its hybrid clock shows.
    pub(super) fn hybrid_now(&self, wall: Time) -> u64 {
        stamp_at(wall).max(self.stamp.max(self.books.stamps) + 1)
    }

    /// The timestamp that is logged with a promise: there is one only where no coordinator logs that of the commit.
    pub(super) fn promise_stamp(&self, wall: Time) -> u64 {
        match (self.setting.protocol, self.setting.clock) {
            (Protocol::Parallel, Clock::Hybrid(_)) if self.has(Bug::WallStamps) => stamp_at(wall),
            (Protocol::Parallel, Clock::Hybrid(_)) => self.hybrid_now(wall),
            _ => 0,
        }
    }

    /// Votes, with a timestamp if clocks give them.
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

    /// All have said yes: the commit needs its timestamp.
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

    /// Commits, once the commit wait is over if there is one.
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
            // Some clock is far off, and the locks must not be held for that long.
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
