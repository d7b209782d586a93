//! Sharding on multi-Raft with online shard migration, generic over the data that a shard holds.
//!
//! The [`controller`] decides which Raft group owns each shard. The groups poll it for its
//! decisions and apply them in order through their own logs ([`store`]), so all replicas of a group
//! agree on when a shard is served. When a shard changes owner, the two groups copy it between
//! themselves ([`server`]).
//!
//! A lab implements [`Service`] for its replicated data and [`Handler`] for its client protocol,
//! and embeds a [`Server`] in its own `Machine`.
//!
//! **Invariant:** the source deletes a shard only after the target has committed all of it.
//!
//! # Terms
//!
//! - A *shard* is the unit of data that moves. Under range sharding it covers a key range and is
//!   called a *region*, as in TiKV. Shards are written s0, s1 and so on.
//! - A *group* is a Raft group that stores shards. Groups are written g1, g2 and so on. A group's
//!   *machines* are the nodes of its replicas, and its *capacity* is its relative weight in
//!   percent. A *joining* group has capacity 0 until it has elected a leader.
//! - The *host* runs all the Raft replicas of one node. A *drained* node is marked to give up its
//!   leaders and replicas.
//! - The *controller* is one more Raft group. It publishes *configurations*, which assign shards to
//!   groups and groups to nodes. They are numbered by consecutive *epochs*, starting at 1.
//! - A group *adopts* a configuration by applying it from its log. It then *awaits* each shard that
//!   it owns but has not received, and is *settled* once it has all their data.
//! - The *base* is the oldest configuration that compaction has left in the [`history`].
//! - A shard's *owner* is the group that a configuration names. Its *holder* is the group that has
//!   its data now, which may still be a previous owner.
//! - A *migration* moves a shard from a *source* group to a *target* group, in *chunks*. The
//!   *cursor* is the position that the target's copy has reached.
//! - A copy proceeds in *rounds*: the first sends everything, and each later one sends the changes
//!   since the previous one began. A *pre-copy* runs while the source still serves the shard.
//! - At the *cutover*, the source stops serving and *freezes* the shard. It then sends the
//!   *handoff*, the state besides keys that the target needs in order to serve, such as locks.
//!   Finally, it *releases* (deletes) its copy.
//! - The *throttle* is the optional limit on the rate of migrations.
//! - The *trace hash* is the fingerprint of a run, which tests compare with recorded values.
//!   `tagged!` implements `Hash` with fixed variant numbers to keep it stable.

#![no_std]

extern crate alloc;

pub mod admin;
pub mod app;
pub mod applied;
pub mod bugs;
pub mod build;
pub mod catch_up;
pub mod cause;
pub mod chunk;
pub mod configuration;
pub mod controller;
pub mod display;
pub mod group_status;
pub mod heat;
pub mod history;
pub mod keywords;
pub mod message;
pub mod migration_control;
pub mod region_table;
pub mod request_cost;
pub mod routing_hint;
pub mod server;
pub mod service;
pub mod store;
pub mod topology;

pub use server::{Handler, Server};
pub use service::Service;
