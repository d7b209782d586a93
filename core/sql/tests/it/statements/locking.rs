//! Nested locking clauses and rechecks under concurrency. See `sessions` for the script format.

use super::sessions::assert_on_all_layouts;

#[test]
fn workers_claim_different_jobs() {
    let next = "select id from test where value > 0 order by id limit 1 for update";
    let skip = format!("update test set value = 0 where id = ({next} skip locked) returning id");
    let wait =
        format!("with j as ({next}) delete from test t using j where t.id = j.id returning t.id");
    assert_on_all_layouts(
        &format!("1 begin\n1 {skip}\n2 {skip}\n3 {wait}\n1 commit\n2 {skip}"),
        &["ok", "1", "2", "waits", "ok", "3: 3", ""],
    );
}

#[test]
fn self_join_refreshes_only_the_locked_side() {
    assert_on_all_layouts(
        "1 begin
         1 update test set value = 11 where id = 1
         2 select a.value, b.value from test a join test b using (id) where id = 1 for update of a
         3 update test a set value = a.value + b.value from test b where a.id = 1 and b.id = 1
         1 commit
         1 select value from test where id = 1",
        &["ok", "ok", "waits", "waits", "ok", "2: 11 10", "3: ok", "21"],
    );
}

#[test]
fn recheck_keeps_the_join_partner() {
    assert_on_all_layouts(
        "1 begin
         1 update test set value = 20 where id = 1
         2 select a.id from test a join test b using (value) order by 1 for update of a
         1 commit",
        &["ok", "ok", "waits", "ok", "2: 2, 3"],
    );
}

#[test]
fn locks_reach_into_subqueries_but_not_ctes() {
    assert_on_all_layouts("1 begin
         1 with c as (table test) select v from c, (select value v from test where id = 2) s limit 1 for update
         2 select id from test for update skip locked", &["ok", "20", "1, 3"]);
}

#[test]
fn writing_cte_is_invisible_until_the_statement_commits() {
    assert_on_all_layouts("1 begin
         1 update test set value = 21 where id = 2
         2 with d as (delete from test where id = 1 returning value v) update test set value = value + v from d
         3 select value from test order by id
         1 commit
         3 select value from test order by id", &["ok", "ok", "waits", "10, 20, 30", "ok", "2: ok", "31, 40"]);
}

#[test]
fn limited_delete_moves_on_after_a_wait() {
    assert_on_all_layouts(
        "1 begin
         1 select id from test where id = 3 lock in share mode
         2 delete from test where value > 0 order by id desc limit 1 returning id
         1 update test set value = 0 where id = 3
         1 commit",
        &["ok", "3", "waits", "ok", "ok", "2: 2"],
    );
}

#[test]
fn locked_rows_prune_the_shards_of_the_main_statement() {
    let script = "create table q (tenant int, id int) shard by hash (tenant);
        insert into q values (1, 1), (1, 2), (2, 1);
        set scatter = off;
        with next as (select * from q where tenant = 1 order by id desc limit 1 for update)
        delete from q where (tenant, id) in (table next) returning *";
    let mut cluster = super::cluster(/* shards */ 4, shardlab_sql_value::Dialect::Postgres);
    assert_eq!(super::query_rows(&mut cluster, script), ["1 2"]);
}

#[test]
fn changing_a_generated_key_waits_for_a_key_share_lock() {
    for write in
        ["update p set a = 2", "insert into p values (1, 5) on conflict (id) do update set a = 2"]
    {
        let script = format!(
            "1 create table p (id int primary key, a int, k int generated always as (a) stored unique)
             1 insert into p values (1, 1)
             1 begin
             1 select k from p for key share
             2 {write}
             1 commit"
        );
        assert_on_all_layouts(&script, &["ok", "ok", "ok", "1", "waits", "ok", "2: ok"]);
    }
}
