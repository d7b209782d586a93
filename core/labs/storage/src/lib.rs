//! Storage engines on one machine, and workers that write and read: what an LSM and a B-tree cost, and when they stall.
//!
//! ```text
//! workers ─▶ engine (`store/disk`) ─▶ reads and writes ─▶ the simulated disk with its queue
//!    ▲                                                        │
//!    └────────── answers, once the disk has done its part ◀───┘
//! ```
//!
//! Workers are threads of the program that the engine is a part of: no network lies between them. Each does one operation
//! after the other, so whoever waits asks for nothing else. What goes on in the background (flushes, compactions,
//! checkpoints) uses the same disk, and that is felt.
//!
//! **Invariant:** the engine sees what its disk has given; laws are judged by what workers were told, and by what is on the
//! disk after a crash.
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
