//! Browser and simulated-time benchmarks. `cargo xtask bench --help` describes them.

mod browser;
mod commit;
mod frames;
mod shell;
mod stage;

use std::path::Path;

/// Runs one benchmark and returns whether it met its targets. `dist` holds the release page.
pub fn run(name: &str, dist: &Path) -> Result<bool, String> {
    match name {
        "commit" => commit::commit(),
        "kernel" => browser::kernel(dist),
        "placement" => browser::survey(dist),
        "raft" => browser::group(dist),
        "seek" => browser::seek(dist),
        "txn" => browser::judge(dist),
        "sql" => browser::sql(dist),
        "stage" => Ok(stage::stage(dist)? & frames::frames(dist)?),
        "shell" => shell::shell(dist),
        _ => Err(format!("unknown benchmark `{name}`")),
    }
}

/// Prints a measurement with its target and returns `passed`.
fn line(what: &str, figure: &str, wanted: &str, held: bool) -> bool {
    println!("{what:<44} {figure:>16}   {} {wanted}", if held { "holds:" } else { "MISSED:" });
    held
}
