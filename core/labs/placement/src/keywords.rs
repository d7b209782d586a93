//! Scenario keywords of the placement lab, with their help texts.

use shardlab_base::text::KeywordDoc;

pub const STATEMENTS: &[KeywordDoc] = &[(
    "place",
    "placement analysis: where a strategy puts up to a million keys, without simulating nodes",
)];

pub const EXAMPLES: &[KeywordDoc] = &[("place", "place    a: jump, 10 nodes")];

pub const METRICS: &[KeywordDoc] = &[
    ("expected-moved", "the theoretical share of keys moved, in a placement analysis"),
    ("fan-out", "the mean number of nodes per range query, in a placement analysis"),
    ("memory", "the size of the routing state in bytes, in a placement analysis"),
    (
        "arc",
        "the share of the hash space that a node owns, regardless of the actual keys, in a \
         placement analysis",
    ),
    (
        "receiving-nodes",
        "the number of nodes that received keys in the last change, in a placement analysis",
    ),
    ("hottest", "the share of rows with the most frequent key, in a placement analysis"),
    ("distinct", "the number of distinct keys, in a placement analysis"),
];

pub const INVARIANTS: &[KeywordDoc] = &[];

pub const SUGGESTED_EXPECTATION: &str = "expect balance < 1.5";
