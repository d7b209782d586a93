//! Checks the SQL engine against sqllogictest files and against SQLite.
//!
//! `Oracle` is SQLite, run through Python. `reply` runs statements that must succeed.
//! `scale::seeds(n, range)` yields `n` seeds in a quick test run and more of the range in longer ones.

use harness::paths;
use harness::sqlite::{self, Oracle};
use shardlab::base::Rng;
use shardlab::sql::distributed_planner::JoinStrategy;
use shardlab::sql::{Cluster, DefaultSharding, Dialect, Settings};
use shardlab_conformance::slt;
use shardlab_testkit::report_skipped;
use shardlab_testkit::scale;
use shardlab_testkit_sql::{random, reply};

/// Shard counts, sharding schemes and the plan cache, none of which may affect query results.
fn sharding_configs(dialect: Dialect) -> Vec<Settings> {
    let to_settings = |(shards, sharding)| Settings {
        shards,
        default_sharding: sharding,
        dialect,
        ..Settings::default()
    };
    let hashed_by_primary_key =
        [1, 2, 3, 8].map(|shards| (shards, DefaultSharding::HashPrimaryKey));
    let others = [
        DefaultSharding::Ring,
        DefaultSharding::HashLastColumn,
        DefaultSharding::Range,
        DefaultSharding::List,
        // A reference table is copied to every shard.
        DefaultSharding::Reference,
    ]
    .map(|sharding| (/* shards */ 3, sharding));
    let uncached =
        Settings { caches_plans: false, ..to_settings((3, DefaultSharding::HashPrimaryKey)) };
    hashed_by_primary_key.into_iter().chain(others).map(to_settings).chain([uncached]).collect()
}

#[test]
fn sqllogictest_files_pass() {
    let folder = paths::root().join("tests/golden/sql");
    let mut count = 0;
    for path in paths::files(&folder) {
        let text = paths::read(&path).expect("the records can be read");
        for (engine, dialect) in [("sqlite", Dialect::Sqlite), ("postgresql", Dialect::Postgres)] {
            let records = slt::parse(&path, &text, engine).expect("the records are well-formed");
            count += records.len();
            for settings in sharding_configs(dialect) {
                let failures = slt::check(&records, settings);
                assert!(failures.is_empty(), "{engine}, {settings:?}: {failures:?}");
            }
        }
    }
    assert!(count > 100, "{count} records are too few");
}

#[test]
#[ignore = "full tier: needs SQLite"]
fn random_queries_match_sqlite() {
    if Oracle::new().is_none() {
        report_skipped("python3 has no SQLite of 3.39 or later");
        return;
    }
    let mut mismatches = 0;
    for seed in scale::seeds(2, 1..=8) {
        let mut generator = random::QueryGenerator::new(seed);
        let mut sqlite = Oracle::new().expect("availability was checked above");
        let mut clusters: Vec<Cluster> =
            sharding_configs(Dialect::Sqlite).into_iter().map(Cluster::new).collect();
        for statement in generator.setup_statements() {
            assert_eq!(sqlite.query(&statement), Ok(Vec::new()), "{statement}");
            for cluster in &mut clusters {
                assert_eq!(cluster.run(&statement).err(), None, "{statement}");
            }
        }
        // Add one copy of a cluster per join strategy, with that strategy forced and an index on
        // every column. The copies alternate between `clusters[2]` and `clusters[3]`, which are
        // hashed over 3 and 8 shards. Half of them get global indexes; the others get shard-local
        // indexes and also force semi-joins and eager aggregation.
        let strategies = JoinStrategy::SETTINGS.map(JoinStrategy::setting_keyword);
        for (index, strategy) in strategies.iter().enumerate() {
            let mut forced = clusters[2 + index % 2].clone();
            let scope = if (seed + index as u64).is_multiple_of(2) { "global" } else { "local" };
            for (name, table) in clusters[0].gateway().catalog().tables.iter() {
                for column in table.columns.iter().map(|column| &column.name) {
                    reply(
                        &mut forced,
                        &format!("create index by_{name}_{column} on {name} ({column}) {scope}"),
                    );
                }
            }
            reply(&mut forced, &format!("set join_strategy = {strategy}"));
            if scope == "local" {
                reply(&mut forced, "set semi_join = on; set eager_aggregate = on");
            }
            clusters.push(forced);
        }
        for _ in 0..150 {
            let query = generator.next_query();
            let sorted = |mut rows: Vec<String>| {
                if !query.is_ordered {
                    rows.sort();
                }
                rows
            };
            let expected = sqlite.query(&query.sql).map(sorted);
            for (index, cluster) in clusters.iter_mut().enumerate() {
                let replies = cluster.run(&query.sql);
                let rows = replies.map(|replies| sorted(sqlite::format_rows(&replies[0].rows)));
                let rows = rows.map_err(|error| error.render(&query.sql));
                let settings = cluster.gateway().settings;
                if rows != expected {
                    eprintln!("seed {seed}, cluster {index}, {settings:?}: {}", query.sql);
                    eprintln!("ours: {rows:?}\ntheirs: {expected:?}");
                    mismatches += 1;
                    break;
                }
            }
        }
    }
    assert_eq!(mismatches, 0);
}

#[test]
#[ignore = "full tier: needs SQLite"]
fn global_index_maintenance_matches_sqlite() {
    for seed in scale::seeds(2, 0..=7) {
        let Some(mut sqlite) = Oracle::new() else {
            return report_skipped("python3 has no SQLite");
        };
        let mut ours =
            Cluster::new(Settings { shards: 5, dialect: Dialect::Sqlite, ..Settings::default() });
        let index_mode = if seed % 2 == 0 { "" } else { "async" };
        let table = "create table t (id integer primary key, a int, b int)";
        assert!(sqlite.query(table).and(sqlite.query("create unique index a on t (a)")).is_ok());
        reply(
            &mut ours,
            &format!(
                "{table}; create unique index a on t (a) global; create index b on t (b, a) global {index_mode}"
            ),
        );
        let mut rng = Rng::derive(seed, /* stream */ 16);
        for _ in 0..300 {
            let [id, a, b] = [30, 30, 5].map(|bound| rng.below(bound));
            let text = match rng.below(14) {
                0 | 1 => format!("insert into t values ({id}, {a}, {b})"),
                2 => format!("insert or ignore into t values ({id}, null, {b}), ({a}, {id}, null)"),
                3 => format!("replace into t values ({id}, {a}, {b})"),
                4 => format!(
                    "insert into t values ({id}, {a}, {b}) on conflict (a) do update set b = {b}"
                ),
                5 => format!("insert into t values ({id}, {a}, {b}) on conflict (a) do nothing"),
                6 => format!("update t set id = {id} where a = {a}"),
                7 => format!("update t set a = {a}, b = {b} where id = {id}"),
                8 => format!("delete from t where a in ({a}, {id})"),
                9 => {
                    // Reshard our table only, by a rule that the random `b` selects. Its contents
                    // must still match SQLite's.
                    let sharding_rules = [
                        "hash (id)",
                        "ring (b)",
                        "range (a) at (9, 19)",
                        "reference",
                        "hash (id) using citus",
                    ];
                    reply(
                        &mut ours,
                        &format!("alter table t shard by {}", sharding_rules[b as usize]),
                    );
                    "select * from t order by id".into()
                }
                10 => format!("select * from t where a = {a}"),
                _ => {
                    // An asynchronous index lags behind its table until it is refreshed.
                    reply(&mut ours, "refresh index b");
                    format!("select * from t where b = {b} order by id")
                }
            };
            let actual = ours.run(&text).map(|replies| sqlite::format_rows(&replies[0].rows));
            assert_eq!(
                actual.as_ref().ok(),
                sqlite.query(&text).ok().as_ref(),
                "{seed}: {text}: {actual:?}"
            );
        }
    }
}
