//! Integration tests of `shardlab-lab-ring`.

mod controller;
mod duplicates;
mod durability;
mod evidence;
mod groups;
mod long_runs;
mod options;
mod overload;
mod swarm;

use shardlab_runtime::lab::Registry;
use shardlab_testkit::bugs;

static LABS: Registry = Registry::new(&[&shardlab_lab_ring::LAB]);

/// A *pinned* case is a checked-in scenario that fails when the bug is enabled.
#[test]
fn every_planted_bug_has_a_pinned_failing_case() {
    bugs::assert_all_pinned(LABS, env!("CARGO_MANIFEST_DIR"));
}
