//! Maps the data types of other databases to this engine's.
//!
//! A type that only has another name is renamed silently, such as `int8` to `bigint`. One that the
//! engine lacks becomes the closest that it has, with a warning, such as `tinyint` to `smallint`.
//! Enums and domains are created if the engine accepts them, and otherwise replaced in the same
//! way. The crate's documentation defines the terms.

use crate::lexer::{Token, TokenKind};
use crate::reader::{QualifiedName, TokenReader};
use crate::{MISSING_NAME_REASON, SchemaImporter};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_query::types::is_unsupported_type;
use shardlab_sql_syntax::{parse, quote_identifier};
use shardlab_sql_value::{Dialect, Type};

/// The type that stands in for a type of the input.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MappedType {
    /// The supported type as SQL, with its modifiers.
    pub name: String,
    /// The name of the type that `name` approximates; otherwise empty.
    pub source: String,
    /// The warning for the user, unless the type is equivalent to that of the source.
    pub(crate) warning: Option<String>,
    /// The labels of MySQL's inline ENUM.
    pub enum_values: Vec<String>,
}

impl MappedType {
    fn exact(name: &str) -> Self {
        Self { name: name.into(), ..Self::default() }
    }

    fn approximate(source: &str, name: &str) -> Self {
        Self {
            warning: Some(format!("type {source} imported as {name}")),
            source: source.into(),
            ..Self::exact(name)
        }
    }

    /// The built-in type that `name` starts with, or `None` for an enum or domain.
    pub(crate) fn builtin(&self) -> Option<Type> {
        Type::from_name(self.name.split(['(', ' ']).next()?, Dialect::Postgres)
    }
}

/// A type that the input defines with CREATE TYPE or CREATE DOMAIN.
#[derive(Clone, Debug)]
pub(crate) struct UserType {
    pub(crate) path: QualifiedName,
    mapped: MappedType,
}

/// Our spelling of a supported type.
fn equivalent_type(name: &str) -> Option<&str> {
    Some(match name {
        "int" | "int4" => "integer",
        "int2" => "smallint",
        "int8" | "int64" => "bigint",
        "decimal" | "dec" | "fixed" => "numeric",
        "double" | "float8" => "double precision",
        "bool" => "boolean",
        "character" | "nchar" => "char",
        "nvarchar" => "varchar",
        "string" | "clob" => "text",
        "bytes" => "bytea",
        _ => return Type::from_name(name, Dialect::Postgres).map(|_| name),
    })
}

/// The substitute for a known type that has no equivalent.
fn closest_type(name: &str) -> Option<&'static str> {
    Some(match name {
        "tinyint" => "smallint",
        "mediumint" | "year" => "integer",
        "datetime" => "timestamp",
        "timetz" => "time",
        "money" => "numeric",
        "blob" | "tinyblob" | "mediumblob" | "longblob" | "binary" | "varbinary" => "bytea",
        "tinytext" | "mediumtext" | "longtext" | "enum" | "set" => "text",
        _ if is_unsupported_type(name) && name != "char" => "text",
        _ => return None,
    })
}

/// Whether `name` is a type of some database that the engine does not accept.
pub(crate) fn is_foreign_type(name: &str) -> bool {
    Type::from_name(name, Dialect::Postgres).is_none()
        && closest_type(name).or(equivalent_type(name)).is_some()
}

/// The strings among `tokens`. MySQL may write them in double quotes, like names.
fn string_literals(tokens: &[Token]) -> Vec<String> {
    tokens
        .iter()
        .filter(|token| matches!(token.kind, TokenKind::StringLiteral | TokenKind::QuotedIdent))
        .map(|token| token.text.clone())
        .collect()
}

/// Maps a built-in type. `args` are the tokens in its parentheses, which are kept if the engine
/// accepts them.
fn map_type(name: &str, args: &[Token]) -> MappedType {
    let modifiers =
        args.iter().map(|token| token.text.as_str()).collect::<String>().replace(',', ", ");
    if name == "bit" && matches!(&*modifiers, "" | "1") {
        return MappedType::approximate(name, "boolean");
    }
    if name == "enum" {
        let enum_values = string_literals(args);
        return MappedType { enum_values, ..MappedType::approximate(name, "text") };
    }
    // A substitute takes priority, so that a name such as `blob` gets its warning even though the
    // engine would accept it.
    if let Some(closest) = closest_type(name) {
        return MappedType::approximate(name, closest);
    }
    let Some(equivalent) = equivalent_type(name).map(MappedType::exact) else {
        return MappedType::approximate(name, "text");
    };
    // The modifier of an integer is MySQL's display width.
    if args.is_empty() || equivalent.builtin().is_some_and(Type::is_integer) {
        return equivalent;
    }
    let sql = format!("{}({modifiers})", equivalent.name);
    match parse(&format!("select null::{sql}"), Dialect::Postgres) {
        Ok(_) => MappedType::exact(&sql),
        Err(_) => MappedType::approximate(&format!("{name}({modifiers})"), &equivalent.name),
    }
}

/// Reads the words and modifiers that follow the first word of a type.
fn read_builtin_type(mut name: &str, reader: &mut TokenReader<'_>) -> MappedType {
    let (mut args, mut is_unsigned) = (&[][..], false);
    loop {
        if reader.eat(&["varying"]) {
            name = if name == "bit" { "varbit" } else { "varchar" };
        } else if reader.eat(&["with", "time", "zone"]) {
            name = if name == "time" { "timetz" } else { "timestamptz" };
        } else if reader.eat_any(&["unsigned", "zerofill"]).is_some() {
            is_unsigned = true;
        } else if reader.eat(&["character", "set"]) || reader.eat(&["charset"]) {
            reader.qualified_name();
        } else if reader.at(&["("]) {
            args = reader.bracketed().unwrap_or_default();
        } else {
            // These words do not change the type. Any other word ends it.
            let is_ignored = reader.eat(&["without", "time", "zone"])
                || reader.eat_any(&["precision", "signed", "binary"]).is_some();
            if !is_ignored {
                break;
            }
        }
    }
    let mapped = map_type(name, args);
    if !is_unsigned {
        return mapped;
    }
    // An unsigned integer needs the next wider type to hold its upper half. No integer type is
    // wider than `bigint`, so that stays, and the warning tells the user.
    let widened = match mapped.name.as_str() {
        "smallint" => "integer",
        "integer" => "bigint",
        other => other,
    };
    MappedType::approximate(&format!("{name} unsigned"), widened)
}

/// Corrects the types whose names mean something else in MySQL.
fn mysql_type(mapped: MappedType) -> MappedType {
    let (name, warning) = match mapped.name.as_str() {
        "float" => (
            "real",
            "MySQL's float imported as real, which prints and computes with another precision",
        ),
        "numeric" if mapped.warning.is_none() => {
            ("numeric", "MySQL's decimal without a scale no longer rounds to whole numbers")
        }
        "real" => ("double precision", "MySQL's real imported as double precision"),
        name if name.starts_with("timestamp") && mapped.warning.is_none() => (
            name,
            "MySQL's timestamp imported as PostgreSQL's, which ignores the time zone and keeps \
             fractional seconds by default",
        ),
        _ => return mapped,
    };
    let lost = if mapped.warning.is_some() { "; its modifiers are ignored" } else { "" };
    MappedType { warning: Some(format!("{warning}{lost}")), ..MappedType::exact(name) }
}

impl SchemaImporter {
    /// Reads a type with its modifiers and array bounds. Unknown types map to TEXT.
    pub(crate) fn read_type(&self, reader: &mut TokenReader<'_>) -> Option<MappedType> {
        let path = reader.qualified_name()?;
        let mut mapped =
            self.user_type(&path).cloned().unwrap_or_else(|| read_builtin_type(&path.name, reader));
        if self.is_mysql {
            mapped = mysql_type(mapped);
        }
        let mut is_array = reader.eat(&["array"]);
        while reader.at(&["["]) {
            is_array |= reader.bracketed().is_some();
        }
        if is_array {
            mapped.name += "[]";
        }
        Some(mapped)
    }

    /// The target type of each `::` cast in `tokens`, apart from those that name a sequence.
    pub(crate) fn cast_types(&self, tokens: &[Token]) -> Vec<MappedType> {
        let mut reader = TokenReader::new(tokens);
        let mut types = Vec::new();
        while reader.next().is_some() {
            let mut cast = reader;
            if cast.eat(&["::"]) && !cast.at(&["regclass"]) {
                types.extend(self.read_type(&mut cast));
            }
        }
        types
    }

    /// The declared type with this name, preferably from the same schema.
    fn user_type(&self, path: &QualifiedName) -> Option<&MappedType> {
        let namesakes = self.user_types.iter().filter(|declared| declared.path.name == path.name);
        let best = namesakes.max_by_key(|declared| declared.path.schema == path.schema)?;
        Some(&best.mapped)
    }

    pub(crate) fn create_type(&mut self, mut reader: TokenReader<'_>, line: u32) {
        let Some(path) = reader.qualified_name() else {
            return self.warn(line, "CREATE TYPE", MISSING_NAME_REASON);
        };
        // CockroachDB lists a database's regions in this enum.
        if path.name == "crdb_internal_region" {
            self.regions = string_literals(reader.tokens);
        }
        self.define_type(
            "type",
            path,
            &self.translate(reader.tokens),
            /* substitute */ "text",
            line,
        );
    }

    pub(crate) fn create_domain(&mut self, mut reader: TokenReader<'_>, line: u32) {
        let path = reader.qualified_name();
        reader.eat(&["as"]);
        let Some((path, base)) = path.zip(self.read_type(&mut reader)) else {
            return self.warn(line, "CREATE DOMAIN", MISSING_NAME_REASON);
        };
        if let Some(warning) = &base.warning {
            self.warn(line, &path.name, warning);
        }
        let definition = format!("as {} {}", base.name, self.translate(reader.tokens));
        self.define_type("domain", path, definition.trim_end(), &base.name, line);
    }

    /// Runs `CREATE kind path definition`. If the engine rejects it, columns of that type get the
    /// type `substitute` instead.
    fn define_type(
        &mut self,
        kind: &str,
        path: QualifiedName,
        definition: &str,
        substitute: &str,
        line: u32,
    ) {
        let name = quote_identifier(&path.name);
        let sql = format!("create {kind} {name} {definition}");
        let mapped = if self.add_prerequisite(&sql, &path.name, line) {
            MappedType::exact(&name)
        } else {
            MappedType::approximate(&path.name, substitute)
        };
        self.user_types.push(UserType { path, mapped });
    }
}
