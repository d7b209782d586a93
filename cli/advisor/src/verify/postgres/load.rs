//! Applies the export to the real PostgreSQL servers, and loads the rows through the coordinator.
//!
//! The rows may be generated, and so may violate constraints that the user's real rows satisfy.
//! Such a constraint is left out with a note, since it does not affect where rows are stored.

use super::{Database, Deployment, describe};
use crate::Result;
use crate::verify::Experiment;
use postgres::error::SqlState;
use shardlab_advisor::export::migrated_schema;
use shardlab_advisor::export::postgres::{Setup, unsharded_setup};
use shardlab_advisor::export::quote::{identifier, identifiers};
use shardlab_advisor::model::{Cell, Table};
use std::io::Write;

/// Lists statements that drop a table's CHECK and exclusion constraints, and its partial and
/// expression indexes.
const DROP_STATEMENTS: &str = "\
    SELECT format('ALTER TABLE %s DROP CONSTRAINT %I', conrelid::regclass, conname) \
    FROM pg_constraint WHERE conrelid = to_regclass($1) AND contype IN ('c', 'x') UNION ALL \
    SELECT format('DROP INDEX %s', indexrelid::regclass) \
    FROM pg_index WHERE indrelid = to_regclass($1) AND num_nonnulls(indexprs, indpred) > 0 \
    AND NOT indisexclusion";

/// The number of words by which an error identifies a statement.
const QUOTED_WORDS: usize = 4;

/// A database with the statements that it must run.
struct Script<'a> {
    database: &'a mut Database,
    statements: &'a [String],
}

impl Deployment {
    pub(super) fn create_tables(&mut self, setup: &Setup) -> Result<()> {
        for Script { database, statements } in self.scripts(&setup.shards, &setup.coordinator) {
            apply(database, setup.types.iter().chain(statements))?;
        }
        Ok(())
    }

    /// Creates the original tables and the views in the unsharded database.
    pub(super) fn create_unsharded_tables(
        &mut self,
        experiment: &Experiment<'_>,
        setup: &Setup,
    ) -> Result<()> {
        let original = unsharded_setup(&experiment.advisor.input.schema, experiment.design);
        apply(&mut self.unsharded, original.types.iter().chain(&original.coordinator))?;
        for sql in &setup.views {
            // If a view fails here, the statements that use it do too, and are not compared.
            let _ = self.unsharded.client.execute(sql, &[]);
        }
        Ok(())
    }

    /// Copies the rows of each table through the coordinator, which routes them to the shards.
    /// Returns notes on the constraints that had to be dropped.
    pub(super) fn load_rows(&mut self, experiment: &Experiment<'_>) -> Result<Vec<String>> {
        let schema = migrated_schema(&experiment.advisor.input.schema, experiment.design);
        let mut notes = Vec::new();
        for (table, rows) in schema.tables.iter().zip(&experiment.dataset.rows) {
            if copy(&mut self.coordinator, table, rows).is_ok() {
                continue;
            }
            let name = &table.name;
            self.drop_expression_constraints(name)?;
            copy(&mut self.coordinator, table, rows)
                .map_err(|error| format!("could not load {name}: {}", describe(&*error)))?;
            notes.push(format!(
                "Note: the test rows of {name} loaded only without its constraints on expressions."
            ));
        }
        Ok(notes)
    }

    /// Generated rows cannot satisfy every expression, and these constraints do not affect routing.
    fn drop_expression_constraints(&mut self, table: &str) -> Result<()> {
        for Database { client, .. } in self.shards.iter_mut().chain([&mut self.coordinator]) {
            for row in client.query(DROP_STATEMENTS, &[&identifier(table)])? {
                client.batch_execute(row.try_get(0)?)?;
            }
        }
        Ok(())
    }

    /// Creates the views, and runs the statements that the export leaves until after the load.
    /// Returns notes on the views and foreign keys that had to be left out.
    pub(super) fn finish_setup(&mut self, setup: &Setup) -> Result<Vec<String>> {
        let mut notes = Vec::new();
        for sql in &setup.views {
            if let Err(error) = self.coordinator.client.execute(sql, &[]) {
                notes.push(format!("Note: {}", refusal(sql, &error)));
            }
        }
        for Script { database, statements } in
            self.scripts(&setup.shards_after_load, &setup.coordinator_after_load)
        {
            for sql in statements {
                match database.client.execute(sql, &[]) {
                    Ok(_) => {}
                    Err(error) if error.code() == Some(&SqlState::FOREIGN_KEY_VIOLATION) => {
                        let name = error
                            .as_db_error()
                            .and_then(|details| details.constraint())
                            .unwrap_or_default();
                        notes.push(format!(
                            "Note: the test rows violate foreign key {name}, so it was left out."
                        ));
                    }
                    Err(error) => return Err(refusal(sql, &error).into()),
                }
            }
        }
        // Several shards may report the same foreign key.
        notes.sort();
        notes.dedup();
        Ok(notes)
    }

    /// Pairs each database with its statements. The shards come first, because the coordinator's
    /// foreign tables refer to theirs.
    fn scripts<'a>(
        &'a mut self,
        shards: &'a [Vec<String>],
        coordinator: &'a [String],
    ) -> impl Iterator<Item = Script<'a>> {
        let databases = self.shards.iter_mut().chain([&mut self.coordinator]);
        let statements = shards.iter().map(Vec::as_slice).chain([coordinator]);
        databases.zip(statements).map(|(database, statements)| Script { database, statements })
    }
}

pub(super) fn apply<'a>(
    database: &mut Database,
    statements: impl IntoIterator<Item = &'a String>,
) -> Result<()> {
    for sql in statements {
        database.client.execute(sql, &[]).map_err(|error| refusal(sql, &error))?;
    }
    Ok(())
}

/// Quotes only the first words of the statement, because a user mapping ends in a password.
fn refusal(sql: &str, error: &postgres::Error) -> String {
    let start = sql.split_whitespace().take(QUOTED_WORDS).collect::<Vec<_>>().join(" ");
    format!("PostgreSQL refused the export's `{start} …`: {}", describe(error))
}

pub(super) fn copy(database: &mut Database, table: &Table, rows: &[Vec<Cell>]) -> Result<()> {
    let columns =
        || table.columns.iter().enumerate().filter(|(_, column)| column.generated.is_none());
    let names = identifiers(columns().map(|(_, column)| &column.name));
    let sql = format!("COPY {} ({names}) FROM STDIN (FORMAT csv)", identifier(&table.name));
    let mut writer = database.client.copy_in(&sql)?;
    for row in rows {
        // CSV quotes a field as SQL quotes an identifier, and an unquoted empty field is NULL.
        let fields =
            columns().map(|(position, _)| row[position].as_deref().map_or_default(identifier));
        writeln!(writer, "{}", fields.collect::<Vec<_>>().join(","))?;
    }
    writer.finish()?;
    Ok(())
}
