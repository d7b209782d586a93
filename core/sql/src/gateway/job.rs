//! A statement on its way: it asks shards in rounds, and takes what they answer.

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

/// A statement on its way.
#[derive(Clone, Debug)]
pub struct Job {
    state: State,
    traffic: Traffic,
    session: u32,
    /// The transaction that it belongs to.
    own: Option<Own>,
    /// Rows that are read as they are now.
    newest: Newest,
    /// Statements that follow from it, as foreign keys want it.
    follows: Vec<Follow>,
    /// The one of them that is being done: what it must come to.
    wants: Option<(usize, Problem)>,
    /// What the statement itself came to.
    came: Option<Reply>,
}

/// The transaction of a statement.
#[derive(Clone, Copy, Debug)]
pub(super) struct Own {
    pub(super) number: u64,
    /// It ends with the statement.
    pub(super) alone: bool,
}

/// How a statement goes on.
#[derive(Clone, Debug)]
pub enum Turn {
    /// These shards are asked; their answers are wanted in this order.
    Ask(Vec<(usize, Request)>),
    /// It waits for another transaction. It is to be turned again, without answers, whenever one has ended.
    Wait,
    /// It is done.
    Done(Reply),
}

/// How far a statement has come.
#[derive(Clone, Debug)]
pub(super) enum State {
    /// Rows are read; then something is done with them.
    Read(Box<Read>, Then),
    /// Rows are locked.
    Hold(Box<Hold>),
    /// Rows are written.
    Write(Box<Write>),
    /// It begins once no transaction is open.
    Alone(Box<Statement>),
    /// All shards are ready to commit.
    Decide(Reply),
    /// All are ready, and the transaction waits for its end under this name.
    Detach(String),
    /// All have dropped what a prepared transaction changed.
    Undone,
    /// All have committed.
    Settle(Reply),
    /// Shards are told something, and then something else is done.
    Tell(Vec<(usize, Request)>, Box<Self>),
    /// They have been told.
    Told(Box<Self>),
    /// All is done.
    Done(Reply),
}

impl Job {
    /// A statement that begins, while nobody has a transaction open.
    pub fn new(gateway: &mut Gateway, statement: &Statement) -> Outcome<Self> {
        Self::of(gateway, 0, statement)
    }

    /// A statement of a session that begins.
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

    /// Ends it before its time: what its transaction did goes, as after any failure.
    pub fn give_up(&mut self, gateway: &mut Gateway) {
        if let Some(own) = self.own.take() {
            gateway.give_up(own);
        }
    }

    /// The transaction that it belongs to, if it does.
    #[must_use]
    pub fn transaction(&self) -> Option<u64> {
        self.own.map(|own| own.number)
    }

    /// Whether it has been decided how its transaction ends: then it goes on, whatever happens.
    #[must_use]
    pub fn is_decided(&self) -> bool {
        matches!(&self.state, State::Told(then) if matches!(**then, State::Settle(_) | State::Undone))
    }

    /// The plan of what it reads, if the gateway keeps plans and it reads anything.
    #[must_use]
    pub fn plan(&self) -> Option<&Note> {
        if let State::Read(read, _) = &self.state { Some(read.plan()) } else { None }
    }

    /// The stage of its plan to which each request belongs that was made last; none if it writes.
    #[must_use]
    pub fn stages(&self) -> Vec<usize> {
        match &self.state {
            // What is read on the way to a change is in no plan that anybody has.
            State::Read(_, Then::Write(_)) => Vec::new(),
            State::Read(read, _) => read.stages(),
            _ => Vec::new(),
        }
    }

    /// Goes on with the answers to what was asked last; at first there are none.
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
                // A shard that has forgotten the transaction already refuses, which is as good.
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

/// A statement of a transaction that begins: what it reads is locked first, if it has to be.
fn held(state: State) -> State {
    let State::Read(read, then) = state else { return state };
    let then = match Hold::of(then, &read) {
        Ok(hold) => Then::Hold(Box::new(hold)),
        Err(then) => then,
    };
    State::Read(read, then)
}

/// Whether a statement changes what tables, views and indexes there are.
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
