//! Converts the columns of an imported schema into the advisor's `Column`.
//!
//! The result is in PostgreSQL's syntax even if the schema came from MySQL. Each type is classified
//! by its `Kind`, and the many ways to generate an ID, such as `serial`, identity columns and
//! AUTO_INCREMENT, all become `is_serial`.

use super::scanner::{Class, Scanner, Syntax, scan};
use crate::export::quote;
use crate::model::{Column, Kind};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql::quote_literal;
use shardlab_sql_import::Definitions;
use shardlab_sql_import::draft::{ColumnDraft, Generation};
use shardlab_sql_import::lexer::{Token, TokenKind};

/// PostgreSQL's built-in types that the simulated database approximates.
const APPROXIMATED_TYPES: [&str; 22] = [
    "box",
    "cidr",
    "circle",
    "daterange",
    "inet",
    "int4range",
    "int8range",
    "line",
    "lseg",
    "macaddr",
    "macaddr8",
    "money",
    "numrange",
    "path",
    "point",
    "polygon",
    "timetz",
    "tsquery",
    "tsrange",
    "tstzrange",
    "tsvector",
    "xml",
];

/// The classification of a built-in or user-defined type.
#[derive(Clone)]
struct ResolvedType {
    kind: Kind,
    /// Empty unless the type is an enum.
    enum_labels: Vec<String>,
    /// The named enum that supplies the labels: the type itself, or the base of a domain.
    enum_name: Option<String>,
}

impl ResolvedType {
    fn without_labels(kind: Kind) -> Self {
        Self { kind, enum_labels: Vec::new(), enum_name: None }
    }
}

/// The enums, domains and other types that the schema defines.
#[derive(Default)]
pub(super) struct UserTypes {
    by_name: BTreeMap<String, ResolvedType>,
}

impl UserTypes {
    /// Reads CREATE TYPE, CREATE DOMAIN or a change to an enum's labels, and ignores anything else.
    pub(super) fn define(&mut self, sql: &str) {
        let mut tokens = scan(sql);
        let (Some(verb), Some(object)) = (tokens.next(), tokens.next()) else { return };
        let Some(name) = tokens.next().and_then(|token| token.name()) else { return };
        if verb.is("create") && object.is_any(&["type", "domain"]) && tokens.eat("as") {
            let definition = if object.is("domain") {
                self.resolve(tokens.rest())
            } else if tokens.eat("enum") {
                ResolvedType {
                    kind: Kind::Enum,
                    enum_labels: string_literals(tokens),
                    enum_name: Some(name.clone()),
                }
            } else {
                ResolvedType::without_labels(Kind::Other)
            };
            self.by_name.insert(name, definition);
        } else if verb.is("alter")
            && object.is("type")
            && let Some(action) = tokens.next()
            && tokens.eat("value")
        {
            let literals = string_literals(tokens);
            let is_altered = |known: &&mut ResolvedType| known.enum_name.as_ref() == Some(&name);
            for ResolvedType { enum_labels, .. } in self.by_name.values_mut().filter(is_altered) {
                match &literals[..] {
                    [old, new] if action.is("rename") => {
                        if let Some(position) = enum_labels.iter().position(|label| label == old) {
                            enum_labels[position].clone_from(new);
                        }
                    }
                    // A second label only positions the first, as in `ADD VALUE 'b' AFTER 'a'`.
                    [added, ..] if !enum_labels.contains(added) => enum_labels.push(added.clone()),
                    _ => {}
                }
            }
        }
    }

    /// Classifies a type by its first word. The importer has already replaced aliases such as
    /// `int`.
    fn resolve(&self, sql_type: &str) -> ResolvedType {
        let name = scan(sql_type).next().and_then(|token| token.name()).unwrap_or_default();
        // The base type of a domain may be followed by expressions with brackets of their own.
        let mut tokens = scan(sql_type).take_while(|token| !token.is_any(&["default", "check"]));
        let is_array = tokens.any(|token| token.is("["));
        let kind = match name.as_str() {
            _ if is_array => Kind::Array,
            "smallint" | "integer" | "bigint" => Kind::Integer,
            "numeric" => Kind::Numeric,
            "real" | "double" | "float" | "float4" => Kind::Float,
            "text" | "varchar" | "char" | "bpchar" | "name" => Kind::Text,
            "boolean" => Kind::Boolean,
            "uuid" => Kind::Uuid,
            "bytea" => Kind::Bytes,
            "date" => Kind::Date,
            "timestamp" | "timestamptz" => Kind::Timestamp,
            "json" | "jsonb" => Kind::Json,
            _ => match self.by_name.get(&name) {
                Some(user_type) => return user_type.clone(),
                None => Kind::Other,
            },
        };
        ResolvedType::without_labels(kind)
    }
}

/// The values of the string literals among the remaining tokens.
fn string_literals(tokens: Scanner<'_>) -> Vec<String> {
    let strings = tokens.filter(|token| token.class == Class::Text);
    strings.map(|token| token.value(Syntax::Postgres)).collect()
}

/// Whether a column keeps its original type, such as `inet`, instead of the importer's
/// approximation.
pub(super) fn keeps_source_type(draft: &ColumnDraft) -> bool {
    APPROXIMATED_TYPES.contains(&draft.data_type.source.as_str())
}

/// The integer type behind a serial type.
fn serial_base(sql_type: &str) -> Option<&'static str> {
    match sql_type {
        "smallserial" | "serial2" => Some("smallint"),
        "serial" | "serial4" => Some("integer"),
        "bigserial" | "serial8" => Some("bigint"),
        _ => None,
    }
}

fn sql_type(draft: &ColumnDraft) -> String {
    let name = &draft.data_type.name;
    if keeps_source_type(draft) {
        let array_suffix = if name.ends_with("[]") { "[]" } else { "" };
        return format!("{}{array_suffix}", draft.data_type.source);
    }
    serial_base(name).unwrap_or(name).into()
}

fn is_parenthesis(token: &Token) -> bool {
    token.kind == TokenKind::Symbol && matches!(token.text.as_str(), "(" | ")")
}

/// Replaces MySQL's defaults that PostgreSQL refuses. Returns `None` for one that amounts to no
/// default, such as NULL or the zero date.
///
/// `sql` is compared as the importer prints it. Tokenizing it would drop a malformed literal, and
/// such a default must reach the export, which reports that it was left out.
fn portable_default(sql: String, kind: Kind) -> Option<String> {
    Some(match (kind, sql.as_str()) {
        (_, "null" | "" | "()") => return None,
        (Kind::Date | Kind::Timestamp, _) if sql.starts_with("'0000-") => return None,
        (_, "(current_timestamp())") => "current_timestamp".into(),
        (Kind::Boolean, "0" | "(b '0')") => "false".into(),
        (Kind::Boolean, "1" | "(b '1')") => "true".into(),
        _ => sql,
    })
}

/// Whether a default only draws an ID, perhaps with a cast. One that computes with the ID, such as
/// `nextval('s') * 1024`, must be kept. `unique_rowid` is CockroachDB's default for `serial`.
fn calls_sequence(default: &str) -> bool {
    let mut tokens = scan(default).skip_while(|token| token.text == "(");
    tokens.next().is_some_and(|token| token.is_any(&["nextval", "unique_rowid"]))
        && tokens.next().is_some_and(|token| token.text == "(")
        && tokens.all(|token| {
            token.class != Class::Symbol || token.text.starts_with(['(', ')', ':', '.'])
        })
}

/// MySQL's default for a binary column, in the hexadecimal format of `bytea`. As text, PostgreSQL
/// would refuse its NUL bytes and misread its backslashes.
fn binary_default(draft: &ColumnDraft) -> Option<String> {
    let source_type = &draft.data_type.source;
    if !source_type.ends_with("binary") && !source_type.ends_with("blob") {
        return None;
    }
    let mut tokens = draft.default.iter().flatten().filter(|token| !is_parenthesis(token));
    // The default must be a literal with at most one prefix, as in `x'ff'` or `_binary 'ab'`.
    let value = tokens.next_back()?;
    let prefix = tokens.next_back().map_or("_binary", |token| token.text.as_str());
    if tokens.next().is_some() {
        return None;
    }
    let digits = match value.kind {
        TokenKind::StringLiteral if prefix == "x" => value.text.clone(),
        // A prefix such as `_binary` names a character set.
        TokenKind::StringLiteral | TokenKind::QuotedIdent if prefix.starts_with('_') => {
            quote::hexadecimal(value.text.as_bytes())
        }
        TokenKind::Number if prefix.starts_with('_') => value.text.strip_prefix("0x")?.into(),
        _ => return None,
    };
    digits.bytes().all(|digit| digit.is_ascii_hexdigit()).then(|| format!("'\\x{digits}'"))
}

/// The column's default as a PostgreSQL expression.
fn default_expression(
    draft: &ColumnDraft,
    kind: Kind,
    definitions: &Definitions,
) -> Option<String> {
    let translated = draft.default.as_ref().map(|tokens| match &tokens[..] {
        // MySQL allows double quotes around strings.
        [text] if text.kind == TokenKind::QuotedIdent => quote_literal(&text.text),
        _ => definitions.translate_default(tokens),
    });
    portable_default(binary_default(draft).or(translated)?, kind)
}

/// Converts one imported column, whose type may be one of `types`.
pub(super) fn convert(draft: &ColumnDraft, definitions: &Definitions, types: &UserTypes) -> Column {
    let sql_type = sql_type(draft);
    // MySQL lists the labels of an enum in the column's own type.
    let ResolvedType { kind, enum_labels, .. } = match &draft.data_type.enum_values[..] {
        [] => types.resolve(&sql_type),
        labels => ResolvedType { kind: Kind::Enum, enum_labels: labels.into(), enum_name: None },
    };
    let default = default_expression(draft, kind, definitions);
    let generation = draft.generated.as_ref().map(|clause| &clause.kind);
    let is_identity = matches!(generation, Some(Generation::Identity));
    let generated = match generation {
        Some(Generation::Computed(expression)) => Some(expression.clone()),
        Some(Generation::Identity) | None => None,
    };
    // These declarations imply NOT NULL, whereas a default that calls `nextval` does not.
    let is_declared_serial = kind == Kind::Integer
        && (draft.auto_increments || is_identity || serial_base(&draft.data_type.name).is_some());
    let is_serial = is_declared_serial
        || (kind == Kind::Integer && default.as_deref().is_some_and(calls_sequence));
    Column {
        name: draft.name.clone(),
        sql_type,
        kind,
        enum_labels,
        not_null: draft.not_null || is_declared_serial,
        default: if is_serial { None } else { default },
        generated,
        is_serial,
        ..Column::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_default_that_computes_with_a_sequence_is_not_serial() {
        assert!(calls_sequence("(nextval('s'::regclass))::integer"));
        assert!(!calls_sequence("(nextval('s') * 1024 + 5)"));
    }

    #[test]
    fn a_domain_over_an_array_may_have_constraints() {
        let mut types = UserTypes::default();
        types.define("create domain tags as text[] not null");
        types.define("create domain tag as text check (value = any (array['a']))");
        assert_eq!(
            [types.resolve("tags").kind, types.resolve("tag").kind],
            [Kind::Array, Kind::Text]
        );
    }

    #[test]
    fn only_types_and_domains_are_defined() {
        let mut types = UserTypes::default();
        types.define("create type state as enum ('new')");
        types.define("alter type state add value 'paid' after 'new'");
        types.define("create view state as select 1");
        assert_eq!(types.resolve("state").enum_labels, ["new", "paid"]);
    }
}
