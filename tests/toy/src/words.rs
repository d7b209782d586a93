//! Scenario keywords of the toy lab, with their help texts.

use shardlab_base::text::Entry;

/// Statements that declare a cluster.
pub const STATEMENTS: &[Entry] = &[("toy", "nodes in a circle that hand a token on")];

pub const EXAMPLES: &[Entry] = &[("toy", "toy      a: 3 nodes, every 100ms")];

pub const OPTIONS: &[Entry] = &[
    ("nodes", "how many nodes: 3 nodes"),
    ("every", "how long a node keeps the token: every 100ms"),
];

/// Lab-specific commands. Each help text ends with an example.
pub const ORDERS: &[Entry] = &[("hold", "a node keeps the token for longer: hold n2 500ms")];

/// Events that can trigger a `when` statement.
pub const EVENTS: &[Entry] = &[("passed", "a node hands the token on")];

pub const METRICS: &[Entry] = &[("passes", "how often the token was handed on")];

pub const LAWS: &[Entry] = &[("one-token", "at most one node has the token")];

pub const CLAIM: &str = "expect one-token";
