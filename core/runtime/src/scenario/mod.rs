//! The scenario language, which describes clusters, a schedule of commands and expectations.
//!
//! ```text
//! title Four shards become five
//! ring b: 4 nodes, 150 vnodes
//! load 1000 keys "user:{n}", values 1kB
//! at 1s join n5
//! expect moved in 15%..25%
//! ```
//!
//! Each line has the form `[timing clause] [subject:] keyword arguments options`. `#` starts a
//! comment, and an indented line continues the previous one. [`parse()`] returns a scenario and
//! diagnostics, and [`print()`] writes the canonical form.
//!
//! Invariant: `parse` and `print` never panic, limits on the size of the text bound their work, and
//! valid statements run even if others have errors.
//!
//! # Terms
//!
//! The crate root defines the general terms, such as *lab* and *nemesis*. This module adds these:
//!
//! - A *declaration*, or *header*, is an untimed line that applies to the whole scenario, such as
//!   `seed 7` or `ring b: 4 nodes`.
//! - A *command* is an action such as `join n5`, and its *timing clause*, such as `at 1s`, says
//!   when it executes.
//! - A *subject* names the client, session or cluster that a command addresses, as `c1` does in
//!   `c1: delete x`. In an expectation it names what is measured, as `b` does in `moved(b)`.
//! - A *qualifier* is the name before a dot, such as the cluster `b` in `b.n1`.
//! - A *node set* is a named list of nodes, declared by `group`, `rack` or `region`. Racks and
//!   regions are *locations*.
//! - A *replica group*, such as `g1`, is a part of a sharded cluster, and is no node set.
//! - A *session* here is a scripted database connection, such as `t1`. A *session step* is one of
//!   its commands, such as `t1: commit`.
//! - A *span* is a pair of byte offsets, the start and the exclusive end, in the scenario's text.
//!
//! The parsers read tokens through a `Reader`. Its `accept` consumes a token if it is next, and the
//! string passed to methods such as `word` or `duration` describes the expected value for error
//! messages.

pub mod aliases;
pub mod ast;
pub mod change;
pub mod check;
mod clock;
pub mod closeup;
pub mod cluster;
pub mod complete;
pub mod cost;
mod diagnostics;
pub mod end;
pub mod evidence;
pub mod expectation;
pub mod header;
mod implicit;
pub mod interleave;
pub mod keywords;
pub mod link;
pub mod nemesis;
mod no_effect;
pub mod operation;
pub mod parse;
pub mod parse_command;
pub mod print;
pub mod reference;
pub mod removed;
pub mod replica_groups;
mod required_labs;
pub mod rewrite;
pub mod scale;
pub mod vary;
pub mod what_if;

pub use ast::{
    Assertion, ClusterSpec, Command, Comparison, Expectation, Expected, LoadSource, LoadSpec,
    LocationSpec, MessageTarget, MetricName, Scenario, Statement, Subject, TargetedCommand,
    TemporalQuantifier, TrafficSpec, When,
};
pub use complete::{Completion, Highlight, complete, highlight};
pub use cost::MAX_PLACEMENT_COST;
pub use interleave::Interleavings;
pub use link::{LinkError, decode_link, encode_link};
pub use parse::{ParsedScenario, parse};
pub use print::print;
pub use required_labs::required_labs;
pub use rewrite::{Edit, apply_edit};
pub use shardlab_base::text::Diagnostic;
