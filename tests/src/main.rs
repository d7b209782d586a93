//! `cargo lab`: one command for everything one does with Shardlab.

use std::process::ExitCode;

use clap::{Parser, Subcommand};
use harness::bench::{self, Figure};
use harness::look::{self, Look};
use harness::suite::{self, Choice, Part};
use harness::tool::{Need, Toolbox};
use harness::vector::{self, Vectors};
use harness::{page, say};

/// Builds, runs, proves and measures Shardlab. Every command first brings the tools it needs.
#[derive(Parser)]
#[command(name = "cargo lab", bin_name = "cargo lab", disable_help_subcommand = true)]
struct Arguments {
    #[command(subcommand)]
    command: Order,
}

#[derive(Subcommand)]
enum Order {
    /// The playground at a local address, rebuilt on every change.
    Serve {
        /// The port; without it 8080, or a free one if that is taken.
        #[arg(long)]
        port: Option<u16>,
    },
    /// Every proof: format, lints, documentation, native, wasm and browser tests.
    Test {
        /// Parts to run alone; none means all.
        parts: Vec<Part>,
        #[command(flatten)]
        choice: Choice,
        /// A page for visitors that is already built, such as `dist`; without it the page is built first.
        #[arg(long)]
        dist: Option<std::path::PathBuf>,
    },
    /// The page for visitors in `dist/`, ready for any static host in any folder.
    Build {
        /// The JavaScript API as a package instead, in `dist-package/`.
        #[arg(long)]
        package: bool,
        /// Writes down anew what the start page does without, in Chromium and Firefox; the next build leaves it to the part
        /// that comes later.
        #[arg(long, conflicts_with = "package")]
        record: bool,
        /// Where the page will stand, like `https://example.org/lab/`: links to it then show a picture where people
        /// talk. It works without, and elsewhere as well.
        #[arg(long, conflicts_with_all = ["package", "record"])]
        address: Option<String>,
    },
    /// Figures beside named peers, side by side in one run.
    ///
    /// Every figure is taken as the best of several rounds, because noise on a machine only ever
    /// slows. The peers are compiled with the same options and run in the same process.
    Bench {
        /// Figures to measure alone; none means all.
        figures: Vec<Figure>,
        /// A page for visitors that is already built, such as `dist`; without it the page is built first.
        #[arg(long)]
        dist: Option<std::path::PathBuf>,
    },
    /// Checks test vectors against the wasm build in a browser.
    Vectors(Vectors),
    /// Pictures of the page in given states, narrow and wide, light and dark.
    Look(Look),
    /// Only brings the tools.
    Setup,
}

/// Ends with 0 if all is well, 1 if something did not hold, 2 if it could not even be tried.
/// A reader that has seen enough, such as `head`, is no fault: what is left is not printed.
fn end_quietly_when_nobody_reads() {
    let usual = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |about| {
        let closed = about.payload_as_str().is_some_and(|text| {
            text.starts_with("failed printing to stdout") && text.contains("Broken pipe")
        });
        if closed {
            std::process::exit(0);
        }
        usual(about);
    }));
}

fn main() -> ExitCode {
    end_quietly_when_nobody_reads();
    let done = match Arguments::parse().command {
        Order::Serve { port } => page::serve(port).map(|()| true),
        Order::Test { parts, choice, dist } => {
            page::adopt(dist);
            suite::test(&parts, &choice)
        }
        Order::Build { package: true, .. } => page::package().map(|_| true),
        Order::Build { record: true, .. } => page::record().map(|()| true),
        Order::Build { address, .. } => page::build(address.as_deref()).map(|()| true),
        Order::Bench { figures, dist } => {
            page::adopt(dist);
            bench::bench(&figures)
        }
        Order::Vectors(wish) => vector::vectors(&wish),
        Order::Look(wish) => look::look(&wish).map(|()| true),
        Order::Setup => setup().map(|()| true),
    };
    match done {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(problem) => {
            eprintln!("{problem}");
            ExitCode::from(2)
        }
    }
}

fn setup() -> Result<(), String> {
    let needs =
        [Need::WasmTarget, Need::BareTarget, Need::WasmBindgen, Need::Trunk, Need::Geckodriver];
    let toolbox = Toolbox::with(&needs)?;
    for engine in harness::webdriver::ENGINES {
        if let Err(problem) = harness::tool::browser(&toolbox, engine.name()) {
            say::step(&format!("{}: {problem}", engine.name()));
        }
    }
    if toolbox.wasm_opt().is_none() {
        say::step("wasm-opt cannot be had here: release pages will be larger than they could be");
    }
    say::step("Everything that can be had is here.");
    Ok(())
}
