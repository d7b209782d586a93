//! Compares an LSM tree and a B-tree on one simulated disk.
//!
//! An `engine` statement declares one node, which embeds a storage engine from `shardlab_storage`
//! and runs a workload against it, with no network in between. Flushes, compactions and checkpoints
//! compete with the workload for the disk queue. The lab measures what that costs, and checks that
//! reads are correct and that acknowledged writes survive a crash.
//!
//! # Terms
//!
//! - A *worker* models a thread of the program that embeds the engine. It runs one operation at a
//!   time, and rests for the *think time* between two.
//! - The *snapshot reader* is an extra worker that holds an MVCC snapshot open and scans it.
//! - *Write amplification* is the bytes written to disk per byte that workers write, *read
//!   amplification* the blocks accessed per point read, and *space amplification* the bytes on disk
//!   per byte of live data.
//! - During a *write stall*, the engine delays writes until its background work catches up.
//! - An engine *preloads* its keys before the run, or writes them in a *load phase* at its start,
//!   if the workload needs them to exist.
//!
//! # Scope
//!
//! The `mvcc` option is a teaching model of what versions cost on disk. The database in the SQL lab
//! uses `shardlab_mvcc` instead.
//!
//! Invariant: the engine sees only data that its disk has returned. Checkers use only the workers'
//! results and the disk contents after a crash.
#![no_std]

extern crate alloc;

pub mod check;
pub mod language;
pub mod system;
pub mod view;

pub use language::spec::Spec;
pub use system::machine::Process;
pub use system::message::{EngineEvent, Message, Request, Timer};

use shardlab_runtime::lab::{BugDoc, Formatters, Lab, LabInfo};

/// This lab's entry for a [`Registry`](shardlab_runtime::lab::Registry).
#[cfg(not(test))] // Unit tests would compile the whole lab a second time.
pub static LAB: shardlab_runtime::lab::Registration =
    shardlab_runtime::lab::Registration::of::<Process>();

impl Lab for Process {
    type Spec = Spec;
    type Event = EngineEvent;
    type Metrics = check::metrics::EngineMetrics;
    // This lab's invariants depend only on its metrics, so it needs no separate checker state.
    type Monitor = check::invariants::NoMonitor;
    type Invariant = check::invariants::StorageInvariant;
    type Bug = system::bugs::Bug;

    const INFO: &LabInfo = &language::build::INFO;
    /// Each planted bug with its keyword and description.
    const BUGS: &[BugDoc<system::bugs::Bug>] = system::bugs::BUGS;
    const FORMAT: Formatters<Self> = Formatters {
        state: view::inspect::state_fields,
        disk: view::inspect::describe_disk,
        message: view::display::message,
        message_kind: Message::kind,
        message_class: Message::class,
        timer: view::display::timer,
        request: view::display::request,
        event: view::display::event,
        // Map an event to the scenario `when` condition that it fires, and to its timeline marker.
        trigger: view::display::trigger,
        marker: view::display::marker,
    };
}
