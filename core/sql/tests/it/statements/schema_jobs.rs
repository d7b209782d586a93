//! Schema changes among open transactions. Each line of a script has a session, a statement and,
//! after `=>`, its output. See `sessions` for the outputs and for the table, which job 1 created.

/// An omitted output is `ok`, and `;` separates those of the statements that finish together.
fn check(script: &str) {
    let lines = script.lines().map(|line| line.split_once(" => ").unwrap_or((line, "ok")));
    let (statements, outputs): (Vec<_>, Vec<_>) = lines.unzip();
    let expected: Vec<&str> = outputs.iter().flat_map(|output| output.split("; ")).collect();
    super::sessions::assert_on_all_layouts(&statements.join("\n"), &expected);
}

#[test]
fn adding_a_column_waits_for_earlier_users_and_converts_the_writes_of_later_ones() {
    check(
        "1 begin
        1 select value from test where id = 1 => 10
        2 alter table test add column n int default 7 => waits
        3 begin isolation level repeatable read
        3 insert into test values (4, 40, 'd')
        4 update test set value = 21 where id = 2
        1 commit => ok; 2: ok
        3 select * from test where id in (2, 4) order by id => 2 20 b 7, 4 40 d 7
        3 commit
        1 select sum(value), sum(n) from test => 101 28",
    );
}

#[test]
fn rows_of_several_formats_are_read_alike() {
    check(
        "1 create index on test (code) global
        1 alter table test drop column value
        1 insert into test values (4, 'd')
        1 alter table test add column value int default 5
        1 update test set value = 6 where code = 'a'
        1 alter table test rename to renamed
        1 create index on renamed (value)
        1 select * from renamed order by id => 1 a 6, 2 b 5, 3 c 5, 4 d 5
        1 delete from renamed where code = 'b'
        1 select count(*) from renamed where value = 5 => 2",
    );
}

#[test]
fn a_blocked_statement_is_planned_again_after_a_column_is_dropped() {
    check(
        "1 alter table test add column n int default 0
        1 begin
        1 select count(*) from test => 3
        2 alter table test drop column value => waits
        3 begin
        3 update test set n = n + 1 where id = 1
        4 update test set n = n + 1 => waits
        1 commit => ok; 2: ok
        3 commit => ok; 4: ok
        1 select * from test order by id => 1 a 2, 2 b 1, 3 c 1",
    );
}

#[test]
fn validation_sees_the_write_of_a_transaction_that_predates_the_index() {
    check(
        "1 begin
        1 insert into test values (4, 10, 'd')
        2 create unique index i on test (value) global => waits
        3 insert into test values (5, 50, 'e')
        1 commit => ok; 2: could not create unique index \"i\": key (value)=(10) is duplicated
        3 insert into test values (6, 50, 'f')
        2 create index i on test (value) global
        2 select count(*) from test where value = 50 => 2",
    );
}

#[test]
fn an_old_snapshot_does_not_use_a_new_global_index() {
    check(
        "1 begin isolation level repeatable read
        1 select 1 => 1
        2 update test set value = 11 where id = 1
        2 create index on test (value) global
        1 select id from test where value = 10 => 1",
    );
}

#[test]
fn an_old_snapshot_of_a_rewritten_table_is_refused() {
    check(
        "1 begin isolation level repeatable read
        1 select 1 => 1
        2 alter table test alter value type bigint using value + 1
        1 table test => transaction was aborted: the table was altered or resharded after its snapshot",
    );
}

#[test]
fn a_cancelled_constraint_is_removed_and_lets_the_next_job_run() {
    check(
        "1 begin
        1 select count(*) from test => 3
        2 alter table test alter value set not null => waits
        3 update test set value = null => null value in column \"value\" of relation \"test\" violates not-null constraint
        4 create index on test (value) => waits
        3 create table other (id int)
        3 cancel job 2
        1 commit => ok; 2: the schema change was canceled; 4: ok
        3 update test set value = null
        3 cancel job 2 => job 2 has already ended",
    );
}

#[test]
fn a_foreign_key_waits_for_the_deletion_of_a_parent() {
    check(
        "1 create table child (id int)
        1 insert into child values (1)
        1 begin
        1 delete from test where id = 1
        2 alter table child add constraint k foreign key (id) references test => waits
        1 commit => ok; 2: insert or update on table \"child\" violates foreign key constraint \"k\"
        1 insert into child values (9)",
    );
}

#[test]
fn a_table_that_is_created_during_a_resharding_is_moved_too() {
    check(
        "1 create table hashed (id int) shard by hash (id)
        1 begin
        1 select count(*) from hashed => 0
        2 alter cluster add shard => waits
        3 create table late (id int primary key) shard by hash (id)
        3 insert into late select generate_series(1, 100)
        1 commit => ok; 2: ok
        3 select count(*) from late => 100
        3 insert into late select generate_series(1, 100) on conflict do nothing
        3 select count(*) from late => 100",
    );
}
