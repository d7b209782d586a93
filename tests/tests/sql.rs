//! The SQL engine beside others: records of our own, SQLite as an oracle, and texts that are no SQL.
//!
//! `SQL_SEEDS=667` puts 100,000 queries to SQLite (`SQL_FIRST` is the first seed), `GARBAGE=500000` tries a million broken ones.

use harness::place;
use harness::sql::{oracle, random, typed};
use shardlab::base::Rng;
use shardlab::sql::spread::JoinStrategy;
use shardlab::sql::{Cluster, Dialect, Reply, Settings, Spread, Value};
use shardlab_cli::sql::slt;

/// Numbers of shards and ways to spread tables; what is asked has the same answer with all of them.
fn everywhere(dialect: Dialect) -> Vec<Settings> {
    let with = |(shards, spread)| Settings { shards, spread, dialect, ..Settings::default() };
    let keyed = [1, 2, 3, 8].map(|shards| (shards, Spread::Key));
    let others = [Spread::Ring, Spread::Last, Spread::Range, Spread::List, Spread::Reference]
        .map(|it| (3, it));
    keyed.into_iter().chain(others).map(with).collect()
}

/// How often something is tried: as the variable of this name says, or as usual.
pub(crate) fn tries(name: &str, usual: u64) -> u64 {
    std::env::var(name).ok().and_then(|it| it.parse().ok()).unwrap_or(usual)
}

/// So many shards after some statements.
pub(crate) fn cluster(shards: usize, text: &str) -> Cluster {
    let mut cluster = Cluster::new(Settings { shards, ..Settings::default() });
    reply(&mut cluster, text);
    cluster
}

/// What the last statement of a text comes to.
pub(crate) fn reply(cluster: &mut Cluster, text: &str) -> Reply {
    cluster.run(text).unwrap_or_else(|it| panic!("{}", it.shown(text))).pop().unwrap_or_default()
}

/// Its rows as psql prints them.
pub(crate) fn rows(cluster: &mut Cluster, text: &str) -> Vec<String> {
    let cells =
        |row: &[Value]| row.iter().map(|it| it.shown(Dialect::Postgres)).collect::<Vec<_>>();
    reply(cluster, text).rows.iter().map(|row| cells(row).join("|")).collect()
}

#[test]
fn records_come_out_as_they_should() {
    let folder = place::root().join("tests/golden/sql");
    let mut count = 0;
    for path in place::files(&folder) {
        let text = place::read(&path).expect("the records can be read");
        for (engine, dialect) in [("sqlite", Dialect::Sqlite), ("postgresql", Dialect::Postgres)] {
            let records = slt::parse(&path, &text, engine).expect("the records are well-formed");
            count += records.len();
            for settings in everywhere(dialect) {
                let failures = slt::check(&records, settings);
                assert!(failures.is_empty(), "{engine}, {settings:?}: {failures:?}");
            }
        }
    }
    assert!(count > 100, "{count} records are too few");
}

#[test]
fn sqlite_says_the_same() {
    if oracle::Oracle::new().is_none() {
        eprintln!("skipped: python3 has no SQLite of 3.39 or later here");
        return;
    }
    let mut wrong = 0;
    for seed in (tries("SQL_FIRST", 1)..).take(tries("SQL_SEEDS", 8) as usize) {
        let mut questions = random::Questions::new(seed);
        let mut sqlite = oracle::Oracle::new().expect("it was there just now");
        let mut clusters: Vec<Cluster> =
            everywhere(Dialect::Sqlite).into_iter().map(Cluster::new).collect();
        for statement in questions.tables() {
            assert_eq!(sqlite.ask(&statement), Ok(Vec::new()), "{statement}");
            for cluster in &mut clusters {
                assert_eq!(cluster.run(&statement).err(), None, "{statement}");
            }
        }
        // Every forced plan, with indexes to look keys up in.
        for (at, (word, _)) in JoinStrategy::ALL.iter().enumerate() {
            let mut forced = clusters[2 + at % 2].clone();
            let scope = if (seed + at as u64).is_multiple_of(2) { "global" } else { "local" };
            for (name, table) in clusters[0].gateway().catalog().tables.iter() {
                for column in table.columns.iter().map(|it| &it.name) {
                    reply(
                        &mut forced,
                        &format!("create index by_{name}_{column} on {name} ({column}) {scope}"),
                    );
                }
            }
            reply(&mut forced, &format!("set join_strategy = {word}"));
            if scope == "local" {
                reply(&mut forced, "set semi_join = on; set eager_aggregate = on");
            }
            clusters.push(forced);
        }
        for _ in 0..150 {
            let question = questions.question();
            let sorted = |mut rows: Vec<String>| {
                if !question.is_ordered {
                    rows.sort();
                }
                rows
            };
            let expected = sqlite.ask(&question.sql).map(sorted);
            for (at, cluster) in clusters.iter_mut().enumerate() {
                let replies = cluster.run(&question.sql);
                let rows = replies.map(|it| sorted(oracle::said(&it[0].rows)));
                let rows = rows.map_err(|problem| problem.shown(&question.sql));
                let settings = cluster.gateway().settings;
                if rows != expected {
                    eprintln!("seed {seed}, cluster {at}, {settings:?}: {}", question.sql);
                    eprintln!("ours: {rows:?}\ntheirs: {expected:?}");
                    wrong += 1;
                    break;
                }
            }
        }
    }
    assert_eq!(wrong, 0);
}

/// Pieces that garbage is made of, besides those of real queries.
const PIECES: [&str; 40] = [
    "(",
    ")",
    ",",
    ";",
    "'",
    "\"",
    "--",
    "/*",
    "*/",
    "$$",
    "$1",
    "::",
    "NOT",
    "NULL",
    "SELECT",
    "FROM",
    "WHERE",
    "x'0",
    "1e999",
    "9223372036854775808",
    "-",
    "é",
    "\u{0}",
    "🦀",
    "CASE",
    "END",
    "OVER",
    "GROUP BY",
    "ORDER BY",
    "LIMIT",
    "IN",
    "IS",
    "DISTINCT",
    "UNION",
    "VALUES",
    "*",
    "t1",
    "0",
    "%",
    "||",
];

#[test]
fn garbage_brings_nothing_down() {
    let mut rng = Rng::derive(4, 4);
    let mut questions = random::Questions::new(99);
    let mut clusters = [Dialect::Sqlite, Dialect::Postgres].map(|dialect| {
        Cluster::new(Settings { shards: 3, dialect, work: 100_000, ..Settings::default() })
    });
    for statement in questions.tables() {
        for cluster in &mut clusters {
            assert_eq!(cluster.run(&statement).err(), None, "{statement}");
        }
    }
    let (mut done, mut refused) = (0, 0);
    for _ in 0..tries("GARBAGE", 4_000) {
        let question = questions.question().sql;
        let mut pieces: Vec<&str> = question.split_inclusive([' ', '(', ',']).collect();
        let is_operand =
            |piece: &&str| piece.starts_with(|sign: char| sign == 'x' || sign.is_ascii_digit());
        for _ in 0..=rng.below(2) {
            let (one, other) =
                (rng.below(pieces.len() as u64) as usize, rng.below(pieces.len() as u64) as usize);
            match rng.below(12) {
                0 => pieces.swap(one, other),
                1 if pieces.len() > 1 => drop(pieces.remove(one)),
                2 => pieces.insert(one, pieces[other]),
                3 => pieces.insert(one, PIECES[rng.below(PIECES.len() as u64) as usize]),
                // What is still a query gets further than the parser.
                _ if is_operand(&pieces[one]) && is_operand(&pieces[other]) => {
                    pieces.swap(one, other);
                }
                _ => {}
            }
        }
        let text = pieces.concat();
        for cluster in &mut clusters {
            match cluster.run(&text) {
                Ok(_) => done += 1,
                Err(problem) => {
                    assert!(!problem.shown(&text).contains("planner has lost"), "{text}");
                    refused += 1;
                }
            }
        }
    }
    // If all were refused by the parser, nothing else was tried.
    assert!(done > 500 && refused > 500, "{done} done, {refused} refused");
}

/// Statements that the generators do not make.
const OTHERS: [&str; 9] = [
    "create unique index i on t1 ( a , s ) where 6 / b > 1 global",
    "alter table t2 shard by ( a , b ) colocate with t1",
    "alter table t1 drop column b",
    "alter table t1 add column c int default 1 check ( c > a )",
    "begin isolation level serializable read only deferrable",
    "begin ; delete from t1 where a = 1 ; prepare transaction 'x'",
    "commit prepared 'x'",
    "rollback prepared 'x'",
    "select timestamp with time zone '9999-12-31 23:00 -0é' , timestamptz '0001-01-01 00:00 +15'",
];

#[test]
fn broken_changes_and_schemas_bring_nothing_down() {
    let (mut done, mut refused) = (0, 0);
    for seed in 0..tries("GARBAGE", 4_000) / 100 {
        let mut made = typed::Statements::new(seed);
        let mut cluster = cluster(5, "set semi_join = on; set eager_aggregate = on");
        typed::TABLES.map(|it| made.table(it)).concat().iter().for_each(|it| drop(cluster.run(it)));
        for at in 0..40 {
            let text = match at % 4 {
                0 => format!("rollback; alter table t1 shard by {}", made.one(&typed::SHARDINGS)),
                1 => made.one(&OTHERS).to_owned(),
                2 => made.change(),
                _ => made.question().sql,
            };
            let mut pieces: Vec<&str> = text.split_inclusive([' ', '(', ',']).collect();
            let at = made.one(&(0..pieces.len()).collect::<Vec<_>>());
            let others = [pieces[at], "", made.one(&pieces), made.one(&PIECES)];
            pieces[at] = made.one(&others);
            let text = pieces.concat();
            match cluster.run(&text) {
                Ok(_) => done += 1,
                Err(problem) => {
                    assert!(!problem.shown(&text).contains("planner has lost"), "{text}");
                    refused += 1;
                }
            }
        }
    }
    assert!(done > 200 && refused > 200, "{done} done, {refused} refused");
}
