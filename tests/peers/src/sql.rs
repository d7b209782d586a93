//! Compares SQL on one and eight shards with SQLite and DuckDB.
//!
//! All engines hold the same 1,000,000 orders and 100,000 users in memory and use one thread.
//! Each round runs every engine once, and the median round counts. Point lookups are measured both
//! prepared and unprepared, and read every column.

use rusqlite::Connection;
use shardlab::sql::benchmark::{OrdersBenchmark, QUERIES};
use shardlab::sql::value::Row;
use shardlab::sql::{Cluster, Dialect, Value, csv};
use shardlab_bench_report::{Measurement, Peer, geometric_mean};

use crate::duckdb::DuckDb;
use crate::measure::{Timed, median_after_warmup, time_ms};

const USERS: i64 = 100_000;
const LOOKUPS: i64 = 10_000;
const ROUNDS: usize = 9;
const ORDER_COLUMNS: usize = 6;
const AMOUNT_COLUMN: usize = 3;

const TABLES: &str = "
    create table users (id integer primary key, country text, email text);
    create table orders (id integer primary key, user_id integer, product_id integer, amount integer, status text,
        created_at integer);";

pub(crate) fn sqlite_peer() -> Peer {
    Peer::project("SQLite", rusqlite::version())
}

/// Returns the result rows, formatted for comparison.
pub(crate) fn query_sqlite(sqlite: &Connection, query: &str) -> Vec<String> {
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

pub(crate) fn query_shardlab(cluster: &mut Cluster, query: &str) -> Vec<String> {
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
    geometric_mean(best_ms)
}

/// The databases, which all hold the same rows.
struct Engines {
    one_shard: Cluster,
    eight_shards: Cluster,
    sqlite: Connection,
    duckdb: Option<DuckDb>,
}

pub(crate) fn run() {
    let mut engines = Engines {
        one_shard: OrdersBenchmark::new(1).0,
        eight_shards: OrdersBenchmark::new(8).0,
        sqlite: Connection::open_in_memory().expect("failed to open SQLite"),
        duckdb: DuckDb::start_or_skip(),
    };
    copy_tables(&mut engines.one_shard, &engines.sqlite, &mut engines.duckdb);
    engines.compare_lookups("by key", "id", /* max_ratio */ 0.5);
    engines.compare_lookups("by index", "user_id", /* max_ratio */ 1.0);
    for (label, query) in QUERIES {
        engines.compare_query(label, query);
    }
}

impl Engines {
    fn compare_query(&mut self, label: &str, query: &str) {
        let [mut sqlite_ms, mut single_ms, mut sharded_ms, mut duckdb_ms] =
            [const { Vec::new() }; 4];
        for _ in 0..=ROUNDS {
            let mut expected = time_ms(|| query_sqlite(&self.sqlite, query));
            sqlite_ms.push(expected.elapsed_ms);
            expected.result.sort_unstable();
            for (cluster, times) in
                [(&mut self.one_shard, &mut single_ms), (&mut self.eight_shards, &mut sharded_ms)]
            {
                let mut ours = time_ms(|| query_shardlab(cluster, query));
                times.push(ours.elapsed_ms);
                ours.result.sort_unstable();
                assert!(ours.result == expected.result, "{query}: the answers differ");
            }
            duckdb_ms.extend(self.duckdb.as_mut().map(|duckdb| duckdb.query(query).elapsed_ms));
        }

        let report = |name: &str, our_ms: &[f64], peer: &Peer, peer_ms: &[f64], max_ratio| {
            Measurement::new(name, median_after_warmup(our_ms), "ms")
                .against(peer, median_after_warmup(peer_ms))
                .ratio_at_most(max_ratio)
                .report();
        };
        let name = format!("Query: {label}");
        report(&name, &single_ms, &sqlite_peer(), &sqlite_ms, 0.1);
        if let Some(duckdb) = &self.duckdb {
            report(&name, &single_ms, &duckdb.peer, &duckdb_ms, 1.0);
        }
        let name = format!("{name}, on eight shards");
        report(&name, &sharded_ms, &Peer::baseline("One shard"), &single_ms, 1.2);
    }

    fn compare_lookups(&mut self, label: &str, column: &str, max_ratio: f64) {
        let (cluster, sqlite) = (&mut self.one_shard, &self.sqlite);
        // A prime stride scatters the lookups over the key range.
        let keys: Vec<i64> = (0..LOOKUPS).map(|index| 1 + index * 7_919 % USERS).collect();
        let text = format!("select * from orders where {column} = $1");

        let our_query = cluster
            .describe(/* session */ 0, &text, /* declared */ &[])
            .expect("failed to prepare the query");
        let mut sqlite_query = sqlite.prepare(&text).expect("failed to prepare the query");
        let prepared = time_lookups(
            &format!("Prepared lookup {label}"),
            &keys,
            |key| {
                let statement = our_query.bind(&[Value::Integer(*key)]).expect("failed to bind");
                total_amount(&cluster.run_statement(statement).expect("query failed").rows)
            },
            |key| total_sqlite_amount(sqlite_query.query([key]).expect("query failed")),
        );
        prepared.ratio_at_most(max_ratio).report();

        let queries: Vec<String> =
            keys.iter().map(|key| text.replace("$1", &key.to_string())).collect();
        let unprepared = time_lookups(
            &format!("Unprepared lookup {label}"),
            &queries,
            |query| total_amount(&cluster.run(query).expect("query failed")[0].rows),
            |query| {
                let mut query = sqlite.prepare(query).expect("failed to prepare the query");
                total_sqlite_amount(query.query([]).expect("query failed"))
            },
        );
        unprepared.report();
    }
}

/// Times the lookups on both engines. Each function runs one lookup and returns the total amount of
/// the orders that it found, on which the engines must agree.
fn time_lookups<T>(
    name: &str,
    lookups: &[T],
    mut on_shardlab: impl FnMut(&T) -> i64,
    mut on_sqlite: impl FnMut(&T) -> i64,
) -> Measurement {
    let (mut our_ms, mut sqlite_ms) = (Vec::new(), Vec::new());
    for _ in 0..=ROUNDS {
        let expected = time_ms(|| lookups.iter().map(&mut on_sqlite).sum::<i64>());
        let ours = time_ms(|| lookups.iter().map(&mut on_shardlab).sum::<i64>());
        assert_eq!(ours.result, expected.result, "{name}: the answers differ");
        our_ms.push(ours.elapsed_ms);
        sqlite_ms.push(expected.elapsed_ms);
    }
    let micros_each = |times_ms| median_after_warmup(times_ms) * 1e3 / lookups.len() as f64;
    Measurement::new(name, micros_each(&our_ms), "µs")
        .against(&sqlite_peer(), micros_each(&sqlite_ms))
}

fn total_amount(orders: &[Row]) -> i64 {
    let amount = |order: &Row| match order[AMOUNT_COLUMN] {
        Value::Integer(amount) => amount,
        _ => panic!("an amount is not an integer"),
    };
    orders.iter().map(amount).sum()
}

/// Reads every column, because our engine also returns whole rows.
fn total_sqlite_amount(mut orders: rusqlite::Rows<'_>) -> i64 {
    let mut total = 0;
    while let Some(order) = orders.next().expect("row access failed") {
        for column in 0..ORDER_COLUMNS {
            let value = order.get_ref(column).expect("column index out of range");
            if column == AMOUNT_COLUMN {
                total += value.as_i64().expect("an amount is not an integer");
            }
        }
    }
    total
}
