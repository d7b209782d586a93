//! Assesses each column as a shard key, from its definition, its statistics and the log.
//!
//! A column can route every query and still be a poor key. It may have few values or one hot value,
//! be updated, hold personal data, or send all current inserts to one shard. For example, hashing
//! an `order_date` spreads the days evenly, but all of today's orders land on the same shard.
//!
//! Evidence from the log, which `trace` collects, and from statistics is preferred. Where it is
//! missing, the column's type, default and English name serve as hints. This module only states the
//! findings; `search` puts a price on them.
//!
//! A recording is no evidence of a hot value, because it may show tests. If those use two gyms as
//! fixtures, each has half of the calls, although production may have 5,000 gyms of equal size. The
//! share that a recording shows is therefore kept apart, and only leads to a question.

#[cfg(test)]
mod tests;
mod trace;
mod updates;

use crate::access::{Analysis, names, unique_keys};
use crate::model::{Column, Input, Kind, Table, Workload};
use alloc::{string::String, vec, vec::Vec};
use trace::{ColumnTrace, Trend};
pub(crate) use updates::assigns_whole_row;

/// A column whose values correlate this much with the order of the rows was filled in rising order.
const MIN_RISING_CORRELATION: f64 = 0.9;
/// A rising value with this many rows keeps the inserts on one shard for a noticeable time.
const MIN_REPEATED_ROWS: f64 = 50.0;

// The following lists hold the endings of column names, with their words run together.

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
/// Attributes that usually have few values.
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
/// Spans of time, which many consecutive rows share.
const PERIODS: &[&str] = &["date", "day", "hour", "month", "period", "quarter", "week", "year"];
/// Points in time, as in `created_at`.
const INSTANTS: &[&str] = &["at", "created", "time", "timestamp", "ts"];

/// The properties of one column that matter if it becomes a shard key.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct KeyRisk {
    /// The number of distinct values, if statistics, a unique key or the type show it.
    pub distinct: Option<f64>,
    /// The share of the rows that have the most common value.
    pub largest_row_share: Option<f64>,
    /// The share of the transactions on the table that name the busiest value in a server's log.
    pub largest_call_share: Option<f64>,
    /// The same share in a recording, where the value may be a test fixture.
    pub largest_recorded_share: Option<f64>,
    /// The share of the rows in which the column is NULL; zero without statistics.
    pub null_share: f64,
    /// Whether a statement of the workload changes the column.
    pub is_mutable: bool,
    /// Whether the column is assigned only along with the rest of its row, which leaves it open
    /// whether the value ever changes.
    pub is_written_back: bool,
    /// Whether the column seems to hold personal data, which includes e-mail addresses.
    pub is_personal: bool,
    pub is_email: bool,
    /// Whether the name suggests few values, while their number is unknown.
    pub is_category: bool,
    /// Whether new rows get rising values, as from a sequence or a clock.
    pub is_monotonic: bool,
    /// Whether the column is monotonic and consecutive inserts share a value, so that hashing does
    /// not spread them.
    pub repeats: bool,
}

/// Assesses every column. The result is indexed by table and column.
#[must_use]
pub fn assess(input: &Input, analysis: &Analysis) -> Vec<Vec<KeyRisk>> {
    let traces = trace::collect(input, analysis);
    let tables = input.schema.tables.iter().zip(&traces);
    tables.map(|(table, traces)| assess_table(table, traces, &input.workload)).collect()
}

/// `traces` has the log's evidence on each of the table's columns.
fn assess_table(table: &Table, traces: &[ColumnTrace<'_>], workload: &Workload) -> Vec<KeyRisk> {
    let keys = unique_keys(table);
    let mut risks = Vec::new();
    for (position, (column, trace)) in table.columns.iter().zip(traces).enumerate() {
        let facts = ColumnFacts {
            column,
            words: names::words(&column.name),
            is_unique: keys.contains(&vec![position]),
            rows: table.rows.filter(|&rows| rows > 0).map(|rows| rows as f64),
        };
        risks.push(facts.assess(trace, workload));
    }
    risks
}

/// The schema's and the statistics' evidence on one column.
struct ColumnFacts<'a> {
    column: &'a Column,
    /// The words of the column's name.
    words: Vec<String>,
    /// Whether the column is a unique key by itself.
    is_unique: bool,
    /// The number of rows in the table; `None` if it is unknown or zero.
    rows: Option<f64>,
}

impl ColumnFacts<'_> {
    fn assess(&self, trace: &ColumnTrace<'_>, workload: &Workload) -> KeyRisk {
        let distinct = self.counted_values().or(self.possible_values());
        // A Boolean such as `has_phone` holds no personal data, whatever its name.
        let can_be_personal = self.column.kind != Kind::Boolean;
        let is_email = (can_be_personal && self.is_named(EMAIL)) || self.holds_emails();
        let is_personal = is_email || (can_be_personal && self.is_named(PERSONAL));

        // A personal date, such as a birthday, does not rise with the time of the insert.
        let presumed = if is_personal { Trend::Unordered } else { self.presumed_trend() };
        let trend = trace.trend().unwrap_or(presumed);
        let is_monotonic = trend != Trend::Unordered;
        // Tests that each create a tenant and fill it make its key rise in runs, unlike production.
        let has_logged_runs = trend == Trend::RisingInRuns && !workload.has_recorded_sample;
        // The log is only a sample, so it can miss runs that the definition suggests.
        let has_runs = has_logged_runs || presumed == Trend::RisingInRuns;
        let sampled_share = trace.largest_share();
        KeyRisk {
            distinct,
            largest_row_share: self.largest_row_share(),
            largest_call_share: sampled_share.filter(|_| !workload.has_recorded_sample),
            largest_recorded_share: sampled_share.filter(|_| workload.has_recorded_sample),
            null_share: self.column.stats.as_ref().map_or(0.0, |stats| stats.null_share),
            is_mutable: trace.is_updated,
            is_written_back: trace.is_written_back && !trace.is_updated,
            is_personal,
            is_email,
            is_category: distinct.is_none() && !self.is_unique && self.is_named(CATEGORIES),
            is_monotonic,
            repeats: is_monotonic && has_runs && !self.is_unique,
        }
    }

    /// Whether the name's last word, or its last two together, are among `endings`.
    fn is_named(&self, endings: &[&str]) -> bool {
        let words = &self.words;
        (words.len().saturating_sub(2)..words.len())
            .any(|start| endings.contains(&words[start..].concat().as_str()))
    }

    /// The number of distinct values in the table, from statistics or from a unique key.
    fn counted_values(&self) -> Option<f64> {
        match &self.column.stats {
            Some(stats) if stats.distinct >= 1.0 => Some(stats.distinct),
            _ if self.is_unique && self.column.not_null => self.rows,
            _ => None,
        }
    }

    /// The number of values that the type allows, if it is a Boolean or an enum.
    fn possible_values(&self) -> Option<f64> {
        if self.column.kind == Kind::Boolean {
            return Some(2.0);
        }
        let labels = self.column.enum_labels.len();
        (labels > 0).then_some(labels as f64)
    }

    /// The share of the most common value. If no value stands out, all are taken to be equal.
    fn largest_row_share(&self) -> Option<f64> {
        match self.column.stats.as_ref().and_then(|stats| stats.common_values.first()) {
            Some(common) => Some(common.share),
            None => self.counted_values().map(|values| 1.0 / values),
        }
    }

    /// Whether the statistics show values, and all of them look like e-mail addresses.
    fn holds_emails(&self) -> bool {
        let Some(stats) = &self.column.stats else { return false };
        let common = stats.common_values.iter().map(|common| &common.text);
        let mut values = common.chain(&stats.histogram).map(String::as_str).peekable();
        values.peek().is_some() && values.all(is_email_address)
    }

    /// Guesses the trend of new values from the column's definition, name and statistics.
    fn presumed_trend(&self) -> Trend {
        if self.column.is_serial {
            return Trend::Rising;
        }
        if !self.has_rising_default() && !self.records_insert_time() {
            return Trend::Unordered;
        }
        let rows_per_value =
            self.rows.zip(self.counted_values()).map(|(rows, values)| rows / values);
        if self.is_period() || rows_per_value.is_some_and(|rows| rows >= MIN_REPEATED_ROWS) {
            Trend::RisingInRuns
        } else {
            Trend::Rising
        }
    }

    /// Whether the default comes from a clock, a sequence or a time-ordered UUID (version 7).
    fn has_rising_default(&self) -> bool {
        let default = self.column.default.as_deref().unwrap_or_default();
        let mut names =
            shardlab_sql::parse::scanner::scan(default).filter_map(|token| token.name());
        names.any(|name| {
            matches!(&*name, "now" | "current_date" | "nextval")
                || name.ends_with("_timestamp")
                || name.ends_with("v7")
        })
    }

    /// Whether the column seems to hold the time at which its row was inserted.
    ///
    /// A column of times is believed unless the statistics show its rows to be out of order. A
    /// column that is merely named like one, such as an integer `created_at`, needs them to confirm
    /// it. The order alone is no evidence, because rows that were loaded tenant by tenant are in
    /// tenant order.
    fn records_insert_time(&self) -> bool {
        let holds_times = self.is_period() || self.column.kind == Kind::Timestamp;
        match self.column.stats.as_ref().and_then(|stats| stats.correlation) {
            Some(correlation) => {
                correlation >= MIN_RISING_CORRELATION && (holds_times || self.is_named(INSTANTS))
            }
            None => holds_times,
        }
    }

    /// Whether the column holds a span of time, such as a day or a month.
    fn is_period(&self) -> bool {
        match self.column.kind {
            Kind::Date => true,
            // A timestamp named like `order_date` usually includes the time of day.
            Kind::Timestamp => self.is_named(PERIODS) && !self.is_named(&["date"]),
            Kind::Integer | Kind::Text => self.is_named(PERIODS),
            _ => false,
        }
    }
}

/// Whether a value looks like `user@example.com`, and not like a URL or a sentence with an `@`.
fn is_email_address(value: &str) -> bool {
    let Some((user, domain)) = value.split_once('@') else { return false };
    !user.is_empty() && domain.contains('.') && !value.contains([' ', ':', '/'])
}
