//! Scenario keywords of the ID generator lab, with their help texts. The index metrics describe a
//! B-tree index into which the generated IDs are inserted.

use shardlab_base::text::{InvariantDoc, KeywordDoc, KeywordExample, MetricDoc};

pub const STATEMENTS: &[KeywordDoc] = &[KeywordDoc::new(
    "ids",
    "a cluster of unique ID generators, which never stop with `unlimited ids`",
)];

pub const EXAMPLES: &[KeywordExample] =
    &[KeywordExample::new("ids", "ids      a: snowflake, 3 nodes, 1000/s each, 10000 ids")];

/// Events that a scenario can react to with a `when` statement.
pub const EVENTS: &[KeywordDoc] = &[
    KeywordDoc::new(
        "exhausted",
        "a node exhausts its sequence numbers for the current millisecond",
    ),
    KeywordDoc::new(
        "id-rejected",
        "a node rejects requests because its clock moved backwards or an ID field overflowed",
    ),
    KeywordDoc::new("waiting", "a node defers requests until its clock catches up"),
];

pub const METRICS: &[MetricDoc] = &[
    MetricDoc::count("ids", "IDs generated", "{subject} generated {count} ID[s]")
        .with_example("> 1000"),
    MetricDoc::count(
        "collisions",
        "duplicate IDs generated",
        "{subject} generated {count} duplicate ID[s]",
    ),
    MetricDoc::count(
        "out-of-order",
        "IDs smaller than one that was handed out earlier",
        "{subject} generated {count} ID[s] out of order",
    ),
    MetricDoc::count("refused", "ID requests rejected", "{subject} refused {count} ID request[s]"),
    MetricDoc::count("waits", "ID requests deferred", "{count} ID request[s] had to wait")
        .with_title("ID requests that had to wait"),
    MetricDoc::fraction(
        "traceable",
        "fraction of IDs that encode the node that generated them",
        "{value} of the IDs revealed which node made them",
    )
    .with_title("IDs that reveal their node")
    .with_example("> 99%"),
    MetricDoc::time(
        "time-error",
        "maximum error of an ID's timestamp when it was generated",
        "the largest error in an ID's timestamp was {value}",
    ),
    MetricDoc::ratio(
        "leaves-touched",
        "mean number of index leaf pages touched per 1,000 inserts",
        "{subject} touched {value} index page[s] per 1,000 inserts",
    )
    .with_example("< 20"),
    MetricDoc::count("splits", "index leaf page splits", "{subject} split {count} index page[s]"),
    MetricDoc::fraction(
        "fill",
        "fill factor of the index leaf pages",
        "index pages were {value} full",
    )
    .with_example("> 60%"),
    MetricDoc::fraction(
        "rightmost-inserts",
        "fraction of inserts into the rightmost index leaf page",
        "{value} of the inserts went to the last index page",
    )
    .with_example("> 90%"),
];

pub const INVARIANTS: &[InvariantDoc] = &[InvariantDoc {
    keyword: "unique",
    help: "no ID is generated twice",
    held: "every ID was unique",
    violated: "IDs collided ({value})",
}];

pub const SUGGESTED_EXPECTATION: &str = "expect unique";
