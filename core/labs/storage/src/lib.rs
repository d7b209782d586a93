//! Amplification and write stalls of an LSM tree and a B-tree on one simulated disk.
//!
//! Workers model threads of a program that embeds the engine, with no network in between. Each runs
//! one operation at a time. Flushes, compactions and checkpoints compete with them for the disk
//! queue.
//!
//! Invariant: the engine sees only data that its disk has returned. Checkers use only the workers'
//! results and the disk contents after a crash.
#![no_std]

extern crate alloc;

pub mod bugs;
pub mod build;
mod caused;
pub mod fact;
pub mod formula;
pub mod known;
pub mod law;
pub mod load;
pub mod machine;
pub mod measure;
pub mod message;
pub mod spec;
pub mod tell;
pub mod view_model;
pub mod words;

pub use machine::Process;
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
