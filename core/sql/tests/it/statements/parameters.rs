//! Type inference and routing with parameters, footprints, and normalization.

use super::{cluster, query_rows};
use shardlab_sql::Cluster;
use shardlab_sql_syntax::normalize;
use shardlab_sql_value::{Dialect, SqlState, Type, Value};

fn orders() -> Cluster {
    let mut cluster = cluster(4, Dialect::Postgres);
    cluster.run("create table t (id bigint primary key, token uuid, at timestamptz)").unwrap();
    cluster.run("insert into t select i from generate_series(1, 50) i").unwrap();
    cluster
}

#[test]
fn describing_infers_types_without_effects() {
    let mut cluster = orders();
    for (sql, parameters, columns) in [
        ("select at, $1 from t where token = $1 limit $2", "uuid bigint", "timestamptz uuid"),
        (
            "update t set at = ? where id=? or ? returning id > 0",
            "timestamptz bigint boolean",
            "boolean",
        ),
        (
            "with d as (delete from t where id = any($1) returning at) table d",
            "bigint[]",
            "timestamptz",
        ),
        ("select set_config('a.b', 'c', false)", "", "text"),
    ] {
        let prepared = cluster.describe(0, sql, &[]).unwrap();
        let types: Vec<_> =
            prepared.parameter_types.iter().map(|data_type| data_type.unwrap().name()).collect();
        assert_eq!(types.join(" "), parameters, "{sql}");
        let types: Vec<_> = prepared.columns.iter().map(|column| column.data_type.name()).collect();
        assert_eq!(types.join(" "), columns, "{sql}");
    }
    assert_eq!(
        query_rows(&mut cluster, "select count(*), current_setting('a.b', true) from t"),
        ["50 -"]
    );
}

#[test]
fn arguments_route_to_one_shard() {
    let mut cluster = orders();
    for (sql, argument) in [
        ("select id from t where id = $1", "7"),
        ("select id from t where id = $1::smallint + 1", "6"),
        ("select id from t where id = any($1)", "{7}"),
        ("delete from t where id in (?) returning id", "7"),
    ] {
        let statement = cluster.describe(0, sql, &[]).unwrap().bind(&[Value::text(argument)]);
        let reply = cluster.run_statement(statement.unwrap()).unwrap();
        assert_eq!(reply.rows.concat(), [Value::Integer(7)], "{sql}");
        assert_eq!(reply.column_types, [Type::BigInt], "{sql}");
        assert_eq!(cluster.footprint(0).statement.len(), 1, "{sql}");
    }
}

#[test]
fn footprint_covers_the_transaction() {
    let mut cluster = orders();
    cluster.run("begin; select * from t; delete from t where id = 1; commit").unwrap();
    let footprint = cluster.footprint(0);
    assert_eq!((footprint.transaction.len(), footprint.written.len()), (4, 1));
}

#[test]
fn settings_that_change_results_are_refused() {
    for sql in [
        "set time zone 'Asia/Tokyo'",
        "set search_path = other",
        "set datestyle = german",
        "set transform_null_equals = on",
        "select set_config('a.b', 'c', false) from t",
        "create table u (a text default current_user)",
    ] {
        assert_eq!(orders().run(sql).unwrap_err().state, SqlState::FeatureNotSupported, "{sql}");
    }
}

#[test]
fn normalization_replaces_literals() {
    let sql =
        "select a - 1, 'x'::char(2) /* c */\n from t where b in (-2, $1) order by 1, 2 limit 3;";
    assert_eq!(
        normalize(sql, Dialect::Postgres).unwrap(),
        "select a - $2, $3::char(2) from t where b in ($4, $1) order by 1, 2 limit $5"
    );
}

#[test]
fn normalization_keeps_only_numbers_that_are_whole_keys() {
    let normalized = |sql: &str| normalize(sql, Dialect::Postgres).unwrap();
    for sql in ["group by (1), ((2))", "group by rollup (1, a)", "order by a::char(3), 2 desc"] {
        assert_eq!(normalized(sql), sql);
    }
    assert_eq!(
        normalized("order by 7 = a, (7 - a), (7, 7) = (a, b), f(7), array[7, 7, 7]"),
        "order by $1 = a, ($2 - a), ($3, $4) = (a, b), f($5), array[$6, $7, $8]"
    );
    assert_eq!(
        normalized("order by (1), ((7), (7)) = a, ((7) + a, (2)), (7"),
        "order by (1), (($1), ($2)) = a, (($3) + a, (2)), ($4"
    );
}

#[test]
fn normalization_does_not_join_a_parameter_to_a_word() {
    assert_eq!(normalize("a like'x' limit-1", Dialect::Postgres).unwrap(), "a like $1 limit $2");
}
