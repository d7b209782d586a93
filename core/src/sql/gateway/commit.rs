//! How a transaction ends: all shards that it changed say first that they have everything, then it is decided.

use super::Gateway;
use super::job::{Own, State};
use super::reply::Reply;
use crate::sql::problem::Outcome;
use crate::sql::shard::Request;
use alloc::vec;
use alloc::vec::Vec;

impl Gateway {
    /// Asks all shards that a transaction changed whether they are ready. If there is none, it is over.
    pub(super) fn prepare(&mut self, number: u64, reply: Reply) -> Outcome<State> {
        self.transactions.serial.check(number)?;
        let own = self.transactions.open.get(&number);
        let shards = own.map(super::transaction::Transaction::shards).unwrap_or_default();
        if shards.is_empty() {
            self.transactions.close(number);
            return Ok(State::Done(reply));
        }
        let changes = own.map(|own| own.changes.clone()).unwrap_or_default();
        let request = |shard: usize| (shard, Request::Prepare(number, changes[shard].clone()));
        let requests = shards.into_iter().map(request).collect();
        Ok(State::Tell(requests, State::Decide(reply).into()))
    }

    /// All are ready: it is committed, and they are told.
    pub(super) fn decide(&mut self) -> Outcome<Vec<(usize, Request)>> {
        let Some(number) = self.current else { return Ok(Vec::new()) };
        self.transactions.serial.check(number)?;
        let own = self.transactions.open.get(&number);
        let shards = own.map(super::transaction::Transaction::shards).unwrap_or_default();
        Ok(self.transactions.decide(number, &shards))
    }

    /// All have done it: everybody may see it, and its locks are free.
    pub(super) fn settle(&mut self) {
        let Some(number) = self.current.take() else { return };
        for (_, table, more, queued) in self.transactions.settle(number) {
            self.enqueue(queued);
            let sizes = self.sizes.at(table, || vec![0; more.len()]);
            for (size, more) in sizes.iter_mut().zip(more) {
                *size = size.saturating_add_signed(more);
            }
        }
    }

    /// A statement has failed, and with it its transaction, or what that did since its last savepoint.
    pub(super) fn give_up(&mut self, own: Own) {
        if own.alone {
            self.transactions.abort(own.number);
        } else {
            self.transactions.fail(own.number);
        }
    }
}
