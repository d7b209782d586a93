//! Estimates how long the online migration takes, from the tables' sizes and assumed rates.
//!
//! The rates are round figures for one process on a busy server with SSDs, not measurements. The
//! runbook prints them beside the amounts of work, so that the user can scale the result after
//! timing a step on a restored backup.
//!
//! For example, a sharded table of 1 TB on four shards takes about three and a half hours to copy.
//! Each shard scans all of it in 83 minutes, but needs 208 minutes to write and index its quarter.
//! If the report expects one shard to get half of the rows, the copy takes twice as long.

use crate::fragment;
use crate::plan::{Plan, PlannedTable};
use crate::types::base_name;
use alloc::{collections::BTreeSet, format, string::String, vec::Vec};
use shardlab_advisor_model::{Column, Kind, Table};
use shardlab_sql::parse::type_ddl::TypeAction;

const BACKFILL_ROWS_PER_SECOND: f64 = 20_000.0;
const SCAN_BYTES_PER_SECOND: f64 = 200e6;
const LOAD_BYTES_PER_SECOND: f64 = 20e6;
const CHECKSUM_BYTES_PER_SECOND: f64 = 50e6;
/// The size of a lookup entry with its index.
const LOOKUP_ENTRY_BYTES: f64 = 100.0;

/// The work of the steps that depend on the amount of data.
#[derive(Default)]
pub(super) struct Estimate {
    shards: f64,
    /// See `Plan::fullest_shard_share`.
    fullest_shard_share: Option<f64>,
    /// The rows that the backfill writes. A row counts once for each pass over its table.
    backfilled_rows: f64,
    sharded_bytes: f64,
    unsharded_bytes: f64,
    /// The size of one copy of the reference tables.
    reference_bytes: f64,
    lookup_bytes: f64,
    /// The number of tables that the estimate leaves out.
    pub tables_without_size: usize,
}

impl Estimate {
    pub(super) fn new(plan: &Plan, shards: usize) -> Self {
        let mut estimate = Self {
            shards: shards.max(1) as f64,
            fullest_shard_share: plan.fullest_shard_share,
            ..Self::default()
        };
        let domains = domains(&plan.prerequisites);
        for (table, source) in plan.tables.iter().zip(&plan.source.tables) {
            estimate.add(table, source, passes(table, source, &domains));
        }
        estimate
    }

    fn add(&mut self, table: &PlannedTable, source: &Table, passes: usize) {
        let Some(bytes) = source.estimated_bytes() else {
            self.tables_without_size += 1;
            return;
        };
        let rows =
            source.rows.map_or(bytes / source.estimated_row_bytes().max(1.0), |rows| rows as f64);
        self.backfilled_rows += rows * passes as f64;
        self.lookup_bytes += rows * table.lookups.len() as f64 * LOOKUP_ENTRY_BYTES;
        if table.is_sharded() {
            self.sharded_bytes += bytes;
        } else if table.is_reference() {
            self.reference_bytes += bytes;
        } else {
            self.unsharded_bytes += bytes;
        }
    }

    /// Without skew, shard 0 is the fullest, because it also has the unsharded tables. A lookup
    /// table has a key of its own, so a large tenant does not affect it.
    fn fullest_shard_bytes(&self) -> f64 {
        let without_skew = self.unsharded_bytes + self.sharded_bytes / self.shards;
        let divided_bytes = self.unsharded_bytes + self.sharded_bytes;
        let with_skew = self.fullest_shard_share.unwrap_or(0.0) * divided_bytes;
        without_skew.max(with_skew) + self.reference_bytes + self.lookup_bytes / self.shards
    }

    /// For each step: its name, its work, the assumed rate and the duration. The total comes last.
    pub(super) fn rows(&self) -> Vec<[String; 4]> {
        let (backfilled_rows, fullest_shard_bytes) =
            (self.backfilled_rows, self.fullest_shard_bytes());
        let total_bytes =
            self.sharded_bytes + self.unsharded_bytes + self.reference_bytes + self.lookup_bytes;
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
                format!("each shard scans {total}, and the fullest stores {stored}"),
                format!("{scan_rate}/s scanned, {load_rate}/s stored"),
                duration(copy),
            ],
            ["compare".into(), format!("{total} hashed"), checksum_rate + "/s", duration(compare)],
            ["all".into(), String::new(), String::new(), duration(backfill + copy + compare)],
        ])
    }
}

/// The number of passes in which the backfill writes each row of a table, or its lookup entry. This
/// mirrors `fill_source` in `migration-backfill.sql`.
fn passes(table: &PlannedTable, source: &Table, domains: &BTreeSet<String>) -> usize {
    // A row filter cannot hash a user-defined type, or a type that a repair has replaced.
    let needs_shard_number = |column: &Column| {
        let original = source.column(&column.name).unwrap_or(column);
        column.kind == Kind::Enum
            || domains.contains(&base_name(&column.sql_type))
            || original.sql_type != column.sql_type
    };
    let with_lookups = table.lookups.iter().map(|lookup| &lookup.table).chain([table]);
    let shard_numbers = with_lookups
        .filter(|filled| filled.columns_named(filled.shard_key()).any(needs_shard_number))
        .count();
    let keys = usize::from(table.design.backfill.is_some());
    let row_ids = usize::from(source.primary_key().is_empty());
    table.lookups.len() + keys + row_ids + shard_numbers
}

/// The base names of the domains that the schema creates.
fn domains(prerequisites: &[String]) -> BTreeSet<String> {
    let name = |statement: &String| match fragment::type_action(statement)? {
        TypeAction::CreateDomain(name, ..) => Some(base_name(&name.text)),
        _ => None,
    };
    prerequisites.iter().filter_map(name).collect()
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
