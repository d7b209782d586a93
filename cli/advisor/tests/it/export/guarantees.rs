//! An export keeps each guarantee of the schema, or says that it is lost.

use super::cases::{Case, fixture, sharded_by_first_column};
use super::rehearsal::Rehearsal;
use shardlab_advisor::export::refused_constraints;
use shardlab_advisor::model::{Options, Target};

const WIDENED: &str = "widened-foreign-keys.sql";
const VETS: &str = "create table vets (clinic int not null, id int primary key);";

fn visits(clauses: &str) -> Case {
    sharded_by_first_column(&format!(
        "{VETS} create table visits (clinic int not null, vet int references vets {clauses});"
    ))
}

/// The repairs of the constraints whose description contains `constraint`.
fn repairs(case: &Case, target: Target, constraint: &str) -> String {
    let options = Options { target, ..Options::default() };
    let refused = refused_constraints(&case.schema, &case.design, &options).into_iter();
    let matching = refused.filter(|entry| entry.constraint.contains(constraint));
    matching.map(|entry| entry.repair).collect::<Vec<_>>().join("\n")
}

#[test]
fn every_action_of_a_suggested_foreign_key_is_kept_or_warned_about() {
    for target in [Target::Postgres, Target::Citus, Target::Vitess] {
        for event in ["DELETE", "UPDATE"] {
            for effect in ["CASCADE", "SET NULL", "SET DEFAULT"] {
                let action = format!("ON {event} {effect}");
                let case = visits(&action);
                let (file, repair) = (case.file(target, WIDENED), repairs(&case, target, "(vet)"));
                let (comments, statement) = file.split_once("ALTER TABLE").unwrap();
                let is_kept =
                    event == "DELETE" && (effect == "CASCADE" || target == Target::Postgres);
                assert_eq!(statement.contains(&action), is_kept, "{file}");
                let is_restricted = !is_kept || effect == "SET DEFAULT";
                let warning = format!("Warning about {action}");
                assert_eq!(comments.contains(&warning), is_restricted, "{file}");
                assert_eq!(repair.contains(&warning), is_restricted, "{repair}");
            }
        }
    }
}

#[test]
fn a_foreign_key_that_is_widened_by_a_backfill_sets_only_its_own_columns() {
    let mut case = visits("on delete set null");
    case.schema.tables[1].columns.remove(0);
    case.design.tables[1].backfill = Some(case.schema.tables[1].foreign_keys[0].clone());
    let keys = case.file(Target::Postgres, "shard-0-after-load.sql");
    assert!(keys.contains(r#"ON DELETE SET NULL ("vet");"#), "{keys}");
    assert!(repairs(&case, Target::Citus, "SET NULL").contains("without this action"));
}

#[test]
fn a_declared_list_of_columns_stays_or_goes_with_its_action() {
    let case = sharded_by_first_column(
        "create table vets (clinic int, id int, primary key (clinic, id));
        create table visits (clinic int not null, vet int, foreign key (clinic, vet)
            references vets on delete set null (vet));",
    );
    for (target, file, end) in [
        (Target::Postgres, "shard-0-after-load.sql", r#""id") ON DELETE SET NULL ("vet");"#),
        (Target::Citus, "after-load.sql", r#"REFERENCES "vets" ("clinic", "id");"#),
        (Target::Vitess, "after-load.sql", "REFERENCES `vets` (`clinic`, `id`);"),
    ] {
        let sql = case.file(target, file);
        assert!(sql.contains(end), "{sql}");
        let is_reported = !repairs(&case, target, "SET NULL").is_empty();
        assert_eq!(is_reported, target != Target::Postgres);
    }
}

#[test]
fn a_list_of_columns_holds_only_names() {
    for actions in ["SET NULL (vet + 1)", "SET NULL ()", "SET NULL ((vet))", "CASCADE (vet)"] {
        let mut case = visits("");
        case.schema.tables[1].foreign_keys[0].actions = format!("ON DELETE {actions}");
        assert!(!case.file(Target::Postgres, WIDENED).contains("ON DELETE"), "{actions}");
        assert!(repairs(&case, Target::Postgres, "Actions of").starts_with("Leave it out"));
    }
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn deleting_a_parent_clears_the_reference_and_keeps_the_shard_key() {
    let Some(rehearsal) = Rehearsal::start(Target::Postgres, "true") else { return };
    for action in ["on delete set null", "on delete set default"] {
        rehearsal.recreate("shard0");
        let (case, mut shard) = (visits(action), rehearsal.connect("shard0"));
        let tables = "create table vets (clinic int, id int, primary key (clinic, id));
            create table visits (clinic int not null, vet int);
            insert into vets values (1, 7); insert into visits values (1, 7);";
        for sql in [tables, &case.file(Target::Postgres, WIDENED), "delete from vets"] {
            shard.batch_execute(sql).unwrap();
        }
        let row = shard.query_one("select visits::text from visits", &[]).unwrap();
        assert_eq!(row.get::<_, &str>(0), "(1,)");
    }
}

#[test]
fn a_constraint_that_is_widened_by_a_unique_key_is_reported_as_lost() {
    let mut case = sharded_by_first_column(
        "create table clinics (id int primary key, slug text unique, city text, name text,
            unique (city, name));
        create table vets (clinic int, id int primary key, email text unique);",
    );
    for target in [Target::Postgres, Target::Citus, Target::Vitess, Target::MongoDb] {
        let [slug, pair, email] =
            ["(slug)", "(city, name)", "(email)"].map(|columns| repairs(&case, target, columns));
        assert!(slug.starts_with("Uniqueness is lost"), "{slug}");
        assert!(slug.contains("--pin-indexes clinics=slug"), "{slug}");
        assert!(pair.starts_with("Uniqueness is lost"), "{pair}");
        assert!(pair.contains("--pin clinics=unsharded"), "{pair}");
        assert!(email.starts_with("Use UNIQUE (clinic, email)"), "{email}");
    }
    assert_eq!(repairs(&case, Target::CockroachDb, "(slug)"), "");

    case.design.tables[0].global_indexes = vec!["city".into()];
    assert!(repairs(&case, Target::Postgres, "(slug)").contains("clinics=city,slug"));
    case.design.tables[0].global_indexes = vec!["slug".into()];
    assert!(repairs(&case, Target::Postgres, "(slug)").contains("by_slug keeps the values unique"));
    assert!(repairs(&case, Target::Citus, "(slug)").contains("the application must insert"));
}

#[test]
fn the_switch_requires_the_application_to_supply_the_backfilled_keys() {
    for target in Target::ALL {
        let runbook = fixture("").file(target, "runbook.md");
        let (_, switch) = runbook.split_once("Switch over\n\n").unwrap();
        assert!(switch.starts_with("**Do not switch until"), "{switch}");
        assert!(switch.contains("| crops | author |"), "{switch}");
        assert!(!visits("").file(target, "runbook.md").contains("Do not switch"));
    }
}

#[test]
fn the_remedy_for_a_lost_constraint_suits_the_size_of_the_table() {
    let mut case = sharded_by_first_column(
        "create table invoices (id int primary key, number int not null,
            carrier int not null references carriers, unique (number, carrier));
        create table carriers (id int primary key);",
    );
    for (bytes, may_stay_whole) in [(1_000_000, true), (200_000_000_000, false)] {
        case.schema.tables.iter_mut().for_each(|table| table.bytes = Some(bytes));
        let repair = repairs(&case, Target::Postgres, "(number, carrier)");
        assert!(repair.contains("--pin invoices=carrier"), "{repair}");
        assert_eq!(repair.contains("unsharded"), may_stay_whole, "{repair}");
    }
}
