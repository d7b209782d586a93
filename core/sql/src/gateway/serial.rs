//! Serializable snapshot isolation (SSI; Cahill, Röhm and Fekete, 2008), with the commit ordering
//! and read-only optimizations of Ports and Grittner (2012).
//!
//! A transaction that reads data without seeing a concurrent write to it has an rw-conflict out to
//! the writer. Every serialization anomaly contains a dangerous structure `in -> pivot -> out` of
//! two such edges in which `out` commits first. One of the three is aborted, so false positives are
//! possible.
//!
//! Unlike PostgreSQL's tuple and page locks, predicate locks here are the scan predicates
//! themselves, which also catches phantoms.

use super::Gateway;
use crate::dialect::Dialect;
use crate::limit;
use crate::plan::{Operation, Plan, PlanExpr};
use crate::problem::{Outcome, Problem};
use crate::rule::plain;
use crate::shard::Snapshot;
use crate::step::{Code, Meter, Run};
use crate::value::Row;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;

const REFUSED: &str =
    "could not serialize access due to read/write dependencies among transactions";

/// A SIREAD lock on the rows of a table that satisfy all conditions.
#[derive(Clone, Debug)]
pub(super) struct Look {
    table: Rc<str>,
    conditions: Vec<Code>,
}

/// A table and a row's before or after image. `None` is an unknown row and matches every predicate.
type Changed = (Rc<str>, Option<Row>);

#[derive(Clone, Debug, Default)]
struct Marks {
    snapshot: Snapshot,
    looks: Vec<Look>,
    changed: Vec<Changed>,
    /// Readers that must serialize before this transaction; `out_conflicts` are writers that must
    /// follow it.
    before: Vec<u64>,
    behind: Vec<u64>,
    /// Commit sequence number, once committed.
    commit: Option<u64>,
    /// Chosen as a victim; fails at its next check.
    doomed: bool,
    /// A prepared transaction cannot be a victim and may commit at any time.
    prepared: bool,
    /// Declared READ ONLY.
    read_only: bool,
}

/// The rw-conflict graph of active serializable transactions and the committed ones that overlap
/// them.
#[derive(Clone, Debug, Default)]
pub(super) struct Serial(BTreeMap<u64, Marks>);

/// Returns one lock for each table scan in the plan, including subqueries.
pub(super) fn looks(plan: &Plan) -> Vec<Look> {
    let mut all = Vec::new();
    gather(plan, &mut all);
    all
}

fn gather(plan: &Plan, all: &mut Vec<Look>) {
    let look = |table: &str, conditions| Look { table: table.into(), conditions };
    match &plan.operation {
        Operation::Scan(table) => all.push(look(&table.name, Vec::new())),
        Operation::Filter(input, conditions) => match &input.operation {
            Operation::Scan(table) => {
                // Dropping a predicate with a subquery is safe: it only widens the lock.
                let codes = conditions.iter().filter_map(|it| plain(it, &input.columns).ok());
                all.push(look(&table.name, codes.collect()));
            }
            _ => gather(input, all),
        },
        _ => plan.inputs(&mut |input| gather(input, all)),
    }
    plan.expressions(&mut |expr| queries(expr, all));
}

fn queries(expr: &PlanExpr, all: &mut Vec<Look>) {
    if let Some(query) = expr.own_query() {
        gather(query, all);
    }
    expr.parts(&mut |part| queries(part, all));
}

impl Look {
    fn finds(&self, (table, row): &Changed) -> bool {
        if self.table != *table {
            return false;
        }
        let Some(row) = row else { return true };
        let meter = Meter::new(limit::WORK);
        let dialect = Dialect::Postgres;
        let run = Run { dialect, store: None, given: &[], outer: None, meter: &meter };
        // Conservatively treat an evaluation error as a match.
        self.conditions.iter().all(|it| run.truth(it, row).map_or(true, |it| it == Some(true)))
    }
}

impl Serial {
    /// Starts tracking a transaction when it takes its snapshot.
    pub(super) fn enter(&mut self, number: u64, snapshot: &Snapshot, read_only: bool) {
        let marks = || Marks { snapshot: snapshot.clone(), read_only, ..Marks::default() };
        self.0.entry(number).or_insert_with(marks);
    }

    pub(super) fn writers(&self) -> Vec<u64> {
        self.0
            .iter()
            .filter(|(_, it)| it.commit.is_none() && !it.read_only)
            .map(|(number, _)| *number)
            .collect()
    }

    /// Returns the commit sequence numbers of the transaction's committed out-conflicts.
    pub(super) fn commits_behind(&self, number: u64) -> Vec<u64> {
        let behind = self.0.get(&number).map_or(&[][..], |it| &it.behind);
        behind.iter().filter_map(|it| self.0.get(it)?.commit).collect()
    }

    /// Runs the last check that can fail this transaction. Later conflicts abort other transactions
    /// instead.
    pub(super) fn prepare(&mut self, number: u64) -> Outcome<()> {
        self.check(number)?;
        if let Some(own) = self.0.get_mut(&number) {
            own.prepared = true;
        }
        self.check(number)
    }

    pub(super) fn has(&self, number: u64) -> bool {
        self.0.contains_key(&number)
    }

    /// Returns the other transactions that are invisible to this one's snapshot.
    fn beside(&self, number: u64) -> Vec<u64> {
        let Some(own) = self.0.get(&number) else { return Vec::new() };
        let unseen = |it: &Marks| it.commit.is_none_or(|commit| !own.snapshot.sees(commit));
        let others = self.0.iter().filter(|(other, it)| **other != number && unseen(it));
        others.map(|(other, _)| *other).collect()
    }

    fn order(&mut self, first: u64, second: u64) {
        for (one, other, is_first) in [(first, second, true), (second, first, false)] {
            if let Some(marks) = self.0.get_mut(&one) {
                let list = if is_first { &mut marks.behind } else { &mut marks.before };
                if !list.contains(&other) {
                    list.push(other);
                }
            }
        }
    }

    pub(super) fn look(&mut self, number: u64, looks: Vec<Look>) -> Outcome<()> {
        for other in self.beside(number) {
            let changed = self.0.get(&other).map_or(&[][..], |it| &it.changed);
            if changed.iter().any(|row| looks.iter().any(|look| look.finds(row))) {
                self.order(number, other);
            }
        }
        if let Some(own) = self.0.get_mut(&number) {
            own.looks.extend(looks);
        }
        self.check(number)
    }

    fn change(&mut self, number: u64, changed: Vec<Changed>) -> Outcome<()> {
        for other in self.beside(number) {
            let looks = self.0.get(&other).map_or(&[][..], |it| &it.looks);
            if looks.iter().any(|look| changed.iter().any(|row| look.finds(row))) {
                self.order(other, number);
            }
        }
        if let Some(own) = self.0.get_mut(&number) {
            own.changed.extend(changed);
        }
        self.check(number)
    }

    /// Dooms a victim in every dangerous structure, and fails if this transaction is doomed.
    pub(super) fn check(&mut self, number: u64) -> Outcome<()> {
        while let Some(victim) = self.victim() {
            if let Some(marks) = self.0.get_mut(&victim) {
                marks.doomed = true;
            }
        }
        match self.0.get(&number) {
            Some(own) if own.doomed => Err(Problem::new(REFUSED).hint("try it again")),
            _ => Ok(()),
        }
    }

    /// Finds a dangerous structure and returns the transaction to abort, preferring the pivot.
    fn victim(&self) -> Option<u64> {
        let is_open = |it: &Marks| it.commit.is_none() && !it.doomed && !it.prepared;
        for (number, pivot) in self.0.iter().filter(|(_, it)| !it.doomed) {
            for behind in &pivot.behind {
                let Some(last) = self.0.get(behind).filter(|it| !it.doomed) else { continue };
                // An active transaction may still commit first.
                let commit = last.commit.unwrap_or(u64::MAX);
                if pivot.commit.is_some_and(|it| it < commit) {
                    continue;
                }
                for first in &pivot.before {
                    let Some(marks) = self.0.get(first).filter(|it| !it.doomed) else { continue };
                    let is_later = marks.commit.is_none_or(|it| it >= commit);
                    // A read-only transaction is safe unless `out_txn` committed before its
                    // snapshot.
                    let reads = marks.commit.is_some() && marks.changed.is_empty();
                    if !is_later || reads && !marks.snapshot.sees(commit) {
                        continue;
                    }
                    if is_open(last) {
                        // If `out_txn` committed, no abortable transaction would remain.
                        if pivot.prepared && (marks.prepared || first == behind) {
                            return Some(*behind);
                        }
                        continue;
                    }
                    if is_open(pivot) {
                        return Some(*number);
                    }
                    if is_open(marks) {
                        return Some(*first);
                    }
                }
            }
        }
        None
    }

    pub(super) fn commit(&mut self, number: u64, commit: u64) {
        if let Some(own) = self.0.get_mut(&number) {
            own.commit = Some(commit);
            let _ = self.check(0);
        }
        self.forget();
    }

    pub(super) fn abort(&mut self, number: u64) {
        if self.0.get(&number).is_some_and(|it| it.commit.is_none()) {
            self.0.remove(&number);
            for marks in self.0.values_mut() {
                marks.before.retain(|it| *it != number);
                marks.behind.retain(|it| *it != number);
            }
            self.forget();
        }
    }

    /// Drops committed transactions that every active snapshot sees.
    fn forget(&mut self) {
        let open: Vec<Snapshot> = self
            .0
            .values()
            .filter(|it| it.commit.is_none())
            .map(|it| it.snapshot.clone())
            .collect();
        let unseen = |it: &Marks| {
            it.commit.is_none_or(|commit| !open.iter().all(|snapshot| snapshot.sees(commit)))
        };
        // Keep the out-conflicts of retained transactions: they can still complete a dangerous
        // structure.
        let beside = self.0.values().filter(|it| unseen(it));
        let behind: Vec<u64> = beside.flat_map(|it| it.behind.iter().copied()).collect();
        self.0.retain(|number, it| unseen(it) || behind.contains(number));
    }
}

impl Gateway {
    pub(super) fn is_watched(&self) -> bool {
        self.current.is_some_and(|own| self.transactions.serial.has(own))
    }

    /// Records the before and after images of a write. `unknown` means that some images are
    /// unavailable.
    pub(super) fn watch(&mut self, table: &str, rows: &[&[Row]], unknown: bool) -> Outcome<()> {
        let Some(own) = self.current.filter(|_| self.is_watched()) else { return Ok(()) };
        let table: Rc<str> = table.into();
        let rows = rows.iter().copied().flatten().map(|row| Some(Rc::clone(row)));
        let rows = rows.chain(unknown.then_some(None));
        let changed = rows.map(|row| (Rc::clone(&table), row)).collect();
        self.transactions.serial.change(own, changed)
    }
}
