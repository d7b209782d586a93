//! Global secondary indexes, stored as tables sharded by the first indexed column.
//!
//! An entry has its row's ID and layout, with NULL in all but the indexed, included and shard key
//! columns. Transactions, snapshots and storage therefore treat it like any row. A synchronous
//! index costs a write one more round. Changes to an ASYNC index wait in the gateway's outbox from
//! commit until REFRESH INDEX.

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

/// Requests sent in parallel, each with its destination shard.
pub(super) type Round = Vec<(usize, Request)>;

/// The old and new index entry for each row ID.
pub(super) type Delta = BTreeMap<i64, (Option<Row>, Option<Row>)>;

/// Pending changes by index name.
pub(super) type Queued = Vec<(String, Delta)>;

/// Returns `None` for a row outside a partial index or with a NULL leading key, which no lookup can
/// match.
fn entry(table: &Table, index: &Index, row: &Row) -> Option<Row> {
    let value = |(at, value): (usize, &Value)| {
        let is_kept = index.names(at) || table.sharding.columns.contains(&at);
        if is_kept || at == table.columns.len() { value.clone() } else { Value::Null }
    };
    (!row[*index.columns.first()?].is_null() && index.has(row))
        .then(|| row.iter().enumerate().map(value).collect())
}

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

pub(super) fn round(table: &Table, each: Vec<(Vec<i64>, Vec<Row>)>) -> Round {
    let each = each.into_iter().enumerate();
    let each = each.filter(|(_, (gone, come))| !gone.is_empty() || !come.is_empty());
    each.map(|(shard, (gone, come))| (shard, Request::Change(table.name.clone(), gone, come)))
        .collect()
}

/// Sends the rounds in sequence, then completes with `tag`. A shard accepts one write per round.
pub(super) fn tell(rounds: Vec<Round>, what: &str) -> State {
    let rounds = rounds.into_iter().rev().filter(|it| !it.is_empty());
    rounds.fold(done(what), |then, round| State::Tell(round, then.into()))
}

impl Gateway {
    /// Defines the backing table of a global index. `None` if a local index suffices because one
    /// shard has all rows.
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

    pub(super) fn forget(&mut self, index: &Index) -> Option<Round> {
        let name = &index.entries.as_ref()?.name;
        self.outbox.remove(name);
        Some(self.to_all(&Request::Forget(name.clone())))
    }

    /// Extends a recheck to the rows' global index entries, since the latest version of a row may
    /// be on another shard.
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
