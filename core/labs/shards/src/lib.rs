//! A sharded key-value store on multi-Raft with online shard migration, in the style of MIT
//! 6.5840's shardkv and TiKV.
//!
//! The controller, the groups and the migration protocol come from [`shardlab_sharding`]. This lab
//! supplies the data ([`KvService`]) and the client protocol ([`system::server::KvHandler`]). Clients route
//! by a cached configuration and refresh it when rejected (`router`).
//!
//! A migration moves a shard from a *source* group to a *target* group in chunks (`chunk`), by one
//! of five strategies (`strategy`). Versions and the deduplication table move with the keys, so a
//! retry at the target is not executed twice (`data`). Other shards stay available.
//!
//! Not implemented: reads that bypass the log, and writes to more than one key. The SQL lab runs
//! transactions on the same controller and migration protocol.
//!
//! **Invariant:** the source deletes a shard only after the target has committed all of it.
//!
//! # Terms
//!
//! [`shardlab_sharding`] defines the terms of sharding and migration: shard, region, group,
//! capacity, controller, configuration, epoch, adoption, owner, holder, source, target, chunk,
//! cursor, round, cutover and handoff. This lab adds the following.
//!
//! - An *item* is one version of a key. Every write raises its shard's *version*, and the item that
//!   it creates carries that number.
//! - A request's `op` is its client's sequence number for it, which retries reuse. The
//!   *deduplication table*, or *client state*, holds each client's latest `op` and its outcome.
//! - A *dual write* is a client's write that the source also sends to the target during a
//!   migration.
//! - A *snapshot read* sees the data as of a timestamp. Old versions are discarded up to the *GC
//!   horizon*, so reads below it are refused.
//! - The *planner* runs on the controller's leader, and splits, merges and moves shards by itself.
//!   *Load* is measured in operations per second.
//! - *Preloaded* keys are those that a scenario's `load` statement stores before the run.
//! - The *ledger* is the runtime's record of who holds each version of each key, from which it
//!   counts lost and unavailable keys. It treats a whole group as one holder.
//! - A *planted bug* is a deliberate error that a scenario can switch on to test the checkers.
//! - `seq` is the sequence number of a trace event.
#![no_std]

extern crate alloc;

pub mod check;
pub mod language;
pub mod system;
pub mod view;

pub use language::spec::Spec;
pub use shardlab_sharding::{
    admin, configuration, controller, migration_control, routing_hint, topology,
};
pub use system::app::{
    ApplyResult, KvCommand, KvOutput, KvService, ReplicaState, ShardCommand, ShardsApp,
};
pub use system::machine::{Config, Process};
pub use system::message::{Message, Request, ShardEvent, Timer};

use shardlab_runtime::lab::{BugDoc, Formatters, KeyValueHooks, Lab, LabInfo};

/// This lab's entry for a [`Registry`](shardlab_runtime::lab::Registry).
#[cfg(not(test))] // Unit tests would compile the whole lab a second time.
pub static LAB: shardlab_runtime::lab::Registration =
    shardlab_runtime::lab::Registration::of::<Process>();

impl Lab for Process {
    type Spec = Spec;
    type Event = ShardEvent;
    type Metrics = check::metrics::ShardMetrics;
    type Monitor = check::invariants::ShardCheckers;
    type Invariant = check::invariants::ShardInvariant;
    type Bug = system::bugs::Bug;

    const INFO: &LabInfo = &language::build::INFO;
    const BUGS: &[BugDoc<system::bugs::Bug>] = system::bugs::BUGS;
    const KEY_VALUE: Option<&dyn KeyValueHooks<Self>> = Some(&language::key_value::Hooks);
    const FORMAT: Formatters<Self> = Formatters {
        state: view::inspect::state_rows,
        disk: view::inspect::disk_summary,
        message: view::display::message,
        message_kind: Message::kind,
        message_class: Message::class,
        timer: view::display::timer,
        request: view::display::request,
        event: view::display::event,
        trigger: view::display::trigger,
        marker: view::display::marker,
    };
}
