//! Statement execution as a state machine without I/O: each step consumes shard responses and
//! yields the next round of requests.

use super::change::Then;
use super::define::done;
use super::foreign::Follow;
use super::hold::{Held, Hold};
use super::read::{Next, Read};
use super::write::{Write, Wrote};
use super::{Gateway, Reply, Traffic};
use crate::parse::statement::{Modes, Statement};
use crate::problem::{Outcome, Problem};
use crate::shard::{Answer, Newest, Request};
use crate::spread::Note;
use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

/// A running statement.
#[derive(Clone, Debug)]
pub struct Job {
    state: State,
    traffic: Traffic,
    session: u32,
    own: Option<Own>,
    /// Rows to read at their latest version during a READ COMMITTED recheck.
    newest: Newest,
    /// Checks and cascades still to run.
    follows: Vec<Follow>,
    /// The row count that the running foreign key check requires, and its error.
    wants: Option<(usize, Problem)>,
    /// The statement's own reply, saved while foreign key actions run.
    came: Option<Reply>,
}

/// The transaction of a statement.
#[derive(Clone, Copy, Debug)]
pub(super) struct Own {
    pub(super) number: u64,
    /// The transaction ends with this statement.
    pub(super) alone: bool,
}

/// The action that a job needs from its driver.
#[derive(Clone, Debug)]
pub enum Turn {
    /// Send each request to its shard, and pass the responses to `step` in the same order.
    Ask(Vec<(usize, Request)>),
    /// Blocked on another transaction. Call `step` without responses whenever a transaction ends.
    Wait,
    Done(Reply),
}

#[derive(Clone, Debug)]
pub(super) enum State {
    Read(Box<Read>, Then),
    Hold(Box<Hold>),
    Write(Box<Write>),
    /// DDL waiting until no transaction is open.
    Alone(Box<Statement>),
    /// All participants have prepared; the commit decision is next.
    Decide(Reply),
    /// All participants have prepared for PREPARE TRANSACTION with this identifier.
    Detach(String),
    /// All participants have acknowledged ROLLBACK PREPARED.
    Undone,
    /// All participants have acknowledged the commit.
    Settle(Reply),
    /// Send the requests, and enter the inner state once they are acknowledged.
    Tell(Vec<(usize, Request)>, Box<Self>),
    Told(Box<Self>),
    Done(Reply),
}

impl Job {
    /// Starts a statement in session 0.
    pub fn new(gateway: &mut Gateway, statement: &Statement) -> Outcome<Self> {
        Self::of(gateway, 0, statement)
    }

    pub fn of(gateway: &mut Gateway, session: u32, statement: &Statement) -> Outcome<Self> {
        gateway.session = session;
        let mut job = Self::begin(gateway, session, statement)?;
        job.traffic.scatters = gateway.scatters(&job.state);
        Ok(job)
    }

    fn begin(gateway: &mut Gateway, session: u32, statement: &Statement) -> Outcome<Self> {
        let job = |state, own| Self {
            session,
            state,
            traffic: Traffic::default(),
            own,
            newest: None,
            follows: Vec::new(),
            wants: None,
            came: None,
        };
        if let Statement::Control(control) = statement {
            let (state, own) = gateway.control(session, control)?;
            return Ok(job(state, own));
        }
        let open = gateway.transactions.sessions.get(&session).copied();
        if open.is_none() && gateway.transactions.is_idle() && !gateway.is_linked(statement) {
            let state = gateway.begin(statement)?;
            return Ok(job(gateway.allowed(state)?, None));
        }
        let own = match open {
            Some(number) => Own { number, alone: false },
            None if defines(statement) => {
                return Ok(job(State::Alone(Box::new(statement.clone())), None));
            }
            None => {
                let number = gateway.transactions.begin(Modes::default(), gateway.settings.shards);
                Own { number, alone: true }
            }
        };
        let begun = gateway.forbidden(own.number, statement).and_then(|()| {
            if defines(statement) {
                let message = "tables, views and indexes cannot change inside a transaction block";
                return Err(Problem::new(message));
            }
            gateway.transactions.look(own.number);
            gateway.current = Some(own.number);
            let mut begun = gateway.begin(statement).and_then(|it| gateway.allowed(it));
            gateway.current = None;
            if let Ok(State::Read(read, _)) = &mut begun {
                let looks = core::mem::take(&mut read.looks);
                gateway.transactions.serial.look(own.number, looks)?;
            }
            begun
        });
        match begun {
            Ok(state) => Ok(job(held(state), Some(own))),
            Err(problem) => {
                gateway.give_up(own);
                Err(problem)
            }
        }
    }

    /// Cancels the statement, with the same effect on its transaction as an error.
    pub fn give_up(&mut self, gateway: &mut Gateway) {
        if let Some(own) = self.own.take() {
            gateway.give_up(own);
        }
    }

    #[must_use]
    pub fn transaction(&self) -> Option<u64> {
        self.own.map(|own| own.number)
    }

    /// Whether the transaction's outcome is decided. If so, the job must be driven to completion.
    #[must_use]
    pub fn is_decided(&self) -> bool {
        matches!(&self.state, State::Told(then) if matches!(**then, State::Settle(_) | State::Undone))
    }

    /// The EXPLAIN tree of the current read phase; populated only if the gateway keeps plans.
    #[must_use]
    pub fn plan(&self) -> Option<&Note> {
        if let State::Read(read, _) = &self.state { Some(read.plan()) } else { None }
    }

    /// The plan stage of each request in the last round; empty for writes.
    #[must_use]
    pub fn stages(&self) -> Vec<usize> {
        match &self.state {
            // ON CONFLICT and RETURNING queries are not part of the displayed plan.
            State::Read(_, Then::Write(_)) => Vec::new(),
            State::Read(read, _) => read.stages(),
            _ => Vec::new(),
        }
    }

    /// Advances with the responses to the last round, which are empty on the first call.
    pub fn turn(&mut self, gateway: &mut Gateway, answers: Vec<Answer>) -> Outcome<Turn> {
        self.traffic.answered(&answers);
        (gateway.current, gateway.session) = (self.transaction(), self.session);
        let turn = self.go_on(gateway, answers);
        gateway.current = None;
        if turn.is_err() {
            self.give_up(gateway);
        }
        turn
    }

    fn go_on(&mut self, gateway: &mut Gateway, mut answers: Vec<Answer>) -> Outcome<Turn> {
        if gateway.current.is_some_and(|own| gateway.transactions.defers(own)) {
            return Ok(Turn::Wait);
        }
        loop {
            let given = core::mem::take(&mut answers);
            let state = core::mem::replace(&mut self.state, State::Done(Reply::default()));
            let requests = match state {
                State::Read(mut read, then) => match read.next(given)? {
                    Next::Ask(requests) => {
                        self.state = State::Read(read, then);
                        requests
                    }
                    Next::Rows(rows) => {
                        self.newest = None;
                        self.state = match then {
                            Then::Tell(explain) => State::Done(
                                read.explained(explain, Some((rows.len(), &self.traffic))),
                            ),
                            then => gateway.go_on(then, rows)?,
                        };
                        continue;
                    }
                },
                State::Hold(mut hold) => {
                    match hold.go_on(gateway, gateway.current.unwrap_or_default())? {
                        Held::Waits => {
                            self.state = State::Hold(hold);
                            return Ok(Turn::Wait);
                        }
                        Held::Again(newest) => {
                            self.newest = gateway.with_entries(newest);
                            self.state = State::Read(hold.read(), Then::Hold(hold));
                        }
                        Held::Done(rows) => {
                            self.state = gateway.go_on(hold.then, rows)?;
                        }
                    }
                    continue;
                }
                State::Write(mut write) => match write.next(gateway, given)? {
                    Wrote::Ask(requests) => {
                        self.state = State::Write(write);
                        requests
                    }
                    Wrote::Wait => {
                        self.state = State::Write(write);
                        return Ok(Turn::Wait);
                    }
                    Wrote::Read(read) => {
                        self.state = State::Read(read, Then::Write(write));
                        continue;
                    }
                    Wrote::Done => {
                        self.follows.append(&mut write.follows);
                        self.state = State::Done(write.reply());
                        continue;
                    }
                },
                State::Alone(statement) => {
                    if !gateway.transactions.is_idle() {
                        self.state = State::Alone(statement);
                        return Ok(Turn::Wait);
                    }
                    self.state = gateway.begin(&statement)?;
                    continue;
                }
                State::Tell(requests, then) => {
                    self.state = State::Told(then);
                    requests
                }
                // Ignore errors: a shard that has already discarded the transaction rejects the
                // request.
                State::Told(then) if matches!(*then, State::Undone) => {
                    self.state = *then;
                    continue;
                }
                State::Undone => {
                    self.give_up(gateway);
                    self.state = done("ROLLBACK PREPARED");
                    continue;
                }
                State::Detach(name) => {
                    self.state = gateway.detach(name)?;
                    self.own = None;
                    continue;
                }
                State::Told(then) => {
                    for answer in given {
                        if let Answer::Failed(problem) = answer {
                            return Err(problem);
                        }
                    }
                    self.state = *then;
                    continue;
                }
                State::Decide(reply) => {
                    let requests = gateway.decide()?;
                    self.state = State::Tell(requests, State::Settle(reply).into());
                    continue;
                }
                State::Settle(reply) => {
                    gateway.settle();
                    self.own = None;
                    self.state = State::Done(reply);
                    continue;
                }
                State::Done(reply) => {
                    if let Some((_, problem)) =
                        self.wants.take().filter(|(count, _)| *count != reply.rows.len())
                    {
                        return Err(problem);
                    }
                    let reply = self.came.take().unwrap_or(reply);
                    if let (Some(follow), Some(own)) = (self.follows.pop(), self.own) {
                        (self.came, self.wants) = (Some(reply), follow.wants);
                        let names = self.wants.as_ref().is_some_and(|(count, _)| *count > 0);
                        gateway.transactions.renew(own.number, names);
                        self.state = held(gateway.begin(&follow.statement)?);
                        continue;
                    }
                    if let Some(own) = self.own.filter(|own| own.alone) {
                        self.state = gateway.prepare(own.number, reply)?;
                        if matches!(self.state, State::Done(_)) {
                            self.own = None;
                        }
                        continue;
                    }
                    return Ok(Turn::Done(Reply { traffic: self.traffic, ..reply }));
                }
            };
            let requests = match gateway.current {
                Some(own) => gateway.transactions.within(own, &self.newest, requests),
                None => requests,
            };
            self.traffic.asked(&requests);
            return Ok(Turn::Ask(requests));
        }
    }
}

/// Adds a locking phase after the read if the statement needs one.
fn held(state: State) -> State {
    let State::Read(read, then) = state else { return state };
    let then = match Hold::of(then, &read) {
        Ok(hold) => Then::Hold(Box::new(hold)),
        Err(then) => then,
    };
    State::Read(read, then)
}

fn defines(statement: &Statement) -> bool {
    matches!(
        statement,
        Statement::CreateTable(_)
            | Statement::CreateIndex(_)
            | Statement::CreateView(_)
            | Statement::Drop(_)
            | Statement::Alter(..)
            | Statement::Refresh(_)
    )
}

impl Gateway {
    fn begin(&mut self, statement: &Statement) -> Outcome<State> {
        match statement {
            Statement::Query(query) => self.query(query, None),
            Statement::Explain(explain, statement) => match &**statement {
                Statement::Query(query) => self.query(query, Some(*explain)),
                _ if explain.analyze => Err(Problem::new(
                    "EXPLAIN ANALYZE runs queries alone, nothing that changes rows",
                )),
                Statement::Update(it) => self.with(&it.with, |own| own.update(it, Some(*explain))),
                Statement::Delete(it) => self.with(&it.with, |own| own.delete(it, Some(*explain))),
                _ => Err(Problem::new("EXPLAIN tells of queries, UPDATE and DELETE")),
            },
            Statement::CreateTable(create) => self.create_table(create),
            Statement::CreateIndex(create) => self.create_index(create),
            Statement::CreateView(create) => self.create_view(create),
            Statement::Drop(drop) => self.drop(drop),
            Statement::Insert(it) => self.with(&it.with, |own| own.insert(it)),
            Statement::Update(it) => self.with(&it.with, |own| own.update(it, None)),
            Statement::Delete(it) => self.with(&it.with, |own| own.delete(it, None)),
            Statement::Reindex(name) => self.reindex(name.as_ref()),
            Statement::Alter(name, alteration) => self.alter(name, alteration),
            Statement::Refresh(name) => self.refresh(name),
            Statement::Set(name, value) => self.set(name, value.as_ref()),
            Statement::Control(_) => Err(Problem::new("this stands alone")),
        }
    }
}
