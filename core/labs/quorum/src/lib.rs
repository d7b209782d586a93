//! A leaderless replicated store after Dynamo (DeCandia et al., SOSP 2007) and Cassandra (Lakshman
//! and Malik, 2010). Each key has N replicas; a write waits for W of them and a read for R.
//!
//! Any replica can coordinate, and a client tries the next one on timeout. Concurrent writes are
//! kept as siblings or resolved by last write wins on client timestamps. Replicas converge through
//! hinted handoff, read repair and Merkle-tree anti-entropy. Deletes write tombstones, which are
//! purged after a grace period.
//!
//! Unlike Dynamo, the ring is fixed and reads never consult hints. Failures are detected by
//! timeouts and, optionally, by gossip.
//!
//! The protocol is in [`system::node`] and, for clients, in [`system::router`]. Both build on the data structures
//! of [`system::replication`], and [`check::invariants`] checks them. A node's state machine sees only its inputs,
//! never another node, the simulator or the trace.
//!
//! # Terms
//!
//! - A key's *position* is its hash, which places it on the consistent-hash ring. The *layout* is
//!   that ring. It gives each key a *preference list*: N *replicas*, followed by all other nodes,
//!   which are the key's *fallbacks*.
//! - The *coordinator* of an operation is the node to which the client sent it. The client numbers
//!   its operations with an `op`. A node numbers its requests to other nodes with a `token`, which
//!   the reply repeats. This is unrelated to the tokens of the ring.
//! - An *incarnation* of a node or client lasts from one boot to the next crash.
//! - A write has a *version*, which is a timestamp from its client's wall clock. It also has a
//!   *dot*, which identifies it by its writer and a counter. A *causal context* is a set of dots,
//!   kept as a version vector. A write *supersedes* the writes in the context that it carries.
//! - A *cell* is a value or a tombstone with its version. *Siblings* are cells of one key of which
//!   none supersedes another. `Cells` are a key's siblings with their causal context, and a
//!   *record* is a key with its `Cells`.
//! - Under *last write wins* (`lww`), a key has no siblings, because only the cell with the
//!   greatest version is kept.
//! - A *hint* is a write that one node, its *holder*, keeps for an unreachable replica, its
//!   *target*. In a *sloppy quorum*, hints on fallbacks count toward W.
//! - A tombstone is *expired* once its version is older than the *grace period*, `gc_grace`. To
//!   *purge* it is to remove it for good.
//! - A node *rebuilds* a wiped or corrupted disk by fetching its records from its peers.
//! - A *step* is a node's handling of one message or timer. The sends, timers and writes that
//!   follow a disk write in the same step wait until that write is durable. A *fence* makes them
//!   wait in the same way for the writes of earlier steps.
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
pub use system::machine::{Config, Durable, Process};
pub use system::message::{Message, QuorumEvent, Request, Timer, Write};

use shardlab_runtime::lab::{BugDoc, Formatters, KeyValueHooks, Lab, LabInfo, Registration};

/// This lab's entry for a [`Registry`](shardlab_runtime::lab::Registry).
pub static LAB: Registration = Registration::of::<Process>();

impl Lab for Process {
    type Spec = Spec;
    type Event = QuorumEvent;
    type Metrics = check::metrics::QuorumMetrics;
    type Monitor = check::invariants::QuorumMonitor;
    type Invariant = check::invariants::QuorumInvariant;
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

#[cfg(test)]
mod tests;
