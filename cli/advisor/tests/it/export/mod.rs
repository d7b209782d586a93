//! Repairs and exported files.

mod attacks;
mod cases;
mod hostile;
mod outputs;
mod postgres;
mod rehearsal;
mod secrets;
mod targets;
mod terminal;

use cases::{HOSTILE, fixture};
use serde_json::Value;
use shardlab_advisor::export::refused_constraints;
use shardlab_advisor::model::{Options, Placement, TableDesign, Target};

fn repair(target: Target, table: &str, constraint: &str) -> Option<String> {
    let case = fixture("");
    let refused =
        refused_constraints(&case.schema, &case.design, &Options { target, ..Options::default() });
    refused
        .into_iter()
        .find(|entry| entry.table == table && entry.constraint.contains(constraint))
        .map(|entry| entry.repair)
}

#[test]
fn repairs_depend_on_the_target() {
    for (target, table, constraint, expected) in [
        (Target::Citus, "posts", "PRIMARY KEY (id)", "PRIMARY KEY (author, id)"),
        (Target::Citus, "posts", "Shard key", "bigint"),
        (Target::Citus, "posts", "ON UPDATE CASCADE", "without this action"),
        (Target::Citus, "users", "UNIQUE (email)", "may then have the same value"),
        (Target::Postgres, "users", "UNIQUE (email)", "users_by_email keeps the values unique"),
        (Target::Postgres, "alerts", "Enum key", "domain"),
        (Target::Postgres, "jobs", "FOREIGN KEY", "Drop"),
        (Target::Vitess, "users", "Sequence", "users_id_seq"),
        (Target::MongoDb, "alerts", "PRIMARY KEY", "Only the order"),
        (Target::Cassandra, "likes", "No primary key", "row_id"),
        (Target::DynamoDb, "alerts", "Shard key", "Concatenate"),
    ] {
        let repair = repair(target, table, constraint).unwrap_or_default();
        assert!(repair.contains(expected), "{target:?}, {table}, {constraint}: {repair}");
    }
    assert_eq!(repair(Target::CockroachDb, "jobs", "FOREIGN KEY"), None);
    assert_eq!(repair(Target::Citus, "users", "FOREIGN KEY"), None);
}

#[test]
fn foreign_key_is_widened_only_if_related_rows_must_share_the_key() {
    let keys = fixture("").file(Target::Citus, "after-load.sql");
    assert!(keys.contains(r#"FOREIGN KEY ("author", "post")"#));
    assert!(!keys.contains(r#"FOREIGN KEY ("fan", "post")"#));
    assert!(repair(Target::Citus, "likes", "(post)").unwrap().starts_with("Drop"));
}

#[test]
fn vitess_reports_the_foreign_key_clauses_that_mysql_lacks() {
    let mut case = fixture("");
    for table in &mut case.design.tables {
        *table = TableDesign {
            table: table.table.clone(),
            placement: Placement::Unsharded,
            key: Vec::new(),
            group: String::new(),
            backfill: None,
            global_indexes: Vec::new(),
        };
    }
    let lost = ["MATCH FULL", "ON DELETE SET DEFAULT", "DEFERRABLE INITIALLY DEFERRED"];
    let jobs = case.schema.tables.iter_mut().find(|table| table.name == "jobs").unwrap();
    jobs.foreign_keys[0].actions =
        format!("{} {} ON UPDATE SET NULL {}", lost[0], lost[1], lost[2]);
    let options = Options { target: Target::Vitess, ..Options::default() };
    let refused = refused_constraints(&case.schema, &case.design, &options);
    for clause in lost {
        assert!(refused.iter().any(|refusal| refusal.constraint.ends_with(clause)), "{clause}");
    }
    assert!(case.file(Target::Vitess, "after-load.sql").contains("(`id`) ON UPDATE SET NULL;"));
}

#[test]
fn null_default_is_not_reported_as_lost() {
    let options = Options { target: Target::MongoDb, ..Options::default() };
    for (default, is_lost) in [("(null::text)", false), ("NULL", false), ("NULLIF(1, 2)", true)] {
        let mut case = fixture("");
        let mut column = case.schema.tables[0].columns[0].clone();
        column.name = "remark".into();
        column.is_serial = false;
        column.generated = None;
        column.default = Some(default.into());
        case.schema.tables[0].columns.push(column);
        let refused = refused_constraints(&case.schema, &case.design, &options);
        let is_reported = refused.iter().any(|refusal| refusal.constraint.contains("remark"));
        assert_eq!(is_reported, is_lost, "{default}");
    }
}

#[test]
fn parents_are_backfilled_first() {
    let sql = fixture("").file(Target::Citus, "backfill.sql");
    assert!(sql.find(r#"UPDATE "images""#).unwrap() < sql.find(r#"UPDATE "crops""#).unwrap());
}

#[test]
fn hostile_names_do_not_change_the_structure_of_a_runbook() {
    let cases = ["", HOSTILE].map(fixture);
    let cells = |text: &str| {
        text.lines().map(|line| line.replace(r"\|", "").matches('|').count()).collect::<Vec<_>>()
    };
    for target in Target::ALL {
        let [plain, hostile] = cases.each_ref().map(|case| case.file(target, "runbook.md"));
        assert_eq!(cells(&plain), cells(&hostile));
        assert_eq!(rehearsal::commands(&plain), rehearsal::commands(&hostile));
        assert!(!hostile.contains("<b>"));
    }
}

/// Returns the sharded keyspace's VSchema.
fn check_vschema(case: &cases::Case) -> Value {
    let [sharded, unsharded]: [Value; 2] = ["vschema-app.json", "vschema-app_global.json"]
        .map(|name| serde_json::from_str(&case.file(Target::Vitess, name)).unwrap());
    for (name, table) in sharded["tables"].as_object().unwrap() {
        if table["type"] == "reference" {
            assert!(unsharded["tables"][name].is_object());
            continue;
        }
        for usage in table["column_vindexes"].as_array().unwrap() {
            let vindex = sharded["vindexes"].get(usage["name"].as_str().unwrap()).unwrap();
            if let Some(lookup) = vindex["params"]["table"].as_str() {
                assert!(sharded["tables"][lookup.strip_prefix("app.").unwrap()].is_object());
            }
        }
        if let Some(sequence) = table["auto_increment"]["sequence"].as_str() {
            assert_eq!(
                unsharded["tables"][sequence.split('`').nth(1).unwrap()]["type"],
                "sequence"
            );
        }
    }
    sharded
}

#[test]
fn vschema_has_sequences_references_and_lookups() {
    let vschema = check_vschema(&fixture(""));
    assert_eq!(vschema["vindexes"]["users_by_email_vindex"]["type"], "consistent_lookup_unique");
    assert_eq!(vschema["tables"]["users"]["auto_increment"]["column"], "id");
    assert_eq!(vschema["tables"]["plans"]["source"], "app_global.`plans`");
}
