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

pub mod check;
pub mod language;
pub mod system;
pub mod view;

pub use language::spec::Spec;
pub use system::generator::{GeneratorConfig, GeneratorNode as Process};
pub use system::message::{GeneratorEvent, Message, Request, Timer};

use shardlab_runtime::lab::{BugDoc, Formatters, Lab, LabInfo};

/// This lab's entry for a [`Registry`](shardlab_runtime::lab::Registry).
#[cfg(not(test))] // Unit tests would compile the whole lab a second time.
pub static LAB: shardlab_runtime::lab::Registration =
    shardlab_runtime::lab::Registration::of::<Process>();

impl Lab for Process {
    type Spec = Spec;
    type Event = GeneratorEvent;
    type Metrics = check::metrics::IdMetrics;
    type Monitor = check::invariants::NoMonitor;
    type Invariant = check::invariants::IdInvariant;
    type Bug = system::bugs::Bug;

    const INFO: &LabInfo = &language::build::INFO;
    /// Planted bugs, each with its scenario keyword and description.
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
        // The name under which a scenario's `when` can wait for an event.
        trigger: view::display::trigger,
        // The mark that an event leaves on the timeline.
        marker: view::display::marker,
    };
}
