//! Scenario keywords of the ID generator lab, with their help texts. The index metrics describe a
//! B-tree index into which the generated IDs are inserted.

use shardlab_base::text::KeywordDoc;

pub const STATEMENTS: &[KeywordDoc] = &[("ids", "a cluster of unique ID generators")];

pub const EXAMPLES: &[KeywordDoc] =
    &[("ids", "ids      a: snowflake, 3 nodes, 1000/s each, 10000 ids")];

/// Events that a scenario can react to with a `when` statement.
pub const EVENTS: &[KeywordDoc] = &[
    ("exhausted", "a node exhausts its sequence numbers for the current millisecond"),
    (
        "id-rejected",
        "a node rejects requests because its clock moved backwards or an ID field overflowed",
    ),
    ("waiting", "a node defers requests until its clock catches up"),
];

pub const METRICS: &[KeywordDoc] = &[
    ("ids", "IDs generated"),
    ("collisions", "duplicate IDs generated"),
    ("out-of-order", "IDs smaller than one that was handed out earlier"),
    ("refused", "ID requests rejected"),
    ("waits", "ID requests deferred"),
    ("traceable", "fraction of IDs that encode the node that generated them"),
    ("time-error", "maximum error of an ID's timestamp when it was generated"),
    ("leaves-touched", "mean number of index leaf pages touched per 1,000 inserts"),
    ("splits", "index leaf page splits"),
    ("fill", "fill factor of the index leaf pages"),
    ("rightmost-inserts", "fraction of inserts into the rightmost index leaf page"),
];

pub const DURATION_METRICS: &[&str] = &["time-error"];

pub const INVARIANTS: &[KeywordDoc] = &[("unique", "no ID is generated twice")];

pub const SUGGESTED_EXPECTATION: &str = "expect unique";
