//! Random schema changes and writes raise no false alarm, and leave every table checked.
//!
//! The generator tries each statement on an in-process database, and keeps mostly those that succeed
//! there. Each script then runs twice. Without faults, no invariant may fail. With all disks wiped
//! afterwards and a gateway that hides missing shards, the checkers must notice the loss of every
//! table. A checker that had stopped following a table would pass the first run, but not the second.

use shardlab_base::Rng;
use shardlab_lab_sql::language::keywords::CONSISTENT_INDEXES;
use shardlab_runtime::session::{Outcome, Session};
use shardlab_sql::Cluster;
use shardlab_testkit::{SeedReport, run_headless, scale, sweep, violations};
use shardlab_testkit_sql::cluster;

use crate::LABS;

const STATEMENTS: usize = 70;
const SHARDS: usize = 3;

/// `$t` stands for a table, `$c` for a column, `$y` for a type, `$d` for a column's default, and `$n`
/// for a number. `$T` and `$C` repeat the first table and column, and `$p` is a partition.
const CREATIONS: &[&str] = &[
    "create table $t (id int primary key, a int, b $y)",
    "create table $t (id int, a int, b int) shard by hash (a)",
    "create table $t (id int, a int, b text) shard by reference",
    "create table $t (id int, a int, b int) shard by range (id) at (20, 40)",
    "create table $t (id int, a int, b int) partition by range (id) every 20",
    "create table $t (id int, a int, b int) partition by range (id); \
     create table low partition of $T for values from (0) to (30); \
     create table high partition of $T for values from (30) to (1000)",
    "create table $t as select * from $t",
    "create table $t (like $t including all)",
];

const SCHEMA_CHANGES: &[&str] = &[
    "alter table $t rename to $t",
    "alter table $t rename column $c to $c",
    "alter table $t add column $c $y $d",
    "alter table $t add column $c serial",
    "alter table $t add column $c uuid default gen_random_uuid()",
    "alter table $t add column $c timestamptz default now()",
    "alter table $t add column $c int generated always as ($c * 2) stored",
    "alter table $t drop column $c",
    "alter table $t drop column $c, add column $C $y $d",
    "alter table $t add column $c int $d, alter column $C set default 5",
    "alter table $t alter column $c type $y",
    "alter table $t alter column $c type $y using $c::int + $n",
    "alter table $t alter column $c type $y, alter column $c type text using $C || 'x'",
    "alter table $t alter column $c set not null",
    "alter table $t add primary key ($c)",
    "alter table $t drop constraint $T_pkey",
    "alter table $t add unique ($c)",
    "alter table $t add foreign key ($c) references $t (id) not valid",
    "alter table $t shard by hash ($c)",
    "alter table $t shard by range ($c) at (10, 30)",
    "alter table $t shard by reference",
    "alter table $t drop partitions before $n",
    "alter table $t detach partition $p",
    "alter table $t attach partition low for values from (0) to (30)",
    "alter table $t detach partition high; alter table $T attach partition high default",
    "alter table $p rename to $p",
    "drop table $p",
    "create index on $t ($c)",
    "create index on $t ($c) global",
    "drop table $t cascade",
    "truncate $t cascade",
];

const WRITES: &[&str] = &[
    "insert into $t (id, a) select i, i % 7 from generate_series($n, 60, 7) i",
    "insert into $t ($c) values ($n), ($n)",
    "update $t set $c = $n where $c::text like '%1%'",
    "update $t set $c = $C + 1",
    "delete from $t where $c::text like '%3'",
    "begin; update $t set $c = $n; select * from $T; rollback",
    "select * from $t",
    "select count($c), array_agg($c) from $t",
];

fn pick<'a>(rng: &mut Rng, choices: &[&'a str]) -> &'a str {
    choices[rng.below(choices.len() as u64) as usize]
}

fn instantiate(template: &str, rng: &mut Rng) -> String {
    let mut pieces = template.split('$');
    let mut sql = String::from(pieces.next().unwrap_or_default());
    let (mut table, mut column) = (None, None);
    for piece in pieces {
        let number = rng.below(60).to_string();
        let (placeholder, rest) = piece.split_at(1);
        let choices: &[&str] = match placeholder {
            "t" => &["t", "u", "v"],
            "p" => &["low", "high", "spare"],
            "c" => &["id", "a", "b", "c", "d"],
            "y" => &["int", "bigint", "text", "numeric(8, 2)", "float8", "varchar(20)"],
            "d" => &["", "default 9", "not null default 1.255"],
            "T" => &[table.unwrap_or("t")],
            "C" => &[column.unwrap_or("a")],
            _ => &[""],
        };
        let choice = pick(rng, choices);
        table = table.or((placeholder == "t").then_some(choice));
        column = column.or((placeholder == "c").then_some(choice));
        sql += if placeholder == "n" { &number } else { choice };
        sql += rest;
    }
    sql
}

/// A script, with the database that it leads to.
struct Script {
    statements: Vec<String>,
    database: Cluster,
    /// The number of successes of each of `SCHEMA_CHANGES`.
    coverage: [u64; SCHEMA_CHANGES.len()],
}

impl Script {
    fn generate(seed: u64) -> Self {
        let rng = &mut Rng::derive(seed, 0);
        let database = cluster(SHARDS, "select 1");
        let mut script = Self { statements: Vec::new(), database, coverage: [0; _] };
        while script.statements.len() < STATEMENTS {
            let kind =
                [CREATIONS, WRITES, WRITES, SCHEMA_CHANGES, SCHEMA_CHANGES][rng.below(5) as usize];
            let template = pick(rng, kind);
            let succeeded = (0..12).any(|_| script.try_statement(instantiate(template, rng)));
            if let Some(position) = SCHEMA_CHANGES.iter().position(|change| *change == template) {
                script.coverage[position] += u64::from(succeeded);
            }
            // A failed statement must leave the checkers' copy as it was.
            if !succeeded && !template.contains(';') && rng.below(4) == 0 {
                let sql = instantiate(template, rng);
                if !script.try_statement(sql.clone()) {
                    script.statements.push(sql);
                }
            }
        }
        script.try_statement("create table last (id int); insert into last values (1)".into());
        script
    }

    fn try_statement(&mut self, sql: String) -> bool {
        let mut trial = self.database.clone();
        let succeeds = trial.run(&sql).is_ok();
        if succeeds {
            self.database = trial;
            self.statements.push(sql);
        }
        succeeds
    }

    fn tables_with_rows(&mut self) -> Vec<String> {
        let mut tables = Vec::from_iter(self.database.gateway().catalog().tables.keys().cloned());
        tables.retain(|table| {
            !self.database.run(&format!("select * from {table}")).unwrap()[0].rows.is_empty()
        });
        tables
    }

    /// Runs the script, then `faults`, and then reads `tables`.
    fn run(&self, faults: &str, tables: &[String]) -> Session {
        let lines = self.statements.iter().map(|sql| format!("at 100ms ann: run \"{sql}\"\n"));
        // Each read has a client of its own, so that they time out together.
        let reads = tables
            .iter()
            .map(|table| format!("at 3100ms {table}: run \"select * from {table}\"\n"));
        let (script, reads): (String, String) = (lines.collect(), reads.collect());
        let cluster = format!("sql {SHARDS} shards, timeout 3s");
        let expectations = "expect correct-results\nexpect atomic-commits";
        run_headless(LABS, &format!("{cluster}\n{script}{faults}\n{reads}end 7s\n{expectations}"))
    }
}

fn check(seed: u64) -> SeedReport<{ SCHEMA_CHANGES.len() }> {
    let mut script = Script::generate(seed);
    let tables = script.tables_with_rows();
    let healthy = script.run("", &tables);
    let mut problems = violations(&healthy);
    if healthy.verdicts().iter().any(|verdict| verdict.outcome() == Outcome::Untested) {
        problems.push("an invariant is untested".into());
    }
    let broken = script.run("bug silent-partial-results\nat 3s wipe n1 n2 n3", &tables);
    for verdict in broken.verdicts() {
        // The lab also checks the indexes by itself. Losing a whole table damages none of them.
        let is_as_expected = if verdict.text.contains(CONSISTENT_INDEXES) {
            verdict.holds == Some(true)
        } else {
            verdict.holds == Some(false)
                && verdict.measured.starts_with(&format!("{} ", tables.len()))
        };
        if !is_as_expected {
            problems.push(format!("the loss of {tables:?} gave: {}", verdict.reason));
        }
    }
    SeedReport { counts: script.coverage, violations: problems }
}

#[test]
fn random_ddl_and_dml_raise_no_alarm_and_stay_checked() {
    let coverage = sweep(&scale::seeds(48, 1..=1_000), check);
    let unused = SCHEMA_CHANGES.iter().zip(coverage).filter(|(_, count)| *count == 0);
    assert!(scale::is_replay() || unused.clone().count() == 0, "{:?}", Vec::from_iter(unused));
}
