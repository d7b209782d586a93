//! Replays PostgreSQL's isolation specs, if a copy exists, in process and on the replicated cluster.

use shardlab_conformance::isolation::{Backend, LoadedSpec, SpecResults, load_spec, run_spec};
use shardlab_test_scale::corpora;
use shardlab_testkit::scale;

/// The specs whose every permutation must give PostgreSQL's output.
const EXACT_SPECS: [&str; 15] = [
    "classroom-scheduling",
    "delete-abort-savept",
    "fk-contention",
    "insert-conflict-do-nothing",
    "nowait",
    "project-manager",
    "read-only-anomaly",
    "read-only-anomaly-2",
    "read-write-unique",
    "read-write-unique-2",
    "receipt-report",
    "simple-write-skew",
    "skip-locked",
    "total-cash",
    "two-ids",
];

/// The results of a sample of a spec's permutations, and the size of the sample.
struct Replayed {
    results: SpecResults,
    count: usize,
}

fn load(name: &str) -> Option<LoadedSpec> {
    let folder = corpora::find_or_skip("pg-isolation/specs")?;
    Some(load_spec(&folder.join(format!("{name}.spec")), name).expect(name))
}

/// Runs every `step`th permutation on three shards, and also returns their number.
fn replay(name: &str, replicated: bool, step: usize) -> Option<Replayed> {
    let LoadedSpec { spec, permutations } = load(name)?;
    // The first permutation is usually serial.
    let first = permutations.len() / 2 % step;
    let sample: Vec<_> = permutations.into_iter().skip(first).step_by(step).collect();
    assert!(!sample.is_empty(), "{name}");
    Some(Replayed {
        results: run_spec(&spec, &sample, Backend { shards: 3, replicated }),
        count: sample.len(),
    })
}

fn assert_exact_specs_match(replicated: bool, step: usize) {
    for name in EXACT_SPECS {
        let Some(Replayed { results, count }) = replay(name, replicated, step) else { return };
        assert_eq!(results.matched, count, "{name}: {results:?}");
    }
}

#[test]
fn specs_match_in_process() {
    assert_exact_specs_match(/* replicated */ false, 1);
}

#[test]
fn specs_match_on_the_replicated_cluster() {
    assert_exact_specs_match(/* replicated */ true, scale::step(23, 1));
}

/// The serialization failure occurs at another statement than in PostgreSQL.
#[test]
#[ignore = "full tier: loads a million rows"]
fn multiple_row_versions_is_serializable() {
    let Some(LoadedSpec { mut spec, permutations }) = load("multiple-row-versions") else { return };
    for replicated in [false, true] {
        if replicated {
            spec.setup = setup_in_batches();
        }
        let results = run_spec(&spec, &permutations, Backend { shards: 3, replicated });
        assert_eq!(results.matched + results.different_abort, permutations.len(), "{results:?}");
    }
}

/// Creates the same table as the setup of `multiple-row-versions`. That inserts a million rows with
/// one statement, which exceeds the memory budget of a simulated cluster.
fn setup_in_batches() -> Vec<String> {
    const BATCH_ROWS: usize = 250_000;
    let mut setup = vec!["create table t (id int not null, txt text)".to_owned()];
    for first in (1..=1_000_000).step_by(BATCH_ROWS) {
        let last = first + BATCH_ROWS - 1;
        setup.push(format!("insert into t (id) select generate_series({first}, {last})"));
    }
    setup.push("alter table t add primary key (id)".to_owned());
    setup
}
