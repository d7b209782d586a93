//! Scenario keywords of the toy lab, with their help texts.

use shardlab_base::text::KeywordDoc;

/// Statements that declare a cluster.
pub const STATEMENTS: &[KeywordDoc] = &[("toy", "nodes in a circle that hand a token on")];

pub const EXAMPLES: &[KeywordDoc] = &[("toy", "toy      a: 3 nodes, every 100ms")];

pub const OPTIONS: &[KeywordDoc] = &[
    ("nodes", "how many nodes: 3 nodes"),
    ("every", "how long a node keeps the token: every 100ms"),
];

/// Lab-specific commands. Each help text ends with an example.
pub const COMMANDS: &[KeywordDoc] = &[("hold", "a node keeps the token for longer: hold n2 500ms")];

/// Events that can trigger a `when` statement.
pub const EVENTS: &[KeywordDoc] = &[("passed", "a node hands the token on")];

pub const METRICS: &[KeywordDoc] = &[("passes", "how often the token was handed on")];

pub const INVARIANTS: &[KeywordDoc] = &[("one-token", "at most one node has the token")];

pub const SUGGESTED_EXPECTATION: &str = "expect one-token";
