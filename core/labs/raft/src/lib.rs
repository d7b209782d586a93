//! The Raft lab: a replicated key-value store, with clients that retry and follow leader redirects.
//!
//! **Invariant:** a node's state machine sees only its own inputs, never another node's state, the
//! simulator or the trace.
#![no_std]

extern crate alloc;

pub mod admin;
pub mod bugs;
pub mod build;
pub mod display;
pub mod entry_history;
pub mod inspect;
pub mod invariants;
mod key_value;
pub mod keywords;
pub mod kv;
pub mod machine;
pub mod message;
pub mod metrics;
pub mod mutation;
mod read_cost;
pub mod read_mode;
pub mod replica;
mod replication;
pub mod router;
pub mod spec;
pub mod stale_read;
pub mod view_model;

pub use machine::{Config, Process};
pub use message::{ClientRequest, Message, ReplicaEvent, Request, Timer};
pub use spec::Spec;

use shardlab_runtime::lab::{Formatters, KeyValueHooks, Lab, LabInfo, Registration};

/// This lab's entry for a [`Registry`](shardlab_runtime::lab::Registry).
pub static LAB: Registration = Registration::of::<Process>();

impl Lab for Process {
    type Spec = Spec;
    type Event = ReplicaEvent;
    type Metrics = metrics::RaftMetrics;
    type Monitor = invariants::RaftMonitor;
    type Invariant = invariants::RaftKvInvariant;
    type Bug = bugs::Bug;

    const INFO: &LabInfo = &build::INFO;
    const BUGS: &[(bugs::Bug, &str, &str)] = bugs::BUGS;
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
