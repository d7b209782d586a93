//! A distributed SQL database, written as state machines that do no I/O.
//!
//! The database has three kinds of node:
//!
//! - A [`gateway`] accepts statements from clients, plans them and coordinates their transactions.
//! - Each [`shard`] stores some of the rows, with their old versions and locks.
//! - The [`metadata`] service issues timestamps and holds the catalog.
//!
//! [`txn`] defines the transaction state that they exchange. The SQL lab runs the nodes on a
//! simulated network and replicates them with Raft, whereas [`Cluster`] connects them by function
//! calls. Parsing, planning and query execution are in the crates below this one, and are
//! re-exported here.
//!
//! Invariants: results do not depend on the number of shards or the sharding scheme, unless an
//! asynchronously maintained global index lags behind its table. No statement crashes a node: one
//! that exceeds the `limits` fails with an error.
//!
//! # Terms
//!
//! `shardlab_sql_query` defines the terms of storage and planning, such as *shard key*, *reference
//! table*, *row ID*, *stage* and *backing table*. This crate adds those of transactions.
//!
//! - The *controller* is the Raft group whose leader runs the metadata service.
//! - The *oracle* is the logical clock of that service, which issues timestamps. A transaction's ID
//!   is its start timestamp, and a *snapshot* is a timestamp at which a statement reads.
//! - The *certifier* is the part of that service that checks SERIALIZABLE transactions.
//! - A transaction is *live* while its gateway reports it to the service in heartbeats. One that is
//!   no longer live, but still has locks on a shard, is *abandoned*.
//! - A *local transaction* is one autocommit statement on one shard, begun without the oracle. Its
//!   ID derives from a grant, which [`gateway`] defines.
//! - A *read* is a request that changes nothing on a shard, so one replica can serve it. Every
//!   other request is a *command*, which all replicas apply in log order.
//! - A *fragment* is the part of a query plan that a shard executes.
//! - A *write intent* is an uncommitted write that is stored on a shard.
//! - The *before image* and *after image* of a write are the row as it was and as it will be.
//! - A transaction's *participants* are the shards that it has asked to lock or write. The first is
//!   its *primary*, whose *transaction record* decides whether it commits.
//! - A transaction numbers its locks and writes with *sequence numbers*, so that it can roll back
//!   some of them and keep the rest.
//! - A shard's *closed timestamp* is its promise that any transaction that has not yet prepared
//!   there will commit later than that.
//! - A *recheck* evaluates a READ COMMITTED statement again on the latest version of a row that
//!   another transaction has changed since the snapshot.
//! - A *probe* looks up keys in a unique index, to find the rows that a write would conflict with.
//! - A *lease* is a gateway's or a transaction's claim on one version of a table's definition.
//! - A *schema job* is the durable record of a DDL statement or a resharding. It advances in
//!   *steps*, each of which is a transaction and may *publish* a new catalog.
//! - A *fence* makes a shard refuse the old versions of a table for good. A *hold* makes it turn
//!   away the statements on a table, or on some of its keys, until the step that placed it ends.
//! - A *driver* is the code that delivers the messages between the nodes. A *checker* watches a
//!   simulated cluster for violations of its guarantees, such as those that a *planted bug* causes.
//!
//! # Example
//!
//! Querying a table on four shards:
//!
//! ```
//! use shardlab_sql::{Cluster, Settings};
//!
//! let mut cluster = Cluster::new(Settings { shards: 4, ..Settings::default() });
//! cluster.run("create table users (id int primary key, name text)").unwrap();
//! cluster.run("insert into users values (1, 'Ann'), (2, 'Bob'), (3, 'Eve')").unwrap();
//! let replies = cluster.run("select name from users where id > 1").unwrap();
//! assert_eq!(replies[0].rows.len(), 2);
//! ```
#![no_std]

extern crate alloc;
#[cfg(test)]
extern crate std;

pub mod benchmark;
pub mod gateway;
pub mod metadata;
pub mod shard;
pub mod txn;

pub use gateway::{Cluster, Progress, Reply};
pub use shardlab_routing as routing;
pub use shardlab_sql_query::{
    DefaultSharding, Settings, bind, bugs, catalog, clock, distributed_planner, executor,
    functions, optimizer, partial_index, partitions, plan, sequence, statistics, table_version,
    time_partitions, types, variables,
};
pub use shardlab_sql_syntax as parse;
pub use shardlab_sql_syntax::{quote_identifier, quote_literal};
pub use shardlab_sql_value as value;
pub use shardlab_sql_value::{
    Dialect, SqlError, SqlResult, SqlState, Value, csv, error, limits, memory, operator,
};
