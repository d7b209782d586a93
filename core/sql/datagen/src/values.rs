//! Numbers the values of each type, so that equal numbers give equal keys in all tables.
//!
//! The generator works with numbers and needs values of any SQL type. For each type, this module
//! finds a *pattern*: an SQL expression that maps a number to a value. Value 7 is `7` for an
//! integer, the MD5 of `'7'` for a UUID, and seven days after 2025-01-01 for a date. The engine
//! tries several patterns, until one fits the type's precision and domain constraints.

use crate::insert::row_numbers;
use alloc::collections::BTreeMap;
use alloc::{format, string::String, vec::Vec};
use shardlab_sql::parse::scanner::{Class, Syntax, scan};
use shardlab_sql::types::DeclaredType;
use shardlab_sql::value::Type;
use shardlab_sql::{Cluster, Dialect, Value};

/// The session on which `Cluster::run` executes its statements.
const SCRATCH_SESSION: u32 = 0;
/// The number of consecutive values that one query computes.
const BLOCK_SIZE: u64 = 128;
/// A pattern fits a type if it works for these numbers, which span those that the generator uses.
const TEST_NUMBERS: [&str; 2] = ["0", "1999999999"];
/// Stands for the number in a finished pattern. The lists below write `#` instead, but a type's
/// name may contain that character, whereas no SQL text contains this one.
const PLACEHOLDER: &str = "\0";

/// Patterns for types that PostgreSQL has and the engine lacks, by a part of their names. The
/// engine stores their values as text.
const FOREIGN_TYPES: [(&str, &str); 8] = [
    ("inet", "'10.0.' || # / 256 % 256 || '.' || # % 256"),
    ("cidr", "'10.0.' || # / 256 % 256 || '.' || # % 256"),
    ("macaddr", "(100000000000 + #)::text"),
    ("multirange", "'{}'"),
    ("range", "'empty'"),
    ("point", "# || ',0'"),
    ("hstore", "''"),
    ("time", "'12:00'"),
];

/// A value in PostgreSQL's text format; `None` is NULL.
pub type Cell = Option<String>;

/// Converts a value to the text that PostgreSQL would print for it.
#[must_use]
pub fn to_cell(value: &Value) -> Cell {
    (!value.is_null()).then(|| value.to_text(Dialect::Postgres))
}

/// Produces the numbered values of SQL types, and evaluates literals.
pub struct Values {
    /// A scratch cluster with the schema's types and tables, which evaluates the expressions.
    pub cluster: Cluster,
    /// The patterns found so far, by type name.
    patterns: BTreeMap<String, String>,
    /// Cached runs of consecutive values, by type and first number.
    blocks: BTreeMap<(String, u64), Vec<Value>>,
}

impl Values {
    pub fn new(cluster: Cluster) -> Self {
        Self { cluster, patterns: BTreeMap::new(), blocks: BTreeMap::new() }
    }

    /// An expression for the value whose number is the SQL operand `number`.
    pub fn expression(&mut self, sql_type: &str, number: &str) -> String {
        if !self.patterns.contains_key(sql_type) {
            let pattern = self.find_pattern(sql_type);
            self.patterns.insert(sql_type.into(), pattern);
        }
        self.patterns[sql_type].replace(PLACEHOLDER, number)
    }

    /// The value of a type with the given number; NULL if no value of the type is known.
    pub fn nth(&mut self, sql_type: &str, number: u64) -> Value {
        let first = number - number % BLOCK_SIZE;
        let key = (String::from(sql_type), first);
        if !self.blocks.contains_key(&key) {
            let (value, last) = (self.expression(sql_type, "i"), first + BLOCK_SIZE - 1);
            let numbers = row_numbers(&(first as i64..=last as i64));
            let block = self.select(&format!("{value} from {numbers}"));
            self.blocks.insert(key.clone(), block.unwrap_or_default());
        }
        self.blocks[&key].get((number - first) as usize).cloned().unwrap_or(Value::Null)
    }

    /// The value of a SQL literal. Strings and integers are frequent, so they bypass the engine.
    pub fn parse(&mut self, literal: &str) -> Option<Value> {
        if let Some(token) = scan(literal).next()
            && token.class == Class::Text
            && token.text == literal
        {
            return Some(Value::text(&token.value(Syntax::Postgres)));
        }
        literal.parse().ok().map(Value::Integer).or_else(|| self.select(literal)?.pop())
    }

    /// The first column of the result of `select {rest}`.
    fn select(&mut self, rest: &str) -> Option<Vec<Value>> {
        let reply = self.cluster.run(&format!("select {rest}")).ok()?.pop()?;
        reply.rows.iter().map(|row| row.first().cloned()).collect()
    }

    /// The first pattern that fits the type's precision and domain constraints, or else `null`.
    fn find_pattern(&mut self, sql_type: &str) -> String {
        let described =
            self.cluster.describe(SCRATCH_SESSION, &format!("select null::{sql_type}"), &[]);
        let Some(column) = described.ok().and_then(|mut query| query.columns.pop()) else {
            return foreign_pattern(sql_type).replace('#', PLACEHOLDER);
        };
        for text in patterns(column.data_type) {
            let pattern = Pattern::new(text, sql_type);
            let tests = TEST_NUMBERS.map(|number| pattern.cast.replace(PLACEHOLDER, number));
            if self.select(&tests.join(", ")).is_some() {
                return if column.data_type.is_integer() { pattern.bare } else { pattern.cast };
            }
        }
        "null".into()
    }
}

/// The pattern for a type that the engine lacks.
fn foreign_pattern(sql_type: &str) -> &'static str {
    let is_array = sql_type.ends_with(']');
    if is_array {
        return "'{}'";
    }
    let known = FOREIGN_TYPES.into_iter().find(|(name, _)| sql_type.contains(name));
    known.map_or("#::text", |(_, pattern)| pattern)
}

/// A pattern for one type, without and with a cast to that type.
struct Pattern {
    bare: String,
    cast: String,
}

impl Pattern {
    fn new(text: &str, sql_type: &str) -> Self {
        let bare = text.replace('#', PLACEHOLDER).replace("TYPE", sql_type);
        let bare = if bare == PLACEHOLDER { bare } else { format!("({bare})") };
        Self { cast: format!("{bare}::{sql_type}"), bare }
    }
}

/// An expression for value number `i` of a type, by its first pattern. Unlike the pattern that
/// `Values` finds, this one may overflow a narrow type, but it repeats as late as possible.
pub(crate) fn first_pattern(declared: &DeclaredType) -> String {
    let pattern = Pattern::new(patterns(declared.data_type)[0], &declared.sql_name());
    let text = if declared.data_type.is_number() { pattern.bare } else { pattern.cast };
    text.replace(PLACEHOLDER, "i")
}

/// The patterns to try for a type, best first. `#` stands for the number and `TYPE` for the type's
/// name.
fn patterns(data_type: Type) -> &'static [&'static str] {
    match data_type {
        Type::Boolean => &["# % 2 = 1"],
        Type::Uuid => &["md5(#::text)"],
        Type::Bytes => &["#::text"],
        Type::Date | Type::Timestamp | Type::TimestampTz => &["date '2025-01-01' + # % 30000"],
        Type::Time => &["time '00:00' + # % 86400 * interval '1 second'"],
        Type::Interval => &["# * interval '1 second'"],
        Type::Json | Type::Jsonb | Type::Array(_) => &["'{}'"],
        Type::Enum(_) => &["(enum_range(null::TYPE))[1 + # % cardinality(enum_range(null::TYPE))]"],
        _ if data_type.is_string() => &["#", "'user' || # || '@example.com'"],
        // The later patterns suit small types and typical domains, such as ratings and years.
        _ => &["#", "# + 1", "# % 30000", "# % 100", "1 + # % 5", "2000 + # % 25", "0"],
    }
}
