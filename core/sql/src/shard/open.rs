//! Shard-side MVCC and the two-phase commit participant.
//!
//! Tables hold the latest committed rows, and uncommitted writes are kept apart as intents. A
//! commit moves the replaced versions to an undo log for older snapshots (as in InnoDB and Oracle,
//! unlike PostgreSQL). Nothing blocks here, because the gateway owns all locks. Rollback needs no
//! message: a shard discards the intents that the gateway no longer lists.

use super::sight::{Covers, Others};
use super::store::Part;
use super::{Answer, Request, Scene, Snapshot, Store, Tide};
use crate::problem::{Outcome, Problem};
use crate::value::{Row, Value};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;

pub const LOST: &str = "a shard was restarted and has lost what the transaction had changed there";

/// An uncommitted row version; `row` is `None` for a deletion.
#[derive(Clone, Debug)]
struct Wrote {
    /// Sequence number of the write within its transaction.
    change: u32,
    table: Rc<str>,
    number: i64,
    row: Option<Row>,
}

/// A transaction's intents on one shard, ordered by write ID.
#[derive(Clone, Debug)]
pub struct Open {
    number: u64,
    wrote: Vec<Wrote>,
    /// Prepared intents are retained until the gateway decides.
    prepared: bool,
}

/// A row's version before `commit`; `row` is `None` if that commit inserted it.
#[derive(Clone, Debug)]
struct Old {
    commit: u64,
    table: Rc<str>,
    number: i64,
    row: Option<Row>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Transactions {
    open: Vec<Open>,
    old: Vec<Old>,
    /// All transactions with lower IDs have finished.
    floor: u64,
    /// Committed transactions at or above `min_active_txn`.
    over: Vec<u64>,
}

impl Snapshot {
    /// Whether this commit sequence number is visible.
    #[must_use]
    pub fn sees(&self, commit: u64) -> bool {
        commit <= self.upto && !self.without.contains(&commit)
    }
}

impl Transactions {
    fn pass(&mut self, tide: Tide) {
        self.floor = self.floor.max(tide.transaction);
        let floor = self.floor;
        self.open.retain(|open| open.number >= floor);
        self.over.retain(|number| *number >= floor);
        self.old.retain(|old| old.commit > tide.commit);
    }

    fn is_over(&self, number: u64) -> bool {
        number < self.floor || self.over.contains(&number)
    }

    /// Returns the intents of the sorted `write_ids`. Fails if a restart lost any.
    fn wrote<'t>(
        &'t self,
        number: u64,
        changes: &'t [u32],
    ) -> Outcome<impl Iterator<Item = &'t Wrote>> {
        let open = self.open.iter().find(|open| open.number == number);
        let wrote = open.map_or(&[][..], |open| &open.wrote);
        let is_known =
            |change: &u32| wrote.binary_search_by(|wrote| wrote.change.cmp(change)).is_ok();
        if !changes.iter().all(is_known) {
            return Err(Problem::new(LOST).hint("begin the transaction again"));
        }
        Ok(wrote.iter().filter(|it| changes.binary_search(&it.change).is_ok()))
    }
}

impl Store {
    #[must_use]
    pub fn open(&self) -> usize {
        self.transactions.open.len()
    }

    #[must_use]
    pub fn prepared(&self) -> usize {
        self.transactions.open.iter().filter(|open| open.prepared).count()
    }

    /// Returns a prepared transaction for writing to the log.
    #[must_use]
    pub fn promised(&self, number: u64) -> Option<Open> {
        self.transactions.open.iter().find(|open| open.number == number && open.prepared).cloned()
    }

    /// Restores a prepared transaction during recovery.
    pub fn keep(&mut self, open: Open) {
        if !self.transactions.is_over(open.number) {
            self.transactions.open.retain(|it| it.number != open.number);
            self.transactions.open.push(open);
        }
    }

    pub(super) fn within(&mut self, scene: &Scene, request: &Request) -> (Answer, u64) {
        self.transactions.pass(scene.tide);
        if let Request::Run(step, _) = request {
            self.want(step);
        }
        let (mut work, transactions) = (request.rows(), &self.transactions);
        let done = if transactions.is_over(scene.transaction) {
            Err(Problem::new("this transaction is over"))
        } else {
            match request {
                Request::Run(step, given) => self.covers(scene, false).and_then(|covers| {
                    let (answer, done) = self.run(step, given, Some(&covers));
                    work = done;
                    answer
                }),
                Request::Find(table, index, keys) => self
                    .covers(scene, true)
                    .and_then(|covers| self.find(table, (*index, keys), Some(&covers)))
                    .map(Answer::Rows),
                Request::Change(table, gone, come) => {
                    self.write(scene, table, gone, come).map(|()| Answer::Done)
                }
                Request::Define(_)
                | Request::Forget(_)
                | Request::Within(..)
                | Request::Prepare(..)
                | Request::Commit(..) => Err(Problem::new("a transaction cannot do this")),
            }
        };
        (done.unwrap_or_else(Answer::Failed), work)
    }

    /// Builds a transaction's view: undo records for its snapshot (skipped if `newest`), then its
    /// own intents.
    fn covers(&self, scene: &Scene, newest: bool) -> Outcome<Covers> {
        let mut others: BTreeMap<Rc<str>, Others> = BTreeMap::new();
        if !newest {
            let unseen = |old: &&Old| !scene.snapshot.sees(old.commit);
            for old in self.transactions.old.iter().rev().filter(unseen) {
                let of = others.entry(Rc::clone(&old.table)).or_default();
                of.insert(old.number, old.row.clone());
            }
            for (table, numbers) in scene.newest.iter().flat_map(|newest| newest.iter()) {
                if let Some(of) = others.get_mut(table) {
                    numbers.iter().for_each(|number| {
                        of.remove(number);
                    });
                }
            }
        }
        for wrote in self.transactions.wrote(scene.transaction, &scene.changes)? {
            let of = others.entry(Rc::clone(&wrote.table)).or_default();
            of.insert(wrote.number, wrote.row.clone());
        }
        self.laid(&others)
    }

    fn laid(&self, others: &BTreeMap<Rc<str>, Others>) -> Outcome<Covers> {
        let mut covers = Covers::default();
        for (table, others) in others.iter().filter(|(_, others)| !others.is_empty()) {
            covers.lay(self.known(table)?.table(), others);
        }
        Ok(covers)
    }

    /// Records write intents after checking uniqueness. Idempotent per write ID.
    fn write(&mut self, scene: &Scene, table: &str, gone: &[i64], come: &[Row]) -> Outcome<()> {
        let change = scene.next;
        let open = self.transactions.open.iter().find(|it| it.number == scene.transaction);
        if open.and_then(|it| it.wrote.last()).is_some_and(|last| last.change >= change) {
            // A retransmission, or a delayed write that has since been rolled back.
            return Ok(());
        }
        let name: Rc<str> = table.into();
        let wrote = |number: i64, row: Option<Row>| {
            let table = Rc::clone(&name);
            Wrote { change, table, number, row }
        };
        let mut new: Vec<Wrote> = gone.iter().map(|number| wrote(*number, None)).collect();
        for (at, row) in come.iter().enumerate() {
            super::store::writes(self.watch, at)?;
            new.push(wrote(super::store::number(row), Some(Rc::clone(row))));
        }
        self.refuse_twins(scene, table, &new, come)?;
        let transactions = &mut self.transactions;
        let at = transactions.open.iter().position(|it| it.number == scene.transaction);
        let at = at.unwrap_or_else(|| {
            let number = scene.transaction;
            transactions.open.push(Open { number, wrote: Vec::new(), prepared: false });
            transactions.open.len() - 1
        });
        let open = &mut transactions.open[at];
        // Drop rolled-back intents.
        open.wrote.retain(|wrote| scene.changes.binary_search(&wrote.change).is_ok());
        open.wrote.append(&mut new);
        Ok(())
    }

    fn refuse_twins(&self, scene: &Scene, name: &str, new: &[Wrote], come: &[Row]) -> Outcome<()> {
        let table = Rc::clone(self.known(name)?.table());
        if come.is_empty() || !table.indexes.iter().any(|index| index.unique) {
            return Ok(());
        }
        let mut others = Others::new();
        let own = self.transactions.wrote(scene.transaction, &scene.changes)?;
        for wrote in own.filter(|wrote| &*wrote.table == name).chain(new) {
            others.insert(wrote.number, wrote.row.clone());
        }
        let mut covers = Covers::default();
        covers.lay(&table, &others);
        for (at, index) in
            table.indexes.iter().enumerate().filter(|(_, index)| index.is_checked_locally())
        {
            for (place, row) in come.iter().enumerate() {
                super::store::writes(self.watch, place)?;
                let key: Row = index.key(row).into();
                // NULL keys never conflict.
                if key.iter().any(Value::is_null) {
                    continue;
                }
                let keys = core::slice::from_ref(&key);
                if self.find(name, (at, keys), Some(&covers))?.len() > 1 {
                    return Err(table.taken(index, &key));
                }
            }
        }
        Ok(())
    }

    /// Votes to commit if all listed writes are present, and discards any others.
    pub(super) fn prepare(&mut self, number: u64, changes: &[u32]) -> Outcome<()> {
        if self.transactions.is_over(number) {
            return Err(Problem::new("this transaction is over"));
        }
        self.transactions.wrote(number, changes).map(drop)?;
        if let Some(open) = self.transactions.open.iter_mut().find(|it| it.number == number) {
            open.wrote.retain(|wrote| changes.binary_search(&wrote.change).is_ok());
            open.prepared = true;
        }
        Ok(())
    }

    /// Applies a prepared transaction's intents. Idempotent.
    pub(super) fn commit(&mut self, number: u64, commit: u64, tide: Tide) -> Outcome<()> {
        let at = self.transactions.open.iter().position(|it| it.number == number);
        if let Some(at) = at.filter(|at| self.transactions.open[*at].prepared) {
            let open = self.transactions.open.remove(at);
            let mut last: BTreeMap<Rc<str>, Others> = BTreeMap::new();
            for wrote in open.wrote {
                last.entry(wrote.table).or_default().insert(wrote.number, wrote.row);
            }
            for (table, rows) in last.iter() {
                let part = self.known_mut(table)?;
                let olds = part.replace(rows);
                let olds = olds.into_iter().map(|(number, row)| {
                    let table = Rc::clone(table);
                    Old { commit, table, number, row }
                });
                self.transactions.old.extend(olds);
            }
            self.transactions.over.push(number);
        }
        self.transactions.pass(tide);
        Ok(())
    }
}

impl Open {
    /// Simulated size in the log.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let rows = self.wrote.iter().map(|wrote| {
            16 + wrote.row.iter().flat_map(|row| row.iter()).map(Value::bytes).sum::<u64>()
        });
        rows.sum()
    }
}

impl Part {
    /// Installs row versions and returns their before images.
    fn replace(&mut self, rows: &Others) -> Vec<(i64, Option<Row>)> {
        let olds = rows.keys().map(|number| (*number, self.take(*number)));
        let olds = olds.collect();
        rows.values().flatten().for_each(|row| self.put(row));
        olds
    }
}
