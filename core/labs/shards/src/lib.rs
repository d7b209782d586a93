//! A sharded key-value store on multi-Raft with online shard migration, in the style of MIT
//! 6.5840's shardkv and TiKV.
//!
//! The controller is a Raft group on dedicated nodes. It publishes configurations, numbered by
//! consecutive *epochs*, that assign shards to groups. Group leaders poll for them and adopt each
//! one in order through their logs (`store`), so all replicas agree on when a shard starts or stops
//! being served. Clients route by a cached configuration and refresh it when rejected (`router`).
//!
//! A migration moves a shard from a *source* group to a *target* group in chunks (`chunk`), by one
//! of five strategies (`strategy`). Versions, locks and the deduplication table move with the keys,
//! so a retry at the target is not executed twice (`data`). Other shards stay available.
//!
//! Not implemented: reads that bypass the log, and transactions other than blind two-key writes
//! (`data::locks`).
//!
//! **Invariant:** the source deletes a shard only after the target has committed all of it.
#![no_std]

extern crate alloc;

mod app;
mod breaker;
pub mod bugs;
pub mod build;
mod caused;
pub mod configuration;
pub mod controller;
pub mod copy;
pub mod course;
pub mod data;
pub mod estate;
pub mod fact;
pub mod heat;
pub mod law;
pub mod machine;
pub mod measure;
pub mod message;
pub mod monitor;
pub mod orders;
pub mod outage;
pub mod pace;
pub mod reach;
pub mod region;
pub mod server;
pub mod spec;
pub mod store;
pub mod stream;
pub mod tell;
pub mod view_model;
pub mod way;
pub mod whereabouts;
pub mod words;

pub use app::{Command, Happened, Shards, State};
pub use machine::{Config, Process};
pub use message::{Message, Note, Request, Timer};
pub use spec::Spec;

use shardlab_runtime::lab::{Formatters, Lab, LabInfo, Registration};

/// This lab's entry for a [`Registry`](shardlab_runtime::lab::Registry).
pub static LAB: Registration = Registration::of::<Process>();

impl Lab for Process {
    type Spec = Spec;
    type Event = Note;
    type Counts = measure::Measures;
    type Laws = law::Laws;
    type Law = law::Law;
    type Bug = bugs::Bug;

    const INFO: &LabInfo = &build::INFO;
    const BUGS: &[(bugs::Bug, &str, &str)] = bugs::BUGS;
    const FORMAT: Formatters<Self> = Formatters {
        state: fact::rows,
        disk: fact::on_disk,
        message: tell::message,
        message_kind: Message::kind,
        message_form: Message::form,
        timer: tell::timer,
        request: tell::request,
        event: tell::note,
        trigger: tell::happening,
        mark: tell::mark,
    };
}
