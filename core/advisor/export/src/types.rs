//! Reads PostgreSQL's type names, which the model keeps as text.
//!
//! One type has several spellings, such as `int4` and `integer`. The plan and the targets use these
//! functions to compare types, to read their modifiers and to choose substitutes.

use crate::quote::join;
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

/// The 20 of `varchar(20)`, or the 8 of `numeric(8, 2)`.
pub(crate) fn length_or_precision(column: &Column) -> Option<usize> {
    modifier(column, 0)
}

/// The 2 of `numeric(8, 2)`.
pub(crate) fn scale(column: &Column) -> Option<usize> {
    modifier(column, 1)
}

fn modifier(column: &Column, position: usize) -> Option<usize> {
    let (_, after_name) = column.sql_type.split_once('(')?;
    let (modifiers, _) = after_name.split_once(')')?;
    modifiers.split(',').nth(position)?.trim().parse().ok()
}

/// The base name of the object that a statement defines, if it starts with `command`. For example,
/// `CREATE TYPE public.mood AS …` and the command `create type` give `mood`.
pub(crate) fn defined_by(statement: &str, command: &str) -> Option<String> {
    let statement = statement.to_lowercase();
    let words = statement.trim_start().strip_prefix(command)?.split_whitespace();
    let name_words = words.take_while(|word| *word != "as");
    Some(base_name(&join(name_words, " ", String::from)))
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
        Kind::Array => "text[]",
        Kind::Text | Kind::Enum | Kind::Other => "text",
    }
}

/// Whether the values of a kind are known to have an order, and thus to fit a B-tree.
pub(crate) fn is_scalar(kind: Kind) -> bool {
    !matches!(kind, Kind::Json | Kind::Array | Kind::Other)
}
