//! Checks the application's increments and reads against the changes that the shards committed.
//!
//! A read must return the initial value plus the net change at some time during the request. The
//! initial value follows from the final rows, so each read only narrows the bounds on it.

use super::event::CounterRequest;
use crate::invariants::Tables;
use crate::parts::Verdict;
use crate::parts::shape::literal;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use shardlab_base::NodeId;
use shardlab_base::number::pluralize;
use shardlab_runtime::lab::EventMeta;
use shardlab_sql::Value;
use shardlab_sql::catalog::Table;
use shardlab_sql::shard::Change;
use shardlab_sql::txn::Timestamp;
use shardlab_sql::value::Row;

/// Beyond this number, only hot keys are followed.
const MAX_COLD_KEYS: usize = 256;

#[derive(Clone, Copy, Debug, Default)]
struct Totals {
    added: i128,
    subtracted: i128,
}

impl Totals {
    fn record(&mut self, delta: i128) {
        self.added += delta.max(0);
        self.subtracted -= delta.min(0);
    }
}

#[derive(Clone, Debug, Default)]
struct Counter {
    committed: Totals,
    requested: Totals,
    acknowledged: Totals,
    /// Bounds on the initial value, each with the read that implies it.
    at_least: Option<(i128, u32)>,
    at_most: Option<(i128, u32)>,
    /// The count has been NULL, which ignores increments.
    was_null: bool,
}

impl Counter {
    /// Whether the count grew more than requested. A repeated increment looks like another writer's.
    fn has_surplus(&self) -> bool {
        self.committed.added > self.requested.added
    }

    fn violation(&self, key: &Value, last: i128) -> Option<Verdict> {
        let (Totals { added, subtracted }, key) = (self.committed, literal(key));
        let lost = (self.acknowledged.added - added).max(self.acknowledged.subtracted - subtracted);
        if lost > 0 {
            return Some(Verdict::Violated(
                format!("key {key} lost acknowledged increments worth {lost}"),
                None,
            ));
        }
        let initial = last - added + subtracted;
        let (bound, seq) = self
            .at_most
            .filter(|it| it.0 < initial)
            .or(self.at_least.filter(|it| it.0 > initial))?;
        Some(Verdict::Violated(
            format!("a read of key {key} was off by {}", bound.abs_diff(initial)),
            Some(seq),
        ))
    }
}

/// An outstanding request.
#[derive(Clone, Debug)]
struct Pending {
    request: CounterRequest,
    /// The committed totals when the request began.
    start: Totals,
    is_hot: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct CounterChecker {
    pub key_column: String,
    /// The version of the catalog at the first request.
    pub first_version: Option<Timestamp>,
    column: String,
    counters: Rc<BTreeMap<Value, Counter>>,
    pending: BTreeMap<(NodeId, u64), Pending>,
    increments: u64,
    reads: u64,
    /// The checked requests for a hot key since the first increment went to a sub-key.
    salted_requests: u64,
    /// The successful statements that used the counter and were not checked.
    pub unchecked: u64,
}

impl CounterChecker {
    pub(super) fn on_request(&mut self, id: (NodeId, u64), request: &CounterRequest, is_hot: bool) {
        if self.column.is_empty() {
            self.column.clone_from(&request.column);
        }
        let has_room = is_hot
            || self.counters.len() < MAX_COLD_KEYS
            || self.counters.contains_key(&request.key);
        self.pending.remove(&id);
        if has_room && self.column == request.column {
            let counter = Rc::make_mut(&mut self.counters).entry(request.key.clone()).or_default();
            counter.requested.record(request.increment.unwrap_or(0).into());
            self.pending
                .insert(id, Pending { request: request.clone(), start: counter.committed, is_hot });
        }
    }

    pub(super) fn on_answer(
        &mut self,
        meta: EventMeta,
        id: u64,
        answer: Option<i64>,
        is_salting: bool,
    ) {
        let pending = self.pending.remove(&(meta.node, id));
        let Some(answer) = answer else { return };
        let Some(Pending { request, start, is_hot }) = pending else {
            self.unchecked += 1;
            return;
        };
        self.salted_requests += u64::from(is_hot && is_salting);
        let (counter, answer) =
            (Rc::make_mut(&mut self.counters).entry(request.key).or_default(), i128::from(answer));
        if let Some(amount) = request.increment {
            self.increments += 1;
            return counter.acknowledged.record(i128::from(amount) * answer);
        }
        self.reads += 1;
        let low = (answer - counter.committed.added + start.subtracted, meta.seq);
        let high = (answer - start.added + counter.committed.subtracted, meta.seq);
        counter.at_least = counter.at_least.max(Some(low));
        counter.at_most = Some(counter.at_most.map_or(high, |it| it.min(high)));
    }

    /// The key and count of an original row or a sub-key.
    fn entry<'r>(&self, table: &Table, row: &'r Row) -> Option<(&'r Value, i128)> {
        let Value::Integer(count) = row.get(table.column_position(&self.column)?)? else {
            return None;
        };
        Some((row.get(table.column_position(&self.key_column)?)?, i128::from(*count)))
    }

    pub(super) fn on_change(&mut self, table: &Table, change: &Change) {
        let null_key = change.before.as_ref().and_then(|row| self.null_key(table, row));
        if let Some(counter) =
            null_key.and_then(|key| Rc::make_mut(&mut self.counters).get_mut(key))
        {
            counter.was_null = true;
        }
        let mut deltas = BTreeMap::<&Value, i128>::new();
        for (row, sign) in [(change.before.as_ref(), -1), (change.after.row(), 1)] {
            if let Some((key, count)) = row.and_then(|it| self.entry(table, it)) {
                *deltas.entry(key).or_default() += sign * count;
            }
        }
        for (key, delta) in deltas {
            if let Some(counter) = Rc::make_mut(&mut self.counters).get_mut(key) {
                counter.committed.record(delta);
            }
        }
    }

    /// The key of a row that has no number in the counter column.
    fn null_key<'r>(&self, table: &Table, row: &'r Row) -> Option<&'r Value> {
        let key = row.get(table.column_position(&self.key_column)?)?;
        self.entry(table, row).is_none().then_some(key)
    }

    fn null_keys<'t>(&self, base: &str, tables: Tables<'t>) -> BTreeSet<&'t Value> {
        let table = tables.catalog().tables.get(base);
        tables.rows(base).filter_map(|(_, row)| self.null_key(table?, row)).collect()
    }

    fn is_rewritten(&self, table: &str, tables: Tables<'_>) -> bool {
        self.first_version.is_some_and(|version| tables.is_rewritten_since(table, version))
    }

    pub(super) fn verdict(
        &self,
        names: [&str; 2],
        tables: Tables<'_>,
        salted_writes: u64,
    ) -> Verdict {
        let mut sums = BTreeMap::<&Value, i128>::new();
        for table in names.iter().filter_map(|it| tables.catalog().tables.get(*it)) {
            for (key, count) in
                tables.rows(&table.name).filter_map(|(_, row)| self.entry(table, row))
            {
                *sums.entry(key).or_default() += count;
            }
        }
        // The counter of a deleted row has fallen to zero. One that is NULL ignores increments.
        let last = |key: &Value| sums.get(key).copied().unwrap_or(0);
        let null_keys = self.null_keys(names[0], tables);
        let mut counters = self
            .counters
            .iter()
            .filter(|(key, counter)| !counter.was_null && !null_keys.contains(*key));
        match counters.find_map(|(key, counter)| counter.violation(key, last(key))) {
            Some(_) if !tables.is_settled() => {
                Verdict::Untested("a commit was still being applied at the end")
            }
            Some(_) if !tables.catalog().tables.contains_key(names[0]) => {
                Verdict::Untested("the table was dropped")
            }
            Some(_) if names.iter().any(|name| self.is_rewritten(name, tables)) => {
                Verdict::Untested("a schema change rewrote the counters")
            }
            Some(violation) => violation,
            None if salted_writes == 0 => Verdict::Untested("no increment was salted"),
            None if self.salted_requests == 0 => Verdict::Untested(
                "no request for a salted key was a point read or increment outside a transaction block",
            ),
            None => {
                let increments = pluralize(self.increments, "increment");
                let reads = pluralize(self.reads, "read");
                let mut checked = format!("{increments} and {reads} matched the committed rows");
                if self.counters.values().any(Counter::has_surplus) {
                    checked += ", which also grew through repeated increments or other writers";
                }
                Verdict::holds_except(checked, self.unchecked, "statement")
            }
        }
    }
}
