//! The words that keys on paper bring into the language.

use shardlab_base::text::Entry;

/// Words that bring it into being.
pub const STATEMENTS: &[Entry] = &[(
    "place",
    "placement analysis: where a strategy puts up to a million keys, without machines",
)];

/// Such statements.
pub const EXAMPLES: &[Entry] = &[("place", "place    a: jump, 10 nodes")];

/// What can be measured.
pub const METRICS: &[Entry] = &[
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

/// Laws by name: none.
pub const LAWS: &[Entry] = &[];

/// What one may expect at first.
pub const CLAIM: &str = "expect balance < 1.5";
