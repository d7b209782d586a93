//! What the rounds of a recursive query have given so far.

use crate::limit;
use crate::problem::{Outcome, Problem};
use crate::step::{Keys, Meter};
use crate::value::Row;
use alloc::format;
use alloc::vec::Vec;

/// What the rounds of a recursive query have given so far.
#[derive(Clone, Debug)]
pub(super) struct Rounds {
    /// All rows, round by round.
    pub(super) all: Vec<Row>,
    /// The rows that came, if each is wanted once.
    seen: Keys,
    count: u64,
    /// How many rows all rounds together went through, and how many values are held.
    cost: (u64, u64),
}

impl Rounds {
    /// The first rows; each is there once if equal ones do not stay.
    pub(super) fn new(base: &[Row], all: bool) -> Self {
        let mut seen = Keys::default();
        if !all {
            base.iter().for_each(|row| {
                seen.enter(row);
            });
        }
        Self { all: base.to_vec(), seen, count: 0, cost: (0, 0) }
    }

    /// What a round may cost, if all together may go through so many rows.
    pub(super) fn meter(&self, most: u64) -> Meter {
        Meter::after(most, self.cost.0, self.cost.1)
    }

    /// Takes the rows of a round with what it has cost, and leaves those that are new.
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
