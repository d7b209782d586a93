//! Browser and simulated-time benchmarks. `cargo xtask bench --help` describes them.

mod browser;
mod commit;
mod designs;
mod frames;
mod live;
mod page_load;
mod stage;
mod tpcc;

use std::path::Path;

/// Runs one benchmark and returns whether it met its targets. `dist` holds the release page.
pub fn run(name: &str, dist: &Path) -> Result<bool, String> {
    match name {
        "commit" => commit::commit(),
        // Event throughput of the simulator.
        "kernel" => browser::kernel(dist),
        "placement" => browser::placement(dist),
        "raft" => browser::raft_session(dist),
        // Latency of jumping to another time in a long run.
        "seek" => browser::seek(dist),
        "txn" => browser::isolation_checker(dist),
        "sql" => browser::sql(dist),
        "designs" => designs::designs(dist),
        "tpcc" => tpcc::tpcc(dist),
        "live" => live::live(dist),
        // The stage is the page's drawing of the clusters. `&` runs both even if the first fails.
        "stage" => Ok(stage::stage(dist)? & frames::frames(dist)?),
        "page-load" => page_load::page_load(dist),
        _ => Err(format!("unknown benchmark `{name}`")),
    }
}

/// Prints a measurement with its target and returns `passed`.
fn report_target(label: &str, measured: &str, target: &str, passed: bool) -> bool {
    println!("{label:<44} {measured:>16}   {} {target}", if passed { "met:" } else { "MISSED:" });
    passed
}
