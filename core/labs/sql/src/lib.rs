//! Sharded SQL on the simulated network: a gateway, shards and scripted clients.
//!
//! `shardlab_sql` plans each statement as rounds of shard requests. This lab sends them as
//! messages, and charges for bytes transferred and rows scanned.
//!
//! **Concurrency.** Outside transactions, queries run concurrently and a write runs alone, so
//! execution is serializable.
//!
//! **Transactions.** Shards buffer uncommitted writes and the gateway holds all locks. Commit is
//! two-phase: the shards prepare durably, the gateway persists its decision, then the shards apply
//! it. An unresponsive shard aborts the transaction only before the decision. After a timeout or a
//! gateway restart, the transaction's statements fail up to COMMIT or ROLLBACK (`client.rs`).
//!
//! **Timeouts.** A statement that times out fails and names the unresponsive shards. A write that
//! can no longer be rolled back is instead reported as pending and retransmitted until every shard
//! acknowledges it, while other statements wait. The gateway persists such a write before sending
//! it, so it survives a crash.
//!
//! **Invariant:** every result matches that of a single-node database (`invariants.rs`).
#![no_std]

extern crate alloc;

pub mod bugs;
pub mod build;
pub mod client;
pub mod command;
pub mod cost;
pub mod display;
pub mod dry_run;
pub mod gateway;
pub mod inspect;
pub mod invariants;
pub mod keywords;
pub mod machine;
pub mod message;
pub mod metrics;
mod read_cost;
mod reference;
pub mod shard;
pub mod spec;
mod statement;
pub mod statement_view;
pub mod view_model;

pub use machine::Process;
pub use message::{Message, Request, SqlEvent, Timer};
pub use spec::Spec;

use shardlab_runtime::lab::{Formatters, Lab, LabInfo, Registration};

/// This lab's entry for a [`Registry`](shardlab_runtime::lab::Registry).
pub static LAB: Registration = Registration::of::<Process>();

impl Lab for Process {
    type Spec = Spec;
    type Event = SqlEvent;
    type Metrics = metrics::SqlMetrics;
    type Monitor = invariants::ResultChecker;
    type Invariant = invariants::SqlInvariant;
    type Bug = bugs::Bug;

    const INFO: &LabInfo = &build::INFO;
    /// Planted bugs, each with its scenario keyword and description.
    const BUGS: &[(bugs::Bug, &str, &str)] = bugs::BUGS;
    const FORMAT: Formatters<Self> = Formatters {
        state: inspect::describe_state,
        disk: inspect::describe_disk,
        message: display::message,
        message_kind: Message::kind,
        message_class: Message::class,
        timer: display::timer,
        request: display::request,
        event: display::event,
        // The name under which a scenario's `when` can wait for an event.
        trigger: display::trigger,
        marker: display::timeline_marker,
    };
}
