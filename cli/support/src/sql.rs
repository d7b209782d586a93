//! Options and helpers for the subcommands that run SQL on an in-process [`Cluster`].

use shardlab::sql::error::Span;
use shardlab::sql::parse::ast::Ident;
use shardlab::sql::parse::statement::{CopyData, Insert, Statement};
use shardlab::sql::{Cluster, DefaultSharding, Dialect, Reply, Settings, SqlError, SqlResult};

const MAX_SHARDS: usize = 4_096;

/// The requested number of shards is out of range.
#[derive(Debug, thiserror::Error)]
#[error("expected 1 to {MAX_SHARDS} shards, found {0}")]
pub struct ShardCountError(usize);

/// An engine error, together with the SQL text that its position refers to.
#[derive(Debug, thiserror::Error)]
#[error("{}", error.render(sql))]
pub struct StatementError {
    error: SqlError,
    sql: String,
}

/// Runs SQL text, and returns one reply per statement.
pub fn execute(cluster: &mut Cluster, sql: &str) -> Result<Vec<Reply>, StatementError> {
    cluster.run(sql).map_err(|error| StatementError { error, sql: sql.into() })
}

/// Sharding of tables without a SHARD BY clause.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Placement {
    /// By hash of the primary key's first column or, without a primary key, of the first column.
    Key,
    /// By hash of the last column.
    Last,
    /// By consistent hashing of the same column as `key`.
    Ring,
    /// By ranges of the same column as `key`.
    Range,
    /// By lists of values of the same column as `key`.
    List,
    /// Replicated to every shard.
    Reference,
}

impl Placement {
    fn default_sharding(self) -> DefaultSharding {
        match self {
            Self::Key => DefaultSharding::HashPrimaryKey,
            Self::Last => DefaultSharding::HashLastColumn,
            Self::Ring => DefaultSharding::Ring,
            Self::Range => DefaultSharding::Range,
            Self::List => DefaultSharding::List,
            Self::Reference => DefaultSharding::Reference,
        }
    }
}

/// SQL dialect.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum DialectArg {
    /// Dynamic typing; NULLs sort first.
    Sqlite,
    /// Static typing; NULLs sort last.
    Postgresql,
}

impl DialectArg {
    /// The engine's name for the dialect.
    pub fn dialect(self) -> Dialect {
        match self {
            Self::Sqlite => Dialect::Sqlite,
            Self::Postgresql => Dialect::Postgres,
        }
    }

    /// The dialect's name on the command line and in sqllogictest's conditions.
    pub fn label(self) -> &'static str {
        match self {
            Self::Sqlite => "sqlite",
            Self::Postgresql => "postgresql",
        }
    }
}

/// Turns command-line options into the settings of a cluster.
pub fn settings(
    shards: usize,
    engine: DialectArg,
    placement: Placement,
) -> Result<Settings, ShardCountError> {
    if shards == 0 || shards > MAX_SHARDS {
        return Err(ShardCountError(shards));
    }
    let (dialect, default_sharding) = (engine.dialect(), placement.default_sharding());
    Ok(Settings { shards, dialect, default_sharding, ..Settings::default() })
}

/// Runs `COPY` on CSV text, bypassing the SQL parser. A non-empty `columns` implies a header row.
pub fn copy(
    cluster: &mut Cluster,
    table: &str,
    columns: &[String],
    text: String,
) -> SqlResult<Reply> {
    let ident = |text: &str| Ident { text: text.to_owned(), span: Span { start: 0, end: 0 } };
    let csv = CopyData { text, has_header: !columns.is_empty() };
    let columns = columns.iter().map(|column| ident(column)).collect();
    cluster.run_statement(Statement::Insert(Insert::from_copy(ident(table), columns, csv)))
}
