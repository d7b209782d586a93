//! How a transaction ends: all shards that it changed say first that they have everything, then it is decided.
//!
//! PREPARE TRANSACTION stops between the two rounds. The transaction keeps its locks under a name, and any session may end it.

use super::Gateway;
use super::define::done;
use super::job::{Own, State};
use super::reply::Reply;
use crate::problem::{Outcome, Problem};
use crate::shard::Request;
use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

impl Gateway {
    /// Asks all shards that a transaction changed whether they are ready. If there is none, it is over.
    pub(super) fn prepare(&mut self, number: u64, reply: Reply) -> Outcome<State> {
        self.transactions.serial.check(number)?;
        let requests = self.prepares(number);
        if requests.is_empty() {
            self.transactions.close(number);
            return Ok(State::Done(reply));
        }
        Ok(State::Tell(requests, State::Decide(reply).into()))
    }

    /// The first round of a commit.
    pub(super) fn prepares(&self, number: u64) -> Vec<(usize, Request)> {
        let Some(own) = self.transactions.open.get(&number) else { return Vec::new() };
        let request = |shard: usize| (shard, Request::Prepare(number, own.changes[shard].clone()));
        own.shards().into_iter().map(request).collect()
    }

    /// All shards are ready: the transaction leaves its session, and nothing can refuse it any more.
    pub(super) fn detach(&mut self, name: String) -> Outcome<State> {
        let (number, all) = (self.current.unwrap_or_default(), &mut self.transactions);
        if all.open.values().any(|it| it.name.as_ref() == Some(&name)) {
            return Err(Problem::new(format!(
                "transaction identifier \"{name}\" is already in use"
            )));
        }
        all.serial.prepare(number)?;
        all.sessions.retain(|_, own| *own != number);
        if let Some(own) = all.open.get_mut(&number) {
            (own.name, own.snapshot) = (Some(name), None);
        }
        Ok(done("PREPARE TRANSACTION"))
    }

    /// COMMIT PREPARED or ROLLBACK PREPARED. Either is a decision, which goes on until all shards have it.
    pub(super) fn finish(&mut self, name: &str, commits: bool) -> Outcome<(State, Option<Own>)> {
        let mut open = self.transactions.open.iter_mut();
        let found = open.find(|(_, it)| it.name.as_deref() == Some(name) && !it.is_ending);
        let Some((&number, own)) = found else {
            return Err(Problem::new(format!(
                "prepared transaction with identifier \"{name}\" does not exist"
            )));
        };
        own.is_ending = true;
        let state = if commits {
            State::Decide(Reply { done: "COMMIT PREPARED".into(), ..Reply::default() })
        } else {
            // A shard drops the changes that a request does not name.
            let request = |shard| (shard, Request::Prepare(number, Vec::new()));
            State::Tell(own.shards().into_iter().map(request).collect(), State::Undone.into())
        };
        Ok((state, Some(Own { number, alone: true })))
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
            let sizes = self.sizes.entry(table).or_insert_with(|| vec![0; more.len()]);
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
