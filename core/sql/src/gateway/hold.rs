//! Rows are locked before they are changed, or because a query says FOR UPDATE.
//!
//! Who has to wait for a row looks at it again afterwards: under READ COMMITTED the statement is asked once more with the
//! newest state of that row, under REPEATABLE READ it is refused.

use super::Gateway;
use super::change::{Then, number};
use super::lock::On;
use super::read::Read;
use crate::catalog::Table;
use crate::parse::ast::{Busy, Strength};
use crate::parse::statement::Level;
use crate::problem::{Outcome, Problem};
use crate::shard::Newest;
use crate::value::{Row, Value};
use alloc::boxed::Box;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;

/// A table whose rows are locked.
#[derive(Clone, Debug)]
pub(super) struct Target {
    pub(super) table: Rc<str>,
    /// The place of the number of its row among the values that were read.
    pub(super) at: usize,
    pub(super) strength: Strength,
}

/// Rows that are being locked.
#[derive(Clone, Debug)]
pub(super) struct Hold {
    /// What is done with them.
    pub(super) then: Then,
    /// How they are read again.
    again: Box<Read>,
    targets: Vec<Target>,
    busy: Busy,
    /// They are changed, too: for an UPDATE the table, and the places that get new values.
    writes: Option<Option<(Rc<Table>, Vec<usize>)>>,
    /// So many are wanted.
    most: Option<u64>,
    /// They are locked in the order of their numbers: nobody asked for another one, and so it does not matter where they lie.
    sorts: bool,
    rows: Vec<Row>,
    /// The next row.
    next: usize,
    /// What became of those before it.
    held: Vec<Vec<Row>>,
    /// Rows that others have changed: their places in `held`, and their numbers.
    changed: Vec<(usize, Vec<i64>)>,
}

/// How it goes on.
pub(super) enum Held {
    /// Another transaction has a lock.
    Waits,
    /// They are read again, these as they are now.
    Again(Newest),
    /// All are locked.
    Done(Vec<Row>),
}

/// Whether an UPDATE changes something of a row that must be unique. Behind the row stand the new values.
pub(super) fn renews(table: &Table, places: &[usize], row: &[Value]) -> bool {
    let new = row.get(table.columns.len() + 1..).unwrap_or_default();
    let mut changed = places.iter().zip(new).filter(|(at, new)| row[**at] != **new);
    changed.any(|(at, _)| table.indexes.iter().any(|it| it.unique && it.names(*at)))
}

impl Hold {
    /// What has to be locked before something is done with rows; nothing for most statements.
    pub(super) fn of(then: Then, read: &Read) -> Result<Self, Then> {
        let target = |table: &Table, at: usize, strength| Target {
            table: table.name.as_str().into(),
            at,
            strength,
        };
        let (targets, busy, writes, most, sorts) = match &then {
            Then::Update(table, places, _) => {
                let target = target(table, table.columns.len(), Strength::NoKeyUpdate);
                let writes = Some(Some((Rc::clone(table), places.clone())));
                (vec![target], Busy::Wait, writes, None, true)
            }
            Then::Delete(table, wish) => {
                let at = if wish.whole { table.columns.len() } else { 1 };
                (vec![target(table, at, Strength::Update)], Busy::Wait, Some(None), None, true)
            }
            Then::Lock(lock) => {
                let most = lock.most.map(|most| most.saturating_add(lock.skip));
                (lock.targets.clone(), lock.busy, None, most, lock.sorts)
            }
            _ => return Err(then),
        };
        let again = Box::new(read.clone());
        let (rows, held, changed) = (Vec::new(), Vec::new(), Vec::new());
        Ok(Self { then, again, targets, busy, writes, most, sorts, rows, next: 0, held, changed })
    }

    fn numbers(&self, row: &Row) -> Vec<i64> {
        self.targets.iter().map(|it| number(&row[it.at])).collect()
    }

    /// Takes rows that were read: all at first, then those that others had changed.
    pub(super) fn take(&mut self, rows: Vec<Row>) {
        if self.changed.is_empty() {
            self.rows = rows;
            if self.sorts {
                let mut rows = core::mem::take(&mut self.rows);
                rows.sort_by_cached_key(|row| self.numbers(row));
                self.rows = rows;
            }
            return;
        }
        for row in rows {
            let numbers = self.numbers(&row);
            if let Some((at, _)) = self.changed.iter().find(|(_, known)| *known == numbers) {
                self.held[*at].push(row);
            }
        }
        self.changed.clear();
    }

    /// How a row is read again.
    pub(super) fn read(&self) -> Box<Read> {
        self.again.clone()
    }

    fn newest(&self) -> Newest {
        let rows = |(at, target): (usize, &Target)| {
            let numbers = self.changed.iter().map(|(_, numbers)| numbers[at]).collect();
            (Rc::clone(&target.table), numbers)
        };
        Some(self.targets.iter().enumerate().map(rows).collect())
    }

    /// Locks row after row.
    pub(super) fn go_on(&mut self, gateway: &mut Gateway, own: u64) -> Outcome<Held> {
        'rows: while let Some(row) = self.rows.get(self.next) {
            let count = || self.held.iter().map(Vec::len).sum::<usize>() as u64;
            if self.most.is_some_and(|most| count() >= most) {
                break;
            }
            let (mut changed, mut gone) = (false, false);
            for target in &self.targets {
                // A join may have left this side empty.
                let Value::Integer(number) = row[target.at] else { continue };
                let is_renewed = self.writes.as_ref().and_then(Option::as_ref);
                let is_renewed = is_renewed.is_some_and(|(table, at)| renews(table, at, row));
                let strength = if is_renewed { Strength::Update } else { target.strength };
                let on = On::Row(Rc::clone(&target.table), number);
                // Who is to see one state need not wait for a row that is another one already.
                if let Some(is_gone) = gateway.transactions.changed(own, &target.table, number) {
                    gateway.transactions.refuse_changed(own, is_gone)?;
                }
                let locks = &mut gateway.transactions.locks;
                if let Err(whom) = locks.take(own, on, strength, self.writes.is_some()) {
                    match self.busy {
                        Busy::Wait => {
                            gateway.wait(own, whom)?;
                            return Ok(Held::Waits);
                        }
                        Busy::Fail => {
                            let table = &target.table;
                            return Err(Problem::new(format!(
                                "could not obtain lock on row in relation \"{table}\""
                            )));
                        }
                        Busy::Skip => {
                            self.next += 1;
                            continue 'rows;
                        }
                    }
                }
                if let Some(is_gone) = gateway.transactions.changed(own, &target.table, number) {
                    gateway.transactions.refuse_changed(own, is_gone)?;
                    (changed, gone) = (true, gone || is_gone);
                }
            }
            gateway.transactions.locks.go_on(own);
            self.next += 1;
            if gone {
                continue;
            }
            if !changed {
                self.held.push(vec![Rc::clone(row)]);
                continue;
            }
            let numbers = self.numbers(row);
            if !self.changed.iter().any(|(_, known)| *known == numbers) {
                self.changed.push((self.held.len(), numbers));
                self.held.push(Vec::new());
            }
            // Whether this row counts must be known before more are locked than are wanted.
            if self.most.is_some() {
                break;
            }
        }
        if !self.changed.is_empty() {
            return Ok(Held::Again(self.newest()));
        }
        Ok(Held::Done(core::mem::take(&mut self.held).into_iter().flatten().collect()))
    }
}

impl super::Transactions {
    /// Refuses to go on with a row that somebody has changed since the transaction looked, if it is to see one state.
    pub(super) fn refuse_changed(&self, own: u64, is_gone: bool) -> Outcome<()> {
        if self.open.get(&own).is_none_or(|own| own.level() == Level::ReadCommitted) {
            return Ok(());
        }
        let what = if is_gone { "delete" } else { "update" };
        Err(Problem::new(format!("could not serialize access due to concurrent {what}")))
    }
}

impl Gateway {
    /// A transaction waits for others, unless they wait for it.
    pub(super) fn wait(&mut self, own: u64, whom: Vec<u64>) -> Outcome<()> {
        if self.transactions.locks.wait(own, whom) {
            Ok(())
        } else {
            Err(Problem::new("deadlock detected"))
        }
    }
}
