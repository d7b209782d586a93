//! Integration tests of `shardlab-lab-ids`.

mod activity;
mod evidence;
mod long_runs;
mod scenarios;

use shardlab_runtime::lab::Registry;
use shardlab_testkit::bugs;

static LABS: Registry = Registry::new(&[&shardlab_lab_ids::LAB]);

/// A pinned case is a scenario, `tests/bugs/<keyword>.lab`, that exposes the bug.
#[test]
fn every_planted_bug_has_a_pinned_failing_case() {
    bugs::assert_all_pinned(LABS, env!("CARGO_MANIFEST_DIR"));
}
