//! The wasm build must reproduce the test vectors (recorded inputs and expected outputs, as of hash
//! functions) and the known linearizability verdicts on recorded client histories.
//!
//! The `oracle` crate wraps the engine under test for both checks, and runs inside each browser.

use std::path::PathBuf;

use super::ensure;
use super::report::Report;
use crate::check::KnownHistory;
use crate::oracle_client::OracleClient;
use crate::paths;
use crate::webdriver::Engine;

/// Selects vectors and browsers.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// Directory with wasm-bindgen's output for the conformance crate.
    oracle: PathBuf,
    /// Additional vector files, or directories of them.
    paths: Vec<PathBuf>,
    /// Browsers to use.
    #[arg(long, value_delimiter = ',', default_value = "chromium")]
    engine: Vec<Engine>,
}

/// Runs one test per browser and returns whether all passed.
pub fn run(options: &Options) -> Result<bool, String> {
    let mut paths = options.paths.clone();
    paths.push(paths::root().join("tests/golden/vectors"));
    let files = shardlab_conformance::vectors::expand_vector_paths(&paths)
        .map_err(|error| error.to_string())?;
    let report = Report::default();
    let mut histories = KnownHistory::bundled();
    match KnownHistory::external() {
        Some(external) => histories.extend(external),
        None => report.skip("external histories", "the corpus is not available"),
    }
    for &engine in &options.engine {
        report.test(&format!("{}: vectors and histories", engine.name()), || {
            let mut browser = OracleClient::in_browser(engine, &options.oracle)?;
            let mut failures = browser.check_vectors(&files)?;
            for history in &histories {
                failures.extend(history.check(&mut browser)?);
            }
            ensure(failures.is_empty(), failures.join("\n"))
        });
    }
    Ok(report.finish())
}
