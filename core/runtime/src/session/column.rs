//! View models for vertical partitioning: bytes read and stored before and after splitting a table
//! into column groups.

use super::script::Script;
use crate::scenario::table::TableSpec;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_placement::column::AccessPattern;

/// A table's estimated costs. Pairs of byte counts are `(before, after)` the split.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct ColumnLayoutView {
    pub name: String,
    /// Name and width in bytes. The first column is the key, which every group stores.
    pub columns: Vec<(String, u64)>,
    /// Row count and page size in bytes.
    pub size: (u64, u64),
    /// The unsplit layout, followed by the groups after the split.
    pub groups: Vec<ColumnGroupView>,
    pub queries: Vec<QueryCostView>,
    /// Mean bytes read per query.
    pub read: (u64, u64),
    /// Total size of all pages in bytes.
    pub stored: (u64, u64),
}

#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct ColumnGroupView {
    /// Column names, excluding the key.
    pub columns: Vec<String>,
    /// Zero if a row spans several pages.
    pub rows_in_page: u64,
    pub pages_in_row: u64,
    pub pages: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct QueryCostView {
    pub columns: Vec<String>,
    /// Whether this is a full table scan.
    pub scan: bool,
    /// Share of the query mix, in millionths.
    pub share: u32,
    /// Bytes read before and after the split.
    pub read: (u64, u64),
    /// Indexes of the groups read after the split, not counting the unsplit layout.
    pub groups: Vec<u32>,
}

#[must_use]
pub fn tables(script: &Script) -> Vec<ColumnLayoutView> {
    script.scenario.tables.iter().map(layout_view).collect()
}

fn layout_view(spec: &TableSpec) -> ColumnLayoutView {
    let (before, after) = (spec.table.unpartitioned(), spec.effective_groups());
    let names = |columns: &[usize]| -> Vec<String> {
        columns.iter().filter_map(|at| spec.column_names.get(*at).cloned()).collect()
    };
    let group = |columns: &Vec<usize>| {
        let extent = spec.table.extent(columns);
        let others: Vec<usize> = columns.iter().copied().filter(|column| *column > 0).collect();
        ColumnGroupView {
            columns: names(&others),
            rows_in_page: extent.rows_per_page,
            pages_in_row: extent.pages_per_row,
            pages: extent.pages,
        }
    };
    let query = |query: &shardlab_placement::column::Query| QueryCostView {
        columns: names(&query.columns),
        scan: query.access == AccessPattern::Scan,
        share: query.share,
        read: (spec.table.bytes_read(&before, query), spec.table.bytes_read(&after, query)),
        groups: spec.table.groups_needed(&after, query).into_iter().map(|at| at as u32).collect(),
    };
    ColumnLayoutView {
        name: spec.name.clone(),
        columns: spec
            .column_names
            .iter()
            .cloned()
            .zip(spec.table.columns.iter().copied())
            .collect(),
        size: (spec.table.rows, spec.table.page_bytes),
        groups: before.iter().chain(&after).map(group).collect(),
        queries: spec.queries.iter().map(query).collect(),
        read: (
            spec.table.mean_bytes_read(&before, &spec.queries),
            spec.table.mean_bytes_read(&after, &spec.queries),
        ),
        stored: (spec.table.bytes_stored(&before), spec.table.bytes_stored(&after)),
    }
}
