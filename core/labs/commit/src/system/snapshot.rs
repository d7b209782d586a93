//! A shard's side of snapshot reads. `auditors.rs` has the other side, and the crate root defines
//! the terms.
//!
//! An audit must see each transfer on all of its shards or on none, although it reaches the shards
//! at different moments. It therefore asks each for its total balance as of one timestamp. The
//! shard reconstructs that total by subtracting newer commits from the current one. For example, if
//! it holds 430 after a credit of 30 at timestamp 12, then a read at 10 returns 400.
//!
//! A read takes no locks, but waits for the transfers that are prepared when it arrives, since they
//! may commit below its timestamp. Transfers that prepare later commit above it.
//!
//! With clock-based timestamps a shard logs each new highest read timestamp, so that the commit
//! timestamps it proposes stay above it after a crash. Production systems avoid that write with
//! leases, which in turn rely on clocks.

use super::clock::TimestampSource;
use super::message::{AttemptId, Message};
use super::node::{BankNode, Ctx};
use super::protocol::Protocol;
use super::wal::{DurableState, RecentCommit, WalRecord};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use shardlab_base::NodeId;
use shardlab_base::hash::StableHasher;

/// Read timestamp that selects the current state.
pub const LATEST: u64 = u64::MAX;

/// An audit's request to one shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct AuditRead {
    pub audit: AttemptId,
    /// The read sees commits up to and including this timestamp.
    pub read_ts: u64,
    /// Commits above `read_ts` and up to this limit may have completed before the audit began.
    pub uncertainty_limit: u64,
}

/// A shard's reply to an audit. It repeats the request, because a restarted audit reads twice.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct AuditReply {
    pub read: AuditRead,
    pub subtotal: Subtotal,
}

/// One shard's total balance in a snapshot. The fields after `uncertain_ts` serve only the checker.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Subtotal {
    pub sum: i64,
    /// Number of writes included in `sum`.
    pub write_count: u64,
    /// Timestamp of the newest commit in the read's `(read_ts, uncertainty_limit]`; 0 if none.
    pub uncertain_ts: u64,
    /// The sum of [`weighted_change`] over the included writes.
    pub weighted_sum: u64,
    /// Each client's highest attempt among the included writes.
    pub latest_attempts: BTreeMap<u32, u32>,
    pub visible_writes: VisibleWrites,
    /// The number of legs that the shard had applied at the time of the read.
    pub leg_count: usize,
    /// An included write depends on one that is left out, because their timestamps are misordered.
    pub lacks_predecessor: bool,
}

/// The writes that a read saw, identified by their positions in the order in which the shard
/// applied them. A count would not do, because a snapshot may leave out one write and include a
/// later one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VisibleWrites {
    /// The position of the shard's next write at the time of the read.
    pub end: u64,
    /// The ascending positions of the writes that are newer than the snapshot.
    pub hidden: Vec<u64>,
}

impl VisibleWrites {
    /// The position of the earliest write that the read did not see.
    pub(crate) fn first_missing(&self) -> u64 {
        self.hidden.first().copied().unwrap_or(self.end)
    }

    /// Whether this read saw a write that the `other` did not.
    pub(crate) fn is_ahead_of(&self, other: &Self) -> bool {
        // The other read missed the writes that it hid, and those applied after it ran.
        let mut missed_by_other = other.hidden.iter().copied().chain(other.end..self.end);
        missed_by_other.any(|position| self.contains(position))
    }

    fn contains(&self, position: u64) -> bool {
        position < self.end && self.hidden.binary_search(&position).is_err()
    }
}

/// Omits the fields that serve only the checker, and that the writes in the trace determine.
impl Hash for Subtotal {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.sum, self.write_count, self.uncertain_ts).hash(state);
    }
}

/// A change of a shard's balance, multiplied by a pseudorandom weight of its transfer, modulo 2^64.
///
/// The changes of a whole transfer add up to zero under any weight. Halves of different transfers,
/// whose amounts may well cancel out, almost certainly do not once they are weighted.
#[must_use]
pub fn weighted_change(txn: AttemptId, delta: i64) -> u64 {
    StableHasher::of(&txn).wrapping_mul(delta as u64)
}

/// Raises the client's entry in `highest_attempts` to the attempt of `txn`.
pub(crate) fn record_attempt(highest_attempts: &mut BTreeMap<u32, u32>, txn: AttemptId) {
    let highest = highest_attempts.entry(txn.client).or_default();
    *highest = txn.attempt.max(*highest);
}

/// A read that a shard has received and not yet answered.
#[derive(Clone, Debug)]
pub(crate) struct PendingRead {
    from: NodeId,
    query: AuditRead,
    /// The transfers that were prepared when the read arrived.
    blockers: Vec<AttemptId>,
}

impl DurableState {
    /// The total as of the query's timestamp; `None` if the needed commits have been evicted.
    fn subtotal(&self, query: AuditRead) -> Option<Subtotal> {
        let mut subtotal = Subtotal {
            sum: self.total_balance,
            write_count: self.write_count,
            uncertain_ts: 0,
            weighted_sum: self.weighted_sum,
            latest_attempts: self.settled_attempts.clone(),
            visible_writes: VisibleWrites { end: self.net_write_count, hidden: Vec::new() },
            leg_count: self.applied_legs.positions().end,
            lacks_predecessor: false,
        };
        for &RecentCommit { txn, timestamp, delta, position, predecessor_ts } in
            &self.recent_commits
        {
            if timestamp <= query.read_ts {
                record_attempt(&mut subtotal.latest_attempts, txn);
                subtotal.lacks_predecessor |= predecessor_ts > query.read_ts;
                continue;
            }
            // The commit is newer than the snapshot, so take it back out.
            subtotal.visible_writes.hidden.push(position);
            subtotal.sum -= delta;
            subtotal.write_count -= 1;
            subtotal.weighted_sum = subtotal.weighted_sum.wrapping_sub(weighted_change(txn, delta));
            if timestamp <= query.uncertainty_limit {
                subtotal.uncertain_ts = subtotal.uncertain_ts.max(timestamp);
            }
        }
        (query.read_ts >= self.gc_horizon).then_some(subtotal)
    }
}

impl BankNode {
    /// Registers a read. `serve_reads` answers it, in this same step if nothing blocks it.
    pub(crate) fn on_audit_read(&mut self, from: NodeId, query: AuditRead, ctx: Ctx<'_, '_>) {
        // Ignore a duplicate of the auditor's pending read, or an older read.
        if let Some(pending) = self.pending_reads.get(&query.audit.client)
            && (pending.query.audit, pending.query.read_ts) >= (query.audit, query.read_ts)
        {
            return;
        }
        // Later commits must get timestamps above this read. An oracle guarantees that by itself,
        // but a clock may lag, so the shard has to remember the read.
        if self.settings.clock != TimestampSource::Oracle
            && query.read_ts > self.state.max_timestamp
        {
            self.append_to_wal(WalRecord::MaxTimestamp(query.read_ts), ctx);
        }
        let blockers = self.state.prepared.keys().copied().collect();
        self.pending_reads.insert(query.audit.client, PendingRead { from, query, blockers });
    }

    /// Answers the pending reads that are no longer blocked.
    pub(crate) fn serve_reads(&mut self, ctx: Ctx<'_, '_>) {
        let (state, is_calvin) = (&self.state, self.settings.protocol == Protocol::Calvin);
        self.pending_reads.retain(|_, PendingRead { from, query, blockers }| {
            let is_blocked = if is_calvin && query.read_ts != LATEST {
                // Calvin's timestamps are sequence numbers: wait until every transfer up to
                // `read_ts` has arrived and finished.
                state.max_timestamp < query.read_ts
                    || state.execution_queue.iter().any(|queued| queued.sequence <= query.read_ts)
            } else {
                blockers.iter().any(|txn| state.prepared.contains_key(txn))
            };
            if !is_blocked {
                // The fence delays the reply until this node's pending log writes are durable.
                ctx.fence();
                let reply = match state.subtotal(*query) {
                    Some(subtotal) => Message::Sum(Rc::new(AuditReply { read: *query, subtotal })),
                    None => Message::SnapshotTooOld(query.audit),
                };
                ctx.send(*from, reply);
            }
            is_blocked
        });
    }
}
