//! The situations of the online migration that a rehearsal with random writes does not reach.
//!
//! Each test runs a Bash script from `fixtures/online` in the directory of an export.

use super::cases::{Case, HOSTILE, fixture, sharded_by_first_column, with_names};
use super::postgres::ENTER_ADDRESSES;
use super::rehearsal::Rehearsal;
use crate::search::large_tenant::invoicing;
use shardlab_advisor::Advisor;
use shardlab_advisor::model::{Options, Placement, TableDesign, Target};

const HELPERS: &str = include_str!("fixtures/online/common.sh");
const LAST_LINE: &str = "The script has ended";

pub(super) fn run(case: &Case, script: &str) {
    run_with_settings(case, script, &[]);
}

fn run_with_settings(case: &Case, script: &str, settings: &[&str]) {
    let Some(rehearsal) = Rehearsal::start_with_settings(Target::Postgres, "true", settings) else {
        return;
    };
    for database in ["source", "target", "shard0", "shard1"] {
        rehearsal.recreate(database);
    }
    // Exiting keeps the runbook's own commands from running.
    let script = format!("{ENTER_ADDRESSES}\n{HELPERS}\n{script}\necho {LAST_LINE}\nexit");
    let output = rehearsal.run(case, &script, "").unwrap();
    assert!(output.trim_end().ends_with(LAST_LINE), "{output}");
}

/// Runs a script on a source with this schema. A table is sharded by its first column, unless its
/// name begins with another placement. A backfilled table gets the key `org` of its first parent.
fn run_on_schema(schema: &str, script: &str) {
    let mut case = sharded_by_first_column(schema);
    for (placed, table) in case.design.tables.iter_mut().zip(&case.schema.tables) {
        let with_placement =
            |placement| TableDesign { table: table.name.clone(), placement, ..Default::default() };
        match table.name.split('_').next() {
            Some("reference") => *placed = with_placement(Placement::Reference),
            Some("unsharded") => *placed = with_placement(Placement::Unsharded),
            Some("backfilled") => {
                placed.placement = Placement::Backfill;
                placed.key = vec!["org".into()];
                placed.backfill = Some(table.foreign_keys[0].clone());
            }
            _ => {}
        }
    }
    run(&case, &format!("sql source \"$(cat <<'END'\n{schema}\nEND\n)\"\n{script}"));
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn handles_awkward_situations() {
    run(&fixture(""), include_str!("fixtures/online/situations.sh"));
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn leaves_data_behind_only_if_told_to() {
    run(&fixture(""), include_str!("fixtures/online/left-behind.sh"));
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn runs_no_code_that_a_role_has_planted() {
    run(&fixture(""), include_str!("fixtures/online/search-path.sh"));
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn fences_writes_that_bypass_the_coordinator() {
    run(&fixture(""), include_str!("fixtures/online/direct-writes.sh"));
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn names_a_row_that_the_source_refuses() {
    run(&fixture(""), include_str!("fixtures/online/conflicts.sh"));
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn the_printed_remedy_reopens_the_way_back() {
    run(&fixture(""), include_str!("fixtures/online/repair.sh"));
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn the_printed_remedy_works_without_a_shard() {
    run(&fixture(""), include_str!("fixtures/online/conflicts-without-shard.sh"));
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn repairs_rows_under_hostile_names() {
    // The SQL is read from a quoted here-document, which the shell leaves alone.
    let sql =
        |text: &str| format!("sql target \"$(cat <<'END'\n{}\nEND\n)\"", with_names(text, HOSTILE));
    let duplicate = "INSERT INTO <posts> (<id>, <author>) VALUES (60, 1), (60, 2);
        UPDATE <posts> SET <id> = 61 WHERE <id> = 60 AND <author> = 2";
    let lines = ["migrate", &sql(duplicate), "refuses repair step go-back", "step repair"];
    run(&fixture(HOSTILE), &(lines.join("\n") + "\nstep go-back"));
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn does_not_switch_while_inserts_lack_their_keys() {
    run(&fixture(""), include_str!("fixtures/online/missing-keys.sh"));
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn leaves_the_whole_gap_in_a_sequence() {
    run(&fixture(""), include_str!("fixtures/online/sequence-gap.sh"));
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn does_not_switch_while_writes_have_wrong_keys() {
    run(&fixture(""), include_str!("fixtures/online/wrong-keys.sh"));
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn names_the_orphans_that_the_target_has_sent_back() {
    run(&fixture(""), include_str!("fixtures/online/orphans.sh"));
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn explains_a_stopped_subscription_and_notices_a_skipped_change() {
    run(&fixture(""), include_str!("fixtures/online/stalls.sh"));
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn tells_a_starting_subscription_from_a_stopped_one() {
    let default_interval = ["wal_retrieve_retry_interval=5s"];
    run_with_settings(&fixture(""), include_str!("fixtures/online/starting.sh"), &default_interval);
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn keeps_the_rows_of_partitioned_tables() {
    run_on_schema(
        include_str!("fixtures/online/partitions.sql"),
        include_str!("fixtures/online/partitions.sh"),
    );
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn keeps_or_refuses_unusual_tables() {
    run_on_schema(
        include_str!("fixtures/online/unusual.sql"),
        include_str!("fixtures/online/unusual.sh"),
    );
}

#[test]
fn the_estimate_counts_the_pass_for_shard_numbers() {
    const TYPES: &str = "create type mood as enum ('a', 'b'); create domain code as integer;";
    let types = [("integer", 0), ("mood", 1000), ("code", 1000), ("money", 1000)];
    for (key_type, rows) in types {
        let mut case =
            sharded_by_first_column(&format!("{TYPES} create table t (k {key_type} primary key);"));
        case.schema.tables[0].rows = Some(1000);
        let runbook = case.file(Target::Postgres, "runbook.md");
        assert!(runbook.contains(&format!("| {rows} rows written")), "{key_type}: {runbook}");
    }
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn goes_back_without_a_shard() {
    run(&fixture(""), include_str!("fixtures/online/lost-shard.sh"));
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn keeps_the_writes_of_a_lost_shard_that_returns_in_time() {
    run(&fixture(""), include_str!("fixtures/online/returning-shard.sh"));
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn goes_back_without_the_coordinator() {
    run(&fixture(""), include_str!("fixtures/online/lost-coordinator.sh"));
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn cleans_up_without_the_source() {
    run(&fixture(""), include_str!("fixtures/online/lost-source.sh"));
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn works_with_scram_passwords() {
    run(&fixture(""), include_str!("fixtures/online/passwords.sh"));
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn the_reports_commands_isolate_a_tenant() {
    const SCHEMA: &str = "create table currencies (code text primary key);
        create table invoices (tenant_id bigint, id bigint,
            currency text references currencies deferrable initially deferred,
            primary key (tenant_id, id));
        create table invoice_lines (tenant_id bigint not null, invoice_id bigint not null,
            foreign key (tenant_id, invoice_id) references invoices);";
    let mut case = sharded_by_first_column(SCHEMA);
    let currencies = case.design.tables.iter_mut().find(|placed| placed.table == "currencies");
    *currencies.unwrap() = TableDesign {
        table: "currencies".into(),
        placement: Placement::Reference,
        ..TableDesign::default()
    };
    let options = Options { target: Target::Postgres, shards: 8, ..Options::default() };
    let advice = Advisor::new(invoicing(45), options).unwrap().report().isolation.unwrap();
    let mut lines = vec![format!("sql source '{SCHEMA}'")];
    for (step, number) in advice.steps.iter().zip(1..) {
        // The export has two shards, on which no tenant is large enough for this advice.
        let command =
            step.command.replace("MODULUS 8", "MODULUS 2").replace("VALUES (8)", "VALUES (2)");
        lines.push(format!("cat > step-{number} <<'END'\n{command}\nEND"));
    }
    lines.push(include_str!("fixtures/online/isolation.sh").into());
    run(&case, &lines.join("\n"));
}
