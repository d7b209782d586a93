//! Atomic commit protocols, demonstrated on bank transfers across shards.
//!
//! - `two-phase`: participants prepare, then the coordinator logs the decision.
//! - `percolator`: the primary shard's record decides; the coordinator has no log.
//! - `parallel`: a transfer is committed once all participants have prepared.
//! - `saga`: shards commit in turn; a failure compensates the earlier steps.
//! - `queued`: a saga that responds as soon as all debits have succeeded.
//! - `calvin`: a sequencer logs a total order, which shards run deterministically.
//! - `escrow`: each shard pays from its own share of one account.
//! - `counters`: like `escrow`, but a shard may exceed its share.
//!
//! One state machine, `BankNode`, implements participant, coordinator and timestamp oracle. Each
//! `WalRecord` updates its `DurableState` in memory at once and on disk when the write completes,
//! so a restarted node resumes from exactly what it logged. With replicas, the WAL is a Raft log
//! (`group.rs`). See `auditors.rs` and `snapshot.rs` for reads, and `migration.rs` for moving
//! accounts.
//!
//! Locking is no-wait by default (but see `lock_wait.rs`): a participant votes no on a conflict and
//! the client retries after a random backoff, so there are no deadlocks. A prepared participant
//! keeps its locks and polls until it learns the outcome. Unknown transfers are presumed aborted.
//!
//! Invariant: the sum of all balances and money in flight is constant (`ledger.rs`).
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
