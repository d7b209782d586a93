//! The transaction isolation lab, which shows the anomalies that each isolation level allows and
//! what it costs to prevent them.
//!
//! A scenario declares a database that imitates some product, such as PostgreSQL or MySQL, and
//! interleaves the statements of a few transactions. `database` runs them on the
//! `shardlab_isolation` engine, and each statement reports the row versions that it read and wrote.
//! `history` collects those reports, and `verdict` determines which levels the history satisfies,
//! regardless of the configured one. The engine is a teaching model of each product's rules. The
//! database in the SQL lab does not use it.
//!
//! A scenario can also run generated transactions, to compare levels under contention. Their
//! history is too large to keep, so it is checked as it grows (`online_checker`), and the sum of
//! all rows reveals lost updates.
//!
//! Commits are atomic, and durable before they are acknowledged. A crash aborts open transactions.
//! With replication (`replica`), each commit is a Raft log entry.
//!
//! **Invariant:** sessions observe only the engine's responses. If a scenario declares several
//! databases to compare them, all receive the same steps.
//!
//! # Terms
//!
//! - A *row* is a name with an integer value. Each write creates a new *version* of it, and a
//!   *tombstone* is the version that marks a deletion.
//! - A *session* is a named connection whose statements the scenario scripts. Each statement is a
//!   *step*. A step without a time runs one second after the previous one, so the order of the
//!   lines defines the interleaving. A blocked session queues its later steps.
//! - A step *examines* every version that is visible to it in the rows it covers, whether or not
//!   the version matches its predicate.
//! - The *workload* consists of numbered clients that generate transactions and retry them. Each
//!   try is an *attempt*.
//! - A node *opens* the database at boot, at a restart and at a failover. That begins an *epoch*.
//!   The engine's transaction and version IDs are unique only within an epoch.
//! - The *primary* is the node that serves the database. A *deposed* leader has been replaced in a
//!   Raft failover, but does not know it yet.
//! - A *finding* is an anomaly that a checker has found, and its *phenomenon* is its kind.
//! - A *fence* (`ctx.fence()`) holds back a node's later messages and trace events until its
//!   pending writes are durable.
//! - A *planted bug* is a deliberate error that a scenario can enable (`bugs`).
#![no_std]

extern crate alloc;

pub mod check;
pub mod language;
pub mod system;
pub mod view;

pub use language::spec::Spec;
pub use shardlab_check::isolation::{DependencyEdge, DependencyKind};
pub use shardlab_isolation::IsolationLevel;
pub use system::machine::Process;
pub use system::message::{DatabaseEvent, Message, Request, Timer};

use shardlab_runtime::lab::{BugDoc, Formatters, Lab, LabInfo};

/// This lab's entry for a [`Registry`](shardlab_runtime::lab::Registry).
#[cfg(not(test))] // Unit tests would compile the whole lab a second time.
pub static LAB: shardlab_runtime::lab::Registration =
    shardlab_runtime::lab::Registration::of::<Process>();

impl Lab for Process {
    type Spec = Spec;
    type Event = DatabaseEvent;
    type Metrics = check::metrics::DatabaseMetrics;
    type Monitor = check::invariants::NoMonitor;
    type Invariant = check::invariants::DatabaseInvariant;
    type Bug = system::bugs::Bug;

    const INFO: &LabInfo = &language::build::INFO;
    const BUGS: &[BugDoc<system::bugs::Bug>] = system::bugs::BUGS;
    // `trigger` maps an event to its keyword in a scenario's `when` statement, and `marker` to its
    // symbol on the timeline.
    const FORMAT: Formatters<Self> = Formatters {
        state: view::inspect::describe_state,
        disk: view::inspect::describe_disk,
        message: view::display::message,
        message_kind: Message::kind,
        message_class: Message::class,
        timer: view::display::timer,
        request: view::display::request,
        event: view::display::event,
        trigger: view::display::trigger,
        marker: view::display::marker,
    };
}
