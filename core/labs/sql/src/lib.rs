//! A distributed SQL database on the simulated network.
//!
//! - `clients` run scripts and workloads over connections to the gateways.
//! - Each `gateway` is stateless. It plans statements and coordinates their transactions.
//! - Each `server` hosts Raft groups. Data groups hold the shards, and the controller group holds
//!   the shard map, the catalog and the timestamp oracle.
//!
//! `shardlab_sql` defines the transaction protocol and `shardlab_sharding` replicates and moves the
//! shards. This crate connects the two, and adds routing, timeouts, costs and checkers.
//!
//! The [`parts`] around the database, such as caches and consumers, are a crate of their own, which
//! `hosting` connects to this one.
#![no_std]

extern crate alloc;

pub mod bugs;
pub mod build;
pub mod clients;
pub mod command;
pub mod config;
pub mod cost;
pub mod display;
pub mod dry_run;
pub mod event;
pub mod fill;
pub mod gateway;
pub mod geography;
pub mod heat;
mod hosting;
pub mod inspect;
pub mod invariants;
pub mod keywords;
pub mod machine;
pub mod message;
pub mod metrics;
pub mod server;
pub mod service;
pub mod setup;
pub mod spec;
pub mod statement_view;
pub mod view_model;
pub mod waterfall;
mod work;

pub use event::SqlEvent;
pub use machine::Process;
pub use message::{Message, Request, Timer};
pub use shardlab_lab_sql_parts as parts;
pub use spec::Spec;

use shardlab_runtime::lab::{Formatters, Lab, LabInfo, Registration};

/// This lab's entry for a [`Registry`](shardlab_runtime::lab::Registry).
pub static LAB: Registration = Registration::of::<Process>();

impl Lab for Process {
    type Spec = Spec;
    type Event = SqlEvent;
    type Metrics = metrics::SqlMetrics;
    type Monitor = invariants::Checkers;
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
