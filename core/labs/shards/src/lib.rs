//! A sharded store: many Raft groups on a few machines, and shards that go from group to group while clients
//! read and write.
//!
//! ```text
//!   clients ──key ▸ shard ▸ group──▶  machines                        controllers
//!                                     n1  g1 g2                       configuration 1, 2, 3, …
//!      refused: ask, try again        n2  g1 g3      ◀──what is new?── which group owns which shard
//!                                     n3  g1 g3
//! ```
//!
//! The controller is a group like others, on nodes of its own. Each of its configurations has a number, and
//! differs from the one before by what must move (`placement::rebalance`). The leaders of groups ask for
//! configurations and take their groups through every one of them, in order, each by an entry of the log
//! (`store`). So all replicas agree on the moment from which a shard is served no more, and on the one from
//! which it is served again.
//!
//! With a shard go its keys, their versions, and what clients were told, so that an operation which is tried
//! again at the new owner is not done twice (`data`). It goes in pieces (`copy`), by one of five ways (`way`). The
//! time in which nobody serves it is the *dark time*; other shards do not feel it.
//!
//! What is left out: reads without the log, and operations on several keys other than a write of two (`data::locks`).
//!
//! **Invariant:** a machine here sees inputs only; a shard's old owner deletes it only after the new one has
//! it on a majority of its disks.
#![no_std]

extern crate alloc;

mod app;
mod breaker;
pub mod bugs;
pub mod build;
mod caused;
pub mod configuration;
pub mod controller;
pub mod copy;
pub mod course;
pub mod data;
pub mod estate;
pub mod fact;
pub mod heat;
pub mod law;
pub mod machine;
pub mod measure;
pub mod message;
pub mod monitor;
pub mod orders;
pub mod outage;
pub mod pace;
pub mod reach;
pub mod region;
pub mod server;
pub mod spec;
pub mod store;
pub mod stream;
pub mod tell;
pub mod view_model;
pub mod way;
pub mod whereabouts;
pub mod words;

pub use app::{Command, Happened, Shards, State};
pub use machine::{Config, Process};
pub use message::{Message, Note, Request, Timer};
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
