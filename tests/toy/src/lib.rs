//! A minimal example lab: a token ring.
//!
//! The holder waits, durably releases the token and sends it to its successor. Passes carry
//! sequence numbers, so a duplicated message cannot create a second token. A lost token is not
//! regenerated, and a node with a wiped disk may accept an old message.
//!
//! **Invariants:** a machine sees only its inputs, and the token is sent only after its release is
//! durable.
#![no_std]

extern crate alloc;

pub mod bugs;
pub mod build;
pub mod fact;
pub mod law;
pub mod machine;
pub mod measure;
pub mod message;
pub mod spec;
pub mod tell;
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
