//! A distributed SQL database on the simulated network.
//!
//! `shardlab_sql` defines the transaction protocol and `shardlab_sharding` replicates and moves the
//! shards. This crate connects the two, and adds routing, timeouts, costs and checkers.
//!
//! ```text
//! clients ──statement──▶ gateway ──shard calls─────▶ storage nodes (data groups)
//!                           └──────metadata calls──▶ controllers (controller group)
//! ```
//!
//! - `clients` run scripts and workloads over connections to the gateways.
//! - Each `gateway` is stateless. It plans statements and coordinates their transactions.
//! - Each `server` hosts Raft groups. Data groups hold the shards, and the controller group holds
//!   the shard map and the *metadata service*: the catalog and the timestamp oracle.
//! - `metrics` and `invariants` measure and check a run from outside the simulated system.
//! - `view_model`, `inspect`, `heat` and `waterfall` prepare data for the page.
//!
//! The [`parts`] around the database, such as caches and consumers, are a crate of their own, which
//! `hosting` connects to this one.
//!
//! # Terms
//!
//! - A *script* is the SQL that a scenario gives to a named client, as in `ann: run "select 1"`. A
//!   *workload* is generated traffic (`shardlab_workload`). Only *scripted* statements have their
//!   plans and results recorded in the trace.
//! - A workload's *set-up* creates and loads its tables. An *audit* is a read-only transaction with
//!   which the workload checks them, periodically and in a *final audit* after its last request.
//! - A *part* is a component that a scenario deploys around the database, such as a cache. Its
//!   *observer* measures and checks it from outside the simulated system.
//! - A *planted bug* is a deliberate error that a scenario can enable to test the checkers.
//! - An expectation is *untested* if the run could not have shown it to be false.
//! - An *application node* connects to the gateways: `clients`, a cache node or a worker.
//! - A *block* is a transaction block, from BEGIN to COMMIT or ROLLBACK.
//! - The *engine* is the gateway of `shardlab_sql`, which does no I/O. It turns a statement into a
//!   *job*, a state machine that asks for one *round* of parallel requests at a time.
//! - A *task* is a job that a gateway is running, together with its timers and costs.
//! - A *call* is one request of a round, to a shard or to the metadata service.
//! - A *stage* is a fragment of a distributed query plan.
//! - A *migration* or *move* takes a whole shard to another group. *Resharding* copies rows between
//!   shards. A shard's *owner* is the group that the shard map names, and its *holder* is the group
//!   that has its data. They differ during a migration.
//! - A *reference table* is copied to every shard.
//! - A shard's *closed timestamp* is a promise that no transaction that has yet to prepare will
//!   commit at or below it. A *follower read* or *stale read* uses such a snapshot, so any replica
//!   can serve it. The read is *hedged* if it is also sent to a second replica because the first is
//!   slow.
//! - A transaction is *abandoned* if a shard has its locks but no gateway is running it. Any
//!   gateway can *resolve* it, by finding out or deciding its outcome.
//! - A *tick* is the interval of all periodic work: 100 ms, or one round trip if that is longer.
//! - The *trace hash* is a fingerprint of all events, by which tests compare runs. The macro
//!   `tagged!` hashes an enum with fixed tags, so that a new variant does not change it.
#![no_std]

extern crate alloc;

pub mod check;
pub mod language;
pub mod system;
pub mod view;

pub use language::spec::Spec;
pub use shardlab_lab_sql_parts as parts;
pub use system::event::SqlEvent;
pub use system::machine::Process;
pub use system::message::{Message, Request, Timer};

use shardlab_runtime::lab::{BugDoc, Formatters, Lab, LabInfo};

/// This lab's entry for a [`Registry`](shardlab_runtime::lab::Registry).
#[cfg(not(test))] // Unit tests would compile the whole lab a second time.
pub static LAB: shardlab_runtime::lab::Registration =
    shardlab_runtime::lab::Registration::of::<Process>();

impl Lab for Process {
    type Spec = Spec;
    type Event = SqlEvent;
    type Metrics = check::metrics::SqlMetrics;
    type Monitor = check::invariants::Checkers;
    type Invariant = check::invariants::SqlInvariant;
    type Bug = system::bugs::Bug;

    const INFO: &LabInfo = &language::build::INFO;
    /// Planted bugs, each with its scenario keyword and description.
    const BUGS: &[BugDoc<system::bugs::Bug>] = system::bugs::BUGS;
    const FORMAT: Formatters<Self> = Formatters {
        state: view::inspect::describe_state,
        disk: view::inspect::describe_disk,
        message: view::display::message,
        message_kind: Message::kind,
        message_class: Message::class,
        timer: view::display::timer,
        request: view::display::request,
        event: view::display::event,
        // The name under which a scenario's `when` can wait for an event.
        trigger: view::display::trigger,
        marker: view::display::timeline_marker,
    };
}
