//! The memory that a loaded table really takes. This test has a binary of its own, because it
//! counts every allocation in the process.

use std::alloc::System;

use cap::Cap;
use shardlab_sql::{Cluster, Settings};

#[global_allocator]
static ALLOCATOR: Cap<System> = Cap::new(System, usize::MAX);

#[test]
fn a_row_with_its_primary_key_takes_little_more_than_its_data() {
    const ROWS: usize = 10_000;
    // As separate values, the row alone would take more than 300 bytes.
    const MAX_BYTES_PER_ROW: usize = 170;
    let mut cluster = Cluster::new(Settings::default());
    cluster
        .run(
            "create table order_line (warehouse int, district int, order_id int, number int,
                item int, supplier int, delivered timestamp, quantity int, amount numeric(6, 2),
                info text, primary key (warehouse, district, order_id, number))",
        )
        .unwrap();
    let before = ALLOCATOR.allocated();
    cluster
        .run(&format!(
            "insert into order_line select 1, 1, i / 10, i % 10, i, 1, timestamp '2024-01-01', 5,
                12.5, repeat('l', 20) || i from generate_series(1, {ROWS}) i"
        ))
        .unwrap();
    let bytes_per_row = (ALLOCATOR.allocated() - before) / ROWS;
    assert!(bytes_per_row <= MAX_BYTES_PER_ROW, "a row takes {bytes_per_row} bytes");
}
