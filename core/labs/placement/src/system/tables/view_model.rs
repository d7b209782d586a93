//! View models for vertical partitioning: bytes read and stored before and after splitting a table
//! into column groups.

use super::{TableSpec, Tables};
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_placement::column::{AccessPattern, Query};
use shardlab_runtime::scenario::Scenario;

/// A byte count before and after a table is split into column groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
pub struct BeforeAndAfter {
    pub before: u64,
    pub after: u64,
}

/// One column of a table.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct ColumnView {
    pub name: String,
    pub width_bytes: u64,
}

/// A table's estimated costs.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct ColumnLayoutView {
    pub name: String,
    /// The first column is the key, which every group stores.
    pub columns: Vec<ColumnView>,
    pub rows: u64,
    pub page_bytes: u64,
    /// The unsplit layout, followed by the groups after the split.
    pub groups: Vec<ColumnGroupView>,
    pub queries: Vec<QueryCostView>,
    /// Mean bytes read per query.
    pub bytes_read: BeforeAndAfter,
    /// Total size of all pages in bytes.
    pub bytes_stored: BeforeAndAfter,
}

/// A group of columns that are stored together, and the pages that it occupies.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct ColumnGroupView {
    /// Column names, excluding the key.
    pub columns: Vec<String>,
    /// Zero if a row spans several pages.
    pub rows_per_page: u64,
    pub pages_per_row: u64,
    pub pages: u64,
}

/// One query of a table's workload, and how much it reads.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct QueryCostView {
    pub columns: Vec<String>,
    /// Whether this is a full table scan.
    pub is_full_scan: bool,
    /// Share of the query mix, in millionths.
    pub share: u32,
    /// Bytes read before and after the split.
    pub bytes_read: BeforeAndAfter,
    /// The groups read after the split, as indexes into `ColumnLayoutView::groups[1..]`.
    pub groups: Vec<u32>,
}

/// The estimated costs of each table that the scenario declares.
#[must_use]
pub fn column_layouts(scenario: &Scenario) -> Vec<ColumnLayoutView> {
    let Some(tables) = scenario.declared::<Tables>() else { return Vec::new() };
    tables.specs.iter().map(layout_view).collect()
}

fn layout_view(spec: &TableSpec) -> ColumnLayoutView {
    // After the split, columns that the scenario assigns to no group form one more group.
    let (before, after) = (spec.table.unpartitioned(), spec.groups_with_remainder());
    let names = |columns: &[usize]| -> Vec<String> {
        columns.iter().filter_map(|index| spec.column_names.get(*index).cloned()).collect()
    };
    let group_view = |columns: &Vec<usize>| {
        let page_usage = spec.table.extent(columns);
        let non_key_columns: Vec<usize> =
            columns.iter().copied().filter(|column| *column > 0).collect();
        ColumnGroupView {
            columns: names(&non_key_columns),
            rows_per_page: page_usage.rows_per_page,
            pages_per_row: page_usage.pages_per_row,
            pages: page_usage.pages,
        }
    };
    let query_view = |query: &Query| {
        let groups_read = spec.table.groups_needed(&after, query);
        QueryCostView {
            columns: names(&query.columns),
            is_full_scan: query.access == AccessPattern::Scan,
            share: query.share_ppm,
            bytes_read: BeforeAndAfter {
                before: spec.table.bytes_read(&before, query),
                after: spec.table.bytes_read(&after, query),
            },
            groups: groups_read.into_iter().map(|index| index as u32).collect(),
        }
    };
    let columns = spec.column_names.iter().cloned().zip(spec.table.column_bytes.iter().copied());
    ColumnLayoutView {
        name: spec.name.clone(),
        columns: columns.map(|(name, width_bytes)| ColumnView { name, width_bytes }).collect(),
        rows: spec.table.rows,
        page_bytes: spec.table.page_bytes,
        groups: before.iter().chain(&after).map(group_view).collect(),
        queries: spec.queries.iter().map(query_view).collect(),
        bytes_read: BeforeAndAfter {
            before: spec.mean_bytes_read_before(),
            after: spec.mean_bytes_read_after(),
        },
        bytes_stored: BeforeAndAfter {
            before: spec.bytes_stored_before(),
            after: spec.bytes_stored_after(),
        },
    }
}
