//! Estimates how long the online migration takes, from the tables' sizes and assumed rates.
//!
//! The rates are round figures for one process on a busy server with SSDs, not measurements. The
//! runbook prints them beside the amounts of work, so that the user can scale the result after
//! timing a step on a restored backup.
//!
//! For example, a sharded table of 1 TB on four shards takes about three and a half hours to copy.
//! Each shard scans all of it in 83 minutes, but needs 208 minutes to write and index its quarter.

use crate::plan::{Plan, PlannedTable};
use alloc::{format, string::String, vec::Vec};
use shardlab_advisor_model::Table;

const BACKFILL_ROWS_PER_SECOND: f64 = 20_000.0;
const SCAN_BYTES_PER_SECOND: f64 = 200e6;
const LOAD_BYTES_PER_SECOND: f64 = 20e6;
const CHECKSUM_BYTES_PER_SECOND: f64 = 50e6;
/// The size of a lookup entry with its index.
const LOOKUP_ENTRY_BYTES: f64 = 100.0;

/// The work of the steps that depend on the amount of data.
#[derive(Default)]
pub(super) struct Estimate {
    /// The rows that the backfill writes. A row counts once for each pass over its table.
    backfilled_rows: f64,
    /// The size of all tables and lookup tables, with one copy of each reference table.
    total_bytes: f64,
    /// The bytes that shard 0 stores, which also has the unsharded tables, if there is no skew.
    fullest_shard_bytes: f64,
    /// The number of tables that the estimate leaves out.
    pub tables_without_size: usize,
}

impl Estimate {
    pub(super) fn new(plan: &Plan, shards: usize) -> Self {
        let mut estimate = Self::default();
        for (table, source) in plan.tables.iter().zip(&plan.source.tables) {
            estimate.add(table, source, shards.max(1) as f64);
        }
        estimate
    }

    fn add(&mut self, table: &PlannedTable, source: &Table, shards: f64) {
        let Some(bytes) = source.estimated_bytes() else {
            self.tables_without_size += 1;
            return;
        };
        let rows =
            source.rows.map_or(bytes / source.estimated_row_bytes().max(1.0), |rows| rows as f64);
        // A pass fills one lookup table, the shard key, or the row IDs that replace a primary key.
        let passes = table.lookups.len()
            + usize::from(table.design.backfill.is_some())
            + usize::from(source.primary_key().is_empty());
        let with_lookups = bytes + rows * table.lookups.len() as f64 * LOOKUP_ENTRY_BYTES;
        self.backfilled_rows += rows * passes as f64;
        self.total_bytes += with_lookups;
        self.fullest_shard_bytes += with_lookups / if table.is_sharded() { shards } else { 1.0 };
    }

    /// For each step: its name, its work, the assumed rate and the duration. The total comes last.
    pub(super) fn rows(&self) -> Vec<[String; 4]> {
        let Self { backfilled_rows, total_bytes, fullest_shard_bytes, .. } = *self;
        let backfill = backfilled_rows / BACKFILL_ROWS_PER_SECOND;
        // The shards copy in parallel. The source scans all rows for each of them, since the row
        // filter uses no index, so the slower of scanning and storing sets the duration.
        let copy =
            (total_bytes / SCAN_BYTES_PER_SECOND).max(fullest_shard_bytes / LOAD_BYTES_PER_SECOND);
        let compare = total_bytes / CHECKSUM_BYTES_PER_SECOND;
        let (total, stored) = (size(total_bytes), size(fullest_shard_bytes));
        let [scan_rate, load_rate, checksum_rate] =
            [SCAN_BYTES_PER_SECOND, LOAD_BYTES_PER_SECOND, CHECKSUM_BYTES_PER_SECOND].map(size);
        Vec::from([
            [
                "backfill".into(),
                format!("{backfilled_rows:.0} rows written"),
                format!("{BACKFILL_ROWS_PER_SECOND} rows/s"),
                duration(backfill),
            ],
            [
                "copy".into(),
                format!("each shard scans {total} and stores {stored} if the rows spread evenly"),
                format!("{scan_rate}/s scanned, {load_rate}/s stored"),
                duration(copy),
            ],
            ["compare".into(), format!("{total} hashed"), checksum_rate + "/s", duration(compare)],
            ["all".into(), String::new(), String::new(), duration(backfill + copy + compare)],
        ])
    }
}

fn size(bytes: f64) -> String {
    match bytes {
        ..1e9 => format!("{:.0} MB", bytes / 1e6),
        1e9..1e12 => format!("{:.1} GB", bytes / 1e9),
        _ => format!("{:.1} TB", bytes / 1e12),
    }
}

fn duration(seconds: f64) -> String {
    let (minutes, hours) = (seconds / 60.0, seconds / 3600.0);
    match minutes {
        ..2.0 => "a minute or two".into(),
        2.0..120.0 => format!("{minutes:.0} minutes"),
        _ if hours < 48.0 => format!("{hours:.1} hours"),
        _ => format!("{:.1} days", hours / 24.0),
    }
}
