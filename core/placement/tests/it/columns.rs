//! Property tests of vertical partitioning.
//!
//! A group is a list of the indexes of columns that are stored together. A query's `share_ppm` is its
//! fraction of the workload, in millionths.

use proptest::prelude::*;
use shardlab_placement::column::{AccessPattern, Query, Table};
use shardlab_test_scale as scale;

fn table() -> impl Strategy<Value = Table> {
    let bytes = prop_oneof![0..100_u64, 1_000..100_000_u64, Just(u64::MAX)];
    (prop::collection::vec(bytes, 0..12), 0..1_000_000_u64, 0..70_000_u64, 0..100_u64).prop_map(
        |(column_bytes, rows, page, header)| Table {
            column_bytes,
            rows,
            page_bytes: page,
            header_bytes: header,
        },
    )
}

proptest! {
    // 128 cases in a quick test run, 1,000 in a full one.
    #![proptest_config(ProptestConfig::with_cases(scale::count(128, 1_000) as u32))]

    #[test]
    fn grouping_the_queried_columns_never_increases_bytes_read(
        table in table(), chosen in prop::collection::btree_set(0..14_usize, 0..6), scan in any::<bool>(),
    ) {
        let chosen: Vec<usize> = chosen.into_iter().collect();
        let access = if scan { AccessPattern::Scan } else { AccessPattern::PointLookup };
        let query = Query { columns: chosen.clone(), access, share_ppm: 1_000_000 };
        let rest = (0..table.column_bytes.len()).filter(|column| !chosen.contains(column)).collect();
        let groups = vec![chosen, rest];
        let (before, after) = (table.bytes_read(&table.unpartitioned(), &query), table.bytes_read(&groups, &query));
        prop_assert!(after <= before || table.column_bytes.is_empty(), "partitioned: {after} bytes, unpartitioned: {before} bytes");
        prop_assert_eq!(table.mean_bytes_read(&groups, &[query]), after);
    }

    #[test]
    fn scan_of_all_columns_reads_each_needed_group_in_full(table in table(), split in 0..12_usize) {
        let all: Vec<usize> = (0..table.column_bytes.len()).collect();
        let (left, right) = all.split_at(split.min(all.len()));
        let groups = vec![left.to_vec(), right.to_vec()];
        let query = Query { columns: all.clone(), access: AccessPattern::Scan, share_ppm: 1 };
        let needed: Vec<usize> = table.groups_needed(&groups, &query);
        let group_bytes = needed.iter().map(|group| table.bytes_stored(&groups[*group..=*group]));
        prop_assert_eq!(table.bytes_read(&groups, &query), group_bytes.fold(0, u64::saturating_add));
    }
}
