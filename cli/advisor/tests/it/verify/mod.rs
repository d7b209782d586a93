//! `shardlab verify` against real servers.

mod applications;
mod changes;
mod differential;
mod generated_keys;
mod prepared;
mod report;

use shardlab_advisor::model::{Options, Pin, Placement, Route, Target};
use shardlab_advisor::{
    Advisor,
    input::{InMemoryFile, read_all},
};
use shardlab_advisor_cli::servers::{MongoClient, MongoDb, Package, Postgres};
use shardlab_advisor_cli::verify::{Experiment, KeyUpdate, Servers, StatementCheck, Verification};
use shardlab_test_scale::report_skipped;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;
use std::{env, fs, thread};

const SCHEMA: &str = "
    create table users (id bigserial primary key, email text not null unique, plan int);
    create table orders (user_id bigint, id int, total int, primary key (user_id, id));
    create table plans (id int primary key, price int);
    create table jobs (id int primary key, state text);";

/// Each `#` becomes the number of the round.
const STATEMENTS: [&str; 14] = [
    "select * from users where id = # for update",
    "select * from users where email = 'u#' limit 1",
    "select * from orders where user_id > #",
    "select * from users u join orders o on o.user_id = u.id where u.id = #",
    "select * from users u join orders o on o.user_id = u.id where u.id in (#, 1)",
    "select * from orders o join users u on u.id = o.total where o.user_id = #",
    "select price from plans where id = #",
    "update plans set price = 7 where id = #",
    "select * from jobs where id = #",
    "insert into users (email) values ('new#')",
    "update users set email = 'changed#' where id = #",
    "delete from users where email = 'new#'",
    "insert into orders values (#, 90#, 1), (1#, 80#, 2)",
    "insert into orders values (#, 1, 1) on conflict (user_id, id) do update set total = 2",
];
/// More than the five calls after which PostgreSQL tries a generic plan in a trigger.
const ROUNDS: u64 = 8;
const SHARDS: usize = 3;
/// Set in the process that a test interrupts: its `--connect`, or empty.
const CHILD_URL: &str = "SHARDLAB_TEST_VERIFY_URL";

fn workload() -> Vec<String> {
    (1..=ROUNDS)
        .flat_map(|round| STATEMENTS.map(|sql| sql.replace('#', &round.to_string())))
        .collect()
}

fn advisor(target: Target) -> Advisor {
    let log = workload().join(";\n") + ";\n";
    let input = read_all(&[
        InMemoryFile { name: "schema.sql", bytes: SCHEMA.as_bytes() },
        InMemoryFile { name: "log.sql", bytes: log.as_bytes() },
    ])
    .unwrap();
    let plans = if target == Target::MongoDb { "plans=unsharded" } else { "plans=reference" };
    let pins = ["users=id/email", "orders=user_id", plans, "jobs=unsharded"].map(pin).into();
    Advisor::new(input, Options { target, shards: SHARDS, pins, ..Options::default() }).unwrap()
}

/// Reads `table=reference`, `table=unsharded`, or a key with its global indexes, as in
/// `users=id/email`.
fn pin(choice: &str) -> Pin {
    let (table, choice) = choice.split_once('=').unwrap();
    let mut keyless = [Placement::Reference, Placement::Unsharded].into_iter();
    let placement = keyless.find(|placement| placement.keyword() == choice);
    let mut parts = choice.split('/');
    let key = parts.next().filter(|_| placement.is_none());
    Pin {
        table: table.into(),
        placement,
        key: key.map(|columns| columns.split(',').map(String::from).collect()),
        global_indexes: Some(parts.map(String::from).collect()),
    }
}

fn experiment(advisor: &Advisor) -> Experiment<'_> {
    Experiment::new(advisor).unwrap()
}

fn installed(package: Package) -> Option<PathBuf> {
    package.find(None).map_err(report_skipped).ok()
}

fn connect(url: String) -> Servers {
    Servers { connect: vec![url], ..Servers::default() }
}

fn postgres_url(server: &Postgres) -> String {
    format!("host={} user=postgres password=hunter2", server.socket_dir().display())
}

fn created_databases(server: &Postgres) -> u64 {
    let mut client = server.config(0).connect(postgres::NoTls).unwrap();
    client.execute("select from pg_database where datname like 'shardlab%'", &[]).unwrap()
}

fn assert_passed(result: &Verification) {
    assert!(result.passed, "{result}");
    assert_eq!(
        result.total(StatementCheck::compared),
        STATEMENTS.len() as u64 * ROUNDS,
        "{result}"
    );
    let refusals =
        result.tables.iter().filter(|table| table.key_update == Some(KeyUpdate::Refused));
    assert_eq!(refusals.count(), 2, "{result}");
}

fn assert_wrong_hash_fails(advisor: &Advisor, servers: &Servers) {
    let mut experiment = experiment(advisor);
    experiment.cluster.run("alter table orders shard by hash (user_id) using citus").unwrap();
    let result = experiment.run(servers).unwrap();
    assert_eq!(
        result.failures[..2],
        ["the rows per shard differ", "the routes differ"],
        "{result}"
    );
    assert!(!result.passed);
}

#[test]
fn a_server_must_be_executable() {
    let directory = tempfile::tempdir().unwrap();
    let program = directory.path().join("etcd");
    fs::write(&program, "").unwrap();
    assert!(Package::ETCD.find(Some(directory.path())).is_err());
    fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
    assert!(Package::ETCD.find(Some(directory.path())).is_ok());
}

#[test]
fn a_missing_server_names_its_package() {
    let error = Package::MONGODB.find(Some(Path::new("/nonexistent"))).unwrap_err().to_string();
    assert!(
        error.contains("mongod and mongos in /nonexistent")
            && error.contains("conda-forge mongodb")
    );
}

#[test]
fn connection_errors_omit_passwords() {
    let advisor = advisor(Target::Postgres);
    for url in ["postgres://ann:hunter2@127.0.0.1:1/db", "host=x password=a hunter2=b"] {
        let error = experiment(&advisor).run(&connect(url.into())).unwrap_err();
        assert!(!format!("{error:?}").contains("hunter2"), "{error}");
    }
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn postgres_routes_as_predicted_and_refuses_upserts() {
    let Some(_) = installed(Package::POSTGRES) else { return };
    let result = experiment(&advisor(Target::Postgres)).run(&Servers::default()).unwrap();
    assert_passed(&result);
    let refused =
        |check: &StatementCheck| *check.observed_routes.get(&Route::Refused).unwrap_or(&0);
    assert_eq!(result.total(refused), ROUNDS, "{result}");
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn planted_bugs_fail_and_leave_no_database_behind() {
    let Some(bin_dir) = installed(Package::POSTGRES) else { return };
    let server = Postgres::start(&bin_dir, 1, &[]).unwrap();
    let (advisor, servers) = (advisor(Target::Postgres), connect(postgres_url(&server)));
    assert_wrong_hash_fails(&advisor, &servers);

    let mut unguarded = experiment(&advisor);
    unguarded.dataset.transactions.clear();
    unguarded.edit_export = |setup| {
        setup
            .shards
            .iter_mut()
            .for_each(|statements| statements.retain(|sql| !sql.contains("ATTACH PARTITION")));
    };
    let expected = [
        "a shard key update strands rows",
        "the compared statements have less than half of the calls",
    ];
    assert_eq!(unguarded.run(&servers).unwrap().failures, expected);

    let mut invalid = experiment(&advisor);
    invalid.edit_export = |setup| setup.coordinator.retain(|sql| !sql.starts_with("CREATE SERVER"));
    let error = invalid.run(&servers).unwrap_err().to_string();
    assert!(error.contains("USER MAPPING") && !error.contains("hunter2"), "{error}");
    assert_eq!(created_databases(&server), 0);
}

#[test]
#[ignore = "full tier: needs MongoDB"]
fn mongodb_routes_as_predicted_and_detects_a_wrong_hash() {
    let Some(bin_dir) = installed(Package::MONGODB) else { return };
    let cluster = MongoDb::start(&bin_dir, SHARDS).unwrap();
    let (advisor, servers) = (advisor(Target::MongoDb), connect(cluster.url()));
    assert_passed(&experiment(&advisor).run(&servers).unwrap());

    let mut refusing = experiment(&advisor);
    refusing.abilities.scatters_writes = false;
    let result = refusing.run(&servers).unwrap().to_string();
    assert!(
        result.contains("the servers ran the statement") && result.contains("FAILED"),
        "{result}"
    );

    // A URL with options goes through pymongo.
    let relayed = format!("{}/?appName=test", cluster.url());
    let has_pymongo = Command::new("python3")
        .args(["-c", "import pymongo"])
        .output()
        .is_ok_and(|output| output.status.success());
    if !has_pymongo {
        report_skipped("the relay needs pymongo");
    }
    assert_wrong_hash_fails(&advisor, &if has_pymongo { connect(relayed) } else { servers });
    let mut client = MongoClient::connect(&cluster.url()).unwrap();
    let databases = client.run("admin", bson::doc! { "listDatabases": 1 }).unwrap();
    assert!(!databases.to_string().contains("shardlab"), "{databases}");
}

/// Reruns the current test in a process that hangs in mid-run, signals it once `is_ready`, and
/// returns its exit code.
fn interrupt(
    signal: &str,
    url: &str,
    directory: &Path,
    mut is_ready: impl FnMut() -> bool,
) -> Option<i32> {
    let mut command = Command::new(env::current_exe().unwrap());
    command.args(["--ignored", "--exact", thread::current().name().unwrap()]).stdout(Stdio::null());
    let mut child = command.env(CHILD_URL, url).env("TMPDIR", directory).spawn().unwrap();
    while !is_ready() {
        assert_eq!(child.try_wait().unwrap(), None);
        thread::sleep(Duration::from_millis(100));
    }
    Command::new("kill").args([signal, &child.id().to_string()]).status().unwrap();
    child.wait().unwrap().code()
}

fn server_pids(directory: &Path) -> Vec<String> {
    let entries =
        |path: &Path| fs::read_dir(path).into_iter().flatten().flatten().map(|entry| entry.path());
    let locks = entries(directory)
        .flat_map(|path| entries(&path))
        .filter(|path| path.extension().is_some_and(|extension| extension == "lock"));
    locks.filter_map(|lock| Some(fs::read_to_string(lock).ok()?.lines().next()?.into())).collect()
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn signals_remove_servers_directories_and_databases() {
    let Some(bin_dir) = installed(Package::POSTGRES) else { return };
    if let Ok(url) = env::var(CHILD_URL) {
        let advisor = advisor(Target::Postgres);
        let mut hanging = experiment(&advisor);
        hanging.edit_export = |setup| setup.coordinator.push("select pg_sleep(100)".into());
        hanging.run(&if url.is_empty() { Servers::default() } else { connect(url) }).unwrap();
        return;
    }
    let temporary = tempfile::tempdir().unwrap();
    let (directory, mut pids) = (temporary.path(), Vec::new());
    fs::set_permissions(directory, fs::Permissions::from_mode(0o755)).unwrap();
    let are_running = || {
        pids = server_pids(directory);
        pids.len() > SHARDS
    };
    assert_eq!(interrupt("-INT", "", directory, are_running), Some(130));
    assert_eq!(fs::read_dir(directory).unwrap().count(), 0);
    for pid in pids {
        assert!(!Command::new("kill").args(["-0", &pid]).output().unwrap().status.success());
    }

    let server = Postgres::start(&bin_dir, 1, &[]).unwrap();
    let are_created = || created_databases(&server) > SHARDS as u64;
    assert_eq!(interrupt("-TERM", &postgres_url(&server), directory, are_created), Some(143));
    assert_eq!(created_databases(&server), 0);
}
