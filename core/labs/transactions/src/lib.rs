//! A database on one machine, and the sessions of people who work on it, step by step.
//!
//! ```text
//! t1: read x ─▶ session ─▶ engine (`txn`) ─▶ done, waits, or failed ─▶ told with every version that it saw
//!                  ▲                              │
//!                  └── steps that came meanwhile ─┘ who waited goes on when the other one has ended
//! ```
//!
//! A step of the text is a statement of a session; one that has no time of its own comes a second after the step above, so
//! the lines of a text are the order in which things happen. A session that waits does its next steps once it goes on, as
//! somebody at a terminal would.
//!
//! What is committed is on the disk before anybody is told of it, all of a transaction or nothing. A database that falls
//! forgets what was open.
//!
//! Measures keep the transactions and the versions, and have them judged (`check/isolation`) by what each of them saw.
//! So a law is a level, whatever the database calls its own.
//!
//! Clients may work on a database by themselves, over the network, so that levels can be compared by what they cost on few
//! rows. That is too much to show version by version: their transactions are judged one by one as they commit (`watch`), and
//! the sum of all rows tells whether something was lost.
//!
//! A database may lie on several machines (`replica`): what is committed is an entry of their log.
//!
//! **Invariant:** sessions see only what the engine answers; all parties of a text are asked the same steps.
#![no_std]

extern crate alloc;

pub mod bugs;
pub mod build;
pub mod busy;
mod caused;
pub mod clients;
pub mod columns;
pub mod database;
pub mod explain;
pub mod fact;
pub mod hermitage;
pub mod history;
pub mod law;
pub mod level;
pub mod load;
pub mod log;
pub mod machine;
pub mod measure;
pub mod message;
pub mod outcome;
pub mod replica;
mod serve;
pub mod spec;
pub mod step;
pub mod tell;
mod terminals;
pub mod verdict;
pub mod view_model;
pub mod watch;
pub mod words;

pub use machine::Process;
pub use message::{Message, Note, Request, Timer};
pub use shardlab_check::isolation::{Dependence, Link};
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
