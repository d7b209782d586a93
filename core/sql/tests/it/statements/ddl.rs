//! DDL and sequence behaviour that a single-session comparison with PostgreSQL cannot cover.

use super::try_query_rows;
use shardlab_sql::Cluster;
use shardlab_sql_query::Settings;
use shardlab_sql_value::SqlState;

fn cluster(setup: &str) -> Cluster {
    let mut cluster = Cluster::new(Settings { shards: 3, ..Settings::default() });
    cluster.run(setup).unwrap();
    cluster
}

#[test]
fn unsupported_forms_are_refused_by_name() {
    for (sql, feature) in [
        ("select count(*) from (select nextval('s')) q", "sequence function"),
        ("explain analyze select nextval('s')", "EXPLAIN ANALYZE"),
        ("create table u (b int) inherits (t)", "INHERITS"),
        ("create table other.u (b int)", "schema"),
        ("alter table t add unique (a) initially deferred", "deferred"),
        ("create materialized view v as table t", "MATERIALIZED VIEW"),
        ("begin; truncate t restart identity", "RESTART IDENTITY"),
        ("begin; drop table t", "DDL"),
    ] {
        let error = cluster("create table t (a serial); create sequence s").run(sql).unwrap_err();
        assert_eq!(error.state, SqlState::FeatureNotSupported, "{sql}");
        assert!(error.message.contains(feature), "{sql}: {error}");
    }
}

#[test]
fn adding_a_column_does_not_validate_existing_checks() {
    let mut cluster = cluster(
        "create table t (a int); insert into t values (-1);
        alter table t add check (a > 0) not valid; alter table t add column b serial",
    );
    assert_eq!(try_query_rows(&mut cluster, "select a from t").unwrap(), ["-1"]);
    let error = cluster.run("insert into t (a) values (-2)").unwrap_err();
    assert_eq!(error.state, SqlState::CheckViolation);
}

#[test]
fn type_change_drops_the_default_of_the_old_domain() {
    let mut cluster = cluster(
        "create domain d as int default 7; create table t (a int, b d, c d default 8);
        alter table t alter b type int, alter c type int; insert into t (a) values (1)",
    );
    assert_eq!(try_query_rows(&mut cluster, "table t").unwrap(), ["1 - 8"]);
}

#[test]
fn using_cannot_read_an_already_converted_column() {
    let mut cluster = cluster("create table t (a int, b int)");
    let swap = "alter table t alter a type int using b, alter b type int using a";
    assert_eq!(cluster.run(swap).unwrap_err().state, SqlState::FeatureNotSupported);
}

#[test]
fn closing_a_session_drops_its_temporary_tables() {
    let mut cluster = cluster("create temp table scratch (a int); create table kept as select 1 a");
    cluster.close_session(0);
    assert_eq!(cluster.run("table scratch").unwrap_err().state, SqlState::UndefinedTable);
    assert_eq!(try_query_rows(&mut cluster, "table kept").unwrap(), ["1"]);
}

#[test]
fn global_indexes_survive_renames_and_rewrites() {
    let mut cluster = cluster(
        "create table t (k int, v text); create unique index i on t (v) global;
        insert into t select n, n from generate_series(1, 50) n; alter table t rename to u;
        alter index i rename to j; alter table u alter v type int using v::int * 2",
    );
    assert_eq!(try_query_rows(&mut cluster, "select k from u where v = 14").unwrap(), ["7"]);
    assert_eq!(
        cluster.run("insert into u values (0, 100)").unwrap_err().state,
        SqlState::UniqueViolation
    );
}

#[test]
fn unnamed_domain_check_takes_a_free_name() {
    let mut cluster = cluster(
        "create domain d as int check (value > 0) check (value < 10);
        alter domain d drop constraint d_check; alter domain d add check (value <> 5);
        alter domain d drop constraint d_check1",
    );
    assert_eq!(cluster.run("select 5::d").unwrap_err().state, SqlState::CheckViolation);
    assert_eq!(try_query_rows(&mut cluster, "select 11::d").unwrap(), ["11"]);
}

#[test]
fn copy_cannot_fill_a_generated_column() {
    let mut cluster = cluster("create table t (a int, g int generated always as (a * 2) stored)");
    let error = cluster.run("copy t (a, g) from csv '1,7'").unwrap_err();
    assert_eq!(error.state, SqlState::GeneratedAlways);
}

#[test]
fn a_partition_forgets_an_index_that_is_dropped_with_its_column() {
    let mut cluster = cluster(
        "create table t (a int, b int, c int) partition by list (a);
        create table p partition of t for values in (1); create index i on p (b);
        alter table t drop column b; create index i on t (c); drop table p",
    );
    // The new index belongs to the root, so it has outlived the partition.
    cluster.run("drop index i").unwrap();
}

#[test]
fn unique_constraint_cannot_take_the_name_of_a_check() {
    let mut cluster =
        cluster("create table t (a int constraint u unique, b int constraint c check (b > 0))");
    let error = cluster.run("alter table t rename constraint u to c").unwrap_err();
    assert_eq!(error.state, SqlState::DuplicateObject);
    cluster.run("alter table t rename constraint u to v").unwrap();
}

#[test]
fn an_exhausted_sequence_is_reported_under_its_current_name() {
    let mut cluster = shardlab_testkit_sql::cluster(2, "create sequence s maxvalue 2 start 2");
    cluster.run("select nextval('s'); alter sequence s rename to r").unwrap();
    let error = cluster.run("select nextval('r')").unwrap_err();
    assert_eq!(error.message, "nextval: reached the limit of sequence \"r\"");
}

#[test]
fn nextval_refuses_a_value_outside_the_altered_bounds() {
    for (bounds, start) in [("maxvalue 10", 1), ("minvalue 100", 100)] {
        let mut cluster = shardlab_testkit_sql::cluster(2, "create sequence s start 50");
        cluster.run(&format!("alter sequence s {bounds} start {start}")).unwrap();
        let error = cluster.run("select nextval('s')").unwrap_err();
        assert_eq!(error.state, SqlState::SequenceGeneratorLimitExceeded);
        cluster.run("alter sequence s restart").unwrap();
        cluster.run("select nextval('s')").unwrap();
    }
}

#[test]
fn domain_defaults_follow_a_renamed_sequence() {
    let schema = "create sequence s; create domain d as bigint default nextval('s');
                  create domain e as d; create table t (k int, a e)";
    let mut cluster = shardlab_testkit_sql::cluster(2, schema);
    cluster.run("alter sequence s rename to r").unwrap();
    // DROP DEFAULT falls back on the column's own copy of the domain.
    cluster.run("alter table t alter a drop default; insert into t (k) values (1)").unwrap();
    cluster.run("create table u (k int, a d, b e); insert into u (k) values (1)").unwrap();
    let replies = cluster.run("select currval('r')").unwrap();
    assert_eq!(replies[0].rows[0][0], shardlab_sql::Value::Integer(3));

    // As with a column, a computed default cannot be rewritten, and the rename changes nothing.
    cluster.run("create domain f as bigint default nextval('r') + 1").unwrap();
    let error = cluster.run("alter sequence r rename to q").unwrap_err();
    assert_eq!(error.state, SqlState::FeatureNotSupported);
    cluster.run("create table v (k int, a d, b f)").unwrap();
}

#[test]
fn alter_view_and_alter_sequence_do_not_rename_a_table() {
    let mut cluster = shardlab_testkit_sql::cluster(2, "create table t (a int)");
    for kind in ["view", "sequence"] {
        let error = cluster.run(&format!("alter {kind} t rename to u")).err().unwrap();
        assert_eq!(error.message, format!("\"t\" is not a {kind}"));
    }
}

#[test]
fn edits_that_would_corrupt_the_schema_are_refused() {
    let mut cluster = cluster(
        "create table p (a int) partition by list (a);
        create table p1 partition of p for values in (1);
        create table p2 partition of p for values in (2);
        create table t (a int generated always as identity, b int, c int check (c + 1 > 0));
        create table u (k int, b int default nextval('t_a_seq')) shard by range (k) at (10, 20);
        create view v as select (select count(*) from t where b = 1) from u",
    );
    for (sql, state) in [
        ("alter table p detach partition p1, detach partition p2", SqlState::SyntaxError),
        ("alter table p attach partition t default, add z int", SqlState::SyntaxError),
        ("alter table t alter a drop identity", SqlState::DependentObjectsStillExist),
        ("alter table t drop b", SqlState::DependentObjectsStillExist),
        ("alter table t alter c type bigint", SqlState::FeatureNotSupported),
        ("alter table u alter k type text", SqlState::FeatureNotSupported),
        ("create index on t (a) where random() > 0.5", SqlState::InvalidObjectDefinition),
        ("create table w (a int constraint w primary key)", SqlState::DuplicateTable),
    ] {
        assert_eq!(cluster.run(sql).unwrap_err().state, state, "{sql}");
    }
}

#[test]
fn an_attached_table_leaves_no_stale_references() {
    let mut cluster = cluster(
        "create table q (a int primary key); insert into q values (1);
        create table c (a int references q, b serial) partition by list (b);
        create table c1 partition of c for values in (1); create index i on c1 (b);
        create table p (like c including defaults) partition by list (a);
        alter table p add foreign key (a) references q;
        create table p1 partition of p for values in (1)",
    );
    cluster.run("alter table p attach partition c for values in (2)").unwrap();
    cluster.run("drop index i; create unique index i on p (a, b); drop table c1").unwrap();
    let error = cluster.run("insert into p values (1, 1), (1, 1)").unwrap_err();
    assert_eq!(error.state, SqlState::UniqueViolation);
}

#[test]
fn type_change_validates_only_the_constraints_on_its_column() {
    let mut cluster = cluster(
        "create table q (a int primary key, b int);
        create table t (a int, b int check (b > 0)); insert into t values (-1, 1);
        alter table t add check (a > 0) not valid, add foreign key (a) references q not valid",
    );
    cluster.run("alter table t alter b type bigint; alter table q alter b type bigint").unwrap();
    let error = cluster.run("alter table t alter b type int using 0").unwrap_err();
    assert_eq!(error.state, SqlState::CheckViolation);
}

#[test]
fn a_check_is_reported_under_the_current_names() {
    let mut cluster = cluster(
        "create table t (t int check (t > 0)); alter table t rename t to a;
        alter table t rename to u; create table w (like u including constraints)",
    );
    let error = cluster.run("insert into w values (0)").unwrap_err();
    assert!(error.message.ends_with("w.a > 0"), "{error}");
}

#[test]
fn indexes_survive_attach_and_detach() {
    let mut cluster = cluster(
        "create table p (a int, b int) partition by list (a);
        create table middle partition of p for values in (1) partition by list (b);
        create unique index on middle (b);
        create table c (a int, b int); create index i on c (a) where b > 0;
        insert into c values (1, 1); alter table middle attach partition c for values in (1);
        alter table middle detach partition c",
    );
    cluster.run("drop index i").unwrap();
    let error = cluster.run("insert into c values (2, 1)").unwrap_err();
    assert_eq!(error.state, SqlState::UniqueViolation);
}

#[test]
fn set_constraints_defers_foreign_keys_but_not_unique_constraints() {
    let mut cluster = cluster(
        "create table p (a int primary key);
        create table t (a int unique deferrable, b int references p deferrable)",
    );
    cluster.run("begin; set constraints all deferred; insert into t values (1, 1)").unwrap();
    let error = cluster.run("insert into t values (1, 1)").unwrap_err();
    assert_eq!(error.state, SqlState::UniqueViolation);
}

#[test]
fn type_change_keeps_checks_that_cannot_overflow() {
    for (expr, is_kept) in
        [("a % 2", true), ("(a & 7) + 1", true), ("a / 2", false), ("(a + 1) % 2", false)]
    {
        let mut cluster = cluster(&format!("create table u (a int check ({expr} >= 0))"));
        assert_eq!(cluster.run("alter table u alter a type bigint").is_ok(), is_kept, "{expr}");
        assert_eq!(cluster.run("insert into u values (5000000000)").is_ok(), is_kept, "{expr}");
    }
}

#[test]
fn check_text_follows_renames_of_quoted_names() {
    let mut cluster = cluster(
        r#"create table "t u" ("a b" int check ("a b" > 0));
        alter table "t u" rename "a b" to "C d"; alter table "t u" rename to v"#,
    );
    let error = cluster.run("insert into v values (0)").unwrap_err();
    assert!(error.message.contains(r#"v."C d" > 0"#), "{error}");
}

#[test]
fn check_references_a_column_that_its_text_omits() {
    let cluster = cluster("create table t (a int, b int check (case when b > 0 then true end))");
    let check = &cluster.gateway().catalog().tables["t"].checks[0];
    assert!(check.references_column(1) && !check.references_column(0));
}

#[test]
fn attach_and_detach_validate_only_the_rows_that_move() {
    let mut cluster = cluster(
        "create table p (a int primary key, b int) partition by list (a);
        create table p1 partition of p for values in (1); insert into p values (1, 9);
        create table c (a int primary key); insert into c values (1), (7);
        alter table c add foreign key (a) references p not valid;
        alter table p add foreign key (b) references c not valid;
        create table p2 (a int not null, b int); insert into p2 values (2, 1);
        create table p3 (a int not null, b int); insert into p3 values (3, 9)",
    );
    cluster.run("alter table p attach partition p2 for values in (2)").unwrap();
    cluster.run("alter table p detach partition p2").unwrap();
    for action in ["detach partition p1", "attach partition p3 for values in (3)"] {
        let error = cluster.run(&format!("alter table p {action}")).unwrap_err();
        assert_eq!(error.state, SqlState::ForeignKeyViolation, "{action}");
    }
}

#[test]
fn an_attached_table_needs_every_check_of_its_parent() {
    let mut cluster = cluster(
        "create table p (a int, b int, check (a > 0), check (b > 0)) partition by list (a);
        create table c (a int, b int, check (a > 0), check (a > 0))",
    );
    let error = cluster.run("alter table p attach partition c default").unwrap_err();
    assert_eq!(error.state, SqlState::DatatypeMismatch);
}

/// An empty table is attached without a rewrite, so the shards keep the indexes that they have.
#[test]
fn the_index_of_an_empty_attached_table_is_not_confused_with_one_of_its_parent() {
    let mut cluster = cluster(
        "create table p (k int, a int, b int) partition by list (k);
        create table c (k int, a int, b int); create index on c (a);
        alter table p attach partition c for values in (1);
        create index on p (b);
        insert into p select 1, i, -i from generate_series(1, 1000) i;
        alter table p add column d int",
    );
    for sql in ["select a from c where a = 7", "select a from p where b = -7"] {
        assert_eq!(try_query_rows(&mut cluster, sql).unwrap(), ["7"], "{sql}");
    }
}

#[test]
fn an_attached_index_that_repeats_one_of_the_parent_is_merged_with_it() {
    let cluster = cluster(
        "create table p (k int, a int, b int) partition by list (k);
        create index on p (a); create index on p (b);
        create table c (k int, a int, b int); create index on c (b); create index on c (k);
        alter table p attach partition c for values in (1)",
    );
    let indexes = &cluster.gateway().catalog().tables["p"].indexes;
    let names = Vec::from_iter(indexes.iter().map(|index| index.name.as_str()));
    assert_eq!(names, ["p_a_idx", "p_b_idx", "c_k_idx"]);
}
