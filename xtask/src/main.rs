//! `cargo xtask`: builds, serves, tests and benchmarks Shardlab.
//!
//! This program takes the place of shell scripts, so that a contributor needs only Cargo. The
//! *page* is Shardlab's web application, which Trunk bundles. The doc comments of [`Task`] are the
//! help text.

mod task;

use std::path::PathBuf;

use anyhow::Result;
use clap::Parser;

use task::{bench, build, fuzz, post_build, release, test};

/// Development commands for Shardlab. Each installs the tools it needs into ~/.cache/shardlab.
#[derive(Parser)]
#[command(name = "cargo xtask", bin_name = "cargo xtask", disable_help_subcommand = true)]
enum Task {
    /// Serve the page locally and rebuild it on every change.
    Serve {
        /// Defaults to 8080, or to a free port if 8080 is taken.
        #[arg(long)]
        port: Option<u16>,
    },
    /// Build the release page into `dist/`, for any directory of a static host.
    Build {
        /// Build the JavaScript package into `dist-package/` instead.
        #[arg(long)]
        package: bool,
        /// Skip the recording of an HTML file for each page, and with it the search index.
        #[arg(long, conflicts_with_all = ["package", "public_url"])]
        no_pages: bool,
        /// Public URL of the site. Only needed for the sitemap and for the image in link previews.
        #[arg(long, alias = "address", conflicts_with = "package")]
        #[arg(value_parser = build::parse_public_url)]
        public_url: Option<String>,
    },
    /// Build the files of a release into `dist-release/`.
    #[command(subcommand)]
    Release(release::Step),
    /// Run the CI checks, or every check with --full.
    Test(test::Options),
    /// Run the native tests with ever more seeds, until one fails or you interrupt it.
    Soak {
        /// Passed to `cargo test`, such as `-p shardlab-lab-raft sweep`.
        #[arg(allow_hyphen_values = true)]
        args: Vec<String>,
    },
    /// Run the benchmarks, and write their results into `docs/benchmarks.md`.
    Bench(bench::Options),
    /// Fuzz the readers of untrusted input with cargo-fuzz.
    Fuzz(fuzz::Options),
    /// Take screenshots of the page, narrow and wide, light and dark.
    #[command(alias = "look", disable_help_flag = true)]
    Screenshots {
        /// Passed to `harness screenshots`; see `cargo xtask screenshots --help`.
        #[arg(allow_hyphen_values = true)]
        args: Vec<String>,
    },
    /// Record the missing and stale gallery previews in `static/previews`.
    Previews {
        /// Record all previews, as needed after changing the cluster drawing or verdict wording.
        #[arg(long)]
        all: bool,
    },
    /// Record the README's animation from the release page. Needs FFmpeg.
    Animation {
        /// Record the page in this directory instead of building it.
        #[arg(long)]
        dist: Option<PathBuf>,
    },
    /// Install the tools for `serve`, `build` and `test` ahead of time.
    Setup {
        /// Also install the tools for `test --full`.
        #[arg(long)]
        full: bool,
    },
    /// Build the JavaScript engine that the CLI needs for exercises and `program` statements.
    Quickjs,
    /// Download other projects' test data into $SHARDLAB_CORPORA (by default `target/corpora`).
    Corpora,
    /// Trunk's post-build hook.
    #[command(hide = true)]
    PostBuild,
}

fn main() -> Result<()> {
    match Task::parse() {
        Task::Serve { port } => build::serve(port),
        Task::Build { package: true, .. } => build::package().map(drop),
        Task::Build { no_pages: true, .. } => build::unrecorded_release_page().map(drop),
        Task::Build { public_url, .. } => build::release_page(public_url.as_deref()).map(drop),
        Task::Release(step) => release::run(step),
        Task::Test(options) => test::run(&options),
        Task::Soak { args } => test::soak(&args),
        Task::Bench(options) => bench::run(&options),
        Task::Fuzz(options) => fuzz::run(&options),
        Task::Screenshots { args } => task::screenshots(&args),
        Task::Previews { all } => task::previews(all),
        Task::Animation { dist } => task::animation(dist),
        Task::Setup { full } => task::setup(full),
        Task::Quickjs => task::build_quickjs(),
        Task::Corpora => xtask::corpora::download(),
        Task::PostBuild => post_build::run(&PathBuf::from(std::env::var("TRUNK_STAGING_DIR")?)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use xtask::shell::{files, read, root};

    #[test]
    fn workflows_use_valid_commands() -> Result<()> {
        for file in files(&root().join(".github/workflows"))? {
            let workflow = read(&file)?.replace("\"$PAGE_URL\"", "https://example.org/lab");
            for (_, args) in workflow.lines().filter_map(|line| line.split_once("run: cargo xtask"))
            {
                Task::try_parse_from(["xtask"].into_iter().chain(args.split_whitespace()))?;
            }
        }
        Ok(())
    }

    #[test]
    fn pages_workflow_tests_the_build_before_publishing() -> Result<()> {
        let workflow = read(&root().join(".github/workflows/pages.yml"))?;
        let steps = ["xtask build", "e2e --dist dist", "path: dist", "needs: build"];
        let positions = steps.map(|step| workflow.find(step).expect(step));
        assert!(positions.is_sorted());
        Ok(())
    }
}
