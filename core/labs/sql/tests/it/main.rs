//! Integration tests of `shardlab-lab-sql`.

mod anomalies;
mod atomicity;
mod caching;
mod cases;
mod checkers;
mod clock;
mod closeup;
mod cluster;
mod combined_sweep;
mod compaction;
mod consumers;
mod cpu_scale;
mod crash_points;
mod demonstrations;
mod duplicates;
mod evidence;
mod execution_budget;
mod false_alarms;
mod feed_schemas;
mod garbage;
mod geography;
mod growth;
mod hot_key_checks;
mod hot_keys;
mod idle;
mod job_availability;
mod job_constraints;
mod job_control;
mod job_cut_overs;
mod job_latency;
mod job_support;
mod journal;
mod keywords;
mod late_messages;
mod lifecycle;
mod limits;
mod load;
mod meeting_features;
mod metrics;
mod part_combinations;
mod part_ddl;
mod part_failures;
mod part_pruning;
mod plan_faults;
mod prepared;
mod profile;
mod pruning;
mod random_faults;
mod random_schemas;
mod residency;
mod schema_parts;
mod settings;
mod spelling;
mod statement_views;
mod sweep;
mod time_partitions;
mod verdicts;
mod view_models;
mod workbench;

use shardlab_runtime::lab::Registry;
use shardlab_testkit::bugs;

static LABS: Registry = Registry::new(&[&shardlab_lab_sql::LAB]);

/// Each deliberately planted bug needs a scenario in `tests/bugs` in which a checker catches it.
#[test]
fn every_planted_bug_has_a_pinned_failing_case() {
    bugs::assert_all_pinned(LABS, env!("CARGO_MANIFEST_DIR"));
}
