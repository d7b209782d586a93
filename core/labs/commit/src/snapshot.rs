//! Snapshot reads of a shard's total balance.
//!
//! A read takes no locks but waits for those present on arrival, whose transfers may commit below
//! its timestamp; later ones commit above it. A past state is reconstructed by subtracting newer
//! commits from the current sum.
//!
//! With clock-based timestamps a shard logs each new highest read timestamp, so that it still votes
//! above it after a crash. Production systems avoid that write with leases, which in turn rely on
//! clocks.

use super::books::{Books, Kept};
use super::clock::Clock;
use super::message::{Message, Txn};
use super::node::{Node, Out};
use super::spec::Protocol;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;

/// Read timestamp that selects the current state.
pub const LATEST: u64 = u64::MAX;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Query {
    pub audit: Txn,
    /// Inclusive.
    pub at: u64,
    /// Commits above `read_ts` and up to this limit may have completed before the audit began.
    pub limit: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Subtotal {
    pub sum: i64,
    /// Number of writes included in `sum`.
    pub changes: u64,
    /// Timestamp of the newest uncertain commit; 0 if there is none.
    pub uncertain: u64,
}

#[derive(Clone, Debug)]
pub(super) struct PendingRead {
    from: NodeId,
    query: Query,
    locks: Vec<Txn>,
}

impl Books {
    /// `None` if the needed versions have been evicted.
    fn subtotal(&self, query: Query) -> Option<Subtotal> {
        let mut found = Subtotal { sum: self.sum, changes: self.changes, uncertain: 0 };
        for (stamp, by) in self.versions.iter().filter(|(stamp, _)| *stamp > query.at) {
            found.sum -= by;
            found.changes -= 1;
            if *stamp <= query.limit {
                found.uncertain = found.uncertain.max(*stamp);
            }
        }
        (query.at >= self.horizon).then_some(found)
    }
}

impl Node {
    pub(super) fn read(&mut self, from: NodeId, query: Query, turn: Out<'_, '_>) {
        let pending = self.reads.get(&query.audit.client).map(|it| (it.query.audit, it.query.at));
        if pending >= Some((query.audit, query.at)) {
            return;
        }
        if self.setting.clock != Clock::Oracle && query.at > self.books.stamps {
            self.jot(Kept::Stamps(query.at), turn);
        }
        let locks = self.books.promises.keys().copied().collect();
        self.reads.insert(query.audit.client, PendingRead { from, query, locks });
    }

    /// Answers the pending reads that are no longer blocked.
    pub(super) fn serve_reads(&mut self, turn: Out<'_, '_>) {
        let (books, is_ordered) = (&self.books, self.setting.protocol == Protocol::Calvin);
        self.reads.retain(|_, PendingRead { from, query, locks }| {
            let waits = if is_ordered && query.at != LATEST {
                books.stamps < query.at || books.queue.iter().any(|it| it.number <= query.at)
            } else {
                locks.iter().any(|txn| books.promises.contains_key(txn))
            };
            if !waits {
                turn.fence();
                let answer = match books.subtotal(*query) {
                    Some(found) => Message::Sum(Rc::new((*query, found))),
                    None => Message::TooOld(query.audit),
                };
                turn.send(*from, answer);
            }
            waits
        });
    }
}
