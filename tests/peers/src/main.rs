//! Native benchmarks against other implementations. Run with `cargo xtask bench`.
//!
//! Arguments select benchmarks by name; without any, all run. Each returns whether it passed.
//! `seek` measures jumping to a time in a run, `kernel` the simulator's event loop, `groups`
//! Multi-Raft, `shards` the sharded store, `check` the history checkers and `store` the storage
//! engines. `survey` selects only the bulk part of `placement`, and `records` only the sqllogictest
//! part of `sql`.

mod bulk_placement;
mod check;
mod duckdb;
mod generated;
mod groups;
mod isolation;
mod kernel;
mod measure;
mod nexosim;
mod placement;
mod porcupine;
mod raft;
mod seek;
mod shards;
mod sql;
mod sqllogictest;
mod store;
mod tpch;
mod txn;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() {
    let names: Vec<String> = std::env::args().skip(1).collect();
    const NODE_COUNT: u32 = 5;
    // Each of these arguments prints one number, the native baseline of a browser benchmark: events
    // per second of the bare simulator and of a full Raft scenario, and mean query time.
    for (name, measure_baseline) in [
        ("kernel-rate", (|| kernel::event_rate(NODE_COUNT)) as fn() -> f64),
        ("session-rate", raft::session_rate),
        ("sql-time", sql::mean_query_ms),
    ] {
        if names.iter().any(|selected| selected == name) {
            println!("{}", measure_baseline());
            return;
        }
    }
    let selected = |name: &str| names.is_empty() || names.iter().any(|requested| requested == name);
    let mut passed = true;
    // Must run first: reuse of freed memory would hide RSS growth.
    if selected("seek") {
        passed &= seek::seek();
    }
    if selected("kernel") {
        passed &= kernel::kernel();
    }
    if selected("placement") {
        passed &= placement::bench_placement();
        passed &= bulk_placement::bulk_placement();
    }
    if names.iter().any(|name| name == "survey") {
        passed &= bulk_placement::bulk_placement();
    }
    if selected("raft") {
        passed &= raft::raft();
    }
    if selected("groups") {
        passed &= groups::run_benchmark();
    }
    if selected("shards") {
        passed &= shards::shards();
    }
    if selected("check") {
        passed &= check::check();
        passed &= isolation::isolation();
    }
    if selected("store") {
        passed &= store::compare_storage_engines();
    }
    if selected("txn") {
        passed &= txn::txn();
    }
    if selected("sql") {
        passed &= sql::sql() & tpch::tpch() & sqllogictest::sqllogictest();
    }
    if names.iter().any(|name| name == "records") {
        passed &= sqllogictest::sqllogictest();
    }
    std::process::exit(i32::from(!passed));
}
