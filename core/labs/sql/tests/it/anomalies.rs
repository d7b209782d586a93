//! Regression scenarios for rare interleavings of schema changes, SSI and foreign keys.

use crate::cases::check;

#[test]
fn a_cut_over_keeps_a_commit_of_a_gateway_that_lost_its_lease() {
    check(
        r#"sql 2 shards, 2 gateways, 1 controllers
        at 50ms ann: run "create table t (id int primary key, v int) shard by range (id) at (10); insert into t values (1,0),(11,5)"
        at 400ms bob: run "select 1"
        at 500ms bob: run "begin; update t set v = 5 + 1 where id = 1; insert into t values (2, 5)"
        at 600ms partition gateway2 n1 | controller1
        at 2s ann: run "alter table t shard by range (id) at (0)"
        at 2200ms heal
        at 2200ms partition n1 | controller1
        at 2200ms bob: run "commit"
        at 2600ms heal
        at 4s ann: run "select count(*) from t where v + 0 = 5"
        end 5s
        expect result(ann) = 2"#,
    );
}

#[test]
fn an_index_build_sees_a_commit_of_a_gateway_that_lost_its_lease() {
    check(
        r#"sql 2 shards, 2 gateways, 1 controllers
        at 50ms ann: run "create table t (id int primary key, v int) shard by range (id) at (10); insert into t values (1,0),(11,5)"
        at 400ms bob: run "select 1"
        at 500ms bob: run "begin; update t set v = 5 + 1 where id = 1; insert into t values (2, 5)"
        at 600ms partition gateway2 n1 | controller1
        at 2s ann: run "create unique index i on t (v) global"
        at 2200ms heal
        at 2200ms partition n1 | controller1
        at 2200ms bob: run "commit"
        at 2600ms heal
        at 4s ann: run "select count(*) from t where v + 0 = 5"
        end 5s
        expect result(ann) = 2
        expect failed(ann) = 1"#,
    );
}

#[test]
fn do_nothing_counts_as_a_serializable_read() {
    check(
        r#"sql 2 shards, 2 gateways, 1 controllers
        at 50ms ann: run "create table t (id int primary key, v int); insert into t values (1,0),(2,0)"
        at 400ms bob: run "select 1"
        at 500ms ann: run "begin isolation level serializable; insert into t values (1,9) on conflict do nothing; update t set v=1 where id=2"
        at 600ms bob: run "begin isolation level serializable; select v from t where id=2; delete from t where id=1"
        at 700ms ann: run "commit"
        at 800ms bob: run "commit"
        end 1s
        expect failed = 1"#,
    );
}

#[test]
fn subqueries_in_returning_are_certified() {
    check(
        r#"sql 2 shards, 2 gateways, 1 controllers
        at 50ms ann: run "create table t (id int primary key, v int); insert into t values (1,0),(2,0)"
        at 400ms bob: run "select 1"
        at 500ms ann: run "begin isolation level serializable; update t set v = 1 where id = 1 returning (select v from t u where u.id = 2)"
        at 600ms bob: run "begin isolation level serializable; update t set v = 1 where id = 2 returning (select v from t u where u.id = 1)"
        at 700ms ann: run "commit"
        at 800ms bob: run "commit"
        at 900ms ann: run "select sum(v) from t"
        end 1s
        expect result(ann) = 1"#,
    );
}

#[test]
fn subqueries_in_do_update_are_certified() {
    check(
        r#"sql 2 shards, 2 gateways, 1 controllers
        at 50ms ann: run "create table t (id int primary key, v int); insert into t values (1,0),(2,0)"
        at 400ms bob: run "select 1"
        at 500ms ann: run "begin isolation level serializable; insert into t values (1,0) on conflict (id) do update set v = 1 + (select v from t u where u.id = 2)"
        at 600ms bob: run "begin isolation level serializable; insert into t values (2,0) on conflict (id) do update set v = 1 + (select v from t u where u.id = 1)"
        at 700ms ann: run "commit"
        at 800ms bob: run "commit"
        at 900ms ann: run "select sum(v) from t"
        end 1s
        expect result(ann) = 1"#,
    );
}

#[test]
fn a_recheck_upgrades_its_lock_for_a_key_change() {
    check(
        r#"sql 2 shards, 2 gateways, 1 controllers
        at 50ms ann: run "create table p (id int primary key, v int); create table c (id int primary key, p int references p); insert into p values (1,1)"
        at 400ms bob: run "select 1"
        at 500ms ann: run "begin; update p set v = 2"
        at 550ms cyd: run "begin; insert into c values (1,1)"
        at 600ms bob: run "update p set id = v"
        at 700ms ann: run "commit"
        at 800ms cyd: run "commit"
        at 900ms ann: run "select count(*) from c where p not in (select id from p)"
        end 1s
        expect result(ann) = 0"#,
    );
}

#[test]
fn an_upsert_that_moves_a_row_waits_for_its_children() {
    check(
        r#"sql 2 shards, 2 gateways, 1 controllers
        at 50ms ann: run "create table p (id int primary key, k int) shard by range (k) at (10); create table c (id int primary key, p int references p); insert into p values (1,1)"
        at 400ms bob: run "select 1"
        at 550ms cyd: run "begin; insert into c values (1,1)"
        at 600ms bob: run "insert into p values (1,20) on conflict (id) do update set k = 20; delete from p"
        at 800ms cyd: run "commit"
        at 900ms ann: run "select count(*) from c where p not in (select id from p)"
        end 1s
        expect result(ann) = 0"#,
    );
}

#[test]
fn an_upsert_that_changes_a_key_waits_for_its_children() {
    check(
        r#"sql 2 shards, 2 gateways, 1 controllers
        at 50ms ann: run "create table p (id int primary key, v int); create table c (id int primary key, p int references p); insert into p values (1,1)"
        at 400ms bob: run "select 1"
        at 550ms cyd: run "begin; insert into c values (1,1)"
        at 600ms bob: run "insert into p values (1,1) on conflict (id) do update set id = 2"
        at 800ms cyd: run "commit"
        at 900ms ann: run "select count(*) from c where p not in (select id from p)"
        end 1s
        expect result(ann) = 0"#,
    );
}

#[test]
fn foreign_keys_ignore_asynchronous_indexes() {
    check(
        r#"sql 3 shards, index-refresh 3s
        at 50ms ann: run "create table p (id int primary key); create table c (id int primary key, p int references p); create index i on c (p) global async; insert into p select * from generate_series(1,200); insert into c select i,i from generate_series(2,200) i"
        at 400ms bob: run "select 1"
        at 500ms ann: run "insert into c values (1,1); delete from p where id = 1; update c set id = id where p = 1"
        at 900ms ann: run "select count(*) from c where p+0 not in (select id from p)"
        end 1s
        expect result(ann) = 0"#,
    );
}

#[test]
fn writes_ignore_asynchronous_indexes() {
    check(
        r#"sql 3 shards, index-refresh 3s
        at 50ms ann: run "create table c (id int primary key, p int); create index i on c (p) global async"
        at 400ms bob: run "select 1"
        at 500ms ann: run "begin isolation level serializable; insert into c values (1,1); update c set id = 2 where p = 1; commit; delete from c where p = 1"
        end 1s
        expect correct-results"#,
    );
}

#[test]
fn overlapping_transactions_do_not_starve_a_schema_change() {
    check(
        r#"sql 2 shards, 2 gateways, 1 controllers
        at 50ms ann: run "create table t (id int primary key, v int)"
        at 400ms bob: run "select 1"
        every 1400ms from 500ms until 15s c1: run "begin; select count(*) from t"
        every 1400ms from 1890ms until 17s c1: run "commit"
        every 1400ms from 1200ms until 15s c2: run "begin; select count(*) from t"
        every 1400ms from 2590ms until 17s c2: run "commit"
        at 1300ms ann: run "alter cluster add shard"
        end 18s
        expect query-time(ann) < 6s
        expect shard-count = 3"#,
    );
}
