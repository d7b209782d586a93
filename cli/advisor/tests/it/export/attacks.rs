//! Hostile exports on a real PostgreSQL, applied with psql as the runbook says.

use super::cases::{Case, HOSTILE, fixture, with_names};
use super::hostile::{ATTACKS, CONTROLS, ODD_TEXT, STATEMENT_ATTACKS, tamper};
use super::outputs::advisor;
use super::postgres::ENTER_ADDRESSES;
use super::rehearsal::Rehearsal;
use shardlab_advisor::export::fragment::is_system_relation;
use shardlab_advisor::export::quote::literal;
use shardlab_advisor::input::{InMemoryFile, read_all};
use shardlab_advisor::model::{Call, Input, Target};
use shardlab_advisor_cli::verify::Experiment;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use tempfile::TempDir;

const DATABASES: [&str; 3] = ["target", "shard0", "shard1"];

/// Settings under which a carelessly quoted string ends early.
const HOSTILE_SESSION: &str = "export PGCLIENTENCODING=SJIS\n\
    export PGOPTIONS=\"$PGOPTIONS -c standard_conforming_strings=off\"";

/// Every database has a large object for an attack to export, which a migration would refuse.
const LEAVE_LARGE_OBJECT: &str = "export LEAVE_BEHIND=pg_largeobject";

/// A server, and a directory in which both psql and the server could create the marker file.
struct Victim {
    rehearsal: Rehearsal,
    directory: TempDir,
}

impl Victim {
    fn start(target: Target) -> Option<Self> {
        let rehearsal = Rehearsal::start(target, "true")?;
        rehearsal.connect("template1").batch_execute("SELECT lo_create(4711)").unwrap();
        let directory = tempfile::tempdir().unwrap();
        fs::set_permissions(&directory, Permissions::from_mode(0o777)).unwrap();
        let victim = Self { rehearsal, directory };
        victim.reset();
        Some(victim)
    }

    fn reset(&self) {
        DATABASES.iter().for_each(|database| self.rehearsal.recreate(database));
        let _ = fs::remove_file(self.aim("MARKER"));
    }

    fn aim(&self, attack: &str) -> String {
        attack.replace("MARKER", self.directory.path().join("marker").to_str().unwrap())
    }

    fn is_compromised(&self) -> bool {
        let has_table = |database: &&str| {
            let sql = "SELECT FROM pg_class WHERE relname = 'injected'";
            self.rehearsal.connect(database).execute(sql, &[]).unwrap() > 0
        };
        fs::read_dir(&self.directory).unwrap().count() > 0 || DATABASES.iter().any(has_table)
    }

    /// Without a source, the online migration ends before it has opened the target.
    fn writable_target(&self) -> postgres::Client {
        for database in DATABASES {
            let sql = format!("ALTER DATABASE {database} SET shardlab.allow_writes = on");
            self.rehearsal.connect(database).batch_execute(&sql).unwrap();
        }
        self.rehearsal.connect("target")
    }

    fn follow_runbook(&self, case: &Case, adaptation: &str) {
        self.reset();
        let after = "test ! -e views.sql || psql -Xq -v ON_ERROR_STOP=1 -d target -f views.sql\n\
                     test ! -e injected";
        // The scripts of the adaptations are not under test, so they keep the default settings.
        let before = format!("{adaptation}\n{HOSTILE_SESSION}\n{LEAVE_LARGE_OBJECT}");
        self.rehearsal.run(case, &before, after).unwrap();
        assert!(!self.is_compromised());
    }
}

fn targets() -> [(Target, &'static str); 3] {
    [
        (Target::Postgres, ENTER_ADDRESSES),
        (Target::Citus, include_str!("fixtures/citus.sh")),
        (Target::CockroachDb, "sed -i 's/USING HASH WITH (bucket_count = 2)//' *.sql"),
    ]
}

fn read(sql: &str) -> Input {
    read_all(&[InMemoryFile { name: "schema.sql", bytes: sql.as_bytes() }]).unwrap()
}

fn advised(sql: &str, target: Target) -> Case {
    let advisor = advisor(&read(sql), target);
    let design = advisor.ranking.candidates[0].design.clone();
    Case { name: "advised".into(), schema: advisor.input.schema, design, suffix: None }
}

/// Shows that the other tests could fail.
#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn pasted_attacks_succeed() {
    let Some(victim) = Victim::start(Target::CockroachDb) else { return };
    let scripts = tempfile::tempdir().unwrap();
    let path = scripts.path().join("pasted.sql");
    let harmless = advised("create table other (a int primary key);", Target::CockroachDb);
    for attack in [0, 1, 2, 3, 10, 11, 12].map(|number| ATTACKS[number]) {
        victim.reset();
        let sql = format!("create table t (a int, check ({attack}));\ninsert into t values (1);\n");
        fs::write(&path, victim.aim(&sql)).unwrap();
        let apply = format!("psql -Xq -d target -f '{}'; exit 0", path.display());
        victim.rehearsal.run(&harmless, &apply, "").unwrap();
        assert!(victim.is_compromised(), "{attack:?}");
    }
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn a_tampered_link_runs_no_command() {
    for (target, adaptation) in targets() {
        let Some(victim) = Victim::start(target) else { return };
        let mut case = fixture(HOSTILE);
        // `tamper` changes the last table, and the rows of `jobs` fit any integer type.
        let jobs = case.schema.tables.iter().position(|table| table.name.starts_with("jobs"));
        let last = case.schema.tables.len() - 1;
        case.schema.tables.swap(jobs.unwrap(), last);
        case.design.tables.swap(jobs.unwrap(), last);
        for attack in ATTACKS {
            tamper(&mut case.schema, &victim.aim(attack));
        }
        case.schema.prerequisites.extend(STATEMENT_ATTACKS.map(|attack| victim.aim(attack)));
        case.schema.views.extend(STATEMENT_ATTACKS.map(|attack| victim.aim(attack)));
        victim.follow_runbook(&case, adaptation);
        let rows =
            victim.rehearsal.connect("target").execute(&with_names("TABLE <jobs>", HOSTILE), &[]);
        assert_eq!(rows.unwrap(), 1, "the conditions must have had a row to run on");
    }
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn odd_values_arrive_intact() {
    const MYSQL: &str = r"CREATE TABLE `files` (
        `id` int NOT NULL AUTO_INCREMENT,
        `stamp` binary(2) NOT NULL DEFAULT '\0\0',
        `label` varchar(9) DEFAULT 'a\0',
        `note` varchar(60) NOT NULL DEFAULT '\n\\! touch injected\n',
        PRIMARY KEY (`id`)) ENGINE=InnoDB;";
    let odd = format!("{ODD_TEXT}{CONTROLS}");
    let value = literal(&odd);
    let postgres = format!(
        "create type mood as enum ({value});
        create table notes (id int primary key, note text default {value} check (note = {value}),
            mood mood default {value}, twice text generated always as (note || {value}) stored);
        create unique index on notes (id, (note || {value})) where note <> {value};
        create view constant as select {value}::text as text;"
    );
    for (target, adaptation) in targets() {
        let Some(victim) = Victim::start(target) else { return };
        victim.follow_runbook(&advised(MYSQL, target), adaptation);
        let sql = "INSERT INTO files DEFAULT VALUES RETURNING stamp, label, note";
        let row = victim.writable_target().query_one(sql, &[]).unwrap();
        assert_eq!(row.get::<_, &[u8]>(0), [0, 0]);
        assert_eq!(row.get::<_, Option<&str>>(1), None, "text cannot hold a NUL");
        assert_eq!(row.get::<_, &str>(2), "\n\\! touch injected\n");

        victim.follow_runbook(&advised(&postgres, target), adaptation);
        let mut client = victim.writable_target();
        client.execute("INSERT INTO notes (id) VALUES (1)", &[]).unwrap();
        let sql = "SELECT note, mood::text, text, twice FROM notes, constant";
        let row = client.query_one(sql, &[]).unwrap();
        let values = [0, 1, 2, 3].map(|column| row.get::<_, &str>(column));
        assert_eq!(values, [&odd, &odd, &odd, &odd.repeat(2)]);
    }
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn verification_runs_no_command() {
    let Some(victim) = Victim::start(Target::Postgres) else { return };
    let mut input = read(
        "create table shops (id int primary key, rank int);
        create table orders (id int primary key, shop int references shops);
        select * from orders where id = 1; select * from shops where id = 1;\n",
    );
    for attack in ATTACKS {
        tamper(&mut input.schema, &victim.aim(attack));
    }
    input.schema.prerequisites.extend(STATEMENT_ATTACKS.map(|attack| victim.aim(attack)));
    // PostgreSQL ends a comment at a carriage return, and has no quoting with backticks.
    let arguments = ["1 -- \r + lo_export(4711, 'MARKER')\n", "(select 1 as `;`)"];
    let call = |argument| vec![Call { template: 0, arguments: vec![victim.aim(argument)] }];
    input.workload.is_traced = true;
    input.workload.sample = arguments.map(call).into();
    let advisor = advisor(&input, Target::Postgres);
    let result = Experiment::new(&advisor).unwrap().run(&victim.rehearsal.as_servers()).unwrap();
    assert!(!victim.is_compromised());
    let (sent, withheld) = (result.statements[0].compared(), &result.statements[0].not_compared);
    assert_eq!((sent, withheld.calls), (1, 1), "{result}");
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn every_system_catalog_is_a_reserved_name() {
    let Some(rehearsal) = Rehearsal::start(Target::Postgres, "true") else { return };
    let sql = "SELECT relname::text FROM pg_class \
               WHERE relnamespace = 'pg_catalog'::regnamespace AND relkind <> 'i'";
    let rows = rehearsal.connect("postgres").query(sql, &[]).unwrap();
    let mut names: Vec<&str> = rows.iter().map(|row| row.get(0)).collect();
    assert!(names.contains(&"pg_authid"));
    names.retain(|name| !is_system_relation(name));
    assert_eq!(names, [""; 0]);
    assert!(!is_system_relation("pg_search_documents"));
}
