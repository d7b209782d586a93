//! Analyzes a whole workload: the shape of each template, and the relations between the tables.
//!
//! `shardlab_routing` reduces a template to its shape, and `describe` translates the advisor's
//! schema and designs for it. `relations` then infers undeclared foreign keys from the joins in
//! those shapes, and `relations_by_name` from the names of columns.
//!
//! The crate root defines *template*, *design*, *shape*, *access* and *class*.

mod describe;
pub(crate) mod names;
mod relations;
mod relations_by_name;
#[cfg(test)]
mod tests;

pub use describe::RoutedDesign;
pub(crate) use describe::positions;
pub(crate) use relations::unique_keys;
pub use shardlab_routing::shape::{
    Access, AccessColumn, Binding, ColumnId, Equality, EquiJoin, Operation, Shape,
};

use crate::model::{Input, Relation, Schema};
use alloc::{format, string::String, vec::Vec};

/// The result of analyzing a whole workload against its schema.
#[derive(Clone, Debug, Default)]
pub struct Analysis {
    /// The schema as the routing analysis sees it.
    pub schema: shardlab_routing::Schema,
    /// For each template, its shape or the reason why it was not understood.
    pub shapes: Vec<Result<Shape, String>>,
    /// The relations between the tables, both declared and inferred.
    pub relations: Vec<Relation>,
}

impl Analysis {
    /// Fails if there are statements, but none of them uses the schema.
    pub(crate) fn check_workload(&self) -> Result<(), String> {
        let uses_schema = self.shapes.iter().flatten().any(|shape| !shape.accesses.is_empty());
        if uses_schema || self.shapes.is_empty() {
            return Ok(());
        }
        let first_error = self.shapes.iter().find_map(|shape| shape.as_ref().err());
        let reason = first_error.map_or_default(|error| format!(" ({error})"));
        Err(format!(
            "no statement of the workload matches a table of the schema{reason}; \
             check that the files come from the same database"
        ))
    }
}

/// Returns a function that tells whether the analysis can parse a template.
pub(crate) fn syntax_check(schema: &Schema) -> impl Fn(&str) -> bool {
    let schema = describe::schema(schema);
    move |sql| schema.parses(sql)
}

/// Finds the shape of every template, and then infers the relations between the tables.
#[must_use]
pub fn analyze(input: &Input) -> Analysis {
    let schema = describe::schema(&input.schema);
    let templates = input.workload.templates.iter();
    let shapes: Vec<_> = templates.map(|template| schema.analyze(&template.sql)).collect();
    let relations = relations::infer(&input.schema, &shapes);
    Analysis { schema, shapes, relations }
}
