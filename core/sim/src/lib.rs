//! Deterministic discrete-event simulator for networks, disks, clocks and faults.
//!
//! `World` pops the next message, timer or disk completion, advances virtual time, calls
//! `Machine::step` and schedules the resulting effects. Every event is recorded with its cause and
//! folded into the trace hash. Machines observe faults only through their inputs.
//!
//! **Invariant:** the simulator and the protocols know each other only through
//! `shardlab_base::machine`, which defines *machine*, *input* and *effect*.
//!
//! # Terms
//!
//! - *True time* is the simulator's own time. A node sees only its clocks, which may be wrong.
//! - A *scheduled event* is something that is yet to happen, and a *trace event* records something
//!   that has. The *cause* of a trace event is the sequence number of the one that led to it.
//! - The *trace hash* combines the digests of all trace events, so that runs can be compared.
//! - A *scenario* is the user's script of a run. The runtime executes it by calling `World`.
//! - A node's *incarnation* counts its crashes.
//! - A write is *pending* until the disk acknowledges it, and *durable* once it would survive a
//!   crash. Normally both happen at once. A disk with a *lying fsync* acknowledges early, and the
//!   write is *unsynced* in between. A *torn* write has reached the disk only in part.
//! - A *fence* is an effect that waits for all pending writes of its node.
//! - A *slowdown* multiplies delays and is given in percent, so that 100 is normal speed.
//! - Probabilities and clock drift are given in parts per million (*ppm*).
//!
//! # Example
//!
//! Two runs with the same seed have the same trace hash:
//!
//! ```
//! use shardlab_base::{Duration, NodeId};
//! use shardlab_sim::ping::{Ping, PingConfig};
//! use shardlab_sim::{DiskProfile, LinkProfile, World};
//!
//! let run = |seed| {
//!     let mut world = World::<Ping>::new(seed, LinkProfile::default());
//!     let mut events = Vec::new();
//!     for id in 0..2 {
//!         let config = PingConfig { neighbour: NodeId(1 - id), interval: Duration::millis(10) };
//!         let rng_stream_id = u64::from(id);
//!         world.add_node(rng_stream_id, config, DiskProfile::default());
//!     }
//!     world.start(NodeId(0), &mut events);
//!     world.start(NodeId(1), &mut events);
//!     for _ in 0..100 {
//!         world.step(&mut events);
//!     }
//!     world.trace_hash()
//! };
//! assert_eq!(run(7), run(7));
//! ```
#![no_std]

extern crate alloc;

pub mod clock;
pub mod disk;
pub mod network;
pub mod ping;
pub mod queue;
pub mod trace;
pub mod world;

pub use clock::Clock;
pub use disk::DiskProfile;
pub use network::{LinkChange, LinkProfile};
pub use network::{LinkRule, Network, NetworkPartition, NodeSelector, SideNames};
pub use trace::{Event, Fault, LossReason, NO_CAUSE, SimEventKind, Unhashed};
pub use world::{
    CpuLoad, InFlightMessage, MessageFault, NodeCostChange, PowerState, ProcessedMessage, World,
};

/// The slowdown that changes nothing, in percent.
const NO_SLOWDOWN: u32 = 100;
