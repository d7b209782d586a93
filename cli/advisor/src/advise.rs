//! `shardlab advise`: recommends a sharding design.
//!
//! The command ranks the designs, simulates the finalists and prints the report. It can also write
//! the export to a directory, and check a saved design against a new query log for use in CI.
//! The crate `shardlab_advisor` defines *design*, *finalist*, *call* and *scatter*.

use crate::Result;
use crate::inputs::{InputArgs, in_file};
use crate::terminal::{printable_json, with_printable_error};
use shardlab_advisor::access::RoutedDesign;
use shardlab_advisor::export::{quote::single_line, report};
use shardlab_advisor::model::{
    COMMANDS, ExportFile, InputCommand, Placement, Report, Route, Schema, TableDesign,
};
use shardlab_advisor::{Advisor, SavedDesign, simulate};
use std::fs;
use std::io::{self, IsTerminal, Write};
use std::path::{Path, PathBuf};

/// The amount by which a share may exceed `--max-scatter`. It is far above the rounding error of a
/// share, and far below any share that matters.
const SHARE_TOLERANCE: f64 = 1e-12;

/// The arguments of `shardlab advise`.
#[derive(Debug, Clone, clap::Args)]
#[command(after_long_help = file_commands())]
pub struct AdviseArgs {
    #[command(flatten)]
    inputs: InputArgs,
    /// Print the report as JSON, which --design can read back.
    #[arg(long)]
    json: bool,
    /// Do not simulate how the target's hash places a sample of rows.
    #[arg(long)]
    no_simulation: bool,
    /// Write the target's definitions, a runbook, an HTML report, a scenario and design.json to
    /// this directory.
    #[arg(long, value_name = "DIR")]
    export: Option<PathBuf>,
    /// Exit with 1 if more than this share of the calls, such as `5%`, scatters under the saved
    /// design, is refused by the target or is not understood.
    #[arg(long, value_name = "SHARE", requires = "design", value_parser = parse_share)]
    max_scatter: Option<f64>,
}

/// The output of `--json`. With the report's options, `tables` and `schema` form a `SavedDesign`.
#[derive(serde::Serialize)]
struct JsonReport<'a> {
    tables: &'a [TableDesign],
    #[serde(flatten)]
    report: &'a Report,
    schema: Option<&'a Schema>,
}

/// The end of the long help, which lists the commands that produce the input files.
fn file_commands() -> String {
    COMMANDS
        .map(|InputCommand { title, command }| {
            format!("{title}:\n  {}", command.replace('\n', "\n  "))
        })
        .join("\n\n")
}

fn parse_share(text: &str) -> Result<f64> {
    let share = match text.strip_suffix('%') {
        Some(percent) => percent.trim().parse::<f64>()? / 100.0,
        None => text.parse()?,
    };
    if (0.0..=1.0).contains(&share) {
        Ok(share)
    } else {
        Err("expected a share such as 5% or 0.05".into())
    }
}

/// Runs the command. Returns false if the design exceeds `--max-scatter`.
pub fn advise(args: &AdviseArgs) -> Result<bool> {
    with_printable_error(run(args))
}

fn run(args: &AdviseArgs) -> Result<bool> {
    let mut advisor = args.inputs.advisor()?;
    let finalists = if args.no_simulation { 0 } else { advisor.ranking.candidates.len() };
    for number in 1..=finalists {
        if io::stderr().is_terminal() {
            eprintln!("Simulating design {number} of {finalists}");
        }
        advisor.simulate_next();
    }
    let report = advisor.report();
    // The export may replace the saved design, so the check reads it first.
    let checked_design =
        args.max_scatter.map(|_| checked_design(&advisor, &args.inputs)).transpose()?;
    if let Some(directory) = &args.export {
        write_export(&advisor, &report, directory, &args.inputs)?;
    }
    let output = if args.json {
        let SavedDesign { tables, schema, .. } =
            &SavedDesign::new(&advisor, &report.candidates[0].design);
        printable_json(&JsonReport { tables, report: &report, schema: schema.as_ref() })?
    } else {
        report::text(&report)
    };
    writeln!(io::stdout(), "{}", output.trim_end())?;
    let check = args.max_scatter.zip(checked_design);
    check.map_or(Ok(true), |(limit, design)| is_within(&advisor, &design, limit))
}

/// The recommended design, as `shardlab record --design` would check it. A key that the saved
/// design backfills remains new to the application even after the column has joined the schema.
fn checked_design(advisor: &Advisor, inputs: &InputArgs) -> Result<RoutedDesign> {
    let mut design = advisor.ranking.candidates[0].design.clone();
    for saved in inputs.saved_design()?.tables {
        let is_same =
            |placed: &&mut TableDesign| placed.table == saved.table && placed.key == saved.key;
        if saved.placement == Placement::Backfill
            && let Some(placed) = design.tables.iter_mut().find(is_same)
            && placed.placement == Placement::Sharded
        {
            (placed.placement, placed.backfill) = (saved.placement, saved.backfill);
        }
    }
    Ok(RoutedDesign::new(&advisor.input.schema, &design, advisor.options.target)?)
}

/// Whether the calls that scatter, are refused or were not understood together stay within `limit`.
fn is_within(advisor: &Advisor, design: &RoutedDesign, limit: f64) -> Result<bool> {
    let templates = &advisor.input.workload.templates;
    let calls: f64 = templates.iter().map(|template| template.calls as f64).sum();
    if calls == 0.0 {
        return Err("--max-scatter needs a query log or pg_stat_statements".into());
    }
    let (mut scatter, mut unknown) = (0.0, 0.0);
    for template in templates {
        match design.route(&template.sql) {
            Some(Route::Scatter | Route::Refused) => scatter += template.calls as f64 / calls,
            Some(_) => {}
            None => unknown += template.calls as f64 / calls,
        }
    }
    eprintln!(
        "{:.2} % of the calls scatter or are refused, and {:.2} % were not understood; \
         the limit is {:.2} %",
        scatter * 100.0,
        unknown * 100.0,
        limit * 100.0
    );
    Ok(!exceeds(scatter + unknown, limit))
}

/// A share that equals the limit must pass, although `1.0 - 0.95` is slightly more than `0.05`.
fn exceeds(share: f64, limit: f64) -> bool {
    share > limit + SHARE_TOLERANCE
}

fn write_export(
    advisor: &Advisor,
    report: &Report,
    directory: &Path,
    inputs: &InputArgs,
) -> Result<()> {
    let design = &report.candidates[0].design;
    let mut export = advisor.export(report);
    export.files.push(ExportFile { name: "report.html".into(), text: report::html(report) });
    export.files.push(SavedDesign::new(advisor, design).to_file());
    match simulate::scenario(advisor, design) {
        Ok(text) => export.files.push(ExportFile { name: "design.lab".into(), text }),
        Err(error) => eprintln!("warning: no scenario was written: {}", single_line(&error)),
    }
    let mut paths = export.files.iter().map(|file| directory.join(&file.name));
    if let Some(path) = paths.find(|path| inputs.contains_file(path)) {
        return in_file(&path, Err("refusing to overwrite an input file"));
    }
    in_file(directory, fs::create_dir_all(directory))?;
    for file in &export.files {
        let path = directory.join(&file.name);
        in_file(&path, fs::write(&path, &file.text))?;
    }
    eprintln!(
        "Wrote {} files to {}. {}",
        export.files.len(),
        directory.display(),
        export.validation
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::{exceeds, parse_share};

    #[test]
    fn a_share_at_the_limit_does_not_exceed_it() {
        let limit = parse_share("5%").unwrap();
        assert!(!exceeds(1.0 - 19.0 / 20.0, limit));
        assert!(exceeds(0.050_001, limit));
    }
}
