//! Writes the scripts that run on the source database before any row is copied.
//!
//! `add-keys.sql` adds the missing shard key columns, and `backfill.sql` fills them from the parent
//! rows. `preflight.sql` counts the rows of each table, and those that do not fit the design, such
//! as rows whose shard key is NULL.

use crate::plan::{Plan, PlannedTable};
use crate::quote::{join, literal, single_line};
use crate::{Backfill, backfills};
use alloc::{format, string::String, vec, vec::Vec};
use shardlab_advisor_model::{Column, Design, ExportFile, Relation, Schema};

/// The differences between the scripts for a PostgreSQL source and those for a MySQL source.
pub(super) struct Dialect {
    /// Ends the names of the files.
    pub suffix: &'static str,
    /// Makes a file of a name, a purpose and statements.
    pub make_file: fn(&str, &str, &[String]) -> ExportFile,
    /// Quotes a name.
    pub quote: fn(&str) -> String,
    pub column_type: fn(&Column) -> String,
}

impl Dialect {
    /// The scripts that add and fill the backfilled keys, if the design has any. They are separate
    /// files, because the application must start to write the columns between the two.
    pub(super) fn backfill(&self, migrated: &Schema, design: &Design) -> Vec<ExportFile> {
        let mut additions = Vec::new();
        let mut updates = Vec::new();
        for Backfill { table, parent, relation } in backfills(design) {
            let Some(definition) = migrated.tables.get(table) else { continue };
            let key_columns = design.tables[table].key.iter().zip(&design.tables[parent].key);
            for (name, parent_name) in key_columns {
                let Some(column) = definition.column(name) else { continue };
                additions.push(self.add_column(&relation.table, column));
                updates.push(self.copy_from_parent(relation, name, parent_name));
            }
        }
        if updates.is_empty() {
            return Vec::new();
        }
        vec![
            self.script("add-keys", "Adds the missing shard keys to the source.", &additions),
            self.script("backfill", "Fills the new keys, parents first. Safe to repeat.", &updates),
        ]
    }

    fn script(&self, stem: &str, purpose: &str, statements: &[String]) -> ExportFile {
        (self.make_file)(&format!("{stem}{}.sql", self.suffix), purpose, statements)
    }

    fn add_column(&self, table: &str, column: &Column) -> String {
        let [table, name] = [table, column.name.as_str()].map(self.quote);
        format!("ALTER TABLE {table} ADD COLUMN {name} {}", (self.column_type)(column))
    }

    /// An UPDATE that fills `column` in the child rows that lack it, from the parent's `source`.
    fn copy_from_parent(&self, relation: &Relation, column: &str, source: &str) -> String {
        let [table, parent, column, source] =
            [relation.table.as_str(), relation.parent.as_str(), column, source].map(self.quote);
        // DISTINCT fails the statement if an inferred relation yields different keys.
        format!(
            "UPDATE {table} AS c\n\
             SET {column} = (SELECT DISTINCT p.{source} FROM {parent} p WHERE {})\n\
             WHERE c.{column} IS NULL",
            self.join_condition(relation)
        )
    }

    /// Matches a child row, which has the alias `c`, with its parent row, which has the alias `p`.
    fn join_condition(&self, relation: &Relation) -> String {
        join(relation.columns.iter().zip(&relation.parent_columns), " AND ", |(own, theirs)| {
            format!("p.{} = c.{}", (self.quote)(theirs), (self.quote)(own))
        })
    }

    pub(super) fn preflight(&self, plan: &Plan) -> ExportFile {
        let counts: Vec<_> = plan.tables.iter().flat_map(|table| self.counts(table)).collect();
        let purpose = "Counts all rows, and those that do not fit the design. Scans every table.";
        self.script("preflight", purpose, &counts)
    }

    /// Queries that count a table's rows, those without a shard key, and those that would violate
    /// each foreign key that the plan only suggests.
    fn counts(&self, table: &PlannedTable) -> Vec<String> {
        let count = |subject: &str, filter: &str| {
            // The dialects disagree on backslashes in literals.
            let label = single_line(&format!("{}: {subject}", table.name)).replace('\\', "/");
            format!(
                "SELECT {} AS subject, count(*) FROM {} c{filter}",
                literal(&label),
                (self.quote)(&table.name)
            )
        };
        let any_null = |columns: &[String]| {
            join(columns, " OR ", |column| format!("c.{} IS NULL", (self.quote)(column)))
        };
        let mut counts = vec![count("rows", "")];
        if table.is_sharded() {
            counts.push(count(
                "rows without a shard key",
                &format!(" WHERE {}", any_null(table.shard_key())),
            ));
        }
        for relation in table.optional_foreign_keys.iter().map(|key| &key.relation) {
            let filter = format!(
                "\nWHERE NOT ({})\n    AND NOT EXISTS (SELECT 1 FROM {} p WHERE {})",
                any_null(&relation.columns),
                (self.quote)(&relation.parent),
                self.join_condition(relation)
            );
            let subject = format!(
                "rows whose ({}) is not in {}",
                relation.columns.join(", "),
                relation.parent
            );
            counts.push(count(&subject, &filter));
        }
        counts
    }
}
