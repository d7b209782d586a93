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
    pub file: fn(&str, &str, &[String]) -> ExportFile,
    pub quote: fn(&str) -> String,
    pub column_type: fn(&Column) -> String,
}

impl Dialect {
    /// The scripts that add and fill the backfilled keys, if the design has any. They are separate
    /// files, because the application must start to write the columns between the two.
    pub(super) fn backfill(&self, migrated: &Schema, design: &Design) -> Vec<ExportFile> {
        let (mut additions, mut updates) = (Vec::new(), Vec::new());
        for Backfill { table, parent, relation } in backfills(design) {
            for (name, source) in design.tables[table].key.iter().zip(&design.tables[parent].key) {
                let Some(column) = migrated.tables.get(table).and_then(|it| it.column(name)) else {
                    continue;
                };
                let [table, parent, name, source] =
                    [&relation.table, &relation.parent, name, source].map(|it| (self.quote)(it));
                additions.push(format!(
                    "ALTER TABLE {table} ADD COLUMN {name} {}",
                    (self.column_type)(column)
                ));
                // DISTINCT fails the statement if an inferred relation yields different keys.
                updates.push(format!(
                    "UPDATE {table} AS c\nSET {name} = (SELECT DISTINCT p.{source} FROM {parent} p WHERE {})\n\
                     WHERE c.{name} IS NULL",
                    self.join_condition(relation)
                ));
            }
        }
        if updates.is_empty() {
            return Vec::new();
        }
        let name = |stem| format!("{stem}{}.sql", self.suffix);
        vec![
            (self.file)(
                &name("add-keys"),
                "Adds the missing shard keys to the source.",
                &additions,
            ),
            (self.file)(
                &name("backfill"),
                "Fills the new keys, parents first. Safe to repeat.",
                &updates,
            ),
        ]
    }

    fn join_condition(&self, relation: &Relation) -> String {
        join(relation.columns.iter().zip(&relation.parent_columns), " AND ", |(own, theirs)| {
            format!("p.{} = c.{}", (self.quote)(theirs), (self.quote)(own))
        })
    }

    pub(super) fn preflight(&self, plan: &Plan) -> ExportFile {
        let counts: Vec<_> = plan.tables.iter().flat_map(|it| self.counts(it)).collect();
        let purpose = "Counts all rows, and those that do not fit the design. Scans every table.";
        (self.file)(&format!("preflight{}.sql", self.suffix), purpose, &counts)
    }

    /// Queries that count a table's rows, those without a shard key, and those that would violate
    /// each optional foreign key.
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
            join(columns, " OR ", |it| format!("c.{} IS NULL", (self.quote)(it)))
        };
        let mut counts = vec![count("rows", "")];
        if table.is_sharded() {
            counts.push(count(
                "rows without a shard key",
                &format!(" WHERE {}", any_null(table.key())),
            ));
        }
        for relation in &table.optional_foreign_keys {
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
