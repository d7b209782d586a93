//! Changes a row until it passes its table's CHECK constraints.
//!
//! The row is inserted into a scratch cluster that has the constraints, and is retried with random
//! candidates until the engine accepts it or the trials run out.

use super::{PartialRow, TableSpec};
use crate::checks::{candidates, mentions_column};
use crate::{InsertHead, Values, to_cell};
use alloc::{format, vec::Vec};
use shardlab_base::Rng;
use shardlab_sql::types::DeclaredType;
use shardlab_sql::{Value, quote_identifier};

/// Failed trials after which a table stops searching. Each valid row earns some back.
const INITIAL_TRIALS: u32 = 400;
const TRIALS_PER_ROW: u32 = 40;

/// The search for rows that pass the CHECK constraints of one table.
#[derive(Default)]
pub(super) struct Checks {
    /// Candidate values for each column that a constraint mentions.
    candidates: Vec<(usize, Vec<Value>)>,
    /// The last accepted row. Its values are tried if the first random candidates fail.
    last_valid: Option<Vec<Value>>,
    remaining_trials: u32,
    head: InsertHead,
}

impl Checks {
    pub(super) fn new(table: &TableSpec<'_>, types: &[DeclaredType], values: &mut Values) -> Self {
        let names: Vec<_> = table.columns.iter().map(|column| column.name).collect();
        let head =
            InsertHead::stored_columns(table.name, &names, |at| table.columns[at].is_generated);
        let mut checks = Self { remaining_trials: INITIAL_TRIALS, head, ..Self::default() };
        for check in table.checks {
            let sql = format!("alter table {} add check ({check})", quote_identifier(table.name));
            if values.cluster.run(&sql).is_err() {
                continue;
            }
            for (at, (column, declared)) in table.columns.iter().zip(types).enumerate() {
                if mentions_column(check, column.name) {
                    let mut candidates = candidates(check, declared);
                    candidates.extend([1, 2].map(|it| values.nth(column.sql_type, it)));
                    candidates.extend((!column.not_null).then_some(Value::Null));
                    checks.candidates.push((at, candidates));
                }
            }
        }
        checks
    }

    /// Changes the columns outside `fixed` until the engine accepts the row.
    pub(super) fn repair(
        &mut self,
        table: &TableSpec<'_>,
        row: Vec<Value>,
        fixed: &PartialRow,
        values: &mut Values,
        rng: &mut Rng,
    ) -> Option<Vec<Value>> {
        if self.candidates.is_empty() && !table.has_expression_key {
            return Some(row);
        }
        let mut trial = row.clone();
        for attempt in 0..TRIALS_PER_ROW.min(self.remaining_trials) {
            if values.cluster.run(&self.head.values(&[trial.iter().map(to_cell).collect()])).is_ok()
            {
                self.remaining_trials += 4;
                return Some(self.last_valid.insert(trial).clone());
            }
            self.remaining_trials -= 1;
            for (at, candidates) in self.candidates.iter().filter(|it| !fixed.contains_key(&it.0)) {
                let drawn = candidates.get(rng.below(candidates.len() as u64 + 1) as usize);
                let proven = self.last_valid.as_ref().filter(|_| attempt == 2).map(|it| &it[*at]);
                trial[*at] = proven.or(drawn).unwrap_or(&row[*at]).clone();
            }
        }
        None
    }
}
