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

pub mod check;
pub mod language;
pub mod system;
pub mod view;

pub use language::spec::Spec;
pub use system::machine::Process;
pub use system::message::{Message, Request, Timer, TokenEvent};

use shardlab_runtime::lab::{BugDoc, Formatters, Lab, LabInfo, Registration};

/// This lab's entry for a [`Registry`](shardlab_runtime::lab::Registry).
pub static LAB: Registration = Registration::of::<Process>();

impl Lab for Process {
    type Spec = Spec;
    type Event = TokenEvent;
    type Metrics = check::metrics::TokenMetrics;
    type Monitor = check::invariants::TokenMonitor;
    type Invariant = check::invariants::TokenInvariant;
    type Bug = system::bugs::Bug;

    const INFO: &LabInfo = &language::build::INFO;
    const BUGS: &[BugDoc<system::bugs::Bug>] = system::bugs::BUGS;
    // The functions that turn this lab's types into text for the event log and the inspector.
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
        marker: view::display::timeline_marker,
    };
}
