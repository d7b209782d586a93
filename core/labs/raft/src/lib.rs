//! The Raft lab: a replicated key-value store, with clients that retry and follow leader redirects.
//!
//! The consensus algorithm is in [`shardlab_raft`]. This crate adds what makes it a database:
//! [`kv`] is the state machine, [`replica`] turns client requests into log entries and reads, and
//! [`router`] finds the leader for a client. The other modules connect these to scenarios, metrics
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
//! - A *read mode* says who may serve a read, and after which check (see [`read_mode`]).
//! - An *admin command* is a membership change or a leadership transfer, which only the leader can
//!   execute.
//! - A replica whose disk lost acknowledged data awaits *readmission*. Until the leader has added
//!   it again like a new member, it neither votes nor counts toward a quorum.
//!
//! [`shardlab_runtime`] defines the terms that all labs share, such as *scenario*, *trace*,
//! *ledger* and *planted bug*.
#![no_std]

extern crate alloc;

pub mod admin;
pub mod bugs;
pub mod build;
pub mod closeup;
pub mod display;
pub mod entry_history;
pub mod inspect;
pub mod invariants;
mod key_value;
pub mod keywords;
pub mod kv;
mod log_series;
pub mod machine;
pub mod message;
pub mod metrics;
pub mod mutation;
mod overwritten;
mod read_cost;
pub mod read_mode;
mod recent_appends;
pub mod replica;
mod replication;
pub mod router;
pub mod spec;
pub mod stale_read;
pub mod view_model;

pub use machine::{Config, Process};
pub use message::{ClientRequest, Message, ReplicaEvent, Request, Timer};
pub use spec::Spec;

use shardlab_runtime::lab::{BugDoc, Formatters, KeyValueHooks, Lab, LabInfo};

/// This lab's entry for a [`Registry`](shardlab_runtime::lab::Registry).
#[cfg(not(test))] // Unit tests would compile the whole lab a second time.
pub static LAB: shardlab_runtime::lab::Registration =
    shardlab_runtime::lab::Registration::of::<Process>();

impl Lab for Process {
    type Spec = Spec;
    type Event = ReplicaEvent;
    type Metrics = metrics::RaftMetrics;
    type Monitor = invariants::RaftMonitor;
    type Invariant = invariants::RaftKvInvariant;
    type Bug = bugs::Bug;

    const INFO: &LabInfo = &build::INFO;
    const BUGS: &[BugDoc<bugs::Bug>] = bugs::BUGS;
    const KEY_VALUE: Option<&dyn KeyValueHooks<Self>> = Some(&key_value::Hooks);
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
