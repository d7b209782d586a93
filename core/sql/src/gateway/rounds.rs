//! Accumulated results of a recursive CTE under semi-naive evaluation.

use crate::limit;
use crate::problem::{Outcome, Problem};
use crate::step::{Keys, Meter};
use crate::value::Row;
use alloc::format;
use alloc::vec::Vec;

#[derive(Clone, Debug)]
pub(super) struct Rounds {
    pub(super) all: Vec<Row>,
    /// Deduplication set; unused for UNION ALL.
    seen: Keys,
    count: u64,
    /// Rows processed and values materialized over all iterations.
    cost: (u64, u64),
}

impl Rounds {
    /// Starts from the rows of the non-recursive term.
    pub(super) fn new(base: &[Row], all: bool) -> Self {
        let mut seen = Keys::default();
        if !all {
            base.iter().for_each(|row| {
                seen.enter(row);
            });
        }
        Self { all: base.to_vec(), seen, count: 0, cost: (0, 0) }
    }

    /// Returns a meter for the next iteration. All iterations share `work_limit`.
    pub(super) fn meter(&self, most: u64) -> Meter {
        Meter::after(most, self.cost.0, self.cost.1)
    }

    /// Records an iteration's output and cost, leaving only the new rows in `rows`.
    pub(super) fn take(&mut self, rows: &mut Vec<Row>, all: bool, meter: &Meter) -> Outcome<()> {
        self.cost = (meter.done(), meter.held());
        self.count += 1;
        if self.count > limit::ROUNDS {
            let message =
                format!("stopped: a recursive query takes more than {} rounds", limit::ROUNDS);
            return Err(Problem::new(message).hint("a condition must end it, or UNION without ALL"));
        }
        if !all {
            rows.retain(|row| self.seen.enter(row).1);
        }
        self.all.extend(rows.iter().cloned());
        Ok(())
    }
}
