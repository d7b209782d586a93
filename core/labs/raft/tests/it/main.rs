//! Integration tests of `shardlab-lab-raft`.

mod clients;
mod closeup;
mod diagnostics;
mod evidence;
mod faults;
mod long_runs;
mod multi_group;
mod options;
mod recovery;
mod sweep;
mod views;

use shardlab_runtime::lab::Registry;
use shardlab_testkit::bugs;

static LABS: Registry = Registry::new(&[&shardlab_lab_raft::LAB]);

/// A pinned case is a scenario, `tests/bugs/<keyword>.lab`, that exposes the bug.
#[test]
fn every_planted_bug_has_a_pinned_failing_case() {
    bugs::assert_all_pinned(LABS, env!("CARGO_MANIFEST_DIR"));
}
