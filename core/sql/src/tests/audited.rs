//! Regression tests from an audit against PostgreSQL.

use super::{cluster, said};
use crate::Dialect;
use crate::adopt::{adopt, is_foreign};
use alloc::format;
use alloc::string::String;

const TABLE: &str = "create table t (id int primary key, d date, w text);
    insert into t values (5, '2020-01-02', '5'), (6, '2020-01-09', 'x');";

fn says(text: &str) -> String {
    said(&mut cluster(3, Dialect::Postgres), &format!("{TABLE} {text}")).join("; ")
}

#[test]
fn texts_that_are_written_out_get_a_type() {
    for (text, wanted) in [
        ("select '2020-01-02' in (select d from t), '5' not in (select id from t)", "t f"),
        ("select d from t except select '2020-01-02'", "2020-01-09"),
        ("select id from t where id = 5 union select '5'", "5"),
        (
            "select a / 2 from (select 1 a) x left join (select 1.0 a) y using (a)",
            "0.50000000000000000000",
        ),
        (r"select length('\xdead'::bytea), '\xde'::bytea || '\xad'::bytea", r"2 \xdead"),
    ] {
        assert_eq!(says(text), wanted, "{text}");
    }
}

#[test]
fn what_has_no_right_answer_here_is_refused() {
    let chain = |first: &str, next: &dyn Fn(usize) -> String| {
        let rest: String = (0..18).map(|at| format!(", c{} as ({})", at + 1, next(at))).collect();
        format!("with c0 as ({first}){rest} select * from c18 where a = 0")
    };
    let rows = (0..30).fold(String::from("id = 1"), |it, _| format!("({it}, 1) < (true, 2)"));
    for (text, wanted) in [
        ("select 1 from t where id in (select w from t)".into(), "cannot be compared"),
        ("with p as (select '2020-01-05' since) select 1 from t, p where d >= since".into(), "cannot be compared"),
        ("select (select max(t.id)) from t".into(), "names only columns of the query round"),
        (r"select substr('\xdead'::bytea, 2)".into(), "takes no bytea"),
        ("with recursive r (n, s) as (select 1, 'x' union all select n + 1, s || s from r where n < 40) select count(*) from r".into(), "more than 50000000 values"),
        (chain("select 1 a", &|at| format!("select x.a from c{at} x, c{at} y, c{at} z")), "more than 512 tables"),
        (format!("select {rows} from t"), "compares rows more than 2000 times"),
    ] {
        let said = says(&text);
        assert!(said.contains(wanted), "{text}: {said}");
    }
    assert_eq!(
        says(&chain("select id * 0.0 a from t limit 1", &|at| format!(
            "select a + a + a + a a from c{at}"
        ))),
        "0.0"
    );
}

#[test]
fn any_column_can_count() {
    let table = "create table a (tenant int, id serial, n bigint generated always as identity,
        u uuid not null default gen_random_uuid(), at timestamptz default now(), primary key (tenant, id));
        insert into a (tenant) values (7), (7), (8);";
    let asked = "select sum(id), sum(n), count(distinct u), min(at) = current_date from public.a";
    assert_eq!(says(&format!("{table} {asked}")), "6 6 3 t");
    assert_eq!(says(&format!("{table} drop table a; {table} {asked}")), "6 6 3 t");
}

#[test]
fn constraints_can_be_added() {
    for (text, wanted) in [
        ("alter table t add constraint c check (id > 5)", "allows no such row"),
        ("alter table t add check (id > 4); insert into t values (4)", "allows no such row"),
        ("alter table t add unique (w); insert into t values (9, null, 'x')", "already"),
        ("update t set w = 'x'; alter table t add unique (w)", "more than one row"),
        (
            "create table a (x int); insert into a values (null); alter table a add primary key (x)",
            "must have a value",
        ),
        (
            "create table a (x int); alter table a add foreign key (x) references t; insert into a values (5); insert into a values (7)",
            "a_x_fkey",
        ),
        (
            "create table a (x int); insert into a values (7); alter table a add foreign key (x) references t",
            "no rows",
        ),
    ] {
        let said = says(text);
        assert!(said.contains(wanted), "{text}: {said}");
    }
    assert_eq!(
        says(
            "create index on t using btree (w); drop index t_w_idx; truncate t; select count(*) from t"
        ),
        "0"
    );
}

#[test]
fn a_schema_that_is_taken_over_keeps_the_statements_behind_it() {
    let text = "create table a (id int primary key, x int); select create_distributed_table('a', 'id');
        insert into a values (1, 1), (2, 2), (3, 3); update a set x = 9; delete from a where id = 3; selct 1;
        with s as (select sum(x) from a) select * from s";
    let adopted = adopt(text);
    assert_eq!(said(&mut cluster(3, Dialect::Postgres), &adopted.text), ["18"]);
    assert!(adopted.left.iter().any(|it| it.shown() == "line 2: SELCT: this is not known here"));
    assert!(!is_foreign("create table a (x int); alter table a add y int; selct 1"));
    assert!(is_foreign("create table a (x int); alter table only a add y int"));
}

#[test]
fn plans_know_how_many_values_a_column_has() {
    let table = "create table a (id int primary key, few int, many int);
        insert into a select i, i % 4, i % 50 from generate_series(1, 2000) i;";
    for (condition, wanted) in [
        ("few = 1", "about 500 rows"),
        ("many = 1", "about 40 rows"),
        ("few = 1 and few = 2", "nothing"),
    ] {
        let said = says(&format!("{table} explain select * from a where {condition}"));
        assert!(said.contains(wanted), "{condition}: {said}");
    }
    assert!(says("explain select 1 from t join t u on t.id = u.id").contains("t.id = u.id"));
}

#[test]
fn a_hopeless_join_is_stopped_before_it_begins() {
    let mut cluster = cluster(3, Dialect::Postgres);
    said(
        &mut cluster,
        "create table a (x int); insert into a select i from generate_series(1, 40000) i",
    );
    let series = "generate_series(1, 1000000) a, generate_series(1, 1000000) b";
    for text in [
        "count(*) from a, a b",
        "* from a, a b where a.x < b.x order by 1 limit 1",
        &format!("* from {series}"),
    ] {
        let before = cluster.work;
        let said = said(&mut cluster, &format!("select {text}")).concat();
        assert!(said.contains("more than 200000000 rows"), "{text}: {said}");
        assert!(cluster.work - before < 200_000, "{text}");
    }
    assert_eq!(said(&mut cluster, "select 1 from a, a b limit 2"), ["1", "1"]);
}

#[test]
fn long_and_exact_numbers_are_compared_with_doubles_as_doubles() {
    let table = "create table x (f float8, b bigint, n numeric);
        insert into x values (9007199254740992, 9007199254740993, 9007199254740993);";
    let query = "select f = n, f = b, f in (select n from x), f in (select b from x), b in (select f from x) from x";
    assert!(says(&format!("{table} {query}")).ends_with("t t t t t"));
}

#[test]
fn a_pasted_table_says_that_it_keeps_its_columns() {
    let left = adopt("create table u (s int, i int); alter table u alter column s type numeric; alter table u rename i to j").left;
    let left: alloc::vec::Vec<String> = left.iter().map(crate::adopt::Left::shown).collect();
    assert!(
        left.len() == 2
            && left[0].contains("keeps the type")
            && left[1].contains("as it was defined"),
        "{left:?}"
    );
}
