//! Adapts a sample to a design.
//!
//! The sample follows the user's schema, but a design may add backfilled keys. This module performs
//! that migration: it copies each key from the parent row, and renders the calls as SQL whose
//! INSERTs supply the key. Rows that a call inserts are backfilled too, but are not loaded.

use super::rewrite::Rewrite;
use super::sample::{Sample, SampledCall};
use crate::export::{Backfill, backfills, migrated_schema};
use crate::input::instantiate;
use crate::model::{Cell, Design, Schema};
use alloc::{string::String, vec::Vec};
use shardlab_lab_sql::parts::shape::literal;
use shardlab_sql::Value;
use shardlab_sql_datagen::population::{State, project};
use shardlab_sql_datagen::to_cell;

/// Rows and statements for a design, with backfilled keys added as last columns.
pub struct Dataset {
    /// By table, the rows to load. The cells of generated columns are arbitrary.
    pub rows: Vec<Vec<Vec<Cell>>>,
    /// Each statement with its template.
    pub transactions: Vec<Vec<(usize, String)>>,
}

impl Dataset {
    pub(super) fn new(sample: &mut Sample<'_>, design: &Design) -> Self {
        let mut migrated = Migrated {
            design,
            schema: migrated_schema(&sample.scope.advisor.input.schema, design),
            rows: sample.population.tables.iter().map(|it| it.rows.values.clone()).collect(),
        };
        for backfill in backfills(design) {
            migrated.backfill(sample, &backfill);
        }
        let rows = migrated.rows.iter().zip(&sample.population.tables).map(|(rows, table)| {
            let loaded = rows.iter().zip(&table.rows.states).filter(|it| *it.1 == State::Loaded);
            loaded.map(|it| it.0.iter().map(to_cell).collect()).collect()
        });
        let statement = |it: &SampledCall| (it.call.template, migrated.statement(sample, it));
        let transactions = sample.transactions.iter().map(|it| it.iter().map(statement).collect());
        Self { rows: rows.collect(), transactions: transactions.collect() }
    }
}

/// The sample's rows while the backfilled keys are added to them.
struct Migrated<'d> {
    design: &'d Design,
    schema: Schema,
    /// By table, all rows, including those that are not loaded.
    rows: Vec<Vec<Vec<Value>>>,
}

impl Migrated<'_> {
    fn value(&self, table: usize, row: usize, column: &str) -> Option<Value> {
        self.rows[table].get(row)?.get(self.schema.tables[table].position(column)?).cloned()
    }

    /// Appends the parent's key to each row of a table. Rows without a parent are spread over all
    /// parents.
    fn backfill(
        &mut self,
        sample: &mut Sample<'_>,
        &Backfill { table, parent, relation }: &Backfill<'_>,
    ) {
        let link = sample.scope.resolve(relation).map(|it| it.1);
        let keys = self.design.tables[table].key.iter().zip(&self.design.tables[parent].key);
        let added: Vec<_> =
            keys.filter(|it| sample.scope.table(table).column(it.0).is_none()).collect();
        for row in 0..self.rows[table].len() {
            let source = link.as_ref().and_then(|link| {
                let key = project(&self.rows[table][row], &link.columns, &link.parent_columns);
                sample.population.tables[parent].rows.find(&key).first().copied()
            });
            let source = source.unwrap_or(row % self.rows[parent].len().max(1));
            for (_, column) in &added {
                let value = self.value(parent, source, column).unwrap_or(Value::Null);
                self.rows[table][row].push(value);
            }
        }
    }

    fn statement(&self, sample: &Sample<'_>, sampled: &SampledCall) -> String {
        let SampledCall { call, inserted, may_conflict } = sampled;
        let key = &mut |table: usize, number: usize, column: &str| {
            let row = inserted.iter().filter(|it| it.0 == table).take(number + 1).last();
            literal(&row.and_then(|it| self.value(table, it.1, column)).unwrap_or(Value::Null))
        };
        let (scope, design) = (&*sample.scope, self.design);
        Rewrite { scope, design, ignores_conflicts: *may_conflict, key }
            .apply(call.template, instantiate(scope.sql(call.template), &call.arguments))
    }
}
