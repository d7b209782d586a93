//! The known configuration variables, and the values that SET accepts for each.
//!
//! Drivers and dumps set many of PostgreSQL's variables, so those must be accepted even though most
//! have no effect here. A value is refused if it would change PostgreSQL's results, as
//! `DateStyle = 'German'` would.

use super::time_zone;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::nearest;
use shardlab_sql_syntax::statement::IsolationLevel;
use shardlab_sql_value::{Dialect, SqlError, SqlResult, SqlState, Type, Value, cast};

/// One variable. Its name is capitalized as PostgreSQL shows it.
pub(super) struct Definition {
    pub(super) name: &'static str,
    pub(super) default: &'static str,
    domain: Domain,
}

/// The values that a variable accepts.
enum Domain {
    Text,
    Boolean,
    Duration,
    /// A number with an optional unit, which only tunes PostgreSQL's planner or executor.
    Quantity,
    /// A `Quantity`, or -1 to disable the feature.
    Threshold,
    OneOf(&'static [&'static str]),
    /// Only the default, or one of these other spellings of it.
    Fixed(&'static [&'static str]),
    /// Any list that includes `public`, the only schema.
    SearchPath,
    /// Any way to write UTC.
    TimeZone,
    ReadOnly,
}

const fn define(name: &'static str, default: &'static str, domain: Domain) -> Definition {
    Definition { name, default, domain }
}

pub(super) static DEFINITIONS: &[Definition] = &[
    define("application_name", "", Domain::Text),
    define("search_path", "\"$user\", public", Domain::SearchPath),
    define("client_encoding", "UTF8", Domain::Fixed(&["utf-8", "unicode", "'utf-8'"])),
    define("DateStyle", "ISO, MDY", Domain::Fixed(&["iso", "iso,mdy", "mdy", "iso, us"])),
    define("TimeZone", "UTC", Domain::TimeZone),
    define("extra_float_digits", "1", Domain::OneOf(&["1", "2", "3"])),
    define("client_min_messages", "notice", Domain::OneOf(&["log", "notice", "warning", "error"])),
    define(
        "default_transaction_isolation",
        "read committed",
        Domain::OneOf(&["read uncommitted", "read committed", "repeatable read", "serializable"]),
    ),
    define(
        "plan_cache_mode",
        "auto",
        Domain::OneOf(&["auto", "force_custom_plan", "force_generic_plan"]),
    ),
    define(
        "synchronous_commit",
        "on",
        Domain::OneOf(&["on", "off", "local", "remote_write", "remote_apply"]),
    ),
    define("standard_conforming_strings", "on", Domain::Fixed(&["true"])),
    define("default_transaction_read_only", "off", Domain::Fixed(&["false"])),
    define("lc_numeric", "C", Domain::Fixed(&["posix"])),
    define("default_with_oids", "off", Domain::Fixed(&["false"])),
    define("IntervalStyle", "postgres", Domain::Fixed(&[])),
    define("bytea_output", "hex", Domain::Fixed(&[])),
    define("default_table_access_method", "heap", Domain::Fixed(&[])),
    define("default_tablespace", "", Domain::Fixed(&[])),
    define("default_transaction_deferrable", "off", Domain::Fixed(&["false"])),
    define("role", "none", Domain::Fixed(&[])),
    define("session_replication_role", "origin", Domain::Fixed(&[])),
    define("xmloption", "content", Domain::Fixed(&[])),
    define("statement_timeout", "0", Domain::Duration),
    define("lock_timeout", "0", Domain::Duration),
    define("idle_in_transaction_session_timeout", "0", Domain::Duration),
    define("deadlock_timeout", "1s", Domain::Duration),
    define("check_function_bodies", "on", Domain::Boolean),
    define("escape_string_warning", "on", Domain::Boolean),
    define("jit", "on", Domain::Boolean),
    define("row_security", "on", Domain::Boolean),
    define("enable_bitmapscan", "on", Domain::Boolean),
    define("enable_hashagg", "on", Domain::Boolean),
    define("enable_hashjoin", "on", Domain::Boolean),
    define("enable_incremental_sort", "on", Domain::Boolean),
    define("enable_indexonlyscan", "on", Domain::Boolean),
    define("enable_indexscan", "on", Domain::Boolean),
    define("enable_material", "on", Domain::Boolean),
    define("enable_memoize", "on", Domain::Boolean),
    define("enable_mergejoin", "on", Domain::Boolean),
    define("enable_nestloop", "on", Domain::Boolean),
    define("enable_seqscan", "on", Domain::Boolean),
    define("enable_sort", "on", Domain::Boolean),
    define("hash_mem_multiplier", "2", Domain::Quantity),
    define("work_mem", "4MB", Domain::Quantity),
    define("maintenance_work_mem", "64MB", Domain::Quantity),
    define("from_collapse_limit", "8", Domain::Quantity),
    define("join_collapse_limit", "8", Domain::Quantity),
    define("jit_above_cost", "100000", Domain::Threshold),
    define("max_parallel_workers_per_gather", "2", Domain::Quantity),
    define("min_parallel_table_scan_size", "8MB", Domain::Quantity),
    define("parallel_setup_cost", "1000", Domain::Quantity),
    define("parallel_tuple_cost", "0.1", Domain::Quantity),
    define("random_page_cost", "4", Domain::Quantity),
    define("integer_datetimes", "on", Domain::ReadOnly),
    define("is_superuser", "on", Domain::ReadOnly),
    define("lc_collate", "C", Domain::ReadOnly),
    define("max_identifier_length", "63", Domain::ReadOnly),
    define("server_encoding", "UTF8", Domain::ReadOnly),
    define("server_version_num", "150000", Domain::ReadOnly),
    define("session_authorization", "postgres", Domain::ReadOnly),
    define("transaction_read_only", "off", Domain::ReadOnly),
    define("server_version", "15.0 (Shardlab)", Domain::ReadOnly),
];

pub(super) const ISOLATION_LEVELS: [IsolationLevel; 3] =
    [IsolationLevel::ReadCommitted, IsolationLevel::RepeatableRead, IsolationLevel::Serializable];

/// The units of a duration, largest first. A number without a unit counts milliseconds.
const MILLIS_PER_UNIT: [(&str, u64); 6] =
    [("d", 86_400_000), ("h", 3_600_000), ("min", 60_000), ("s", 1_000), ("ms", 1), ("", 1)];

/// As in PostgreSQL, the units are case-sensitive.
const MEMORY_UNITS: [&str; 5] = ["B", "kB", "MB", "GB", "TB"];

/// Looks up a built-in variable. A name with a dot is that of a custom variable, so it is reported
/// as undefined instead of as unsupported.
pub(super) fn find(name: &str) -> SqlResult<&'static Definition> {
    let has_name = |definition: &&Definition| definition.name.eq_ignore_ascii_case(name);
    if let Some(definition) = DEFINITIONS.iter().find(has_name) {
        return Ok(definition);
    }
    if name.contains('.') {
        let message = format!("unrecognized configuration parameter \"{name}\"");
        return Err(SqlError::new(SqlState::UndefinedObject, message));
    }
    let names = DEFINITIONS.iter().map(|definition| definition.name).chain(super::OPTION_NAMES);
    let message = format!("configuration parameter \"{name}\" is not supported");
    Err(SqlError::new(SqlState::FeatureNotSupported, message).with_suggestion(nearest(name, names)))
}

impl Definition {
    /// Validates `value` and returns it as SHOW would.
    pub(super) fn canonical_value(&self, value: &str) -> SqlResult<String> {
        let Self { name, default, domain } = self;
        let is_value = |spelling: &&&str| spelling.eq_ignore_ascii_case(value);
        let canonical = match domain {
            Domain::Text => Some(value.into()),
            Domain::Boolean => cast(&Value::text(value), Type::Boolean, Dialect::Postgres)
                .ok()
                .map(|truth| if truth == Value::Boolean(true) { "on" } else { "off" }.into()),
            Domain::Duration => parse_millis(value).map(format_millis),
            Domain::Quantity => is_number_or_size(value).then(|| value.into()),
            Domain::Threshold => (value == "-1" || is_number_or_size(value)).then(|| value.into()),
            Domain::OneOf(values) => values.iter().find(is_value).map(|allowed| (*allowed).into()),
            Domain::Fixed(spellings) => {
                spellings.iter().chain([default]).find(is_value).map(|_| (*default).into())
            }
            Domain::SearchPath => search_path(value),
            Domain::TimeZone => time_zone::canonical_utc(value)?.map(String::from),
            Domain::ReadOnly => None,
        };
        canonical.ok_or_else(|| match domain {
            Domain::Boolean | Domain::Duration | Domain::Quantity | Domain::Threshold => {
                let message = format!("invalid value for parameter \"{name}\": \"{value}\"");
                SqlError::new(SqlState::InvalidParameterValue, message)
            }
            _ => {
                let message = format!("setting {name} to \"{value}\" is not supported");
                SqlError::new(SqlState::FeatureNotSupported, message)
                    .hint(format!("keep the default, {default}"))
            }
        })
    }
}

/// Normalizes a list of schemas. Returns `None` unless it includes `public`.
fn search_path(value: &str) -> Option<String> {
    let schemas = value.split(',').map(|schema| schema.trim().trim_matches('"'));
    let schemas: Vec<&str> =
        schemas.map(|schema| if schema == "$user" { "\"$user\"" } else { schema }).collect();
    schemas.contains(&"public").then(|| schemas.join(", "))
}

/// A non-negative number and its unit, which may be empty.
struct Quantity<'v> {
    number: f64,
    unit: &'v str,
}

impl<'v> Quantity<'v> {
    fn parse(value: &'v str) -> Option<Self> {
        let (number, unit) = value.split_at(value.find(char::is_alphabetic).unwrap_or(value.len()));
        let number: f64 = number.trim().parse().ok()?;
        (number >= 0.0).then_some(Self { number, unit: unit.trim() })
    }
}

/// Whether `value` is a non-negative number, such as `1e5`, or an amount of memory, such as `4MB`.
fn is_number_or_size(value: &str) -> bool {
    let is_number =
        value.trim().parse().is_ok_and(|number: f64| (0.0..f64::INFINITY).contains(&number));
    is_number || Quantity::parse(value).is_some_and(|size| MEMORY_UNITS.contains(&size.unit))
}

/// Parses a duration such as `1.5s`. As in PostgreSQL, its milliseconds must fit into 31 bits.
pub(super) fn parse_millis(value: &str) -> Option<u64> {
    let Quantity { number, unit } = Quantity::parse(value)?;
    let (_, factor) = MILLIS_PER_UNIT.into_iter().find(|(name, _)| *name == unit)?;
    let millis = libm::rint(number * factor as f64);
    (millis <= f64::from(i32::MAX)).then_some(millis as u64)
}

/// Formats a duration in the largest unit that divides it.
fn format_millis(millis: u64) -> String {
    let unit = MILLIS_PER_UNIT
        .into_iter()
        .find(|(_, factor)| millis > 0 && millis.is_multiple_of(*factor));
    unit.map_or_else(|| "0".into(), |(unit, factor)| format!("{}{unit}", millis / factor))
}
