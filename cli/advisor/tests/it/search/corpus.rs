//! Scores the advice against the known keys of real schemas.

use super::{advise, best, outline};
use shardlab_advisor::input::{InMemoryFile, read_all};
use shardlab_advisor::model::{Design, Input};
use shardlab_test_scale::corpora;
use std::fs;
use std::path::{Path, PathBuf};

pub(super) const CASES: [&str; 9] = [
    "citus-ads",
    "citus-tutorial",
    "hatchet",
    "smallbank",
    "tatp",
    "temporal",
    "tpcc",
    "twitter",
    "wikipedia",
];

pub(super) const ALL_FILES: [&str; 6] = [
    "schema.sql",
    "statements.csv",
    "pg_stat_statements.csv",
    "log.csv.gz",
    "pg_stats.csv",
    "sizes.csv",
];

#[derive(Default, Debug)]
struct Score {
    advisor: usize,
    baseline: usize,
    known: usize,
}

/// The directory of a case. A downloaded corpus lacks the `schema.sql` of several cases, and then
/// this reports the current test as skipped.
pub(super) fn directory_or_skip(case: &str) -> Option<PathBuf> {
    let schema = corpora::find_or_skip(&format!("schemas/{case}/schema.sql"))?;
    schema.parent().map(Path::to_owned)
}

pub(super) fn read(case: &Path, names: &[&str]) -> Input {
    let files: Vec<_> =
        names.iter().filter_map(|&name| Some((name, fs::read(case.join(name)).ok()?))).collect();
    read_all(&files.iter().map(|(name, bytes)| InMemoryFile { name, bytes }).collect::<Vec<_>>())
        .unwrap()
}

/// `truth` is a row of `truth.csv`: table, alternative keys, placement and basis.
fn matches(design: &Design, truth: &[&str]) -> bool {
    let table = design.table(truth[0]).unwrap();
    table.placement.keyword() == truth[2]
        && truth[1].split('|').any(|key| key == table.key.join(","))
}

fn score(files: &[&str]) {
    // The known keys and the recorded workloads have no public source, so a download lacks them.
    if corpora::find_or_skip("schemas/tpcc/truth.csv").is_none() {
        return;
    }
    let corpus = corpora::find("schemas").unwrap();
    let (mut published, mut references, mut inferred) = <(Score, Score, Score)>::default();
    for case in CASES {
        let advisor = advise(read(&corpus.join(case), files));
        let baseline =
            advisor.ranking.candidates.iter().find(|candidate| candidate.is_baseline).unwrap();
        for line in fs::read_to_string(corpus.join(case).join("truth.csv")).unwrap().lines().skip(1)
        {
            let truth: Vec<&str> = line.split(',').collect();
            let score = match truth[2..] {
                ["reference", "published", ..] => &mut references,
                [_, "published", ..] => &mut published,
                _ => &mut inferred,
            };
            score.known += 1;
            score.baseline += usize::from(matches(&baseline.design, &truth));
            if matches(best(&advisor), &truth) {
                score.advisor += 1;
            } else {
                let tables = best(&advisor).table(truth[0]).cloned().into_iter().collect();
                println!("{case}: {} instead of {}", outline(&Design { tables })[0], truth[1]);
            }
        }
    }
    println!(
        "{files:?}\npublished: {published:?}\nreferences: {references:?}\ninferred: {inferred:?}"
    );
    assert!(references.advisor * 10 >= references.known * 9);
    assert!(published.advisor * 10 >= published.known * 9);
    assert!(published.advisor > published.baseline && inferred.advisor > inferred.baseline);
}

#[test]
#[ignore = "full tier: reads the corpus"]
fn all_files_give_the_known_keys() {
    score(&ALL_FILES);
}

#[test]
#[ignore = "full tier: reads the corpus"]
fn statements_give_the_known_keys() {
    score(&["schema.sql", "statements.csv"]);
}

#[test]
#[ignore = "full tier: reads the corpus"]
fn schemas_alone_give_the_known_keys() {
    score(&["schema.sql"]);
}
