//! SERIALIZABLE: transactions that could not have come one after the other are refused (Cahill, Röhm and Fekete, 2008).
//!
//! Whoever reads what another one changes, and does not see the change, must have come before it. If somebody has to come
//! before one transaction and behind another, and that other one was the first to commit, there may be a circle: then one of them is
//! refused. What was read is remembered as the conditions on each table, not as rows; so a row that comes later is noticed too.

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

/// What a transaction is told that could not have come before or behind all others.
const REFUSED: &str =
    "could not serialize access due to read/write dependencies among transactions";

/// Rows of a table that somebody looked for: those for which all conditions hold.
#[derive(Clone, Debug)]
pub(super) struct Look {
    table: Rc<str>,
    conditions: Vec<Code>,
}

/// A row as it was or as it became; none if that is not known.
type Changed = (Rc<str>, Option<Row>);

/// What is remembered of a transaction.
#[derive(Clone, Debug, Default)]
struct Marks {
    snapshot: Snapshot,
    looks: Vec<Look>,
    changed: Vec<Changed>,
    /// Those that must have come before it, and behind it.
    before: Vec<u64>,
    behind: Vec<u64>,
    /// How many had committed when it did, itself among them.
    commit: Option<u64>,
    /// It is refused with its next statement.
    doomed: bool,
    /// It is prepared, so it cannot be refused and may commit at any time.
    prepared: bool,
    /// It began as READ ONLY.
    read_only: bool,
}

/// Transactions that are to be serializable: those that are open, and those that committed beside them.
#[derive(Clone, Debug, Default)]
pub(super) struct Serial(BTreeMap<u64, Marks>);

/// The rows that a plan looks for.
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
                // A condition with a query in it is left out: so more rows count, not fewer.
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
    /// Whether a row is one that was looked for.
    fn finds(&self, (table, row): &Changed) -> bool {
        if self.table != *table {
            return false;
        }
        let Some(row) = row else { return true };
        let meter = Meter::new(limit::WORK);
        let dialect = Dialect::Postgres;
        let run = Run { dialect, store: None, given: &[], outer: None, meter: &meter };
        // What cannot be worked out may be meant.
        self.conditions.iter().all(|it| run.truth(it, row).map_or(true, |it| it == Some(true)))
    }
}

impl Serial {
    /// A transaction looks for the first time.
    pub(super) fn enter(&mut self, number: u64, snapshot: &Snapshot, read_only: bool) {
        let marks = || Marks { snapshot: snapshot.clone(), read_only, ..Marks::default() };
        self.0.entry(number).or_insert_with(marks);
    }

    /// Those that are open and may change rows.
    pub(super) fn writers(&self) -> Vec<u64> {
        self.0
            .iter()
            .filter(|(_, it)| it.commit.is_none() && !it.read_only)
            .map(|(number, _)| *number)
            .collect()
    }

    /// The commits of those that must come behind a transaction.
    pub(super) fn commits_behind(&self, number: u64) -> Vec<u64> {
        let behind = self.0.get(&number).map_or(&[][..], |it| &it.behind);
        behind.iter().filter_map(|it| self.0.get(it)?.commit).collect()
    }

    /// The last moment at which a transaction can be refused. From now on others are refused in its place.
    pub(super) fn prepare(&mut self, number: u64) -> Outcome<()> {
        self.check(number)?;
        if let Some(own) = self.0.get_mut(&number) {
            own.prepared = true;
        }
        self.check(number)
    }

    /// Whether it is to be serializable.
    pub(super) fn has(&self, number: u64) -> bool {
        self.0.contains_key(&number)
    }

    /// The others that a transaction does not see, or that do not see it.
    fn beside(&self, number: u64) -> Vec<u64> {
        let Some(own) = self.0.get(&number) else { return Vec::new() };
        let unseen = |it: &Marks| it.commit.is_none_or(|commit| !own.snapshot.sees(commit));
        let others = self.0.iter().filter(|(other, it)| **other != number && unseen(it));
        others.map(|(other, _)| *other).collect()
    }

    /// One must have come before the other.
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

    /// A transaction looks for rows.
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

    /// A transaction changes rows.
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

    /// Whether a transaction may go on. Others that may not are refused with their next statement.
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

    /// A transaction that stands between two others, of which the later one was the first to commit.
    fn victim(&self) -> Option<u64> {
        let is_open = |it: &Marks| it.commit.is_none() && !it.doomed && !it.prepared;
        for (number, pivot) in self.0.iter().filter(|(_, it)| !it.doomed) {
            for behind in &pivot.behind {
                let Some(last) = self.0.get(behind).filter(|it| !it.doomed) else { continue };
                // One that is still open may commit first.
                let commit = last.commit.unwrap_or(u64::MAX);
                if pivot.commit.is_some_and(|it| it < commit) {
                    continue;
                }
                for first in &pivot.before {
                    let Some(marks) = self.0.get(first).filter(|it| !it.doomed) else { continue };
                    let is_later = marks.commit.is_none_or(|it| it >= commit);
                    // Who only reads, and saw neither, can have come before both.
                    let reads = marks.commit.is_some() && marks.changed.is_empty();
                    if !is_later || reads && !marks.snapshot.sees(commit) {
                        continue;
                    }
                    if is_open(last) {
                        // Its commit would leave nobody who can be refused.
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

    /// A transaction has committed, when so many had.
    pub(super) fn commit(&mut self, number: u64, commit: u64) {
        if let Some(own) = self.0.get_mut(&number) {
            own.commit = Some(commit);
            let _ = self.check(0);
        }
        self.forget();
    }

    /// A transaction is gone.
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

    /// Forgets those that all who are open have seen.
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
        // Whoever is beside those that are open may have somebody behind it that all have seen.
        let beside = self.0.values().filter(|it| unseen(it));
        let behind: Vec<u64> = beside.flat_map(|it| it.behind.iter().copied()).collect();
        self.0.retain(|number, it| unseen(it) || behind.contains(number));
    }
}

impl Gateway {
    /// Whether the statement that is being done belongs to a transaction that is to be serializable.
    pub(super) fn is_watched(&self) -> bool {
        self.current.is_some_and(|own| self.transactions.serial.has(own))
    }

    /// Rows of a table change: as they were, and as they become. `unknown` says that some are not at hand.
    pub(super) fn watch(&mut self, table: &str, rows: &[&[Row]], unknown: bool) -> Outcome<()> {
        let Some(own) = self.current.filter(|_| self.is_watched()) else { return Ok(()) };
        let table: Rc<str> = table.into();
        let rows = rows.iter().copied().flatten().map(|row| Some(Rc::clone(row)));
        let rows = rows.chain(unknown.then_some(None));
        let changed = rows.map(|row| (Rc::clone(&table), row)).collect();
        self.transactions.serial.change(own, changed)
    }
}
