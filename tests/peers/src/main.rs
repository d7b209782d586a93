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
    let wanted = |name: &str| names.is_empty() || names.iter().any(|it| it == name);
    let mut held = true;
    // Must run first: reuse of freed memory would hide RSS growth.
    if wanted("seek") {
        held &= seek::seek();
    }
    if wanted("kernel") {
        held &= kernel::kernel();
    }
    if wanted("placement") {
        held &= placement::placement();
        held &= survey::survey();
    }
    if names.iter().any(|name| name == "survey") {
        held &= survey::survey();
    }
    if wanted("raft") {
        held &= raft::raft();
    }
    if wanted("groups") {
        held &= groups::groups();
    }
    if wanted("shards") {
        held &= shards::shards();
    }
    if wanted("check") {
        held &= check::check();
        held &= isolation::isolation();
    }
    if wanted("store") {
        held &= store::store();
    }
    if wanted("txn") {
        held &= txn::txn();
    }
    if wanted("sql") {
        held &= sql::sql() & tpch::tpch() & records::records();
    }
    if names.iter().any(|name| name == "records") {
        held &= records::records();
    }
    std::process::exit(i32::from(!held));
}
