//! Compares single-row INSERT and UPDATE on one shard with SQLite in memory.
//!
//! Both engines prepare the same statements once, and commit each execution by itself. Every round
//! starts from empty tables, inserts the rows in key order and then updates each in scattered
//! order. At its end, the two tables must be equal.

use rusqlite::Connection;
use shardlab::sql::{Cluster, Settings, Value};
use shardlab_bench_report::Measurement;

use crate::measure::{median_after_warmup, time_ms};
use crate::sql::{query_shardlab, query_sqlite, sqlite_peer};

const ROWS: i64 = 100_000;
const ROUNDS: usize = 5;

const SCHEMA: &str = "
    create table orders (id integer primary key, user_id integer, amount integer, status text);
    create index orders_user on orders (user_id)";

/// A statement that writes one row.
struct Write {
    name: &'static str,
    sql: &'static str,
    /// The parameters of the execution with the given number.
    arguments: fn(i64) -> Vec<i64>,
}

const WRITES: [Write; 2] = [
    Write {
        name: "Single-row INSERT",
        sql: "insert into orders values ($1, $2, $3, 'new')",
        arguments: |number| vec![number, scatter(number), number % 1_000],
    },
    Write {
        name: "Single-row UPDATE by key",
        sql: "update orders set amount = amount + $1 where id = $2",
        arguments: |number| vec![1 + number % 10, scatter(number)],
    },
];

/// Permutes the numbers below `ROWS`, because the stride is a prime that does not divide it.
fn scatter(number: i64) -> i64 {
    number * 7_919 % ROWS
}

pub(crate) fn run() {
    let mut our_micros = WRITES.map(|_| Vec::new());
    let mut sqlite_micros = WRITES.map(|_| Vec::new());
    for _ in 0..=ROUNDS {
        let mut cluster = Cluster::new(Settings { shards: 1, ..Settings::default() });
        cluster.run(SCHEMA).expect("failed to create the table");
        let sqlite = Connection::open_in_memory().expect("failed to open SQLite");
        sqlite.execute_batch(SCHEMA).expect("failed to create the table");

        for (index, write) in WRITES.iter().enumerate() {
            our_micros[index].push(time_shardlab(&mut cluster, write));
            sqlite_micros[index].push(time_sqlite(&sqlite, write));
        }

        let contents = "select * from orders order by id";
        let rows = query_shardlab(&mut cluster, contents);
        assert_eq!(rows.len(), ROWS as usize);
        assert!(rows == query_sqlite(&sqlite, contents), "the tables differ");
    }
    for (index, write) in WRITES.iter().enumerate() {
        Measurement::new(write.name, median_after_warmup(&our_micros[index]), "µs")
            .against(&sqlite_peer(), median_after_warmup(&sqlite_micros[index]))
            .ratio_at_most(3.0)
            .report();
    }
}

fn time_shardlab(cluster: &mut Cluster, write: &Write) -> f64 {
    let prepared = cluster
        .describe(/* session */ 0, write.sql, /* declared */ &[])
        .expect("failed to prepare the statement");
    micros_per_execution(write, Value::Integer, |arguments| {
        let statement = prepared.bind(arguments).expect("failed to bind the arguments");
        cluster.run_statement(statement).expect("the write failed");
    })
}

fn time_sqlite(sqlite: &Connection, write: &Write) -> f64 {
    let mut prepared = sqlite.prepare(write.sql).expect("failed to prepare the statement");
    micros_per_execution(write, rusqlite::types::Value::Integer, |arguments| {
        prepared.execute(rusqlite::params_from_iter(arguments)).expect("the write failed");
    })
}

/// Calls `execute` once for each row. The arguments are built before the clock starts.
fn micros_per_execution<V>(
    write: &Write,
    to_value: fn(i64) -> V,
    mut execute: impl FnMut(&[V]),
) -> f64 {
    let arguments_of = |number| (write.arguments)(number).into_iter().map(to_value).collect();
    let executions: Vec<Vec<V>> = (0..ROWS).map(arguments_of).collect();
    let timed = time_ms(|| executions.iter().for_each(|arguments| execute(arguments)));
    timed.elapsed_ms * 1e3 / ROWS as f64
}
