//! The write phase of INSERT, UPDATE and DELETE. If several shards are involved, unique keys are
//! probed before anything is written, so that a violation leaves all shards unchanged.

use super::foreign::Follow;
use super::global::{Queued, Round, delta, round};
use super::merge::Merge;
use super::read::Read;
use super::{Gateway, Reply};
use crate::bind::Over;
use crate::catalog::{Index, Table};
use crate::parse::statement::{Conflict, IndexScope};
use crate::problem::{Outcome, Problem};
use crate::shard::{Answer, Request, Rule};
use crate::step::Keys;
use crate::value::{Row, Value};
use alloc::boxed::Box;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;

/// The rows written by a statement. An update is a delete plus an insert.
#[derive(Clone, Debug, Default)]
pub(super) struct Change {
    /// Shard and row ID of each deleted row.
    pub(super) gone: Vec<(usize, i64)>,
    pub(super) come: Vec<Row>,
    /// For each inserted row, the `UPDATE ... FROM` values that RETURNING may reference.
    pub(super) beside: Vec<Row>,
    /// Before images for DELETE; filled only when needed.
    pub(super) was: Vec<Row>,
    /// Before images for UPDATE; filled only when needed.
    pub(super) old: Vec<Row>,
    /// Rows displaced by REPLACE.
    pub(super) replaced: Vec<Row>,
    /// Whether any row may have a new key in a unique index.
    pub(super) renews: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Wish {
    /// The default handling of a unique violation.
    pub(super) conflict: Conflict,
    /// An ON CONFLICT clause with a conflict target.
    pub(super) merge: Option<Rc<Merge>>,
    pub(super) returning: Option<Rc<Over>>,
    /// Whether a DELETE reads whole rows instead of only shard keys and row IDs.
    pub(super) whole: bool,
}

pub(super) enum Wrote {
    Ask(Vec<(usize, Request)>),
    /// Run this query and pass its result to `accept_rows`.
    Read(Box<Read>),
    /// Blocked on a lock.
    Wait,
    Done,
}

#[derive(Clone, Debug)]
pub(super) struct Write {
    pub(super) table: Rc<Table>,
    pub(super) change: Change,
    pub(super) wish: Wish,
    verb: &'static str,
    pub(super) count: usize,
    pub(super) phase: Phase,
    /// The result of RETURNING.
    returned: Vec<Row>,
    pub(super) follows: Vec<Follow>,
    /// Zero until the write starts locking keys.
    pub(super) mark: u64,
    /// Keys locked by others: position of the new row, position of the index, and blocking
    /// transactions.
    pub(super) claimed: Vec<(usize, usize, Vec<u64>)>,
}

#[derive(Clone, Debug)]
pub(super) enum Phase {
    Begin,
    /// Awaiting ON CONFLICT probes, given as shard and index position.
    Meet(Vec<(usize, usize)>),
    /// Evaluating DO UPDATE. Each conflict has the new row's position, a shard and the existing
    /// row.
    Merge(Vec<(usize, usize, Row)>),
    Return,
    /// Awaiting uniqueness probes, given as shard and index position.
    Find(Vec<(usize, usize)>),
    /// Awaiting writes. Holds row count changes per shard, remaining global index rounds, and ASYNC
    /// index changes.
    Change(Vec<i64>, Vec<Round>, Queued),
}

impl Write {
    pub(super) fn new(table: Rc<Table>, change: Change, wish: Wish, verb: &'static str) -> Self {
        let count = change.come.len().max(change.gone.len());
        Self {
            table,
            change,
            wish,
            verb,
            count,
            phase: Phase::Begin,
            returned: Vec::new(),
            follows: Vec::new(),
            mark: 0,
            claimed: Vec::new(),
        }
    }

    pub(super) fn reply(&mut self) -> Reply {
        let columns = self.wish.returning.as_ref().map_or_else(Vec::new, |it| it.names.clone());
        let rows = core::mem::take(&mut self.returned);
        let done = format!("{} {}", self.verb, self.count);
        Reply { columns, rows, done, ..Reply::default() }
    }

    /// Advances with the responses to the last round.
    pub(super) fn next(&mut self, gateway: &mut Gateway, answers: Vec<Answer>) -> Outcome<Wrote> {
        match core::mem::replace(&mut self.phase, Phase::Begin) {
            Phase::Begin => {
                if self.change.come.is_empty() && self.change.gone.is_empty() {
                    return Ok(Wrote::Done);
                }
                let Change { gone, come, old, was, .. } = &self.change;
                let is_unknown = gone.len() > old.len().max(was.len());
                gateway.watch(&self.table.name, &[come, old, was], is_unknown)?;
                self.claim(gateway);
                if let Some(merge) = &self.wish.merge {
                    let arbiters = merge.arbiters.clone();
                    let (requests, asked) = self.finds(gateway, &arbiters);
                    self.phase = Phase::Meet(asked);
                    if requests.is_empty() {
                        return self.next(gateway, Vec::new());
                    }
                    return Ok(Wrote::Ask(requests));
                }
                if self.is_settled_there(gateway) {
                    return self.settled(gateway);
                }
                let unique = self.table.indexes.iter().enumerate().filter(|(_, it)| it.unique);
                let unique: Vec<usize> = unique.map(|(at, _)| at).collect();
                let (requests, asked) = self.finds(gateway, &unique);
                if requests.is_empty() {
                    return self.settled(gateway);
                }
                self.phase = Phase::Find(asked);
                Ok(Wrote::Ask(requests))
            }
            Phase::Find(asked) => {
                if !self.is_free(gateway, &asked, &answers)? {
                    return Ok(Wrote::Wait);
                }
                self.settle(&asked, answers)?;
                self.unclaim(gateway);
                self.settled(gateway)
            }
            Phase::Meet(asked) => {
                if !self.is_free(gateway, &asked, &answers)? {
                    return Ok(Wrote::Wait);
                }
                match self.meet(gateway, &asked, answers)? {
                    Some(wrote) => Ok(wrote),
                    None => self.next(gateway, Vec::new()),
                }
            }
            Phase::Merge(_) => Err(Problem::new("rows that meet were not worked out")),
            Phase::Return => Ok(Wrote::Ask(self.changes(gateway))),
            Phase::Change(more, mut rounds, queued) => {
                for answer in answers {
                    if let Answer::Failed(problem) = answer {
                        return Err(problem);
                    }
                }
                if let Some(requests) = rounds.pop() {
                    self.phase = Phase::Change(more, rounds, queued);
                    return Ok(Wrote::Ask(requests));
                }
                if let Some(own) = gateway.own() {
                    own.grow(self.table.name.clone(), more, queued);
                    return Ok(Wrote::Done);
                }
                gateway.enqueue(queued);
                let sizes = gateway
                    .sizes
                    .entry(self.table.name.clone())
                    .or_insert_with(|| vec![0; more.len()]);
                for (size, more) in sizes.iter_mut().zip(more) {
                    *size = size.saturating_add_signed(more);
                }
                Ok(Wrote::Done)
            }
        }
    }

    /// Evaluates RETURNING before writing, so that its subqueries see the old state and an error
    /// changes nothing.
    fn settled(&mut self, gateway: &mut Gateway) -> Outcome<Wrote> {
        let Some(returning) = self.wish.returning.clone() else {
            return Ok(Wrote::Ask(self.changes(gateway)));
        };
        self.phase = Phase::Return;
        let Change { come, beside, was, .. } = &self.change;
        let rows = match self.verb {
            "DELETE" => gateway.over(&returning, was)?,
            _ if beside.iter().all(|it| it.is_empty()) => gateway.over(&returning, come)?,
            _ => {
                let both = come.iter().zip(beside);
                let both = both.map(|(one, other)| one.iter().chain(&**other).cloned().collect());
                gateway.over(&returning, &both.collect::<Vec<Row>>())?
            }
        };
        Ok(Wrote::Read(rows.into()))
    }

    /// Accepts the result of a `WriteStep::Read`.
    pub(super) fn take(&mut self, gateway: &Gateway, rows: Vec<Row>) -> Outcome<()> {
        match core::mem::replace(&mut self.phase, Phase::Return) {
            Phase::Merge(met) => self.merge(gateway, &met, &rows),
            _ => {
                self.returned = rows;
                Ok(())
            }
        }
    }

    fn is_reference(&self) -> bool {
        self.table.sharding.rule == Rule::Reference
    }

    fn shard(&self, gateway: &Gateway, row: &Row) -> usize {
        gateway.shard(&self.table, row)
    }

    /// Whether rows with equal keys in the index are on the same shard.
    fn is_local(&self, gateway: &Gateway, index: &Index) -> bool {
        gateway.settings.shards == 1
            || self.is_reference()
            || index.entries.is_none()
                && self.table.sharding.columns.iter().all(|at| index.columns.contains(at))
    }

    /// Whether the shards' local uniqueness checks suffice and cannot disagree.
    fn is_settled_there(&self, gateway: &Gateway) -> bool {
        let unique = self.table.indexes.iter().filter(|it| it.unique);
        let mut unique = unique.peekable();
        if self.wish.conflict != Conflict::Fail {
            return false;
        }
        if gateway.current.is_some() {
            // Concurrent transactions may be modifying conflicting rows, so new keys must be
            // probed.
            return !self.change.renews;
        }
        let come = self.change.come.iter().map(|row| self.shard(gateway, row));
        let mut shards = come.chain(self.change.gone.iter().map(|it| it.0));
        let first = shards.next();
        let is_one = self.is_reference() || shards.all(|it| Some(it) == first);
        unique.peek().is_none() || is_one && unique.all(|it| self.is_local(gateway, it))
    }

    /// Builds lookups of the new rows' keys in `indexes`. Also returns each request's shard and
    /// index.
    #[expect(clippy::type_complexity, reason = "both go into one place only")]
    fn finds(
        &self,
        gateway: &Gateway,
        indexes: &[usize],
    ) -> (Vec<(usize, Request)>, Vec<(usize, usize)>) {
        let (mut requests, mut asked) = (Vec::new(), Vec::new());
        for at in indexes.iter().copied() {
            let index = &self.table.indexes[at];
            // A global index entry proves a conflict, but updating or replacing needs the base row.
            let needs_rows = self.wish.conflict == Conflict::Replace
                || self.wish.merge.as_ref().is_some_and(|it| it.changes());
            let entries = index.entries.as_ref().filter(|_| !needs_rows);
            let mut wanted: Vec<Vec<Row>> = vec![Vec::new(); gateway.settings.shards];
            for row in &self.change.come {
                let key: Row = index.key(row).into();
                // NULL keys never conflict.
                if key.iter().any(Value::is_null) {
                    continue;
                }
                if let Some(entries) = entries {
                    wanted[gateway.shard(entries, row)].push(key);
                } else if self.is_local(gateway, index) {
                    wanted[self.shard(gateway, row)].push(key);
                } else {
                    wanted.iter_mut().for_each(|it| it.push(Rc::clone(&key)));
                }
            }
            for (shard, keys) in wanted.into_iter().enumerate().filter(|(_, it)| !it.is_empty()) {
                asked.push((shard, at));
                let (table, at) = entries.map_or((&self.table, at), |it| (it, 0));
                requests.push((shard, Request::Find(table.name.clone(), at, keys)));
            }
        }
        (requests, asked)
    }

    /// Fails, skips or replaces on duplicate keys, both against existing rows and among the new
    /// ones.
    fn settle(&mut self, asked: &[(usize, usize)], answers: Vec<Answer>) -> Outcome<()> {
        let table = Rc::clone(&self.table);
        let last = table.columns.len();
        // For each index, the keys that stay taken.
        let mut taken: Vec<Keys> = table.indexes.iter().map(|_| Keys::default()).collect();
        let mut going = Keys::default();
        for (_, number) in &self.change.gone {
            going.enter(&[Value::Integer(*number)]);
        }
        for ((shard, at), answer) in asked.iter().zip(answers) {
            let rows = match answer {
                Answer::Rows(rows) => rows,
                Answer::Failed(problem) => return Err(problem),
                Answer::Done | Answer::Groups(_) => {
                    return Err(Problem::new("a shard did not say what it found"));
                }
            };
            for row in rows {
                let number = &row[last..=last];
                if going.find(number).is_some() {
                    continue;
                }
                if self.wish.conflict == Conflict::Replace {
                    going.enter(number);
                    if let Value::Integer(number) = row[last] {
                        self.change.gone.push((*shard, number));
                        self.change.replaced.push(row);
                    }
                } else {
                    taken[*at].enter(&table.indexes[*at].key(&row));
                }
            }
        }
        let mut come: Vec<Option<Row>> = Vec::with_capacity(self.change.come.len());
        // For each index, which of the new rows has a key.
        let mut own: Vec<(Keys, Vec<usize>)> =
            table.indexes.iter().map(|_| Default::default()).collect();
        'rows: for row in core::mem::take(&mut self.change.come) {
            let unique = || table.indexes.iter().enumerate().filter(|(_, it)| it.unique);
            let keys: Vec<(usize, Vec<Value>)> = unique()
                .map(|(at, index)| (at, index.key(&row)))
                .filter(|(_, key)| !key.iter().any(Value::is_null))
                .collect();
            for (at, key) in &keys {
                let earlier = own[*at].0.find(key).map(|number| own[*at].1[number]);
                let earlier = earlier.filter(|it| come[*it].is_some());
                if taken[*at].find(key).is_none() && earlier.is_none() {
                    continue;
                }
                match self.wish.conflict {
                    Conflict::Fail => return Err(table.taken(&table.indexes[*at], key)),
                    Conflict::Ignore => continue 'rows,
                    Conflict::Replace => {
                        if let Some(earlier) = earlier {
                            come[earlier] = None;
                        }
                    }
                }
            }
            for (at, key) in &keys {
                let (known, places) = &mut own[*at];
                let (number, is_new) = known.enter(key);
                if is_new { places.push(come.len()) } else { places[number] = come.len() }
            }
            come.push(Some(row));
        }
        self.change.come = come.into_iter().flatten().collect();
        if self.verb == "INSERT" {
            self.count = self.change.come.len();
        }
        Ok(())
    }

    fn changes(&mut self, gateway: &mut Gateway) -> Vec<(usize, Request)> {
        let shards = gateway.settings.shards;
        if gateway.current.is_some() && gateway.catalog.is_linked(&self.table.name) {
            self.follows = gateway.follows(&self.table, &self.change, self.verb);
        }
        if let Some(own) = gateway.own() {
            let gone = self.change.gone.iter().map(|(_, number)| (*number, true));
            let come = self.change.come.iter().filter_map(|row| row.last());
            let come = come.map(|it| (super::change::number(it), false));
            own.touch(&self.table.name, gone.chain(come));
        }
        let mut each: Vec<(Vec<i64>, Vec<Row>)> = vec![Default::default(); shards];
        let change = core::mem::take(&mut self.change);
        gateway.statistics.entry(self.table.name.clone()).or_default().see(&change.come);
        let (mut rounds, mut queued) = (Vec::new(), Vec::new());
        for index in &self.table.indexes {
            let Some(entries) = &index.entries else { continue };
            let delta = delta(&self.table, index, &change);
            if index.scope == IndexScope::Async {
                queued.push((index.name.clone(), delta));
            } else {
                rounds.push(gateway.apply(entries, &delta));
            }
        }
        rounds.retain(|it| !it.is_empty());
        if self.is_reference() {
            let gone: Vec<i64> = change.gone.iter().map(|it| it.1).collect();
            each = vec![(gone, change.come); shards];
        } else {
            for (shard, number) in change.gone {
                each[shard].0.push(number);
            }
            for row in change.come {
                each[self.shard(gateway, &row)].1.push(row);
            }
        }
        let more = each.iter().map(|(gone, come)| come.len() as i64 - gone.len() as i64).collect();
        self.phase = Phase::Change(more, rounds, queued);
        round(&self.table, each)
    }
}
