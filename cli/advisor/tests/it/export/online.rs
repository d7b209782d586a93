//! `shardlab verify --migrate` on real servers, with the exported scripts and with broken ones.

use super::cases::{Case, HOSTILE, fixture, sharded_by_first_column};
use shardlab_advisor::Advisor;
use shardlab_advisor::input::{InMemoryFile, read_all};
use shardlab_advisor::model::{ExportFile, Input, Options, Pin, Placement, TableDesign, Target};
use shardlab_advisor_cli::servers::Package;
use shardlab_advisor_cli::verify::{Experiment, MigrationReport, Servers};
use shardlab_test_scale::report_skipped;
use std::sync::{Mutex, PoisonError};

const LOST_ON_THE_WAY: &str = "acknowledged writes were lost on the way to the target";
const PAUSE: &str = "    CALL shardlab.pause_writes(writable);\n";

/// Rehearsals measure time, so they take turns.
static MACHINE: Mutex<()> = Mutex::new(());

/// The replacement of some text in an exported file.
pub(super) struct PlantedBug<'a> {
    file: &'a str,
    old: &'a str,
    new: &'a str,
}

pub(super) fn advisor(Case { schema, design, .. }: Case) -> Advisor {
    let pin = |TableDesign { table, placement, key, global_indexes, .. }| {
        let has_key = Placement::has_key(placement);
        let (placement, key) = ((!has_key).then_some(placement), has_key.then_some(key));
        Pin { table, placement, key, global_indexes: Some(global_indexes) }
    };
    let pins = design.tables.into_iter().map(pin).collect();
    let options = Options { target: Target::Postgres, shards: 2, pins, ..Options::default() };
    Advisor::new(Input { schema, ..Input::default() }, options).unwrap()
}

/// `None` if PostgreSQL is missing.
pub(super) fn rehearse(advisor: &Advisor, bug: Option<&PlantedBug<'_>>) -> Option<MigrationReport> {
    Package::POSTGRES.find(None).map_err(report_skipped).ok()?;
    let _turn = MACHINE.lock().unwrap_or_else(PoisonError::into_inner);
    let plant = |files: &mut [ExportFile]| {
        if let Some(PlantedBug { file, old, new }) = bug {
            let file = files.iter_mut().find(|found| found.name == *file).unwrap();
            assert!(file.text.contains(old), "{old}");
            file.text = file.text.replace(old, new);
        }
    };
    let experiment = Experiment::new(advisor).unwrap();
    let report = experiment.rehearse_migration(&Servers::default(), plant).unwrap();
    println!("{report}");
    Some(report)
}

fn assert_fails(bug: &PlantedBug<'_>, failure: &str) {
    let Some(report) = rehearse(&advisor(fixture("")), Some(bug)) else { return };
    assert!(!report.passed && report.failures.iter().any(|found| found.contains(failure)));
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn no_write_is_lost_under_hostile_names() {
    let Some(report) = rehearse(&advisor(fixture(HOSTILE)), None) else { return };
    assert!(report.passed);
    assert!(report.to_string().contains("does not cover your partitioning"));
    let [forward, back] = &report.phases[..] else { panic!("a phase is missing") };
    for counts in [forward.on_source, forward.on_target, back.on_target, back.on_source] {
        assert!(counts.inserts > 0 && counts.updates > 0 && counts.deletes > 0);
    }
    assert!(forward.on_source.key_updates > 0);
    for step in forward.steps.iter().chain(&back.steps) {
        assert!(step.interruptions > 0 && step.completions == 2, "{}", step.name);
    }
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn no_write_is_lost_with_the_recommended_design_of_an_example() {
    let bytes = include_bytes!("../../../../../static/advisor/shop/schema.sql");
    let input = read_all(&[InMemoryFile { name: "schema.sql", bytes }]).unwrap();
    let options = Options { shards: 3, ..Options::default() };
    let Some(report) = rehearse(&Advisor::new(input, options).unwrap(), None) else { return };
    assert!(report.passed);
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn excuses_generated_values_that_break_a_constraint() {
    let case = sharded_by_first_column(
        "create table ranges (id serial primary key, low integer not null, high integer not null,
            check (low % 3 <= high % 3));",
    );
    let Some(report) = rehearse(&advisor(case), None) else { return };
    assert!(report.passed);
    assert!(report.phases[0].on_source.refused > 0 && report.phases[0].on_target.refused > 0);
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn fails_without_the_fence() {
    let (old, new) = ("IF to_regclass('shardlab.closed') IS NOT NULL THEN", "IF false THEN");
    assert_fails(&PlantedBug { file: "migration-fence.sql", old, new }, LOST_ON_THE_WAY);
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn fails_if_the_switch_does_not_wait_for_a_lagging_shard() {
    let lock_without_waiting = "
        PERFORM shardlab.ask('shard_0', 'ALTER SUBSCRIPTION shardlab_forward_shard_0 DISABLE');
        PERFORM pg_sleep(1);
        CALL shardlab.open_connection(shardlab.gate_of(writable), writable);
        PERFORM shardlab.ask(shardlab.gate_of(writable), 'BEGIN; LOCK TABLE shardlab.gate');";
    let bug = PlantedBug { file: "migration-switch.sql", old: PAUSE, new: lock_without_waiting };
    assert_fails(&bug, LOST_ON_THE_WAY);
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn fails_if_the_way_back_drops_the_targets_writes() {
    let old = "CALL shardlab.reverse_streams();\n        CALL shardlab.hand_over('target');";
    let new = "CALL shardlab.drop_streams('reverse'); PERFORM pg_sleep(1);
        PERFORM shardlab.ask('coordinator', 'LOCK shardlab.gate; CALL shardlab.close_gate()');";
    let bug = PlantedBug { file: "migration-switch.sql", old, new };
    assert_fails(&bug, "lost on the way back to the source");
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn fails_if_the_sequences_stay_behind() {
    let (old, new) = ("PERFORM setval(", "PERFORM (");
    let bug = PlantedBug { file: "migration-sequences.sql", old, new };
    assert_fails(&bug, "a sequence returned a value twice");
}

/// A statement trigger on the coordinator, which raises `sqlstate` if `condition` holds.
struct FailingTrigger<'a> {
    event: &'a str,
    table: &'a str,
    condition: &'a str,
    sqlstate: &'a str,
}

fn assert_fails_with_trigger(trigger: &FailingTrigger<'_>, failure: &str) {
    let FailingTrigger { event, table, condition, sqlstate } = trigger;
    let old = "SET standard_conforming_strings = on;";
    let new = format!(
        "{old} CREATE SEQUENCE sharding.calls;
        CREATE FUNCTION planted() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN
            IF {condition} THEN RAISE SQLSTATE '{sqlstate}'; END IF; RETURN NULL; END$$;
        CREATE TRIGGER zz_planted BEFORE {event} ON {table} EXECUTE FUNCTION planted();"
    );
    assert_fails(&PlantedBug { file: "after-load.sql", old, new: &new }, failure);
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn fails_if_the_target_rejects_inserts_and_deletes() {
    let (event, table) = ("INSERT OR DELETE", "crops");
    let trigger = FailingTrigger { event, table, condition: "true", sqlstate: "P0001" };
    assert_fails_with_trigger(&trigger, "DELETE on \"crops\" failed on the target");
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn fails_if_an_excusable_error_hits_every_update_of_a_table() {
    let (event, table) = ("UPDATE", "plans");
    let trigger = FailingTrigger { event, table, condition: "true", sqlstate: "23514" };
    assert_fails_with_trigger(&trigger, "the target acknowledged no UPDATE on \"plans\"");
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn fails_after_an_outage_that_is_not_read_only() {
    let (event, table) = ("INSERT OR UPDATE OR DELETE", "users");
    let condition = "nextval('sharding.calls') <= 3";
    let trigger = FailingTrigger { event, table, condition, sqlstate: "57P03" };
    assert_fails_with_trigger(&trigger, "(SQLSTATE 57P03)");
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn the_checksums_find_a_corrupted_row() {
    // One shard's copy of a reference table keeps its number of rows.
    let old = "SET standard_conforming_strings = on;";
    let new = "SET shardlab.allow_writes = on; UPDATE plans SET price = price + 1;";
    let bug = PlantedBug { file: "shard-1-after-load.sql", old, new };
    assert_fails(&bug, "compare failed: the checksums differ: plans");
}
