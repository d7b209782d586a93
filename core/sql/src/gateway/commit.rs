//! The two-phase commit coordinator. A transaction commits only after every shard it wrote to has
//! prepared.
//!
//! PREPARE TRANSACTION stops between the phases. The transaction keeps its locks under a global
//! identifier, and any session may finish it.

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
    /// Starts the prepare phase. A transaction without writes commits immediately.
    pub(super) fn prepare(&mut self, number: u64, reply: Reply) -> Outcome<State> {
        self.transactions.serial.check(number)?;
        let requests = self.prepares(number);
        if requests.is_empty() {
            self.transactions.close(number);
            return Ok(State::Done(reply));
        }
        Ok(State::Tell(requests, State::Decide(reply).into()))
    }

    pub(super) fn prepares(&self, number: u64) -> Vec<(usize, Request)> {
        let Some(own) = self.transactions.open.get(&number) else { return Vec::new() };
        let request = |shard: usize| (shard, Request::Prepare(number, own.changes[shard].clone()));
        own.shards().into_iter().map(request).collect()
    }

    /// Completes PREPARE TRANSACTION: the transaction leaves its session and can no longer fail.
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

    /// Starts COMMIT PREPARED or ROLLBACK PREPARED. The decision is final and must reach every
    /// participant.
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
            // A shard discards the write intents that a prepare request does not list.
            let request = |shard| (shard, Request::Prepare(number, Vec::new()));
            State::Tell(own.shards().into_iter().map(request).collect(), State::Undone.into())
        };
        Ok((state, Some(Own { number, alone: true })))
    }

    /// Records the commit decision and returns the second-phase requests.
    pub(super) fn decide(&mut self) -> Outcome<Vec<(usize, Request)>> {
        let Some(number) = self.current else { return Ok(Vec::new()) };
        self.transactions.serial.check(number)?;
        let own = self.transactions.open.get(&number);
        let shards = own.map(super::transaction::Transaction::shards).unwrap_or_default();
        Ok(self.transactions.decide(number, &shards))
    }

    /// Makes the commit visible and releases its locks, once all participants have acknowledged.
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

    /// Aborts an autocommit transaction, or fails an explicit one back to its last savepoint.
    pub(super) fn give_up(&mut self, own: Own) {
        if own.alone {
            self.transactions.abort(own.number);
        } else {
            self.transactions.fail(own.number);
        }
    }
}
