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

/// Runs every `step`th permutation on three shards, and also returns their number.
fn replay(name: &str, replicated: bool, step: usize) -> Option<Replayed> {
    let folder = corpora::find_or_skip("pg-isolation/specs")?;
    let LoadedSpec { spec, permutations } =
        load_spec(&folder.join(format!("{name}.spec")), name).expect(name);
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
    for replicated in [false, true] {
        let Some(Replayed { results, count }) = replay("multiple-row-versions", replicated, 1)
        else {
            return;
        };
        assert_eq!(results.matched + results.different_abort, count, "{results:?}");
    }
}
