//! The errors for PostgreSQL's system catalogs and system columns, which this engine does not have.
//!
//! When a name does not resolve, the binder asks here first. A query of `pg_class` is then reported
//! as unsupported, instead of as a mistake in the query.

use shardlab_sql_syntax::ast::Ident;
use shardlab_sql_value::SqlError;
use shardlab_sql_value::error::unsupported;

const SYSTEM_COLUMNS: [&str; 6] = ["cmax", "cmin", "ctid", "tableoid", "xmax", "xmin"];

/// The refusal for an unresolved relation, if it is named like a system catalog.
pub fn catalog_refusal(Ident { text, span }: &Ident) -> Option<SqlError> {
    text.starts_with("pg_")
        .then(|| unsupported(format_args!("system catalog \"{text}\"")).with_span(*span))
}

/// The refusal for an unresolved column, if it is a system column.
pub(crate) fn column_refusal(Ident { text, span }: &Ident) -> Option<SqlError> {
    SYSTEM_COLUMNS
        .contains(&text.as_str())
        .then(|| unsupported(format_args!("system column \"{text}\"")).with_span(*span))
}
