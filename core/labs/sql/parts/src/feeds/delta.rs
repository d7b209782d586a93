//! Decodes fetched changes, and reduces a batch of them to its net effect.
//!
//! A batch may change one row many times, but only its first and last versions matter. Each change
//! counts -1 for the row's old *image* (its values as text) and +1 for the new one. Images with a
//! negative total are deleted, and those with a positive total are inserted.
//!
//! For example, if a post's likes go from 5 to 6 and then to 7, the version with 6 cancels out. The
//! batch deletes the version with 5 and inserts the one with 7.
//!
//! A `Delta` holds these rows as typed SQL literals, for a consumer or a standby to put into its
//! statements. It also has them as `CountedRow`s, by whose `Checksum` the observers compare
//! batches with tables.
//!
//! The parent module defines *source* and *batch*.

use super::columns::Column;
use super::invalid;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::hash::StableHasher;
use shardlab_sql::shard::Change;
use shardlab_sql::txn::Timestamp;
use shardlab_sql::value::Row;
use shardlab_sql::{Dialect, SqlError, SqlResult, Value, csv};

/// Formats a row as its image, which is a CSV record including the newline.
pub(super) fn image(values: &[Value]) -> String {
    csv::format_record(values, Dialect::Postgres)
}

/// Renders `values (1, 2), (3, 4)`.
pub(super) fn values_clause(rows: &[Vec<String>]) -> String {
    let tuples: Vec<String> = rows.iter().map(|row| row.join(", ")).collect();
    format!("values ({})", tuples.join("), ("))
}

/// One row change from FETCH CHANGES, with the row's images before and after it. An insert has no
/// `before`, and a delete has no `after`.
#[derive(Clone, Debug)]
pub(super) struct FetchedChange {
    pub(super) timestamp: Timestamp,
    /// The version of the source table, which determines the columns of the images.
    pub(super) version: u32,
    pub(super) before: Option<String>,
    pub(super) after: Option<String>,
}

impl FetchedChange {
    /// Decodes a row of FETCH CHANGES. The catalog supplies the columns of its version.
    pub(super) fn from_row(row: &[Value]) -> SqlResult<Self> {
        let [Value::Text(timestamp), _, _, before, after, Value::Text(version), _] = row else {
            return Err(malformed_change());
        };
        Ok(Self {
            timestamp: Timestamp::parse(timestamp).ok_or_else(malformed_change)?,
            version: version.parse().ok().ok_or_else(malformed_change)?,
            before: fetched_image(before)?,
            after: fetched_image(after)?,
        })
    }
}

/// The feed shows a row as a CSV record in parentheses, and the absence of a row as NULL.
fn fetched_image(value: &Value) -> SqlResult<Option<String>> {
    match value {
        Value::Null => Ok(None),
        Value::Text(text) => {
            let record = text.strip_circumfix('(', ')');
            Ok(Some(format!("{}\n", record.ok_or_else(malformed_change)?)))
        }
        _ => Err(malformed_change()),
    }
}

fn malformed_change() -> SqlError {
    invalid("a fetched change is malformed")
}

/// The rows that a batch removes and adds, as SQL literals.
#[derive(Debug, Default)]
pub(super) struct Delta {
    pub(super) deleted: Vec<Vec<String>>,
    pub(super) inserted: Vec<Vec<String>>,
    pub(super) counted: Vec<CountedRow>,
}

/// A row that is added `count` times, or removed if that is negative. Unlike a checksum, it can
/// still be converted when its table gains or loses a column.
#[derive(Clone, Debug)]
pub(super) struct CountedRow {
    /// The values, followed by a row ID as on a shard.
    pub(super) row: Row,
    pub(super) table_version: u32,
    pub(super) count: i64,
}

impl CountedRow {
    /// The removal of the row's old version, and the addition of its new one.
    pub(super) fn of_change(change: &Change) -> impl Iterator<Item = Self> {
        let table_version = change.table_version;
        let counted = |row: &Row, count| Self { row: Row::clone(row), table_version, count };
        let removed = change.before.as_ref().map(|row| counted(row, -1));
        removed.into_iter().chain(change.after.row().map(|row| counted(row, 1)))
    }
}

impl Delta {
    /// Reduces `changes`, which all have the same version.
    pub(super) fn new(changes: &[FetchedChange], columns: &[Column]) -> SqlResult<Self> {
        let table_version = changes.first().map_or(0, |change| change.version);
        let mut counts = BTreeMap::<&str, i64>::new();
        for change in changes {
            if let Some(before) = change.before.as_deref() {
                *counts.entry(before).or_default() -= 1;
            }
            if let Some(after) = change.after.as_deref() {
                *counts.entry(after).or_default() += 1;
            }
        }
        counts.retain(|_, count| *count != 0);
        let mut delta = Self::default();
        for (image, count) in counts {
            let rows = if count < 0 { &mut delta.deleted } else { &mut delta.inserted };
            // A table without a primary key can hold the same row several times.
            let copies = count.unsigned_abs() as usize;
            let fields = decode(image)?;
            rows.extend(core::iter::repeat_n(literals(&fields, columns)?, copies));
            let row = fields.into_iter().chain([Value::Null]).collect();
            delta.counted.push(CountedRow { row, table_version, count });
        }
        Ok(delta)
    }
}

/// Splits an image into its fields, each of which is text or NULL.
fn decode(image: &str) -> SqlResult<Vec<Value>> {
    // `csv::read` would skip a leading U+FEFF as a byte order mark, but here it is data. An empty
    // pair of quotes in front of it adds nothing to the field, and keeps it from being first.
    let guard = if image.starts_with('\u{feff}') { "\"\"" } else { "" };
    let mut fields = Vec::new();
    csv::read(&format!("{guard}{image}"), &mut |record| {
        fields.extend_from_slice(record);
        Ok(())
    })?;
    Ok(fields)
}

/// Converts the fields of an image to one SQL literal per column.
fn literals(fields: &[Value], columns: &[Column]) -> SqlResult<Vec<String>> {
    let literals: Option<_> = columns.iter().map(|column| column.literal_in(fields)).collect();
    literals.ok_or_else(|| invalid("a change does not match the columns of its table"))
}

/// The number of rows in a multiset, and the sum of their hashes modulo 2^64.
///
/// A sum ignores the order of its terms, and a term can be taken out again. An insert adds its
/// row, a delete subtracts it, and an update does both. The checksum of a table therefore equals
/// the sum of the checksums of all its changes, however those are grouped into batches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Checksum {
    /// The net number of rows, which is negative for a change that removes more than it adds.
    pub(super) rows: i64,
    hash: u64,
}

impl Checksum {
    /// Trailing NULLs are ignored, so that adding a nullable column changes no checksum.
    fn of_image(image: &str) -> Self {
        Self { rows: 1, hash: StableHasher::of(image.trim_end_matches([',', '\r', '\n'])) }
    }

    /// The checksum of a row as a shard stores it. Its last value is the row ID, which is left out
    /// because the feed's images lack it.
    pub(super) fn of_stored_row(row: &[Value]) -> Self {
        Self::of_image(&image(&row[..row.len().saturating_sub(1)]))
    }

    pub(super) fn add(&mut self, other: Self) {
        self.add_times(other, 1);
    }

    pub(super) fn subtract(&mut self, other: Self) {
        self.add_times(other, -1);
    }

    /// Adds `other` the given number of times. A negative number subtracts it.
    pub(super) fn add_times(&mut self, other: Self, times: i64) {
        self.rows += other.rows * times;
        // In wrapping arithmetic, a negative factor acts like its two's complement.
        self.hash = self.hash.wrapping_add(other.hash.wrapping_mul(times.cast_unsigned()));
    }
}
