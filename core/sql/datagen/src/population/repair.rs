//! Satisfies CHECK constraints by trial on the engine, with values taken from their literals.
//!
//! A constraint can be any expression, so solving it is impractical. Its literals, however, are
//! usually close to a solution. For `CHECK (quantity > 10)`, the candidates include 9, 10 and 11. A
//! row is inserted into a scratch cluster that has the constraints, and is retried with random
//! candidates until the engine accepts it or the trials run out.

use super::database::insert_rows;
use super::definitions::words;
use super::rows::PartialRow;
use super::values::{Values, to_cell};
use crate::model::Table;
use alloc::{format, vec::Vec};
use shardlab_base::Rng;
use shardlab_sql::parse::scanner::{Class, scan};
use shardlab_sql::quote_identifier;
use shardlab_sql::types::DeclaredType;
use shardlab_sql::{Dialect, Value};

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
}

impl Checks {
    pub(super) fn new(table: &Table, types: &[DeclaredType], values: &mut Values) -> Self {
        let mut checks = Self { remaining_trials: INITIAL_TRIALS, ..Self::default() };
        for check in &table.checks {
            let sql = format!("alter table {} add check ({check})", quote_identifier(&table.name));
            if values.cluster.run(&sql).is_err() {
                continue;
            }
            let (literals, names) = (literals(check, values), Vec::from_iter(words(check)));
            for (at, (column, declared)) in table.columns.iter().zip(types).enumerate() {
                if words(&column.name).all(|it| names.contains(&it)) {
                    let cast = |it| declared.cast(it, Dialect::Postgres).ok();
                    let mut candidates: Vec<_> = literals.iter().filter_map(cast).collect();
                    candidates.extend([1, 2].map(|it| values.nth(&column.sql_type, it)));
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
        table: &Table,
        row: Vec<Value>,
        fixed: &PartialRow,
        values: &mut Values,
        rng: &mut Rng,
    ) -> Option<Vec<Value>> {
        let has_expression_key =
            table.indexes.iter().any(|it| it.is_unique && it.columns.is_empty());
        if self.candidates.is_empty() && !has_expression_key {
            return Some(row);
        }
        let mut trial = row.clone();
        for attempt in 0..TRIALS_PER_ROW.min(self.remaining_trials) {
            if values
                .cluster
                .run(&insert_rows(table, &[trial.iter().map(to_cell).collect()]))
                .is_ok()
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

/// The literals of a condition, and the neighbors of its integers.
fn literals(check: &str, values: &mut Values) -> Vec<Value> {
    let tokens = scan(check).filter(|token| matches!(token.class, Class::Text | Class::Number));
    let with_neighbors = |value| match value {
        Value::Integer(number) => {
            [-1, 0, 1].map(|it| Value::Integer(number.saturating_add(it))).into()
        }
        other => Vec::from([other]),
    };
    tokens.filter_map(|token| values.parse(token.text)).flat_map(with_neighbors).collect()
}
