//! The cost model by which the planner chooses how to move the inputs of a join.
//!
//! Only network traffic counts, because it outweighs the work on each node. The bytes of a transfer
//! are the estimated number of rows times a width that is guessed from the column types. For
//! example, 1,000 rows of an integer and a text cost 1,000 × (4 + 8 + 20) bytes, and broadcasting
//! them to four shards costs four times as much. The plan with the fewest bytes wins, and round
//! trips break ties.

use super::Planner;
use crate::plan::{ColumnId, ColumnSet};
use alloc::format;
use alloc::string::String;
use shardlab_sql_value::Type;

/// Rows assumed to share each value of a column or grouping key that has no statistics.
pub(super) const DEFAULT_ROWS_PER_VALUE: u64 = 10;
/// An inequality is assumed to keep one row in this many, as in System R.
pub(super) const INEQUALITY_REDUCTION: u64 = 3;
/// The value of `max_gathered_rows` when no later operator shrinks a join's output on the shards.
pub(super) const NO_ROW_CAP: u64 = u64::MAX;

// The assumed sizes of a row's parts on the network.
const ROW_HEADER_BYTES: u64 = 4;
const FIXED_WIDTH_BYTES: u64 = 8;
const VARIABLE_WIDTH_BYTES: u64 = 20;
/// A UUID is held as text, of 36 characters.
const UUID_BYTES: u64 = 40;

fn estimated_bytes(data_type: Option<Type>) -> u64 {
    match data_type {
        Some(
            Type::Text | Type::Varchar(_) | Type::Char(_) | Type::Bytes | Type::Json | Type::Jsonb,
        ) => VARIABLE_WIDTH_BYTES,
        Some(Type::Uuid) => UUID_BYTES,
        _ => FIXED_WIDTH_BYTES,
    }
}

/// Estimated traffic between gateway and shards. `bytes` counts row data only.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Cost {
    rows: u64,
    pub(super) bytes: u64,
    messages: u64,
    pub(super) round_trips: u64,
}

impl Cost {
    /// Sets the cost to one round trip: a request to, and a response from, each of `shards` shards.
    pub(super) fn with_round_trip_to(self, shards: usize) -> Self {
        Self { messages: 2 * shards as u64, round_trips: 1, ..self }
    }

    /// Multiplies the data volume, leaving messages and round trips unchanged.
    pub(super) fn scale_volume(self, copies: usize) -> Self {
        let times = |amount: u64| amount.saturating_mul(copies as u64);
        Self { rows: times(self.rows), bytes: times(self.bytes), ..self }
    }

    /// The cost of both transfers at once: their volumes add up, but their round trips overlap.
    pub(super) fn in_parallel(self, other: Self) -> Self {
        Self { round_trips: self.round_trips.max(other.round_trips), ..self.then(other) }
    }

    /// The cost of this transfer followed by `other`.
    pub(super) fn then(self, other: Self) -> Self {
        Self {
            rows: self.rows.saturating_add(other.rows),
            bytes: self.bytes.saturating_add(other.bytes),
            messages: self.messages + other.messages,
            round_trips: self.round_trips + other.round_trips,
        }
    }

    pub(super) fn describe(self) -> String {
        let Self { rows, bytes, messages, round_trips } = self;
        format!("rows={rows} bytes={bytes} messages={messages} round_trips={round_trips}")
    }
}

impl Planner<'_> {
    /// The data volume of sending `rows` rows. Only the `required` ones of `columns` are sent.
    pub(super) fn transfer_cost(
        &self,
        rows: u64,
        columns: &[ColumnId],
        required: &ColumnSet,
    ) -> Cost {
        let column_bytes = |id: &ColumnId| {
            estimated_bytes(self.column_info.get(*id as usize).and_then(|info| info.data_type))
        };
        let sent_columns = columns.iter().filter(|id| required.contains(**id));
        let width = ROW_HEADER_BYTES + sent_columns.map(column_bytes).sum::<u64>();
        Cost { rows, bytes: rows.saturating_mul(width), ..Cost::default() }
    }
}
