//! A leaderless replicated store after Dynamo (DeCandia et al., SOSP 2007) and Cassandra (Lakshman
//! and Malik, 2010). Each key has N replicas; a write waits for W of them and a read for R.
//!
//! Any replica can coordinate, and a client tries the next one on timeout. Concurrent writes are
//! kept as siblings or resolved by last write wins on client timestamps. Replicas converge through
//! hinted handoff, read repair and Merkle-tree anti-entropy. Deletes write tombstones, which are
//! purged after a grace period.
//!
//! - `replication`: version vectors, consistency levels, Merkle trees and hints
//! - `node`: storage, coordination, repair and tombstone collection
//! - `router`: coordinator selection and causal contexts on the client
//! - `record`: versioned values
//! - `layout`: replica placement
//! - `invariants`: the checker
//!
//! Unlike Dynamo, the ring is fixed and reads never consult hints. Failures are detected by
//! timeouts and, optionally, by gossip.
//!
//! Invariant: a node's state machine sees only its inputs, never another node, the simulator or
//! the trace.
#![no_std]

extern crate alloc;

pub mod availability;
pub mod bugs;
pub mod build;
pub mod display;
pub mod inspect;
pub mod invariants;
mod key_value;
pub mod keywords;
pub mod layout;
pub mod machine;
pub mod message;
pub mod metrics;
pub mod node;
pub mod quorum_sets;
mod read_attribution;
pub mod record;
pub mod replication;
pub mod router;
pub mod spec;
pub mod view_model;

pub use machine::{Config, Durable, Process};
pub use message::{Message, QuorumEvent, Request, Timer, Write};
pub use spec::Spec;

use shardlab_runtime::lab::{Formatters, KeyValueHooks, Lab, LabInfo, Registration};

/// This lab's entry for a [`Registry`](shardlab_runtime::lab::Registry).
pub static LAB: Registration = Registration::of::<Process>();

impl Lab for Process {
    type Spec = Spec;
    type Event = QuorumEvent;
    type Metrics = metrics::QuorumMetrics;
    type Monitor = invariants::QuorumMonitor;
    type Invariant = invariants::QuorumInvariant;
    type Bug = bugs::Bug;

    const INFO: &LabInfo = &build::INFO;
    const BUGS: &[(bugs::Bug, &str, &str)] = bugs::BUGS;
    const KEY_VALUE: Option<&dyn KeyValueHooks<Self>> = Some(&key_value::Hooks);
    // `trigger` maps an event to its keyword in a scenario's `when` statement, and `marker` to its
    // symbol on the timeline.
    const FORMAT: Formatters<Self> = Formatters {
        state: inspect::state_rows,
        disk: inspect::disk_summary,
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

#[cfg(test)]
mod tests;
