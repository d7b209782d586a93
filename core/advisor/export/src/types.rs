//! Reads PostgreSQL's type names, which the model keeps as text.
//!
//! One type has several spellings, such as `int4` and `integer`. The plan and the targets use these
//! functions to compare types, to read their modifiers and to choose substitutes.

use alloc::string::String;
use shardlab_advisor_model::{Column, Kind};

/// A type's name in lower case, without quotes, the default schema or modifiers.
pub(crate) fn base_name(sql_type: &str) -> String {
    let name = sql_type.split('(').next().unwrap_or_default().replace('"', "").to_lowercase();
    let name = match name.trim().trim_start_matches("public.") {
        "int2" => "smallint",
        "int" | "int4" => "integer",
        "int8" => "bigint",
        "character varying" => "varchar",
        "character" | "bpchar" => "char",
        "decimal" => "numeric",
        "timestamp without time zone" => "timestamp",
        "timestamp with time zone" => "timestamptz",
        other => other,
    };
    name.into()
}

/// A length or precision at position 0, or a scale at position 1.
pub(crate) fn modifier(column: &Column, position: usize) -> Option<usize> {
    let modifiers = column.sql_type.split_once('(')?.1.split_once(')')?.0;
    modifiers.split(',').nth(position)?.trim().parse().ok()
}

/// The base name of the type that a statement defines, if it starts with `command`.
pub(crate) fn defined_by(statement: &str, command: &str) -> Option<String> {
    let statement = statement.to_lowercase();
    let words = statement.trim_start().strip_prefix(command)?.split_whitespace();
    Some(base_name(&crate::quote::join(words.take_while(|it| *it != "as"), " ", String::from)))
}

/// A built-in type that holds every value of a kind.
pub(crate) fn widest(kind: Kind) -> &'static str {
    match kind {
        Kind::Integer => "bigint",
        Kind::Numeric => "numeric",
        Kind::Float => "double precision",
        Kind::Boolean => "boolean",
        Kind::Uuid => "uuid",
        Kind::Bytes => "bytea",
        Kind::Date => "date",
        Kind::Timestamp => "timestamptz",
        Kind::Json => "jsonb",
        Kind::Text | Kind::Enum | Kind::Array | Kind::Other => "text",
    }
}

/// Whether the values of a kind are known to have an order, and thus to fit a B-tree.
pub(crate) fn is_scalar(kind: Kind) -> bool {
    !matches!(kind, Kind::Json | Kind::Array | Kind::Other)
}
