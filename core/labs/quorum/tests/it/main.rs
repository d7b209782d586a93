//! Integration tests of `shardlab-lab-quorum`.

mod client_restarts;
mod dynamo;
mod evidence;
mod faults;
mod gossip;
mod options;
mod pbs; // Probabilistically bounded staleness (Bailis et al., 2012).
mod regressions;
mod swarm;
mod sweep;
mod views;

use shardlab_runtime::lab::Registry;
use shardlab_testkit::bugs;

static LABS: Registry = Registry::new(&[&shardlab_lab_quorum::LAB]);

/// A pinned case is a scenario in `tests/bugs` that exposes one planted bug.
#[test]
fn every_planted_bug_has_a_pinned_failing_case() {
    bugs::assert_all_pinned(LABS, env!("CARGO_MANIFEST_DIR"));
}

#[test]
#[ignore = "full tier: shrinking reruns each scenario many times"]
fn pinned_cases_shrink_to_a_few_statements() {
    const MAX_STATEMENTS: usize = 14;
    for case in bugs::pinned_cases(env!("CARGO_MANIFEST_DIR")) {
        bugs::assert_shrinks(LABS, &case.text, MAX_STATEMENTS);
    }
}
