//! Reads PostgreSQL's type names, which the model keeps as text.
//!
//! One type has several spellings, such as `int4` and `integer`. The plan and the targets use these
//! functions to compare types, to read their modifiers and to choose substitutes.

use crate::quote::join;
use alloc::string::String;
use shardlab_advisor_model::{Column, Kind};
use shardlab_sql::parse::scanner::{Scanner, scan};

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
    let mut tokens = scan(statement);
    let has_command = command.split(' ').all(|word| tokens.eat(word));
    if has_command { read_base_name(&mut tokens) } else { None }
}

/// The new base name in `ALTER {TYPE | DOMAIN} old RENAME TO new`.
pub(crate) fn renamed_to(statement: &str) -> Option<String> {
    let mut tokens = scan(statement);
    let is_rename = tokens.eat("alter")
        && (tokens.eat("type") || tokens.eat("domain"))
        && read_base_name(&mut tokens).is_some()
        && tokens.eat("rename")
        && tokens.eat("to");
    if is_rename { read_base_name(&mut tokens) } else { None }
}

/// Reads `[schema.]name`. The result may be shown in a report, so line breaks become spaces.
fn read_base_name(tokens: &mut Scanner<'_>) -> Option<String> {
    let mut name = tokens.next()?.name()?;
    if tokens.eat(".") {
        name.push('.');
        name.push_str(&tokens.next()?.name()?);
    }
    Some(base_name(&join(name.split_whitespace(), " ", String::from)))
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
