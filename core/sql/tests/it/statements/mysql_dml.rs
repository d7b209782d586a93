//! MySQL's forms of DML.

use super::assert_on_all_layouts;

const SETUP: &str = "create table t (id int primary key, code text unique, n int);
    insert into t values (1, 'a', 10), (2, 'b', 20)";

fn assert_table_after(write: &str, rows: &[&str]) {
    assert_on_all_layouts(&format!("{SETUP}; {write}"), "select * from t order by id", rows);
}

#[test]
fn upsert_applies_to_any_unique_key() {
    let insert = "insert into `t` values (1, 'x', 1), (9, 'b', 2), (3, 'c', 3)";
    for clause in [
        "on duplicate key update n = n + (values(`n`))",
        "as new on duplicate key update n = n + new.n",
    ] {
        assert_table_after(&format!("{insert} {clause}"), &["1 a 11", "2 b 22", "3 c 3"]);
    }
}

#[test]
fn ignore_and_replace() {
    let rows = "into t values (1, 'b', 1), (3, 'c', 3)";
    assert_table_after(&format!("insert ignore {rows}"), &["1 a 10", "2 b 20", "3 c 3"]);
    assert_table_after(&format!("replace {rows}"), &["1 b 1", "3 c 3"]);
}

#[test]
fn limits() {
    assert_table_after("update t set n = 0 order by n desc limit 1", &["1 a 10", "2 b 0"]);
    assert_table_after("delete from t where n > 0 limit 1", &["2 b 20"]);
    assert_on_all_layouts(
        SETUP,
        "select id from t force index (primary) order by id limit 1, 5",
        &["2"],
    );
}

#[test]
fn a_limit_ignores_a_declared_column_named_rowid() {
    let setup = "create table t (id int, rowid int); insert into t values (1, 7), (2, 7);
        delete from t where rowid = 7 order by id limit 1";
    assert_on_all_layouts(setup, "select id, rowid from t", &["2 7"]);
}

#[test]
fn replace_cascades_to_the_children_of_a_displaced_row() {
    let setup = format!(
        "{SETUP}; create table c (up int references t on delete cascade);
         insert into c values (1), (2); replace into t values (9, 'b', 0)"
    );
    assert_on_all_layouts(&setup, "table c", &["1"]);
}

#[test]
fn string_aliases_and_date_fields() {
    let query = "select year(\"A b\"), month(\"A b\"), day(\"A b\"::timestamp) \
        from (select date '2020-03-04' as 'A b') d";
    assert_on_all_layouts(SETUP, query, &["2020 3 4"]);
}

#[test]
fn a_limit_evaluates_a_volatile_view_once() {
    let setup = "create table t (id int); insert into t select * from generate_series(1, 200);
        create view sample as select id from t where random() < 0.5;
        delete from t where id in (select id from sample) limit 20";
    assert_on_all_layouts(setup, "select count(*) from t", &["180"]);
}

#[test]
fn a_limit_evaluates_a_volatile_condition_once() {
    let setup = "create table t (id int); insert into t select * from generate_series(1, 200);
        delete from t where random() < 0.5 limit 20";
    assert_on_all_layouts(setup, "select count(*) from t", &["180"]);
}
