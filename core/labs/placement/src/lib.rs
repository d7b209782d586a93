//! Placement analysis: computes where a strategy puts a large key set, and how many keys move when
//! the nodes change.
//!
//! Simulating storage nodes would limit a scenario to far fewer keys, so this lab only looks up
//! each key's owner. For example, `place a: jump, 10 nodes` followed by `at 1s join n11` reports
//! that about one key in eleven moves. The lab also estimates the effect of vertical partitioning,
//! in [`tables`].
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

pub mod analyzer;
pub mod bugs;
pub mod build;
pub mod display;
mod expected_movement;
pub mod explain;
mod fan_out;
pub mod inspect;
pub mod invariants;
mod key_cache;
mod key_map;
pub mod keywords;
mod membership;
pub mod message;
pub mod metrics;
mod move_counts;
pub mod report;
pub mod spec;
pub mod tables;
pub mod view_model;
pub mod views;

pub use analyzer::PlacementAnalyzer as Process;
pub use message::{AnalyzerEvent, Message, Request, Timer, Write};
pub use spec::Spec;

use shardlab_runtime::lab::{BugDoc, Formatters, Lab, LabInfo, PrecomputeHooks};

/// This lab's entry for a [`Registry`](shardlab_runtime::lab::Registry).
#[cfg(not(test))] // Unit tests would compile the whole lab a second time.
pub static LAB: shardlab_runtime::lab::Registration =
    shardlab_runtime::lab::Registration::of::<Process>();

impl Lab for Process {
    type Spec = Spec;
    type Event = AnalyzerEvent;
    type Metrics = metrics::PlacementMetrics;
    type Monitor = invariants::NoMonitor;
    type Invariant = invariants::NoInvariant;
    type Bug = bugs::Bug;

    const INFO: &LabInfo = &build::INFO;
    const BUGS: &[BugDoc<bugs::Bug>] = bugs::BUGS;
    const PRECOMPUTE: Option<&dyn PrecomputeHooks<Self>> = Some(&build::Hooks);
    // `trigger` maps an event to its keyword in a scenario's `when` statement, and `marker` to its
    // symbol on the timeline.
    const FORMAT: Formatters<Self> = Formatters {
        state: inspect::state_fields,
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
