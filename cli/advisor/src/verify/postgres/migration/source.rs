//! Creates the source of the rehearsal: the user's schema on one server, with generated rows.
//!
//! Generated rows may violate a constraint that real rows satisfy. The target will have the
//! exported constraints, so such rows are left out, together with the rows that refer to them.

use crate::Result;
use crate::verify::Experiment;
use crate::verify::postgres::database::Database;
use crate::verify::postgres::load::{apply, copy};
use shardlab_advisor::export::postgres::unsharded_setup;
use shardlab_advisor::export::quote::identifier;
use shardlab_advisor::model::{Relation, Schema};
use shardlab_base::number::pluralize;

/// Creates the tables and loads their rows. Returns a note if any rows were left out.
pub(super) fn load(source: &mut Database, experiment: &Experiment<'_>) -> Result<Vec<String>> {
    let schema = &experiment.advisor.input.schema;
    let setup = unsharded_setup(schema, experiment.design);
    apply(source, setup.types.iter().chain(&setup.coordinator))?;
    let mut omitted = 0;
    // The backfilled keys are the last cells of a row, and the original table has no use for them.
    for (table, rows) in schema.tables.iter().zip(&experiment.dataset.rows) {
        if copy(source, table, rows).is_err() {
            omitted += rows.chunks(1).filter(|row| copy(source, table, row).is_err()).count();
        }
    }
    omitted += delete_orphans(source, schema)?;
    apply(source, &setup.coordinator_after_load)?;
    source.client.batch_execute("ANALYZE")?;
    let note =
        format!("Note: left out {} that broke a constraint.", pluralize(omitted, "test row"));
    Ok(Vec::from_iter((omitted > 0).then_some(note)))
}

/// Deletes rows without a parent until none is left, and returns their number.
fn delete_orphans(source: &mut Database, schema: &Schema) -> Result<usize> {
    let mut total = 0;
    loop {
        let before = total;
        for relation in schema.tables.iter().flat_map(|table| &table.foreign_keys) {
            total += source.client.execute(&orphan_deletion(relation), &[])? as usize;
        }
        if total == before {
            return Ok(total);
        }
    }
}

fn orphan_deletion(relation: &Relation) -> String {
    let row = |alias: &str, columns: &[String]| {
        let fields = columns.iter().map(|column| format!("{alias}.{}", identifier(column)));
        format!("({})", fields.collect::<Vec<_>>().join(", "))
    };
    let (own, theirs) = (row("c", &relation.columns), row("p", &relation.parent_columns));
    format!(
        "DELETE FROM {} c WHERE {own} IS NOT NULL \
         AND NOT EXISTS (SELECT FROM {} p WHERE {theirs} = {own})",
        identifier(&relation.table),
        identifier(&relation.parent)
    )
}
