//! Atomic commit protocols, demonstrated on bank transfers across shards.
//!
//! The protocols are teaching models. The database in the SQL lab has its own two-phase commit.
//!
//! - `two-phase`: participants prepare, then the coordinator logs the decision.
//! - `percolator`: the primary shard's record decides; the coordinator has no log.
//! - `parallel`: a transfer is committed once all participants have prepared.
//! - `saga`: shards commit in turn; a failure compensates the earlier steps.
//! - `queued`: a saga that responds as soon as all debits have succeeded.
//! - `calvin`: a sequencer logs a total order, which shards run deterministically.
//! - `escrow`: one account's balance is divided among the shards; each pays only from its share.
//! - `counters`: like `escrow`, but a shard may exceed its share, which can overdraw the account.
//!
//! One state machine, `BankNode`, implements participant, coordinator and timestamp oracle. Each
//! `WalRecord` updates its `DurableState` in memory at once and on disk when the write completes,
//! so a restarted node resumes from exactly what it logged. With replicas, the WAL is a Raft log
//! (`group.rs`). See `auditors.rs` and `snapshot.rs` for reads.
//!
//! Locking is no-wait by default (but see `lock_wait.rs`): a participant votes no on a conflict and
//! the client retries after a random backoff, so there are no deadlocks. A prepared participant
//! keeps its locks and polls until it learns the outcome. Unknown transfers are presumed aborted.
//!
//! Invariant: the sum of all balances and money in flight is constant (`ledger.rs`).
#![no_std]

extern crate alloc;

mod atomicity_checker;
mod audit_checker;
mod audit_coverage;
pub mod auditors;
pub mod bugs;
pub mod build;
mod calvin;
mod client_coordinator;
pub mod clients;
pub mod clock;
pub mod command;
pub mod coordinator;
pub mod cost;
pub mod display;
pub mod escrow;
pub mod group;
pub mod inspect;
pub mod invariants;
pub mod keywords;
mod ledger;
pub mod lock_wait;
pub mod machine;
pub mod message;
pub mod metrics;
mod monitor;
pub mod node;
mod one_phase;
mod parallel;
mod participant;
mod percolator;
mod request_metrics;
mod routing;
mod saga;
pub mod sequence;
pub mod sequencer;
mod serializability;
pub mod settings;
pub mod snapshot;
pub mod spec;
pub mod timeline;
mod two_phase;
pub mod view_model;
pub mod wal;

pub use machine::Process;
pub use message::{BankEvent, Message, Request, Timer};
pub use spec::Spec;

use shardlab_runtime::lab::{Formatters, Lab, LabInfo, Registration};

/// This lab's entry for a [`Registry`](shardlab_runtime::lab::Registry).
pub static LAB: Registration = Registration::of::<Process>();

impl Lab for Process {
    type Spec = Spec;
    type Event = BankEvent;
    type Metrics = metrics::BankMetrics;
    type Monitor = invariants::BankMonitor;
    type Invariant = invariants::BankInvariant;
    type Bug = bugs::Bug;

    const INFO: &LabInfo = &build::INFO;
    const BUGS: &[(bugs::Bug, &str, &str)] = bugs::BUGS;
    const FORMAT: Formatters<Self> = Formatters {
        state: inspect::state_fields,
        disk: inspect::describe_disk,
        message: display::message,
        message_kind: Message::kind,
        message_class: Message::class,
        timer: display::timer,
        request: display::request,
        event: display::event,
        trigger: display::trigger,
        marker: display::marker,
    };
}
