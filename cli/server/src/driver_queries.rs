//! Substitutes for the catalog queries without which common drivers and frameworks do not start.
//! They are recognized by their text. Any other catalog query is refused.

use crate::response::unsupported;
use crate::types::TYPES;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::{SqlResult, Value, quote_literal};

/// asyncpg's pool releases advisory locks, cursors and channels, none of which exist here.
const POOL_RESET: &str = "SELECT pg_advisory_unlock_all();\nCLOSE ALL;\nUNLISTEN *;\nRESET ALL;";
const ASYNCPG_TYPES: &str = "WITH RECURSIVE typeinfo_tree(";
const PSYCOPG_TYPE: &str = "SELECT typname AS name, oid, typarray AS array_oid, \
    oid::regtype::text AS regtype, typdelim AS delimiter FROM pg_type t WHERE t.oid = to_regtype($1)";
const PSYCOPG2_HSTORE: &str = "SELECT t.oid, typarray FROM pg_type t JOIN pg_namespace ns \
    ON typnamespace = ns.oid WHERE typname = 'hstore';";
const NO_SUCH_TYPE: &str = "SELECT $1::text AS missing_type WHERE false";

/// Django's list of tables, and SQLAlchemy's checks for a relation and a type.
const NAME_QUERIES: [&str; 3] = [
    "SELECT c.relname, CASE WHEN c.relispartition THEN 'p'",
    "SELECT pg_catalog.pg_class.relname FROM pg_catalog.pg_class JOIN pg_catalog.pg_namespace",
    "SELECT pg_catalog.pg_type.typname FROM pg_catalog.pg_type JOIN pg_catalog.pg_namespace",
];
const NAME_QUERY_EDITS: [(&str, &str); 5] = [
    ("pg_catalog.", ""),
    ("pg_table_is_visible(c.oid)", "true"),
    ("pg_table_is_visible(pg_class.oid)", "true"),
    ("pg_type_is_visible(pg_type.oid)", "true"),
    ("obj_description(c.oid, 'pg_class')", "NULL::text"),
];
const NAMES_START: &str = "WITH pg_namespace (oid, nspname) AS (VALUES (2200, 'public'))";
const NAMES_END: &str = "/* end of catalog */";

pub(crate) fn substitute(text: &str, catalog: &Catalog) -> Option<String> {
    let starts_with = |prefix: &str| {
        let mut words = text.split_whitespace();
        prefix.split(' ').all(|it| words.next() == Some(it))
    };
    if text == POOL_RESET {
        Some("RESET ALL".into())
    } else if starts_with(ASYNCPG_TYPES) {
        Some(array_types())
    } else if starts_with(PSYCOPG_TYPE) {
        Some(NO_SUCH_TYPE.into())
    } else if starts_with(PSYCOPG2_HSTORE) {
        Some("SELECT 0 AS oid, 0 AS typarray WHERE false".into())
    } else if NAME_QUERIES.into_iter().any(starts_with) {
        let edit = |query: String, (from, to)| query.replace(from, to);
        Some(with_names(&NAME_QUERY_EDITS.into_iter().fold(text.into(), edit), catalog))
    } else {
        None
    }
}

/// The current text of a prepared substitute that depends on the schema.
pub(crate) fn refresh(text: &str, catalog: &Catalog) -> Option<String> {
    let (_, query) = text.strip_prefix(NAMES_START)?.rsplit_once(NAMES_END)?;
    Some(with_names(query, catalog))
}

/// An empty answer to psycopg's lookup is right only for a type that cannot exist.
pub(crate) fn check_arguments(text: &str, arguments: &[Value]) -> SqlResult<()> {
    if text == NO_SUCH_TYPE && arguments != [Value::text("hstore")] {
        return Err(unsupported("looking up a type in the system catalogs"));
    }
    Ok(())
}

fn with_names(query: &str, catalog: &Catalog) -> String {
    let indexes = catalog.tables.values().flat_map(|it| &it.indexes);
    let relations = [
        select_names('r', catalog.tables.keys()),
        select_names('v', catalog.views.keys()),
        select_names('S', catalog.sequences.keys()),
        select_names('i', indexes.map(|it| &it.name)),
    ];
    format!(
        "{NAMES_START}, pg_class (relname, relnamespace, relkind, relpersistence, relispartition) \
         AS ({}), pg_type (typname, typnamespace) AS ({}) {NAMES_END}{query}",
        relations.join(" UNION ALL "),
        select_names('e', catalog.types.keys()),
    )
}

fn select_names<'c>(kind: char, names: impl Iterator<Item = &'c String>) -> String {
    let names: Vec<_> = names.map(|name| quote_literal(name)).collect();
    format!(
        "SELECT n, 2200, '{kind}', 'p', false FROM unnest(ARRAY[{}]::text[]) n",
        names.join(",")
    )
}

fn array_types() -> String {
    let rows =
        TYPES.map(|(it, element, array, _)| format!("({array}, {element}, '{}')", it.name()));
    format!(
        "SELECT oid, 'pg_catalog' AS ns, elemtype_name || '[]' AS name, 'b'::bytea AS kind, \
         NULL AS basetype, elemtype, ','::bytea AS elemdelim, NULL AS range_subtype, \
         NULL AS attrtypoids, NULL AS attrnames, elemtype_name \
         FROM (VALUES {}) t (oid, elemtype, elemtype_name) WHERE oid::oid = ANY($1::oid[])",
        rows.join(", ")
    )
}
