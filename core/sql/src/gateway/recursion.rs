//! Accumulated results of a recursive CTE under semi-naive evaluation.

use crate::error::{SqlError, SqlResult};
use crate::executor::{KeyInterner, ResourceMeter};
use crate::limits;
use crate::value::Row;
use alloc::format;
use alloc::vec::Vec;

#[derive(Clone, Debug)]
pub(super) struct RecursionState {
    pub(super) rows: Vec<Row>,
    /// Deduplication set; unused for UNION ALL.
    seen: KeyInterner,
    iterations: u64,
    /// Rows processed and values materialized over all iterations.
    cost: (u64, u64),
}

impl RecursionState {
    /// Starts from the rows of the non-recursive term.
    pub(super) fn new(base: &[Row], union_all: bool) -> Self {
        let mut seen = KeyInterner::default();
        if !union_all {
            base.iter().for_each(|row| {
                seen.intern(row);
            });
        }
        Self { rows: base.to_vec(), seen, iterations: 0, cost: (0, 0) }
    }

    /// Returns a meter for the next iteration. All iterations share `work_limit`.
    pub(super) fn meter(&self, work_limit: u64) -> ResourceMeter {
        ResourceMeter::resume(work_limit, self.cost.0, self.cost.1)
    }

    /// Records an iteration's output and cost, leaving only the new rows in `rows`.
    pub(super) fn add_iteration(
        &mut self,
        rows: &mut Vec<Row>,
        union_all: bool,
        meter: &ResourceMeter,
    ) -> SqlResult<()> {
        self.cost = (meter.rows_processed(), meter.buffered_values());
        self.iterations += 1;
        if self.iterations > limits::MAX_RECURSIVE_ITERATIONS {
            let message = format!(
                "stopped: a recursive query takes more than {} rounds",
                limits::MAX_RECURSIVE_ITERATIONS
            );
            return Err(
                SqlError::new(message).hint("a condition must end it, or UNION without ALL")
            );
        }
        if !union_all {
            rows.retain(|row| self.seen.intern(row).1);
        }
        self.rows.extend(rows.iter().cloned());
        Ok(())
    }
}
