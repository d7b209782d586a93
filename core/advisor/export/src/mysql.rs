//! Prints planned tables in MySQL's dialect, for the Vitess export.
//!
//! The model holds PostgreSQL's types and defaults, so this module translates them. It also keeps
//! indexes within InnoDB's limit on the length of a key, by indexing only a prefix of long columns.

use crate::fragment;
use crate::plan::PlannedTable;
use crate::quote::{join, mysql_identifier as identifier, mysql_literal};
use crate::types::{base_name, modifier};
use alloc::{format, string::String, vec::Vec};
use shardlab_advisor_model::{Column, Index, Kind, Relation};

/// InnoDB's 3,072 bytes, at four bytes per character.
const MAX_KEY_CHARACTERS: usize = 768;
/// No fixed-size type takes more space than a UUID in text form.
const MAX_FIXED_CHARACTERS: usize = 36;
/// Longer columns become TEXT or BLOB, which do not count towards the row size limit.
const MAX_INLINE_LENGTH: usize = 1024;

/// The maximum length of a variable-length column.
pub(crate) fn length(column: &Column) -> Option<usize> {
    match column.kind {
        Kind::Text | Kind::Bytes => Some(modifier(column, 0).unwrap_or(usize::MAX)),
        Kind::Json | Kind::Array | Kind::Other => Some(usize::MAX),
        _ => None,
    }
}

/// The greatest length to which the longest columns can be cut so that the key fits an index.
///
/// Short columns keep their length, and the others divide the remaining space equally. For example,
/// a `varchar(100)` and two `text` columns give (768 - 100) / 2 = 334 characters.
pub(crate) fn key_part_limit<'a>(columns: impl Iterator<Item = &'a Column>) -> usize {
    let fixed = |it: &Column| if it.kind == Kind::Integer { 2 } else { MAX_FIXED_CHARACTERS };
    let mut lengths: Vec<_> = columns.map(|it| length(it).unwrap_or_else(|| fixed(it))).collect();
    lengths.sort_unstable();
    let mut available = MAX_KEY_CHARACTERS;
    for (position, length) in lengths.iter().enumerate() {
        let share = available / (lengths.len() - position);
        if *length > share {
            return share;
        }
        available -= length;
    }
    MAX_KEY_CHARACTERS
}

pub(crate) fn column_type(column: &Column) -> String {
    let name = base_name(&column.sql_type);
    match (column.kind, modifier(column, 0).filter(|it| *it <= MAX_INLINE_LENGTH)) {
        (Kind::Integer, _) if name == "smallint" || name == "integer" => name,
        (Kind::Integer, _) => "bigint".into(),
        (Kind::Numeric, Some(digits @ ..=65)) => {
            format!("decimal({digits}, {})", modifier(column, 1).unwrap_or(0).min(30))
        }
        (Kind::Numeric, _) => "decimal(65, 30)".into(),
        (Kind::Float, _) => "double".into(),
        (Kind::Boolean, _) => "boolean".into(),
        (Kind::Uuid, _) => "char(36)".into(),
        (Kind::Date, _) => "date".into(),
        (Kind::Timestamp, _) => "datetime(6)".into(),
        (Kind::Json | Kind::Array, _) => "json".into(),
        (Kind::Enum, _) => {
            format!("enum({})", join(&column.enum_labels, ", ", |it| mysql_literal(it)))
        }
        (Kind::Bytes, Some(length)) => format!("varbinary({length})"),
        (Kind::Bytes, None) => "longblob".into(),
        (Kind::Text, Some(length)) => format!("varchar({length})"),
        (Kind::Text | Kind::Other, _) => "longtext".into(),
    }
}

/// Translates a default that is a constant or the current time.
pub(crate) fn default(column: &Column) -> Option<String> {
    let expression = column.default.as_deref()?;
    let is_type = |it: &str| it.chars().all(|c| c.is_alphanumeric() || " _.\"".contains(c));
    let value = expression
        .rsplit_once("::")
        .filter(|it| is_type(it.1))
        .map_or(expression, |it| it.0)
        .trim();
    let text = fragment::string_value(value);
    let bare = text.as_deref().unwrap_or(value).to_lowercase();
    match column.kind {
        Kind::Timestamp if bare == "now()" || bare == "current_timestamp" => {
            Some("CURRENT_TIMESTAMP(6)".into())
        }
        Kind::Boolean if bare == "true" || bare == "false" => Some(bare),
        Kind::Integer | Kind::Numeric | Kind::Float if bare.parse().is_ok_and(f64::is_finite) => {
            Some(bare)
        }
        Kind::Text | Kind::Enum | Kind::Json | Kind::Uuid => {
            // MySQL does not convert a binary string to JSON by itself.
            let literal = mysql_literal(&text?);
            let character_set = if literal.starts_with('X') { "_utf8mb4 " } else { "" };
            Some(format!("({character_set}{literal})"))
        }
        Kind::Bytes => {
            let digits = text.as_deref()?.strip_prefix("\\x")?;
            digits.bytes().all(|digit| digit.is_ascii_hexdigit()).then(|| format!("(X'{digits}')"))
        }
        _ => None,
    }
}

fn column(column: &Column) -> String {
    let not_null = if column.not_null { " NOT NULL" } else { "" };
    let default = default(column).map(|it| format!(" DEFAULT {it}")).unwrap_or_default();
    format!("{} {}{not_null}{default}", identifier(&column.name), column_type(column))
}

/// An index clause for CREATE TABLE, or `None` if a column is stored as JSON, which MySQL cannot
/// index directly.
fn index(table: &PlannedTable, index: &Index) -> Option<String> {
    let columns = || table.columns_named(&index.columns);
    if columns().any(|it| matches!(it.kind, Kind::Json | Kind::Array)) {
        return None;
    }
    let limit = key_part_limit(columns());
    let parts = join(columns(), ", ", |column| {
        let prefix = (length(column) > Some(limit)).then(|| format!("({limit})"));
        identifier(&column.name) + &prefix.unwrap_or_default()
    });
    Some(match (index.is_primary, index.is_unique) {
        (true, _) => format!("PRIMARY KEY ({parts})"),
        (_, true) => format!("UNIQUE KEY {} ({parts})", identifier(&index.name)),
        _ => format!("KEY {} ({parts})", identifier(&index.name)),
    })
}

/// A CREATE TABLE statement. Its binary collation agrees with the `xxhash` vindex on which strings
/// are equal.
pub(crate) fn create_table(table: &PlannedTable) -> String {
    let indexes = table.indexes.iter().filter_map(|it| index(table, it));
    let parts: Vec<_> = table.columns.iter().map(column).chain(indexes).collect();
    let body = crate::ddl::body(&parts);
    format!("CREATE TABLE {} {body} COLLATE utf8mb4_0900_bin", identifier(&table.name))
}

/// An ALTER TABLE that adds a foreign key. The columns are put in the order of the parent's unique
/// index, as MySQL requires.
pub(crate) fn add_foreign_key(relation: &Relation, parent: &PlannedTable) -> String {
    let index = parent.unique_index(&relation.parent_columns);
    let mut pairs: Vec<(String, String)> =
        relation.columns.iter().cloned().zip(relation.parent_columns.iter().cloned()).collect();
    pairs.sort_by_key(|pair| {
        index.and_then(|index| index.columns.iter().position(|it| *it == pair.1))
    });
    let (columns, parent_columns) = pairs.into_iter().unzip();
    // The plan has reported the clauses that InnoDB lacks. Any others restate its default behavior.
    let known =
        ["ON DELETE CASCADE", "ON DELETE SET NULL", "ON UPDATE CASCADE", "ON UPDATE SET NULL"];
    let actions =
        join(known.into_iter().filter(|it| relation.actions.contains(it)), " ", String::from);
    crate::ddl::add_foreign_key(
        &Relation { name: String::new(), actions, columns, parent_columns, ..relation.clone() },
        identifier,
    )
}
