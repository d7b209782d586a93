//! Verifies the recommended designs for the examples and for other projects' workloads.

use super::installed;
use shardlab_advisor::Advisor;
use shardlab_advisor::input::{InMemoryFile, read_all};
use shardlab_advisor::model::{Options, Target};
use shardlab_advisor_cli::servers::Package;
use shardlab_advisor_cli::verify::{Experiment, Servers};
use shardlab_test_scale::corpora;
use std::fs;
use std::path::{Path, PathBuf};

const FILES: [&str; 5] =
    ["schema.sql", "statements.csv", "log.csv.gz", "pg_stats.csv", "sizes.csv"];
const CORPUS: [&str; 9] = [
    "hatchet",
    "sakila",
    "smallbank",
    "synapse",
    "tatp",
    "temporal",
    "tpcc",
    "twitter",
    "wikipedia",
];

fn examples() -> Vec<PathBuf> {
    let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../static/advisor");
    ["helpdesk", "social"].map(|name| examples.join(name)).into()
}

fn assert_verified(cases: &[PathBuf], target: Target) {
    let mut failed = Vec::new();
    for case in cases {
        let files = FILES.iter().filter_map(|&name| Some((name, fs::read(case.join(name)).ok()?)));
        let files: Vec<_> = files.collect();
        let files: Vec<_> =
            files.iter().map(|(name, bytes)| InMemoryFile { name, bytes }).collect();
        let options = Options { target, shards: 4, ..Options::default() };
        let advisor = Advisor::new(read_all(&files).unwrap(), options).unwrap();
        let result = Experiment::new(&advisor).unwrap().run(&Servers::default()).unwrap();
        println!("{}\n{result}\n", case.display());
        if !result.passed {
            failed.push(case);
        }
    }
    assert!(failed.is_empty(), "{failed:?}");
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn the_examples_are_verified_on_postgres() {
    let Some(_) = installed(Package::POSTGRES) else { return };
    assert_verified(&examples(), Target::Postgres);
}

#[test]
#[ignore = "full tier: needs MongoDB"]
fn the_examples_are_verified_on_mongodb() {
    let Some(_) = installed(Package::MONGODB) else { return };
    assert_verified(&examples(), Target::MongoDb);
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn the_corpus_is_verified_on_postgres() {
    let Some(_) = installed(Package::POSTGRES) else { return };
    // The recorded workloads have no public source, so a download lacks them.
    let Some(_) = corpora::find_or_skip("schemas/tpcc/log.csv.gz") else { return };
    let corpus = corpora::find("schemas").unwrap();
    assert_verified(&CORPUS.map(|name| corpus.join(name)), Target::Postgres);
}
