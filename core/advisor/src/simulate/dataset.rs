//! Adapts a sample to a design.
//!
//! The sample follows the user's schema, but a design may add backfilled keys. This module performs
//! that migration: it copies each key from the parent row, and renders the calls as SQL whose
//! INSERTs supply the key. Rows that a call inserts are backfilled too, but are not loaded.
//!
//! For example, if `items` is backfilled with `customer_id` from `orders`, an item of order 5 gets
//! that order's `customer_id` as a new last column.

use super::rewrite::{Change, Rewrite};
use super::sample::{Sample, SampledCall};
use crate::export::{Backfill, backfills, migrated_schema};
use crate::input::instantiate;
use crate::model::{Cell, Design, Schema};
use alloc::{collections::BTreeSet, format, string::String, vec::Vec};
use shardlab_lab_sql::parts::shape::literal;
use shardlab_sql::Value;
use shardlab_sql_datagen::population::{State, project};
use shardlab_sql_datagen::to_cell;

/// Rows and statements for a design, with backfilled keys added as last columns.
pub struct Dataset {
    /// By table, the rows to load. The cells of generated columns are arbitrary.
    pub rows: Vec<Vec<Vec<Cell>>>,
    pub transactions: Vec<Vec<Statement>>,
}

/// A call as SQL text, with its arguments filled in and adapted to the design.
pub struct Statement {
    /// The position of the call's template in the workload.
    pub template: usize,
    pub sql: String,
    /// `sql` before its arguments are filled in. Each added key is a further parameter.
    pub adapted_template: String,
    /// The arguments of the call, followed by the added keys.
    pub arguments: Vec<String>,
    /// Whether the design has added key values, which the user's statement does not have.
    pub has_added_keys: bool,
    /// The ways in which `adapted_template` differs from the user's template.
    pub changes: BTreeSet<Change>,
}

impl Dataset {
    pub(super) fn new(sample: &mut Sample<'_>, design: &Design) -> Self {
        let mut migrated = Migrated {
            design,
            schema: migrated_schema(&sample.scope.advisor.input.schema, design),
            rows: sample.population.tables.iter().map(|table| table.rows.values.clone()).collect(),
        };
        // Parents come first, so a key that was itself backfilled exists before a child copies it.
        for backfill in backfills(design) {
            migrated.backfill(sample, &backfill);
        }
        let tables = migrated.rows.iter().zip(&sample.population.tables);
        let rows = tables.map(|(rows, table)| loaded_rows(rows, &table.rows.states));
        let transactions = sample
            .transactions
            .iter()
            .map(|calls| calls.iter().map(|call| migrated.statement(sample, call)).collect());
        Self { rows: rows.collect(), transactions: transactions.collect() }
    }
}

fn loaded_rows(rows: &[Vec<Value>], states: &[State]) -> Vec<Vec<Cell>> {
    let loaded = rows.iter().zip(states).filter(|(_, state)| **state == State::Loaded);
    loaded.map(|(row, _)| row.iter().map(to_cell).collect()).collect()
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
        let link = sample.scope.resolve(relation).map(|resolved| resolved.link);
        let keys = self.design.tables[table].key.iter().zip(&self.design.tables[parent].key);
        // The parent's key columns whose counterparts the table lacks.
        let copied: Vec<_> = keys
            .filter(|(own, _)| sample.scope.table(table).column(own).is_none())
            .map(|(_, column)| column)
            .collect();
        for row in 0..self.rows[table].len() {
            let parent_row = link.as_ref().and_then(|link| {
                let key = project(&self.rows[table][row], &link.columns, &link.parent_columns);
                // A NULL refers to no row, even if the parent's unique column also holds one.
                if key.values().any(Value::is_null) {
                    return None;
                }
                sample.population.tables[parent].rows.find(&key).first().copied()
            });
            // Giving all orphans one key would create a large tenant that the real data lacks.
            let source = parent_row.unwrap_or(row % self.rows[parent].len().max(1));
            for column in &copied {
                let value = self.value(parent, source, column).unwrap_or(Value::Null);
                self.rows[table][row].push(value);
            }
        }
    }

    fn statement(&self, sample: &Sample<'_>, sampled: &SampledCall) -> Statement {
        let SampledCall { call, inserted, may_conflict } = sampled;
        let (scope, template) = (&sample.scope, call.template);
        // The added keys are numbered after the arguments. If the call lacks the argument for `$3`,
        // the text `$3` is therefore used as that argument, or a key would take the number 3.
        let mut arguments = call.arguments.clone();
        let missing = arguments.len()..scope.templates[&template].parameters.len();
        arguments.extend(missing.map(|position| format!("${}", position + 1)));
        let own_arguments = arguments.len();
        let key = &mut |table: usize, number: usize, column: &str| {
            // If the statement has more rows than were reserved for it, the last one is reused.
            let rows = inserted.iter().filter(|reserved| reserved.table == table);
            let reserved = rows.take(number + 1).last();
            let value = reserved.and_then(|reserved| self.value(table, reserved.row, column));
            arguments.push(literal(&value.unwrap_or(Value::Null)));
            format!("${}", arguments.len())
        };
        let mut rewrite = Rewrite {
            scope,
            design: self.design,
            ignores_conflicts: *may_conflict,
            key,
            changes: BTreeSet::new(),
        };
        let adapted_template = rewrite.apply(template, scope.sql(template).into());
        let changes = rewrite.changes;
        Statement {
            changes,
            template,
            sql: instantiate(&adapted_template, &arguments),
            adapted_template,
            has_added_keys: arguments.len() > own_arguments,
            arguments,
        }
    }
}
