//! Commit timestamps, which come from a timestamp oracle, from hybrid logical clocks (Kulkarni et
//! al., 2014) or from clocks with Spanner's commit wait (Corbett et al., 2012).
//!
//! A snapshot read sees the commits up to its timestamp, so no transfer may later commit below a
//! read that has been served. An oracle ensures this by issuing all timestamps in order. Without
//! one, each vote carries a timestamp above every read and write that its shard has seen, and the
//! coordinator commits above all the votes. For example, if n1 has served a read at 105, it votes
//! with at least 106. The transfer then commits above 105, even if the coordinator's clock shows
//! 100.
//!
//! That holds whatever the clock skew. A bound on the skew is needed only so that a read sees all
//! commits that completed before it began. To ensure that, hybrid clocks restart reads (see
//! `auditors.rs`), whereas commit wait delays each commit until its timestamp has passed on every
//! clock. Spanner overlaps the wait with logging the decision. Here the wait comes first, so
//! recovery need not repeat it.
//!
//! A node tracks two timestamps. `last_timestamp`, in memory, is the highest that it has issued or
//! received in a vote, which is how the votes reach `assign_commit_timestamp`.
//! `state.max_timestamp` survives a crash, and is an upper bound on the timestamps of the reads and
//! commits on this shard.

use super::bugs::Bug;
use super::coordinator::CoordinatorPhase;
use super::message::{AttemptId, Message, Timer, TransferOutcome};
use super::node::{BankNode, Ctx};
use super::protocol::Protocol;
use shardlab_base::{Duration, NodeId, Time};

/// Where the timestamps of commits and snapshot reads come from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TimestampSource {
    /// A central oracle, if the protocol needs timestamps at all.
    #[default]
    Oracle,
    /// Hybrid logical clocks with this maximum error. Reads restart on uncertain commits.
    Hybrid(Duration),
    /// Clocks with this maximum error. A commit waits until its timestamp is certainly in the past.
    CommitWait(Duration),
}

/// Takes the place of a timestamp where a protocol uses none. Every real timestamp is greater.
pub(crate) const NO_TIMESTAMP: u64 = 0;

/// Timestamps per microsecond: the last three decimal digits are the logical counter.
pub(crate) const TIMESTAMPS_PER_MICROSECOND: u64 = 1_000;

/// The first timestamp of a microsecond, clamped so that increments cannot overflow. The logical
/// counter starts at 1, because 0 is `NO_TIMESTAMP`.
pub(crate) fn timestamp_at(wall: Time) -> u64 {
    wall.0.min(u64::MAX / TIMESTAMPS_PER_MICROSECOND / 2) * TIMESTAMPS_PER_MICROSECOND + 1
}

impl BankNode {
    /// The wall clock's timestamp, raised if necessary above every timestamp known to this node.
    pub(crate) fn hybrid_now(&self, wall: Time) -> u64 {
        timestamp_at(wall).max(self.last_timestamp.max(self.state.max_timestamp) + 1)
    }

    /// The timestamp for the prepare record. Nonzero only for parallel commits, where no
    /// coordinator logs one.
    pub(crate) fn prepare_timestamp(&self, wall: Time) -> u64 {
        match (self.settings.protocol, self.settings.clock) {
            (Protocol::Parallel, TimestampSource::Hybrid(_))
                if self.has_bug(Bug::WallClockTimestamps) =>
            {
                timestamp_at(wall)
            }
            (Protocol::Parallel, TimestampSource::Hybrid(_)) => self.hybrid_now(wall),
            _ => NO_TIMESTAMP,
        }
    }

    /// Sends a vote, with a lower bound on the commit timestamp if timestamps come from clocks.
    pub(crate) fn send_vote(
        &mut self,
        to: NodeId,
        txn: AttemptId,
        outcome: TransferOutcome,
        ctx: Ctx<'_, '_>,
    ) {
        if self.settings.clock == TimestampSource::Oracle {
            return self.send(to, Message::Vote(txn, outcome), ctx);
        }
        let min_commit_ts = match self.settings.protocol {
            // Every recovering node must derive the same commit timestamp from the votes.
            Protocol::Parallel => self.state.logged_timestamp(txn),
            _ => self.hybrid_now(ctx.wall),
        };
        self.send(to, Message::TimestampedVote { txn, outcome, min_commit_ts }, ctx);
    }

    /// Chooses the commit timestamp and proceeds to commit, once all participants have voted yes.
    pub(crate) fn assign_commit_timestamp(&mut self, txn: AttemptId, ctx: Ctx<'_, '_>) {
        let latest_wall_time = match self.settings.clock {
            TimestampSource::Oracle if self.settings.oracle.is_none() => {
                // The protocol uses no timestamps.
                return self.commit(txn, NO_TIMESTAMP, ctx);
            }
            TimestampSource::Oracle => {
                return self.request_timestamp(txn, CoordinatorPhase::AwaitingCommitTs, ctx);
            }
            TimestampSource::Hybrid(_) => ctx.wall,
            TimestampSource::CommitWait(max_offset) => ctx.wall + max_offset,
        };
        self.last_timestamp = self.hybrid_now(latest_wall_time);
        let timestamp = if self.has_bug(Bug::WallClockTimestamps) {
            timestamp_at(latest_wall_time)
        } else {
            self.last_timestamp
        };
        if let Some(active) = self.active_transfers.get_mut(&txn) {
            active.phase = CoordinatorPhase::CommitWait(timestamp);
        }
        self.commit_after_wait(txn, timestamp, ctx);
    }

    /// Commits if no commit wait remains, and otherwise sets a timer for the rest of it.
    pub(crate) fn commit_after_wait(&mut self, txn: AttemptId, timestamp: u64, ctx: Ctx<'_, '_>) {
        let remaining = match self.settings.clock {
            TimestampSource::CommitWait(max_offset) if !self.has_bug(Bug::NoCommitWait) => {
                // This clock may be ahead by `max_offset`, so it must run that far past the
                // timestamp.
                let just_after_timestamp = Time(timestamp / TIMESTAMPS_PER_MICROSECOND + 1);
                (just_after_timestamp + max_offset).since(ctx.wall)
            }
            _ => Duration::ZERO,
        };
        if remaining == Duration::ZERO {
            self.commit_at(txn, timestamp, ctx);
        } else if remaining > self.settings.timeout {
            // A clock is far ahead. Abort rather than hold locks that long.
            self.abort(txn, TransferOutcome::ClockAhead, ctx);
        } else {
            // This is no failure timeout: in the `CommitWait` phase the timer's handler calls this
            // function again, which ends the wait.
            ctx.set_timer(Timer::CoordinatorTimeout(txn), remaining);
        }
    }

    pub(crate) fn commit_at(&mut self, txn: AttemptId, timestamp: u64, ctx: Ctx<'_, '_>) {
        match self.settings.protocol {
            Protocol::Percolator => self.commit_percolator(txn, timestamp, ctx),
            _ => self.commit(txn, timestamp, ctx),
        }
    }
}
