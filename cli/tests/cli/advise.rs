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
