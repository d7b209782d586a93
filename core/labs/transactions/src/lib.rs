//! The transaction isolation lab: scripted sessions and generated workloads on the
//! `shardlab_isolation` engine.
//!
//! Each scenario step is one statement of a session. A step without a time runs one second after
//! the previous one, so line order defines the interleaving. A blocked session queues its later
//! steps.
//!
//! Commits are atomic, and durable before they are acknowledged. A crash aborts open transactions.
//! With replication (`replica`), each commit is a Raft log entry.
//!
//! Every step reports the versions that it read and wrote. `shardlab_check::isolation` determines
//! which levels that history satisfies, regardless of the configured one.
//!
//! Workload clients compare the cost of levels under contention. Their history is too large to
//! keep, so it is checked in a sliding window (`online_checker`), and the sum of all rows reveals
//! lost updates.
//!
//! **Invariant:** sessions observe only the engine's responses, and all clusters of a scenario
//! receive the same steps.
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
