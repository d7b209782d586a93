//! The scenario keywords of the ring lab, with their help texts.
//!
//! The runtime uses these tables for the language reference, for completion and error messages, and
//! for the sentences of verdicts. In a metric's sentence, `{count}`, `{value}` and `{subject}` are
//! placeholders, and `[s]` or `[one|many]` follows the number.

use shardlab_base::text::{
    ChartUnit, InvariantDoc, KeywordDoc, KeywordExample, MetricDoc, Precondition,
};

/// Statements that declare a cluster.
pub const STATEMENTS: &[KeywordDoc] = &[
    KeywordDoc::new("ring", "a cluster on a consistent-hash ring"),
    KeywordDoc::new("modulo", "a cluster sharded by hash modulo the node count"),
    KeywordDoc::new(
        "rendezvous",
        "a cluster sharded by rendezvous (highest random weight) hashing",
    ),
    KeywordDoc::new("skeleton", "a cluster sharded by hierarchical rendezvous hashing"),
    KeywordDoc::new("jump", "a cluster sharded by jump consistent hashing"),
    KeywordDoc::new("maglev", "a cluster sharded by a Maglev lookup table"),
    KeywordDoc::new("multiprobe", "a cluster sharded by multi-probe consistent hashing"),
    KeywordDoc::new("anchor", "a cluster sharded by AnchorHash"),
    KeywordDoc::new("slots", "a cluster with 16,384 CRC16 hash slots, as in Redis Cluster"),
    KeywordDoc::new("logical", "a cluster that maps a fixed number of logical shards to nodes"),
    KeywordDoc::new("range", "a cluster sharded by key range"),
    KeywordDoc::new("list", "a cluster sharded by a list of values, such as regions"),
    KeywordDoc::new("layered", "a cluster with composite (multi-level) partitioning"),
    KeywordDoc::new("directory", "a cluster sharded by a lookup table with one entry per tenant"),
    KeywordDoc::new(
        "ketama",
        "a hash ring compatible with libketama, as used by memcached clients",
    ),
    KeywordDoc::new("cassandra", "a hash ring with Cassandra's Murmur3 tokens"),
    KeywordDoc::new("md5ring", "a ring of md5(key) % 2^32"),
];

pub const EXAMPLES: &[KeywordExample] = &[
    KeywordExample::new("ring", "ring     4 nodes, 150 vnodes, 3 replicas"),
    KeywordExample::new("modulo", "modulo   4 nodes"),
    KeywordExample::new("rendezvous", "rendezvous 4 nodes, 2 replicas"),
    KeywordExample::new("skeleton", "skeleton 8 nodes"),
    KeywordExample::new("jump", "jump     4 nodes"),
    KeywordExample::new("maglev", "maglev   4 nodes, 997 slots"),
    KeywordExample::new("multiprobe", "multiprobe 4 nodes"),
    KeywordExample::new("anchor", "anchor   4 nodes"),
    KeywordExample::new("slots", "slots    3 nodes"),
    KeywordExample::new("logical", "logical  3 nodes, 1000 shards"),
    KeywordExample::new("range", "range    3 nodes, split at \"h\" \"q\""),
    KeywordExample::new("list", "list     3 nodes, eu on n1, us on n2, ap on n3"),
    KeywordExample::new("layered", "layered  4 nodes, region by eu us, user hash 4"),
    KeywordExample::new("directory", "directory 3 nodes"),
    KeywordExample::new("ketama", "ketama   4 nodes"),
    KeywordExample::new("cassandra", "cassandra 4 nodes"),
    KeywordExample::new("md5ring", "md5ring  4 nodes"),
];

/// Triggers for `when`.
pub const EVENTS: &[KeywordDoc] = &[
    KeywordDoc::new("joined", "a node has taken over its keys"),
    KeywordDoc::new("left", "a node has handed its keys over"),
    KeywordDoc::new("weighted", "a node has its new weight"),
    KeywordDoc::new("replaced", "the replicas of a failed node have been rebuilt"),
    KeywordDoc::new("repaired", "recovered nodes have caught up"),
    KeywordDoc::new("edited", "a partition was split, merged or moved"),
    KeywordDoc::new("joining", "a node begins to take over keys"),
    KeywordDoc::new("leaving", "a node begins to hand over its keys"),
    KeywordDoc::new("streaming", "a node begins to send keys to another"),
    KeywordDoc::new("suspected", "the controller suspects that a node has failed"),
    KeywordDoc::new("reachable", "a suspected node is responding again"),
    KeywordDoc::new("deferred", "a topology change is blocked by an unresponsive node"),
];

/// The fullest node has at least the mean load, so `balance` is zero only without any load.
const HAS_LOAD: Precondition =
    Precondition { nonzero_metric: "balance", reason: "no node holds a key" };

pub const METRICS: &[MetricDoc] = &[
    MetricDoc::fraction(
        "moved",
        "the share of keys that got a new owner. A key that moved twice counts twice; with 3 \
         replicas, a key counts when one of its copies moved",
        "{subject} moved {value} of the keys",
    )
    .requiring_keys()
    .with_example("in 18%..22%")
    .with_sentence_above_whole("{subject} moved {value} of the keys, counting repeated moves"),
    MetricDoc::count(
        "moved-keys",
        "keys moved by topology changes",
        "{subject} moved {count} key[s]",
    )
    .requiring_keys()
    .with_example("< 2000"),
    MetricDoc::bytes(
        "moved-bytes",
        "bytes moved by topology changes and repairs",
        "{subject} moved {value} of data",
    )
    .with_chart_unit(ChartUnit::MEGABYTES)
    .requiring_keys()
    .with_example("< 1MB"),
    MetricDoc::count(
        "copied",
        "key replicas streamed, counting every transfer",
        "{subject} copied {count} key replica[s]",
    )
    .requiring_keys()
    .with_example("< 5000"),
    MetricDoc::ratio(
        "balance",
        "max/mean load: keys on the fullest node divided by the mean over all serving nodes, \
         per unit of weight",
        "the fullest node held {value} times its fair share",
    )
    .with_label("max/mean load")
    .with_precondition(HAS_LOAD)
    .requiring_keys()
    .with_example("< 1.2")
    .with_sentence_at(1, "the keys were spread evenly"),
    MetricDoc::ratio(
        "load-cv",
        "standard deviation of keys per node divided by the mean, per unit of weight",
        "keys per node varied by {value} times the mean",
    )
    .with_label("coefficient of variation")
    .with_precondition(HAS_LOAD)
    .requiring_keys()
    .with_example("< 0.1"),
    MetricDoc::count(
        "edits",
        "partition splits, merges and moves",
        "{subject} made {count} partition change[s]",
    )
    .with_example("= 1"),
    MetricDoc::bytes("bytes", "bytes stored on nodes", "{subject} stored {value}")
        .with_example("< 10MB"),
    MetricDoc::count(
        "lost",
        "acknowledged keys of which no copy is left at present; `durable` also detects earlier \
         losses",
        "{subject} lost {count} key[s]",
    )
    .with_label("data loss")
    .requiring_keys(),
    MetricDoc::count(
        "unavailable",
        "the peak number of acknowledged keys that no running node holds",
        "{count} [key was|keys were] unavailable at once",
    )
    .with_chart_unit(ChartUnit::count("keys"))
    .requiring_keys()
    .with_sentence_at(0, "no key became unavailable"),
    MetricDoc::count(
        "unavailable-now",
        "the current number of acknowledged keys that no running node holds",
        "{count} [key was|keys were] left unavailable",
    )
    .requiring_keys(),
    MetricDoc::time(
        "unavailable-time",
        "the longest time for which one key was held by no running node",
        "the longest outage of a key lasted {value}",
    )
    .requiring_keys(),
    MetricDoc::count("joins", "nodes that have joined", "{count} node[s] had joined")
        .with_example("= 1"),
    MetricDoc::count("leaves", "nodes that have left", "{count} node[s] had left")
        .with_example("= 1"),
];

/// Empty: only the invariants common to all labs, such as `durable`, apply.
pub const INVARIANTS: &[InvariantDoc] = &[];

pub const SUGGESTED_EXPECTATION: &str = "expect durable";
