//! Differential tests: vectorized and row-at-a-time execution give identical results and errors.

use shardlab_base::Rng;
use shardlab_sql::parse::parse;
use shardlab_sql::{Cluster, Dialect, Value};
use shardlab_sql_query::Settings;

const TABLES: &str = "
    CREATE TABLE t (id INTEGER PRIMARY KEY, a INTEGER, b BIGINT, c TEXT, d NUMERIC, e DOUBLE PRECISION, f BOOLEAN, g TEXT,
        m NUMERIC(18, 2), day DATE);
    CREATE TABLE u (id INTEGER PRIMARY KEY, a INTEGER, w TEXT, n NUMERIC(6, 1), at DATE);
";

fn pick<'s>(rng: &mut Rng, choices: &[&'s str]) -> &'s str {
    choices[rng.below(choices.len() as u64) as usize]
}

/// Generates a row of `t` with small and huge numbers, low- and high-cardinality text, and NULLs.
fn random_row(rng: &mut Rng, id: u64) -> String {
    let mut or_null =
        |literal: String| if rng.below(9) == 0 { "NULL".to_string() } else { literal };
    let mut value_rng = Rng::derive(id, 3);
    let bigint = if value_rng.below(400) == 0 {
        // Close to `i64::MAX`, so that arithmetic overflows.
        9_223_372_036_854_775_800
    } else {
        value_rng.below(1 << 40)
    };
    let word = ["red", "green", "blue", "", "Red", "50%"][value_rng.below(6) as usize];
    let values = [
        or_null(value_rng.below(40).to_string()),
        or_null(bigint.to_string()),
        or_null(format!("'{word}'")),
        or_null(format!("{}.{}", value_rng.below(30), value_rng.below(100))),
        or_null(format!("{}e{}", value_rng.below(1_000), value_rng.below(9))),
        or_null((value_rng.below(2) == 0).to_string()),
        or_null(format!("'g{}'", value_rng.below(100_000))),
        // Column `m` is huge from ID 12,500 on, which is the last sixth of a 5,000-row table.
        or_null(format!(
            "{}.{}",
            value_rng.below(if id < 12_500 { 40 } else { 1 << 52 }),
            value_rng.below(3) * 25
        )),
        or_null(format!("'2024-01-{}'", 1 + value_rng.below(28))),
    ];
    format!("({id}, {})", values.join(", "))
}

fn random_numeric_expr(rng: &mut Rng, depth: u32) -> String {
    if depth == 0 || rng.below(3) == 0 {
        let column =
            pick(rng, &["a", "b", "a", "id", "d", "e", "m", "m", "1.5", "length(c)", "NULL"]);
        return if rng.below(3) == 0 { rng.below(45).to_string() } else { column.into() };
    }
    let (left, right) = (random_numeric_expr(rng, depth - 1), random_numeric_expr(rng, depth - 1));
    match rng.below(8) {
        0 => format!("CASE WHEN {} THEN {left} ELSE {right} END", random_condition(rng, depth - 1)),
        1 => format!("coalesce({left}, {right})"),
        _ => format!("({left} {} {right})", pick(rng, &["+", "-", "*", "+", "-", "/", "%"])),
    }
}

fn random_condition(rng: &mut Rng, depth: u32) -> String {
    if depth > 0 && rng.below(2) == 0 {
        let (left, right) = (random_condition(rng, depth - 1), random_condition(rng, depth - 1));
        return match rng.below(5) {
            0 => format!("NOT ({left})"),
            1 | 2 => format!("({left} OR {right})"),
            _ => format!("({left} AND {right})"),
        };
    }
    let operator = pick(rng, &["=", "<>", "<", "<=", ">", ">="]);
    match rng.below(15) {
        0..=3 => {
            format!("{} {operator} {}", random_numeric_expr(rng, 1), random_numeric_expr(rng, 1))
        }
        4 => format!("a BETWEEN {} AND {}", rng.below(20), rng.below(50)),
        5 => format!("a NOT IN (3, {}, {})", rng.below(40), pick(rng, &["5", "NULL"])),
        6 => format!("c {operator} '{}'", pick(rng, &["red", "blue", "x"])),
        7 => format!(
            "{} LIKE '{}'",
            pick(rng, &["c", "g"]),
            pick(rng, &["%re%", "g1%", "_", "50\\%"])
        ),
        8 => format!("{} IS {}NULL", random_numeric_expr(rng, 0), pick(rng, &["", "NOT "])),
        9 => pick(rng, &["f", "f IS NOT TRUE", "c || g > 'm'", "a IS DISTINCT FROM 4"]).into(),
        10 => format!("day {operator} '2024-01-{}'", 1 + rng.below(28)),
        11 => format!("m NOT BETWEEN {}.125 AND a", rng.below(20)),
        12 => format!(
            "EXISTS (SELECT 1 FROM u x WHERE x.{})",
            pick(rng, &["id = t.a", "n = t.a AND x.at = day"])
        ),
        _ => "a IN (SELECT a FROM u WHERE w = 'x')".into(),
    }
}

fn random_aggregate(rng: &mut Rng) -> String {
    let number = random_numeric_expr(rng, 2);
    let call = match rng.below(9) {
        0 | 1 => "count(*)".into(),
        2 => format!("count(DISTINCT {number})"),
        3 => format!("min({})", pick(rng, &["a", "c", "g", "d", "e"])),
        4 => format!("max({number})"),
        5 => format!("avg({number})"),
        6 => "bool_or(f)".into(),
        _ => format!("sum({number})"),
    };
    if rng.below(5) == 0 {
        format!("{call} FILTER (WHERE {})", random_condition(rng, 1))
    } else {
        call
    }
}

fn random_query(rng: &mut Rng) -> String {
    let filter = if rng.below(4) == 0 {
        String::new()
    } else {
        format!(" WHERE {}", random_condition(rng, 2))
    };
    let keys: Vec<String> = (0..rng.below(4))
        .map(|_| match rng.below(4) {
            0 => random_numeric_expr(rng, 1),
            _ => pick(rng, &["a", "c", "f", "g", "d", "a % 3", "b", "e", "m", "day", "upper(c)"])
                .into(),
        })
        .collect();
    let calls = [random_aggregate(rng), random_aggregate(rng)].join(", ");
    let order = pick(
        rng,
        &["a", "b DESC", "c", "e DESC", "d", "a DESC NULLS LAST", "g DESC", "m DESC", "day"],
    );
    match rng.below(13) {
        0 => format!("SELECT * FROM t{filter}"),
        1 => format!(
            "SELECT id, {} FROM t{filter} LIMIT {}",
            random_numeric_expr(rng, 1),
            rng.below(30)
        ),
        2 | 3 => format!(
            "SELECT id, a, b, e FROM t{filter} ORDER BY {order}, id LIMIT {}",
            rng.below(400)
        ),
        4 => format!("SELECT {calls} FROM t{filter}"),
        5 => {
            let join = pick(rng, &["JOIN", "LEFT JOIN", "JOIN"]);
            format!("SELECT w, count(*), sum(t.a), max(b) FROM t {join} u ON t.a = u.a GROUP BY w")
        }
        6..=10 => {
            let on = [
                "a = n",
                "m = k",
                "m = n AND day = at",
                "t.id = k",
                "c = w AND a = k",
                "e = k",
                "d = n AND k < a",
            ];
            let (join, on) =
                (pick(rng, &["JOIN", "LEFT JOIN", "JOIN", "RIGHT JOIN"]), pick(rng, &on));
            let from = format!(
                "t {join} (SELECT id AS k, w, n, at FROM u WHERE id < {}) v ON {on}{}{filter}",
                rng.below(70),
                pick(rng, &["", " JOIN (SELECT id AS l, w || 'x' AS z FROM u) y ON l = k"]),
            );
            match rng.below(4) {
                0 => format!("SELECT id, g, at, n * m FROM {from}"),
                1 => format!("SELECT id, w, n FROM {from} ORDER BY {order}, id, k LIMIT 50"),
                2 => format!(
                    "SELECT max(x), count(y) FROM (SELECT {} AS x, w AS y FROM {from}) s",
                    random_numeric_expr(rng, 2)
                ),
                _ => format!("SELECT w, at, sum(n), {calls} FROM {from} GROUP BY w, at"),
            }
        }
        _ if keys.is_empty() => format!("SELECT {calls} FROM t{filter}"),
        _ => format!("SELECT {0}, {calls} FROM t{filter} GROUP BY {0}", keys.join(", ")),
    }
}

#[test]
fn vectorized_matches_row_execution() {
    // A quick test run has 72 rounds per case, and a full one has 300.
    let (rounds, mut failed_queries) = (shardlab_test_scale::count(72, 300) as u32, 0);
    // `work_limit` caps the rows that a statement may process; the last case can exceed it.
    for (seed, rows, work_limit) in [(1, 5_000, u64::MAX), (2, 700, u64::MAX), (3, 5_000, 4_500)] {
        let mut rng = Rng::derive(seed, 11);
        let settings = Settings { work_limit, ..Settings::default() };
        let mut clusters = [Cluster::new(settings), Cluster::new(settings)];
        clusters[1].disable_vectorization();
        // Runs SQL on both clusters, compares the outcomes, and returns whether it failed.
        let mut run_and_compare = |text: &str| {
            let [vectorized, row_mode] = clusters.each_mut().map(|cluster| cluster.run(text));
            // Compare debug output, which distinguishes 1.0 from 1.00.
            assert_eq!(format!("{vectorized:?}"), format!("{row_mode:?}"), "{text}");
            assert_eq!(clusters[0].rows_processed, clusters[1].rows_processed, "{text}");
            vectorized.is_err()
        };
        run_and_compare(TABLES);
        // IDs are multiples of 3, which leaves gaps for the later inserts.
        let t_rows: Vec<String> = (0..rows).map(|id| random_row(&mut rng, 3 * id)).collect();
        run_and_compare(&format!("INSERT INTO t VALUES {}", t_rows.join(", ")));
        let u_rows = (0..900).map(|id| {
            let date =
                if id % 11 == 0 { "NULL".into() } else { format!("'2024-01-{}'", 1 + id % 28) };
            format!(
                "({id}, {}, '{}', {}.{}, {date})",
                id % 50,
                ["x", "y", "red"][id % 3],
                id % 37,
                id % 2 * 5
            )
        });
        run_and_compare(&format!("INSERT INTO u VALUES {}", u_rows.collect::<Vec<_>>().join(", ")));
        for round in 0..rounds {
            failed_queries += u32::from(run_and_compare(&random_query(&mut rng)));
            let id = rng.below(3 * rows + 50);
            // Interleave writes, and sometimes an open transaction, with the queries.
            match round % 12 {
                3 => run_and_compare(&format!(
                    "UPDATE t SET a = a + 1 WHERE id BETWEEN {id} AND {}",
                    id + 9
                )),
                6 => run_and_compare(&format!("DELETE FROM t WHERE id = {id}")),
                8 if round % 5 == 0 => run_and_compare("BEGIN; UPDATE t SET c = 'x' WHERE a = 7"),
                10 => run_and_compare("COMMIT"),
                9 => run_and_compare(&format!(
                    "INSERT INTO t VALUES {} ON CONFLICT DO NOTHING",
                    random_row(&mut rng, id)
                )),
                _ => false,
            };
        }
    }
    assert!(
        (rounds / 6..2 * rounds).contains(&failed_queries),
        "expected some but not most queries to fail, found {failed_queries} of {}",
        3 * rounds
    );
}

#[test]
fn group_keys_match_across_chunk_encodings() {
    let mut clusters = [Cluster::new(Settings::default()), Cluster::new(Settings::default())];
    clusters[1].disable_vectorization();
    // The executor encodes a column in chunks of up to 4,096 rows. `n` has whole chunks with one
    // decimal place, then with two, then of NULL. `day` starts with chunks of NULL.
    let text = "CREATE TABLE t (id INTEGER PRIMARY KEY, n NUMERIC, day DATE);
        INSERT INTO t SELECT i, (i % 7) * 1.0, NULL FROM generate_series(1, 40000) i;
        INSERT INTO t SELECT i, (i % 9) * 1.00, DATE '2024-01-01' + i % 2 FROM generate_series(40001, 80000) i;
        INSERT INTO t SELECT i, NULL, NULL FROM generate_series(80001, 120000) i;
        INSERT INTO t SELECT i, (i % 9) * 1.0, NULL FROM generate_series(120001, 160000) i";
    clusters.iter_mut().for_each(|cluster| drop(cluster.run(text).expect("setup should succeed")));
    for (keys, expected_groups) in [("n", 10), ("day", 3), ("n, day", 28), ("day, n", 28)] {
        let query = format!("SELECT {keys}, count(*), avg(id) FROM t GROUP BY {keys}");
        let [vectorized, row_mode] =
            clusters.each_mut().map(|cluster| super::query_rows(cluster, &query));
        assert_eq!((vectorized.len(), &vectorized), (expected_groups, &row_mode), "{keys}");
    }
}

#[test]
fn vectorized_top_n_matches_row_execution() {
    let mut clusters = [Cluster::new(Settings::default()), Cluster::new(Settings::default())];
    clusters[1].disable_vectorization();
    // `uniform(i, low, high)` is a pseudo-random integer in that range, determined by `i`.
    let text = "CREATE TABLE t (id INTEGER PRIMARY KEY, low_cardinality INTEGER, high_cardinality BIGINT, extreme BIGINT);
        INSERT INTO t SELECT i, uniform(i, 1, 5), uniform(i, -90000, 90000),
            CASE i % 2 WHEN 0 THEN 9223372036854775807 ELSE -9223372036854775807 - 1 END FROM generate_series(1, 9000) i";
    clusters.iter_mut().for_each(|cluster| drop(cluster.run(text).expect("setup should succeed")));
    for order in [
        "low_cardinality",
        "low_cardinality DESC, high_cardinality",
        "high_cardinality",
        "high_cardinality DESC",
        "extreme",
        "extreme DESC",
        "id DESC",
    ] {
        // The executor switches top-N algorithms above a limit of 32 (`MAX_INSERTION_TOP_K`).
        for (modulus, limit) in [(1, 1), (1, 10), (1, 32), (1, 33), (700, 10)] {
            let query =
                format!("SELECT id FROM t WHERE id % {modulus} = 0 ORDER BY {order} LIMIT {limit}");
            let [vectorized, row_mode] =
                clusters.each_mut().map(|cluster| super::query_rows(cluster, &query));
            assert_eq!((vectorized.len(), &vectorized), (limit, &row_mode), "{query}");
        }
    }
}

/// Runs each statement with and without vectorization, and compares the results and the work.
fn assert_same_results_and_work(setup: &str, statements: &[String]) {
    let settings = Settings { shards: 1, ..Settings::default() };
    let mut clusters = [Cluster::new(settings), Cluster::new(settings)];
    clusters[1].disable_vectorization();
    clusters.iter_mut().for_each(|cluster| drop(cluster.run(setup).expect("setup should succeed")));
    for text in statements {
        let [vectorized, row_mode] = clusters.each_mut().map(|cluster| {
            super::try_query_rows(cluster, text).unwrap_or_else(|error| panic!("{text}: {error}"))
        });
        assert_eq!(vectorized, row_mode, "{text}");
        assert_eq!(clusters[0].rows_processed, clusters[1].rows_processed, "{text}");
    }
}

/// Both tables span two chunks. The index orders the items of a parent differently from the table,
/// and `loose_id` has no index.
const PARENTS_AND_ITEMS: &str = "
    CREATE TABLE parents (id INTEGER PRIMARY KEY, other INTEGER, exact NUMERIC(8, 1), name TEXT);
    CREATE TABLE items (id INTEGER PRIMARY KEY, parent_id INTEGER, line INTEGER, loose_id INTEGER,
        price NUMERIC(8, 2), name TEXT, tag TEXT);
    CREATE INDEX ON items (parent_id, line);
    CREATE TABLE kinds (id INTEGER PRIMARY KEY, weight INTEGER);
    INSERT INTO kinds SELECT i, i % 4 FROM generate_series(1, 20) i;
    INSERT INTO parents SELECT i, nullif(i % 1700, 3), i * 0.5, 'n' || i % 2500
        FROM generate_series(1, 4500) i;
    INSERT INTO items SELECT i, nullif(i * 7 % 1900, 5), nullif(i * 13 % 11, 0),
        nullif(i * 3 % 2100, 6), i % 97 * 0.25, nullif('n' || i % 3000, 'n9'),
        CASE WHEN i < 5000 THEN 't' || i % 8 ELSE 't' || i END
        FROM generate_series(1, 6000) i";

#[test]
fn prefetched_subqueries_match_row_execution() {
    let mut statements = Vec::new();
    for key in [
        "parent_id = p.other",
        "parent_id = p.exact",
        "parent_id = p.id AND line = p.other",
        "loose_id = p.other AND price > 3",
        "loose_id = p.id AND i.name = p.name",
    ] {
        let items = format!("FROM items i WHERE {key}");
        for condition in [
            format!("EXISTS (SELECT * {items} AND price > 12) AND p.id % 2 = 0"),
            format!(
                "(p.id % 3 = 0 OR NOT EXISTS (SELECT 1 {items}))
                    AND EXISTS (SELECT 1 {items})"
            ),
            format!("p.id % 20 + weight < (SELECT avg(price) {items})"),
            format!("p.id % 2 = (SELECT i.id % 2 {items} LIMIT 1)"),
            format!("weight NOT IN (SELECT line {items})"),
            format!(
                "EXISTS (SELECT 1 {items}
                    AND EXISTS (SELECT 1 FROM parents WHERE other = i.id))"
            ),
        ] {
            let join =
                if condition.contains("weight") { "JOIN kinds k ON k.id = p.id % 30" } else { "" };
            statements
                .push(format!("SELECT * FROM parents p {join} WHERE p.id % 5 < 3 AND {condition}"));
        }
    }
    statements.extend(
        [
            "DELETE FROM parents p
                WHERE NOT EXISTS (SELECT 1 FROM items WHERE parent_id = p.other)",
            "BEGIN; DELETE FROM items WHERE line = 4",
            "SELECT count(*) FROM parents p
                WHERE 3 = (SELECT count(*) FROM items WHERE parent_id = p.id)",
        ]
        .map(String::from),
    );
    assert_same_results_and_work(PARENTS_AND_ITEMS, &statements);
}

#[test]
fn prefetching_needs_no_memory_for_unwanted_rows() {
    let mut cluster = Cluster::new(Settings { shards: 1, ..Settings::default() });
    cluster.run(PARENTS_AND_ITEMS).expect("setup should succeed");
    // A hash table of all 6,000 items would not fit.
    cluster.set_memory_limit(100_000);
    let query = "SELECT count(*) FROM parents p
        WHERE p.id % 500 < 3 AND EXISTS (SELECT * FROM items WHERE loose_id = p.id)";
    // Of these parents, 501, 1002, 1500 and 2001 are multiples of 3 below 2,100.
    assert_eq!(super::query_rows(&mut cluster, query), ["4"]);
}

#[test]
fn reused_joins_match_row_execution() {
    // The join of `kinds` and `items` is the same for every outer row only in the first case.
    let queries = ["k.id = 3", "k.id = o.id"].map(|condition| {
        format!(
            "SELECT o.id, (SELECT min(price) FROM items i, kinds k, parents p
                WHERE k.id = i.line AND p.id = i.loose_id AND {condition} AND p.other > o.id * 80)
            FROM kinds o"
        )
    });
    assert_same_results_and_work(PARENTS_AND_ITEMS, &queries);
}

#[test]
fn specialized_filters_match_row_execution() {
    let conditions = [
        "price >= 1.5 AND price < 3 AND price <> 2",
        "price > 2.125 AND price <= 7",
        "3 < line AND line BETWEEN 2 AND 6 AND line < 5.5",
        "line > 7 AND line < 3",
        "line > 9223372036854775807",
        "line <= 9223372036854775807 AND line >= -9223372036854775807",
        "line IN (SELECT weight FROM kinds)",
        "line NOT IN (SELECT weight FROM kinds)",
        "line NOT IN (SELECT nullif(weight, 2) FROM kinds)",
        "line NOT IN (SELECT weight FROM kinds WHERE weight > 9)",
        "price IN (SELECT exact FROM parents WHERE id % 7 = 0)",
        "price > (SELECT max(weight) FROM kinds)",
        "price < (SELECT avg(price) FROM items) AND price >= 2.001",
        "price = 2.250",
        "price = 2.251",
        "line >= 2.5 AND line <= 7.5",
        "line NOT IN (1, 4.0, 4.5)",
        "line NOT IN (1, NULL)",
        "name NOT IN (SELECT name FROM parents)",
        "substr(name, 2, line) IN ('1', '25', '')",
        "substr(name, 2, 2) NOT IN ('10', '25')",
        "name LIKE 'n%1%0'",
        "name NOT LIKE '%2%3%'",
    ];
    let queries = conditions.map(|condition| format!("SELECT id FROM items WHERE {condition}"));
    assert_same_results_and_work(PARENTS_AND_ITEMS, &queries);
}

#[test]
fn keys_with_many_prefixes_match_row_execution() {
    let queries = [
        "SELECT parent_id, line, count(*), sum(price) FROM items GROUP BY parent_id, line",
        "SELECT loose_id, parent_id % 2, count(DISTINCT line) FROM items GROUP BY 1, 2",
        "SELECT parent_id, name, count(*) FROM items GROUP BY 1, 2",
        // The second key has a small dictionary in the first chunk of `items`, but not in the next.
        "SELECT loose_id, tag, count(*) FROM items GROUP BY 1, 2",
        "SELECT a.id, b.id FROM items a JOIN items b
            ON a.parent_id = b.parent_id AND a.tag = b.tag",
        "SELECT a.id, b.id FROM items a LEFT JOIN items b
            ON a.parent_id = b.loose_id AND a.line = b.line",
    ];
    assert_same_results_and_work(PARENTS_AND_ITEMS, &queries.map(String::from));
}

#[test]
fn rows_with_other_versions_are_merged_into_the_chunks() {
    let mut clusters = [0; 2].map(|_| Cluster::new(Settings { shards: 1, ..Settings::default() }));
    clusters[1].disable_vectorization();
    let outcomes = clusters.each_mut().map(|cluster| {
        let setup = "CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER);
            INSERT INTO t SELECT i, i % 1000 FROM generate_series(1, 20000) i;
            BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1 FROM t WHERE id = 1";
        cluster.run(setup).unwrap();
        // Another session changes rows after the snapshot, at both ends of a chunk and within one.
        for change in
            ["DELETE FROM t WHERE id IN (1, 4096, 20000)", "UPDATE t SET n = -5 WHERE id = 9000"]
        {
            cluster.start(1, parse(change, Dialect::Postgres).unwrap().remove(0));
        }
        cluster.run("UPDATE t SET n = 1 WHERE id = 9002; DELETE FROM t WHERE id = 9001").unwrap();
        cluster.run("INSERT INTO t VALUES (0, 1)").unwrap();
        ["SELECT count(*), sum(n) FROM t", "SELECT id FROM t WHERE n < 2"]
            .map(|query| cluster.run(query).unwrap().remove(0).rows)
    });
    assert_eq!(outcomes[0], outcomes[1]);
    assert_eq!(outcomes[0][0][0][..], [20_000, 9_990_000 - 1].map(Value::Integer));
}
