//! A cost model for vertical partitioning, which stores groups of columns in separate pages.
//!
//! A database reads whole pages, so a query for a narrow column also pays for the wide ones stored
//! beside it. This module counts the pages that each group occupies and that a query reads. In the
//! following table, a scan of `name` no longer reads any avatars after the split:
//!
//! ```text
//! before   | id name bio avatar |                a page holds few rows
//! after    | id name | id bio | id avatar |      a page of the first group holds many
//! ```
//!
//! The unit of I/O is a page. A row spans pages only if it is larger than one, and then shares them
//! with no other row. Every group repeats the primary key and the row header.
//! A group is given as a list of column indices; the key, column 0, is included even if unlisted.
//!
//! Index pages, caching and compression are not modelled.

use alloc::vec::Vec;

/// A table of fixed-width rows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Table {
    /// Bytes of each column; the first is the key.
    pub column_bytes: Vec<u64>,
    pub rows: u64,
    pub page_bytes: u64,
    /// Overhead of each row.
    pub header_bytes: u64,
}

/// One kind of query in a table's workload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Query {
    /// Indices of the columns that the query reads.
    pub columns: Vec<usize>,
    pub access: AccessPattern,
    /// Share of all queries, in millionths.
    pub share_ppm: u32,
}

/// Which rows a query reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AccessPattern {
    /// Point lookup by key.
    PointLookup,
    /// A scan of every row.
    Scan,
}

/// The pages that store one group of columns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Extent {
    /// Rows that share a page; 0 if a row is larger than a page.
    pub rows_per_page: u64,
    pub pages_per_row: u64,
    pub pages: u64,
}

impl Table {
    /// The pages needed to store the columns in `group` for every row.
    #[must_use]
    pub fn extent(&self, group: &[usize]) -> Extent {
        let page_bytes = self.page_bytes.max(1);
        let key_bytes = self.column_bytes.first().copied().unwrap_or(0);
        let non_key_columns = group.iter().filter(|&&column| column > 0);
        let widths = non_key_columns.filter_map(|&column| self.column_bytes.get(column).copied());
        let overhead_bytes = self.header_bytes.saturating_add(key_bytes);
        let row_bytes = widths.fold(overhead_bytes, u64::saturating_add).max(1);
        let rows_per_page = page_bytes / row_bytes;
        if row_bytes > page_bytes {
            let pages_per_row = row_bytes.div_ceil(page_bytes);
            Extent { rows_per_page, pages_per_row, pages: self.rows.saturating_mul(pages_per_row) }
        } else {
            Extent { rows_per_page, pages_per_row: 1, pages: self.rows.div_ceil(rows_per_page) }
        }
    }

    /// The indexes of the groups that contain a queried column. A query for the key alone reads the
    /// first group.
    #[must_use]
    pub fn groups_needed(&self, groups: &[Vec<usize>], query: &Query) -> Vec<usize> {
        let is_queried = |column: &usize| *column > 0 && query.columns.contains(column);
        let needed: Vec<usize> =
            (0..groups.len()).filter(|&index| groups[index].iter().any(is_queried)).collect();
        if needed.is_empty() && !groups.is_empty() { alloc::vec![0] } else { needed }
    }

    /// The size of the pages that one execution of `query` reads.
    #[must_use]
    pub fn bytes_read(&self, groups: &[Vec<usize>], query: &Query) -> u64 {
        let pages = self.groups_needed(groups, query).into_iter().map(|group| {
            let extent = self.extent(&groups[group]);
            match query.access {
                // The `min` makes a lookup in an empty table read nothing.
                AccessPattern::PointLookup => extent.pages_per_row.min(extent.pages),
                AccessPattern::Scan => extent.pages,
            }
        });
        pages.fold(0, u64::saturating_add).saturating_mul(self.page_bytes)
    }

    /// The mean of `bytes_read` over a workload, weighted by each query's share.
    #[must_use]
    pub fn mean_bytes_read(&self, groups: &[Vec<usize>], mix: &[Query]) -> u64 {
        let shares: u128 = mix.iter().map(|query| u128::from(query.share_ppm)).sum();
        let bytes = mix.iter().map(|query| {
            u128::from(self.bytes_read(groups, query)).saturating_mul(u128::from(query.share_ppm))
        });
        let bytes = bytes.fold(0, u128::saturating_add);
        u64::try_from(bytes / shares.max(1)).unwrap_or(u64::MAX)
    }

    #[must_use]
    pub fn bytes_stored(&self, groups: &[Vec<usize>]) -> u64 {
        let pages = groups.iter().map(|group| self.extent(group).pages);
        pages.fold(0, u64::saturating_add).saturating_mul(self.page_bytes)
    }

    /// All columns in one group, as a table is before it is partitioned.
    #[must_use]
    pub fn unpartitioned(&self) -> Vec<Vec<usize>> {
        alloc::vec![(0..self.column_bytes.len()).collect()]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The columns are `id`, `name`, `bio` and `avatar`.
    fn users() -> Table {
        Table {
            column_bytes: alloc::vec![8, 40, 4_000, 30_000],
            rows: 1_000,
            page_bytes: 8_192,
            header_bytes: 24,
        }
    }

    fn query(columns: &[usize], access: AccessPattern, share_ppm: u32) -> Query {
        Query { columns: columns.to_vec(), access, share_ppm }
    }

    #[test]
    fn pages_are_counted_for_narrow_rows_and_wide_ones() {
        let table = users();
        // 24 + 8 + 40 bytes a row: 113 rows a page, 9 pages.
        assert_eq!(
            table.extent(&[0, 1]),
            Extent { rows_per_page: 113, pages_per_row: 1, pages: 9 }
        );
        // 34,072 bytes a row: five pages for each.
        assert_eq!(
            table.extent(&[0, 1, 2, 3]),
            Extent { rows_per_page: 0, pages_per_row: 5, pages: 5_000 }
        );
        assert_eq!(table.extent(&[2]).rows_per_page, 2);
    }

    #[test]
    fn query_reads_only_needed_groups() {
        let table = users();
        let groups = [alloc::vec![0, 1], alloc::vec![2, 3]];
        // Pages hold 8,192 bytes. The first group fills 9; a row with column 3 takes 5 by itself.
        let name_lookup = query(&[0, 1], AccessPattern::PointLookup, 900_000);
        assert_eq!(table.bytes_read(&table.unpartitioned(), &name_lookup), 5 * 8_192);
        assert_eq!(table.bytes_read(&groups, &name_lookup), 8_192);
        let both_groups = query(&[1, 3], AccessPattern::PointLookup, 100_000);
        assert_eq!(table.bytes_read(&groups, &both_groups), 8_192 + 5 * 8_192);
        let scan = query(&[1], AccessPattern::Scan, 0);
        assert_eq!(table.bytes_read(&table.unpartitioned(), &scan), 5_000 * 8_192);
        assert_eq!(table.bytes_read(&groups, &scan), 9 * 8_192);
        // A key-only query reads the first group.
        assert_eq!(table.groups_needed(&groups, &query(&[0], AccessPattern::PointLookup, 0)), [0]);
        let mix = [name_lookup, both_groups];
        assert_eq!(table.mean_bytes_read(&table.unpartitioned(), &mix), 5 * 8_192);
        // Of ten queries, nine read one page each and one reads six pages.
        assert_eq!(table.mean_bytes_read(&groups, &mix), (8_192 * 9 + 8_192 * 6) / 10);
        assert_eq!(table.bytes_stored(&groups), (9 + 5_000) * 8_192);
    }

    #[test]
    fn handles_extreme_sizes() {
        let mix = [query(&[7], AccessPattern::Scan, 1)];
        let empty = Table { column_bytes: Vec::new(), rows: 0, page_bytes: 0, header_bytes: 0 };
        assert_eq!(
            (empty.mean_bytes_read(&[], &mix), empty.bytes_stored(&empty.unpartitioned())),
            (0, 0)
        );
        assert_eq!(empty.mean_bytes_read(&empty.unpartitioned(), &[]), 0);
        let huge = Table {
            column_bytes: alloc::vec![u64::MAX; 3],
            rows: u64::MAX,
            page_bytes: u64::MAX,
            header_bytes: u64::MAX,
        };
        assert_eq!(huge.bytes_stored(&huge.unpartitioned()), u64::MAX);
        let tiny_pages = Table { page_bytes: 1, ..huge };
        assert_eq!(
            tiny_pages.mean_bytes_read(
                &tiny_pages.unpartitioned(),
                &[query(&[1], AccessPattern::Scan, u32::MAX)]
            ),
            u64::MAX
        );
    }
}
