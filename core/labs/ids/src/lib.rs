//! Unique ID generation under simulated clocks.
//!
//! A statement such as `ids a: snowflake, 3 nodes, 1000/s each` declares a cluster of *generators*,
//! each of which issues IDs at a fixed rate with a scheme from [`shardlab_ids`]. The scenario can
//! crash them or set their clocks back. The metrics insert all IDs into a model of a database
//! index, which reveals both duplicates and poor locality.
//!
//! A generator works in *ticks*, and the IDs of one tick are a *batch*. A request that it cannot
//! serve is either *rejected*, or *deferred* to a later tick.
//!
//! Invariant: a generator uses only its own clock and state; generators never communicate.
#![no_std]

extern crate alloc;

mod archive;
pub mod bugs;
pub mod build;
pub mod display;
pub mod generator;
pub mod inspect;
pub mod invariants;
pub mod keywords;
pub mod message;
pub mod metrics;
mod queue;
pub mod spec;
pub mod view_model;

pub use generator::{GeneratorConfig, GeneratorNode as Process};
pub use message::{GeneratorEvent, Message, Request, Timer};
pub use spec::Spec;

use shardlab_runtime::lab::{BugDoc, Formatters, Lab, LabInfo};

/// This lab's entry for a [`Registry`](shardlab_runtime::lab::Registry).
#[cfg(not(test))] // Unit tests would compile the whole lab a second time.
pub static LAB: shardlab_runtime::lab::Registration =
    shardlab_runtime::lab::Registration::of::<Process>();

impl Lab for Process {
    type Spec = Spec;
    type Event = GeneratorEvent;
    type Metrics = metrics::IdMetrics;
    type Monitor = invariants::NoMonitor;
    type Invariant = invariants::IdInvariant;
    type Bug = bugs::Bug;

    const INFO: &LabInfo = &build::INFO;
    /// Planted bugs, each with its scenario keyword and description.
    const BUGS: &[BugDoc<bugs::Bug>] = bugs::BUGS;
    const FORMAT: Formatters<Self> = Formatters {
        state: inspect::state_fields,
        disk: inspect::describe_disk,
        message: display::message,
        message_kind: Message::kind,
        message_class: Message::class,
        timer: display::timer,
        request: display::request,
        event: display::event,
        // The name under which a scenario's `when` can wait for an event.
        trigger: display::trigger,
        // The mark that an event leaves on the timeline.
        marker: display::marker,
    };
}
