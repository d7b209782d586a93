//! SQL on the simulated network: a gateway and shards that exchange messages, and people who ask.
//!
//! ```text
//! ann: run "select …" ─▶ gateway ─Ask─▶ n1 n2 n3 ─▶ rows are read, which takes time ─Tell─▶ gateway ─▶ the answer
//!                          │                                                                  │
//!                          └───────────── the next round, with what the last one gave ◀───────┘
//! ```
//!
//! The engine is `sql`: its gateway says which shard is to do what, round by round, and what is made of the answers. Here
//! its requests travel as messages, with their bytes, and reading a row takes time at the node that does it.
//!
//! **Queries run side by side, a change runs alone.** So what everybody sees is what the statements give one after the other.
//!
//! **Transactions** of several people are open side by side. What they change lies beside the tables on the shards until they
//! commit; the gateway keeps all locks. A commit asks all shards first whether they have everything on their disks, then it is
//! written down here, then they are told. Who is silent before that makes the transaction fail, later nothing can.
//!
//! **A transaction block fails as a whole.** After a statement in it times out, or the gateway restarts, every statement up to
//! COMMIT or ROLLBACK fails (`client.rs`).
//!
//! **A query ends in time.** A shard that does not answer within the timeout is named, and there is no answer without it. A
//! statement that has not changed anything yet ends so, too. One that has begun to change rows goes on until every shard has
//! confirmed it: who asked is told that this is open, and the others wait. The gateway has written down what it asks for
//! before it does, so that holds when it falls.
//!
//! **Invariant:** an answer is what one machine with all rows would give (`law.rs`).
#![no_std]

extern crate alloc;

mod beside;
pub mod bugs;
pub mod build;
mod caused;
pub mod client;
pub mod cost;
pub mod fact;
pub mod gateway;
pub mod law;
pub mod machine;
pub mod measure;
pub mod message;
pub mod order;
pub mod rehearse;
pub mod shard;
pub mod show;
pub mod spec;
pub mod tell;
pub mod view_model;
mod way;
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
