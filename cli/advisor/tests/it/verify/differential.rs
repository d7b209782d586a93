//! Compares the routing analysis with real servers on many kinds of statement.

use super::{installed, pin};
use shardlab_advisor::Advisor;
use shardlab_advisor::input::{InMemoryFile, read_all};
use shardlab_advisor::model::{Options, Pin, Target};
use shardlab_advisor_cli::servers::Package;
use shardlab_advisor_cli::verify::{Exception, Experiment, Servers, StatementCheck, Verification};
use std::{fs, path::Path};

const MIN_ROUNDS: usize = 6;
/// A shorter file would be read as a list of statements, whose arguments do not count.
const MIN_LOG_LENGTH: usize = 100;

/// A line of `statements.txt`.
struct Case {
    outcome: String,
    sql: String,
}

fn fixture(name: &str) -> String {
    fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/it/verify").join(name))
        .unwrap()
}

fn parse_cases(text: &str) -> Vec<Case> {
    let lines = text.lines().map(str::trim).filter(|line| !line.starts_with("--"));
    let pairs = lines.filter_map(|line| line.split_once(' '));
    pairs.map(|(outcome, sql)| Case { outcome: outcome.into(), sql: sql.trim().into() }).collect()
}

fn rounds(cases: &[Case]) -> usize {
    MIN_LOG_LENGTH.div_ceil(cases.len()).max(MIN_ROUNDS)
}

/// An advisor for a log that has every case once in each round.
fn advisor(cases: &[Case], target: Target) -> Advisor {
    let round = |number: usize| {
        cases.iter().map(move |case| case.sql.replace('#', &number.to_string()) + ";\n")
    };
    let (schema, log) =
        (fixture("schema.sql"), (1..=rounds(cases)).flat_map(round).collect::<String>());
    let input = read_all(&[
        InMemoryFile { name: "schema.sql", bytes: schema.as_bytes() },
        InMemoryFile { name: "log.sql", bytes: log.as_bytes() },
    ]);
    let own_choices = if target == Target::MongoDb {
        "plans=unsharded stock=warehouse"
    } else {
        "plans=reference stock=warehouse,product_id"
    };
    let common_choices = "jobs=unsharded users=id/email orders=user_id tickets=user_id/code \
        replies=user_id products=id sessions=token tags=name days=day visits=user_id \
        rates=amount ticks=at codes=code";
    let choices = [own_choices, common_choices].into_iter().flat_map(str::split_whitespace);
    let pins: Vec<Pin> = choices.map(pin).collect();
    Advisor::new(input.unwrap(), Options { target, shards: 4, pins, ..Options::default() }).unwrap()
}

/// The result of a run, with the position in it of each case's template.
struct Run {
    result: Verification,
    templates: Vec<usize>,
}

fn run(cases: &[Case], target: Target) -> Run {
    let advisor = advisor(cases, target);
    let experiment = Experiment::new(&advisor).unwrap();
    let calls: Vec<_> = experiment.dataset.transactions.iter().flatten().collect();
    assert_eq!(calls.len(), cases.len() * rounds(cases), "a statement was not understood");
    let templates = calls[..cases.len()].iter().map(|call| call.template).collect();
    Run { result: experiment.run(&Servers::default()).unwrap(), templates }
}

/// The routes and exceptions of a template's calls, in the words of `statements.txt`.
fn outcome(check: &StatementCheck) -> String {
    let routes = check.observed_routes.keys().map(|route| route.keyword().to_owned());
    let keyword =
        |exception: &Exception| serde_json::to_string(exception).unwrap().replace('"', "");
    routes.chain(check.exceptions.keys().map(keyword)).collect::<Vec<_>>().join(",")
}

fn assert_outcomes(cases: &[Case], Run { result, templates }: &Run) {
    let mut wrong = Vec::new();
    for (case, &template) in cases.iter().zip(templates) {
        let found = outcome(&result.statements[template]);
        if found != case.outcome {
            wrong.push(format!("expected {}, found {found}: {}", case.outcome, case.sql));
        }
    }
    assert!(wrong.is_empty(), "{result}\n{}", wrong.join("\n"));
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn postgres_confirms_the_route_of_every_statement() {
    let Some(_) = installed(Package::POSTGRES) else { return };
    let cases = parse_cases(&fixture("statements.txt"));
    let run = run(&cases, Target::Postgres);
    assert_outcomes(&cases, &run);
    assert!(run.result.passed, "{}", run.result);
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn logged_arguments_that_need_more_than_the_route_refute_the_figures() {
    let Some(_) = installed(Package::POSTGRES) else { return };
    let cases = parse_cases(&fixture("worse-statements.txt"));
    let run = run(&cases, Target::Postgres);
    assert_outcomes(&cases, &run);
    assert_eq!(run.result.failures, ["the report's figures differ"], "{}", run.result);
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn a_table_that_the_statement_does_not_need_may_go_unread() {
    let Some(_) = installed(Package::POSTGRES) else { return };
    let cases = parse_cases(&fixture("unread-statements.txt"));
    assert_outcomes(&cases, &run(&cases, Target::Postgres));
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn a_table_that_the_export_has_lost_is_a_difference() {
    let Some(_) = installed(Package::POSTGRES) else { return };
    let advisor =
        advisor(&parse_cases("- select * from tags where name = 'tag#'"), Target::Postgres);
    let mut experiment = Experiment::new(&advisor).unwrap();
    // The coordinator then answers with a constant-false filter, as it does for a contradiction.
    experiment.edit_export = |setup| {
        setup.coordinator_after_load.push("ALTER TABLE tags DETACH PARTITION shard_0.tags".into());
    };
    let result = experiment.run(&Servers::default()).unwrap();
    assert!(!result.passed, "{result}");
    assert!(result.to_string().contains("tags was used on the shards {}"), "{result}");
}

#[test]
#[ignore = "full tier: needs MongoDB"]
fn mongodb_confirms_the_routes_of_the_requests() {
    let Some(_) = installed(Package::MONGODB) else { return };
    let Run { result, .. } = run(&parse_cases(&fixture("statements.txt")), Target::MongoDb);
    assert!(result.passed && result.coverage > 0.8, "{result}");
    // MongoDB places each collection at random, so the transactions confirm nothing.
    assert!(result.to_string().contains("undecided  Cross-shard transactions"), "{result}");
}
