//! Transactions across shards: money moves between accounts that lie on different machines.
//!
//! ```text
//! two-phase   client ─Pay─▶ coordinator ─Prepare─▶ shards ─Vote─▶ coordinator: the decision is on disk ─Decide─▶ shards ─Done─▶
//! percolator  the same without a log at the coordinator: what the first shard, the primary, has on disk decides
//! parallel    the same without a log at all: it is committed if all shards have promised, and who is in doubt asks them
//! saga        coordinator ─Step─▶ one shard after the other; if one refuses, ─Undo─▶ those before it, backwards
//! queued      a saga whose client has its answer once all money is taken
//! calvin      sequencer: the order is on disk ─Run─▶ shards ─Covered─▶ each other; all come to the same outcome
//! escrow      client ─Pay─▶ one shard, which has a share of the stock; shards ─Counters─▶ each other, later
//! counters    the same, and a shard may pay more than its share
//! ```
//!
//! Every node is the same machine ([`node::Node`]) and can do all parts: keep accounts, coordinate, and give out timestamps.
//! What it remembers ([`books::Books`]) is changed by records ([`books::Kept`]) only, in memory at once and on the disk once the
//! record has landed. So a node that starts anew goes on from exactly what it had written. With replicas its disk is the log of
//! a Raft group (`group.rs`). Audits read all shards (`auditors.rs`, `snapshot.rs`) and have a judge (`judge.rs`). Under
//! two-phase commit an account can move to another shard (`moving.rs`).
//!
//! **Nobody waits for a lock**, unless a text says so (`waiting.rs`). Who finds one votes no, so there is no deadlock; the
//! client tries again after a pause by chance.
//!
//! **In doubt.** A shard that has voted yes keeps its locks until it hears the decision. It asks whoever decides, again and
//! again. Who decides and knows nothing of the transfer answers that it was aborted: presumed abort.
//!
//! **Invariant:** what the accounts and all that is open add up to never changes (`ledger.rs`).
#![no_std]

extern crate alloc;

mod at_client;
pub mod auditors;
pub mod books;
pub mod bugs;
pub mod build;
mod calvin;
mod caused;
pub mod clients;
pub mod clock;
pub mod escrow;
pub mod fact;
pub mod group;
mod judge;
pub mod law;
mod ledger;
pub mod machine;
pub mod measure;
pub mod message;
pub mod moving;
pub mod node;
pub mod open;
pub mod order;
mod parallel;
mod percolator;
pub mod price;
mod routes;
mod saga;
pub mod sequencer;
mod serial;
pub mod setting;
mod shard;
pub mod show;
pub mod snapshot;
pub mod spec;
pub mod tell;
mod two_phase;
pub mod view_model;
pub mod waiting;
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
