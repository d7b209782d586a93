//! Deterministic discrete-event simulator for networks, disks, clocks and faults.
//!
//! `World` pops the next message, timer or disk completion, advances virtual time, calls
//! `Machine::step` and schedules the resulting effects. Every event is recorded with its cause and
//! folded into the trace hash. Machines observe faults only through their inputs.
//!
//! Processing is instantaneous unless a node has a CPU cost. Messages then queue and are delivered
//! when their service time ends. Timers, disk completions and requests bypass that queue, so load
//! delays replies but not heartbeats. A pause suspends the queue and a crash drops it. An optional
//! NIC limit serializes all of a node's outgoing messages.
//!
//! **Invariant:** the simulator and the protocols know each other only through
//! `shardlab_base::machine`.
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
pub use trace::{Event, Fault, LossReason, NO_CAUSE, SimEventKind, Trace, Unhashed};
pub use world::{CpuLoad, InFlightMessage, MessageFault, NodeCostChange, PowerState, World};
