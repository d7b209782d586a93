//! How the executor charges a statement's memory budget (see `shardlab_sql_value::memory`).
//!
//! An operator charges the rows that it keeps, and they stay charged until the plan fragment ends.
//! Two kinds of memory are released sooner, because a query that needs little at any one time would
//! otherwise fail just for running long:
//!
//! - A correlated subquery runs once for each outer row, and its buffers are gone after each run.
//! - A long value that an expression computes is usually dropped with its row, but it may also be
//!   held by a wide row, a column vector, a pending function call or an aggregate. Instead of
//!   following it there, `LongValues` keeps one more reference to it. Once that is the only
//!   reference left, the value is garbage and its bytes return to the budget.
//!
//! For example, `SELECT sum(length(repeat('x', i))) …` holds one string at a time, however many
//! rows it reads, whereas a row of 300 such strings holds them all.

use super::column_vector::ColumnVector;
use super::{Executor, OuterRow, PhysicalPlan, RowFlow, RowSink, report_progress};
use alloc::borrow::Cow;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql_value::memory::{ROW_BYTES, VALUE_BYTES, payload_bytes, row_bytes};
use shardlab_sql_value::{Decimal, SqlResult, Value};

/// Shorter values are charged only with the rows that keep them.
const LONG_VALUE_BYTES: u64 = 64;
/// Longer values also count toward the limit on a statement's work, at this many bytes per row.
const EXPENSIVE_VALUE_BYTES: u64 = 4096;
const BYTES_PER_ROW_OF_WORK: u64 = 32;
/// Garbage is not looked for until the long values take this much.
const MIN_SWEEP_BYTES: u64 = 1 << 20;
/// The working memory of a function, as a multiple of its arguments. Parsing `[1,1,1]` needs the
/// most: it makes a value of 24 bytes from every two characters.
const EXPANSION_FACTOR: u64 = 12;

/// A long value with the bytes that it is charged.
#[derive(Clone, Debug)]
struct TrackedValue {
    value: Value,
    bytes: u64,
}

/// The long values that a plan fragment has computed and that may still be in use.
#[derive(Clone, Debug, Default)]
pub(super) struct LongValues {
    /// In the order of their creation.
    values: Vec<TrackedValue>,
    /// The total charge of `values`.
    bytes: u64,
    /// `bytes` after the last sweep. Sweeping when that has doubled takes amortized constant time.
    live_bytes: u64,
    /// The rows of work that equal computing all long values so far, dropped or not.
    pub(super) work_rows: u64,
}

impl LongValues {
    /// Drops the values that nothing else refers to.
    fn sweep(&mut self) {
        // A newer value may contain an older one, which becomes garbage only after it.
        self.values.reverse();
        self.values.retain(|tracked| !is_only_reference(&tracked.value));
        self.values.reverse();
        self.bytes = self.values.iter().map(|tracked| tracked.bytes).sum();
        self.live_bytes = self.bytes;
    }
}

/// Whether `value` owns an allocation that it shares with no other value.
fn is_only_reference(value: &Value) -> bool {
    let references = match value {
        Value::Text(text) | Value::Padded(text) | Value::Json(text) => Rc::strong_count(text),
        Value::Bytes(bytes) => Rc::strong_count(bytes),
        Value::Numeric(Decimal::Long(digits)) => Rc::strong_count(digits),
        Value::Jsonb(json) => Rc::strong_count(json),
        Value::Array(array) => Rc::strong_count(array),
        Value::Record(record) => Rc::strong_count(record),
        _ => 0,
    };
    references == 1
}

impl Executor<'_> {
    /// Fails unless `bytes` more would fit beside the buffers and the long values.
    pub(super) fn require_memory(&self, bytes: u64) -> SqlResult<()> {
        let (budget, mut long_values) = (&self.meter.memory, self.meter.long_values.borrow_mut());
        budget.require(long_values.bytes.saturating_add(bytes)).or_else(|_| {
            long_values.sweep();
            budget.require(long_values.bytes.saturating_add(bytes))
        })
    }

    /// Charges memory that an operator keeps.
    pub(super) fn charge_memory(&self, bytes: u64) -> SqlResult<()> {
        self.require_memory(bytes)?;
        self.meter.memory.charge(bytes)
    }

    /// Charges `rows` rows that were copied into `columns` column vectors, and their index.
    pub(super) fn charge_vectors(&self, rows: usize, columns: usize) -> SqlResult<()> {
        self.charge_memory(rows as u64 * (ROW_BYTES + columns as u64 * VALUE_BYTES))
    }

    /// Copies the rows of `vector` to the end of `kept`, and charges the strings that only `kept`
    /// will then hold. Reading a packed row allocates its strings anew, whereas those of other rows
    /// belong to their table.
    pub(super) fn keep_vector(
        &self,
        kept: &mut ColumnVector<'static>,
        vector: &ColumnVector<'_>,
    ) -> SqlResult<()> {
        if let ColumnVector::Dictionary(_, Cow::Owned(entries)) = vector {
            let unshared = entries.iter().filter(|entry| is_only_reference(entry));
            self.charge_memory(unshared.map(payload_bytes).sum())?;
        }
        kept.append(vector);
        Ok(())
    }

    /// Charges the long strings that only `vector` holds, for as long as they are in use. Each read
    /// of a packed row allocates its strings anew, so `concat(s, s, s)` holds three copies of every
    /// string in the batch.
    pub(super) fn charge_decoded_strings(&self, vector: &ColumnVector<'_>) -> SqlResult<()> {
        if let ColumnVector::Dictionary(_, Cow::Owned(entries)) = vector {
            for entry in entries.iter().filter(|entry| is_only_reference(entry)) {
                self.track_if_long(entry)?;
            }
        }
        Ok(())
    }

    /// Charges the strings and other contents of a new group's key.
    pub(super) fn charge_group_key(&self, key: &[Value]) -> SqlResult<()> {
        let bytes = key.iter().map(payload_bytes).sum();
        if bytes == 0 { Ok(()) } else { self.charge_memory(bytes) }
    }

    /// Charges a key that was added to a hash table. The table's arrays grow by doubling, so they
    /// take up to twice the size of their contents.
    pub(super) fn charge_key(&self, key: &[Value]) -> SqlResult<()> {
        self.charge_memory(2 * row_bytes(key))
    }

    /// Charges the result of a computation, if it is long and newly allocated.
    #[inline]
    pub(super) fn charge_value(&self, value: Value) -> SqlResult<Value> {
        if is_only_reference(&value) {
            self.track_if_long(&value)?;
        }
        Ok(value)
    }

    fn track_if_long(&self, value: &Value) -> SqlResult<()> {
        let bytes = payload_bytes(value);
        if bytes < LONG_VALUE_BYTES {
            return Ok(());
        }
        self.require_memory(bytes)?;
        let mut long_values = self.meter.long_values.borrow_mut();
        if long_values.bytes >= MIN_SWEEP_BYTES.max(2 * long_values.live_bytes) {
            long_values.sweep();
        }
        long_values.values.push(TrackedValue { value: value.clone(), bytes });
        long_values.bytes += bytes;
        if bytes < EXPENSIVE_VALUE_BYTES {
            return Ok(());
        }
        // Dropped values take no memory, but computing them without end would hang the process.
        let work_rows = bytes / BYTES_PER_ROW_OF_WORK;
        long_values.work_rows += work_rows;
        if long_values.work_rows > self.meter.max_rows {
            return Err(self.row_limit_error());
        }
        report_progress(self.meter.budget, work_rows)
    }

    /// Fails unless there is room to compute with these arguments. A result can only be charged
    /// once it exists, which is too late if building it has already exhausted the process.
    #[inline]
    pub(super) fn require_working_memory<'v>(
        &self,
        arguments: impl IntoIterator<Item = &'v Value>,
    ) -> SqlResult<()> {
        // Arrays, records and JSONB documents have size limits of their own, so a few of them are
        // harmless. Measuring them would make a subscript as slow as a scan.
        const UNMEASURED_ARGUMENTS: usize = 3;
        let mut bytes = 0;
        for (position, argument) in arguments.into_iter().enumerate() {
            let is_string = matches!(
                argument,
                Value::Text(_) | Value::Padded(_) | Value::Json(_) | Value::Bytes(_)
            );
            if is_string || position >= UNMEASURED_ARGUMENTS {
                bytes += payload_bytes(argument);
            }
        }
        // Small arguments cannot exhaust the process, so the common case skips the check.
        if bytes < MIN_SWEEP_BYTES { Ok(()) } else { self.require_memory(bytes * EXPANSION_FACTOR) }
    }

    /// The memory in use, apart from what is cached for subqueries. Any expression may build such a
    /// cache, which outlives the operator and must not be released with its buffers.
    pub(super) fn buffer_bytes(&self) -> u64 {
        self.meter.memory.used().saturating_sub(self.meter.subquery_cache_bytes.get())
    }

    /// Makes the buffers that were charged since `buffer_bytes` returned `earlier` outlive the
    /// current run of a correlated subquery.
    pub(super) fn keep_buffers_since(&self, earlier: u64) {
        self.meter.subquery_cache_bytes.set(self.meter.memory.used().saturating_sub(earlier));
    }

    /// Releases the buffers that were charged since `buffer_bytes` returned `earlier`.
    pub(super) fn restore_buffer_bytes(&self, earlier: u64) {
        self.meter.memory.restore(earlier + self.meter.subquery_cache_bytes.get());
    }

    /// Runs a correlated subquery for the outer row `row`, and then releases its buffers. The
    /// memory that `sink` charges, and lookup tables that later runs reuse, stay charged.
    pub(super) fn run_correlated(
        &self,
        plan: &PhysicalPlan,
        row: &[Value],
        sink: &mut RowSink<'_>,
    ) -> SqlResult<RowFlow> {
        // The memory that outlives this run: what was in use before, plus what the sink adds.
        let mut kept = self.buffer_bytes();
        let outer = OuterRow { row, parent: self.outer };
        let flow = Executor { outer: Some(&outer), ..*self }.execute(plan, &mut |row| {
            let before = self.buffer_bytes();
            let flow = sink(row);
            kept = (kept + self.buffer_bytes()).saturating_sub(before);
            flow
        });
        self.restore_buffer_bytes(kept);
        flow
    }
}

#[cfg(test)]
mod tests {
    use crate::executor::batch::Batch;
    use crate::executor::{ColumnSlot, Executor, PhysicalExpr, ResourceMeter};
    use crate::storage::{Chunk, RowStorage, StoredRow};
    use alloc::vec::Vec;
    use shardlab_sql_value::memory::MemoryBudget;
    use shardlab_sql_value::{Dialect, Row, Value};

    #[test]
    fn a_vector_is_charged_for_decoded_strings_but_not_for_shared_ones() {
        let row = Row::from([Value::text(&"x".repeat(1_000))]);
        let column = PhysicalExpr::Column(ColumnSlot::Local(0));
        for (storage, should_fit) in [(RowStorage::Shared, true), (RowStorage::Packed, false)] {
            let mut chunk = Chunk::from_rows(Vec::new());
            chunk.rows = (0..100).map(|_| StoredRow::new(&row, storage)).collect();
            let batch = Batch::from_chunk(&chunk);
            let meter = ResourceMeter::default().with_memory(MemoryBudget::new(50_000));
            let executor = Executor::scalar(Dialect::Postgres, &meter);
            assert_eq!(executor.evaluate_vector(&column, &batch).is_ok(), should_fit);
        }
    }
}
