//! Amplification and write stalls of an LSM tree and a B-tree on one simulated disk.
//!
//! Workers model threads of a program that embeds the engine, with no network in between. Each runs
//! one operation at a time. Flushes, compactions and checkpoints compete with them for the disk
//! queue.
//!
//! The `mvcc` option is a teaching model of what versions cost on disk. The database in the SQL lab
//! uses `shardlab_mvcc` instead.
//!
//! Invariant: the engine sees only data that its disk has returned. Checkers use only the workers'
//! results and the disk contents after a crash.
#![no_std]

extern crate alloc;

pub mod amplification;
pub mod bugs;
pub mod build;
pub mod display;
pub mod inspect;
pub mod invariants;
pub mod keywords;
pub mod machine;
pub mod message;
pub mod metrics;
mod preload;
pub mod reference_model;
pub mod spec;
pub mod view_model;
pub mod workload;

pub use machine::Process;
pub use message::{EngineEvent, Message, Request, Timer};
pub use spec::Spec;

use shardlab_runtime::lab::{Formatters, Lab, LabInfo, Registration};

/// This lab's entry for a [`Registry`](shardlab_runtime::lab::Registry).
pub static LAB: Registration = Registration::of::<Process>();

impl Lab for Process {
    type Spec = Spec;
    type Event = EngineEvent;
    type Metrics = metrics::EngineMetrics;
    // This lab's invariants depend only on its metrics, so it needs no separate checker state.
    type Monitor = invariants::NoMonitor;
    type Invariant = invariants::StorageInvariant;
    type Bug = bugs::Bug;

    const INFO: &LabInfo = &build::INFO;
    /// Each planted bug with its keyword and description.
    const BUGS: &[(bugs::Bug, &str, &str)] = bugs::BUGS;
    const FORMAT: Formatters<Self> = Formatters {
        state: inspect::state_fields,
        disk: inspect::describe_disk,
        message: display::message,
        message_kind: Message::kind,
        message_class: Message::class,
        timer: display::timer,
        request: display::request,
        event: display::event,
        // Map an event to the scenario `when` condition that it fires, and to its timeline marker.
        trigger: display::trigger,
        marker: display::marker,
    };
}
