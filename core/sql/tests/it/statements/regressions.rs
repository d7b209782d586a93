//! Regression tests from an audit against PostgreSQL.
//!
//! `query_rows` formats each row as space-separated values, with booleans as `t` and `f`.
//! `assert_on_all_layouts` repeats a query for several shard counts and shardings. `import_schema`
//! translates another database's schema dump into our dialect.

use super::{assert_on_all_layouts, cluster, query_rows};
use shardlab_sql_import::{import_schema, needs_import};
use shardlab_sql_value::Dialect;

const TABLE: &str = "create table t (id int primary key, d date, w text);
    insert into t values (5, '2020-01-02', '5'), (6, '2020-01-09', 'x');";

/// Runs `sql` after `TABLE` on three shards. Returns the last statement's rows, or the error.
fn run_with_table(sql: &str) -> String {
    query_rows(&mut cluster(3, Dialect::Postgres), &format!("{TABLE} {sql}")).join("; ")
}

#[test]
fn string_literals_and_using_columns_are_coerced() {
    for (sql, expected) in [
        ("select '2020-01-02' in (select d from t), '5' not in (select id from t)", "t f"),
        ("select d from t except select '2020-01-02'", "2020-01-09"),
        ("select id from t where id = 5 union select '5'", "5"),
        (
            "select a / 2 from (select 1 a) x left join (select 1.0 a) y using (a)",
            "0.50000000000000000000",
        ),
        (r"select length('\xdead'::bytea), '\xde'::bytea || '\xad'::bytea", r"2 \xdead"),
    ] {
        assert_eq!(run_with_table(sql), expected, "{sql}");
    }
}

#[test]
fn invalid_unsupported_and_oversized_queries_are_rejected() {
    // Builds CTEs `c0` to `c18`; `next(level)` is the body of the one that reads `c{level}`.
    let cte_chain = |first: &str, next: &dyn Fn(usize) -> String| {
        let rest: String =
            (0..18).map(|level| format!(", c{} as ({})", level + 1, next(level))).collect();
        format!("with c0 as ({first}){rest} select * from c18 where a = 0")
    };
    let nested_row_comparison =
        (0..30).fold(String::from("id = 1"), |inner, _| format!("({inner}, 1) < (true, 2)"));
    for (sql, expected) in [
        ("select 1 from t where id in (select w from t)".into(), "cannot compare"),
        ("with p as (select '2020-01-05' since) select 1 from t, p where d >= since".into(), "cannot compare"),
        ("select (select max(t.id)) from t".into(), "over only outer query columns"),
        (r"select upper('\xdead'::bytea)".into(), "upper(bytea) does not exist"),
        ("with recursive r (n, s) as (select 1, 'x' union all select n + 1, s || s from r where n < 40) select count(*) from r".into(), "out of memory"),
        (cte_chain("select 1 a", &|level| format!("select x.a from c{level} x, c{level} y, c{level} z")), "more than 512 table references"),
        (format!("select {nested_row_comparison} from t"), "more than 2000 row comparisons"),
    ] {
        let output = run_with_table(&sql);
        assert!(output.contains(expected), "{sql}: {output}");
    }
    // This chain must succeed, although inlining its expressions would yield 4^18 terms.
    assert_eq!(
        run_with_table(&cte_chain("select id * 0.0 a from t limit 1", &|level| format!(
            "select a + a + a + a a from c{level}"
        ))),
        "0.0"
    );
}

#[test]
fn generated_values_work_outside_the_shard_key() {
    let table = "create table a (tenant int, id serial, n bigint generated always as identity,
        u uuid not null default gen_random_uuid(), at timestamptz default now(), primary key (tenant, id));
        insert into a (tenant) values (7), (7), (8);";
    let query = "select sum(id), sum(n), count(distinct u), min(at) = current_date from public.a";
    assert_eq!(run_with_table(&format!("{table} {query}")), "6 6 3 t");
    assert_eq!(run_with_table(&format!("{table} drop table a; {table} {query}")), "6 6 3 t");
}

#[test]
fn added_constraints_are_validated_and_enforced() {
    for (sql, expected) in [
        ("alter table t add constraint c check (id > 5)", "violates check constraint"),
        ("alter table t add check (id > 4); insert into t values (4)", "violates check constraint"),
        (
            "alter table t add unique (w); insert into t values (9, null, 'x')",
            "violates unique constraint",
        ),
        ("update t set w = 'x'; alter table t add unique (w)", "is duplicated"),
        (
            "create table a (x int); insert into a values (null); alter table a add primary key (x)",
            "violates not-null constraint",
        ),
        (
            "create table a (x int); alter table a add foreign key (x) references t; insert into a values (5); insert into a values (7)",
            "a_x_fkey",
        ),
        (
            "create table a (x int); insert into a values (7); alter table a add foreign key (x) references t",
            "violates foreign key constraint",
        ),
    ] {
        let output = run_with_table(sql);
        assert!(output.contains(expected), "{sql}: {output}");
    }
    assert_eq!(
        run_with_table(
            "create index on t using btree (w); drop index t_w_idx; truncate t; select count(*) from t"
        ),
        "0"
    );
}

#[test]
fn schema_import_keeps_trailing_statements() {
    // `selct` is misspelled on purpose.
    let sql = "create table a (id int primary key, x int); select create_distributed_table('a', 'id');
        insert into a values (1, 1), (2, 2), (3, 3); update a set x = 9; delete from a where id = 3; selct 1;
        with s as (select sum(x) from a) select * from s";
    let imported = import_schema(sql);
    assert_eq!(query_rows(&mut cluster(3, Dialect::Postgres), &imported.sql), ["18"]);
    assert!(
        imported
            .warnings
            .iter()
            .any(|warning| warning.render() == "line 2: SELCT: unrecognized statement")
    );
    // `needs_import` detects foreign syntax, such as pg_dump's `ONLY`. A mere typo does not count.
    assert!(!needs_import("create table a (x int); alter table a add y int; selct 1"));
    assert!(needs_import("create table a (x int); alter table only a add y int"));
}

#[test]
fn estimates_use_distinct_counts() {
    let table = "create table a (id int primary key, mod4 int, mod50 int);
        insert into a select i, i % 4, i % 50 from generate_series(1, 2000) i;";
    for (condition, expected) in [
        ("mod4 = 1", "(rows=500)"),
        ("mod50 = 1", "(rows=40)"),
        ("mod4 = 1 and mod4 = 2", "Empty Result"),
    ] {
        let output = run_with_table(&format!("{table} explain select * from a where {condition}"));
        assert!(output.contains(expected), "{condition}: {output}");
    }
    // EXPLAIN tells the sides of a self-join apart by their aliases.
    assert!(
        run_with_table("explain select 1 from t join t u on t.id = u.id").contains("t.id = u.id")
    );
}

#[test]
fn oversized_cross_join_fails_early() {
    let mut cluster = cluster(3, Dialect::Postgres);
    query_rows(
        &mut cluster,
        "create table a (x int); insert into a select i from generate_series(1, 40000) i",
    );
    let series = "generate_series(1, 1000000) a, generate_series(1, 1000000) b";
    for sql in [
        "count(*) from a, a b",
        "* from a, a b where a.x < b.x order by 1 limit 1",
        &format!("* from {series}"),
    ] {
        let before = cluster.rows_processed;
        let output = query_rows(&mut cluster, &format!("select {sql}")).concat();
        assert!(output.contains("work limit of 200000000 rows"), "{sql}: {output}");
        assert!(cluster.rows_processed - before < 200_000, "{sql}");
    }
    assert_eq!(query_rows(&mut cluster, "select 1 from a, a b limit 2"), ["1", "1"]);
}

#[test]
fn bigint_and_numeric_compare_with_double_as_double() {
    // 2^53 + 1 rounds to 2^53 as a double.
    let table = "create table x (f float8, b bigint, n numeric);
        insert into x values (9007199254740992, 9007199254740993, 9007199254740993);";
    let query = "select f = n, f = b, f in (select n from x), f in (select b from x), b in (select f from x) from x";
    assert!(run_with_table(&format!("{table} {query}")).ends_with("t t t t t"));
}

#[test]
fn schema_import_applies_column_changes() {
    let imported = import_schema(
        "create table u (i int, s int); alter table u alter column s type numeric;
        alter table u rename i to j; insert into u values (1, 1.5); select j + s from u",
    );
    assert_eq!(query_rows(&mut cluster(3, Dialect::Postgres), &imported.sql), ["2.5"]);
}

#[test]
fn delete_using_removes_global_index_entries() {
    let sql = "create unique index by_w on t (w) global;
        create table u (id int); insert into u values (6);
        delete from t using u where t.id = u.id;
        insert into t values (7, null, 'x');
        select id from t where w = 'x'";
    assert_eq!(run_with_table(sql), "7");
}

#[test]
fn numeric_scale_of_i64_min_is_rejected() {
    let error = run_with_table("select 1::numeric(1, -9223372036854775808)");
    assert!(error.contains("22023"), "{error}");
}

#[test]
fn double_to_bigint_cast_has_exact_bounds() {
    let cast = |number: &str| run_with_table(&format!("select '{number}'::float8::bigint"));
    // The outermost doubles within BIGINT's range, then the nearest ones outside it.
    for number in ["9223372036854774784", "-9223372036854775808"] {
        assert_eq!(cast(number), number);
    }
    for number in ["9223372036854775808", "-9223372036854777856"] {
        assert!(cast(number).contains("out of range"), "{number}");
    }
}

#[test]
fn conflicting_update_or_ignore_is_rejected_and_loses_no_row() {
    let mut cluster = cluster(3, Dialect::Sqlite);
    cluster.run("create table t (id int primary key); insert into t values (5), (6)").unwrap();
    let result = cluster.run("update or ignore t set id = 6 where id = 5");
    assert_eq!(query_rows(&mut cluster, "select id from t order by id"), ["5", "6"]);
    // SQLSTATE 0A000 is `feature_not_supported`.
    assert_eq!(result.unwrap_err().state.code(), "0A000");
}

#[test]
fn import_warns_about_modify_without_a_known_column() {
    let table = "create table t (a int, b int) engine=InnoDB;";
    for action in ["change b", "change a", "modify", "modify c int", "change c d int unique"] {
        let imported = import_schema(&format!("{table} alter table t {action};"));
        let original = import_schema(table);
        assert_eq!(imported.sql, original.sql, "{action}");
        assert_eq!(imported.warnings.len(), original.warnings.len() + 1, "{action}");
    }
}

#[test]
fn update_of_serial_primary_key_cascades() {
    let setup = "create table p (id serial primary key);
        create table c (n int, id int references p on update cascade);
        insert into p values (1), (2); insert into c values (1, 1), (2, 2);";
    for update in [
        "update p set id = id + 10",
        "insert into p values (3), (2), (1) on conflict (id) do update set id = p.id + 10",
    ] {
        let setup = format!("{setup} {update}");
        assert_on_all_layouts(&setup, "select id from c order by n", &["11", "12"]);
    }
}

#[test]
fn having_rejects_window_functions() {
    let error = run_with_table("select id from t group by id having rank() over () = 1");
    assert!(error.contains("window functions are only allowed"), "{error}");
}

#[test]
fn a_second_word_belongs_only_to_its_own_type() {
    let create =
        |name: &str| run_with_table(&format!("create table u (c {name}); select 'created'"));
    for name in ["double precision", "character varying(3)", "time without time zone"] {
        assert_eq!(create(name), "created", "{name}");
    }
    for name in ["integer precision", "text varying", "boolean without time zone"] {
        assert_ne!(create(name), "created", "{name}");
    }
}

#[test]
fn the_display_width_of_an_integer_is_checked() {
    assert_eq!(run_with_table("select 1::int(11)"), "1");
    for sql in ["select 1::int(foo)", "select 1::int(-5)"] {
        assert_ne!(run_with_table(sql), "1", "{sql}");
    }
}

#[test]
fn a_volatile_join_condition_is_evaluated_for_each_pair_of_rows() {
    for join in ["join", "left join"] {
        // If the one row of `b` were filtered before the join, all pairs or none would match.
        let sql = format!(
            "select count(b.id) between 1 and 199 from generate_series(1, 200) a
            {join} t b on b.id = 5 and b.id * random() < 2.5"
        );
        assert_eq!(run_with_table(&sql), "t", "{join}");
    }
}

#[test]
fn a_filter_does_not_split_a_group_of_equal_numerics() {
    let table = "create table n (id int primary key, x numeric);
        insert into n values (1, 1.0), (2, 1.00);";
    // Either value may represent the group, so the query tries both.
    let count = |text: &str| {
        format!("select c from (select x, count(*) c from n group by x) g where x::text = '{text}'")
    };
    let sql = format!("{table} {} union all {}", count("1.0"), count("1.00"));
    assert_eq!(run_with_table(&sql), "2");
}

#[test]
fn an_inner_join_takes_a_using_column_from_the_side_that_needs_no_cast() {
    for (left, join, right, expected) in [
        ("1", "join", "1.00", "1.00"),
        ("1.00", "join", "1", "1.00"),
        ("1.0", "join", "1.00", "1.0"),
        ("1", "left join", "1.00", "1"),
    ] {
        let sql =
            format!("select k from (select {left} k) a {join} (select {right} k) b using (k)");
        assert_eq!(run_with_table(&sql), expected, "{sql}");
    }
}

#[test]
fn a_volatile_function_is_refused_where_the_plan_would_copy_it() {
    for sql in [
        "select w, count(*) from t where random() < 0.5 group by rollup (w)",
        "select w, sum(random()) from t group by cube (w)",
        "update t set (id, w) = (select r, r::text from (select (random() * 99)::int r) q)",
        "select (1, 0) = (select r, r from (select (random() < 0.5)::int r) q)",
        "select ((random() < 0.5)::int, 0) <= (1, 1)",
        "select array_agg(distinct random() < 0.5) from t",
        "select percentile_disc(0.5) within group (order by random()) from t",
        "select rank() over o, row_number() over o from t window o as (order by random())",
    ] {
        assert!(run_with_table(sql).contains("a volatile function in"), "{sql}");
    }
}

#[test]
fn a_volatile_function_is_allowed_where_it_is_not_copied() {
    for sql in [
        "with s as (select w from t where random() < 2)
            select max(n) = 2 from (select count(*) n from s group by rollup (w)) g",
        "select (1, random()) < (1, 2)",
        "select (0, 0) = (select floor(random()), floor(random()))",
        "select count(distinct random()) = 2 from t",
    ] {
        assert_eq!(run_with_table(sql), "t", "{sql}");
    }
}

#[test]
fn a_sliding_frame_does_not_subtract_a_volatile_argument() {
    let sql = "select min(n) >= 0 and max(n) <= 2 from (
        select sum((random() < 0.5)::int) over (order by i rows 1 preceding) n
        from generate_series(1, 200) i) sums";
    assert_eq!(run_with_table(sql), "t");
}

#[test]
fn volatile_join_conditions_and_function_scans_stay_at_the_gateway() {
    let setup = "create table n (id int primary key); insert into n select generate_series(1, 200)";
    for query in [
        "select count(b.id) = 200 from n a left join n b on a.id = b.id and random() < 2",
        "select count(distinct r) = 1 from n, random() r",
        // As a hash key, the call would be made once, and all rows or none would match.
        "select count(b.id) between 1 and 199 from n a
            left join n b on b.id = 1 and a.id * 0 = b.id * (random() < 0.5)::int",
    ] {
        assert_on_all_layouts(setup, query, &["t"]);
    }
}

#[test]
fn nested_joins_with_too_many_inputs_are_refused() {
    let join = |prefix: &str| {
        let items: Vec<_> = (0..70).map(|number| format!("(select 1) {prefix}{number}")).collect();
        items.join(" cross join ")
    };
    let sql = format!("select count(*) from ({}), ({})", join("a"), join("b"));
    assert!(run_with_table(&sql).contains("join has more than 128 inputs"));
}

#[test]
fn the_default_of_a_domain_must_have_its_type() {
    for sql in [
        "create domain n as int default 'abc'",
        "create domain n as int; alter domain n set default 'abc'",
    ] {
        assert!(run_with_table(sql).contains("invalid input syntax"), "{sql}");
    }
    let sql = "create domain n as int; alter domain n set default '7';
        create table u (id int, a n); insert into u (id) values (1); select a from u";
    assert_eq!(run_with_table(sql), "7");
}

#[test]
fn equal_volatile_aggregates_have_values_of_their_own() {
    for sql in [
        "select sum(random()) <> sum(random()) from t",
        "select true from t having sum(random()) <> sum(random())",
        // DISTINCT requires the key to be recognized as the output.
        "select distinct sum(random()) < 2 from t order by sum(random()) < 2",
    ] {
        assert_eq!(run_with_table(sql), "t", "{sql}");
    }
    let sql = "select sum(random()) from t group by w order by -sum(random())";
    assert!(run_with_table(sql).contains("a volatile function in"));
}

#[test]
fn limit_that_reads_the_working_table_is_refused() {
    let sql = "with recursive r(i) as \
        (select 1 union all (select 2 limit (select count(*) from r where i = 1))) \
        select * from r";
    let error = cluster(2, Dialect::Postgres).run(sql).unwrap_err();
    assert_eq!(error.state.code(), "0A000", "{error}");
}

#[test]
fn dropping_a_column_drops_an_index_that_uses_it_after_a_plain_key() {
    for keys in ["d, lower(w)", "d, (id + 1), w"] {
        // The second CREATE INDEX succeeds only if the name is free again.
        let sql = format!(
            "create index i on t ({keys}); alter table t drop w; create index i on t (d); select 1"
        );
        assert_eq!(run_with_table(&sql), "1", "{keys}");
    }
}

#[test]
fn sqlite_converts_to_integers_without_a_detour_through_doubles() {
    let mut cluster = cluster(1, Dialect::Sqlite);
    let sql = "select cast('1e3' as int), '1e3' | 0, 9007199254740993 % 2.0, 1 % 0.5";
    assert_eq!(query_rows(&mut cluster, sql), ["1 1 1.0 -"]);
    assert_eq!(query_rows(&mut cluster, "select cast(1.0 as numeric) / 2"), ["0.5"]);
}

#[test]
fn unsupported_casts_calls_and_domain_constraints_are_refused() {
    for (dialect, sql) in [
        (Dialect::Sqlite, "select cast('a' as blob)"),
        (Dialect::Postgres, r#"select "lower"('A')"#),
        (Dialect::Postgres, "create domain d int not null; alter domain d add constraint c null"),
    ] {
        assert_eq!(cluster(1, dialect).run(sql).unwrap_err().state.code(), "0A000", "{sql}");
    }
}

#[test]
fn invalid_real_is_reported_with_its_own_type() {
    assert!(run_with_table("select 'x'::real").contains("for type real"));
}

#[test]
fn range_bound_that_overflows_numeric_lies_beyond_every_key() {
    let sql = "select count(*) over (order by n range between current row and 9e999 following)
        from (values (9e999)) v (n)";
    assert_eq!(run_with_table(sql), "1");
}

#[test]
fn sqlite_applies_affinities_to_both_sides_of_an_in_subquery() {
    let mut cluster = cluster(3, Dialect::Sqlite);
    let setup = "create table a (k integer primary key); insert into a values (5), (6);
                 create table b (t text primary key); insert into b values ('05'), ('5'), ('x')";
    cluster.run(setup).unwrap();
    for (sql, expected) in [
        ("select t from b where t in (select k from a) order by t", "05; 5"),
        ("select t from b where t in (select k + 0 from a)", "5"),
        ("select k from a where k in (select t from b where t = '05')", "5"),
        ("select k from a where k not in (select t from b)", "6"),
    ] {
        assert_eq!(query_rows(&mut cluster, sql).join("; "), expected, "{sql}");
    }
}

#[test]
fn sqlite_functions_follow_sqlite_or_refuse() {
    let run = |sql: &str| query_rows(&mut cluster(1, Dialect::Sqlite), sql).join("; ");
    for (sql, expected) in [
        ("select length(x'c3a9ff'), lower('ÉA'), upper('éa')", "3 Éa éA"),
        ("select mod(5.5, 2), mod(5, 0), abs('-5'), sign('3x'), sign('-3')", "1.5 - 5.0 - -1"),
        ("select sum(column1) from (values ('a'), (1))", "1.0"),
        ("select sum(column1) from (values (1e999), (-1e999))", "-"),
        (
            "select count(*) over (order by column1 range 1 preceding)
             from (values (0), (1), ('a'), ('b'))",
            "1; 2; 1; 1",
        ),
    ] {
        assert_eq!(run(sql), expected, "{sql}");
    }
    assert!(run("select substr(x'c3a9', 2)").contains("not supported"));
    let sql = "select group_concat(distinct column1 order by column2) from (values ('a', 1))";
    assert!(run(sql).contains("must appear in argument list"));
}

#[test]
fn qualified_call_marks_a_dump_only_if_pg_dump_writes_it() {
    assert!(!needs_import("select pg_catalog.lower('A');"));
    assert!(needs_import("SELECT pg_catalog.set_config('search_path', '', false);"));
}

#[test]
fn invalid_definitions_and_arguments_are_rejected() {
    for (sql, expected) in [
        ("create table u (a int, primary key (a, a))", "appears twice in primary key"),
        ("alter table t add unique (d, w, d)", "appears twice in unique"),
        ("create table u (a int, b int generated always as (a > 1) stored)", "of type boolean"),
        ("alter table t add g date generated always as (w) stored", "of type text"),
        ("select string_agg(w, id) from t", "does not exist"),
        ("select corr(id, w) from t", "does not exist"),
        ("select percentile_disc(random()) within group (order by id) from t", "not a constant"),
        ("select int4(distinct 1)", "not an aggregate function"),
        ("select array[id]::date[] from t where false", "cannot cast type integer to date"),
        ("select w like 'a' escape 1 from t", "ESCAPE does not exist"),
        (
            "insert into t values (5) on conflict (id) do update set w = 1 / (t.id - 5) \
             where random() > 2",
            "a volatile function in",
        ),
    ] {
        let output = run_with_table(sql);
        assert!(output.contains(expected), "{sql}: {output}");
    }
}

#[test]
fn keys_that_cannot_be_shared_or_told_apart_are_refused() {
    for (sql, expected) in [
        ("select x from (select w x, w y from t) z group by cube (x, y)", "selects twice"),
        ("select (select t.id group by rollup (t.id) limit 1) from t", "of an outer query"),
        (
            "select rank() over (order by random()), lag(w) over (order by random()) from t",
            "a volatile function in",
        ),
    ] {
        let output = run_with_table(sql);
        assert!(output.contains(expected), "{sql}: {output}");
    }
}

#[test]
fn duplicate_in_an_expression_index_shows_only_the_values() {
    let output = run_with_table("create unique index on t (length(w))");
    assert!(output.contains("key (1) is duplicated"), "{output}");
}

#[test]
fn invalid_sequence_name_does_not_point_into_the_statement() {
    let error = cluster(1, Dialect::Postgres).run("select nextval('5')").unwrap_err();
    assert!(error.span.is_none(), "{error}");
}

#[test]
fn edge_cases_of_functions_match_postgres() {
    for (sql, expected) in [
        (r#"select '{"a":{"b":1},"a":{"c":2}}'::json #> '{a,b}'"#, "1"),
        ("select ' 1 '::json #>> '{}'", " 1"),
        ("select upper('ᾳᾀᾲ'), initcap('a²b ٣d')", "ᾼᾈᾲ A²B ٣d"),
        (
            "select ntile(nullif(i, 1)) over (order by i) from generate_series(1, 6) i order by i",
            "-; 1; 1; 1; 2; 2",
        ),
    ] {
        assert_eq!(run_with_table(sql), expected, "{sql}");
    }
}

#[test]
fn unary_plus_min_and_ntile_match_sqlite() {
    let db = &mut cluster(3, Dialect::Sqlite);
    db.run("create table t (a int); insert into t values (1)").unwrap();
    assert_eq!(query_rows(db, "select a = '1', +a = '1', +a = 1 from t"), ["1 0 1"]);
    assert_eq!(query_rows(db, "select min(1, 1.0), min(1.0, 1), max(1, 1.0)"), ["1.0 1 1"]);
    db.run("select ntile(null) over ()").unwrap_err();
}

#[test]
fn unary_plus_works_in_sqlite_index_keys() {
    let db = &mut cluster(3, Dialect::Sqlite);
    db.run("create table u (a int); create unique index i on u (+a)").unwrap();
    db.run("insert into u values (1), (1)").unwrap_err();
}

#[test]
fn unary_plus_works_in_sqlite_sort_and_group_keys() {
    let db = &mut cluster(3, Dialect::Sqlite);
    db.run("create table t (a int, b int); insert into t values (2, 1), (1, 2)").unwrap();
    for sql in [
        "select a as x from t order by +x",
        "select a as b from t order by +b desc",
        "select distinct a from t order by +a",
        "select distinct +a as x from t order by a",
        "select distinct +a from t order by +a",
        "select +a from t group by a order by 1",
        "select a from t group by +a order by 1",
        "select a as x from t group by +x order by 1",
        "select +a from t union select 1 order by +a",
    ] {
        assert_eq!(query_rows(db, sql), ["1", "2"], "{sql}");
    }
}

#[test]
fn invalid_keys_and_calls_are_not_silently_accepted() {
    let incomparable = "no comparison operators";
    for (sql, expected) in [
        ("select rank() over (order by to_json(id)) from t", incomparable),
        ("select rank() over (partition by to_json(id)) from t", incomparable),
        ("select array_agg(id order by to_json(id)) from t", incomparable),
        ("select distinct array[to_json(id)] from t", incomparable),
        ("with recursive r(j) as (select '1'::json union select j from r) table r", incomparable),
        ("select version() filter (where false)", "not an aggregate"),
        ("select current_setting(1)", "of type text"),
        (r#"select * from json_to_record('{"a":"{abc}"}') x(a varchar(2)[])"#, "too long"),
    ] {
        assert!(run_with_table(sql).contains(expected), "{sql}");
    }
    cluster(1, Dialect::Postgres).run("select version() over ()").unwrap_err();
}

#[test]
fn row_lies_between_subqueries() {
    assert_eq!(run_with_table("select (1, 2) between (select 1, 1) and (select 3, 3)"), "t");
}

#[test]
fn slice_keeps_the_domain_of_its_elements() {
    let sql = "create domain n as int; select pg_typeof((array[1::n])[1:1])";
    assert_eq!(run_with_table(sql), "n[]");
}

#[test]
fn gathered_window_is_not_explained_as_pushed_down() {
    let plan = run_with_table("explain select sum(random()) over (partition by id) from t");
    assert!(plan.contains("WindowAgg") && !plan.contains("pushed down"), "{plan}");
}

#[test]
fn subquery_fails_only_if_a_row_needs_it() {
    let mut cluster = cluster(3, Dialect::Postgres);
    cluster.run("create table n (id int primary key); insert into n values (1), (2), (3)").unwrap();
    for subquery in ["select 1 / (id - 2) from n order by 1 limit 1", "select id from n"] {
        let query = |bound| format!("select case when id > {bound} then ({subquery}) end from n");
        assert!(cluster.run(&query(3)).is_ok(), "{subquery}");
        assert!(cluster.run(&query(2)).is_err(), "{subquery}");
    }
    // A failed stage has no rows, which must not be mistaken for an empty result.
    for sql in [
        "select * from n join (select 1 / (id - 2) as id from n) m using (id)",
        "select * from n where id in (select 1 / (id - 2) from n)",
        "select count(1 / (id - 2)) from n",
        "delete from n where id not in (select 1 / (id - 2) from n)",
    ] {
        assert!(cluster.run(sql).is_err(), "{sql}");
    }
}
