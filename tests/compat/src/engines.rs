//! Runs a statement on either of the two databases under comparison, ours or PostgreSQL.
//!
//! Both kinds of reply are converted to an `Answer`, in which every value is text, so that `grade`
//! can compare them.

use crate::Result;
use postgres::{Client, NoTls, SimpleQueryMessage};
use shardlab_base::{Duration, Time};
use shardlab_sql::{Cluster, Dialect, Settings, Value};
use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU32, Ordering};

/// Stands in for the SQLSTATE of a statement that panicked.
pub(crate) const PANIC: &str = "panic";
const SHARDS: usize = 4;
const WORK_LIMIT: u64 = 5_000_000;

/// A row's values as text; `None` is NULL.
pub(crate) type Row = Vec<Option<String>>;

/// The result of a statement that succeeded.
#[derive(Clone, Debug, Default)]
pub(crate) struct Rows {
    pub rows: Vec<Row>,
    /// The count in the command tag.
    pub affected: u64,
    pub float_columns: BTreeSet<usize>,
}

/// The error of a statement that failed. `code` is its SQLSTATE.
#[derive(Clone, Debug)]
pub(crate) struct Failure {
    pub code: String,
    pub message: String,
}

/// A database's reply to one statement.
pub(crate) type Answer = std::result::Result<Rows, Failure>;

pub(crate) fn new_cluster() -> Cluster {
    Cluster::new(Settings { shards: SHARDS, work_limit: WORK_LIMIT, ..Settings::default() })
}

pub(crate) fn run(cluster: &mut Cluster, sql: &str) -> Answer {
    let reply = catch_unwind(AssertUnwindSafe(|| cluster.run(sql)))
        .map_err(|_| Failure { code: PANIC.into(), message: String::new() })?
        .map_err(|error| Failure {
            code: error.state.code().into(),
            message: error.message.clone(),
        })?
        .pop()
        .unwrap_or_default();
    let text = |value: &Value| (!value.is_null()).then(|| value.to_text(Dialect::Postgres));
    Ok(Rows {
        rows: reply.rows.iter().map(|row| row.iter().map(text).collect()).collect(),
        affected: reply
            .command_tag
            .rsplit(' ')
            .next()
            .and_then(|count| count.parse().ok())
            .unwrap_or(0),
        float_columns: reply
            .rows
            .iter()
            .flat_map(|row| (0..row.len()).filter(|column| matches!(row[*column], Value::Real(_))))
            .collect(),
    })
}

/// A scratch database on a PostgreSQL server, removed on drop.
pub(crate) struct Database {
    server: String,
    name: String,
    pub client: Client,
}

impl Database {
    /// `server` is a connection string in keyword/value form.
    pub(crate) fn create(server: &str) -> Result<Self> {
        static NEXT_ID: AtomicU32 = AtomicU32::new(0);
        let id = NEXT_ID.fetch_add(1, Ordering::Relaxed);
        let name = format!("compat_{}_{id}", std::process::id());
        Client::connect(server, NoTls)?.batch_execute(&format!(
            "create database {name} template template0 encoding 'UTF8' \
             lc_collate 'C' lc_ctype 'C.UTF-8'"
        ))?;
        let options = "-c timezone=UTC -c statement_timeout=20s";
        let client =
            Client::connect(&format!("{server} dbname={name} options='{options}'"), NoTls)?;
        Ok(Self { server: server.into(), name, client })
    }

    pub(crate) fn run(&mut self, sql: &str) -> Answer {
        let messages = self.client.simple_query(sql).map_err(|error| Failure {
            code: error.code().map_or("", |state| state.code()).into(),
            message: error
                .as_db_error()
                .map_or_else(|| error.to_string(), |db_error| db_error.message().into()),
        })?;
        let mut result = Rows::default();
        for message in messages {
            match message {
                SimpleQueryMessage::Row(row) => {
                    result
                        .rows
                        .push((0..row.len()).map(|index| row.get(index).map(Into::into)).collect());
                }
                SimpleQueryMessage::CommandComplete(count) => result.affected = count,
                _ => {}
            }
        }
        Ok(result)
    }

    /// Runs a statement without letting its failure abort the open transaction.
    pub(crate) fn attempt(&mut self, sql: &str) -> Result<Answer> {
        self.client.batch_execute("savepoint attempt")?;
        let answer = self.run(sql);
        if answer.is_err() {
            self.client.batch_execute("rollback to attempt")?;
        }
        Ok(answer)
    }

    /// Gives `cluster` the `now()` of this connection.
    pub(crate) fn share_clock(&mut self, cluster: &mut Cluster) -> Result<()> {
        let query = "select (extract(epoch from now() - '2026-01-01') * 1e6)::bigint";
        let micros: i64 = self.client.query_one(query, &[])?.get(0);
        cluster.set_wall_clock(Time::ZERO + Duration::micros(micros.try_into()?));
        Ok(())
    }
}

impl Drop for Database {
    fn drop(&mut self) {
        if let Ok(mut client) = Client::connect(&self.server, NoTls) {
            let _ = client.batch_execute(&format!("drop database {} with (force)", self.name));
        }
    }
}
