//! Runs scenarios on any set of labs.
//!
//! [`scenario`] parses the text and [`session`] runs it. [`lab`] is the interface that lab crates
//! implement, with [`client`] and [`metric`] as shared parts. This crate depends on no lab: callers
//! pass a [`lab::Registry`].
//!
//! # Terms
//!
//! - A *lab* is one kind of simulated system, such as a Raft store or a sharded SQL database.
//! - A *cluster* is an instance of a lab. A `cluster: usize` is an index into the scenario's
//!   clusters.
//! - A *scenario* is a text that declares clusters, and schedules workloads and faults for them.
//!   The terms of its language are defined in [`scenario`].
//! - A *run* is one simulation of a scenario. The simulator's `World` holds its nodes, network and
//!   disks.
//! - The *trace* lists the events of a run. An event's `seq` is its index in the trace, and its
//!   `cause` is the `seq` of the event that led to it.
//! - An *expectation* is an `expect` line, which asserts an invariant or a bound on a metric. Its
//!   result is a *verdict*. The verdict is *untested*, or *vacuous*, if the run never exercised
//!   what it asserts.
//! - A *monitor* follows the events of one cluster and keeps the state that its invariants need.
//! - A *nemesis* is a statement that expands into a random schedule of faults, as in Jepsen.
//! - A *planted bug* is a deliberate protocol error that a scenario can enable, to show that the
//!   checkers detect it.
//! - A *key-value store* is a lab that serves the operations of the shared [`client`].
//! - A *computed* lab simulates no machines and no messages. An example is a *placement analysis*,
//!   which only calculates which node owns each key.
//! - To *preload* keys is to store them before the run starts, as the `load` statement does.
//! - A cluster's *ledger* records the newest acknowledged write of each key, and which nodes hold
//!   it. Lost and unavailable keys are counted from it.
//! - A *sweep* reruns a scenario with many seeds, or with each value of one parameter.
//! - To *shrink* a failing scenario is to remove the statements that its failure does not need.
//!
//! The engine avoids floating point, so that a run is the same on every platform. A name that ends
//! in `_ppm` is a fraction in parts per million, and one that ends in `_millionths` is a number
//! multiplied by a million.
#![no_std]

extern crate alloc;

pub mod client;
pub mod lab;
pub mod metric;
pub mod scenario;
pub mod session;
