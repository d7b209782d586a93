//! Row locking for UPDATE, DELETE and `SELECT ... FOR UPDATE`.
//!
//! If a row changed after the snapshot, READ COMMITTED reruns the query against its latest version,
//! like PostgreSQL's EvalPlanQual. Stricter levels raise a serialization failure (first updater
//! wins).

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
    pub(super) at: usize,
    pub(super) strength: Strength,
}

/// Resumable state of locking the rows that a statement has read.
#[derive(Clone, Debug)]
pub(super) struct Hold {
    pub(super) then: Then,
    again: Box<Read>,
    targets: Vec<Target>,
    busy: Busy,
    /// `None` for SELECT, `Some(None)` for DELETE; for UPDATE, the table and the assigned columns.
    writes: Option<Option<(Rc<Table>, Vec<usize>)>>,
    /// So many are wanted.
    most: Option<u64>,
    /// Lock in row ID order, so that behavior does not depend on row placement.
    sorts: bool,
    rows: Vec<Row>,
    /// Index of the next row to lock.
    next: usize,
    /// Output for each row processed so far; empty while its recheck is pending or if that failed.
    held: Vec<Vec<Row>>,
    /// Concurrently updated rows: the slot in `locked` and the row ID for each target.
    changed: Vec<(usize, Vec<i64>)>,
}

pub(super) enum Held {
    Waits,
    /// Rerun the query against the latest versions of these rows.
    Again(Newest),
    Done(Vec<Row>),
}

/// Whether an UPDATE changes a column of a unique index. In `row`, the new values follow the row
/// ID.
pub(super) fn renews(table: &Table, places: &[usize], row: &[Value]) -> bool {
    let new = row.get(table.columns.len() + 1..).unwrap_or_default();
    let mut changed = places.iter().zip(new).filter(|(at, new)| row[**at] != **new);
    changed.any(|(at, _)| table.indexes.iter().any(|it| it.unique && it.names(*at)))
}

impl Hold {
    /// Wraps a continuation that needs row locks; returns any other unchanged as `Err`.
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

    /// Accepts the result of the initial read or of a recheck.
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

    /// Locks rows in order until done, blocked or in need of a recheck.
    pub(super) fn go_on(&mut self, gateway: &mut Gateway, own: u64) -> Outcome<Held> {
        'rows: while let Some(row) = self.rows.get(self.next) {
            let count = || self.held.iter().map(Vec::len).sum::<usize>() as u64;
            if self.most.is_some_and(|most| count() >= most) {
                break;
            }
            let (mut changed, mut gone) = (false, false);
            for target in &self.targets {
                // The row ID is NULL on the unmatched side of an outer join.
                let Value::Integer(number) = row[target.at] else { continue };
                let is_renewed = self.writes.as_ref().and_then(Option::as_ref);
                let is_renewed = is_renewed.is_some_and(|(table, at)| renews(table, at, row));
                let strength = if is_renewed { Strength::Update } else { target.strength };
                let on = On::Row(Rc::clone(&target.table), number);
                // Above READ COMMITTED, fail without waiting if the row has already changed.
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
            // Recheck now, to avoid locking more rows than LIMIT needs.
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
    /// Handles a row changed since the snapshot: a serialization failure at any level above READ
    /// COMMITTED.
    pub(super) fn refuse_changed(&self, own: u64, is_gone: bool) -> Outcome<()> {
        if self.open.get(&own).is_none_or(|own| own.level() == Level::ReadCommitted) {
            return Ok(());
        }
        let what = if is_gone { "delete" } else { "update" };
        Err(Problem::new(format!("could not serialize access due to concurrent {what}")))
    }
}

impl Gateway {
    /// Records a lock wait, or fails if it would deadlock.
    pub(super) fn wait(&mut self, own: u64, whom: Vec<u64>) -> Outcome<()> {
        if self.transactions.locks.wait(own, whom) {
            Ok(())
        } else {
            Err(Problem::new("deadlock detected"))
        }
    }
}
