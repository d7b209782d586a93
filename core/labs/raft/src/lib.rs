//! The Raft lab: a replicated key-value store, with clients that retry and follow leader redirects.
//!
//! The consensus algorithm is in [`shardlab_raft`]. This crate adds what makes it a database:
//! [`system::kv`] is the state machine, [`system::replica`] turns client requests into log entries and reads, and
//! [`system::router`] finds the leader for a client. The other modules connect these to scenarios, metrics
//! and the page. A node's state machine sees only its own inputs, never another node's state, the
//! simulator or the trace.
//!
//! # Terms
//!
//! - Each cluster is one Raft *group*. A *replica* is one of its servers, and is a *voter* or a
//!   non-voting *learner*.
//! - An `Op` is one operation on one key. A *command* is an atomic batch of them, and takes one log
//!   entry. An item's *version* is the log index of its write.
//! - A *session* lasts from one boot of a client to its next crash. An `op` of type `u32` is the
//!   sequence number of a request within its session.
//! - A `ClientRequest` is a message from a client to a replica, whereas a `Request` is what the
//!   scenario gives directly to a node.
//! - A *read mode* says who may serve a read, and after which check (see [`system::read_mode`]).
//! - An *admin command* is a membership change or a leadership transfer, which only the leader can
//!   execute.
//! - A replica whose disk lost acknowledged data awaits *readmission*. Until the leader has added
//!   it again like a new member, it neither votes nor counts toward a quorum.
//!
//! [`shardlab_runtime`] defines the terms that all labs share, such as *scenario*, *trace*,
//! *ledger* and *planted bug*.
#![no_std]

extern crate alloc;

pub mod check;
pub mod language;
pub mod system;
pub mod view;

pub use language::spec::Spec;
pub use system::machine::{Config, Process};
pub use system::message::{ClientRequest, Message, ReplicaEvent, Request, Timer};

use shardlab_runtime::lab::{BugDoc, Formatters, KeyValueHooks, Lab, LabInfo};

/// This lab's entry for a [`Registry`](shardlab_runtime::lab::Registry).
#[cfg(not(test))] // Unit tests would compile the whole lab a second time.
pub static LAB: shardlab_runtime::lab::Registration =
    shardlab_runtime::lab::Registration::of::<Process>();

impl Lab for Process {
    type Spec = Spec;
    type Event = ReplicaEvent;
    type Metrics = check::metrics::RaftMetrics;
    type Monitor = check::invariants::RaftMonitor;
    type Invariant = check::invariants::RaftKvInvariant;
    type Bug = system::bugs::Bug;

    const INFO: &LabInfo = &language::build::INFO;
    const BUGS: &[BugDoc<system::bugs::Bug>] = system::bugs::BUGS;
    const KEY_VALUE: Option<&dyn KeyValueHooks<Self>> = Some(&language::key_value::Hooks);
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
