//! Checks the application's increments and reads against the changes that the shards committed.
//!
//! A read must return the initial value plus the net change at some time during the request. The
//! initial value follows from the final rows, so each read only narrows the bounds on it.
//!
//! For example, if a read returns 7 while the committed change grows from 2 to 3, the counter began
//! at 4 or 5. If it ends at 20 after a change of 10, it began at 10, and the read was too low.
//!
//! The committed change must also cover all acknowledged increments, and `check_repeats` ensures
//! that it contains none of them twice.

use super::check_repeats::{Increment, RepeatChecker};
use super::event::CounterRequest;
use super::renames::{CheckedTables, FollowedTable};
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
use shardlab_sql::shard::Change;
use shardlab_sql::txn::TxnId;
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
    acknowledged: Totals,
    /// Bounds on the initial value, each with the read that implies it.
    at_least: Option<(i128, u32)>,
    at_most: Option<(i128, u32)>,
    /// The count has been NULL, which ignores increments.
    was_null: bool,
    increments: u64,
    reads: u64,
    /// The checked requests while the key was hot, since the first increment went to a sub-key.
    salted_requests: u64,
}

impl Counter {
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
    pub repeats: RepeatChecker,
    /// Whether a schema change has rewritten the rows since the first request.
    is_rewritten: bool,
    column: String,
    counters: Rc<BTreeMap<Value, Counter>>,
    pending: BTreeMap<(NodeId, u64), Pending>,
    /// The successful statements that used the counter and were not checked.
    pub unchecked: u64,
}

impl CounterChecker {
    pub(super) fn on_request(
        &mut self,
        meta: EventMeta,
        id: u64,
        request: &CounterRequest,
        is_hot: bool,
    ) {
        let id = (meta.node, id);
        if self.column.is_empty() {
            self.column.clone_from(&request.column);
        }
        let has_room = is_hot
            || self.counters.len() < MAX_COLD_KEYS
            || self.counters.contains_key(&request.key);
        self.pending.remove(&id);
        if has_room && self.column == request.column {
            let counter = Rc::make_mut(&mut self.counters).entry(request.key.clone()).or_default();
            if let Some((session, amount)) = request.session.clone().zip(request.increment) {
                let increment = Increment { seq: meta.seq, key: request.key.clone(), amount };
                self.repeats.running.insert(session, increment);
            }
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
        if let Some(session) = pending.as_ref().and_then(|pending| pending.request.session.as_ref())
        {
            self.repeats.running.remove(session);
        }
        let Some(answer) = answer else { return };
        let Some(Pending { request, start, is_hot }) = pending else {
            self.unchecked += 1;
            return;
        };
        let (counter, answer) =
            (Rc::make_mut(&mut self.counters).entry(request.key).or_default(), i128::from(answer));
        counter.salted_requests += u64::from(is_hot && is_salting);
        if let Some(amount) = request.increment {
            counter.increments += 1;
            return counter.acknowledged.record(i128::from(amount) * answer);
        }
        counter.reads += 1;
        let low = (answer - counter.committed.added + start.subtracted, meta.seq);
        let high = (answer - start.added + counter.committed.subtracted, meta.seq);
        counter.at_least = counter.at_least.max(Some(low));
        counter.at_most = Some(counter.at_most.map_or(high, |it| it.min(high)));
    }

    pub(super) fn on_rewrite(&mut self) {
        self.is_rewritten |= !self.counters.is_empty();
    }

    /// Whether the counter column, once it is known, still exists in both tables.
    pub(super) fn has_column(&self, checked: &CheckedTables) -> bool {
        let has_column = |table: &FollowedTable| table.position(&self.column).is_some();
        self.column.is_empty() || has_column(&checked.base) && has_column(&checked.side)
    }

    /// The count in an original row or a sub-key, unless it is NULL.
    fn count(&self, table: &FollowedTable, row: &Row) -> Option<i128> {
        let Value::Integer(count) = table.field(row, &self.column)? else { return None };
        Some(i128::from(*count))
    }

    /// Records a change that `txn` has committed to `table`, in the trace event `seq`.
    pub(super) fn on_change(
        &mut self,
        table: &FollowedTable,
        key_column: &str,
        change: &Change,
        txn: TxnId,
        seq: u32,
    ) {
        let mut deltas = BTreeMap::<&Value, i128>::new();
        for (row, sign) in [(change.before.as_ref(), -1), (change.after.row(), 1)] {
            let Some(row) = row else { continue };
            let Some(key) = table.field(row, key_column) else { continue };
            if let Some(count) = self.count(table, row) {
                *deltas.entry(key).or_default() += sign * count;
            } else if let Some(counter) = Rc::make_mut(&mut self.counters).get_mut(key) {
                counter.was_null = true;
            }
        }
        for (key, delta) in deltas {
            self.repeats.on_change(txn, key, delta, seq);
            if let Some(counter) = Rc::make_mut(&mut self.counters).get_mut(key) {
                counter.committed.record(delta);
            }
        }
    }

    pub(super) fn verdict(
        &self,
        checked: &CheckedTables,
        tables: Tables<'_>,
        salted_writes: u64,
    ) -> Verdict {
        let (mut sums, mut null_keys) = (BTreeMap::<&Value, i128>::new(), BTreeSet::new());
        for table in [&checked.base, &checked.side] {
            for (_, row) in tables.rows(table.name()) {
                let Some(key) = table.field(row, &checked.key_column) else { continue };
                match self.count(table, row) {
                    Some(count) => *sums.entry(key).or_default() += count,
                    None => _ = null_keys.insert(key),
                }
            }
        }
        let (mut increments, mut reads, mut salted_requests) = (0, 0, 0);
        let (mut violation, mut unchecked) = (None, self.unchecked);
        for (key, counter) in self.counters.iter() {
            if counter.was_null || null_keys.contains(key) {
                unchecked += counter.increments + counter.reads;
                continue;
            }
            increments += counter.increments;
            reads += counter.reads;
            salted_requests += counter.salted_requests;
            // The counter of a deleted row has fallen to zero.
            let last = sums.get(key).copied().unwrap_or(0);
            violation = violation.or_else(|| counter.violation(key, last));
        }
        match violation {
            Some(_) if !tables.is_settled() => {
                Verdict::Untested("a commit was still being applied at the end")
            }
            Some(_) if checked.base.table.is_none() => Verdict::Untested("the table was dropped"),
            Some(_) if self.is_rewritten => {
                Verdict::Untested("a schema change rewrote the counters")
            }
            Some(violation) => violation,
            None if salted_writes == 0 => Verdict::Untested("no increment was salted"),
            None if salted_requests == 0 => Verdict::Untested(
                "no salted key with a count had a point read or increment outside a transaction block",
            ),
            None => {
                let increments = pluralize(increments, "increment");
                let reads = pluralize(reads, "read");
                let text = format!("{increments} and {reads} matched the committed rows");
                Verdict::holds_except(text, unchecked, "statement")
            }
        }
    }
}
