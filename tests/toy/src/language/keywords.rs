//! Scenario keywords of the toy lab, with their help texts.

use shardlab_base::text::{CommandDoc, InvariantDoc, KeywordDoc, KeywordExample, MetricDoc};
use shardlab_base::{command_doc, keyword_doc};

/// Statements that declare a cluster.
pub const STATEMENTS: &[KeywordDoc] = &[KeywordDoc::new("toy", "a token ring")];

pub const EXAMPLES: &[KeywordExample] =
    &[KeywordExample::new("toy", "toy      a: 3 nodes, every 100ms")];

pub const OPTIONS: &[KeywordDoc] = &[
    keyword_doc!("nodes", "number of nodes", "3 nodes"),
    keyword_doc!("every", "time that each node holds the token", "every 100ms"),
];

/// Lab-specific commands.
pub const COMMANDS: &[CommandDoc] =
    &[command_doc!("hold", "delay a node's pending token pass", "hold n2 500ms")];

/// Events that can trigger a `when` statement.
pub const EVENTS: &[KeywordDoc] =
    &[KeywordDoc::new("passed", "a node passes the token to its successor")];

pub const METRICS: &[MetricDoc] =
    &[MetricDoc::count("passes", "number of token passes", "the token was passed {value} time[s]")];

pub const INVARIANTS: &[InvariantDoc] = &[InvariantDoc {
    keyword: "one-token",
    help: "at most one node has the token",
    held: "at most one node had the token",
    violated: "several nodes had the token at once",
}];

pub const SUGGESTED_EXPECTATION: &str = "expect one-token";
