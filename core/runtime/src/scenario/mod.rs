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
//! Invariant: neither panics or takes more than linear time, and valid statements run even if
//! others have errors.

pub mod book;
pub mod check;
mod clock;
pub mod cluster;
pub mod command;
pub mod complete;
mod effect;
pub mod expectation;
pub mod interleave;
pub mod link;
pub mod nemesis;
pub mod operation;
pub mod parse;
pub mod print;
pub mod replicas;
pub mod rewrite;
pub mod table;
pub mod vary;
pub mod verb;
pub mod word;
pub mod work;
pub mod world;

pub use command::{
    Claim, ClusterSpec, Command, Comparison, Expectation, Expected, LoadSource, LoadSpec,
    MetricName, Mood, OwnOrder, Scenario, SiteSpec, Statement, Subject, TrafficSpec, When,
};
pub use complete::{Completion, complete, highlight};
pub use interleave::Interleavings;
pub use link::{LinkError, link_of, text_of};
pub use parse::parse;
pub use print::print;
pub use rewrite::{Edit, rewritten};
pub use shardlab_base::text::Diagnostic;
pub use work::WORK_MAX;
