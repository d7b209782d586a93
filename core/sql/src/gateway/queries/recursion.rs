//! The accumulated results of a recursive CTE under semi-naive evaluation.
//!
//! Applying the recursive term to all rows found so far would derive the same rows again and again.
//! Each iteration therefore reads only the rows that the previous one added, and the loop ends when
//! it adds none. `read` runs that loop, and this module holds its state.
//!
//! For example, a search from a along the edges a → b, b → c and c → a yields b, then c, then a.
//! UNION discards a as already seen, which ends the loop. UNION ALL would go on until it reaches a
//! limit.

use alloc::format;
use alloc::vec::Vec;
use shardlab_sql_query::Settings;
use shardlab_sql_query::executor::{KeyInterner, ResourceMeter};
use shardlab_sql_value::memory::MemoryBudget;
use shardlab_sql_value::{Row, SqlError, SqlResult, SqlState, limits};

/// The state of one recursive CTE between iterations.
#[derive(Clone, Debug)]
pub(super) struct RecursionState {
    /// The result so far, including the rows of the non-recursive term.
    pub(crate) rows: Vec<Row>,
    /// Deduplication set; unused for UNION ALL.
    seen: KeyInterner,
    iterations: u64,
    /// Total over all iterations.
    rows_processed: u64,
}

impl RecursionState {
    /// Starts from the rows of the non-recursive term.
    pub(crate) fn new(base: &[Row], union_all: bool) -> Self {
        let mut seen = KeyInterner::default();
        if !union_all {
            base.iter().for_each(|row| {
                seen.intern(row);
            });
        }
        Self { rows: base.to_vec(), seen, iterations: 0, rows_processed: 0 }
    }

    /// Returns a meter for the next iteration. All iterations share the work limit.
    pub(crate) fn meter(&self, settings: &Settings, memory: &MemoryBudget) -> ResourceMeter {
        settings.meter_within(memory).with_rows_processed(self.rows_processed)
    }

    /// Records an iteration's output and cost. Unless `union_all` is set, removes the rows that
    /// were already seen from the argument, which is the next iteration's input.
    pub(super) fn add_iteration(
        &mut self,
        iteration_rows: &mut Vec<Row>,
        union_all: bool,
        meter: &ResourceMeter,
        memory: &MemoryBudget,
    ) -> SqlResult<()> {
        self.rows_processed = meter.rows_processed();
        self.iterations += 1;
        if self.iterations > limits::MAX_RECURSIVE_ITERATIONS {
            let message = format!(
                "recursive query exceeded the limit of {} iterations",
                limits::MAX_RECURSIVE_ITERATIONS
            );
            return Err(SqlError::new(SqlState::ConfigurationLimitExceeded, message)
                .hint("add a termination condition, or use UNION instead of UNION ALL"));
        }
        if !union_all {
            iteration_rows.retain(|row| self.seen.intern(row).is_new);
        }
        memory.charge_rows(iteration_rows)?;
        if !union_all {
            // The deduplication set holds a copy of each row.
            memory.charge_rows(iteration_rows)?;
        }
        self.rows.extend(iteration_rows.iter().cloned());
        Ok(())
    }
}
