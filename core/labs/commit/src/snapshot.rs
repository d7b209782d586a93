//! A shard answers an audit: what its accounts add up to, now or at a timestamp.
//!
//! A read waits for the locks that it finds, as their transfers may commit below its timestamp; later ones commit above it. It
//! takes no lock itself. An older state is the present one without the commits since, of which a shard keeps the last ones.
//!
//! Where clocks give timestamps, a shard logs those of reads, so that it votes above them after a crash too. Products save that
//! write by a lease, which again relies on clocks.

use super::books::{Books, Kept};
use super::clock::Clock;
use super::message::{Message, Txn};
use super::node::{Node, Out};
use super::spec::Protocol;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;

/// The timestamp of a read that takes whatever is there.
pub const LATEST: u64 = u64::MAX;

/// What an audit asks of a shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Query {
    /// Which audit.
    pub audit: Txn,
    /// Commits up to this timestamp count.
    pub at: u64,
    /// Those above it and up to here are uncertain: they may have happened before the audit began.
    pub limit: u64,
}

/// What a shard has at a timestamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Subtotal {
    /// The sum of its accounts.
    pub sum: i64,
    /// How many changes have led to it.
    pub changes: u64,
    /// The timestamp of the newest uncertain commit; 0 if there is none.
    pub uncertain: u64,
}

/// A read that waits for locks.
#[derive(Clone, Debug)]
pub(super) struct PendingRead {
    from: NodeId,
    query: Query,
    locks: Vec<Txn>,
}

impl Books {
    /// What it had at a timestamp; nothing if that is too long ago.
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

    /// Answers the reads that need not wait any more.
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
