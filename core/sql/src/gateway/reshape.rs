//! Offline ALTER TABLE: adding or dropping columns, adding constraints, and resharding.
//!
//! The gateway reads and validates all rows first, so a rejected statement changes nothing.
//! Resharding moves only rows whose shard changes; adding or dropping a column rewrites the table.

use super::Gateway;
use super::change::{Then, number, place};
use super::global::{round, tell};
use super::job::State;
use super::read::Read;
use crate::bind::Binder;
use crate::catalog::{Catalog, Table};
use crate::limit;
use crate::parse::ast::Name;
use crate::parse::statement::Alteration;
use crate::plan::{Expr, Turn};
use crate::problem::{Outcome, Problem};
use crate::shard::{Request, Rule};
use crate::step::{Code, Inner, Slot};
use crate::value::{Row, Value};
use alloc::format;
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;
use core::ops::Range;

#[derive(Clone, Debug)]
pub(super) struct Reshape {
    old: Rc<Table>,
    new: Rc<Table>,
    /// The catalog to install on success.
    catalog: Catalog,
}

/// Renumbers column references after the column at this position is dropped.
struct Without(usize);

impl Without {
    /// Returns false if `positions` includes the dropped column.
    fn shift(&self, places: &mut [usize]) -> bool {
        let stays = !places.contains(&self.0);
        places.iter_mut().for_each(|at| *at -= usize::from(*at > self.0));
        stays
    }
}

impl Turn<Slot, Inner, Slot, Inner> for Without {
    fn column(&mut self, column: &Slot) -> Outcome<Code> {
        match *column {
            Slot::Here(at) if at != self.0 => {
                Ok(Expr::Column(Slot::Here(at - usize::from(at > self.0))))
            }
            _ => Err(Problem::new("this column is dropped")),
        }
    }

    fn query(&mut self, query: &Inner) -> Outcome<Inner> {
        Ok(query.clone())
    }
}

/// Drops a column. As in PostgreSQL, the table's own indexes and constraints on it go too.
fn drop_column(catalog: &mut Catalog, table: &mut Table, name: &Name) -> Outcome<()> {
    let at = place(table, name)?;
    let refuse = |why: &str| Problem::at(name.span, format!("{} {why}", name.text));
    let mut without = Without(at);
    if table.columns.len() == 1 {
        return Err(refuse("is the only column"));
    }
    if !without.shift(&mut table.sharding.columns) && table.sharding.rule != Rule::Reference {
        return Err(refuse("is the shard key").hint("ALTER TABLE … SHARD BY chooses another one"));
    }
    table.columns.remove(at);
    table.numbered.take_if(|it| !without.shift(core::slice::from_mut(it)));
    table.indexes.retain(|it| !it.names(at));
    for index in &mut table.indexes {
        without.shift(&mut index.columns);
        without.shift(&mut index.included);
        if let Some(partial) = &mut index.partial {
            without.shift(&mut partial.columns);
            partial.condition = partial.condition.turn(&mut without)?;
        }
    }
    table.foreign.retain_mut(|it| without.shift(&mut it.columns));
    table.checks.retain_mut(|(_, code)| code.turn(&mut without).map(|new| *code = new).is_ok());
    let others = catalog.tables.values_mut().filter(|it| it.name != table.name);
    for key in others.flat_map(|it| &mut Rc::make_mut(it).foreign).chain(&mut table.foreign) {
        if key.table == table.name && !without.shift(&mut key.targets) {
            return Err(refuse(&format!("is named by the foreign key {}", key.name)));
        }
    }
    Ok(())
}

impl Gateway {
    /// Plans a scan of all columns and the row ID.
    pub(super) fn read_all(&self, table: &Rc<Table>) -> Outcome<Read> {
        let mut binder = Binder::new(&self.catalog, self.settings.dialect);
        let (plan, _) = binder.target(table, None, &[])?;
        self.read(plan, &binder.columns, false)
    }

    pub(super) fn alter(&self, name: &Name, alteration: &Alteration) -> Outcome<State> {
        let old = self.table(name)?;
        let (mut new, mut catalog) = ((*old).clone(), self.catalog.clone());
        match alteration {
            Alteration::Shard(by) => new.sharding = self.sharding(&new, Some(by))?,
            Alteration::Drop(column) => drop_column(&mut catalog, &mut new, column)?,
            Alteration::Add(part) => {
                new.columns = self.columns(new.columns, part)?;
                if new.columns.len() > limit::COLUMNS {
                    let message = format!("a table has at most {} columns", limit::COLUMNS);
                    return Err(Problem::at(name.span, message));
                }
                for (names, primary) in &part.keys {
                    self.add_key(&mut new, part, names, *primary)?;
                }
                let is_empty = self.sizes(&new.name).is_none_or(|it| it.iter().all(|it| *it == 0));
                if !part.foreign.is_empty() && !is_empty {
                    let message = "a foreign key can be added only while its table has no rows";
                    return Err(Problem::at(name.span, message));
                }
                let foreign = self.foreign(&new, part)?;
                new.foreign.extend(foreign);
                new = Rc::unwrap_or_clone(self.with_checks(new, part)?);
            }
        }
        for at in 0..new.indexes.len() {
            new.indexes[at].entries = self.entries(&new, &new.indexes[at]);
        }
        let new = Rc::new(new);
        catalog.tables.insert(new.name.clone(), Rc::clone(&new));
        // Views are rebound on every use, so their output columns must not change.
        for (called, view) in catalog.views.iter() {
            let names = |catalog| {
                Binder::new(catalog, self.settings.dialect)
                    .bind(&view.query)
                    .ok()
                    .map(|it| it.names)
            };
            if names(&catalog) != names(&self.catalog) {
                let message = format!("this would change the view {called}");
                return Err(Problem::at(name.span, message).hint("drop that view first"));
            }
        }
        let read = self.read_all(&old)?;
        Ok(State::Read(read.into(), Then::Reshape(Reshape { old, new, catalog }.into())))
    }

    fn holders(&self, table: &Table, row: &Row) -> Range<usize> {
        let shard = self.shard(table, row);
        if table.sharding.rule == Rule::Reference {
            0..self.settings.shards
        } else {
            shard..shard + 1
        }
    }

    /// Validates all rows against the new definition, then rewrites or moves them.
    pub(super) fn reshape(&mut self, reshape: Reshape, mut rows: Vec<Row>) -> Outcome<State> {
        let Reshape { old, new, catalog } = reshape;
        let rewrites = old.columns.len() != new.columns.len();
        let sources: Vec<_> =
            new.columns.iter().map(|it| (old.column(&it.name), &it.default)).collect();
        let mut each: Vec<(Vec<i64>, Vec<Row>)> = vec![Default::default(); self.settings.shards];
        let mut sizes = vec![0; self.settings.shards];
        for row in &mut rows {
            let before = if rewrites { 0..0 } else { self.holders(&old, row) };
            if rewrites {
                let values = sources.iter().map(|(at, default)| at.map_or(*default, |at| &row[at]));
                let values: Vec<Value> = values.chain(row.last()).cloned().collect();
                *row = self.checked(&new, values)?;
            } else if old.sharding == new.sharding {
                self.checked(&new, row.to_vec())?;
            }
            let after = self.holders(&new, row);
            for shard in before.clone().filter(|it| !after.contains(it)) {
                each[shard].0.extend(row.last().map(number));
            }
            for shard in after {
                sizes[shard] += 1;
                if !before.contains(&shard) {
                    each[shard].1.push(Rc::clone(row));
                }
            }
        }
        // An ASYNC index may have admitted duplicates, which a shard would reject midway through
        // the rewrite.
        for index in new.indexes.iter().filter(|it| it.entries.is_none()) {
            new.refuse_twins(index, &rows)?;
        }
        let mut rounds: Vec<_> = old.indexes.iter().filter_map(|it| self.forget(it)).collect();
        rounds.extend(rewrites.then(|| self.to_all(&Request::Forget(old.name.clone()))));
        rounds.extend([self.to_all(&Request::Define(Rc::clone(&new))), round(&new, each)]);
        rounds.extend(new.indexes.iter().flat_map(|it| self.backfill(&new, it, &rows)));
        if new.numbered.is_none() {
            // An UPDATE of the dropped SERIAL key may have set a row ID ahead of the sequence.
            let next = self.numbers.entry(new.name.clone()).or_default();
            for row in &rows {
                *next = row.last().map_or(0, number).saturating_add(1).max(*next);
            }
        }
        self.sizes.insert(new.name.clone(), sizes);
        self.statistics.remove(&new.name);
        self.statistics.entry(new.name.clone()).or_default().see(&rows);
        self.catalog = catalog;
        Ok(tell(rounds, "ALTER TABLE"))
    }
}
