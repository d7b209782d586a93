//! A sharded key-value store on multi-Raft with online shard migration, in the style of MIT
//! 6.5840's shardkv and TiKV.
//!
//! The controller, the groups and the migration protocol come from [`shardlab_sharding`]. This lab
//! supplies the data ([`KvService`]) and the client protocol ([`server::KvHandler`]). Clients route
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
#![no_std]

extern crate alloc;

mod app;
mod availability;
mod breaker;
pub mod bugs;
pub mod build;
pub mod chunk;
pub mod data;
pub mod display;
pub mod heat;
pub mod inspect;
pub mod invariants;
mod key_value;
pub mod keywords;
pub mod machine;
pub mod message;
pub mod metrics;
pub mod monitor;
pub mod outage;
mod preload;
pub mod progress;
mod read_attribution;
pub mod region;
mod replication;
pub mod router;
pub mod server;
pub mod spec;
pub mod store;
pub mod strategy;
pub mod stream;
pub mod usage;
pub mod view_model;

pub use app::{ApplyResult, KvCommand, KvOutput, KvService, ReplicaState, ShardCommand, ShardsApp};
pub use machine::{Config, Process};
pub use message::{Message, Request, ShardEvent, Timer};
pub use shardlab_sharding::{
    admin, configuration, controller, migration_control, routing_hint, topology,
};
pub use spec::Spec;

use shardlab_runtime::lab::{Formatters, KeyValueHooks, Lab, LabInfo, Registration};

/// This lab's entry for a [`Registry`](shardlab_runtime::lab::Registry).
pub static LAB: Registration = Registration::of::<Process>();

impl Lab for Process {
    type Spec = Spec;
    type Event = ShardEvent;
    type Metrics = metrics::ShardMetrics;
    type Monitor = invariants::ShardCheckers;
    type Invariant = invariants::ShardInvariant;
    type Bug = bugs::Bug;

    const INFO: &LabInfo = &build::INFO;
    const BUGS: &[(bugs::Bug, &str, &str)] = bugs::BUGS;
    const KEY_VALUE: Option<&dyn KeyValueHooks<Self>> = Some(&key_value::Hooks);
    const FORMAT: Formatters<Self> = Formatters {
        state: inspect::state_rows,
        disk: inspect::disk_summary,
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
