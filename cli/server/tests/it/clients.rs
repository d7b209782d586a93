//! Real clients. A test whose client is not installed says that it was skipped.

use crate::harness::TestServer;
use shardlab_test_scale::report_skipped;
use std::process::Command;

fn is_installed(program: &str, args: &[&str]) -> bool {
    let works =
        Command::new(program).args(args).output().is_ok_and(|output| output.status.success());
    if !works {
        report_skipped(format!("`{program} {}` failed", args.join(" ")));
    }
    works
}

/// Returns the standard output, followed by the standard error.
fn run(server: &TestServer, program: &str, args: &[&str]) -> String {
    let mut command = Command::new(program);
    command.env("PGHOST", "127.0.0.1").env("PGPORT", server.address.port().to_string());
    let output = command.args(args).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(output.status.success(), "{program} failed:\n{text}");
    text
}

fn run_python(module: &str, script: &str) {
    if is_installed("python3", &["-c", &format!("import {module}")]) {
        let server = TestServer::start();
        run(&server, "python3", &["-c", script]);
        server.stop();
    }
}

#[test]
#[ignore = "full tier: needs psql"]
fn psql() {
    if !is_installed("psql", &["--version"]) {
        return;
    }
    let server = TestServer::start();
    let output = run(
        &server,
        "psql",
        &["-XAt", "-c\\dt", "-c\\d t", "-cshow tables", "-cselect count(*) from t"],
    );
    assert!(output.starts_with("t|HASH (id)\n20\n"), "{output}");
    assert_eq!(output.matches("use SHOW TABLES").count(), 2, "{output}");
    server.stop();
}

#[test]
#[ignore = "full tier: needs pgbench, which loads 100,000 rows"]
fn pgbench() {
    if !is_installed("pgbench", &["--version"]) {
        return;
    }
    let server = TestServer::start();
    run(&server, "pgbench", &["--initialize"]);
    for mode in ["simple", "extended", "prepared"] {
        let output = run(&server, "pgbench", &["-n", "-c4", "-t25", "-M", mode]);
        assert!(output.contains("processed: 100/100"), "{output}");
    }
    let audit = "select count(*) from pgbench_history \
        having sum(delta) = (select sum(abalance) from pgbench_accounts) \
        and sum(delta) = (select sum(bbalance) from pgbench_branches)";
    assert_eq!(server.connect().run(audit), "300, SELECT 1, idle");
    let report = server.connect().report();
    let mut updates = report.iter().filter(|row| row.contains("UPDATE")).peekable();
    assert!(updates.peek().is_some(), "{report:?}");
    assert!(updates.all(|row| row.starts_with("cross-shard-write")), "{report:?}");
    server.stop();
}

#[test]
#[ignore = "full tier: needs psycopg"]
fn psycopg() {
    run_python("psycopg", include_str!("psycopg3_session.py"));
}

#[test]
#[ignore = "full tier: needs psycopg2"]
fn psycopg2() {
    run_python("psycopg2", include_str!("psycopg2_session.py"));
}
