//! The output of `shardlab advise` cannot command the terminal.

use super::hostile::CONTROLS;
use clap::Parser;
use shardlab_advisor::export::quote::is_unprintable;
use shardlab_advisor_cli::advise::{AdviseArgs, advise};
use std::{env, fs, process::Command, thread};

/// Holds the command's arguments, one on each line, when the test runs as its own child.
const CHILD_ARGUMENTS: &str = "SHARDLAB_TEST_ADVISE";

#[derive(Parser)]
struct Arguments {
    #[command(flatten)]
    advise: AdviseArgs,
}

/// The command writes to the real standard output, so it runs in a process of its own.
fn output_of(arguments: &[&str]) -> String {
    let mut child = Command::new(env::current_exe().unwrap());
    child.args(["--nocapture", "--exact", thread::current().name().unwrap()]);
    let output = child.env(CHILD_ARGUMENTS, arguments.join("\n")).output().unwrap();
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

#[test]
fn reports_and_errors_have_no_control_characters() {
    if let Ok(arguments) = env::var(CHILD_ARGUMENTS) {
        let arguments = Arguments::parse_from(["advise"].into_iter().chain(arguments.split('\n')));
        if let Err(error) = advise(&arguments.advise) {
            eprintln!("error: {error}");
        }
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| format!("{}/{name}{CONTROLS}", directory.path().display());
    let paths = ["schema", "design", "absent"].map(path);
    let [schema, design, absent] = paths.each_ref().map(String::as_str);
    let sql = format!(
        "create table t (a int primary key, b text check (b <> '{CONTROLS}'));
        select * from t where a = 1; select * from t as \"{CONTROLS}\" join \"{CONTROLS}\" on true;\n"
    );
    fs::write(schema, sql).unwrap();
    fs::write(design, serde_json::json!({"tables": [{"table": CONTROLS}]}).to_string()).unwrap();
    for (arguments, expected) in [
        (&[schema, "--target", "mongodb"][..], "is not in the schema"),
        (&[schema, "--json"], "\\u009b"),
        (&[schema, "--design", design, "--pin", "t=a"], "error: cannot pin"),
        (&[absent], "error: "),
    ] {
        let output = output_of(&[arguments, &["--no-simulation"]].concat());
        assert!(output.contains(expected), "{output:?}");
        assert!(!output.replace('\n', "").contains(is_unprintable), "{output:?}");
    }
}
