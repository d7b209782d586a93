//! `shardlab advise`: its JSON, the scatter limit and the exported report.

use serde_json::{Value, json};
use std::fs;
use std::path::Path;
use std::process::{Command, Output};

fn advise(directory: &Path, args: &str) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_shardlab"));
    command.current_dir(directory).args(["advise", "--no-simulation"]).args(args.split(' '));
    command.output().unwrap()
}

#[test]
fn a_saved_design_fails_when_new_queries_scatter() {
    let directory = tempfile::tempdir().unwrap();
    let write = |name, text: &[u8]| fs::write(directory.path().join(name), text).unwrap();
    write("schema", b"create table notes (id int primary key, owner int not null, topic int);");
    write("routed", b"select * from notes where owner = 1; delete from notes where owner = 2;");
    write("scattered", b"select * from notes where topic = 1;");
    let saved = advise(directory.path(), "schema routed --json").stdout;
    let table = &serde_json::from_slice::<Value>(&saved).unwrap()["tables"][0];
    assert_eq!(
        json!([table["table"], table["placement"], table["key"]]),
        json!(["notes", "sharded", ["owner"]])
    );
    write("design", &saved);
    for (files, code) in [("schema routed", 0), ("schema scattered", 1), ("schema", 2)] {
        let output = advise(directory.path(), &format!("{files} --design design --max-scatter 5%"));
        assert_eq!(output.status.code(), Some(code), "{output:?}");
    }
}

#[test]
fn the_limit_counts_an_insert_as_refused_until_it_gives_a_backfilled_key() {
    let directory = tempfile::tempdir().unwrap();
    let write = |name, text: &str| fs::write(directory.path().join(name), text).unwrap();
    let schema = |new_column: &str| {
        format!(
            "create table orgs (id int primary key);
             create table loads (id int primary key, org_id int not null references orgs);
             create table stops (id int primary key, load_id int not null references loads{new_column});"
        )
    };
    write("before", &schema(""));
    write("after", &schema(", org_id int"));
    write("broken", "insert into stops (id, load_id) values (1, 1);");
    write(
        "fixed",
        "insert into stops (id, load_id, org_id) values (1, 1, 1); select * from orgs where id = 1;",
    );
    let saved = advise(directory.path(), "before --json --pin stops=org_id").stdout;
    write("design", str::from_utf8(&saved).unwrap());
    for schema in ["before", "after"] {
        for (log, code) in [("broken", 1), ("fixed", 0)] {
            let arguments = format!("{schema} {log} --design design --max-scatter 0%");
            let output = advise(directory.path(), &arguments);
            assert_eq!(output.status.code(), Some(code), "{arguments}: {output:?}");
        }
    }
}

#[test]
fn reports_escape_names() {
    let directory = tempfile::tempdir().unwrap();
    let advise_on = |table: &str| {
        let schema = format!("create table \"{table}\" (\"<script>\" int primary key);");
        fs::write(directory.path().join("schema"), schema).unwrap();
        advise(directory.path(), "schema --export out")
    };
    // A name with a control character is refused, and the error does not pass the character on.
    let output = advise_on("<img src=x>\x1b[2J");
    let printed = [&output.stdout[..], &output.stderr[..]].concat();
    assert!(output.status.code() == Some(2) && !printed.contains(&0x1b), "{output:?}");
    let output = advise_on("<img src=x>");
    assert!(output.status.success(), "{output:?}");
    let html = fs::read_to_string(directory.path().join("out/report.html")).unwrap();
    assert!(html.contains("&lt;img") && !html.contains("<img") && !html.contains("<script"));
}
