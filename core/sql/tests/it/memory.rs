//! Every way in which a statement can ask for memory ends in error 53200, and a statement that
//! needs little at any one time is not refused for running long.

use shardlab_sql::{Cluster, Settings, SqlState};
use shardlab_testkit_sql::{reply, rows};

/// Small enough that each test exceeds it quickly.
const LIMIT: u64 = 4_000_000;

/// A cluster with 1,000 rows in `t`.
fn small_cluster(shards: usize) -> Cluster {
    let mut cluster = Cluster::new(Settings { shards, memory_limit: LIMIT, ..Settings::default() });
    reply(
        &mut cluster,
        "create table t (a int primary key, b text);
         insert into t select i, 'v' from generate_series(1, 1000) i",
    );
    cluster
}

/// Joins `count` copies of `template`, in which `#` stands for the number of the copy.
fn repeated(template: &str, count: usize) -> String {
    let copies = (1..=count).map(|number| template.replace('#', &number.to_string()));
    copies.collect::<Vec<_>>().join(", ")
}

/// The error of `sql` under the default limits.
fn error_state(sql: &str) -> Option<SqlState> {
    Cluster::new(Settings::default()).run(sql).err().map(|error| error.state)
}

/// Statements that need far more than `LIMIT`, each in a different place.
fn greedy_statements() -> Vec<String> {
    let many = "generate_series(1, 1000000) i";
    let long = "repeat('x', 100000)";
    let long_per_row = "repeat('x', 100000 + a)";
    vec![
        // Many rows.
        "select i from generate_series(1, 1000000000) i".into(),
        format!("select i from {many} where i > 0"),
        format!("select count(*) from (select i from {many} order by -i offset 1) s"),
        format!("select count(*) from (select i from {many} order by -i limit 900000) s"),
        format!("select count(*) from (select distinct i from {many}) s"),
        format!("select count(*) from (select i from {many} group by i) s"),
        format!("select count(distinct i) from {many}"),
        format!("select count(*) from (select i from {many} except select 1) s"),
        format!("select count(*) from {many} join generate_series(1, 1000000) j on i = j"),
        format!("select max(n) from (select row_number() over (order by i) n from {many}) s"),
        format!("select cardinality(array_agg(i)) from {many}"),
        format!("select count(*) from t where a + 0 in (select i from {many})"),
        "with recursive r (n) as (select 1 union all select n from r, generate_series(1, 2))
         select count(*) from r"
            .into(),
        "select * from t x, t y".into(),
        // Long values.
        format!("select {long} from t"),
        format!("select {long_per_row} from t"),
        format!("select {}", repeated("repeat('x', 100000 + #)", 300)),
        format!("select length(concat({}))", repeated(long, 90)),
        format!("select length(string_agg({long}, '')) from t"),
        format!("select count(*) from (select max({long_per_row}) from t group by a) s where random() < 2
                 union all select length(max(m)) from (select max({long_per_row}) m from t group by a) s"),
        "with recursive r (s) as (select 'x'::text union all select s || s from r)
         select count(*) from r"
            .into(),
        "select b::char(100000) from t".into(),
        "select count(*) from string_to_table(repeat('x', 500000), null)".into(),
        // Writes.
        format!("insert into t select 1000 + i from {many}"),
        "insert into t select 1000 + i from generate_series(1, 20000) i".into(),
        format!("update t set b = {long_per_row}"),
        format!("update t set a = a + 1000, b = {long_per_row}"),
        format!("update t set b = 'w' returning {long_per_row}"),
        format!("delete from t returning {long_per_row}"),
        format!("insert into t select a from t on conflict (a) do update set b = {long}"),
        // Schema changes.
        format!("alter table t add c text generated always as ({long_per_row}) stored"),
        "alter table t add c text default repeat('x', 100000) || random()::text".into(),
        format!("alter table t alter b type text using {long_per_row}"),
        format!("create index on t (({long_per_row}))"),
        format!("create table u as select {long_per_row} as b from t"),
        format!("create table u ({})", repeated("c# text default repeat('x', 100000)", 300)),
    ]
}

#[test]
fn a_statement_that_needs_too_much_memory_fails_and_changes_nothing() {
    let mut wrong = Vec::new();
    for shards in [1, 4] {
        let original = small_cluster(shards);
        for sql in greedy_statements() {
            let mut cluster = original.clone();
            let state = cluster.run(&sql).err().map(|error| error.state);
            if state != Some(SqlState::OutOfMemory) {
                wrong.push(format!("{shards} shards, {state:?}: {sql:.150}"));
                continue;
            }
            let totals = rows(&mut cluster, "select count(*), sum(a), max(t::text) from t");
            assert_eq!(totals, ["1000|500500|(999,v)"], "{sql:.150}");
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// Each read of a packed row allocates its strings anew, so a join can multiply them.
#[test]
fn strings_that_are_decoded_from_packed_rows_are_charged() {
    let mut cluster = small_cluster(1);
    reply(
        &mut cluster,
        "create table u (id int primary key, k int, s text);
         insert into u select i, i % 30, repeat('x', 1900) || i from generate_series(1, 600) i",
    );
    let pairs = "from u a join u b on a.k = b.k";
    assert_eq!(rows(&mut cluster, &format!("select count(*) {pairs}")), ["12000"]);
    for sql in [
        // Below a union, a scan builds no column vector that could own the strings.
        format!(
            "select count(*) from (select max(q.s) from u c
             left join (select a.s, b.id {pairs}) q on q.id = c.id union all select 'a') both_sides"
        ),
        format!("select count(*) from (select 1 {pairs} group by a.s, b.id) groups"),
    ] {
        let state = cluster.run(&sql).err().map(|error| error.state);
        assert_eq!(state, Some(SqlState::OutOfMemory), "{sql}");
    }
}

/// Vectorized execution would need too much memory for these, so they must run row by row.
#[test]
fn very_wide_expressions_give_their_answers_within_the_budget() {
    let mut cluster = small_cluster(1);
    let greatest = format!("select max(greatest({})) from t", repeated("a + #", 300));
    assert_eq!(rows(&mut cluster, &greatest), ["1300"]);
    let sets = repeated("a + 130000 in (select 130000 + #)", 40).replace(", ", " or ");
    assert_eq!(rows(&mut cluster, &format!("select count(*) from t where {sets}")), ["40"]);
}

#[test]
fn generated_columns_and_index_keys_are_charged_to_the_insert() {
    for definition in [
        "create table u (a int, b text generated always as (repeat('x', 100000 + a)) stored)",
        "create table u (a int, b text default repeat('x', 100000))",
        "create table u (a int); create index on u ((repeat('x', 100000 + a)))",
    ] {
        let mut cluster = small_cluster(2);
        reply(&mut cluster, definition);
        let error = cluster.run("insert into u (a) select a from t").err();
        assert_eq!(error.map(|error| error.state), Some(SqlState::OutOfMemory), "{definition}");
    }
}

/// Each statement computes only a small value, but needs more than `LIMIT` on the way to it.
#[test]
fn constants_and_stored_expressions_are_evaluated_within_the_budget_of_the_statement() {
    let wasteful = |operand: &str| {
        let parts = repeated(&format!("repeat('x', 100000 + {operand} + #)"), 90);
        format!("length(concat({parts}))")
    };
    let (of_row, of_value, constant) = (wasteful("a"), wasteful("value"), wasteful("0"));
    let insert = "insert into u values (1)";
    let scripts = [
        format!("select 1 limit {constant}"),
        format!("create table u (a int, b int default {constant}); {insert}"),
        format!("create table u (a int check ({of_row} > 0)); {insert}"),
        format!("alter table t add check ({of_row} > 0)"),
        format!("create table u (a int); create index on u (({of_row})); {insert}"),
        format!("create table u (a int); create index on u (a) where {of_row} > 0; {insert}"),
        format!("create index on t (a) where {of_row} > 0"),
        format!("create domain d as int check ({of_value} > 0); select a::d from t limit 1"),
        format!("create domain d as int check ({of_value} > 0); create table u (a d); {insert}"),
    ];
    for script in scripts {
        let error = small_cluster(2).run(&script).err();
        assert_eq!(error.map(|error| error.state), Some(SqlState::OutOfMemory), "{script}");
    }
}

#[test]
fn predicate_locks_are_charged_to_the_statement() {
    let long_literal = "x".repeat(100_000);
    let filters = repeated(&format!("(select a from t where b = '#{long_literal}')"), 5);
    let fits = |isolation: &str, row_count: u32| {
        let query = format!("select {filters} from generate_series(1, {row_count})");
        small_cluster(1).run(&format!("begin isolation level {isolation}; {query}")).is_ok()
    };
    // The locks take 500 kB from the room for the result.
    let mut row_counts = (1..=25).map(|step| step * 1_000);
    assert!(row_counts.any(|rows| fits("repeatable read", rows) && !fits("serializable", rows)));
}

#[test]
fn memory_that_is_no_longer_used_returns_to_the_budget() {
    // Each of these allocates several times `LIMIT` in total.
    for (sql, expected) in [
        ("select sum(length(repeat('x', 20000 + a))) from t", "20500500"),
        ("select length(max(repeat('x', 20000 + a))) from t", "21000"),
        ("select length(s) from (select repeat('x', 20000 + a) s from t order by s limit 1) x", "20001"),
        (
            "select sum((select count(distinct i) from generate_series(a, a + 99) i)) from t",
            "100000",
        ),
        (
            "select count(*) from t, lateral (select distinct i from generate_series(a, a + 99) i) s",
            "100000",
        ),
        (
            "select sum(cardinality(w)) from (select array_agg(a) over (order by a rows 99 preceding) w
             from t where a <= 400) s",
            "35050",
        ),
    ] {
        for shards in [1, 4] {
            assert_eq!(rows(&mut small_cluster(shards), sql), [expected], "{sql}");
        }
    }
}

#[test]
fn long_values_that_are_dropped_still_count_as_work() {
    let mut cluster = Cluster::new(Settings { work_limit: 100_000, ..Settings::default() });
    let sql = "select count(repeat('x', 100000 + i)) from generate_series(1, 1000) i";
    let state = cluster.run(sql).err().map(|error| error.state);
    assert_eq!(state, Some(SqlState::ConfigurationLimitExceeded));
}

#[test]
fn long_values_of_a_failed_vectorized_attempt_do_not_count_as_work() {
    let mut cluster =
        Cluster::new(Settings { shards: 1, work_limit: 100_000, ..Settings::default() });
    reply(&mut cluster, "create table t (a int); insert into t select generate_series(1, 5000)");
    let from = "from t where a > 2 or length(repeat('x', 100000 + a)) > 0";
    assert_eq!(rows(&mut cluster, &format!("select count(*) {from}")), ["5000"]);
    assert_eq!(rows(&mut cluster, &format!("select a {from}")).len(), 5000);
}

#[test]
fn lookup_tables_that_a_window_builds_stay_charged() {
    let call =
        "max((select # from t y where y.b = t.b limit 1)) over (order by a rows current row)";
    let sql = format!("select {} from t where a < 3", repeated(call, 100));
    let state = small_cluster(1).run(&sql).err().map(|error| error.state);
    assert_eq!(state, Some(SqlState::OutOfMemory));
}

#[test]
fn each_statement_has_a_fresh_budget_apart_from_open_cursors() {
    let (mut cluster, query) = (small_cluster(1), "select repeat('x', 1000 + a) from t");
    for _ in 0..5 {
        assert_eq!(reply(&mut cluster, query).rows.len(), 1000);
    }
    reply(&mut cluster, "begin");
    let declare = |number| cluster.run(&format!("declare c{number} cursor for {query}")).err();
    assert_eq!((0..5).find_map(declare).map(|error| error.state), Some(SqlState::OutOfMemory));
}

#[test]
fn many_shards_do_not_multiply_the_budget_or_refuse_skewed_data() {
    let mut cluster = small_cluster(64);
    // The rows of `skewed` take more than an equal share of the budget, and are all on one shard.
    reply(
        &mut cluster,
        "create table skewed (k int, b text) shard by hash (k);
         insert into skewed select 1, repeat('x', 500) from t",
    );
    assert_eq!(reply(&mut cluster, "select * from skewed").rows.len(), 1000);
    // Each shard's result would fit into the whole budget, but the shard stops at its share.
    let error = cluster.run("select repeat('x', 50000 + a) from t").expect_err("50 MB of results");
    assert_eq!(error.state, SqlState::OutOfMemory);
    assert!(!error.message.contains("4 MB"), "{}", error.message);
}

#[test]
fn a_short_statement_with_a_huge_plan_fails() {
    // `t` is empty, so only the plan can exceed the limit.
    let mut cluster = small_cluster(2);
    reply(&mut cluster, "delete from t");
    let large = format!("a in ({})", repeated("a + #", 500));
    let wide = format!("(select {} from t) q", repeated("a as c#", 500));
    let row = format!("({})", repeated("a", 500));
    let keys = repeated("a + #", 7);
    let references = repeated("exists (select 1 from v)", 100);
    let ranks = repeated("lag(a, #) over w", 200);
    reply(&mut cluster, &format!("create view v as select {large} from t"));
    // One copy of each part fits.
    reply(&mut cluster, &format!("select *, q from v, {wide}"));
    for sql in [
        format!("select {} from {wide}", repeated("*", 500)),
        format!("select coalesce({}) from {wide}", repeated("q", 500)),
        format!("select {large} from t group by {}", repeated("1", 500)),
        format!("select bool_or({large}) from t group by cube ({keys})"),
        format!("select {references}"),
        format!("with v as (select {large} from t) select {references}"),
        format!("select {ranks} from t window w as (order by {large})"),
        format!("select {row} < {row} from t"),
        format!("select ({large}, 1) in ({}) from t", repeated("(true, #)", 500)),
    ] {
        let state = cluster.run(&sql).err().map(|error| error.state);
        assert_eq!(state, Some(SqlState::OutOfMemory), "{sql:.150}");
    }
}

#[test]
fn a_plan_and_its_execution_share_one_budget() {
    // The plan holds the constant and execution holds the rows. Either fits, but not both.
    for template in [
        // The rows are at the gateway.
        "select repeat('x', ROWS + i) from generate_series(1, 100) i where i::text not in (PLAN)",
        // The rows never leave the shard.
        "select count(distinct repeat('x', ROWS / 3 + a)) from t where a <= 100 and b not in (PLAN)",
        "update t set b = repeat('x', ROWS + a) where a <= 100 and b not in (PLAN)",
        // RETURNING is bound long before it runs.
        "insert into t select -i, repeat('x', ROWS / 2 + i) from generate_series(1, 100) i
         returning b in (PLAN)",
    ] {
        let state = |plan: &str, row_bytes: &str| {
            let sql = template.replace("ROWS", row_bytes).replace("PLAN", plan);
            small_cluster(1).run(&sql).err().map(|error| error.state)
        };
        // RETURNING is held twice: as it was bound, and in the query that evaluates it.
        let copies = if template.contains("returning") { 2 } else { 1 };
        let constant = "x".repeat(1_200_000 / copies);
        let large_plan = format!("'a{constant}', 'b{constant}'");
        assert_eq!(state("'a'", "18000"), None, "{template}");
        assert_eq!(state(&large_plan, "1"), None, "{template}");
        assert_eq!(state(&large_plan, "18000"), Some(SqlState::OutOfMemory), "{template}");
    }
}

#[test]
fn a_small_logical_plan_with_a_huge_distributed_plan_fails() {
    let (columns, list) = (repeated("c#", 30), repeated("#", 3_000));
    let equalities = repeated("c# = 1", 29).replace(',', " and");
    let union = |table: &str| vec![format!("select a from {table}"); 400].join(" union all ");
    let mut cluster = small_cluster(64);
    reply(
        &mut cluster,
        &format!(
            "create table wide ({});
             create index on wide ({columns});
             create table ranged (a int) shard by range (a) at ({list})",
            repeated("c# int", 30)
        ),
    );
    let subqueries = repeated("(select #)", 2_500);
    // In each pair, the logical plans have about the same size.
    for (small, huge) in [
        // Each range of the index repeats the equalities.
        (
            format!("select 1 from wide where c1 in ({list})"),
            format!("select 1 from wide where {equalities} and c30 in ({list})"),
        ),
        // Each shard's request lists the result of each subquery.
        (
            format!("select 1 from t where a = 1 and length(b) in ({subqueries})"),
            format!("select 1 from t where length(b) in ({subqueries})"),
        ),
        // Each scan copies the split points.
        (union("t where a = 1"), union("ranged where a = 1")),
    ] {
        reply(&mut cluster, &format!("explain {small}"));
        let state = cluster.run(&format!("explain {huge}")).err().map(|error| error.state);
        assert_eq!(state, Some(SqlState::OutOfMemory), "{huge:.150}");
    }
}

#[test]
fn the_constraints_of_a_table_share_one_budget() {
    let row = format!("({})", repeated("a", 50));
    let state = |count| {
        let checks = repeated(&format!("check ({row} < {row})"), count);
        let sql = format!("create table u (a int, {checks})");
        small_cluster(1).run(&sql).err().map(|error| error.state)
    };
    assert_eq!(state(1), None);
    assert_eq!(state(100), Some(SqlState::OutOfMemory));
}

#[test]
fn a_plan_that_is_discarded_returns_to_the_budget() {
    let mut cluster = small_cluster(2);
    let constant = "x".repeat(500_000);
    // The main statement is planned again after each of the CTEs.
    let ctes = repeated("d# as (delete from t where a = # returning a)", 20);
    let ids = repeated("(select a from d#)", 20);
    let sql = format!(
        "with {ctes} update t set b = 'w' where a - 20 in ({ids}) returning b = '{constant}'"
    );
    assert_eq!(reply(&mut cluster, &sql).rows.len(), 20);
}

#[test]
fn a_filter_that_is_too_large_to_copy_stays_above_a_union() {
    let mut cluster = small_cluster(2);
    let union = ["select a from t"; 200].join(" union all ");
    let mut filter_count = |list_length| {
        let list = repeated("# - a", list_length);
        let plan =
            rows(&mut cluster, &format!("explain select a from ({union}) q where a in ({list})"));
        plan.iter().filter(|line| line.contains("Filter")).count()
    };
    assert_eq!(filter_count(2), 200);
    assert_eq!(filter_count(2_000), 1);
}

#[test]
fn one_call_stops_at_its_limit_on_size() {
    let long_name = "c".repeat(100_000);
    for sql in [
        // The last item is invalid, so a conversion that reaches it reports a different error.
        "select ('[' || repeat('1e999,', 40000) || '1e999999]')::jsonb",
        "select ('{' || repeat('1e999,', 140000) || 'x}')::numeric[]",
        "select (array_fill('1e999'::text, array[140000]) || 'x'::text)::numeric[]",
        // These values are small until they are printed.
        "select ('[' || repeat('1e-999,', 40000) || '1]')::jsonb",
        "select array_fill(1e-999, array[140000])",
        &format!("select to_json(array_fill(q, array[100000])) from (select 1 as {long_name}) q"),
        "select json_array_elements(('[' || repeat('1,', 2000000) || '1]')::json)",
        "select to_char(1, repeat(',', 5000))",
    ] {
        assert_eq!(error_state(sql), Some(SqlState::OutOfMemory), "{sql:.150}");
    }
}

#[test]
fn a_value_exceeds_a_program_limit_only_if_it_does_in_postgres() {
    // PostgreSQL 15 accepts the first size, and reports 54000 for the second.
    for (call, accepted, refused) in [
        ("repeat('x', #)", 1_073_741_819, 1_073_741_820),
        ("lpad('x', #)", 268_435_454, 268_435_455),
        ("rpad('x', #)", 268_435_454, 268_435_455),
        ("format('%#s', 'x')", 20_000_000, 2_000_000_000),
        ("replace(repeat('x', 100000), 'x', repeat('y', #))", 200, 100_000),
        ("array_fill(true, array[#])", 134_217_727, 134_217_728),
        ("array_fill(true, array[#])", 3_000_000, -1),
    ] {
        let state =
            |size: i32| error_state(&format!("select {}", call.replace('#', &size.to_string())));
        assert_eq!(state(accepted), Some(SqlState::OutOfMemory), "{call}");
        assert_eq!(state(refused), Some(SqlState::ProgramLimitExceeded), "{call}");
    }
}

#[test]
fn one_call_stops_at_its_limit_on_work() {
    for sql in [
        "select repeat('a', 900000) like '%' || repeat('a_', 100000) || 'b%'",
        "select repeat('a', 900000) like any (array_fill('b%'::text, array[1000]))",
    ] {
        assert_eq!(error_state(sql), Some(SqlState::ProgramLimitExceeded), "{sql:.150}");
    }
}

#[test]
fn functions_of_two_long_arguments_do_not_take_quadratic_time() {
    let mut cluster = Cluster::new(Settings::default());
    let long = "repeat('a', 900000)";
    for condition in [
        format!("ltrim({long}, repeat('b', 900000) || 'a') = ''"),
        format!("translate({long}, repeat('b', 900000) || 'a', '') = ''"),
        format!("{long} || {long} not like '%' || {long} || 'ba%'"),
        format!("{long} || 'ba' like '%' || repeat('a', 400000) || 'ba%'"),
        format!("{long} || 'b' like '%a_b'"),
        "format(repeat('%2$*1$s', 50000), repeat('0', 900000), '') = ''".into(),
    ] {
        assert_eq!(
            rows(&mut cluster, &format!("select 1 where {condition}")),
            ["1"],
            "{condition}"
        );
    }
}
