//! Compares SQL on one and eight shards with SQLite and DuckDB.
//!
//! All engines hold the same 1,000,000 orders and 100,000 users in memory and use one thread.
//! Each round runs every engine once, and the result is the median per-round ratio of CPU times.
//! Point lookups are measured both prepared and unprepared, and read every column.
//!
//! `OrdersBenchmark::new(n)` loads a cluster of `n` shards. DuckDB is skipped if it is unavailable.

use rusqlite::Connection;
use rustix::time::{ClockId, clock_gettime};
use shardlab::sql::benchmark::{OrdersBenchmark, QUERIES};
use shardlab::sql::{Cluster, Dialect, Value, csv};

use crate::duckdb::DuckDb;
use crate::measure::report_target;

const USERS: i64 = 100_000;
const LOOKUPS: i64 = 10_000;
const ROUNDS: usize = 9;
const ORDER_COLUMNS: usize = 6;

const TABLES: &str = "
    create table users (id integer primary key, country text, email text);
    create table orders (id integer primary key, user_id integer, product_id integer, amount integer, status text,
        created_at integer);";

/// The result of some work, and the CPU time that it took.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Timed<T> {
    pub(crate) elapsed_ms: f64,
    pub(crate) result: T,
}

/// Returns thread CPU milliseconds and the result of `work`.
pub(crate) fn time_ms<T>(work: impl FnOnce() -> T) -> Timed<T> {
    let now = || {
        let spent = clock_gettime(ClockId::ThreadCPUTime);
        spent.tv_sec as f64 * 1e3 + spent.tv_nsec as f64 / 1e6
    };
    let before = now();
    let result = work();
    Timed { elapsed_ms: now() - before, result }
}

/// The median of all rounds but the first, which warms up.
pub(crate) fn median_after_warmup(times: &[f64]) -> f64 {
    let mut times = times[1..].to_vec();
    times.sort_by(f64::total_cmp);
    times[times.len() / 2]
}

/// Median of the per-round ratios.
fn median_ratio(numerator: &[f64], denominator: &[f64]) -> f64 {
    median_after_warmup(
        &numerator
            .iter()
            .zip(denominator)
            .map(|(numerator, denominator)| numerator / denominator)
            .collect::<Vec<_>>(),
    )
}

/// Returns the result rows, formatted for comparison.
fn query_sqlite(sqlite: &Connection, query: &str) -> Vec<String> {
    let mut statement = sqlite.prepare_cached(query).expect("failed to prepare the query");
    let width = statement.column_count();
    let mut rows = statement.query([]).expect("query failed");
    let mut all = Vec::new();
    while let Some(row) = rows.next().expect("row access failed") {
        let cells =
            (0..width).map(|index| match row.get_ref(index).expect("column index out of range") {
                rusqlite::types::ValueRef::Integer(number) => number.to_string(),
                rusqlite::types::ValueRef::Real(number) => format!("{number:.3}"),
                other => other.as_str().unwrap_or_default().to_owned(),
            });
        all.push(cells.collect::<Vec<_>>().join(" "));
    }
    all
}

fn query_shardlab(cluster: &mut Cluster, query: &str) -> Vec<String> {
    let reply = cluster.run(query).expect("query failed").remove(0);
    let value = |value: &Value| match value {
        Value::Numeric(number) => format!("{:.3}", number.to_f64()),
        value => value.to_text(Dialect::Postgres),
    };
    reply.rows.iter().map(|row| row.iter().map(value).collect::<Vec<_>>().join(" ")).collect()
}

/// Copies the cluster's tables into SQLite and DuckDB.
fn copy_tables(from: &mut Cluster, sqlite: &Connection, duck: &mut Option<DuckDb>) {
    sqlite.execute_batch(&format!("{TABLES} begin")).expect("failed to create tables");
    duck.iter_mut().for_each(|duck| _ = duck.query(TABLES));
    for table in ["users", "orders"] {
        let rows =
            from.run(&format!("select * from {table}")).expect("query failed").remove(0).rows;
        let placeholders = vec!["?"; rows[0].len()].join(", ");
        let mut insert = sqlite
            .prepare(&format!("insert into {table} values ({placeholders})"))
            .expect("failed to prepare the statement");
        for row in &rows {
            let values = row.iter().map(|value| match value {
                Value::Integer(number) => rusqlite::types::Value::Integer(*number),
                value => value.to_text(Dialect::Postgres).into(),
            });
            insert.execute(rusqlite::params_from_iter(values)).expect("insert failed");
        }
        if let Some(duck) = duck {
            duck.load(
                table,
                &rows
                    .iter()
                    .map(|row| csv::format_record(row, Dialect::Postgres))
                    .collect::<String>(),
            );
        }
    }
    sqlite
        .execute_batch("commit; create index orders_user on orders (user_id)")
        .expect("failed to create the index");
}

/// The geometric mean of each query's best time on one shard, for comparison with the wasm build.
pub(crate) fn mean_query_ms() -> f64 {
    const REPETITIONS: usize = 15;
    let (mut orders, mut best_ms) = (OrdersBenchmark::new(1), [f64::MAX; 4]);
    for _ in 0..REPETITIONS {
        for (query_index, best) in best_ms.iter_mut().enumerate() {
            let Timed { elapsed_ms, .. } = time_ms(|| assert!(orders.run_query(query_index)));
            *best = best.min(elapsed_ms);
        }
    }
    best_ms.iter().product::<f64>().powf(1.0 / best_ms.len() as f64)
}

/// Runs the comparison and returns whether every time ratio is within its limit.
pub(crate) fn sql() -> bool {
    let (OrdersBenchmark(mut single), OrdersBenchmark(mut sharded)) =
        (OrdersBenchmark::new(1), OrdersBenchmark::new(8));
    let (sqlite, mut duck) =
        (Connection::open_in_memory().expect("failed to open SQLite"), DuckDb::new());
    copy_tables(&mut single, &sqlite, &mut duck);
    println!("SQL vs SQLite {}, single-thread CPU time", rusqlite::version());
    let mut passed = true;
    let mut compare = |label: &str, ours: &[f64], baseline: &[f64], max_ratio: f64| {
        let (ratio, target) = (
            median_ratio(ours, baseline),
            format!("{max_ratio:.2}x at most; {:.1} ms", median_after_warmup(baseline)),
        );
        passed &= report_target(
            &format!("  {label}"),
            &format!("{ratio:.2}x"),
            &target,
            ratio <= max_ratio,
        );
    };
    for (label, query) in QUERIES {
        let [mut sqlite_ms, mut single_ms, mut sharded_ms, mut duckdb_ms] =
            [const { Vec::new() }; 4];
        for _ in 0..=ROUNDS {
            let Timed { elapsed_ms: time, result: mut expected } =
                time_ms(|| query_sqlite(&sqlite, query));
            sqlite_ms.push(time);
            expected.sort_unstable();
            for (cluster, times) in [(&mut single, &mut single_ms), (&mut sharded, &mut sharded_ms)]
            {
                let Timed { elapsed_ms: time, result: mut rows } =
                    time_ms(|| query_shardlab(cluster, query));
                times.push(time);
                rows.sort_unstable();
                assert!(rows == expected, "{query}: the answers differ");
            }
            duckdb_ms.extend(duck.as_mut().map(|duck| duck.query(query).elapsed_ms));
        }
        println!("{label}: {:.1} ms", median_after_warmup(&single_ms));
        compare("one shard vs SQLite", &single_ms, &sqlite_ms, 0.10);
        if duck.is_some() {
            compare("one shard vs DuckDB", &single_ms, &duckdb_ms, 1.0);
        }
        compare("eight shards vs one", &sharded_ms, &single_ms, 1.2);
    }
    for (label, column, max_ratio) in [("by key", "id", 1.5), ("by an index", "user_id", 1.0)] {
        // A prime stride scatters the lookups over the key range.
        let keys = || (0..LOOKUPS).map(|index| 1 + index * 7_919 % USERS);
        let text = format!("select * from orders where {column} = $1");
        let literal_queries: Vec<String> =
            keys().map(|key| text.replace("$1", &key.to_string())).collect();
        let (mut sqlite_prepared, prepared) = (
            sqlite.prepare(&text).expect("failed to prepare the query"),
            single.prepare(&text).expect("failed to prepare the query"),
        );
        // Reads every column, as our engine does, and counts the rows in which all reads succeed.
        let count_complete_rows = |mut rows: rusqlite::Rows<'_>| {
            let mut count = 0;
            while let Some(row) = rows.next().expect("row access failed") {
                let columns_read =
                    (0..ORDER_COLUMNS).filter(|index| row.get_ref(*index).is_ok()).count();
                count += usize::from(columns_read == ORDER_COLUMNS);
            }
            count
        };
        let mut times = [const { Vec::new() }; 4];
        for _ in 0..=ROUNDS {
            // Milliseconds and row count of: SQLite prepared, ours prepared, SQLite unprepared and
            // ours unprepared.
            let variants: [Timed<usize>; 4] = [
                time_ms(|| {
                    keys()
                        .map(|key| {
                            count_complete_rows(sqlite_prepared.query([key]).expect("query failed"))
                        })
                        .sum()
                }),
                time_ms(|| {
                    keys()
                        .map(|key| single.execute(&prepared, key).expect("query failed").len())
                        .sum()
                }),
                time_ms(|| {
                    literal_queries
                        .iter()
                        .map(|query| {
                            count_complete_rows(
                                sqlite
                                    .prepare(query)
                                    .expect("failed to prepare the query")
                                    .query([])
                                    .expect("query failed"),
                            )
                        })
                        .sum()
                }),
                time_ms(|| {
                    literal_queries
                        .iter()
                        .map(|query| single.run(query).expect("query failed")[0].rows.len())
                        .sum()
                }),
            ];
            let expected_rows = variants[0].result;
            assert!(
                variants.iter().all(|variant| variant.result == expected_rows),
                "{label}: {variants:?}"
            );
            times
                .iter_mut()
                .zip(variants)
                .for_each(|(series, variant)| series.push(variant.elapsed_ms));
        }
        let [sqlite_prepared_ms, prepared_ms, sqlite_unprepared_ms, unprepared_ms] = times;
        let unprepared_ratio = median_ratio(&unprepared_ms, &sqlite_unprepared_ms);
        println!(
            "{LOOKUPS} lookups {label}: {:.1} ms; unprepared {unprepared_ratio:.2}x of SQLite's",
            median_after_warmup(&prepared_ms)
        );
        compare("prepared, vs SQLite", &prepared_ms, &sqlite_prepared_ms, max_ratio);
    }
    passed
}
