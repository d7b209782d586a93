//! Global indexes: tables of their own, sharded by the indexed column, that say on which shard a row lies.
//!
//! An entry has the number and the form of its row, with NULL in all columns but the indexed and included ones and the shard key. So
//! transactions, snapshots and disks treat it as any row. A synchronous index is written in one more round of the statement.
//! The changes of an ASYNC one wait in the gateway's outbox from their commit until REFRESH INDEX.

use super::Gateway;
use super::change::number;
use super::define::done;
use super::job::State;
use super::write::Change;
use crate::catalog::{Index, Table};
use crate::parse::ast::Name;
use crate::parse::statement::IndexScope;
use crate::problem::{Outcome, Problem};
use crate::shard::{Newest, Request, Rule, Sharding};
use crate::value::{Row, Value};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

/// Requests that are sent together.
pub(super) type Round = Vec<(usize, Request)>;

/// How the entries of an index change, by their numbers: the one that it has, and the one that it should have.
pub(super) type Delta = BTreeMap<i64, (Option<Row>, Option<Row>)>;

/// Changes of ASYNC indexes, by their names.
pub(super) type Queued = Vec<(String, Delta)>;

/// The entry of a row. One without a key has none: no lookup finds NULL.
fn entry(table: &Table, index: &Index, row: &Row) -> Option<Row> {
    let value = |(at, value): (usize, &Value)| {
        let is_kept = index.names(at) || table.sharding.columns.contains(&at);
        if is_kept || at == table.columns.len() { value.clone() } else { Value::Null }
    };
    (!row[*index.columns.first()?].is_null() && index.has(row))
        .then(|| row.iter().enumerate().map(value).collect())
}

/// What a change of a table means for one of its indexes.
pub(super) fn delta(table: &Table, index: &Index, change: &Change) -> Delta {
    let mut delta = Delta::new();
    for row in change.old.iter().chain(&change.was).chain(&change.replaced) {
        delta.entry(row.last().map_or(0, number)).or_default().0 = entry(table, index, row);
    }
    for row in &change.come {
        delta.entry(row.last().map_or(0, number)).or_default().1 = entry(table, index, row);
    }
    delta
}

/// One request for each shard on which rows of a table go or come.
pub(super) fn round(table: &Table, each: Vec<(Vec<i64>, Vec<Row>)>) -> Round {
    let each = each.into_iter().enumerate();
    let each = each.filter(|(_, (gone, come))| !gone.is_empty() || !come.is_empty());
    each.map(|(shard, (gone, come))| (shard, Request::Change(table.name.clone(), gone, come)))
        .collect()
}

/// Tells shards one round after the other. A shard takes one change a round.
pub(super) fn tell(rounds: Vec<Round>, what: &str) -> State {
    let rounds = rounds.into_iter().rev().filter(|it| !it.is_empty());
    rounds.fold(done(what), |then, round| State::Tell(round, then.into()))
}

impl Gateway {
    /// The table of an index's entries. Where one shard has all rows, its own index is enough.
    pub(super) fn entries(&self, table: &Table, index: &Index) -> Option<Rc<Table>> {
        let is_whole = self.settings.shards == 1 || table.sharding.rule == Rule::Reference;
        if is_whole || index.scope == IndexScope::Local {
            return None;
        }
        let local =
            Index { unique: false, scope: IndexScope::Local, entries: None, ..index.clone() };
        let sharding = Sharding::by(*index.columns.first()?, Rule::Hash);
        Some(Rc::new(Table {
            name: index.name.clone(),
            indexes: vec![local],
            sharding,
            ..table.clone()
        }))
    }

    /// The requests that bring entries up to date.
    pub(super) fn apply(&self, entries: &Table, delta: &Delta) -> Round {
        let mut each: Vec<(Vec<i64>, Vec<Row>)> = vec![Default::default(); self.settings.shards];
        let shard = |entry: &Row| self.shard(entries, entry);
        for (number, (old, new)) in delta.iter().filter(|(_, (old, new))| old != new) {
            old.iter().for_each(|it| each[shard(it)].0.push(*number));
            new.iter().for_each(|it| each[shard(it)].1.push(Rc::clone(it)));
        }
        round(entries, each)
    }

    /// The rounds that build a global index from all rows of its table.
    pub(super) fn backfill(&self, table: &Table, index: &Index, rows: &[Row]) -> Vec<Round> {
        let Some(entries) = &index.entries else { return Vec::new() };
        let delta = delta(table, index, &Change { come: rows.to_vec(), ..Change::default() });
        vec![self.to_all(&Request::Define(Rc::clone(entries))), self.apply(entries, &delta)]
    }

    /// The round that drops the entries of an index, if it has any.
    pub(super) fn forget(&mut self, index: &Index) -> Option<Round> {
        let name = &index.entries.as_ref()?.name;
        self.outbox.remove(name);
        Some(self.to_all(&Request::Forget(name.clone())))
    }

    /// Rows that are read as they are now must be found where they are now: so their entries are read likewise.
    pub(super) fn with_entries(&self, newest: Newest) -> Newest {
        let rows = newest?;
        let mut all = rows.to_vec();
        for (name, numbers) in rows.iter() {
            let table = self.catalog.tables.get(&String::from(&**name));
            for index in table.iter().flat_map(|it| &it.indexes).filter(|it| it.entries.is_some()) {
                all.push((index.name.as_str().into(), numbers.clone()));
            }
        }
        Some(all.into())
    }

    /// Puts committed changes into the outbox.
    pub(super) fn enqueue(&mut self, queued: Queued) {
        for (index, delta) in queued {
            let outbox = self.outbox.entry(index).or_default();
            for (number, (old, new)) in delta.iter() {
                let old = outbox.get(number).map_or(old, |it| &it.0).clone();
                outbox.insert(*number, (old, new.clone()));
            }
        }
    }

    /// REFRESH INDEX: empties the outbox of an index.
    pub(super) fn refresh(&mut self, name: &Name) -> Outcome<State> {
        let Some(index) = self.catalog.index(&name.text) else {
            return Err(Problem::at(name.span, format!("there is no index {}", name.text)));
        };
        let both = index.entries.as_ref().zip(self.outbox.remove(&name.text));
        let round = both.map(|(entries, delta)| self.apply(entries, &delta));
        Ok(tell(round.into_iter().collect(), "REFRESH INDEX"))
    }
}
