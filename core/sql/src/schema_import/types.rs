//! Maps the data types of other databases to the closest supported ones.

use super::SchemaImporter;
use super::lexer::{Token, TokenKind};
use super::reader::{TokenReader, split_commas};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct MappedType {
    /// SQL name of the supported type.
    pub(super) name: String,
    /// Set if the mapping is lossy.
    pub(super) warning: Option<String>,
    pub(super) enum_values: Vec<String>,
    /// Whether the source type auto-increments, as SERIAL does.
    pub(super) is_serial: bool,
}

impl MappedType {
    fn named(name: &str) -> Self {
        Self { name: name.into(), ..Self::default() }
    }
}

/// Words that may follow a type name, as in `double precision`, without changing its mapping.
const IGNORED_MODIFIERS: [&str; 6] =
    ["precision", "varying", "zerofill", "signed", "binary", "local"];

/// Returns the supported type and whether the mapping is lossy.
fn closest_type(name: &str) -> Option<(&'static str, bool)> {
    Some(match name {
        "smallint" | "int2" | "smallserial" | "serial2" | "tinyint" => ("smallint", false),
        "int" | "integer" | "int4" | "mediumint" | "year" | "serial" | "serial4" => {
            ("integer", false)
        }
        "bigint" | "int8" | "int64" | "bigserial" | "serial8" => ("bigint", false),
        "numeric" | "decimal" | "dec" | "fixed" => ("numeric", false),
        "real" | "float" | "float4" | "float8" | "double" => ("double precision", false),
        "bool" | "boolean" => ("boolean", false),
        "character" | "char" | "varchar" | "nvarchar" | "nchar" | "text" | "tinytext"
        | "mediumtext" | "longtext" | "string" | "bpchar" | "clob" => ("text", false),
        "name" | "citext" => ("text", true),
        "date" => ("date", false),
        "timestamp" | "datetime" => ("timestamp", false),
        "timestamptz" => ("timestamptz", false),
        "interval" => ("interval", false),
        // A time of day becomes the interval since midnight.
        "time" | "timetz" => ("interval", true),
        "bytea" | "bytes" | "blob" | "tinyblob" | "mediumblob" | "longblob" | "binary"
        | "varbinary" => ("bytea", false),
        "money" => ("numeric", true),
        "uuid" => ("uuid", false),
        "json" | "jsonb" | "xml" | "inet" | "cidr" | "macaddr" | "tsvector" | "bit" | "varbit"
        | "hstore" | "point" | "geometry" | "geography" | "regclass" | "oid" | "tsrange"
        | "tstzrange" | "daterange" | "int4range" | "int8range" | "numrange" | "vector" => {
            ("text", true)
        }
        _ => return None,
    })
}

impl SchemaImporter {
    /// Unknown types map to TEXT.
    pub(super) fn read_type(&self, reader: &mut TokenReader<'_>) -> Option<MappedType> {
        let path = reader.qualified_name()?;
        if let Some(user_type) = self.user_types.get(&path.name) {
            let mut user_type = user_type.clone();
            self.read_array_suffix(reader, &mut user_type, &path.name);
            return Some(user_type);
        }
        let name = path.name.as_str();
        let mut mapped = match closest_type(name) {
            Some((closest, is_lossy)) => MappedType {
                warning: is_lossy.then(|| format!("unsupported type {name} imported as {closest}")),
                is_serial: name.contains("serial"),
                ..MappedType::named(closest)
            },
            None if matches!(name, "enum" | "set") => MappedType {
                warning: (name == "set").then(|| "unsupported type set imported as text".into()),
                ..MappedType::named("text")
            },
            None => MappedType {
                warning: Some(format!("unsupported type {name} imported as text")),
                ..MappedType::named("text")
            },
        };
        let mut type_args = None;
        loop {
            if reader.eat_any(&IGNORED_MODIFIERS).is_some() {
                // Consumed and ignored.
            } else if reader.eat(&["unsigned"]) {
                // There are no unsigned types, so widen the type to fit the range.
                mapped.name = match mapped.name.as_str() {
                    "smallint" => "integer".into(),
                    "integer" => "bigint".into(),
                    _ => mapped.name,
                };
            } else if reader.eat(&["without", "time", "zone"]) {
                // This is the default.
            } else if name == "timestamp" && reader.eat(&["with", "time", "zone"]) {
                mapped.name = "timestamptz".into();
            } else if reader.eat(&["with", "time", "zone"]) {
                mapped.warning = Some("WITH TIME ZONE is ignored for this type".into());
            } else if reader.eat(&["character", "set"])
                || reader.eat(&["charset"])
                || reader.eat(&["collate"])
            {
                // Skip the name of the character set or collation.
                reader.qualified_name();
            } else if reader.at(&["("]) {
                type_args = reader.bracketed();
            } else {
                break;
            }
        }
        match type_args {
            Some(values) if name == "enum" => {
                let labels = split_commas(values).into_iter().flatten();
                let labels = labels.filter(|it| it.kind == TokenKind::StringLiteral);
                mapped.enum_values = labels.map(|it| it.text.clone()).collect();
            }
            Some(size) if mapped.name == "numeric" => {
                let size: Vec<&str> = size.iter().map(|it| it.text.as_str()).collect();
                mapped.name = format!("numeric({})", size.concat().replace(',', ", "));
            }
            Some([length]) if name == "bit" && length.text == "1" => {
                mapped = MappedType::named("boolean");
            }
            _ => {}
        }
        self.read_array_suffix(reader, &mut mapped, name);
        Some(mapped)
    }

    fn read_array_suffix(&self, reader: &mut TokenReader<'_>, mapped: &mut MappedType, name: &str) {
        let mut is_array = reader.eat(&["array"]);
        while reader.at(&["["]) {
            is_array |= reader.bracketed().is_some();
        }
        if is_array {
            let warning = format!("array type {name}[] imported as text");
            *mapped = MappedType { warning: Some(warning), ..MappedType::named("text") };
        }
    }

    /// CREATE TYPE and CREATE DOMAIN.
    pub(super) fn create_type(&mut self, reader: &mut TokenReader<'_>, is_domain: bool, line: u32) {
        let Some(path) = reader.qualified_name() else { return };
        reader.eat(&["as"]);
        let mapped = if is_domain {
            let mapped = self.read_type(reader).unwrap_or_else(|| MappedType::named("text"));
            // Without terminators, `take_until` returns the rest of the statement.
            if reader.take_until(&[]).iter().any(|it| it.text == "check") {
                let reason = "domain CHECK constraint skipped; declare it on the table instead";
                self.warn(line, &path.name, reason);
            }
            mapped
        } else if reader.eat(&["enum"]) {
            let values = reader.bracketed().map(split_commas).unwrap_or_default();
            let is_text = |it: &&Token| it.kind == TokenKind::StringLiteral;
            let values = values.into_iter().flatten().filter(is_text).map(|it| it.text.clone());
            let values: Vec<String> = values.collect();
            // CockroachDB lists a database's regions in this enum.
            if path.name == "crdb_internal_region" {
                self.regions.clone_from(&values);
            }
            MappedType { enum_values: values, ..MappedType::named("text") }
        } else {
            let warning = format!("unsupported type {} imported as text", path.name);
            MappedType { warning: Some(warning), ..MappedType::named("text") }
        };
        self.user_types.insert(path.name, mapped);
    }
}
