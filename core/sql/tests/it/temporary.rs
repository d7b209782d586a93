//! A temporary relation belongs to the session that created it.

use shardlab_sql::parse::parse;
use shardlab_sql::{Cluster, Dialect, Progress, Reply, Settings, SqlResult, SqlState};

const OWNER: u32 = 0;
const OTHER: u32 = 1;

fn cluster() -> Cluster {
    let mut cluster = Cluster::new(Settings { shards: 3, ..Settings::default() });
    let setup = "create temp table t (id serial primary key);
        insert into t select generate_series(1, 500); create temp view v as select 1 as a;
        create temp sequence s; create table kept (id int)";
    cluster.run(setup).unwrap();
    cluster
}

fn run(cluster: &mut Cluster, session: u32, sql: &str) -> SqlResult<Reply> {
    let statement = parse(sql, Dialect::Postgres)?.remove(0).statement;
    match cluster.start(session, &statement) {
        Progress::Done(result) => result,
        Progress::Blocked => panic!("{sql} is blocked"),
    }
}

#[test]
fn only_the_owner_can_use_a_temporary_relation() {
    let mut cluster = cluster();
    for sql in [
        "select id from t where id = 1",
        "select * from kept where id in (select id from t)",
        "table v",
        "select nextval('s')",
        "select nextval('t_id_seq')",
        "insert into t values (0)",
        "update t set id = -id",
        "delete from t",
        "truncate t",
        "create table copied as table t",
        "create index on t (id)",
        "alter table t add n int",
        "alter sequence s restart",
        "drop view v",
        "drop table t",
    ] {
        let error = run(&mut cluster, OTHER, sql).expect_err(sql);
        assert_eq!(error.state, SqlState::UndefinedTable, "{sql}");
        run(&mut cluster, OWNER, sql).expect(sql);
    }
}

#[test]
fn a_change_feed_does_not_expose_a_temporary_table() {
    let (mut cluster, sql) = (cluster(), "fetch changes from f");
    cluster.run("create changefeed f for t; delete from t where id = 1").unwrap();
    assert_eq!(run(&mut cluster, OTHER, sql).unwrap_err().state, SqlState::UndefinedTable);
    assert_eq!(run(&mut cluster, OWNER, sql).unwrap().rows.len(), 1);
}

#[test]
fn a_cached_plan_does_not_expose_a_temporary_table() {
    let (mut cluster, sql) = (cluster(), "select id from t where id = 1");
    assert_eq!(run(&mut cluster, OWNER, sql).unwrap().rows.len(), 1);
    assert_eq!(run(&mut cluster, OTHER, sql).unwrap_err().state, SqlState::UndefinedTable);
}

#[test]
fn names_are_taken_until_the_owner_leaves() {
    let mut cluster = cluster();
    let definitions = [
        "create temp table if not exists t (id int)",
        "create or replace view v as select 2 as a",
        "create sequence if not exists s",
    ];
    for sql in definitions {
        let error = run(&mut cluster, OTHER, sql).expect_err(sql);
        assert_eq!(error.state, SqlState::FeatureNotSupported, "{sql}");
    }
    run(&mut cluster, OTHER, "drop table if exists t").unwrap();
    assert_eq!(run(&mut cluster, OWNER, "table t").unwrap().rows.len(), 500);
    cluster.close_session(OWNER);
    for sql in definitions {
        run(&mut cluster, OTHER, sql).expect(sql);
    }
    assert!(run(&mut cluster, OTHER, "table t").unwrap().rows.is_empty());
}

#[test]
fn discard_all_is_refused_while_the_session_owns_temporary_relations() {
    let mut cluster = cluster();
    run(&mut cluster, OTHER, "discard all").unwrap();
    for sql in ["drop table t", "drop view v", "drop sequence s"] {
        let error = run(&mut cluster, OWNER, "discard all").expect_err(sql);
        assert_eq!(error.state, SqlState::FeatureNotSupported, "before {sql}");
        run(&mut cluster, OWNER, sql).expect(sql);
    }
    run(&mut cluster, OWNER, "discard all").unwrap();
}

#[test]
fn discard_all_forgets_sequence_values() {
    let mut cluster = cluster();
    for sql in ["create sequence ids", "select nextval('ids')", "select lastval()", "discard all"] {
        run(&mut cluster, OTHER, sql).expect(sql);
    }
    for sql in ["select lastval()", "select currval('ids')"] {
        run(&mut cluster, OTHER, sql).expect_err(sql);
    }
}

#[test]
fn a_view_cannot_name_the_temporary_table_of_another_session() {
    let error = run(&mut cluster(), OTHER, "create view w as select id from t").unwrap_err();
    assert_eq!(error.state, SqlState::UndefinedTable);
}

#[test]
fn a_sequence_has_the_persistence_of_its_owner() {
    let mut cluster = cluster();
    for sql in ["alter sequence s owned by kept.id", "create sequence ids owned by t.id"] {
        let error = run(&mut cluster, OWNER, sql).expect_err(sql);
        assert_eq!(error.state, SqlState::FeatureNotSupported, "{sql}");
    }
    run(&mut cluster, OWNER, "alter sequence s owned by t.id").unwrap();
}

#[test]
fn a_view_of_a_temporary_relation_is_temporary() {
    let mut cluster = cluster();
    cluster.run("create view shared as with t as (table kept) select id from t").unwrap();
    for source in ["t", "v"] {
        cluster.run(&format!("create view w as table {source}")).unwrap();
        let error = run(&mut cluster, OTHER, "drop view w").unwrap_err();
        assert_eq!(error.state, SqlState::UndefinedTable, "{source}");
        cluster.run("drop view w").unwrap();
    }
    let error = cluster.run("create or replace view shared as select id from t").unwrap_err();
    assert_eq!(error.state, SqlState::FeatureNotSupported);
    run(&mut cluster, OTHER, "table shared").unwrap();
}
