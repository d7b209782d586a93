//! The Raft lab: a replicated key-value store, with clients that retry and follow leader redirects.
//!
//! **Invariant:** a machine sees only its own inputs, never another machine's state, the world or
//! the trace.
#![no_std]

extern crate alloc;

pub mod bugs;
pub mod build;
mod caused;
pub mod fact;
pub mod forgery;
pub mod kv;
pub mod law;
pub mod machine;
pub mod measure;
pub mod message;
pub mod order;
pub mod reach;
pub mod read_mode;
pub mod replica;
pub mod spec;
pub mod stale;
pub mod story;
pub mod tell;
pub mod view_model;
pub mod words;

pub use machine::{Config, Process};
pub use message::{ClientRequest, Message, Note, Request, Timer};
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
