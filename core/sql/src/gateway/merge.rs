//! `INSERT ... ON CONFLICT DO NOTHING` and `DO UPDATE`.

use super::change::{number, place};
use super::read::Read;
use super::write::{Phase, Write, Wrote};
use super::{Gateway, default};
use crate::bind::{Binder, Over};
use crate::catalog::Table;
use crate::parse::ast::Name;
use crate::parse::statement::{self, Target};
use crate::partial::Partial;
use crate::problem::{Outcome, Problem};
use crate::shard::Answer;
use crate::step::Keys;
use crate::value::{Row, Value};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

#[derive(Clone, Debug)]
pub(super) struct Merge {
    /// Positions of the unique indexes checked for conflicts.
    pub(super) arbiters: Vec<usize>,
    /// Assigned columns and their expressions; `None` for DO NOTHING.
    change: Option<(Vec<usize>, Over)>,
}

impl Merge {
    pub(super) fn changes(&self) -> bool {
        self.change.is_some()
    }
}

impl Gateway {
    pub(super) fn merge(
        &self,
        table: &Rc<Table>,
        alias: Option<&Name>,
        merge: &statement::Merge,
    ) -> Outcome<Rc<Merge>> {
        let among = self.partial(table, alias, merge.among.as_ref())?;
        let arbiters = arbiters(table, merge, among.as_ref())?;
        let Some((set, filter)) = &merge.change else {
            return Ok(Rc::new(Merge { arbiters, change: None }));
        };
        let mut places = Vec::with_capacity(set.len());
        let mut values = Vec::with_capacity(set.len());
        for (name, expr) in set {
            let at = place(table, name)?;
            if places.contains(&at) {
                return Err(Problem::at(name.span, format!("{} is set twice", name.text)));
            }
            places.push(at);
            values.push(default::value(expr, table, at));
        }
        let binder = Binder::new(&self.catalog, self.settings.dialect);
        let over = binder.merging(table, alias, &values, filter.as_ref())?;
        Ok(Rc::new(Merge { arbiters, change: Some((places, over)) }))
    }

    /// Plans the evaluation of expressions over materialized rows.
    pub(super) fn over(&self, over: &Over, rows: &[Row]) -> Outcome<Read> {
        self.read(over.plan(rows), &over.known, false)
    }
}

/// Infers the arbiter indexes from a column list or constraint name. A partial index qualifies if
/// the conflict target's WHERE implies its predicate.
fn arbiters(
    table: &Table,
    merge: &statement::Merge,
    among: Option<&Partial>,
) -> Outcome<Vec<usize>> {
    let is_meant = |own: &Partial| among.is_some_and(|it| own.follows_from(&it.condition));
    let indexes = || table.indexes.iter().enumerate();
    let unique =
        || indexes().filter(|(_, it)| it.unique && it.partial.as_ref().is_none_or(is_meant));
    let found: Vec<usize> = match &merge.target {
        Target::Constraint(name) => {
            unique().filter(|(_, it)| it.name == name.text).map(|(at, _)| at).collect()
        }
        Target::Columns(names) => {
            let places = names.iter().map(|it| place(table, it)).collect::<Outcome<Vec<_>>>()?;
            let same = |columns: &[usize]| {
                columns.iter().all(|it| places.contains(it))
                    && places.iter().all(|it| columns.contains(it))
            };
            unique().filter(|(_, it)| same(&it.columns)).map(|(at, _)| at).collect()
        }
    };
    if !found.is_empty() {
        return Ok(found);
    }
    let names: Vec<String> =
        unique().map(|(_, index)| format!("({})", table.names(&index.columns))).collect();
    let problem = Problem::at(merge.span, format!("nothing in {} is unique in this", table.name));
    Err(if names.is_empty() {
        problem
    } else {
        problem.hint(format!("unique: {}", names.join(", ")))
    })
}

impl Write {
    /// Pairs new rows with the existing rows they conflict with. Returns the query that evaluates
    /// DO UPDATE, or `None` after applying DO NOTHING.
    pub(super) fn meet(
        &mut self,
        gateway: &Gateway,
        asked: &[(usize, usize)],
        answers: Vec<Answer>,
    ) -> Outcome<Option<Wrote>> {
        let Some(merge) = self.wish.merge.clone() else { return Ok(None) };
        let table = Rc::clone(&self.table);
        let mut known: Vec<Keys> = table.indexes.iter().map(|_| Keys::default()).collect();
        let mut there: Vec<Vec<(usize, Row)>> = vec![Vec::new(); table.indexes.len()];
        for ((shard, at), answer) in asked.iter().zip(answers) {
            let rows = match answer {
                Answer::Rows(rows) => rows,
                Answer::Failed(problem) => return Err(problem),
                Answer::Done | Answer::Groups(_) => {
                    return Err(Problem::new("a shard did not say what it found"));
                }
            };
            for row in rows {
                if known[*at].enter(&table.indexes[*at].key(&row)).1 {
                    there[*at].push((*shard, row));
                }
            }
        }
        let mut met = Vec::new();
        for (new, row) in self.change.come.iter().enumerate() {
            let found = merge.arbiters.iter().find_map(|at| {
                let key = table.indexes[*at].key(row);
                let is_known = !key.iter().any(Value::is_null);
                known[*at].find(&key).filter(|_| is_known).map(|number| &there[*at][number])
            });
            if let Some((shard, old)) = found {
                met.push((new, *shard, Rc::clone(old)));
            }
        }
        let Some((_, over)) = &merge.change else {
            self.merge(gateway, &met, &[])?;
            return Ok(None);
        };
        let width = table.columns.len();
        let pair = |(new, _, old): &(usize, usize, Row)| -> Row {
            old.iter().chain(&self.change.come[*new][..width]).cloned().collect()
        };
        let pairs: Vec<Row> = met.iter().map(pair).collect();
        self.phase = Phase::Merge(met);
        Ok(Some(Wrote::Read(gateway.over(over, &pairs)?.into())))
    }

    /// Inserts, skips or updates for each new row in order. `evaluated` holds the SET values and
    /// WHERE result for each conflict.
    pub(super) fn merge(
        &mut self,
        gateway: &Gateway,
        met: &[(usize, usize, Row)],
        made: &[Row],
    ) -> Outcome<()> {
        let Some(merge) = self.wish.merge.take() else { return Ok(()) };
        let table = Rc::clone(&self.table);
        let keys = |row: &Row| -> Vec<(usize, Vec<Value>)> {
            let keys = merge.arbiters.iter().map(|at| (*at, table.indexes[*at].key(row)));
            keys.filter(|(_, key)| !key.iter().any(Value::is_null)).collect()
        };
        // Keys written and row IDs updated by this statement so far.
        let mut own: Vec<Keys> = table.indexes.iter().map(|_| Keys::default()).collect();
        let mut changed = Keys::default();
        let mut met = met.iter().zip(0..).peekable();
        for (new, row) in core::mem::take(&mut self.change.come).into_iter().enumerate() {
            let old = met.next_if(|((at, ..), _)| *at == new);
            let again = keys(&row).into_iter().find(|(at, key)| own[*at].find(key).is_some());
            if let Some((at, key)) = again {
                if merge.change.is_none() {
                    continue;
                }
                let problem = table.taken(&table.indexes[at], &key);
                let message = format!("a row would be changed twice: {}", problem.message);
                return Err(Problem::new(message)
                    .hint("the rows of one INSERT must differ in what ON CONFLICT names"));
            }
            let number_of = |row: &Row| [Value::Integer(row.last().map_or(0, number))];
            // The old key of an already updated row no longer conflicts.
            let old = old.filter(|((_, _, old), _)| changed.find(&number_of(old)).is_none());
            let row = match (old, &merge.change) {
                (None, _) => row,
                (Some(_), None) => continue,
                (Some(((_, shard, old), at)), Some((places, _))) => {
                    let made: &[Value] = made.get::<usize>(at).map_or(&[], |it| it);
                    let wanted = made.get(places.len());
                    if wanted
                        .is_some_and(|it| !matches!(it, Value::Boolean(true) | Value::Integer(1)))
                    {
                        continue;
                    }
                    let mut next = old.to_vec();
                    for (place, value) in places.iter().zip(made) {
                        next[*place] = value.clone();
                    }
                    changed.enter(&number_of(old));
                    self.change.old.push(Rc::clone(old));
                    self.change.gone.push((*shard, old.last().map_or(0, number)));
                    gateway.checked(&table, next)?
                }
            };
            for (at, key) in keys(&row) {
                own[at].enter(&key);
            }
            self.change.come.push(row);
        }
        self.count = self.change.come.len();
        self.phase = Phase::Begin;
        Ok(())
    }
}
