//! Changes a row until it passes its table's CHECK constraints.
//!
//! A constraint may relate several columns, so whole rows are tested. Each *trial* inserts the row
//! into the scratch cluster, which has the constraints. If the engine refuses it, every constrained
//! column draws one of its candidates (see `checks`) or returns to its original value, and the next
//! trial follows.
//!
//! For example, a row with `units = 57` fails `CHECK (units BETWEEN 1 AND 3)`. The candidates are
//! the integers from 0 to 4, so a few trials find one that passes.

use super::{PartialRow, TableSpec};
use crate::checks::{candidates, mentions_column};
use crate::{InsertHead, Values, to_cell};
use alloc::{format, vec::Vec};
use shardlab_base::Rng;
use shardlab_sql::types::DeclaredType;
use shardlab_sql::{Cluster, Value, quote_identifier};

/// The failed trials that a table may spend in all, so that an unsatisfiable check costs little.
const INITIAL_TRIALS: u32 = 400;
/// Each valid row adds this many trials to its table's allowance.
const TRIALS_EARNED_PER_ROW: u32 = 4;
const MAX_TRIALS_PER_ROW: u32 = 40;
/// The values of the last valid row are tried after this many failures. Random candidates come
/// first, so that the rows differ from each other.
const FAILURES_BEFORE_REUSE: u32 = 3;

/// The values to try in a column that a constraint mentions.
struct ColumnCandidates {
    column: usize,
    values: Vec<Value>,
}

/// The search for rows that pass the CHECK constraints of one table.
#[derive(Default)]
pub(super) struct Checks {
    /// One entry for each constraint and each column that it mentions.
    candidates: Vec<ColumnCandidates>,
    /// See `TableSpec::has_expression_key`.
    has_expression_key: bool,
    last_valid: Option<Vec<Value>>,
    remaining_trials: u32,
    head: InsertHead,
}

impl Checks {
    /// Adds the table's constraints to the scratch cluster. Those that it refuses are ignored.
    pub(super) fn new(table: &TableSpec<'_>, types: &[DeclaredType], values: &mut Values) -> Self {
        let names: Vec<_> = table.columns.iter().map(|column| column.name).collect();
        let is_generated = |column: usize| table.columns[column].is_generated;
        let mut checks = Self {
            has_expression_key: table.has_expression_key,
            remaining_trials: INITIAL_TRIALS,
            head: InsertHead::stored_columns(table.name, &names, is_generated),
            ..Self::default()
        };
        for check in table.checks {
            let sql = format!("alter table {} add check ({check})", quote_identifier(table.name));
            if values.cluster.run(&sql).is_err() {
                continue;
            }
            for (column, (spec, declared)) in table.columns.iter().zip(types).enumerate() {
                if mentions_column(check, spec.name) {
                    let mut options = candidates(check, declared);
                    // Two numbered values serve a check without literals, such as `low < high`.
                    options.extend([1, 2].map(|number| values.nth(spec.sql_type, number)));
                    if !spec.not_null {
                        options.push(Value::Null);
                    }
                    checks.candidates.push(ColumnCandidates { column, values: options });
                }
            }
        }
        checks
    }

    /// Changes the columns outside `fixed` until `scratch` accepts the row. Returns `None` if the
    /// trials run out.
    pub(super) fn repair(
        &mut self,
        row: Vec<Value>,
        fixed: &PartialRow,
        scratch: &mut Cluster,
        rng: &mut Rng,
    ) -> Option<Vec<Value>> {
        if self.candidates.is_empty() && !self.has_expression_key {
            return Some(row);
        }
        let mut trial = row.clone();
        for trial_number in 1..=MAX_TRIALS_PER_ROW.min(self.remaining_trials) {
            let insert = self.head.values(&[trial.iter().map(to_cell).collect()]);
            if scratch.run(&insert).is_ok() {
                self.remaining_trials += TRIALS_EARNED_PER_ROW;
                self.last_valid = Some(trial.clone());
                return Some(trial);
            }
            self.remaining_trials -= 1;
            let is_time_to_reuse = trial_number == FAILURES_BEFORE_REUSE;
            let reused = if is_time_to_reuse { self.last_valid.as_ref() } else { None };
            for &ColumnCandidates { column, ref values } in &self.candidates {
                if fixed.contains_key(&column) {
                    continue;
                }
                // A draw past the last candidate restores the original value.
                let drawn = values.get(rng.below(values.len() as u64 + 1) as usize);
                trial[column] = match reused {
                    Some(valid_row) => valid_row[column].clone(),
                    None => drawn.unwrap_or(&row[column]).clone(),
                };
            }
        }
        None
    }
}
