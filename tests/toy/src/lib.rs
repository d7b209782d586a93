//! A minimal example lab: a token ring.
//!
//! A lab is a simulated protocol that plugs into the runtime by implementing `Lab`. This one
//! has no key-value clients, so it omits the optional `Lab::KEY_VALUE`.
//!
//! The holder waits, durably releases the token and sends it to its successor. Passes carry
//! sequence numbers, so a duplicated message cannot create a second token. A lost token is not
//! regenerated, and a node with a wiped disk may accept an old message.
//!
//! **Invariants:** a node's state machine depends only on its inputs, and the token is sent only
//! after its release is durable.
#![no_std]

extern crate alloc;

pub mod bugs;
pub mod build;
pub mod display;
pub mod inspect;
pub mod invariants;
pub mod keywords;
pub mod machine;
pub mod message;
pub mod metrics;
pub mod spec;

pub use machine::Process;
pub use message::{Message, Request, Timer, TokenEvent};
pub use spec::Spec;

use shardlab_runtime::lab::{BugDoc, Formatters, Lab, LabInfo, Registration};

/// This lab's entry for a [`Registry`](shardlab_runtime::lab::Registry).
pub static LAB: Registration = Registration::of::<Process>();

impl Lab for Process {
    type Spec = Spec;
    type Event = TokenEvent;
    type Metrics = metrics::TokenMetrics;
    type Monitor = invariants::TokenMonitor;
    type Invariant = invariants::TokenInvariant;
    type Bug = bugs::Bug;

    const INFO: &LabInfo = &build::INFO;
    const BUGS: &[BugDoc<bugs::Bug>] = bugs::BUGS;
    // The functions that turn this lab's types into text for the event log and the inspector.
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
        marker: display::timeline_marker,
    };
}
