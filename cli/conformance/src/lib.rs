//! `shardlab conformance`: tests Shardlab with suites that other projects wrote.
//!
//! Our own tests share our misunderstandings, and other people's do not. Each module reads one
//! suite in its original format, runs it on the engine and compares with the published results.
//! The suites are not part of this repository; `cargo xtask corpora` downloads most of them.
//!
//! | Module | Suite |
//! | --- | --- |
//! | `isolation` | PostgreSQL's isolation tests, and Kleppmann's Hermitage |
//! | `slt` | SQLite's sqllogictest |
//! | `tpch` | The TPC-H queries, with DuckDB's answers |
//! | `raft_tests` | etcd's tests of quorums and membership changes |
//! | `vectors` | *Test vectors*: published inputs and outputs of hashes, placement and ID formats |
//! | `node` | Maelstrom, Jepsen's test harness, which starts this command as its nodes |
//!
//! [`oracle`] computes the engine's side of a test vector or a history. It is the only module that
//! is also built as WebAssembly, so that tests can confirm that browsers compute the same values.

pub mod oracle;

#[cfg(not(target_arch = "wasm32"))]
pub mod command;
#[cfg(not(target_arch = "wasm32"))]
pub mod isolation;
#[cfg(not(target_arch = "wasm32"))]
pub mod node;
#[cfg(not(target_arch = "wasm32"))]
pub mod raft_tests;
#[cfg(not(target_arch = "wasm32"))]
pub mod slt;
#[cfg(not(target_arch = "wasm32"))]
pub mod tpch;
#[cfg(not(target_arch = "wasm32"))]
pub mod vectors;
