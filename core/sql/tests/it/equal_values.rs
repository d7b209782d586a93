//! Values can be equal without being identical, such as `1.0` and `1.00`. No plan may confuse the
//! two relations, whatever the number of shards.

use shardlab_sql::{Cluster, Settings};
use shardlab_testkit_sql::{reply, rows};

/// Rows 1 and 2 are on one shard. The others, which are mostly NULL, make the indexes worth using.
const SETUP: &str = "
    create table s (k int, id int, n numeric, v interval, f float8, j jsonb) shard by hash (k);
    create index on s (n);
    create index on s (v);
    insert into s values (0, 1, 1.0, '1 month', 0, '1.0'), (0, 2, 1.00, '30 days', '-0', '1.00');
    insert into s (k, id) select i, i from generate_series(3, 500) i";

fn cluster(shards: usize) -> Cluster {
    let mut cluster = Cluster::new(Settings { shards, ..Settings::default() });
    reply(&mut cluster, SETUP);
    cluster
}

fn assert_answers(cases: &[(&str, &str)]) {
    for shards in [1, 4] {
        let mut cluster = cluster(shards);
        for rewrites in ["off", "on"] {
            reply(&mut cluster, &format!("set semi_join = {rewrites}"));
            reply(&mut cluster, &format!("set eager_aggregate = {rewrites}"));
            for (sql, expected) in cases {
                assert_eq!(rows(&mut cluster, sql), [*expected], "{shards} shards: {sql}");
            }
        }
    }
}

#[test]
fn distinct_aggregates_see_every_representation() {
    assert_answers(&[
        ("select count(distinct n), count(distinct n::text) from s", "1|2"),
        ("select count(distinct date '2020-01-01' + v) from s", "2"),
        ("select count(distinct f::text), count(distinct j::text) from s", "2|2"),
        ("select count(distinct n), max(scale(n)) from s", "1|2"),
        ("select count(distinct n) filter (where scale(n) = 2) from s", "1"),
        ("select sum(c) from (select count(distinct n) c from s group by n::text) q", "2"),
        ("select count(distinct (select n::text)) from s", "2"),
        ("select count(distinct random()) from s", "500"),
    ]);
}

#[test]
fn shards_still_drop_duplicates_where_that_is_safe() {
    let sql = "explain select count(distinct n), count(distinct id % 2) from s";
    assert!(rows(&mut cluster(4), sql).concat().contains("Unique"));
}

#[test]
fn equal_keys_are_looked_up_once() {
    assert_answers(&[
        ("select count(*) from s where n in (1, 1.0, 1.00)", "2"),
        ("select count(*) from s where v in ('1 month', '30 days')", "2"),
        ("select max((select count(*) from s b where b.k = s.k and b.n in (s.n, 1))) from s", "2"),
    ]);
}

#[test]
fn rewrites_do_not_substitute_equal_values() {
    assert_answers(&[
        ("select id from s where v = '1 month' and v::text = '30 days'", "2"),
        ("select count(distinct b.v::text) from s a join s b using (v) where a.v = '1 month'", "2"),
        ("select max(scale(n)) from s where exists (select 1 from s b where b.n = s.n)", "2"),
        ("select sum((select count(*) from s b where b.id <= scale(s.n))) from s where k = 0", "3"),
        ("select count(*) from s group by n having scale(n) = 1", "2"),
        ("select count(*) from (select distinct n from s) q where scale(n) = 2", "0"),
    ]);
}
