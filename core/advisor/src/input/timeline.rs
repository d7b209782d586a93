//! Orders the sampled transactions by their timestamps, and not by their places in the files.
//!
//! Later stages draw smaller samples and look for rising values, so their results depend on the
//! order of the transactions. That order must follow from the transactions themselves. They are
//! sorted by the time at which they began, and then by the hash of their content.
//!
//! A log may have no timestamps, or only coarse ones. The hash would then shuffle most of it, and a
//! replay might delete a row before inserting it. Such a log keeps the order of its file among
//! equal times, but that order is marked as unknown, and the report does not use it.

use super::formats::DATE_BYTES;
use super::recorder::Transaction;
use super::statistics::parse_as;
use crate::model::Call;
use alloc::{collections::BTreeSet, format, vec::Vec};
use shardlab_sql::Value;

/// The order is known if on average at most this many transactions share a timestamp. `risks`
/// tolerates that much disorder, since concurrent sessions cause it too.
const MAX_TRANSACTIONS_PER_TIME: usize = 4;

/// The sampled transactions in order of time. `Workload` explains the fields.
pub(super) struct Timeline {
    pub(super) sample: Vec<Vec<Call>>,
    pub(super) has_unknown_order: bool,
}

impl Timeline {
    pub(super) fn new(mut transactions: Vec<Transaction>) -> Self {
        let times = transactions.iter().map(|transaction| parse_microseconds(&transaction.time));
        let distinct_times = times.flatten().collect::<BTreeSet<i64>>().len();
        let has_unknown_order = transactions.len() > MAX_TRANSACTIONS_PER_TIME * distinct_times;
        // The sort is stable, so without the hash it keeps the order of the file.
        transactions.sort_by_cached_key(|transaction| {
            let hash = (!has_unknown_order).then_some(transaction.content_hash);
            (parse_microseconds(&transaction.time), hash)
        });
        let sample = transactions.into_iter().map(|transaction| transaction.calls).collect();
        Self { sample, has_unknown_order }
    }
}

/// Converts the ISO 8601 timestamp at the start of `time` to seconds, ignoring its time zone.
pub(super) fn parse_seconds(time: &str) -> Option<f64> {
    parse_microseconds(time).map(|microseconds| microseconds as f64 / 1e6)
}

fn parse_microseconds(time: &str) -> Option<i64> {
    let date = time.get(..DATE_BYTES)?;
    let after_separator = time.get(DATE_BYTES + 1..)?;
    let ends_clock = |symbol: char| !symbol.is_ascii_digit() && symbol != ':' && symbol != '.';
    let clock = after_separator.split(ends_clock).next()?;
    match parse_as(&format!("{date} {clock}"), "timestamp")? {
        Value::Timestamp(micros) => Some(micros),
        _ => None,
    }
}
