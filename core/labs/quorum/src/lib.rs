//! A store without a leader, after Dynamo: each key has N homes, a write waits for W of them, a read for R.
//!
//! ```text
//!          put k                            get k
//!            │                                │
//!   coordinator: a home of k         coordinator: a home of k
//!     │      │      │                  │      │      │
//!    n1 ✓   n2 ✓   n3 ✗               n1     n2 ✓   n3 ✓      N = 3, W = 2, R = 2
//!                   ╎                                ╎
//!       hint at n4 or the coordinator     read repair: n3 is behind
//! ```
//!
//! Any home of a key can coordinate, and a client goes on to the next one if it hears nothing. Values that did
//! not see each other stay side by side as siblings, or the last write wins by the wall clocks of clients.
//! Copies come together again in three ways: hints for homes that were away, repairs by reads, and trees of
//! hashes that nodes compare from time to time. A delete is a tombstone with a grace period.
//!
//! | file | what |
//! | --- | --- |
//! | [`node`] | records, coordination, hints, anti-entropy, tombstones |
//! | [`reach`] | whom a client asks, and what it hands back |
//! | [`record`] | what a copy of a key is |
//! | [`layout`] | who the homes of a key are |
//! | [`law`] | what must be so, and how often that was put to the test |
//!
//! What is left out: nodes do not join or leave, reads do not ask for hints, and a coordinator learns that a
//! node is away from its silence alone, not from gossip.
//!
//! DeCandia et al.: *Dynamo* (SOSP 2007); Lakshman and Malik: *Cassandra* (2010).
//!
//! **Invariant:** a machine here sees inputs only: no other machine's state, no world, no trace.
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
