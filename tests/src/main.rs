//! Development tasks that need the engine. `cargo xtask` builds their inputs and runs them.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use harness::{animation, bench, compatibility, e2e, pages, previews, screenshots};

/// Browser tests, screenshots and benchmarks. Usually run through `cargo xtask`.
///
/// Exits with 1 if a check fails and with 2 if it cannot be run.
#[derive(Parser)]
#[command(name = "harness", disable_help_subcommand = true)]
enum Task {
    /// Run end-to-end flows against a built page.
    E2e(e2e::runner::Options),
    /// List the modules of the end-to-end flows.
    E2eModules,
    /// Check that the wasm build reproduces test vectors and known verdicts on recorded histories.
    Vectors(e2e::vectors::Options),
    /// Test the built JavaScript package.
    Package { dist: PathBuf },
    /// Take screenshots of the page, narrow and wide, light and dark.
    Screenshots(screenshots::ScreenshotOptions),
    /// Record the missing and stale gallery previews from a built page.
    Previews {
        dist: PathBuf,
        /// Also record the previews that are up to date.
        #[arg(long)]
        all: bool,
    },
    /// Record an HTML file for every page of a built site, and index them for the search.
    Pages(pages::Options),
    /// Record the README's animation from a built page.
    Animation { dist: PathBuf },
    /// Compare the SQL engine with PostgreSQL, and update docs/compatibility.md.
    Compatibility(compatibility::Options),
    /// Run a browser benchmark.
    Bench {
        name: String,
        /// Directory of the release page.
        #[arg(long, default_value = "dist")]
        dist: PathBuf,
    },
}

fn main() -> ExitCode {
    shardlab_quickjs::install();
    let passed = match Task::parse() {
        Task::E2e(options) => e2e::runner::run(&options),
        Task::E2eModules => {
            e2e::runner::modules().iter().for_each(|module| println!("{module}"));
            Ok(true)
        }
        Task::Vectors(options) => e2e::vectors::run(&options),
        Task::Package { dist } => e2e::package::run(&dist),
        Task::Screenshots(options) => screenshots::run(&options).map(|()| true),
        Task::Previews { dist, all } => previews::update(&dist, all).map(|()| true),
        Task::Pages(options) => pages::record(&options).map(|()| true),
        Task::Animation { dist } => animation::record(&dist).map(|()| true),
        Task::Compatibility(options) => {
            compatibility::update(&options).map(|()| true).map_err(|error| error.to_string())
        }
        Task::Bench { name, dist } => bench::run(&name, &dist).map(|()| true),
    };
    match passed {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::from(2)
        }
    }
}
