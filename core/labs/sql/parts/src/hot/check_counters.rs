//! Checks `exact-counters`: salting loses no increment, and each read returns the whole count.
//!
//! A read of a salted counter must add up its sub-keys. An increment could go to a sub-key that
//! does not exist, or a read could omit one. The checker finds both by comparing the application's
//! requests with the changes that the shards commit to the row and its sub-keys.
//!
//! **Increments.** The requests' transactions must have committed at least as much as was
//! acknowledged. For example, 10 acknowledged likes with only 9 committed are a violation.
//! `check_repeats` checks the opposite, that no increment commits twice.
//!
//! **Reads.** A read must return the counter's initial value plus the net change that had been
//! committed at some time during the request. The checker learns the initial value only at the end,
//! by subtracting all changes from the final rows. Until then, each read narrows the range in which
//! the initial value must lie. For example, if a read returns 7 while the committed change grows
//! from 2 to 3, the counter began at 4 or 5. If it ends at 20 after a change of 10, it really began
//! at 10, and the read was too low.
//!
//! A schema change may destroy the rows that these checks need, so they also run on the rows from
//! just before each one. If it alters a counter, the difference counts as one more committed
//! change.
//!
//! Some requests cannot be checked, such as those in a transaction block. The invariant is
//! *untested* unless at least one increment of a salted key was checked. Correct increments say
//! nothing about reads, so if any read needed the sub-keys, one such read must have been checked
//! too.
//!
//! The crate root defines *sub-keys*.

use super::check_repeats::{Increment, RepeatChecker};
use super::event::{CounterRequest, whole_number};
use super::observer::CheckedTables;
use crate::renames::FollowedTable;
use crate::shape::literal;
use crate::{Tables, Verdict};
use alloc::collections::BTreeMap;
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

/// Once the checker follows this many keys, it adds only hot ones.
const MAX_COLD_KEYS: usize = 256;

/// The increases and decreases of a counter, summed separately as positive numbers. Two such totals
/// bound the values that the counter can have had between them.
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

/// A bound on a counter's initial value. Bounds are ordered by that value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Bound {
    value: i128,
    /// The trace event of the read that implies the bound.
    seq: u32,
}

/// The evidence that the checker has collected about one key's counter.
#[derive(Clone, Debug, Default)]
struct Counter {
    /// The changes that the shards have committed to the row and its sub-keys.
    committed: Totals,
    /// The part of `committed` that the requests may have caused.
    requested: Totals,
    /// The increments that were reported to the application as successful.
    acknowledged: Totals,
    /// The trace event of the latest acknowledgement before which nothing was missing. Any present
    /// shortfall began there.
    shortfall_seq: u32,
    /// The greatest lower bound on the initial value.
    at_least: Option<Bound>,
    /// The least upper bound on the initial value.
    at_most: Option<Bound>,
    /// The count has been NULL, which ignores increments.
    was_null: bool,
    increments: u64,
    reads: u64,
    /// The checked increments that were made while the key was hot, and answered after the first
    /// increment had gone to a sub-key. Only these exercise salting.
    salted_increments: u64,
    /// The checked reads that exercise salting in the same sense.
    salted_reads: u64,
}

impl Counter {
    /// Narrows the bounds on the initial value by a read that has returned `answer` in the trace
    /// event `seq`. `start` is the committed totals when the read began.
    fn record_read(&mut self, answer: i128, start: Totals, seq: u32) {
        // The read has seen all changes from before its start, and any subset of those that
        // committed while it ran. The more it has seen added, the lower the initial value was.
        let end = self.committed;
        let most_seen = end.added - start.subtracted;
        let least_seen = start.added - end.subtracted;
        let low = Bound { value: answer - most_seen, seq };
        let high = Bound { value: answer - least_seen, seq };
        self.at_least = Some(self.at_least.map_or(low, |known| known.max(low)));
        self.at_most = Some(self.at_most.map_or(high, |known| known.min(high)));
    }

    /// The amount by which the acknowledged increments exceed the committed ones, if positive.
    fn shortfall(&self) -> i128 {
        let Totals { added, subtracted } = self.requested;
        (self.acknowledged.added - added).max(self.acknowledged.subtracted - subtracted)
    }

    /// A violation if more has been acknowledged than the requests' transactions have committed.
    fn lost_increments(&self, key: &Value) -> Option<Verdict> {
        let lost = self.shortfall();
        (lost > 0).then(|| {
            let text = format!("key {} lost acknowledged increments worth {lost}", literal(key));
            Verdict::Violated(text, self.shortfall_seq)
        })
    }

    /// Finds a read that does not fit `last`, the count after all committed changes.
    fn wrong_read(&self, key: &Value, last: i128) -> Option<Verdict> {
        let Totals { added, subtracted } = self.committed;
        let key = literal(key);
        let initial = last - added + subtracted;
        let read_too_low = self.at_most.filter(|bound| bound.value < initial);
        let read_too_high = self.at_least.filter(|bound| bound.value > initial);
        let bound = read_too_low.or(read_too_high)?;
        let text = format!("a read of key {key} was off by {}", bound.value.abs_diff(initial));
        Some(Verdict::Violated(text, bound.seq))
    }
}

/// The count of each key over its row and its sub-keys, or `None` if one of them is NULL.
struct Counts(BTreeMap<Value, Option<i128>>);

impl Counts {
    /// The counter of a deleted row has fallen to zero.
    fn get(&self, key: &Value) -> Option<i128> {
        self.0.get(key).copied().unwrap_or(Some(0))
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

/// Checks `exact-counters`: no acknowledged increment is lost or repeated, and each read returns
/// the whole count.
#[derive(Clone, Debug, Default)]
pub(super) struct CounterChecker {
    pub repeats: RepeatChecker,
    /// Whether any read, checked or not, needed the sub-keys after an increment had gone to one.
    pub has_salted_read: bool,
    /// A violation that was found before a schema change.
    violation: Option<Verdict>,
    /// The name of the counter column in the first request, or `None` before that.
    column: Option<String>,
    counters: Rc<BTreeMap<Value, Counter>>,
    /// Keyed by the node that runs the request, and its ID there.
    pending: BTreeMap<(NodeId, u64), Pending>,
    /// The successful statements that used the counter and were not checked.
    unchecked: u64,
}

impl CounterChecker {
    /// Counts a statement that used the counter in a way that the checker cannot follow.
    pub(super) fn on_unchecked_statement(&mut self) {
        self.unchecked += 1;
    }

    /// Forgets the requests that a crashed node will never answer.
    pub(super) fn on_crash(&mut self, crashed: NodeId) {
        self.pending.retain(|(node, _), _| *node != crashed);
    }

    /// Begins to follow a request, unless it concerns another column or one cold key too many.
    pub(super) fn on_request(
        &mut self,
        meta: EventMeta,
        id: u64,
        request: &CounterRequest,
        base: &FollowedTable,
        is_hot: bool,
    ) {
        let id = (meta.node, id);
        let column = self.column.get_or_insert_with(|| request.column.clone());
        // Positions are compared, because the column may have been renamed since.
        let is_same_column = base.position(column) == base.position(&request.column);
        let has_room = is_hot
            || self.counters.len() < MAX_COLD_KEYS
            || self.counters.contains_key(&request.key);
        // A restarted node reuses its IDs, so a request from before the crash may have this one.
        self.pending.remove(&id);
        if has_room && is_same_column {
            let counter = Rc::make_mut(&mut self.counters).entry(request.key.clone()).or_default();
            if let Some(session) = &request.session
                && let Some(amount) = request.increment
            {
                let increment = Increment { seq: meta.seq, key: request.key.clone(), amount };
                self.repeats.running.insert(session.clone(), increment);
            }
            self.pending
                .insert(id, Pending { request: request.clone(), start: counter.committed, is_hot });
        }
    }

    /// Records the end of a request. `answer` is the value that was read or the number of rows that
    /// were incremented, and `None` if there is no such result. `has_used_sub_key` tells whether
    /// any increment has gone to a sub-key yet.
    pub(super) fn on_answer(
        &mut self,
        meta: EventMeta,
        id: u64,
        answer: Option<i64>,
        has_used_sub_key: bool,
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
        let counter = Rc::make_mut(&mut self.counters).entry(request.key).or_default();
        let answer = i128::from(answer);
        let is_salted = is_hot && has_used_sub_key;
        if let Some(amount) = request.increment {
            counter.increments += 1;
            counter.salted_increments += u64::from(is_salted);
            if counter.shortfall() <= 0 {
                counter.shortfall_seq = meta.seq;
            }
            // The answer is the number of rows that were incremented, so a miss adds nothing.
            return counter.acknowledged.record(i128::from(amount) * answer);
        }
        counter.reads += 1;
        counter.salted_reads += u64::from(is_salted);
        counter.record_read(answer, start, meta.seq);
    }

    /// Checks the requests so far against the rows from before a schema change, and then records
    /// the effect of that change on each counter.
    pub(super) fn on_schema_change(
        &mut self,
        before: &CheckedTables,
        after: &CheckedTables,
        tables: Tables<'_>,
    ) {
        if self.counters.is_empty() || self.violation.is_some() {
            return;
        }
        let (old, new) = (self.counts(before, tables), self.counts(after, tables));
        self.violation = self.find_violation(&old, tables.is_settled());
        for (key, counter) in Rc::make_mut(&mut self.counters) {
            match old.get(key).zip(new.get(key)) {
                Some((old, new)) => counter.committed.record(new - old),
                None => counter.was_null = true,
            }
        }
    }

    /// A violation that does not depend on the final rows.
    pub(super) fn earlier_violation(&self) -> Option<&Verdict> {
        self.repeats.violation.as_ref().or(self.violation.as_ref())
    }

    /// Whether the counter column, once it is known, still exists in both tables.
    pub(super) fn has_column(&self, checked: &CheckedTables) -> bool {
        self.column.as_ref().is_none_or(|column| {
            checked.base.position(column).is_some() && checked.side.position(column).is_some()
        })
    }

    /// The count in an original row or a sub-key. `None` if it is NULL or no whole number, or if
    /// the counter column is not known yet.
    fn count(&self, table: &FollowedTable, row: &Row) -> Option<i128> {
        whole_number(table.field(row, self.column.as_deref()?)?).map(i128::from)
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
        // The change removes the old row's count and adds the new one's. If it also changes the
        // key, those belong to two different counters.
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
                if !self.repeats.is_unrelated(txn) {
                    counter.requested.record(delta);
                }
            }
        }
    }

    /// Adds up the row and the sub-keys of each followed key.
    fn counts(&self, checked: &CheckedTables, tables: Tables<'_>) -> Counts {
        let mut counts = BTreeMap::new();
        for table in [&checked.base, &checked.side] {
            for row in table.rows(tables) {
                let key = table.field(row, &checked.key_column);
                let Some(key) = key.filter(|key| self.counters.contains_key(*key)) else {
                    continue;
                };
                let total = counts.entry(key.clone()).or_insert(Some(0_i128));
                *total = total.zip(self.count(table, row)).map(|(total, count)| total + count);
            }
        }
        Counts(counts)
    }

    /// Finds a lost increment or a wrong read. Losses count only if `is_settled`, because until the
    /// shards have applied all commits, an increment that seems lost may only be on its way.
    fn find_violation(&self, counts: &Counts, is_settled: bool) -> Option<Verdict> {
        self.counters.iter().find_map(|(key, counter)| {
            if counter.was_null {
                return None;
            }
            let last = counts.get(key)?;
            if is_settled && let Some(violation) = counter.lost_increments(key) {
                return Some(violation);
            }
            counter.wrong_read(key, last)
        })
    }

    /// Checks the requests against the final rows. `salted_writes` is the number of increments that
    /// went to a sub-key. The caller must report any `earlier_violation` itself.
    pub(super) fn verdict(
        &self,
        checked: &CheckedTables,
        tables: Tables<'_>,
        salted_writes: u64,
    ) -> Verdict {
        let counts = self.counts(checked, tables);
        let (mut increments, mut reads) = (0, 0);
        let (mut salted_increments, mut salted_reads) = (0, 0);
        let mut seems_lost = false;
        let mut unchecked = self.unchecked + self.repeats.late_changes;
        for (key, counter) in self.counters.iter() {
            if counter.was_null || counts.get(key).is_none() {
                unchecked += counter.increments + counter.reads;
                continue;
            }
            increments += counter.increments;
            reads += counter.reads;
            salted_increments += counter.salted_increments;
            salted_reads += counter.salted_reads;
            seems_lost |= counter.lost_increments(key).is_some();
        }
        match self.find_violation(&counts, tables.is_settled()) {
            Some(violation) => violation,
            None if seems_lost => Verdict::Untested("a commit was still being applied at the end"),
            None if salted_writes == 0 => Verdict::Untested("no increment was salted"),
            None if salted_increments == 0 => Verdict::Untested(
                "no increment of a salted key could be checked, which requires a point \
                 increment of a non-NULL counter outside a transaction block",
            ),
            None if self.has_salted_read && salted_reads == 0 => Verdict::Untested(
                "no read of a salted key could be checked, which requires a plain point read \
                 outside a transaction block and without follower reads",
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
