//! Integration tests of `shardlab-lab-placement`.

mod batches;
mod columns;
mod incremental;

use shardlab_runtime::lab::Registry;
use shardlab_testkit::bugs;

static LABS: Registry = Registry::new(&[&shardlab_lab_placement::LAB]);

/// A pinned case is a scenario, `tests/bugs/<keyword>.lab`, that exposes the bug.
#[test]
fn every_planted_bug_has_a_pinned_failing_case() {
    bugs::assert_all_pinned(LABS, env!("CARGO_MANIFEST_DIR"));
}

/// This lab has no invariant. The test fails if one is added without its emptiest run.
#[test]
fn invariants_need_evidence() {
    shardlab_testkit::evidence::assert_all_need_evidence(LABS, &[]);
}
