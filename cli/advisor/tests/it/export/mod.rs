//! Repairs and exported files.

mod attacks;
mod behavior;
mod cases;
mod guarantees;
mod hostile;
mod migration;
mod mysql;
mod online;
mod outputs;
mod postgres;
mod rehearsal;
mod secrets;
mod targets;
mod terminal;

use cases::{HOSTILE, fixture, sharded_by_first_column};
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
        (Target::Citus, "users", "UNIQUE (email)", "Uniqueness is lost"),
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
fn suggested_foreign_keys_are_exported_without_actions_that_move_a_row() {
    let mut case = fixture("");
    let likes = case.schema.tables.iter_mut().find(|table| table.name == "likes").unwrap();
    likes.foreign_keys[1].actions = "ON DELETE SET NULL".into();
    for target in [Target::Postgres, Target::Citus, Target::Vitess] {
        let sql = case.file(target, "widened-foreign-keys.sql").replace(['"', '`'], "");
        assert!(sql.contains("(fan, post)\n    REFERENCES posts (author, id);"), "{sql}");
        assert!(sql.contains("-- Warning about ON DELETE SET NULL: A cascade"), "{sql}");
    }
}

#[test]
fn the_duration_follows_the_sizes() {
    let mut case = sharded_by_first_column("create table t (id int primary key);");
    assert!(case.file(Target::Postgres, "runbook.md").contains("Give the advisor the table sizes"));
    case.schema.tables[0].bytes = Some(1_000_000_000_000);
    let runbook = case.file(Target::Postgres, "runbook.md");
    // Each of two shards stores 500 GB at 20 MB/s, and the source hashes 1 TB at 50 MB/s.
    for part in ["500.0 GB", "| 6.9 hours |", "| 5.6 hours |", "| 12.5 hours |"] {
        assert!(runbook.contains(part), "{part}: {runbook}");
    }
}

#[test]
fn online_runbooks_of_other_products_are_marked_and_name_existing_files() {
    let case = fixture("");
    for target in [Target::Citus, Target::Vitess] {
        let runbook = case.file(target, "runbook-online.md");
        assert!(runbook.contains("**Not run.**"));
        let words = rehearsal::commands(&runbook).into_iter().flat_map(str::split_whitespace);
        let names: Vec<_> = words.filter(|word| word.contains('.')).collect();
        assert!(names.len() >= 3);
        for name in names {
            assert!(!case.file(target, name).is_empty());
        }
    }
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
fn vitess_translates_signed_defaults_the_current_time_and_unusual_scales() {
    let case = sharded_by_first_column(
        "create table t (id int primary key, n int default -1, at timestamptz default now(),
            p numeric(5, -2), q numeric(3, 5));",
    );
    let sql = case.file(Target::Vitess, "schema-app.sql");
    for part in ["DEFAULT -1", "DEFAULT CURRENT_TIMESTAMP(6)", "decimal(65, 30)", "decimal(5, 5)"] {
        assert!(sql.contains(part), "{part}: {sql}");
    }
}

#[test]
fn altered_enum_under_a_key_becomes_a_domain_with_its_final_labels() {
    for key_type in ["mood", "feeling"] {
        let case = sharded_by_first_column(&format!(
            "create type mood as enum ('a'); alter type mood rename value 'a' to 'z';
            create domain feeling as mood; alter type mood add value 'b';
            create table t (k {key_type} primary key);"
        ));
        let sql = case.file(Target::Citus, "citus.sql");
        assert!(sql.contains(r#"DOMAIN "mood" AS text CHECK (VALUE IN ('z', 'b'))"#), "{sql}");
        assert!(!sql.contains("alter type"), "{sql}");
    }
}

#[test]
fn column_does_not_keep_the_old_name_of_a_renamed_type() {
    let case = sharded_by_first_column(
        "create type old as enum ('a'); create table t (id int primary key, k old);
        alter type old rename to fresh;",
    );
    assert!(case.file(Target::Citus, "citus.sql").contains(r#""k" text"#));
}

#[test]
fn cockroachdb_keeps_no_use_of_a_domain() {
    let case = sharded_by_first_column(
        "create domain zip as integer; alter domain zip set not null;
        create table t (id int primary key, one zip default 2::zip, many zip[]);",
    );
    let sql = case.file(Target::CockroachDb, "cockroachdb.sql");
    assert!(!sql.contains("zip") && sql.contains(r#""many" text[]"#), "{sql}");
}

#[test]
fn expression_index_is_widened_only_if_it_lacks_the_key() {
    let options = Options { target: Target::Citus, ..Options::default() };
    for (keys, repairs) in [("tenant, lower(email)", 0), ("abs(tenant), email", 1)] {
        let case = sharded_by_first_column(&format!(
            "create table t (tenant int not null, email text); create unique index on t ({keys});"
        ));
        let refused = refused_constraints(&case.schema, &case.design, &options);
        assert_eq!(refused.len(), repairs, "{refused:?}");
    }
}

#[test]
fn lookup_table_avoids_the_name_of_a_view() {
    let mut case = fixture("");
    case.schema.views.push("create view users_by_email as select email from users".into());
    assert!(case.file(Target::Citus, "citus.sql").contains(r#"CREATE TABLE "users_by_email_"#));
}

#[test]
fn widened_foreign_key_still_allows_a_row_without_a_parent() {
    let mut case = fixture("");
    let images = case.schema.tables.iter_mut().find(|table| table.name == "images").unwrap();
    images.columns[1].not_null = false;
    images.foreign_keys[0].actions = "MATCH FULL".into();
    assert!(!case.file(Target::Citus, "after-load.sql").contains("MATCH FULL"));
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

#[test]
fn the_enum_that_took_over_a_name_is_the_one_that_becomes_a_domain() {
    let case = sharded_by_first_column(
        "create type a as enum ('x'); alter type a rename to a_old; create type a as enum ('y');
        create table t (k a primary key);",
    );
    let sql = case.file(Target::Citus, "citus.sql");
    assert!(sql.find("rename to a_old").unwrap() < sql.find("CREATE DOMAIN").unwrap(), "{sql}");
}

#[test]
fn vitess_reports_rounding_that_it_would_lose_or_add() {
    let case = sharded_by_first_column(
        "create table t (id int primary key, ts timestamp default now()::date,
            n numeric default 1.5::integer, w numeric(40, 35));",
    );
    assert!(!case.file(Target::Vitess, "schema-app.sql").contains("DEFAULT"));
    let runbook = case.file(Target::Vitess, "runbook.md");
    assert!(runbook.contains("value of ts, n") && runbook.contains("Scale of w"), "{runbook}");
}

#[test]
fn copy_script_tells_its_clients_not_to_skip_rows() {
    let script = fixture("").file(Target::MongoDb, "copy-data.sh");
    assert!(script.contains("row_security = off") && script.contains("--stopOnError"), "{script}");
}
