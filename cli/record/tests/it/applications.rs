//! Runs the applications in `tests/applications`, directly and through the proxy.
//!
//! Each one migrates an empty database, places 40 orders for 8 tenants and prints what it reads
//! back. It is configured only by libpq's environment variables. The tests install the pinned
//! dependencies below Cargo's target directory.

use crate::harness::{
    TestProxy, TestServer, client_program, default_policy, direct_to, is_installed, output_of,
    read_input, saved_design,
};
use shardlab_advisor::Advisor;
use shardlab_advisor::model::Options;
use shardlab_record::{DesignCheck, ValuePolicy};
use shardlab_test_scale::report_skipped;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, OnceLock};
use std::{env, fs};

const JDBC_VERSION: &str = "42.5.5";
const MAVEN_COPY_GOAL: &str = "org.apache.maven.plugins:maven-dependency-plugin:3.6.1:copy";

fn source(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/applications").join(name)
}

fn dependencies(toolchain: &str) -> PathBuf {
    let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join("applications").join(toolchain);
    fs::create_dir_all(&directory).unwrap();
    directory
}

fn python(script: &str) -> Option<Command> {
    static INSTALLED: OnceLock<()> = OnceLock::new();
    is_installed(Command::new("python3").args(["-c", "import ensurepip"])).then_some(())?;
    let environment = dependencies("python");
    INSTALLED.get_or_init(|| {
        output_of(Command::new("python3").args(["-m", "venv"]).arg(&environment));
        let mut pip = Command::new(environment.join("bin/pip"));
        output_of(pip.args(["install", "--requirement"]).arg(source("requirements.txt")));
    });
    let mut command = Command::new(environment.join("bin/python"));
    command.arg(source(script));
    Some(command)
}

fn node(script: &str) -> Option<Command> {
    static INSTALLED: OnceLock<()> = OnceLock::new();
    is_installed(Command::new("npm").arg("--version")).then_some(())?;
    let directory = dependencies("node");
    INSTALLED.get_or_init(|| {
        for name in ["package.json", "package-lock.json"] {
            fs::copy(source(name), directory.join(name)).unwrap();
        }
        let arguments = ["ci", "--ignore-scripts", "--no-audit"];
        output_of(Command::new("npm").current_dir(&directory).args(arguments));
    });
    let mut command = Command::new("node");
    command.env("NODE_PATH", directory.join("node_modules")).arg(source(script));
    Some(command)
}

/// The driver that `SHARDLAB_JDBC_DRIVER` names, or else the pinned one from Maven.
fn jdbc_driver() -> Option<PathBuf> {
    if let Some(path) = env::var_os("SHARDLAB_JDBC_DRIVER") {
        return Some(path.into());
    }
    let directory = dependencies("java");
    let mut maven = Command::new("mvn");
    maven.current_dir(&directory).args(["--batch-mode", MAVEN_COPY_GOAL, "-DoutputDirectory=."]);
    maven.arg(format!("-Dartifact=org.postgresql:postgresql:{JDBC_VERSION}"));
    if !maven.output().is_ok_and(|output| output.status.success()) {
        report_skipped("Maven could not fetch the driver; set SHARDLAB_JDBC_DRIVER to its JAR");
        return None;
    }
    Some(directory.join(format!("postgresql-{JDBC_VERSION}.jar")))
}

fn java(source_file: &str) -> Option<Command> {
    is_installed(Command::new("javac").arg("-version")).then_some(())?;
    let mut command = Command::new("java");
    command.arg("--class-path").arg(jdbc_driver()?).arg(source(source_file));
    Some(command)
}

/// Runs the application on a new database, and returns its output.
fn run(application: &mut Command, server: &TestServer, port: u16, database: &str) -> String {
    server.administer(&format!("create database {database}"));
    let directory = tempfile::tempdir().unwrap();
    output_of(direct_to(application, port).env("PGDATABASE", database).current_dir(&directory))
}

fn check(application: Option<Command>, orders_table: &str, tenant_column: &str) {
    let Some(mut application) = application else { return };
    let Some(server) = TestServer::start(&[]) else { return };
    let direct_output = run(&mut application, &server, server.port, "direct");
    let proxy = TestProxy::start(server.port, "", ValuePolicy::new(/* keeps_values */ false));
    assert_eq!(run(&mut application, &server, proxy.port, "proxied"), direct_output);
    assert!(direct_output.matches("tenant ").count() >= 40, "{direct_output}");

    let recorded = proxy.stop();
    // Sequelize creates an enum type in a DO block.
    let do_blocks =
        u64::from(application.get_args().any(|path| path == source("sequelize_app.js")));
    let unanalyzed: u64 = recorded.summary.unanalyzed.values().sum();
    assert_eq!(unanalyzed, do_blocks, "{}", recorded.summary);
    assert!(!recorded.text.contains("confidential") && !recorded.text.contains("tenant 1"));
    let mut pg_dump = client_program("pg_dump", server.port);
    let schema = output_of(pg_dump.args(["--schema-only", "proxied"]));
    let input = read_input(&schema, recorded.text.as_bytes());
    let workload = &input.workload;
    let calls: u64 = workload.templates.iter().map(|template| template.calls).sum();
    assert_eq!(calls, recorded.summary.calls);
    assert_eq!(workload.sample.len() as u64, recorded.summary.transactions);
    let advisor = Advisor::new(input, Options::default()).unwrap();
    check_against_design(&mut application, &server, &advisor, recorded.summary.calls + do_blocks);
    check_advice(advisor, orders_table, tenant_column);
}

/// Runs the application again, against the design that was recommended for it.
fn check_against_design(
    application: &mut Command,
    server: &TestServer,
    advisor: &Advisor,
    statements: u64,
) {
    let check = Arc::new(DesignCheck::start(saved_design(advisor)).unwrap());
    let values = ValuePolicy::new(/* keeps_values */ false);
    let proxy = TestProxy::start_with_sinks(server.port, "", values, vec![check.clone()]);
    run(application, server, proxy.port, "checked");
    proxy.stop();
    let report = check.verdict(default_policy()).to_string();
    assert!(report.contains(&format!(" of {statements} statements")), "{report}");
    assert!(!report.contains("not understood") && !report.contains("confidential"), "{report}");
    // The 40 orders each stay with one tenant, so no finding may have that count.
    assert!(!report.contains("\n  40 "), "{report}");
}

fn check_advice(mut advisor: Advisor, orders_table: &str, tenant_column: &str) {
    for (template, shape) in advisor.input.workload.templates.iter().zip(&advisor.analysis.shapes) {
        assert!(shape.is_ok(), "{}: {:?}", template.sql, shape.as_ref().err());
    }
    // An order locks its tenant, and then gives the same key to two writes.
    let is_order = |calls: &&Vec<shardlab_advisor::model::Call>| {
        let first = &advisor.input.workload.templates[calls[0].template].sql;
        let Some(key) = calls[0].arguments.first() else { return false };
        let is_key = |argument: &String| argument.trim_matches('\'') == key.trim_matches('\'');
        first.to_lowercase().contains("for update")
            && calls.len() == 3
            && calls.iter().all(|call| call.arguments.iter().any(is_key))
    };
    assert_eq!(advisor.input.workload.sample.iter().filter(is_order).count(), 40);
    advisor.simulate_next();
    let report = advisor.report();
    let tables = &report.candidates[0].design.tables;
    let orders = tables.iter().find(|design| design.table == orders_table).unwrap();
    assert_eq!(orders.key, [tenant_column]);
}

#[test]
#[ignore = "full tier: needs PostgreSQL and Python, and downloads Django"]
fn django() {
    check(python("django_app.py"), "shop_order", "tenant_id");
}

#[test]
#[ignore = "full tier: needs PostgreSQL and Python, and downloads SQLAlchemy"]
fn sqlalchemy() {
    check(python("sqlalchemy_app.py"), "orders", "tenant_id");
}

#[test]
#[ignore = "full tier: needs PostgreSQL and Node.js, and downloads Sequelize"]
fn sequelize() {
    check(node("sequelize_app.js"), "orders", "tenantId");
}

#[test]
#[ignore = "full tier: needs PostgreSQL and Node.js, and downloads Knex"]
fn knex() {
    check(node("knex_app.js"), "orders", "tenant_id");
}

#[test]
#[ignore = "full tier: needs PostgreSQL and a JDK, and downloads the driver"]
fn jdbc() {
    check(java("JdbcApp.java"), "orders", "tenant_id");
}
