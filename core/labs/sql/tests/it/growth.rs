//! Queries stay correct and well routed after shards have been added.

use crate::cases::check;
use crate::cluster::client_results;

#[test]
fn a_global_index_of_a_one_shard_cluster_is_built_by_the_first_split() {
    for (index, split) in [
        ("unique index e on u (email) global", "alter cluster add shard"),
        ("index e on u (email) global", "alter cluster split shard s0"),
        ("index e on u (email) global async", "alter table u isolate tenant 7"),
        ("unique index e on u (email) where id > 0 global", "alter cluster add shard"),
    ] {
        // The updates run while the rows are being copied.
        let session = check(&format!(
            r#"sql 1 shard
            at 100ms ann: run "create table u (id int primary key, email text); create {index}"
            at 100ms ann: run "insert into u select i, 'e' || i from generate_series(1, 20) i"
            at 500ms ann: run "{split}; alter cluster add shard; alter cluster add shard"
            every 10ms from 500ms until 900ms bob: run "update u set email = email || 'x' where id = 7"
            at 2s bob: run "update u set email = 'new' where id = 7"
            at 4s cyd: run "select id from u where email = 'e8' and id > 0"
            at 4s cyd: run "select id from u where email = 'new' and id > 0"
            end 5s
            expect shard-count = 4
            expect shards-touched(cyd) <= 2
            expect atomic-commits"#
        ));
        assert_eq!(client_results(&session, "cyd"), ["8", "7"], "{index}");
    }
}

/// After a split, the order of the shards is no longer that of their ranges.
#[test]
fn range_queries_find_the_keys_that_an_added_shard_took() {
    let queries = "select count(*), sum(id) from r where id between 25 and 70; \
        select id from r where id > 55 order by id limit 3; select id from r order by id desc limit 2; \
        select count(*) from r a join r b using (id) where a.id < 30; select min(id), max(id) from r";
    let session = check(&format!(
        r#"sql 3 shards
        at 100ms ann: run "create table r (id int primary key) shard by range (id) at (30, 60)"
        at 100ms ann: run "insert into r select generate_series(1, 90)"
        at 300ms ann: run "alter cluster add shard"
        at 1s bob: run "{queries}"
        at 1500ms ann: run "alter table r split at (45); alter cluster add shard"
        at 3s cyd: run "{queries}"
        end 4s
        expect shard-count = 6
        expect correct-results"#
    ));
    for client in ["bob", "cyd"] {
        let expected = ["46 2185", "56, 57, 58", "90, 89", "29", "1 90"];
        assert_eq!(client_results(&session, client), expected);
    }
}
