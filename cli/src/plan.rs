//! `shardlab plan`: sizes a cluster, and optionally tests the plan in the simulator.
//!
//! The arithmetic is in `shardlab-capacity`. This module turns the planner's input fields into
//! options, and prints the plan as text or JSON.

use clap::error::ErrorKind;
use clap::{Arg, ArgMatches, Command};
use serde_json::json;
use shardlab::LABS;
use shardlab::session::{Session, encode_link};
use shardlab_capacity::{FIELDS, Inputs, LoadTest, Measurement, Plan, Table};

use crate::terminal::format_table;

/// The plan cannot be turned into a load test, or the test did not finish.
#[derive(Debug, thiserror::Error)]
#[error("cannot run the plan: {0}")]
pub struct PlanError(&'static str);

/// Arguments of `shardlab plan`.
#[derive(Debug, Clone, clap::Args)]
pub struct PlanArgs {
    /// Simulate the peak load, scaled down, and compare the result with the prediction.
    #[arg(long)]
    run: bool,
    /// Print the plan as JSON.
    #[arg(long)]
    json: bool,
    /// Print only the scenario that `--run` simulates.
    #[arg(long, conflicts_with_all = ["run", "json"])]
    scenario: bool,
    #[command(flatten)]
    inputs: InputArgs,
}

/// One option for each of the planner's fields. The `clap` traits are implemented by hand, so that
/// the options follow the same table of fields as the form on the page.
#[derive(Debug, Clone)]
struct InputArgs(Inputs);

impl clap::Args for InputArgs {
    fn augment_args(command: Command) -> Command {
        command.args(FIELDS.iter().map(|field| {
            let arg = Arg::new(field.key).long(field.key).value_name("N").help(field.label);
            arg.default_value(field.default).help_heading(field.section.title())
        }))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl clap::FromArgMatches for InputArgs {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let value = |key| matches.get_one::<String>(key).map(|text| (key, text.as_str()));
        Inputs::parse(FIELDS.iter().filter_map(|field| value(field.key)))
            .map(Self)
            .map_err(|error| clap::Error::raw(ErrorKind::ValueValidation, error))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

/// A load test of the plan, and what the simulation of it measured.
struct TestRun {
    test: LoadTest,
    measured: Measurement,
}

/// Returns whether the plan fits and, if it was run, kept up.
pub fn plan(args: &PlanArgs) -> Result<bool, PlanError> {
    let plan = Plan::new(args.inputs.0);
    if args.scenario {
        print!("{}", LoadTest::new(&plan).map_err(PlanError)?.scenario());
        return Ok(true);
    }
    let result = args.run.then(|| run(&plan)).transpose()?;
    let print = if args.json { print_json } else { print_text };
    print(&plan, result.as_ref());
    Ok(plan.fits() && result.is_none_or(|run| run.measured.keeps_up()))
}

fn run(plan: &Plan) -> Result<TestRun, PlanError> {
    let test = LoadTest::new(plan).map_err(PlanError)?;
    let mut session = Session::open(LABS, &test.scenario());
    session.run_to_end();
    let measured = test.measure(&session).ok_or(PlanError("the simulation did not finish"))?;
    Ok(TestRun { test, measured })
}

fn print_json(plan: &Plan, result: Option<&TestRun>) {
    let mut report = json!(plan);
    report["headline"] = json!(plan.headline());
    report["fits"] = json!(plan.fits());
    report["bottleneck"] = json!(plan.sizing.bottleneck());
    if let Some(TestRun { test, measured }) = result {
        report["run"] = json!({
            "description": test.description(),
            "scenario": test.scenario(),
            "predicted": test.prediction(),
            "measured": measured,
            "keeps_up": measured.keeps_up(),
        });
    }
    println!("{report}");
}

fn print_text(plan: &Plan, result: Option<&TestRun>) {
    println!("{}\n{}", plan.headline(), plan.explanation());
    print_table(plan.demand_table());
    print_table(plan.alternatives_table());
    if let Some(TestRun { test, measured }) = result {
        println!("\n{}\n{}", test.conclusion(measured), test.description());
        print_table(test.comparison_table(measured));
        println!("\nPlayground link: #{}", encode_link(&test.scenario()));
    }
}

fn print_table(Table { header, mut rows }: Table) {
    rows.insert(0, header);
    print!("\n{}", format_table(&rows));
}
