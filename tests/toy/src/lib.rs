//! A toy, to show what a lab needs: nodes in a circle hand one token on.
//!
//! The node that has the token keeps it for a while, notes on its disk that it has it no more, and sends
//! it on. Each pass has a number, and a node takes no number twice, so a message that arrives a second time
//! makes no second token. A token that is lost on its way stays lost; on a disk that was wiped no number is
//! known, so an old message may be taken there.
//!
//! **Invariant:** a machine sees inputs only; a token is sent after the disk has forgotten it.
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
