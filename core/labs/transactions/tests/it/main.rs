//! Integration tests of `shardlab-lab-transactions`.

mod evidence;
mod long_runs;
mod measurement;
mod replication;
mod sessions;

use shardlab_runtime::lab::Registry;
use shardlab_testkit::bugs;

static LABS: Registry = Registry::new(&[&shardlab_lab_transactions::LAB]);

/// Each deliberate bug that a scenario can enable needs a scenario in `tests/bugs` that exposes it.
#[test]
fn every_planted_bug_has_a_pinned_failing_case() {
    bugs::assert_all_pinned(LABS, env!("CARGO_MANIFEST_DIR"));
}
