//! A partitioned key-value store with online rebalancing, for any placement strategy.
//!
//! A controller owns the epoch-numbered cluster map. Storage nodes replicate writes and migrate
//! keys; clients route by their cached map. A topology change takes three epochs:
//!
//! 1. Streaming: current owners copy keys, and forward new writes, to the future owners.
//! 2. Draining: the new map is active, and the controller waits until no node uses the old one.
//! 3. Settled: former owners drop the keys that moved, once the new owners confirm their copies.
//!
//! A write is acknowledged once it is durable on every serving owner. Nodes adopt newer maps
//! immediately and reject replication from older epochs, so no write is acknowledged under a map
//! that its owners have replaced.
//!
//! A read asks one owner, which answers under a lease from the controller or after checking its
//! epoch with the other owners. The controller is a single machine rather than a consensus group.
//!
//! The protocol is in [`system::controller`], [`system::storage`] and, for clients, [`system::router`]. Each of these state
//! machines sees only its own inputs, never another node's state, the simulator or the trace.
//!
//! # Terms
//!
//! - The *cluster map* lists the *members* and assigns keys to them. Its version is its *epoch*. A
//!   key's *owners* are the members that should hold its replicas, and the first is its *primary*.
//!   The *table* is the explicit assignment of partitions that some strategies keep.
//! - A member is *serving* if it takes part in reads and writes. It is *suspected* after missed
//!   heartbeats, and *catching up* from its return until it has the writes that it missed.
//! - A *task* is one topology change, such as a join, or a *group* of changes that share one
//!   migration. It is *blocked* while it could leave a key without an up-to-date owner, and the
//!   nodes that it waits for are its *blockers*.
//! - To *stream* is to copy keys in batches to new or returning owners. An *offer* is the list of
//!   keys and versions with which a node checks that the owners have what it holds.
//! - An *incarnation* of a node lasts from one boot to the next crash. A *weight* is a node's
//!   relative share of the keys, in hundredths of the default.
//! - The owner that receives a client's write *coordinates* it, and gives it a *version*: a
//!   timestamp from the shared *version clock*, followed by its own ID. The highest version wins.
//! - When a member stops serving, the controller raises the map's `version_floor`, which is the
//!   lowest timestamp of any new write, and records it as that member's `synced_until`. Every write
//!   that the member misses is thus dated at or after `synced_until`.
//! - A key's *position* is its hash. A client numbers its operations with an `op`, and a node
//!   numbers its requests to other nodes with a `request_id`. `me` is the local node.
//! - A *step* is a node's handling of one message or timer. Whatever follows a disk write in the
//!   same step waits until that write is durable. A *fence* makes it wait in the same way for the
//!   writes of earlier steps.
//!
//! [`shardlab_runtime`] defines the terms that all labs share, such as *scenario*, *trace*,
//! *ledger* and *planted bug*.
#![no_std]

extern crate alloc;

pub mod check;
pub mod language;
pub mod system;
pub mod view;

pub use language::spec::Spec;
pub use system::machine::{Config, Disk, Durable, Process};
pub use system::map::{
    ClusterMap, Member, MigrationPhase, OwnershipMap, RingMemberStatus, TableEdit, TopologyTask,
};
pub use system::message::{Batch, Message, Request, RingEvent, Timer, Write};

use shardlab_runtime::lab::{BugDoc, Formatters, KeyValueHooks, Lab, LabInfo};

/// This lab's entry for a [`Registry`](shardlab_runtime::lab::Registry).
#[cfg(not(test))] // Unit tests would compile the whole lab a second time.
pub static LAB: shardlab_runtime::lab::Registration =
    shardlab_runtime::lab::Registration::of::<Process>();

impl Lab for Process {
    type Spec = Spec;
    type Event = RingEvent;
    type Metrics = check::metrics::RingMetrics;
    type Monitor = check::invariants::DiskFaultMonitor;
    type Invariant = check::invariants::NoInvariant;
    type Bug = system::bugs::Bug;

    const INFO: &LabInfo = &language::build::INFO;
    const BUGS: &[BugDoc<system::bugs::Bug>] = system::bugs::BUGS;
    const KEY_VALUE: Option<&dyn KeyValueHooks<Self>> = Some(&language::key_value::Hooks);
    // `trigger` maps an event to its keyword in a scenario's `when` statement, and `marker` to its
    // symbol on the timeline.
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
