//! Integration tests of `shardlab-lab-shards`.

mod compaction;
mod crash_points;
mod duplicates;
mod evidence;
mod metrics;
mod migration_sweep;
mod region_sweep;
mod regressions;
mod replication;
mod upstream_suites;
mod verification;

use shardlab_runtime::lab::Registry;
use shardlab_testkit::bugs;

static LABS: Registry = Registry::new(&[&shardlab_lab_shards::LAB]);

/// Each deliberately planted bug needs a scenario in `tests/bugs` in which a checker catches it.
#[test]
fn every_planted_bug_has_a_pinned_failing_case() {
    bugs::assert_all_pinned(LABS, env!("CARGO_MANIFEST_DIR"));
}
