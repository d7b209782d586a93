//! Network cost model.

use super::Planner;
use crate::plan::{ColumnId, ColumnSet};
use alloc::format;
use alloc::string::String;
use shardlab_sql_value::Type;

/// Rows assumed to share each value of a column or grouping key that has no statistics.
pub(super) const DEFAULT_ROWS_PER_VALUE: u64 = 10;
/// An inequality is assumed to keep one row in this many, as in System R.
pub(super) const INEQUALITY_REDUCTION: u64 = 3;
const ROW_HEADER_BYTES: u64 = 4;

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
        let times = |it: u64| it.saturating_mul(copies as u64);
        Self { rows: times(self.rows), bytes: times(self.bytes), ..self }
    }

    pub(super) fn in_parallel(self, other: Self) -> Self {
        Self { round_trips: self.round_trips.max(other.round_trips), ..self.then(other) }
    }

    /// Sequential composition.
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
        let estimated_column_bytes =
            |id: &ColumnId| match self.column_info.get(*id as usize).and_then(|it| it.data_type) {
                _ if !required.contains(*id) => 0,
                Some(
                    Type::Text
                    | Type::Varchar(_)
                    | Type::Char(_)
                    | Type::Bytes
                    | Type::Json
                    | Type::Jsonb,
                ) => 20,
                // A UUID is held as text.
                Some(Type::Uuid) => 40,
                _ => 8,
            };
        let width = ROW_HEADER_BYTES + columns.iter().map(estimated_column_bytes).sum::<u64>();
        Cost { rows, bytes: rows.saturating_mul(width), ..Cost::default() }
    }
}
