//! Substitutes for the catalog queries without which common drivers and frameworks do not start.
//!
//! The engine has no system catalogs, so the server recognizes a few known queries by their text
//! and replaces them with SQL that the engine can run. Any other catalog query is refused.
//!
//! For example, Django lists the tables by reading `pg_class`. Its query is prefixed with a WITH
//! clause that defines `pg_class` from the names in the current schema, and its calls to catalog
//! functions are replaced with constants.

use crate::connection::Connection;
use crate::response::unsupported;
use crate::types::TYPES;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::parse::scanner::{Class, Syntax, scan};
use shardlab_sql::{SqlResult, Value, quote_literal};

/// asyncpg's pool also releases advisory locks and channels, which do not exist here.
const POOL_RESET: &str = "SELECT pg_advisory_unlock_all();\nCLOSE ALL;\nUNLISTEN *;\nRESET ALL;";
/// The start of asyncpg's type introspection query, which `array_types` replaces.
const ASYNCPG_TYPES: &str = "WITH RECURSIVE typeinfo_tree(";
/// Before that query, asyncpg turns off JIT compilation, which the engine does not have.
const ASYNCPG_JIT: &str =
    "SELECT current_setting('jit') AS cur, set_config('jit', 'off', false) AS new";
/// The start of the query with which Sequelize looks for the types that have no fixed OID. There
/// are none, because enums are described as `text`.
const SEQUELIZE_TYPES: &str =
    "WITH ranges AS ( SELECT pg_range.rngtypid, pg_type.typname AS rngtypname,";
/// The start of the query with which psycopg 3 looks up a type by name.
const PSYCOPG_TYPE: &str = "SELECT typname AS name, oid, typarray AS array_oid, \
    oid::regtype::text AS regtype, typdelim AS delimiter FROM pg_type t WHERE t.oid = to_regtype($1)";
/// The query with which psycopg 2 asks whether the `hstore` extension is installed.
const PSYCOPG2_HSTORE: &str = "SELECT t.oid, typarray FROM pg_type t JOIN pg_namespace ns \
    ON typnamespace = ns.oid WHERE typname = 'hstore';";
/// With this query and a name, psycopg 3 asks whether it must close a cursor whose DECLARE has
/// failed. A refusal would hide the error of the DECLARE from the application.
const PSYCOPG_CURSOR: &str = "SELECT 1 FROM pg_catalog.pg_cursors WHERE name = ";
/// The substitute for `PSYCOPG_TYPE`, which takes the same parameter and returns no rows.
const NO_SUCH_TYPE: &str = "SELECT $1::text AS missing_type WHERE false";

/// Django's list of tables, and SQLAlchemy's checks for a relation and a type.
const NAME_QUERIES: [&str; 3] = [
    "SELECT c.relname, CASE WHEN c.relispartition THEN 'p'",
    "SELECT pg_catalog.pg_class.relname FROM pg_catalog.pg_class JOIN pg_catalog.pg_namespace",
    "SELECT pg_catalog.pg_type.typname FROM pg_catalog.pg_type JOIN pg_catalog.pg_namespace",
];
/// Text replacements that remove the `pg_catalog` schema and its functions from `NAME_QUERIES`.
/// The schema is removed first, so the other patterns do not include it.
const NAME_QUERY_EDITS: [(&str, &str); 5] = [
    ("pg_catalog.", ""),
    ("pg_table_is_visible(c.oid)", "true"),
    ("pg_table_is_visible(pg_class.oid)", "true"),
    ("pg_type_is_visible(pg_type.oid)", "true"),
    ("obj_description(c.oid, 'pg_class')", "NULL::text"),
];
/// `NAMES_START` and `NAMES_END` enclose the generated WITH clause, so that `refresh` can find it.
/// 2200 is the OID that PostgreSQL gives the schema `public`.
const NAMES_START: &str = "WITH pg_namespace (oid, nspname) AS (VALUES (2200, 'public'))";
const NAMES_END: &str = "/* end of catalog */";

impl Connection<'_> {
    /// Returns the SQL to run instead of `text`, or `None` if `text` is not a known driver query.
    pub(crate) fn substitute_driver_query(&self, text: &str) -> Option<String> {
        let mut cluster = self.cluster();
        match cursor_in_lookup(text) {
            Some(name) => {
                Some(format!("SELECT 1 WHERE {}", cluster.cursor_columns(self.id, &name).is_some()))
            }
            None => substitute(text, cluster.gateway().catalog()),
        }
    }
}

/// The name of the cursor that `text` asks for, if `text` is `PSYCOPG_CURSOR`.
fn cursor_in_lookup(text: &str) -> Option<String> {
    let mut tokens = scan(text.strip_prefix(PSYCOPG_CURSOR)?);
    let name = tokens.next().filter(|token| token.class == Class::Text)?;
    tokens.next().is_none().then(|| name.value(Syntax::Postgres))
}

/// The substitute for a driver query whose answer depends only on the schema.
fn substitute(text: &str, catalog: &Catalog) -> Option<String> {
    // Drivers format their queries differently, so the comparison ignores the kind and amount of
    // white space.
    let starts_with = |prefix: &str| {
        let mut words = text.split_whitespace();
        prefix.split(' ').all(|word| words.next() == Some(word))
    };
    // A substitute that replaces the whole text would drop any statement after the driver's query.
    let is_one_statement = || Syntax::Postgres.statements(text).count() == 1;
    let equals = |query: &str| text.split_whitespace().eq(query.split(' '));
    if text == POOL_RESET {
        Some("CLOSE ALL; RESET ALL".into())
    } else if starts_with(ASYNCPG_TYPES) && is_one_statement() {
        Some(array_types())
    } else if equals(ASYNCPG_JIT) {
        Some("SELECT current_setting('jit') AS cur, 'off' AS new".into())
    } else if starts_with(SEQUELIZE_TYPES) && is_one_statement() {
        Some("SELECT '' AS typname WHERE false".into())
    } else if starts_with(PSYCOPG_TYPE) && is_one_statement() {
        Some(NO_SUCH_TYPE.into())
    } else if equals(PSYCOPG2_HSTORE) {
        Some("SELECT 0 AS oid, 0 AS typarray WHERE false".into())
    } else if NAME_QUERIES.into_iter().any(starts_with) {
        let mut query = text.to_owned();
        for (from, to) in NAME_QUERY_EDITS {
            query = query.replace(from, to);
        }
        Some(with_names(&query, catalog))
    } else {
        None
    }
}

/// Regenerates a substitute that embeds the schema's names, because the schema may have changed
/// since it was prepared. Returns `None` for any other statement.
pub(crate) fn refresh(text: &str, catalog: &Catalog) -> Option<String> {
    let (_, query) = text.strip_prefix(NAMES_START)?.rsplit_once(NAMES_END)?;
    Some(with_names(query, catalog))
}

/// Refuses psycopg's lookup of any type but `hstore`. The substitute always answers that the type
/// does not exist, which could be wrong for another name.
pub(crate) fn check_arguments(text: &str, arguments: &[Value]) -> SqlResult<()> {
    if text == NO_SUCH_TYPE && arguments != [Value::text("hstore")] {
        return Err(unsupported("looking up a type in the system catalogs"));
    }
    Ok(())
}

/// Prefixes `query` with a WITH clause that defines `pg_namespace`, `pg_class` and `pg_type`.
fn with_names(query: &str, catalog: &Catalog) -> String {
    let indexes = catalog.tables.values().flat_map(|table| &table.indexes);
    // The letters are PostgreSQL's `relkind` for a table, a view, a sequence and an index.
    let relations = [
        select_names('r', catalog.tables.keys()),
        select_names('v', catalog.views.keys()),
        select_names('S', catalog.sequences.keys()),
        select_names('i', indexes.map(|index| &index.name)),
    ];
    format!(
        "{NAMES_START}, pg_class (relname, relnamespace, relkind, relpersistence, relispartition) \
         AS ({}), pg_type (typname, typnamespace) AS ({}) {NAMES_END}{query}",
        relations.join(" UNION ALL "),
        select_names('e', catalog.types.keys()),
    )
}

/// Builds a query that returns one `pg_class` row per name, with `kind` as its `relkind`. Each
/// is in `public`, permanent (`'p'`) and not a partition. `pg_type` names just two columns.
fn select_names<'c>(kind: char, names: impl Iterator<Item = &'c String>) -> String {
    let names: Vec<_> = names.map(|name| quote_literal(name)).collect();
    format!(
        "SELECT n, 2200, '{kind}', 'p', false FROM unnest(ARRAY[{}]::text[]) n",
        names.join(",")
    )
}

/// Builds a query that describes to asyncpg the array types whose OIDs it passes in `$1`.
fn array_types() -> String {
    let rows = TYPES
        .map(|entry| format!("({}, {}, '{}')", entry.array_oid, entry.oid, entry.data_type.name()));
    format!(
        "SELECT oid, 'pg_catalog' AS ns, elemtype_name || '[]' AS name, 'b'::bytea AS kind, \
         NULL AS basetype, elemtype, ','::bytea AS elemdelim, NULL AS range_subtype, \
         NULL AS attrtypoids, NULL AS attrnames, elemtype_name \
         FROM (VALUES {}) t (oid, elemtype, elemtype_name) WHERE oid::oid = ANY($1::oid[])",
        rows.join(", ")
    )
}
