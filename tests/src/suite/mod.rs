//! `cargo lab test`: every proof of the house, part by part, closed by one line of counts.

mod browser;
mod cargo;
mod package;
mod tally;
mod vector;

use std::time::Instant;

use clap::ValueEnum;

use crate::{page, place, say};
pub use browser::Choice;
pub use tally::Tally;

/// A part of the proof that can be asked for alone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Part {
    /// The code is formatted.
    Fmt,
    /// The compiler and clippy have nothing to say, natively and for wasm.
    Lint,
    /// The documentation builds without a warning.
    Doc,
    /// The engine builds without a standard library.
    Nostd,
    /// Unit tests, laws, golden files, floors.
    Native,
    /// Tests of the page's library and of the package, and published vectors, inside headless browsers.
    Wasm,
    /// The JavaScript package: it builds, Node runs it, its types check, and a bundle of it runs in Chromium.
    Package,
    /// The page for visitors: it builds, weighs little, and comes through bad hosts and links.
    Page,
    /// The page used as a person would, in Chromium, Firefox and WebKit: the one for visitors if it has just been
    /// built, else one that is quick to build.
    Browser,
}

/// What one part brought.
#[derive(Debug, Clone, Default)]
struct Report {
    tally: Tally,
    /// Shown always: what was skipped and why, one line a finding.
    remarks: Vec<String>,
    /// Shown when something failed.
    output: String,
}

impl Report {
    /// A test for which this machine lacks something.
    fn skipped(why: &str) -> Self {
        Self {
            tally: Tally::skipped(),
            remarks: vec![format!("skipped: {why}")],
            ..Self::default()
        }
    }

    /// A part that could not be carried out at all.
    fn broken(problem: String) -> Self {
        Self { tally: Tally::failed(), output: problem, ..Self::default() }
    }
}

/// Runs the parts, all if none is named; `Ok(false)` when something failed.
pub fn test(parts: &[Part], choice: &Choice) -> Result<bool, String> {
    let started = Instant::now();
    let all = Part::value_variants();
    let (mut total, mut failures) = (Tally::default(), Vec::new());
    let is_wanted = |part: &Part| parts.is_empty() || parts.contains(part);
    // The page for visitors and the package are built on one core, and most of the first parts leave one free. If that fails,
    // their own parts build them again and say why.
    let is_ahead = [Part::Lint, Part::Package, Part::Page].iter().all(is_wanted);
    let mut ahead = is_ahead.then(|| std::thread::spawn(|| page::release().and(page::package())));
    for part in all.iter().filter(|part| is_wanted(part)) {
        if let Some(building) = ahead.take_if(|_| matches!(part, Part::Package | Part::Page)) {
            drop(building.join());
        }
        let name = part.to_possible_value().map_or_else(String::new, |it| it.get_name().to_owned());
        say::step(&format!("{name} …"));
        let begun = Instant::now();
        let report = prove(*part, choice).unwrap_or_else(Report::broken);
        place::write(&place::scratch().join("log").join(format!("{name}.txt")), &report.output)?;
        for remark in &report.remarks {
            say::step(&format!("{name}: {remark}"));
        }
        if report.tally.failed > 0 {
            println!("{}", report.output.trim_end());
            failures.push((name.clone(), tally::failures(&report.output)));
        }
        let took = say::duration(begun.elapsed());
        println!("{name}: {} in {took}", report.tally);
        total = total + report.tally;
    }
    // Of a long output often only the end is kept.
    for (name, lines) in failures {
        println!("{name} has failed:\n{lines}");
    }
    println!("lab test: {total} in {}", say::duration(started.elapsed()));
    Ok(total.failed == 0)
}

fn prove(part: Part, choice: &Choice) -> Result<Report, String> {
    match part {
        Part::Fmt => cargo::format(),
        Part::Lint => cargo::lint(),
        Part::Doc => cargo::document(),
        Part::Nostd => cargo::bare(),
        Part::Native => cargo::native(),
        Part::Wasm => cargo::wasm(),
        Part::Package => package::package(),
        Part::Page => browser::released(choice),
        Part::Browser => browser::browser(choice),
    }
}
