//! The transaction isolation lab: scripted sessions and generated workloads on the
//! `shardlab_isolation` engine.
//!
//! The engine is a teaching model of each product's isolation rules. The database in the SQL lab
//! does not use it.
//!
//! Each scenario step is one statement of a session. A step without a time runs one second after
//! the previous one, so line order defines the interleaving. A blocked session queues its later
//! steps.
//!
//! Commits are atomic, and durable before they are acknowledged. A crash aborts open transactions.
//! With replication (`replica`), each commit is a Raft log entry.
//!
//! Every step reports the versions that it read and wrote. `shardlab_check::isolation` determines
//! which levels that history satisfies, regardless of the configured one.
//!
//! Workload clients compare the cost of levels under contention. Their history is too large to
//! keep, so it is checked as it grows (`online_checker`), and the sum of all rows reveals
//! lost updates.
//!
//! **Invariant:** sessions observe only the engine's responses. If a scenario declares several
//! databases to compare them, all receive the same steps.
#![no_std]

extern crate alloc;

pub mod bugs;
pub mod build;
mod classify;
pub mod clients;
pub mod columns;
pub mod database;
pub mod display;
pub mod explain;
pub mod hermitage;
pub mod history;
pub mod in_doubt;
pub mod inspect;
pub mod invariants;
pub mod keywords;
pub mod level;
pub mod log;
pub mod machine;
pub mod message;
pub mod metrics;
pub mod online_checker;
pub mod outcome;
pub mod replica;
mod row_catalog;
mod serial_order;
mod serve;
mod session_clients;
pub mod spec;
pub mod step;
mod undone_writes;
pub mod verdict;
pub mod view_model;
mod window;
pub mod workload;
pub mod workload_metrics;

pub use machine::Process;
pub use message::{DatabaseEvent, Message, Request, Timer};
pub use shardlab_check::isolation::{DependencyEdge, DependencyKind};
pub use spec::Spec;

use shardlab_runtime::lab::{Formatters, Lab, LabInfo, Registration};

/// This lab's entry for a [`Registry`](shardlab_runtime::lab::Registry).
pub static LAB: Registration = Registration::of::<Process>();

impl Lab for Process {
    type Spec = Spec;
    type Event = DatabaseEvent;
    type Metrics = metrics::DatabaseMetrics;
    type Monitor = invariants::NoMonitor;
    type Invariant = invariants::DatabaseInvariant;
    type Bug = bugs::Bug;

    const INFO: &LabInfo = &build::INFO;
    const BUGS: &[(bugs::Bug, &str, &str)] = bugs::BUGS;
    // `trigger` maps an event to its keyword in a scenario's `when` statement, and `marker` to its
    // symbol on the timeline.
    const FORMAT: Formatters<Self> = Formatters {
        state: inspect::describe_state,
        disk: inspect::describe_disk,
        message: display::message,
        message_kind: Message::kind,
        message_class: Message::class,
        timer: display::timer,
        request: display::request,
        event: display::event,
        trigger: display::trigger,
        marker: display::marker,
    };
}
