//! Changes a row until it passes its table's CHECK constraints.
//!
//! A constraint may relate several columns, so whole rows are tested. Each *trial* inserts the row
//! into the scratch cluster, which has the constraints. If the engine refuses it, every constrained
//! column draws one of its candidates (see `checks`) or returns to its original value, and the next
//! trial follows.
//!
//! For example, a row with `units = 57` fails `CHECK (units BETWEEN 1 AND 3)`. The candidates are
//! the integers from 0 to 4, so a few trials find one that passes.
//!
//! Accepted rows stay in the scratch cluster, so a trial also finds duplicates in a unique index on
//! an expression, which only the engine can evaluate.

use super::{PartialRow, TableSpec};
use crate::checks::{candidates, mentions_column};
use crate::{InsertHead, Values, to_cell};
use alloc::{collections::BTreeMap, format, rc::Rc, vec::Vec};
use shardlab_base::Rng;
use shardlab_sql::types::DeclaredType;
use shardlab_sql::{Cluster, Value, quote_identifier};

/// The failed trials that a table may spend in all, so that an unsatisfiable check costs little.
/// Once they are spent, each row is still tested once, because it may be valid as it is.
const INITIAL_TRIALS: u32 = 400;
/// Each valid row adds this many trials to its table's allowance.
const TRIALS_EARNED_PER_ROW: u32 = 4;
const MAX_TRIALS_PER_ROW: u32 = 40;
/// The values of the last valid row are tried after this many failures. Random candidates come
/// first, so that the rows differ from each other.
const FAILURES_BEFORE_REUSE: u32 = 3;

/// The search for rows that pass the CHECK constraints of one table.
#[derive(Default)]
pub(super) struct RowRepair {
    /// By column, the values to try, gathered from all constraints that depend on the column.
    candidates: BTreeMap<usize, Vec<Value>>,
    /// See `TableSpec::has_expression_key`.
    has_expression_key: bool,
    last_valid: Option<Vec<Value>>,
    remaining_trials: u32,
    head: InsertHead,
}

impl RowRepair {
    /// Adds the table's constraints to the scratch cluster. Those that it refuses are ignored.
    pub(super) fn new(table: &TableSpec<'_>, types: &[DeclaredType], values: &mut Values) -> Self {
        let names: Vec<_> = table.columns.iter().map(|column| column.name).collect();
        let is_generated = |column: usize| table.columns[column].is_generated;
        let mut repair = Self {
            has_expression_key: table.has_expression_key,
            remaining_trials: INITIAL_TRIALS,
            head: InsertHead::stored_columns(table.name, &names, is_generated),
            ..Self::default()
        };
        let catalog = Rc::clone(values.cluster.gateway().catalog());
        let created = catalog.tables.get(table.name);
        for check in table.checks {
            let sql = format!("alter table {} add check ({check})", quote_identifier(table.name));
            if values.cluster.run(&sql).is_err() {
                continue;
            }
            // A generated column is not inserted, so it can change only through its inputs.
            let reads_generated = table
                .columns
                .iter()
                .any(|spec| spec.is_generated && mentions_column(check, spec.name));
            for (column, (spec, declared)) in table.columns.iter().zip(types).enumerate() {
                let is_input = reads_generated
                    && created.is_some_and(|created| created.feeds_generated_column(column));
                if !spec.is_generated && (is_input || mentions_column(check, spec.name)) {
                    let options = repair.candidates.entry(column).or_default();
                    options.extend(candidates(check, declared));
                    // Two numbered values serve a check without literals, such as `low < high`.
                    options.extend([1, 2].map(|number| values.nth(spec.sql_type, number)));
                    if !spec.not_null {
                        options.push(Value::Null);
                    }
                }
            }
        }
        repair
    }

    /// Changes the columns outside `fixed` until `scratch` accepts the row. Returns `None` if the
    /// trials run out, or if the row is refused and no column can change.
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
        let can_change = self.candidates.keys().any(|column| !fixed.contains_key(column));
        let mut trial = row.clone();
        for trial_number in 1..=self.remaining_trials.clamp(1, MAX_TRIALS_PER_ROW) {
            let insert = self.head.values(&[trial.iter().map(to_cell).collect()]);
            if scratch.run(&insert).is_ok() {
                self.remaining_trials += TRIALS_EARNED_PER_ROW;
                self.last_valid = Some(trial.clone());
                return Some(trial);
            }
            if !can_change {
                return None;
            }
            self.remaining_trials = self.remaining_trials.saturating_sub(1);
            let is_time_to_reuse = trial_number == FAILURES_BEFORE_REUSE;
            let reused = if is_time_to_reuse { self.last_valid.as_ref() } else { None };
            for (&column, options) in &self.candidates {
                if fixed.contains_key(&column) {
                    continue;
                }
                // A draw past the last candidate restores the original value.
                let drawn = options.get(rng.below(options.len() as u64 + 1) as usize);
                trial[column] = match reused {
                    Some(valid_row) => valid_row[column].clone(),
                    None => drawn.unwrap_or(&row[column]).clone(),
                };
            }
        }
        None
    }
}
