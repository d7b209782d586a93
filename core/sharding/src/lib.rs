//! Sharding on multi-Raft with online shard migration, generic over the data that a shard holds.
//!
//! The [`controller`] is a Raft group that publishes configurations, numbered by consecutive
//! *epochs*, which assign shards to groups. Group leaders poll for them and adopt each one in order
//! through their logs ([`store`]), so all replicas agree on when a shard is served.
//!
//! A user implements [`Service`] for its replicated data and [`Handler`] for its client protocol,
//! and embeds a [`Server`] in its own `Machine`.
//!
//! **Invariant:** the source deletes a shard only after the target has committed all of it.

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
pub mod heat;
pub mod keywords;
pub mod message;
pub mod migration_control;
pub mod region_table;
pub mod routing_hint;
pub mod server;
pub mod service;
pub mod store;
pub mod topology;

pub use server::{Handler, Server};
pub use service::Service;
