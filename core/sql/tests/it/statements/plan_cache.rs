//! Cached and prepared plans return the same results as fresh ones.

use shardlab_base::{Rng, Time};
use shardlab_sql::{Cluster, Value};
use shardlab_sql_query::Settings;

#[test]
fn cached_plan_matches_fresh_plan() {
    for shards in [1, 3] {
        let settings = Settings { shards, ..Settings::default() };
        let uncached = Settings { caches_plans: false, ..settings };
        let mut clusters = [Cluster::new(settings), Cluster::new(uncached)];
        let mut run = |sql: &str| {
            let [cached_result, uncached_result] =
                clusters.each_mut().map(|cluster| cluster.run(sql));
            assert_eq!(
                format!("{cached_result:?}"),
                format!("{uncached_result:?}"),
                "{shards} shards: {sql}"
            );
        };
        let rows = |first_id: i64| {
            let row = |id: i64| format!("({id}, {}, 'w{id}', {id}.5)", id % 7);
            (first_id..first_id + 40).map(row).collect::<Vec<String>>().join(", ")
        };
        run("CREATE TABLE t (id INTEGER PRIMARY KEY, a INTEGER, w TEXT, n NUMERIC)");
        let changes = [
            format!("INSERT INTO t VALUES {}", rows(0)),
            "CREATE INDEX t_a ON t (a)".into(),
            "CREATE INDEX t_n ON t (n)".into(),
            "BEGIN; UPDATE t SET a = 3 WHERE id = 5".into(),
            "COMMIT".into(),
            "DROP INDEX t_a".into(),
            "CREATE INDEX t_covering ON t (a) INCLUDE (w) GLOBAL".into(),
            "DELETE FROM t WHERE id > 8".into(),
            format!(
                "DROP TABLE t; CREATE TABLE t (a INTEGER, id BIGINT, w TEXT, n NUMERIC); INSERT INTO t VALUES {}",
                rows(7)
            ),
            "CREATE INDEX t_id ON t (id)".into(),
            "CREATE VIEW v AS SELECT a, id FROM t".into(),
        ];
        for change in changes {
            run(&change);
            for parameter in ["3", "5", "3000000000", "99", "-1", "3.5", "'3'", "NULL", "4"] {
                run(&format!("SELECT * FROM t WHERE id = {parameter}"));
                run(&format!("SELECT w, a FROM t WHERE a = {parameter}"));
                run(&format!("SELECT x.w AS word FROM t x WHERE n = {parameter}"));
                run(&format!("SELECT * FROM v WHERE id = {parameter}"));
            }
        }
    }
}

#[test]
fn each_lookup_in_a_covering_global_index_reaches_its_own_shard() {
    let mut cluster = Cluster::new(Settings { shards: 4, ..Settings::default() });
    let setup = "create table t (id int primary key, a int, b int);
        insert into t select i, i + 1000, i from generate_series(1, 600) i;
        create index on t (a) include (b) global";
    cluster.run(setup).unwrap();
    for key in 1001..1020 {
        let replies = cluster.run(&format!("select b from t where a = {key}")).unwrap();
        assert_eq!(replies[0].rows.len(), 1, "a = {key}");
    }
}

#[test]
fn prepared_query_matches_unprepared() {
    for (shards, sharding) in
        [(1, "hash (id)"), (5, "hash (id)"), (3, "range (a) at (3, 5)"), (3, "reference")]
    {
        let mut cluster = Cluster::new(Settings { shards, ..Settings::default() });
        let table = format!(
            "create table t (id int primary key, a int, w text) shard by {sharding}; create index on t (a);
             insert into t select i * i / 50 + i, i % 7, 'w' || i from generate_series(1, 900) i"
        );
        cluster.run(&table).unwrap();
        let queries = [
            "select * from t where id = $1",
            "select w, id from t where a = $1",
            "select a + $1 from t where id = 2",
        ];
        let prepared = queries.map(|query| cluster.describe(0, query, &[]).unwrap());
        let changes =
            ["select 1", "begin; delete from t where a = 3", "commit", "alter table t add b int"];
        let mut non_empty_results = 0;
        for change in changes {
            cluster.run(change).unwrap();
            for (sql, prepared) in queries.iter().zip(&prepared) {
                // Probes the small values of `a`, then every tenth ID: the ID formula above,
                // with `i = 10 * step`.
                for parameter in (-1..9).chain((0..60).map(|step| step * step * 2 + step * 10)) {
                    let mut rows = cluster
                        .run_statement(prepared.bind(&[Value::Integer(parameter)]).unwrap())
                        .unwrap()
                        .rows;
                    let mut expected = cluster
                        .run(&sql.replace("$1", &format!("{parameter}")))
                        .unwrap()
                        .remove(0)
                        .rows;
                    rows.sort();
                    expected.sort();
                    assert_eq!(rows, expected, "{sharding}: {sql} with {parameter} after {change}");
                    non_empty_results += usize::from(!rows.is_empty());
                }
            }
        }
        assert!(non_empty_results > 400, "{non_empty_results}");
    }
}

const SCHEMA: &str = "
    create type mood as enum ('m0', 'm1', 'm2');
    create table a (id int primary key, n bigint, w text, c char(4), d date, u uuid, m mood,
        x numeric(8, 2), at timestamptz) shard by SHARDING;
    create table b (id int, k int, w text, primary key (id, k)) shard by (id) colocate with a;
    create table single (id int primary key, w text) shard by none;
    create table copied (id int primary key, w text) shard by reference;
    insert into a select i, i * 100000000::bigint, 'w' || i, 'c' || i % 9, date '2020-01-01' + i,
        ('abcdef00-0000-0000-0000-0000000000' || 10 + i)::uuid, ('m' || i % 3)::mood, i / 4.0, now()
        from generate_series(0, 39) i;
    insert into b select i / 3, i % 3, 'w' || i % 40 from generate_series(0, 119) i;
    insert into single select id, w from a;
    insert into copied select id, w from a;
    create index on a (w) global; create index on a (d); create index on a (u)";

/// Each `#` stands for another random number below 45.
const REPEATED_STATEMENTS: [&str; 24] = [
    "select * from a where id = #",
    "select id from a where id in (#, #, #) order by 1",
    "select id from a where id between # and # order by 1",
    "select count(*), max(w) from a where id = # or id = #",
    "select id from a where id = # and id = #",
    "select id from a where w = 'w#'",
    "select id from a where n = '#00000000'",
    "select id from a where d = '2020-01-#'",
    "select id from a where u = 'ABCDEF00-0000-0000-0000-0000000000#'",
    "select id from a where c = 'c# ' order by 1",
    "select id from a where m = 'm#' order by 1",
    "select k from a join b using (id) where a.id = # order by 1",
    "select a.w, k from a, b where a.id = # and b.id = # order by 2",
    "select a.w, s.w from a, single s where a.id = # and s.id = #",
    "select a.w, c.w from a, copied c where a.id = # and c.id = # for update of a",
    "select id from a where id = # and exists (select from single s where s.w >= a.w and s.id = #)",
    "select w from a where id = # union select w from b where id = # order by 1",
    "select current_setting('application_name') from a where id = #",
    "update a set n = n + # * 60000000, x = x + #.5 / #, at = now() where id = # returning n, x, at",
    "update a set c = case id when # then 'c#' else c end where id in (#, #) returning c",
    "update a set x = # where id = # returning now(), x + #",
    "insert into b values (#, #, 'w' || #), (#, 50 + #, now())",
    "insert into b values (#, 1, 'w#') on conflict (id, k) do update set w = now() returning w",
    "delete from b where id = # and k > # returning k",
];

#[test]
fn generic_plans_give_the_results_of_custom_ones() {
    for (sharding, level) in
        [("hash (id)", "read committed"), ("range (id) at (9, 20, 30)", "serializable")]
    {
        let mut clusters = [true, false].map(|caches_plans| {
            Cluster::new(Settings { shards: 4, caches_plans, ..Settings::default() })
        });
        for cluster in &mut clusters {
            cluster.run(&SCHEMA.replace("SHARDING", sharding)).unwrap();
            cluster.run(&format!("set default_transaction_isolation = '{level}'")).unwrap();
        }
        let mut rng = Rng::derive(1, 1);
        for round in 0..60 {
            for statement in REPEATED_STATEMENTS {
                let mut pieces = statement.split('#');
                let first = pieces.next().unwrap().to_owned();
                let sql = pieces.fold(first, |sql, piece| format!("{sql}{}{piece}", rng.below(45)));
                let [cached, fresh] = clusters.each_mut().map(|cluster| {
                    cluster.set_wall_clock(Time(round));
                    cluster.run(&format!("set application_name = 'round {round}'")).unwrap();
                    cluster.run(&sql).map(|mut replies| replies.remove(0).rows)
                });
                assert_eq!(cached, fresh, "{sharding}: {sql}");
            }
        }
        let [cached, fresh] = clusters.each_ref().map(|cluster| cluster.gateway().plan_count());
        assert!(cached < fresh / 2, "{sharding}: {cached} plans instead of {fresh}");
    }
}

#[test]
fn repeated_statements_are_not_planned_again_until_their_table_has_doubled() {
    let mut cluster = Cluster::new(Settings { shards: 4, ..Settings::default() });
    let setup = "create table t (id bigint primary key, n int);
        insert into t select i, 0 from generate_series(1, 100) i;
        prepare add as update t set n = n + $2 where id = $1";
    cluster.run(setup).unwrap();
    let plans_for = |cluster: &mut Cluster, statement: &str| {
        let before = cluster.gateway().plan_count();
        for id in 1..=20 {
            cluster.run(&statement.replace('#', &id.to_string())).unwrap();
        }
        cluster.gateway().plan_count() - before
    };
    // The first execution makes a custom plan, and the second a generic one as well.
    for statement in [
        "select n from t where id = #",
        "execute add(#, #)",
        "execute add('#', 1)",
        "insert into t values (100 + #, #)",
        "delete from t where id = #",
    ] {
        assert!(plans_for(&mut cluster, statement) <= 3, "{statement}");
    }
    cluster.run("insert into t select i, 0 from generate_series(201, 400) i").unwrap();
    assert_eq!(plans_for(&mut cluster, "select n from t where id = #"), 2);
}

#[test]
fn a_cached_plan_fails_exactly_where_a_custom_one_does() {
    let mut cluster = Cluster::new(Settings::default());
    cluster.run("create table t (id int primary key, n bigint, d date)").unwrap();
    cluster.run("insert into t values (1, 1, null)").unwrap();
    for (statement, usual, last, succeeds) in [
        ("select id from t where n = -(#)", "-1", "-2147483648", true),
        (
            "select count(*) from t having # - count(*)::int < 0",
            "-3000000000",
            "-2147483648",
            false,
        ),
        ("select id from t where true or d = #", "'2020-01-01'", "'junk'", false),
    ] {
        for _ in 0..3 {
            cluster.run(&statement.replace('#', usual)).unwrap();
        }
        assert_eq!(cluster.run(&statement.replace('#', last)).is_ok(), succeeds, "{statement}");
    }
}
