//! Scenario keywords of the toy lab, with their help texts.

use shardlab_base::text::KeywordDoc;

/// Statements that declare a cluster.
pub const STATEMENTS: &[KeywordDoc] = &[("toy", "a token ring")];

pub const EXAMPLES: &[KeywordDoc] = &[("toy", "toy      a: 3 nodes, every 100ms")];

pub const OPTIONS: &[KeywordDoc] = &[
    ("nodes", "number of nodes: 3 nodes"),
    ("every", "time that each node holds the token: every 100ms"),
];

/// Lab-specific commands. Each help text ends with an example.
pub const COMMANDS: &[KeywordDoc] = &[("hold", "delay a node's pending token pass: hold n2 500ms")];

/// Events that can trigger a `when` statement.
pub const EVENTS: &[KeywordDoc] = &[("passed", "a node passes the token to its successor")];

pub const METRICS: &[KeywordDoc] = &[("passes", "number of token passes")];

pub const INVARIANTS: &[KeywordDoc] = &[("one-token", "at most one node has the token")];

pub const SUGGESTED_EXPECTATION: &str = "expect one-token";
