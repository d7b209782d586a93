//! Maps foreign data types to the closest supported ones.

use super::Schema;
use super::lexer::{Kind, Token};
use super::reader::{Reader, listed};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Held {
    /// SQL name of the supported type.
    pub(super) word: String,
    /// Set if the mapping is lossy.
    pub(super) lost: Option<String>,
    pub(super) values: Vec<String>,
    pub(super) counts: bool,
}

impl Held {
    fn plain(word: &str) -> Self {
        Self { word: word.into(), ..Self::default() }
    }
}

const FILLERS: [&str; 6] = ["precision", "varying", "zerofill", "signed", "binary", "local"];

/// Returns the supported type and whether the mapping is lossy.
fn nearest(word: &str) -> Option<(&'static str, bool)> {
    Some(match word {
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

impl Schema {
    /// Unknown types map to TEXT.
    pub(super) fn kind(&self, reader: &mut Reader<'_>) -> Option<Held> {
        let path = reader.path()?;
        if let Some(known) = self.kinds.get(&path.name) {
            let mut known = known.clone();
            self.array(reader, &mut known, &path.name);
            return Some(known);
        }
        let word = path.name.as_str();
        let mut held = match nearest(word) {
            Some((near, is_lossy)) => Held {
                lost: is_lossy.then(|| format!("there is no type {word}: it is {near} here")),
                counts: word.contains("serial"),
                ..Held::plain(near)
            },
            None if matches!(word, "enum" | "set") => Held {
                lost: (word == "set").then(|| "there is no type set: it is text here".into()),
                ..Held::plain("text")
            },
            None => Held {
                lost: Some(format!("there is no type {word}: it is text here")),
                ..Held::plain("text")
            },
        };
        let mut size = reader.group();
        loop {
            if reader.takes_any(&FILLERS).is_some() {
            } else if reader.takes(&["unsigned"]) {
                held.word = match held.word.as_str() {
                    "smallint" => "integer".into(),
                    "integer" => "bigint".into(),
                    _ => held.word,
                };
            } else if reader.takes(&["without", "time", "zone"]) {
            } else if word == "timestamp" && reader.takes(&["with", "time", "zone"]) {
                held.word = "timestamptz".into();
            } else if reader.takes(&["with", "time", "zone"]) {
                held.lost = Some("times have no zone here: those of one zone are compared".into());
            } else if reader.takes(&["character", "set"])
                || reader.takes(&["charset"])
                || reader.takes(&["collate"])
            {
                reader.path();
            } else if reader.is(&["("]) {
                size = reader.group();
            } else {
                break;
            }
        }
        match size {
            Some(values) if word == "enum" => {
                let texts = listed(values).into_iter().flatten();
                let texts = texts.filter(|it| it.kind == Kind::Text);
                held.values = texts.map(|it| it.text.clone()).collect();
            }
            Some(size) if held.word == "numeric" => {
                let size: Vec<&str> = size.iter().map(|it| it.text.as_str()).collect();
                held.word = format!("numeric({})", size.concat().replace(',', ", "));
            }
            Some([one]) if word == "bit" && one.text == "1" => held = Held::plain("boolean"),
            _ => {}
        }
        self.array(reader, &mut held, word);
        Some(held)
    }

    fn array(&self, reader: &mut Reader<'_>, held: &mut Held, word: &str) {
        let mut is_array = reader.takes(&["array"]);
        while reader.is(&["["]) {
            is_array |= reader.group().is_some();
        }
        if is_array {
            let lost = format!("there are no arrays: {word}[] is text here");
            *held = Held { lost: Some(lost), ..Held::plain("text") };
        }
    }

    /// CREATE TYPE and CREATE DOMAIN.
    pub(super) fn create_kind(&mut self, reader: &mut Reader<'_>, is_domain: bool, line: u32) {
        let Some(path) = reader.path() else { return };
        reader.takes(&["as"]);
        let held = if is_domain {
            let held = self.kind(reader).unwrap_or_else(|| Held::plain("text"));
            if reader.until(&[]).iter().any(|it| it.text == "check") {
                let why = "the CHECK of a domain is left out: it can stand in a table";
                self.leave(line, &path.name, why);
            }
            held
        } else if reader.takes(&["enum"]) {
            let values = reader.group().map(listed).unwrap_or_default();
            let is_text = |it: &&Token| it.kind == Kind::Text;
            let values = values.into_iter().flatten().filter(is_text).map(|it| it.text.clone());
            let values: Vec<String> = values.collect();
            if path.name == "crdb_internal_region" {
                self.regions.clone_from(&values);
            }
            Held { values, ..Held::plain("text") }
        } else {
            let lost = format!("there is no type {}: it is text here", path.name);
            Held { lost: Some(lost), ..Held::plain("text") }
        };
        self.kinds.insert(path.name, held);
    }
}
