//! Scenario keywords of the placement lab, with their help texts.

use shardlab_base::command_doc;
use shardlab_base::text::{CommandDoc, InvariantDoc, KeywordDoc, KeywordExample, MetricDoc};

pub const STATEMENTS: &[KeywordDoc] = &[KeywordDoc::new(
    "place",
    "placement analysis: where a strategy puts up to a million keys, without simulating nodes",
)];

pub const EXAMPLES: &[KeywordExample] =
    &[KeywordExample::new("place", "place    a: jump, 10 nodes")];

pub const COMMANDS: &[CommandDoc] = &[command_doc!(
    "explain",
    "show which partitions a query reads",
    "explain region = eu and user = 17"
)];

pub const METRICS: &[MetricDoc] = &[
    MetricDoc::fraction(
        "expected-moved",
        "the theoretical share of keys moved, in a placement analysis",
        "theory predicts that {value} of the keys move",
    )
    .with_example("in 18%..22%"),
    MetricDoc::ratio(
        "fan-out",
        "the mean number of nodes per range query, in a placement analysis",
        "the average range query reached {value} node[s]",
    )
    .with_example("< 3"),
    MetricDoc::bytes(
        "memory",
        "the size of the routing state in bytes, in a placement analysis",
        "{subject} needed {value} of routing state",
    )
    .with_example("< 10kB"),
    MetricDoc::fraction(
        "arc",
        "the share of the hash space that a node owns, regardless of the actual keys, in a \
         placement analysis",
        "{subject} covered {value} of the hash space",
    )
    .with_example("< 30%"),
    MetricDoc::count(
        "receiving-nodes",
        "the number of nodes that received keys in the last change, in a placement analysis",
        "{count} node[s] received keys in the last change",
    )
    .with_example("> 1"),
    MetricDoc::fraction(
        "hottest",
        "the share of rows with the most frequent key, in a placement analysis",
        "the hottest key held {value} of the rows",
    )
    .with_title("rows with the hottest key")
    .with_example("< 1%"),
    MetricDoc::count(
        "distinct",
        "the number of distinct keys, in a placement analysis",
        "the data had {count} distinct key[s]",
    )
    .with_title("distinct keys")
    .with_example("> 1000"),
];

pub const INVARIANTS: &[InvariantDoc] = &[];

pub const SUGGESTED_EXPECTATION: &str = "expect balance < 1.5";
