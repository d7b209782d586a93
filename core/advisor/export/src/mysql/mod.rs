//! Prints planned tables in MySQL's dialect, for the Vitess export.
//!
//! The model holds PostgreSQL's types and defaults, so this module translates them, unless
//! `declared` has the column's original type. It also keeps indexes within InnoDB's limit on the
//! length of a key, by indexing only a prefix of long columns.

mod declared;

pub(crate) use declared::{ignores_case, is_printable};

use crate::fragment;
use crate::plan::{Plan, PlannedTable};
use crate::quote::{join, mysql_identifier as identifier, mysql_literal};
use crate::types::{base_name, length_or_precision, scale};
use alloc::{collections::BTreeMap, format, string::String, vec::Vec};
use shardlab_advisor_model::{Column, Index, Kind, Relation};

/// InnoDB's 3,072 bytes, at four bytes per character.
const MAX_KEY_CHARACTERS: usize = 768;
/// The eight bytes of a `bigint`, in the same unit.
const INTEGER_CHARACTERS: usize = 2;
/// No fixed-size type takes more space than a UUID in text form.
const MAX_FIXED_CHARACTERS: usize = 36;
/// Longer columns become TEXT or BLOB, which do not count towards the row size limit.
const MAX_INLINE_LENGTH: usize = 1024;

// MySQL's limits on a `decimal`.
const MAX_PRECISION: usize = 65;
pub(crate) const MAX_SCALE: usize = 30;

/// The referential actions that InnoDB implements, other than its default behavior.
const INNODB_ACTIONS: [&str; 4] =
    ["ON DELETE CASCADE", "ON DELETE SET NULL", "ON UPDATE CASCADE", "ON UPDATE SET NULL"];

/// The bound that a column's type sets on the length of its values.
enum Length {
    /// All values have the same small size, as numbers and dates do.
    Fixed,
    /// In characters, or in bytes for binary data.
    AtMost(usize),
    Unbounded,
}

fn length(column: &Column) -> Length {
    if let Some(declared) = &column.mysql_type {
        let is_large = declared.name.ends_with("text") || declared.name.ends_with("blob");
        let otherwise = if is_large { Length::Unbounded } else { Length::Fixed };
        return declared::key_length(declared).map_or(otherwise, Length::AtMost);
    }
    match column.kind {
        Kind::Text | Kind::Bytes => {
            length_or_precision(column).map_or(Length::Unbounded, Length::AtMost)
        }
        Kind::Json | Kind::Array | Kind::Other => Length::Unbounded,
        _ => Length::Fixed,
    }
}

/// Whether a column can hold values of more than `limit` characters or bytes.
pub(crate) fn is_longer_than(column: &Column, limit: usize) -> bool {
    match length(column) {
        Length::Fixed => false,
        Length::AtMost(length) => length > limit,
        Length::Unbounded => true,
    }
}

/// Limits a column to `limit` characters or bytes.
pub(crate) fn shorten(column: &mut Column, limit: usize) {
    // For bytes, only the length matters: `column_type` chooses the type by kind.
    column.sql_type = format!("varchar({limit})");
    column.kind = if column.kind == Kind::Bytes { Kind::Bytes } else { Kind::Text };
    if let Some(declared) = &mut column.mysql_type {
        declared.name = if declared.is_text() { "varchar" } else { "varbinary" }.into();
        declared.modifiers = Vec::from([limit as u32]);
    }
}

/// The space that a column could take in an index key, in characters.
fn key_length(column: &Column) -> usize {
    match length(column) {
        Length::Fixed if column.kind == Kind::Integer => INTEGER_CHARACTERS,
        Length::Fixed => MAX_FIXED_CHARACTERS,
        Length::AtMost(length) => length,
        Length::Unbounded => usize::MAX,
    }
}

/// The greatest length to which the longest columns can be cut so that the key fits an index.
///
/// Short columns keep their length, and the others divide the remaining space equally. For example,
/// a `varchar(100)` and two `text` columns give (768 - 100) / 2 = 334 characters.
pub(crate) fn key_part_limit<'a>(columns: impl Iterator<Item = &'a Column>) -> usize {
    let mut lengths: Vec<_> = columns.map(key_length).collect();
    lengths.sort_unstable();
    let mut available = MAX_KEY_CHARACTERS;
    for (placed, length) in lengths.iter().enumerate() {
        let share = available / (lengths.len() - placed);
        if *length > share {
            // The remaining columns are at least as long, so all of them are cut to this share.
            return share;
        }
        available -= length;
    }
    MAX_KEY_CHARACTERS
}

pub(crate) fn column_type(column: &Column) -> String {
    column.mysql_type.as_ref().map_or_else(|| translated_type(column), declared::print)
}

fn translated_type(column: &Column) -> String {
    let name = base_name(&column.sql_type);
    let size = length_or_precision(column).filter(|size| *size <= MAX_INLINE_LENGTH);
    match (column.kind, size) {
        (Kind::Integer, _) if name == "smallint" || name == "integer" => name,
        (Kind::Integer, _) => "bigint".into(),
        // Unlike PostgreSQL, MySQL allows neither a negative scale nor one above the precision.
        (Kind::Numeric, Some(digits @ ..=MAX_PRECISION)) if !column.sql_type.contains('-') => {
            let scale = scale(column).unwrap_or(0).min(MAX_SCALE);
            format!("decimal({}, {scale})", digits.max(scale))
        }
        (Kind::Numeric, _) => format!("decimal({MAX_PRECISION}, {MAX_SCALE})"),
        (Kind::Float, _) => "double".into(),
        (Kind::Boolean, _) => "boolean".into(),
        (Kind::Uuid, _) => "char(36)".into(),
        (Kind::Date, _) => "date".into(),
        (Kind::Timestamp, _) => "datetime(6)".into(),
        (Kind::Json | Kind::Array, _) => "json".into(),
        (Kind::Enum, _) => {
            format!("enum({})", join(&column.enum_labels, ", ", |label| mysql_literal(label)))
        }
        (Kind::Bytes, Some(length)) => format!("varbinary({length})"),
        (Kind::Bytes, None) => "longblob".into(),
        (Kind::Text, Some(length)) => format!("varchar({length})"),
        (Kind::Text | Kind::Other, _) => "longtext".into(),
    }
}

/// Removes a final cast, so that `'new'::character varying` becomes `'new'`.
/// A cast that may round, as in `now()::date` or `1.5::integer`, stays.
fn without_cast(expression: &str) -> &str {
    let is_type_character = |symbol: char| symbol.is_alphanumeric() || " _.\"".contains(symbol);
    match expression.rsplit_once("::") {
        Some((value, type_name)) if type_name.chars().all(is_type_character) => {
            let may_round = match base_name(type_name).as_str() {
                "date" => true,
                "smallint" | "integer" | "bigint" => value.contains(['.', 'e', 'E']),
                _ => false,
            };
            if may_round { expression } else { value }
        }
        _ => expression,
    }
}

/// Removes the parentheses in which the importer puts a default of several tokens, as in `(now())`.
/// If the two are no pair, as in `(1) + (2)`, the rest is unbalanced and so matches no constant.
fn without_parentheses(expression: &str) -> &str {
    expression.strip_circumfix('(', ')').unwrap_or(expression)
}

/// Translates a default that is a constant or the current time. Returns `None` for any other.
pub(crate) fn default(column: &Column) -> Option<String> {
    let value = without_cast(without_parentheses(column.default.as_deref()?)).trim();
    let text = fragment::string_value(value);
    // PostgreSQL may quote any constant, as in `'-1'::integer`.
    let bare = text.as_deref().unwrap_or(value).to_lowercase();
    let is_now = bare == "now()" || bare.split('(').next() == Some("current_timestamp");
    // MySQL needs parentheses around the default of a large type. They make it an expression, so a
    // column that did without them does not get them.
    let needs_parentheses = column.mysql_type.as_ref().is_none_or(|declared| {
        ["text", "blob", "json"].iter().any(|ending| declared.name.ends_with(ending))
    });
    let constant = |sql: String| if needs_parentheses { format!("({sql})") } else { sql };
    match column.kind {
        Kind::Timestamp if is_now => Some(current_time(column)),
        Kind::Timestamp | Kind::Date | Kind::Other if column.mysql_type.is_some() => {
            Some(mysql_literal(&text?))
        }
        Kind::Boolean if bare == "true" || bare == "false" => Some(bare),
        Kind::Integer | Kind::Numeric | Kind::Float => {
            // A fragment is printed with a space after its sign.
            let number = bare.replace("- ", "-");
            number.parse().is_ok_and(f64::is_finite).then_some(number)
        }
        Kind::Text | Kind::Enum | Kind::Json | Kind::Uuid => {
            // MySQL does not convert a binary string to JSON by itself.
            let literal = mysql_literal(&text?);
            let character_set = if literal.starts_with('X') { "_utf8mb4 " } else { "" };
            Some(constant(format!("{character_set}{literal}")))
        }
        Kind::Bytes => {
            let digits = text.as_deref()?.strip_prefix("\\x")?;
            digits
                .bytes()
                .all(|digit| digit.is_ascii_hexdigit())
                .then(|| constant(format!("X'{digits}'")))
        }
        _ => None,
    }
}

/// MySQL demands that the time has the precision of its column.
fn current_time(column: &Column) -> String {
    let precision = column.mysql_type.as_ref().map_or_else(|| "(6)".into(), declared::arguments);
    format!("CURRENT_TIMESTAMP{precision}")
}

fn column(column: &Column) -> String {
    let not_null = if column.not_null { " NOT NULL" } else { "" };
    let default = default(column).map_or_default(|value| format!(" DEFAULT {value}"));
    let is_set_on_update =
        column.mysql_type.as_ref().is_some_and(|declared| declared.is_set_on_update);
    let on_update = if is_set_on_update {
        format!(" ON UPDATE {}", current_time(column))
    } else {
        String::new()
    };
    format!("{} {}{not_null}{default}{on_update}", identifier(&column.name), column_type(column))
}

/// An index clause for CREATE TABLE, or `None` if a column is stored as JSON, which MySQL cannot
/// index directly.
fn index_clause(table: &PlannedTable, index: &Index) -> Option<String> {
    let columns = || table.columns_named(&index.columns);
    if columns().any(|column| matches!(column.kind, Kind::Json | Kind::Array)) {
        return None;
    }
    let limit = key_part_limit(columns());
    let parts = join(columns(), ", ", |column| {
        let name = identifier(&column.name);
        if is_longer_than(column, limit) { format!("{name}({limit})") } else { name }
    });
    if index.is_primary {
        return Some(format!("PRIMARY KEY ({parts})"));
    }
    let unique = if index.is_unique { "UNIQUE " } else { "" };
    Some(format!("{unique}KEY {} ({parts})", identifier(&index.name)))
}

/// A CREATE TABLE statement. Vitess places a row by hashing the bytes of its key, so the collation
/// is binary: strings that compare as equal must also hash alike. A table from MySQL keeps its
/// collations, and gets a vindex that suits them instead.
pub(crate) fn create_table(table: &PlannedTable) -> String {
    let indexes = table.indexes.iter().filter_map(|index| index_clause(table, index));
    let parts: Vec<_> = table.columns.iter().map(column).chain(indexes).collect();
    let body = crate::ddl::body(&parts);
    let is_from_mysql = table.columns.iter().any(|column| column.mysql_type.is_some());
    let collation = if is_from_mysql { "" } else { " COLLATE utf8mb4_0900_bin" };
    format!("CREATE TABLE {} {body}{collation}", identifier(&table.name))
}

/// The statements that add foreign keys whose parents are tables of `plan`.
pub(crate) fn add_foreign_keys<'a>(
    plan: &Plan,
    relations: impl Iterator<Item = &'a Relation>,
) -> Vec<String> {
    let tables: BTreeMap<_, _> = plan.tables.iter().map(|table| (&table.name, table)).collect();
    relations.map(|relation| add_foreign_key(relation, tables[&relation.parent])).collect()
}

/// An ALTER TABLE that adds a foreign key. The columns are put in the order of the parent's unique
/// index, as MySQL requires.
fn add_foreign_key(relation: &Relation, parent: &PlannedTable) -> String {
    let index = parent.unique_index(&relation.parent_columns);
    let mut pairs: Vec<(String, String)> =
        relation.columns.iter().cloned().zip(relation.parent_columns.iter().cloned()).collect();
    pairs.sort_by_key(|(_, parent_column)| {
        index.and_then(|index| index.columns.iter().position(|name| name == parent_column))
    });
    let (columns, parent_columns) = pairs.into_iter().unzip();
    // The plan has reported the clauses that InnoDB lacks. Any others restate its default behavior.
    let kept = INNODB_ACTIONS.into_iter().filter(|action| relation.actions.contains(action));
    let actions = join(kept, " ", String::from);
    let adapted =
        Relation { name: String::new(), actions, columns, parent_columns, ..relation.clone() };
    crate::ddl::add_foreign_key(&adapted, identifier)
}
