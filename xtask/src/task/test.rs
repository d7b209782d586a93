//! `cargo xtask test`: runs the checks of CI (the *CI tier*) or, with `--full`, all checks.
//!
//! The checks are divided into parts, such as Clippy or the native tests. Each part runs another
//! program. Its output is passed through and scanned for test results, so that the run can end with
//! one summary of everything that failed or was skipped.
//!
//! A *flow* is one end-to-end test of the web page. `harness`, the binary in `tests/`, runs the
//! flows in each browser [`Engine`].

use std::collections::BTreeSet;
use std::fmt::Display;
use std::io::{BufRead, BufReader};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use clap::ValueEnum;
use xtask::browser::{Browser, Engine};
use xtask::shell::{self, cargo, command, root, target_dir};
use xtask::tools::Tool;
use xtask::{corpora, tools};

use super::{NO_STD_TARGET, WASM_TARGET, build, harness, install_javascript, value_name};

/// The Git repository from which `cargo deny` fetches the security advisories.
const ADVISORY_DATABASE: &str = "https://github.com/RustSec/advisory-db";

/// Arguments of `cargo xtask test`.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// Run only these parts.
    parts: Vec<Part>,
    /// Also run many more seeds, comparisons with other databases, Firefox and WebKit, and every
    /// end-to-end flow on the release build of the page. Needs `cargo xtask corpora`.
    #[arg(long)]
    full: bool,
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
    /// Lints, with warnings denied.
    Clippy,
    /// The simulator compiles without the standard library.
    NoStd,
    /// Native tests of the whole workspace.
    Native,
    /// `wasm-pack test` in a headless browser.
    Wasm,
    /// End-to-end flows through the page.
    E2e,
    /// Rustdoc, with warnings denied (included in --full).
    Doc,
    /// Known-answer tests and the history checkers, run as wasm in a browser (included in --full).
    Vectors,
    /// The JavaScript package under Node, TypeScript and Vite (included in --full).
    Package,
}

impl Options {
    fn includes(&self, part: Part) -> bool {
        if self.parts.is_empty() {
            self.full || !matches!(part, Part::Doc | Part::Vectors | Part::Package)
        } else {
            self.parts.contains(&part)
        }
    }
}

/// Runs all selected parts, even after a failure, and ends with a summary.
pub(crate) fn run(options: &Options) -> Result<()> {
    // Tests skip a corpus that is missing, which must not pass for a full run.
    if options.full && (options.includes(Part::Native) || options.includes(Part::Vectors)) {
        corpora::ensure_complete()?;
    }
    let started = Instant::now();
    let mut runner = Runner { options, report: Report::default() };
    let (mut summary, mut failed_parts) = (Vec::new(), Vec::new());
    for &part in Part::value_variants().iter().filter(|part| options.includes(**part)) {
        let (name, started) = (value_name(&part), Instant::now());
        println!("\n==> {name}");
        let outcome = match runner.run_part(part) {
            Ok(()) => "ok".to_owned(),
            Err(error) => {
                failed_parts.push(name.clone());
                format!("FAILED: {error:#}")
            }
        };
        summary.push(format!("{name:<8} {:>7}  {outcome}", elapsed(started)));
        summary.extend(runner.report.notes.drain(..).map(|note| format!("    {note}")));
    }
    let Report { passed, failed, skipped, .. } = runner.report;
    println!("\n{}", summary.join("\n"));
    println!("{passed} passed, {failed} failed, {skipped} skipped in {}", elapsed(started));
    ensure!(failed_parts.is_empty(), "failed parts: {}", failed_parts.join(", "));
    Ok(())
}

fn elapsed(since: Instant) -> String {
    let seconds = since.elapsed().as_secs();
    format!("{}m{:02}s", seconds / 60, seconds % 60)
}

/// Runs parts and accumulates their results.
struct Runner<'a> {
    options: &'a Options,
    report: Report,
}

impl Runner<'_> {
    fn run_part(&mut self, part: Part) -> Result<()> {
        match part {
            Part::Fmt => shell::run(&mut cargo("fmt --all --check")),
            Part::Deny => self.deny(),
            Part::Clippy => self.clippy(),
            Part::NoStd => {
                tools::install_target(NO_STD_TARGET)?;
                shell::run(
                    cargo("check -p shardlab -p shardlab-advisor --target").arg(NO_STD_TARGET),
                )
            }
            Part::Native => self.native(),
            Part::Wasm => self.wasm(),
            Part::E2e => self.e2e(),
            Part::Doc => {
                shell::run(cargo("doc --workspace --no-deps").env("RUSTDOCFLAGS", "-D warnings"))
            }
            Part::Vectors => {
                let engines = self.engine_args()?;
                self.run_tests(harness("vectors")?.arg(build::oracle_wasm()?).args(engines))
            }
            Part::Package => {
                Engine::Chromium.find_or_install()?;
                self.run_tests(harness("package")?.arg(build::package()?))
            }
        }
    }

    fn deny(&mut self) -> Result<()> {
        Tool::CargoDeny.ensure_installed()?;
        let mut deny = command("cargo-deny");
        deny.args(["--locked", "check", "bans", "licenses", "sources"]);
        if self.options.full {
            // Probing first tells a missing network from any other failure, which must not be
            // reported as a skipped check.
            let mut probe = command("git");
            probe.args(["ls-remote", ADVISORY_DATABASE, "HEAD"]).env("GIT_TERMINAL_PROMPT", "0");
            if let Err(error) = shell::stdout(&mut probe) {
                self.report.skip(format!("the advisory database is unreachable: {error:#}"));
            } else {
                deny.arg("advisories");
            }
        }
        shell::run(&mut deny)
    }

    fn clippy(&self) -> Result<()> {
        let clippy = |args| shell::run(&mut cargo(&format!("clippy {args} -- -D warnings")));
        clippy("--workspace --all-targets".to_owned())?;
        if self.options.full {
            tools::install_target(WASM_TARGET)?;
            clippy(format!("-p shardlab-web --all-targets --target {WASM_TARGET}"))?;
            // The fuzz targets and the benchmarks against other libraries are separate workspaces.
            clippy("--locked --manifest-path tests/fuzz/Cargo.toml".to_owned())?;
            shell::run(&mut cargo("check --locked --manifest-path tests/peers/Cargo.toml"))?;
        }
        Ok(())
    }

    fn native(&mut self) -> Result<()> {
        // Without QuickJS, the tests that run programs would be skipped.
        install_javascript()?;
        let mut test = cargo("test --workspace --no-fail-fast");
        if self.options.full {
            test.env("SHARDLAB_TEST_SCALE", "full").args(["--", "--include-ignored"]);
        }
        self.run_tests(&mut test)
    }

    /// Runs the `wasm-bindgen-test` suite in every browser, even after a failure in one.
    fn wasm(&mut self) -> Result<()> {
        install_javascript()?;
        let mut result = Ok(());
        for browser in self.browsers()? {
            let (flags, browser_options_key) = match browser.engine {
                Engine::Chromium => ("--chrome --chromedriver", "goog:chromeOptions"),
                Engine::Firefox => ("--firefox --geckodriver", "moz:firefoxOptions"),
                Engine::WebKit => {
                    self.report.skip("wasm-pack cannot drive WebKitGTK");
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
            // An inherited GECKODRIVER would take precedence over `--chrome`.
            test.env_remove("GECKODRIVER");
            result = result.and(self.run_tests(&mut test));
        }
        result
    }

    fn e2e(&mut self) -> Result<()> {
        let Options { full, only, cpu_slowdown, dist, .. } = self.options;
        let engines = self.engine_args()?;
        let dist = match dist {
            Some(dist) => dist.clone(),
            None if *full => build::release_page(/* public_url */ None)?,
            None => build::dev_page()?,
        };
        let mut e2e = harness("e2e")?;
        e2e.arg(dist).args(engines).arg(format!("--slower={cpu_slowdown}"));
        e2e.args(only.iter().map(|text| format!("--only={text}")));
        // The CI tier runs only the smoke tests, which `--main` selects.
        e2e.args((!full && only.is_empty()).then_some("--main"));
        self.run_tests(&mut e2e)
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
                    Err(error) => self.report.skip(format!("{error:#}")),
                }
            }
        }
        Ok(browsers)
    }

    fn engine_args(&mut self) -> Result<Vec<String>> {
        let browsers = self.browsers()?;
        Ok(browsers.iter().map(|browser| format!("--engine={}", browser.engine.name())).collect())
    }

    /// Runs a command that prints libtest's format, echoing and counting its results.
    fn run_tests(&mut self, command: &mut Command) -> Result<()> {
        let mut child = command.stdout(Stdio::piped()).spawn()?;
        for line in BufReader::new(child.stdout.take().context("no stdout")?).split(b'\n') {
            let line = String::from_utf8_lossy(&line?).into_owned();
            println!("{line}");
            self.report.record(&line);
        }
        let status = child.wait()?;
        ensure!(status.success(), "`{}` ({status})", shell::describe(command));
        Ok(())
    }
}

/// The numbers of tests so far, over all parts.
#[derive(Default)]
struct Report {
    passed: u64,
    failed: u64,
    skipped: u64,
    /// Failures and skipped checks, repeated in the summary.
    notes: Vec<String>,
    /// Tests of the running binary that have left out a check. Rust's test runner cannot skip a
    /// test that has started, so such a test prints a note and the runner counts it as passed.
    incomplete_tests: BTreeSet<String>,
}

impl Report {
    fn skip(&mut self, reason: impl Display) {
        self.skipped += 1;
        self.notes.push(format!("skipped: {reason}"));
    }

    /// Reads a line of test output, such as `test result: ok. 10 passed; 0 failed; 1 ignored`.
    fn record(&mut self, line: &str) {
        if let Some(result) = line.strip_prefix("test result: ") {
            let count = |label| {
                let mut fields = result.split([';', '.']);
                fields.find_map(|field| field.strip_suffix(label)?.trim().parse().ok()).unwrap_or(0)
            };
            let passed: u64 = count("passed");
            let incomplete = passed.min(std::mem::take(&mut self.incomplete_tests).len() as u64);
            self.passed += passed - incomplete;
            self.failed += count("failed");
            self.skipped += count("ignored") + incomplete;
            return;
        }
        if let Some(test) = name_between(line, "note: skipped ", ": ") {
            self.incomplete_tests.insert(test.to_owned());
        } else if let Some(test) = name_between(line, "test ", " ... FAILED") {
            self.incomplete_tests.remove(test);
        }
        // Rust's hint about backtraces starts like the notes of our tests.
        let is_note = line.starts_with("note: ") && !line.contains("RUST_BACKTRACE");
        let is_worth_repeating =
            is_note || line.contains("... FAIL") || line.contains("... SKIPPED");
        if is_worth_repeating && !self.notes.iter().any(|note| note == line) {
            self.notes.push(line.to_owned());
        }
    }
}

/// The text of `line` after `prefix` and before the first `separator`.
fn name_between<'a>(line: &'a str, prefix: &str, separator: &str) -> Option<&'a str> {
    line.strip_prefix(prefix)?.split_once(separator).map(|(name, _)| name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn report_sums_results_and_keeps_failures() {
        let mut report = Report::default();
        report.record("test one ... ok");
        report.record("test two ... FAILED");
        report.record("test result: ok. 10 passed; 0 failed; 1 ignored; finished in 0.00s");
        report.record("test result: FAILED. 2 passed; 3 failed; 0 ignored; 0 filtered out");
        assert_eq!((report.passed, report.failed, report.skipped), (12, 3, 1));
        assert_eq!(report.notes, ["test two ... FAILED"]);
    }

    #[test]
    fn a_test_without_its_oracle_does_not_count_as_passed() {
        let mut report = Report::default();
        report.record("note: skipped sql::joins: python3 has no SQLite");
        report.record("note: skipped sql::joins: python3 has no duckdb");
        report.record("note: skipped sql::types: python3 has no duckdb");
        report.record("test sql::types ... FAILED");
        report.record("test result: FAILED. 4 passed; 1 failed; 0 ignored");
        assert_eq!((report.passed, report.failed, report.skipped), (3, 1, 1));

        // The notes of one binary do not affect the next.
        report.record("test result: ok. 2 passed; 0 failed; 0 ignored");
        assert_eq!((report.passed, report.failed, report.skipped), (5, 1, 1));
    }

    #[test]
    fn a_skipped_flow_is_listed_and_counted_once() {
        let skipped = "test firefox: long_runs::memory ... SKIPPED: only Chromium measures memory";
        let mut report = Report::default();
        report.record(skipped);
        report.record("test result: ok. 3 passed; 0 failed; 1 ignored");
        assert_eq!((report.passed, report.failed, report.skipped), (3, 0, 1));
        assert_eq!(report.notes, [skipped]);
    }
}
