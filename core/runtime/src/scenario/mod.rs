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
//! Each line is a statement: `[when] [subject:] keyword arguments options`. `#` starts a comment,
//! and an indented line continues the previous one. `parse` returns a scenario and diagnostics;
//! `print` writes the canonical form.
//!
//! In the example, `at 1s` is a `when` clause. A subject names the client or cluster that a
//! statement applies to, as in `c1: delete x`.
//!
//! Invariant: `parse` and `print` never panic or take more than linear time, and valid statements
//! run even if others have errors.

pub mod aliases;
pub mod ast;
pub mod check;
mod clock;
pub mod cluster;
pub mod complete;
pub mod cost;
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
pub mod rewrite;
pub mod scale;
pub mod vary;

pub use ast::{
    Assertion, ClusterSpec, Command, Comparison, Expectation, Expected, LoadSource, LoadSpec,
    LocationSpec, MessageTarget, MetricName, Scenario, Statement, Subject, TargetedCommand,
    TemporalQuantifier, TrafficSpec, When,
};
pub use complete::{Completion, complete, highlight};
pub use cost::MAX_PLACEMENT_COST;
pub use interleave::Interleavings;
pub use link::{LinkError, decode_link, encode_link};
pub use parse::parse;
pub use print::print;
pub use rewrite::{Edit, apply_edit};
pub use shardlab_base::text::Diagnostic;
