//! Assesses each column as a shard key, from its definition, its statistics and the log.
//!
//! A column can route every query and still be a poor key. It may have few values or one hot value,
//! be updated, hold personal data, or send all current inserts to one shard. For example, hashing
//! an `order_date` spreads the days evenly, but all of today's orders land on the same shard.
//!
//! Evidence from the log, which `trace` collects, and from statistics is preferred. Where it is
//! missing, the column's type, default and English name serve as hints. This module only states the
//! findings; `search` puts a price on them.

mod trace;

use crate::access::{Analysis, names, unique_keys};
use crate::model::{Column, Input, Kind, Table};
use alloc::{string::String, vec, vec::Vec};
use trace::{ColumnTrace, Trend};

const MIN_RISING_CORRELATION: f64 = 0.9;
/// A rising value with this many rows keeps the inserts on one shard for a noticeable time.
const MIN_REPEATED_ROWS: f64 = 50.0;

const EMAIL: &[&str] = &["email", "emailaddress", "mail"];
const PERSONAL: &[&str] = &[
    "birthdate",
    "birthday",
    "cardnumber",
    "dob",
    "firstname",
    "fullname",
    "iban",
    "ip",
    "ipaddress",
    "lastname",
    "mobile",
    "msisdn",
    "nationalid",
    "ofbirth",
    "passport",
    "passportnumber",
    "phone",
    "phonenumber",
    "realname",
    "ssn",
    "surname",
    "taxid",
    "telephone",
    "username",
];
const CATEGORIES: &[&str] = &[
    "country",
    "countrycode",
    "currency",
    "gender",
    "kind",
    "language",
    "locale",
    "plan",
    "priority",
    "region",
    "role",
    "state",
    "status",
    "tier",
    "type",
];
const PERIODS: &[&str] = &["date", "day", "hour", "month", "period", "quarter", "week", "year"];
const INSTANTS: &[&str] = &["at", "created", "time", "timestamp", "ts"];

/// The properties of one column that matter if it becomes a shard key.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct KeyRisk {
    /// The number of distinct values, if statistics, a unique key or the type show it.
    pub distinct: Option<f64>,
    /// The share of the rows that have the most common value.
    pub largest_row_share: Option<f64>,
    /// The share of the logged transactions on the table that name the busiest value.
    pub largest_call_share: Option<f64>,
    /// The share of the rows in which the column is NULL; zero without statistics.
    pub null_share: f64,
    /// A statement of the workload changes the column.
    pub is_mutable: bool,
    pub is_personal: bool,
    pub is_email: bool,
    /// The name suggests few values, and there are no statistics.
    pub is_category: bool,
    /// New rows get rising values, as from a sequence or a clock.
    pub is_monotonic: bool,
    /// Monotonic, and consecutive inserts share a value, so that hashing does not spread them.
    pub repeats: bool,
}

/// Assesses every column. The result is indexed by table and column.
#[must_use]
pub fn assess(input: &Input, analysis: &Analysis) -> Vec<Vec<KeyRisk>> {
    let traces = trace::collect(input, analysis);
    let tables = input.schema.tables.iter().zip(&traces);
    tables
        .map(|(table, traces)| {
            let keys = unique_keys(table);
            let columns = table.columns.iter().zip(traces).enumerate();
            columns
                .map(|(position, (column, trace))| {
                    assess_column(table, column, keys.contains(&vec![position]), trace)
                })
                .collect()
        })
        .collect()
}

/// Whether the last word, or the last two together, are among `endings`.
fn ends_with(words: &[String], endings: &[&str]) -> bool {
    (words.len().saturating_sub(2)..words.len())
        .any(|start| endings.contains(&words[start..].concat().as_str()))
}

fn assess_column(
    table: &Table,
    column: &Column,
    is_unique: bool,
    trace: &ColumnTrace<'_>,
) -> KeyRisk {
    let (words, stats) = (names::words(&column.name), column.stats.as_ref());
    let rows = table.rows.filter(|it| *it > 0).map(|it| it as f64);
    let counted = stats
        .map(|it| it.distinct)
        .filter(|it| *it >= 1.0)
        .or(rows.filter(|_| is_unique && column.not_null));
    let distinct = counted.or(match column.kind {
        Kind::Boolean => Some(2.0),
        _ => (!column.enum_labels.is_empty()).then_some(column.enum_labels.len() as f64),
    });
    let is_email = column.kind != Kind::Boolean && ends_with(&words, EMAIL) || holds_emails(column);
    let is_personal = is_email || column.kind != Kind::Boolean && ends_with(&words, PERSONAL);
    let rows_per_value = rows.zip(counted).map(|(rows, distinct)| rows / distinct);
    let presumed =
        if is_personal { Trend::Unordered } else { presumed_trend(column, &words, rows_per_value) };
    let trend = trace.trend().unwrap_or(presumed);
    KeyRisk {
        distinct,
        largest_row_share: stats
            .and_then(|it| Some(it.common_values.first()?.1))
            .or(counted.map(|it| 1.0 / it)),
        largest_call_share: trace.largest_share(),
        null_share: stats.map_or(0.0, |it| it.null_share),
        is_mutable: trace.is_updated,
        is_personal,
        is_email,
        is_category: distinct.is_none() && !is_unique && ends_with(&words, CATEGORIES),
        is_monotonic: trend != Trend::Unordered,
        repeats: !is_unique
            && trend != Trend::Unordered
            && [trend, presumed].contains(&Trend::RisingInRuns),
    }
}

fn holds_emails(column: &Column) -> bool {
    let is_address = |value: &String| {
        let parts = value.split_once('@').filter(|_| !value.contains([' ', ':', '/']));
        parts.is_some_and(|(user, domain)| !user.is_empty() && domain.contains('.'))
    };
    column.stats.as_ref().is_some_and(|stats| {
        let mut values =
            stats.common_values.iter().map(|it| &it.0).chain(&stats.histogram).peekable();
        values.peek().is_some() && values.all(is_address)
    })
}

/// Guesses the trend of new values from a column's definition, name and statistics. Correlation
/// alone is no evidence, because rows that were loaded tenant by tenant are in tenant order.
fn presumed_trend(column: &Column, words: &[String], rows_per_value: Option<f64>) -> Trend {
    let correlation = column.stats.as_ref().and_then(|it| it.correlation);
    let is_ordered = correlation.map(|it| it >= MIN_RISING_CORRELATION);
    let default = column.default.as_deref().unwrap_or_default();
    let mut default_names =
        shardlab_sql::parse::scanner::scan(default).filter_map(|token| token.name());
    let rises_by_default = default_names.any(|name| {
        matches!(&*name, "now" | "current_date" | "nextval")
            || name.ends_with("_timestamp")
            || name.ends_with("v7")
    });
    let is_period = match column.kind {
        Kind::Date => true,
        Kind::Timestamp => ends_with(words, PERIODS) && !ends_with(words, &["date"]),
        Kind::Integer | Kind::Text => ends_with(words, PERIODS),
        _ => false,
    };
    let is_time = is_period
        || column.kind == Kind::Timestamp
        || ends_with(words, INSTANTS) && is_ordered == Some(true);
    if column.is_serial {
        Trend::Rising
    } else if !rises_by_default && (!is_time || is_ordered == Some(false)) {
        Trend::Unordered
    } else if is_period || rows_per_value.is_some_and(|it| it >= MIN_REPEATED_ROWS) {
        Trend::RisingInRuns
    } else {
        Trend::Rising
    }
}
