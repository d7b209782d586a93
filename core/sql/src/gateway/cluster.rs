//! A gateway with its shards in one process.

use super::{Gateway, Job, Reply, Settings, Turn};
use crate::parse::{parse, statement::Statement};
use crate::problem::{Outcome, Problem};
use crate::shard::{Answer, Store};
use alloc::format;
use alloc::vec::Vec;
use shardlab_base::Watch;

/// A gateway with its shards.
#[derive(Clone, Debug)]
pub struct Cluster {
    pub(super) gateway: Gateway,
    pub(super) shards: Vec<Store>,
    /// Statements that wait for other sessions, in the order in which they began to.
    waiting: Vec<(u32, Job)>,
    /// How many rows the shards have gone through.
    pub work: u64,
}

/// How far a statement of a session has come.
#[derive(Clone, Debug, PartialEq)]
pub enum Progress {
    /// It is done, or refused.
    Done(Outcome<Reply>),
    /// It waits for another session.
    Waits,
}

impl Cluster {
    /// Shards without tables. There is one at least.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        let settings = Settings { shards: settings.shards.max(1), ..settings };
        let shards =
            (0..settings.shards).map(|_| Store::new(settings.dialect, settings.work)).collect();
        Self::of(Gateway::new(settings), shards)
    }

    /// A gateway with these shards, in their order.
    #[must_use]
    pub fn of(gateway: Gateway, shards: Vec<Store>) -> Self {
        Self { gateway, shards, waiting: Vec::new(), work: 0 }
    }

    /// Somebody waits for its statements from now on.
    pub fn watch(&mut self, watch: Watch) {
        self.gateway.settings.watch = watch;
        self.shards.iter_mut().for_each(|store| store.watch = watch);
    }

    /// Reads tables row by row alone from now on, to hold one way beside the other.
    pub fn by_rows(&mut self) {
        self.shards.iter_mut().for_each(|store| store.by_rows = true);
    }

    /// The gateway.
    #[must_use]
    pub fn gateway(&self) -> &Gateway {
        &self.gateway
    }

    /// Does the statements of a text, one after the other, and ends at the first that fails.
    pub fn run(&mut self, text: &str) -> Outcome<Vec<Reply>> {
        let statements = parse(text, self.gateway.settings.dialect)?;
        let mut replies = Vec::with_capacity(statements.len());
        for (statement, _) in &statements {
            replies.push(self.statement(statement)?);
        }
        Ok(replies)
    }

    /// Does one statement of the first session. It fails if it would have to wait for another one.
    pub fn statement(&mut self, statement: &Statement) -> Outcome<Reply> {
        match self.start(0, statement) {
            Progress::Done(reply) => reply,
            Progress::Waits => {
                self.cancel(0);
                Err(Problem::new("this would wait for another session"))
            }
        }
    }

    /// A session begins a statement. It must have none that waits.
    pub fn start(&mut self, session: u32, statement: &Statement) -> Progress {
        match Job::of(&mut self.gateway, session, statement) {
            Ok(job) => self.go(session, job),
            Err(problem) => Progress::Done(Err(problem)),
        }
    }

    /// Lets the first statement go on that has waited and need not any more: its session, and what it came to.
    pub fn go_on(&mut self) -> Option<(u32, Outcome<Reply>)> {
        for at in 0..self.waiting.len() {
            let (session, job) = self.waiting.remove(at);
            match self.go(session, job) {
                Progress::Done(reply) => return Some((session, reply)),
                // It has put itself behind all others.
                Progress::Waits => {
                    if let Some(own) = self.waiting.pop() {
                        self.waiting.insert(at, own);
                    }
                }
            }
        }
        None
    }

    /// Whether a session waits for another one.
    #[must_use]
    pub fn waits(&self, session: u32) -> bool {
        self.waiting.iter().any(|(other, _)| *other == session)
    }

    /// Ends the statement for which a session waits.
    pub fn cancel(&mut self, session: u32) {
        if let Some(at) = self.waiting.iter().position(|(other, _)| *other == session) {
            self.waiting.remove(at).1.give_up(&mut self.gateway);
        }
    }

    /// Lets the transaction of a session fail, or ends it; what it waits for is forgotten.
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
