//! Integration tests of `shardlab-lab-commit`.

mod audits;
mod closeup;
mod closeup_evidence;
mod dslabs;
mod duplicates;
mod evidence;
mod long_runs;
mod measurement;
mod sequence;
mod sweep;
mod transfers;

use shardlab_runtime::lab::Registry;
use shardlab_testkit::bugs;

static LABS: Registry = Registry::new(&[&shardlab_lab_commit::LAB]);

/// A *pinned* case is a checked-in scenario that fails when the bug is enabled.
#[test]
fn every_planted_bug_has_a_pinned_failing_case() {
    bugs::assert_all_pinned(LABS, env!("CARGO_MANIFEST_DIR"));
}
