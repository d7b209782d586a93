//! Native benchmarks against other implementations. Run with `cargo xtask bench`.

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
mod records;
mod seek;
mod shards;
mod sql;
mod store;
mod survey;
mod tpch;
mod txn;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() {
    let names: Vec<String> = std::env::args().skip(1).collect();
    // Native baselines for the browser benchmarks.
    for (name, rate) in [
        ("kernel-rate", (|| kernel::rate_of(5)) as fn() -> f64),
        ("session-rate", raft::session_rate),
        ("sql-time", sql::time),
    ] {
        if names.iter().any(|it| it == name) {
            println!("{}", rate());
            return;
        }
    }
    let selected = |name: &str| names.is_empty() || names.iter().any(|it| it == name);
    let mut passed = true;
    // Must run first: reuse of freed memory would hide RSS growth.
    if selected("seek") {
        passed &= seek::seek();
    }
    if selected("kernel") {
        passed &= kernel::kernel();
    }
    if selected("placement") {
        passed &= placement::placement();
        passed &= survey::survey();
    }
    if names.iter().any(|name| name == "survey") {
        passed &= survey::survey();
    }
    if selected("raft") {
        passed &= raft::raft();
    }
    if selected("groups") {
        passed &= groups::groups();
    }
    if selected("shards") {
        passed &= shards::shards();
    }
    if selected("check") {
        passed &= check::check();
        passed &= isolation::isolation();
    }
    if selected("store") {
        passed &= store::store();
    }
    if selected("txn") {
        passed &= txn::txn();
    }
    if selected("sql") {
        passed &= sql::sql() & tpch::tpch() & records::records();
    }
    if names.iter().any(|name| name == "records") {
        passed &= records::records();
    }
    std::process::exit(i32::from(!passed));
}
