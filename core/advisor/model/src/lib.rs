//! The advisor's inputs, designs and reports, as plain data.
//!
//! `input` describes the user's database, `design` a way to shard it, and `report` the advisor's
//! answer. `commands` lists the shell commands that produce the input files.
//!
//! A *template* is a statement with parameters in place of its values, and a *call* is one
//! execution of it. A *reference table* is copied to every shard. The tables of a *co-location
//! group* are sharded by the same identifier, so that rows with equal keys share a shard. A
//! *backfill* gives a table its parent's shard key as a new column. A *global index* finds rows by
//! a column other than the shard key without asking every shard. A *pin* is a choice that the user
//! has fixed. The *baseline* is the design that shards each table by the first column of its
//! primary key.
//!
//! Names are unquoted and case-sensitive. A *share* is a fraction from 0 to 1.
#![no_std]

extern crate alloc;

mod commands;
mod design;
mod input;
mod report;

pub use commands::{COMMANDS, InputCommand};
pub use design::*;
pub use input::*;
pub use report::*;
pub use shardlab_routing::Route;
