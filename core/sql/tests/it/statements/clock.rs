//! `now()` and its synonyms.

use super::{cluster, query_rows};
use shardlab_base::Time;
use shardlab_sql::Cluster;
use shardlab_sql_syntax::parse;
use shardlab_sql_value::{Dialect, SqlState};

fn run_at(cluster: &mut Cluster, seconds: u64, sql: &str) -> String {
    cluster.set_wall_clock(Time(seconds * 1_000_000));
    super::try_query_rows(cluster, sql).expect(sql).join(", ")
}

#[test]
fn follows_the_wall_clock() {
    let db = &mut cluster(2, Dialect::Postgres);
    let query = "select now(), current_date, current_timestamp = now()";
    assert_eq!(query_rows(db, query), ["2026-01-01 00:00:00+00 2026-01-01 t"]);
    assert_eq!(run_at(db, 86_401, query), "2026-01-02 00:00:01+00 2026-01-02 t");
    run_at(db, 1, "create view v as select now()");
    assert_eq!(run_at(db, 2, "select now from v"), "2026-01-01 00:00:02+00");
}

#[test]
fn is_fixed_at_begin_for_each_session() {
    let db = &mut cluster(2, Dialect::Postgres);
    run_at(db, 1, "begin");
    run_at(db, 2, "savepoint s");
    db.start(1, &parse("begin", Dialect::Postgres).unwrap()[0].statement);
    db.run("select 1 / 0").unwrap_err();
    assert_eq!(run_at(db, 3, "rollback to s; select now()"), "2026-01-01 00:00:01+00");
    assert_eq!(run_at(db, 4, "commit; select now()"), "2026-01-01 00:00:04+00");
}

#[test]
fn defaults_are_evaluated_by_each_write() {
    let db = &mut cluster(3, Dialect::Postgres);
    let create = "create table t (id int primary key,
        at timestamp default (now() + interval '10 seconds'))";
    run_at(db, 0, create);
    run_at(db, 1, "insert into t (id) values (1), (3), (4), (5)");
    run_at(db, 2, "insert into t values (2, default)");
    run_at(db, 3, "update t set at = default where id = 3");
    run_at(db, 4, "insert into t values (4, null) on conflict (id) do update set at = default");
    run_at(db, 5, "update t set at = now() where id = 5");
    run_at(db, 6, "alter table t add column added timestamptz default now()");
    run_at(db, 7, "insert into t (id) values (6)");
    let query = "select extract(second from at)::int, extract(second from added)::int
        from t order by id";
    assert_eq!(run_at(db, 8, query), "11 6, 12 6, 13 6, 14 6, 5 6, 17 7");
}

#[test]
fn check_constraint_uses_the_time_of_the_write() {
    let db = &mut cluster(3, Dialect::Postgres);
    run_at(db, 0, "create table t (id int primary key, a int, at timestamptz check (at <= now()))");
    run_at(db, 1, "insert into t values (1, 0, now())");
    for (second, alteration) in [(2, "add column b int"), (4, "drop column a")] {
        run_at(db, second, &format!("alter table t {alteration}"));
        run_at(db, second + 1, "update t set at = now()");
        let error = db.run("update t set at = at + interval '1 second'").unwrap_err();
        assert_eq!(error.state, SqlState::CheckViolation);
    }
}

#[test]
fn index_predicate_cannot_depend_on_the_time() {
    let sql =
        "create table t (id int, day date); create index i on t (id) where day < current_date";
    assert_eq!(cluster(1, Dialect::Postgres).run(sql).unwrap_err().state.code(), "42P17");
}

#[test]
fn type_change_that_is_not_immutable_is_unsupported_rather_than_invalid() {
    for conversion in ["timestamptz using now()", "float8 using random()"] {
        let sql =
            format!("create table t (id int, v int); alter table t alter v type {conversion}");
        let error = cluster(1, Dialect::Postgres).run(&sql).unwrap_err();
        assert_eq!(error.state, SqlState::FeatureNotSupported, "{conversion}");
    }
}

#[test]
fn statement_time_advances_within_a_transaction() {
    let db = &mut cluster(2, Dialect::Postgres);
    run_at(db, 0, "create table t (id int, elapsed interval default (clock_timestamp() - now()))");
    run_at(db, 1, "begin");
    run_at(db, 3, "insert into t (id) values (1)");
    let query = "select elapsed, statement_timestamp()::time, localtime from t";
    assert_eq!(run_at(db, 7, query), "00:00:02 00:00:07 00:00:01");
}
