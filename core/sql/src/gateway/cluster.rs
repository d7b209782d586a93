//! Runs a gateway and its shards in one process, without a network.

use super::{Gateway, Job, Reply, Settings, Turn};
use crate::parse::{parse, statement::Statement};
use crate::problem::{Outcome, Problem};
use crate::shard::{Answer, Store};
use alloc::format;
use alloc::vec::Vec;
use shardlab_base::Watch;

/// An in-process database that delivers shard requests synchronously.
#[derive(Clone, Debug)]
pub struct Cluster {
    pub(super) gateway: Gateway,
    pub(super) shards: Vec<Store>,
    /// Blocked statements and their sessions, oldest first.
    waiting: Vec<(u32, Job)>,
    /// Total rows processed by the shards.
    pub work: u64,
}

/// The result of running a statement as far as possible.
#[derive(Clone, Debug, PartialEq)]
pub enum Progress {
    Done(Outcome<Reply>),
    /// Waiting for another session.
    Waits,
}

impl Cluster {
    /// Creates an empty cluster of at least one shard.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        let settings = Settings { shards: settings.shards.max(1), ..settings };
        let shards =
            (0..settings.shards).map(|_| Store::new(settings.dialect, settings.work)).collect();
        Self::of(Gateway::new(settings), shards)
    }

    #[must_use]
    pub fn of(gateway: Gateway, shards: Vec<Store>) -> Self {
        Self { gateway, shards, waiting: Vec::new(), work: 0 }
    }

    /// Installs a progress and cancellation callback on all nodes.
    pub fn watch(&mut self, watch: Watch) {
        self.gateway.settings.watch = watch;
        self.shards.iter_mut().for_each(|store| store.watch = watch);
    }

    /// Forces row-at-a-time execution, for differential tests of the vectorized executor.
    pub fn by_rows(&mut self) {
        self.shards.iter_mut().for_each(|store| store.by_rows = true);
    }

    #[must_use]
    pub fn gateway(&self) -> &Gateway {
        &self.gateway
    }

    /// Runs a script, stopping at the first error.
    pub fn run(&mut self, text: &str) -> Outcome<Vec<Reply>> {
        let statements = parse(text, self.gateway.settings.dialect)?;
        let mut replies = Vec::with_capacity(statements.len());
        for (statement, _) in &statements {
            replies.push(self.statement(statement)?);
        }
        Ok(replies)
    }

    /// Runs a statement in session 0. Fails instead of blocking.
    pub fn statement(&mut self, statement: &Statement) -> Outcome<Reply> {
        match self.start(0, statement) {
            Progress::Done(reply) => reply,
            Progress::Waits => {
                self.cancel(0);
                Err(Problem::new("this would wait for another session"))
            }
        }
    }

    /// Starts a statement. The session must not be blocked.
    pub fn start(&mut self, session: u32, statement: &Statement) -> Progress {
        match Job::of(&mut self.gateway, session, statement) {
            Ok(job) => self.go(session, job),
            Err(problem) => Progress::Done(Err(problem)),
        }
    }

    /// Retries blocked statements in order and returns the session and result of the first to
    /// finish.
    pub fn go_on(&mut self) -> Option<(u32, Outcome<Reply>)> {
        for at in 0..self.waiting.len() {
            let (session, job) = self.waiting.remove(at);
            match self.go(session, job) {
                Progress::Done(reply) => return Some((session, reply)),
                // `drive` requeued the statement at the back; restore its position.
                Progress::Waits => {
                    if let Some(own) = self.waiting.pop() {
                        self.waiting.insert(at, own);
                    }
                }
            }
        }
        None
    }

    #[must_use]
    pub fn waits(&self, session: u32) -> bool {
        self.waiting.iter().any(|(other, _)| *other == session)
    }

    /// Cancels the session's blocked statement.
    pub fn cancel(&mut self, session: u32) {
        if let Some(at) = self.waiting.iter().position(|(other, _)| *other == session) {
            self.waiting.remove(at).1.give_up(&mut self.gateway);
        }
    }

    /// Cancels any blocked statement, then rolls the session's transaction back or marks it failed.
    pub fn spoil(&mut self, session: u32, ends: bool) {
        self.cancel(session);
        if ends {
            self.gateway.transactions.end(session);
        } else {
            self.gateway.transactions.spoil(session);
        }
    }

    fn go(&mut self, session: u32, mut job: Job) -> Progress {
        let mut answers = Vec::new();
        loop {
            let requests = match job.turn(&mut self.gateway, answers) {
                Ok(Turn::Ask(requests)) => requests,
                Ok(Turn::Done(reply)) => return Progress::Done(Ok(reply)),
                Ok(Turn::Wait) => {
                    self.waiting.push((session, job));
                    return Progress::Waits;
                }
                Err(problem) => return Progress::Done(Err(problem)),
            };
            answers = requests
                .iter()
                .map(|(shard, request)| match self.shards.get_mut(*shard) {
                    Some(store) => {
                        let (answer, work) = store.measured(request);
                        self.work += work;
                        answer
                    }
                    None => Answer::Failed(Problem::new(format!("there is no shard {shard}"))),
                })
                .collect();
        }
    }
}
