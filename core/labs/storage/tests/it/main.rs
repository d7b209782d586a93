//! Integration tests of `shardlab-lab-storage`.

mod closeup;
mod engines;
mod evidence;
mod measurement;

use shardlab_runtime::lab::Registry;
use shardlab_testkit::bugs;

static LABS: Registry = Registry::new(&[&shardlab_lab_storage::LAB]);

/// A planted bug is a deliberate defect that a scenario can enable. Its pinned case is a scenario,
/// `tests/bugs/<keyword>.lab`, that exposes it.
#[test]
fn every_planted_bug_has_a_pinned_failing_case() {
    bugs::assert_all_pinned(LABS, env!("CARGO_MANIFEST_DIR"));
}
