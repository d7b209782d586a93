//! Scenario keywords of this lab, with their help texts.

use shardlab_base::text::KeywordDoc;

pub const STATEMENTS: &[KeywordDoc] = &[("ids", "nodes that make unique ids")];

pub const EXAMPLES: &[KeywordDoc] =
    &[("ids", "ids      a: snowflake, 3 nodes, 1000/s each, 10000 ids")];

/// Triggers for `when`.
pub const EVENTS: &[KeywordDoc] = &[
    ("exhausted", "a node has given all ids of a millisecond"),
    ("refuses", "a node makes no id, as its clock went back"),
    ("waiting", "a node waits for its clock to catch up before it makes ids"),
];

pub const METRICS: &[KeywordDoc] = &[
    ("ids", "ids made"),
    ("collisions", "ids that had been made before"),
    ("out-of-order", "ids below one that was made before"),
    ("refused", "asks for an id that were refused"),
    ("waits", "asks for an id that had to wait"),
    ("traceable", "the share of ids whose bits name the node that made them"),
    ("time-error", "how far the time in an id was from the true time, at most"),
    ("leaves-touched", "leaves of an index that a thousand new ids touch, in the mean"),
    ("splits", "leaves of the index that were split"),
    ("fill", "how full the leaves of the index are"),
    ("at-the-end", "the share of new ids that went into the last leaf of the index"),
];

pub const DURATION_METRICS: &[&str] = &["time-error"];

pub const INVARIANTS: &[KeywordDoc] = &[("unique", "no id is made twice")];

pub const SUGGESTED_EXPECTATION: &str = "expect unique";
