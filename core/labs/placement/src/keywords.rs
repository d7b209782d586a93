//! Scenario keywords of this lab, with their help texts.

use shardlab_base::text::KeywordDoc;

pub const STATEMENTS: &[KeywordDoc] = &[(
    "place",
    "placement analysis: where a strategy puts up to a million keys, without machines",
)];

pub const EXAMPLES: &[KeywordDoc] = &[("place", "place    a: jump, 10 nodes")];

pub const METRICS: &[KeywordDoc] = &[
    (
        "expected-moved",
        "the share of all keys that theory expects to move, in a placement analysis",
    ),
    (
        "fan-out",
        "nodes that a query for neighbouring keys asks, in the mean, in a placement analysis",
    ),
    ("memory", "bytes that a router must remember, in a placement analysis"),
    (
        "arc",
        "the share of all places that a node owns, whatever keys there are, in a placement analysis",
    ),
    ("receiving-nodes", "nodes that took keys over in the last change, in a placement analysis"),
    ("hottest", "the share of all keys that the most frequent one has, in a placement analysis"),
    ("distinct", "how many different keys there are, in a placement analysis"),
];

pub const INVARIANTS: &[KeywordDoc] = &[];

pub const SUGGESTED_EXPECTATION: &str = "expect balance < 1.5";
