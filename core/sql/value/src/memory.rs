//! The memory budget of a statement.
//!
//! A few characters of SQL can ask for any amount of memory: `generate_series(1, 1000000000)` for
//! many rows, `repeat` for long values, a generated column for both. The engine shares its process
//! with other sessions or with a browser tab, and a failed allocation would end that process. So
//! everything whose size a statement controls is charged to one budget, and the statement fails
//! with SQLSTATE 53200 once the budget is spent:
//!
//! - the plan, from binding until its query ends, and the predicate locks that are made from it;
//! - the rows that operators keep, such as the input of a sort or the groups of an aggregate;
//! - long values that expressions compute, for as long as something refers to them,
//!   including those in constants, defaults, constraints and index keys;
//! - the results of the plan's stages and of open cursors;
//! - the rows that the statement writes, with their locks and index entries.
//!
//! For example, `INSERT INTO t SELECT i FROM generate_series(1, 1000) i` on a table with a primary
//! key is charged 56 bytes for each row of the query, and about 600 for each row that it writes.
//!
//! **Invariant:** a charge depends only on the data. Sizes come from the constants below, which
//! describe a 64-bit machine, and never from the allocator or from `size_of`. The same statement
//! therefore fails at the same row natively and in 32-bit WebAssembly. A value that several rows
//! share is charged once for each, since that is what sending them to a client takes.

use crate::{Json, Row, SqlError, SqlResult, SqlState, Value, limits};
use alloc::format;
use core::cell::Cell;

/// A `Value`, without the string or elements that it may point to.
pub const VALUE_BYTES: u64 = 24;
/// The reference counts of a heap allocation, and the allocator's rounding.
const ALLOCATION_BYTES: u64 = 16;
/// A row's allocation, and the pointer through which a buffer holds it.
pub const ROW_BYTES: u64 = 32;
/// The lock, write intent and version of a written row, or the key lock and entry that the row adds
/// to one index. Measured with inserts of narrow rows.
pub const WRITE_BYTES: u64 = 256;

/// The bytes that one statement holds on one node, and the limit on them.
#[derive(Clone, Debug)]
pub struct MemoryBudget {
    limit: u64,
    used: Cell<u64>,
}

impl Default for MemoryBudget {
    fn default() -> Self {
        Self::new(limits::DEFAULT_MEMORY_LIMIT)
    }
}

impl MemoryBudget {
    #[must_use]
    pub fn new(limit: u64) -> Self {
        Self::with_used(limit, 0)
    }

    /// A budget to which `used` bytes are already charged.
    #[must_use]
    pub fn with_used(limit: u64, used: u64) -> Self {
        Self { limit, used: Cell::new(used) }
    }

    #[must_use]
    pub fn used(&self) -> u64 {
        self.used.get()
    }

    /// The bytes that can still be charged.
    #[must_use]
    pub fn available(&self) -> u64 {
        self.limit.saturating_sub(self.used())
    }

    /// A copy of the budget in which at most `bytes` are available.
    #[must_use]
    pub fn at_most(&self, bytes: u64) -> Self {
        Self::with_used(self.limit.min(self.used().saturating_add(bytes)), self.used())
    }

    /// Fails unless `bytes` more would fit. Nothing is charged.
    pub fn require(&self, bytes: u64) -> SqlResult<()> {
        if self.used().saturating_add(bytes) <= self.limit { Ok(()) } else { Err(self.exceeded()) }
    }

    /// Takes `bytes` from the budget, or fails if they do not fit.
    pub fn charge(&self, bytes: u64) -> SqlResult<()> {
        self.require(bytes)?;
        self.used.update(|used| used + bytes);
        Ok(())
    }

    /// Returns `bytes` that were charged earlier.
    pub fn release(&self, bytes: u64) {
        self.used.update(|used| used.saturating_sub(bytes));
    }

    /// Releases everything that was charged since `used` returned `earlier`.
    pub fn restore(&self, earlier: u64) {
        self.used.update(|used| used.min(earlier));
    }

    /// Charges rows one by one, so that measuring them stops as soon as the budget is spent.
    pub fn charge_rows(&self, rows: &[Row]) -> SqlResult<()> {
        rows.iter().try_for_each(|row| self.charge(row_bytes(row)))
    }

    #[cold]
    fn exceeded(&self) -> SqlError {
        let limit = shardlab_base::number::Number::bytes(self.limit).format();
        let message = format!("out of memory: the statement needs more than {limit} on one node");
        SqlError::new(SqlState::OutOfMemory, message)
            .hint("read or write fewer rows in each statement")
    }
}

/// The memory of a row that is kept in a buffer.
pub fn row_bytes(row: &[Value]) -> u64 {
    ROW_BYTES + values_bytes(row)
}

/// The memory of several values, without the row that holds them.
pub fn values_bytes(values: &[Value]) -> u64 {
    values.iter().map(value_bytes).sum()
}

/// The memory of a value, including what it points to.
#[inline]
pub fn value_bytes(value: &Value) -> u64 {
    VALUE_BYTES + payload_bytes(value)
}

/// The memory that a value points to.
#[inline]
pub fn payload_bytes(value: &Value) -> u64 {
    match value {
        Value::Text(text) | Value::Padded(text) | Value::Json(text) => {
            ALLOCATION_BYTES + text.len() as u64
        }
        Value::Bytes(bytes) => ALLOCATION_BYTES + bytes.len() as u64,
        // A long decimal has one allocation for its sign and scale, and one for its digits. The
        // fields of the first take about as much again as the overhead of both.
        Value::Numeric(crate::Decimal::Long(_)) => 4 * ALLOCATION_BYTES + value.size_bytes(),
        Value::Jsonb(json) => ALLOCATION_BYTES + json_bytes(json),
        // An array has separate allocations for itself, its dimensions and its elements.
        Value::Array(array) => 3 * ROW_BYTES + values_bytes(&array.elements),
        Value::Record(record) => 2 * ROW_BYTES + values_bytes(&record.fields),
        _ => 0,
    }
}

fn json_bytes(json: &Json) -> u64 {
    let payload = match json {
        Json::Array(items) => ALLOCATION_BYTES + items.iter().map(json_bytes).sum::<u64>(),
        Json::Object(members) => {
            let member_bytes = members
                .iter()
                .map(|member| ROW_BYTES + member.key.len() as u64 + json_bytes(&member.value));
            ALLOCATION_BYTES + member_bytes.sum::<u64>()
        }
        scalar => scalar.size_bytes(),
    };
    VALUE_BYTES + payload
}
