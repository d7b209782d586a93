//! Column references that name a schema, such as `public.t.id`.
//!
//! There is only one schema, so the parser drops it, and the binder resolves `t.id`. The two forms
//! differ in one respect: the longer one refers only to a table under its own name, never to an
//! alias. For example, `SELECT public.x.id FROM t AS x` is an error. The parser therefore notes the
//! names that a statement gives to its relations, and checks such references at the end.

use crate::Parser;
use crate::ast::Ident;
use crate::lexer::TokenKind;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// The references with a schema in one statement, and the names that they could refer to. A *depth*
/// is the number of queries around a name.
#[derive(Default)]
pub(crate) struct QualifiedColumns {
    references: Vec<Reference>,
    /// The smallest depth at which each table appears without an alias.
    table_depths: BTreeMap<String, u16>,
    /// The depths at which each alias is defined.
    alias_depths: BTreeMap<String, Vec<u16>>,
}

/// The table that a column reference names after the schema.
struct Reference {
    table: Ident,
    depth: u16,
}

impl QualifiedColumns {
    /// Fails if dropping a schema could let a reference resolve to an alias.
    pub(crate) fn check(&self) -> SqlResult<()> {
        for Reference { table, depth } in &self.references {
            let Some(alias_depths) = self.alias_depths.get(&table.text) else { continue };
            let Some(table_depth) = self.table_depths.get(&table.text) else {
                let message =
                    format!("invalid reference to FROM-clause entry for table \"{}\"", table.text);
                return Err(SqlError::at(SqlState::UndefinedTable, table.span, message)
                    .hint("an alias has no schema"));
            };
            if alias_depths.iter().any(|alias| table_depth < alias && alias <= depth) {
                return Err(unsupported("a schema before a table name that an alias hides")
                    .with_span(table.span)
                    .hint("choose another alias"));
            }
        }
        Ok(())
    }
}

impl Parser<'_> {
    /// Skips the schema in `public.table.column`, and refuses any other schema.
    pub(crate) fn skip_column_schema(&mut self) -> SqlResult<()> {
        let is_dot = |offset| self.peek_nth(offset).kind == TokenKind::Symbol(".");
        if !is_dot(1) || !is_dot(3) {
            return Ok(());
        }
        let schema = self.parse_ident("a schema")?;
        if schema.text != "public" {
            let feature = format!("schema \"{}\"", schema.text);
            return Err(unsupported(feature).with_span(schema.span));
        }
        self.pos += 1;
        // The caller parses the name of the table again.
        let table = self.parse_ident("a table")?;
        self.pos -= 1;
        self.qualified_columns.references.push(Reference { table, depth: self.query_depth });
        Ok(())
    }

    /// Notes the name by which columns refer to a FROM item or to the target of a write. `table` is
    /// `None` for an item that is not a table, such as a subquery.
    pub(crate) fn note_relation(&mut self, table: Option<&Ident>, alias: Option<&Ident>) {
        let (names, depth) = (&mut self.qualified_columns, self.query_depth);
        if let Some(alias) = alias {
            let depths = names.alias_depths.entry(alias.text.clone()).or_default();
            if !depths.contains(&depth) {
                depths.push(depth);
            }
        } else if let Some(table) = table {
            let smallest = names.table_depths.entry(table.text.clone()).or_insert(depth);
            *smallest = depth.min(*smallest);
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::parse;
    use shardlab_sql_value::{Dialect, SqlState};

    #[test]
    fn a_reference_that_could_bind_to_another_table_is_refused() {
        for sql in
            ["SELECT (SELECT public.t.id FROM u AS t) FROM t", "SELECT other.t.id FROM public.t"]
        {
            let error = parse(sql, Dialect::Postgres).unwrap_err();
            assert_eq!(error.state, SqlState::FeatureNotSupported, "{sql}");
        }
    }
}
