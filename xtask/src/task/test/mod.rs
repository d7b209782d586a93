//! `cargo xtask test`: runs the checks of CI (the *CI tier*) or, with `--full`, all checks.
//!
//! The checks are divided into *parts*, such as the native tests, which the user can name. A part
//! builds what it needs and then runs one or more *steps*, such as one test binary. The [`Journal`]
//! records each step, so that a run can continue after an interruption and ends with one table.
//!
//! A *flow* is one end-to-end test of the web page. `harness`, the binary in `tests/`, runs the
//! flows in each browser [`Engine`].
//!
//! Compiling takes longer than testing, so the CI tier builds the engine only three times. One
//! native build serves all native tests and `harness`. One wasm build serves the browser tests, the
//! flows and `cargo xtask serve`. One pass of Clippy for a bare target proves `no_std`.

mod journal;
mod tally;

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use clap::ValueEnum;
use xtask::browser::{Browser, Engine};
use xtask::shell::{self, cargo, command, root, target_dir};
use xtask::tools::Tool;
use xtask::{corpora, tools};

use self::journal::Journal;
use super::workspace;
use super::{NO_STD_TARGET, WASM_TARGET, build, harness, install_javascript, value_name};

/// The Git repository from which `cargo deny` fetches the security advisories.
const ADVISORY_DATABASE: &str = "https://github.com/RustSec/advisory-db";

/// Arguments of `cargo xtask test`.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// Run only these parts.
    parts: Vec<Part>,
    /// Also run more seeds, comparisons with other databases, Firefox and WebKit, and every
    /// end-to-end flow on the release build of the page. Needs `cargo xtask corpora`.
    #[arg(long)]
    full: bool,
    /// Leave out the steps that have already passed with these sources and options.
    #[arg(long)]
    resume: bool,
    /// Browsers to test in. Defaults to Chromium, plus Firefox and WebKit with --full.
    #[arg(long, value_delimiter = ',')]
    engine: Vec<Engine>,
    /// Run the end-to-end flows whose name contains this text; "" selects all. Repeatable.
    #[arg(long)]
    only: Vec<String>,
    /// Throttle Chromium's CPU by this factor, to expose races in end-to-end flows.
    #[arg(long, alias = "slower", default_value_t = 1)]
    cpu_slowdown: u32,
    /// Test the page in this directory instead of building it.
    #[arg(long)]
    dist: Option<PathBuf>,
}

/// A group of checks. The parts run in this order.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Part {
    /// Formatting.
    Fmt,
    /// The licenses and sources of dependencies, and with --full their security advisories.
    Deny,
    /// The engine compiles without the standard library, and passes Clippy.
    NoStd,
    /// Tests of the engine, the CLI and the tools.
    Native,
    /// `wasm-pack test` of the page's crates in a headless browser.
    Wasm,
    /// End-to-end flows through the page.
    E2e,
    /// Clippy on all code, including the CLI, the page and the tests (included in --full).
    Clippy,
    /// Rustdoc, with warnings denied (included in --full).
    Doc,
    /// Known-answer tests and the history checkers, run as wasm in a browser (included in --full).
    Vectors,
    /// The JavaScript package under Node, TypeScript and Vite (included in --full).
    Package,
}

impl Options {
    fn tier_includes(&self, part: Part) -> bool {
        self.full || !matches!(part, Part::Clippy | Part::Doc | Part::Vectors | Part::Package)
    }

    fn selects(&self, part: Part) -> bool {
        if self.parts.is_empty() { self.tier_includes(part) } else { self.parts.contains(&part) }
    }

    /// Everything besides the sources that decides what a step checks. `None` with `--dist`, whose
    /// page may have been built from any sources.
    fn settings(&self) -> Option<String> {
        let Self { parts: _, resume: _, full, engine, only, cpu_slowdown, dist } = self;
        let variables =
            ["SHARDLAB_TEST_SCALE", "SHARDLAB_TEST_SEED", "SHARDLAB_CORPORA"].map(std::env::var_os);
        dist.is_none().then(|| format!("{full} {engine:?} {only:?} {cpu_slowdown} {variables:?}"))
    }
}

/// Runs all selected parts, even after a failure, and ends with a summary.
pub(crate) fn run(options: &Options) -> Result<()> {
    // Tests skip a corpus that is missing, which must not pass for a full run.
    if options.full && (options.selects(Part::Native) || options.selects(Part::Vectors)) {
        corpora::ensure_complete()?;
    }
    let mut runner = Runner { options, journal: Journal::open(options.settings()) };
    let parts = || Part::value_variants().iter().copied();
    let selected = Vec::from_iter(parts().filter(|part| options.selects(*part)));
    if !options.resume {
        // All at once, or resuming this run would accept older results for its later parts.
        selected.iter().for_each(|part| runner.journal.forget(&value_name(part)));
    }
    let mut failed_parts = Vec::new();
    for part in selected {
        let name = value_name(&part);
        if runner.journal.has_passed(&name) {
            continue;
        }
        println!("\n==> {name}");
        runner.journal.begin_part(&name)?;
        let result = runner.run_part(part);
        runner.journal.end_part(result)?;
        if !runner.journal.has_passed(&name) {
            failed_parts.push(name);
        }
    }
    let listed = parts().filter(|part| options.tier_includes(*part) || options.selects(*part));
    println!("\n{}", runner.journal.summary(listed.map(|part| value_name(&part))));
    ensure!(failed_parts.is_empty(), "failed parts: {}", failed_parts.join(", "));
    Ok(())
}

/// Runs the parts. A method returns an error if its part cannot go on, as after a failed build.
/// A step that fails is only recorded, so that the remaining steps still run.
struct Runner<'a> {
    options: &'a Options,
    journal: Journal,
}

impl Runner<'_> {
    fn run_part(&mut self, part: Part) -> Result<()> {
        match part {
            Part::Fmt => self.check("rustfmt", cargo("fmt --all --check")),
            Part::Deny => self.deny(),
            Part::NoStd => {
                tools::install_target(NO_STD_TARGET)?;
                let engine = format!("-p shardlab -p shardlab-advisor --target {NO_STD_TARGET}");
                self.check("engine", strict_cargo(&format!("clippy {engine}")))
            }
            Part::Native => self.native(),
            Part::Wasm => self.wasm(),
            Part::E2e => self.e2e(),
            Part::Clippy => {
                self.check_host_and_page("clippy --all-targets --keep-going")?;
                // The fuzz targets and the benchmarks against other libraries are separate workspaces.
                self.check("fuzz", strict_cargo("clippy --locked -m tests/fuzz/Cargo.toml"))?;
                self.check("peers", strict_cargo("check --locked -m tests/peers/Cargo.toml"))
            }
            Part::Doc => self.check_host_and_page("doc --no-deps --keep-going"),
            Part::Vectors => {
                let (mut vectors, engines) = (harness("vectors")?, self.engine_args()?);
                vectors.arg(build::oracle_wasm()?).args(&engines);
                self.test(&format!("vectors {}", engines.join(" ")), vectors)
            }
            Part::Package => {
                Engine::Chromium.find_or_install()?;
                let mut package = harness("package")?;
                package.arg(build::package()?);
                self.test("package", package)
            }
        }
    }

    /// Runs a step that is a single check, which passes if the command succeeds.
    fn check(&mut self, name: &str, mut command: Command) -> Result<()> {
        self.journal.step(name, |tally| shell::run(&mut command).map(|()| tally.passed += 1))
    }

    /// Runs a step that prints the results of its tests.
    fn test(&mut self, name: &str, mut command: Command) -> Result<()> {
        self.journal.step(name, |tally| tally.run_tests(&mut command))
    }

    /// Runs a Cargo command on every crate, for the target on which that crate runs.
    fn check_host_and_page(&mut self, args: &str) -> Result<()> {
        tools::install_target(WASM_TARGET)?;
        self.check("host", strict_cargo(args))?;
        let mut page = strict_cargo(args);
        page.args(["--target", WASM_TARGET]);
        page.args(workspace::page_crates()?.iter().map(workspace::Crate::selector));
        self.check("page", page)
    }

    fn deny(&mut self) -> Result<()> {
        Tool::CargoDeny.ensure_installed()?;
        let deny = |checks: &[&str]| {
            let mut deny = command("cargo-deny");
            deny.args(["--workspace", "--locked", "check"]).args(checks);
            deny
        };
        self.check("policy", deny(&["bans", "licenses", "sources"]))?;
        if !self.options.full {
            return Ok(());
        }
        // Probing first tells a missing network from any other failure, which must not be reported
        // as a skipped check.
        let mut probe = command("git");
        probe.args(["ls-remote", ADVISORY_DATABASE, "HEAD"]).env("GIT_TERMINAL_PROMPT", "0");
        match shell::stdout(&mut probe) {
            Ok(_) => self.check("advisories", deny(&["advisories"])),
            Err(error) => {
                let reason = format!("the advisory database is unreachable: {error:#}");
                self.journal.skip("advisories", &reason)
            }
        }
    }

    fn native(&mut self) -> Result<()> {
        // Without QuickJS, the tests that run programs would be skipped.
        install_javascript()?;
        let binaries = workspace::test_binaries(&mut strict_cargo("test"))?;
        let mut steps =
            Vec::from_iter(binaries.iter().map(|binary| (binary.name(), binary.command())));
        // Rustdoc analyzes and links every crate once more, which takes minutes for a few examples.
        if self.options.full {
            steps.push(("doctests".to_owned(), cargo("test --doc --no-fail-fast --")));
        }
        for (name, mut test) in steps {
            if self.options.full {
                test.env("SHARDLAB_TEST_SCALE", "full").arg("--include-ignored");
            }
            self.test(&name, test)?;
        }
        Ok(())
    }

    /// Runs the tests in `web/tests`, and the unit tests of the page's other crates.
    fn wasm(&mut self) -> Result<()> {
        install_javascript()?;
        let mut crates = workspace::page_crates()?;
        crates.retain(workspace::Crate::has_tests);
        for browser in self.browsers()? {
            let step = browser.engine.name();
            let (flags, browser_options_key) = match browser.engine {
                Engine::Chromium => ("--chrome --chromedriver", "goog:chromeOptions"),
                Engine::Firefox => ("--firefox --geckodriver", "moz:firefoxOptions"),
                Engine::WebKit => {
                    self.journal.skip(step, "wasm-pack cannot drive WebKitGTK")?;
                    continue;
                }
            };
            // Name the binary: the driver searches neither our download cache nor CHROME_BIN.
            let mut capabilities: serde_json::Value =
                shell::read(&root().join("web/webdriver.json"))?.parse()?;
            capabilities[browser_options_key]["binary"] = browser.binary.to_string_lossy().into();
            let file = target_dir().join("xtask/webdriver.json");
            shell::write(&file, capabilities.to_string())?;

            let mut test = build::wasm_pack(&format!("test --headless {flags}"))?;
            test.arg(&browser.driver).arg("web").env("WASM_BINDGEN_TEST_WEBDRIVER_JSON", file);
            test.args(crates.iter().map(workspace::Crate::selector));
            // An inherited GECKODRIVER would take precedence over `--chrome`.
            test.env_remove("GECKODRIVER").envs([DENY_WARNINGS]);
            self.test(step, test)?;
        }
        Ok(())
    }

    fn e2e(&mut self) -> Result<()> {
        let Options { full, only, cpu_slowdown, dist, .. } = self.options;
        let engines = self.engine_args()?;
        let dist = match dist {
            Some(dist) => dist.clone(),
            None if *full => build::release_page(/* public_url */ None)?,
            None => build::dev_page()?,
        };
        let flows = |selection: &[String]| -> Result<Command> {
            let mut e2e = harness("e2e")?;
            e2e.arg(&dist).args(&engines).arg(format!("--slower={cpu_slowdown}")).args(selection);
            Ok(e2e)
        };
        // A step names its browsers, or a pass in fewer of them could replace a failure.
        let step = |name: &str| format!("{name} {}", engines.join(" "));
        if !only.is_empty() {
            let selection = Vec::from_iter(only.iter().map(|text| format!("--only={text}")));
            return self.test(&step("selected flows"), flows(&selection)?);
        }
        if !full {
            return self.test(&step("main flows"), flows(&["--main".to_owned()])?);
        }
        // All flows together take more than an hour, so each module of them is a step.
        for module in shell::stdout(&mut harness("e2e-modules")?)?.lines() {
            self.test(&step(module), flows(&[format!("--module={module}")])?)?;
        }
        Ok(())
    }

    /// Chromium and browsers named by `--engine` are required; others are skipped if unavailable.
    fn browsers(&mut self) -> Result<Vec<Browser>> {
        if !self.options.engine.is_empty() {
            return self.options.engine.iter().map(|engine| engine.find_or_install()).collect();
        }
        let mut browsers = vec![Engine::Chromium.find_or_install()?];
        if self.options.full {
            for engine in [Engine::Firefox, Engine::WebKit] {
                match engine.find_or_install() {
                    Ok(browser) => browsers.push(browser),
                    Err(error) => self.journal.skip(engine.name(), &format!("{error:#}"))?,
                }
            }
        }
        Ok(browsers)
    }

    fn engine_args(&mut self) -> Result<Vec<String>> {
        let browsers = self.browsers()?;
        Ok(browsers.iter().map(|browser| format!("--engine={}", browser.engine.name())).collect())
    }
}

/// Makes Cargo fail after a warning. Unlike `-D warnings`, this does not invalidate a build.
const DENY_WARNINGS: (&str, &str) = ("CARGO_BUILD_WARNINGS", "deny");

fn strict_cargo(args: &str) -> Command {
    let mut cargo = cargo(args);
    cargo.envs([DENY_WARNINGS]);
    cargo
}

/// `cargo xtask soak`: runs the native tests with ever more seeds, until one fails.
pub(crate) fn soak(cargo_args: &[String]) -> Result<()> {
    install_javascript()?;
    let mut multiple = 1_u64;
    loop {
        let scale = format!("SHARDLAB_TEST_SCALE={multiple}");
        println!("\n==> {scale}");
        let mut test = cargo("test --no-fail-fast");
        test.args(cargo_args).args(["--", "--include-ignored"]);
        test.env("SHARDLAB_TEST_SCALE", multiple.to_string());
        shell::run(&mut test).with_context(|| format!("a test failed with {scale}"))?;
        multiple = multiple.checked_mul(2).context("no test is left to lengthen")?;
    }
}
