//! An export keeps the behavior of constraints and sequences, and names what it cannot keep.

use super::cases::{Case, sharded_by_first_column};
use super::migration::run;
use super::online::{advisor, rehearse};
use shardlab_advisor::export::refused_constraints;
use shardlab_advisor::input::redact;
use shardlab_advisor::model::{Input, Options, Placement, TableDesign, Target};

const SCHEMA: &str = include_str!("fixtures/agency.sql");
const ROWS: &str = include_str!("fixtures/agency-rows.sql");

/// The tables are sharded by agency, except for the reference table `kinds`.
fn agency() -> Case {
    let mut case = sharded_by_first_column(SCHEMA);
    for placed in &mut case.design.tables {
        match placed.table.as_str() {
            "staff" => placed.global_indexes.push("email".into()),
            "desks" => placed.global_indexes.push("phone".into()),
            "kinds" => {
                let (table, placement) = (placed.table.clone(), Placement::Reference);
                *placed = TableDesign { table, placement, ..TableDesign::default() };
            }
            _ => {}
        }
    }
    case
}

fn run_on_agency(script: &str) {
    let load = "psql -Xq -v ON_ERROR_STOP=1 -d source -c 'CREATE EXTENSION btree_gist' -f -";
    run(&agency(), &format!("{load} <<'END'\n{SCHEMA}{ROWS}END\n{script}"));
}

/// One line for each repair.
fn repairs(case: &Case, target: Target) -> String {
    let options = Options { target, ..Options::default() };
    let refused = refused_constraints(&case.schema, &case.design, &options);
    let lines = refused
        .into_iter()
        .map(|entry| [entry.table, entry.constraint, entry.reason, entry.repair].join(": "));
    lines.collect::<Vec<_>>().join("\n")
}

fn assert_contains(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part} is not in {text}");
    }
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn a_violated_constraint_changes_nothing() {
    run_on_agency(include_str!("fixtures/online/deferred.sh"));
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn sequences_continue_in_both_directions() {
    run_on_agency(include_str!("fixtures/online/sequences.sh"));
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn the_backfill_refuses_until_each_loss_is_reviewed() {
    run_on_agency(include_str!("fixtures/online/behavior.sh"));
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn the_rehearsal_needs_no_review() {
    let Some(report) = rehearse(&advisor(agency()), None) else { return };
    assert!(report.passed);
}

#[test]
fn citus_keeps_sequences_and_the_exclusion_on_its_key() {
    let sql = agency().file(Target::Citus, "citus.sql");
    assert_eq!(sql.matches(r#"nextval('"document_no"')"#).count(), 2, "{sql}");
    assert_contains(&sql, &["Receipt no", "increment by 50", "btree_gist", "(agency WITH =, "]);
    assert!(!sql.contains("one_per_room") && !sql.contains("DEFERRABLE"), "{sql}");
    assert_contains(&agency().file(Target::Citus, "online-constraints.sql"), &["one_per_room"]);
}

#[test]
fn lost_constraints_and_sequences_are_repairs() {
    let on_postgres = repairs(&agency(), Target::Postgres);
    assert_contains(&on_postgres, &["EXCLUDE (room WITH =)", "blocks the way back", "DO NOTHING."]);
    assert!(!on_postgres.contains("EXCLUDE (agency") && !on_postgres.contains("DEFERRABLE"));
    assert_contains(
        &repairs(&agency(), Target::Vitess),
        &[
            "EXCLUDE (agency",
            "UNIQUE (phone) DEFERRABLE",
            "Sequence Receipt no",
            "Sequence staff_numbers",
            "several of invoices, credit_notes",
        ],
    );
}

#[test]
fn a_constraint_that_the_application_cannot_defer_is_a_repair() {
    let case = sharded_by_first_column(
        "create table p (id int primary key deferrable);
        create table q (id int primary key);
        create table c (id int references q deferrable, n int, unique (id, n) deferrable);",
    );
    assert_contains(
        &repairs(&case, Target::Postgres),
        &[
            "PRIMARY KEY (id) DEFERRABLE: The export cannot",
            "FOREIGN KEY (id) DEFERRABLE: SET CONSTRAINTS",
            "UNIQUE (id, n) DEFERRABLE: SET CONSTRAINTS",
        ],
    );
    // Nothing is left to check at COMMIT, so the transactions do not pay for it.
    assert!(!case.file(Target::Postgres, "coordinator.sql").contains("deferred_checks"));
}

#[test]
fn unexported_objects_are_named() {
    let case = sharded_by_first_column(
        "create table t (id int primary key, rule int); create table trigger (id int);
        alter table only public.t enable row level security;
        create policy own on public.t using (id = 1);
        create or replace function public.touch() returns trigger language plpgsql
            as $$ begin return new; end $$;
        create trigger audit before update of id on t for each row execute function touch();
        create trigger gone after insert on t execute function touch();
        drop trigger if exists gone on t;
        create rule keep as on delete to t do instead nothing;",
    );
    let repairs = repairs(&case, Target::Postgres);
    let subjects = [
        "Row-level security: t: ",
        "Policies: own on t: ",
        "Triggers: audit on t: ",
        "Rules: keep: ",
        "Functions and procedures: touch: ",
    ];
    assert_contains(&repairs, &subjects);
    assert_contains(&case.file(Target::Postgres, "runbook.md"), &["own on t"]);
}

#[test]
fn a_share_link_names_the_exclusion_constraints_that_it_drops() {
    let mut case = agency();
    case.schema = redact(&Input { schema: case.schema, ..Input::default() }).schema;
    assert_contains(&repairs(&case, Target::Postgres), &["one_per_room on viewings"]);
    assert!(!case.file(Target::Postgres, "shard-0.sql").contains("EXCLUDE"));
}
