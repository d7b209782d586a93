//! The subcommands of `shardlab conformance`. The doc comments of the variants are their help text.

use std::error::Error;

use crate::{isolation, node, raft_tests, slt, tpch, vectors};

/// A suite to run, with its arguments.
#[derive(Debug, clap::Subcommand)]
pub enum ConformanceCommand {
    /// Replay Hermitage or PostgreSQL isolation tests and compare with the published results.
    ///
    /// Compares blocking, SQLSTATEs and rows. Exits with 1 unless every permutation matches; one
    /// that is skipped for unsupported SQL does not.
    Isolation(isolation::IsolationArgs),
    /// Run sqllogictest files on any number of shards.
    ///
    /// Exits with 1 if a statement or query does not give the expected result.
    Slt(slt::SltArgs),
    /// Run the 22 TPC-H queries and report data movement and time.
    ///
    /// If Python's `duckdb` module is installed, compares with DuckDB and exits with 1 if a result
    /// differs.
    Tpch(tpch::TpchArgs),
    /// Run etcd's data-driven Raft tests of quorums and membership changes.
    ///
    /// Exits with 1 if a test case fails.
    RaftTests(raft_tests::RaftTestArgs),
    /// Check hash functions, placement and ID formats against test vectors.
    ///
    /// Exits with 1 if a vector does not match.
    Vectors(vectors::VectorsArgs),
    /// Act as a Maelstrom node for the lin-kv, txn-list-append and txn-rw-register workloads.
    Node(node::NodeArgs),
}

impl ConformanceCommand {
    /// Returns whether the suite passed.
    pub fn run(&self) -> Result<bool, Box<dyn Error>> {
        Ok(match self {
            Self::Isolation(args) => isolation::isolation(args)?,
            Self::Slt(args) => slt::slt(args)?,
            Self::Tpch(args) => tpch::tpch(args)?,
            Self::RaftTests(args) => raft_tests::run(args)?,
            Self::Vectors(args) => vectors::vectors(args)?,
            Self::Node(args) => node::node(args)?,
        })
    }
}
