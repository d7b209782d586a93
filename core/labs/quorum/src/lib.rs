//! A leaderless replicated store after Dynamo (DeCandia et al., SOSP 2007) and Cassandra (Lakshman
//! and Malik, 2010). Each key has N replicas; a write waits for W of them and a read for R.
//!
//! Any replica can coordinate, and a client tries the next one on timeout. Concurrent writes are
//! kept as siblings or resolved by last write wins on client timestamps. Replicas converge through
//! hinted handoff, read repair and Merkle-tree anti-entropy. Deletes write tombstones, which are
//! purged after a grace period.
//!
//! - `node`: storage, coordination, repair and tombstone collection
//! - `router`: coordinator selection and causal contexts on the client
//! - `record`: versioned values
//! - `layout`: replica placement
//! - `invariants`: the checker
//!
//! Unlike Dynamo, membership is fixed, reads never consult hints, and there is no gossip: failures
//! are detected by timeouts alone.
//!
//! Invariant: machines see only their inputs, never another machine, the simulator or the trace.
#![no_std]

extern crate alloc;

pub mod bugs;
pub mod build;
mod caused;
pub mod fact;
pub mod law;
pub mod layout;
pub mod machine;
pub mod measure;
pub mod message;
pub mod node;
pub mod reach;
pub mod record;
pub mod spec;
pub mod tell;
pub mod view_model;
pub mod words;

pub use machine::{Config, Durable, Process};
pub use message::{Message, Note, Request, Timer, Write};
pub use spec::Spec;

use shardlab_runtime::lab::{Formatters, Lab, LabInfo, Registration};

/// This lab's entry for a [`Registry`](shardlab_runtime::lab::Registry).
pub static LAB: Registration = Registration::of::<Process>();

impl Lab for Process {
    type Spec = Spec;
    type Event = Note;
    type Counts = measure::Measures;
    type Laws = law::Laws;
    type Law = law::Law;
    type Bug = bugs::Bug;

    const INFO: &LabInfo = &build::INFO;
    const BUGS: &[(bugs::Bug, &str, &str)] = bugs::BUGS;
    const FORMAT: Formatters<Self> = Formatters {
        state: fact::rows,
        disk: fact::on_disk,
        message: tell::message,
        message_kind: Message::kind,
        message_form: Message::form,
        timer: tell::timer,
        request: tell::request,
        event: tell::note,
        trigger: tell::happening,
        mark: tell::mark,
    };
}

#[cfg(test)]
mod tests;
