//! Placement analysis: computes where a strategy puts a large key set, and how many keys move when
//! the nodes change.
//!
//! Simulating storage nodes would limit a scenario to far fewer keys, so this lab only looks up
//! each key's owner. For example, `place a: jump, 10 nodes` followed by `at 1s join n11` reports
//! that about one key in eleven moves. The lab also estimates the effect of vertical partitioning,
//! in [`system::tables`].
//!
//! # Terms
//!
//! - An *analysis* is the cluster that a `place` statement declares. Its nodes are only names.
//! - The *analyzer* is the one simulated process of an analysis, which does the computation.
//! - A *change* alters the topology, for example by adding, removing or reweighting a node.
//! - A *report* describes the distribution of the keys after a change.
//! - The *fan-out* of a range query is the number of nodes that it must ask.
//!
//! [`shardlab_placement`] defines the terms of placement itself, such as *weight* and *budget*.
#![no_std]

extern crate alloc;

pub mod check;
pub mod language;
pub mod system;
pub mod view;

pub use language::spec::Spec;
pub use system::analyzer::PlacementAnalyzer as Process;
pub use system::message::{AnalyzerEvent, Message, Request, Timer, Write};

use shardlab_runtime::lab::{BugDoc, Formatters, Lab, LabInfo, PrecomputeHooks};

/// This lab's entry for a [`Registry`](shardlab_runtime::lab::Registry).
#[cfg(not(test))] // Unit tests would compile the whole lab a second time.
pub static LAB: shardlab_runtime::lab::Registration =
    shardlab_runtime::lab::Registration::of::<Process>();

impl Lab for Process {
    type Spec = Spec;
    type Event = AnalyzerEvent;
    type Metrics = check::metrics::PlacementMetrics;
    type Monitor = check::invariants::NoMonitor;
    type Invariant = check::invariants::NoInvariant;
    type Bug = system::bugs::Bug;

    const INFO: &LabInfo = &language::build::INFO;
    const BUGS: &[BugDoc<system::bugs::Bug>] = system::bugs::BUGS;
    const PRECOMPUTE: Option<&dyn PrecomputeHooks<Self>> = Some(&language::build::Hooks);
    // `trigger` maps an event to its keyword in a scenario's `when` statement, and `marker` to its
    // symbol on the timeline.
    const FORMAT: Formatters<Self> = Formatters {
        state: view::inspect::state_fields,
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
