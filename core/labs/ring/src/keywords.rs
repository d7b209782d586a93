//! Scenario keywords of the ring lab.

use shardlab_base::text::KeywordDoc;

/// Statements that declare a cluster.
pub const STATEMENTS: &[KeywordDoc] = &[
    ("ring", "a cluster on a consistent-hash ring"),
    ("modulo", "a cluster sharded by hash modulo the node count"),
    ("rendezvous", "a cluster sharded by rendezvous (highest random weight) hashing"),
    ("skeleton", "a cluster sharded by hierarchical rendezvous hashing"),
    ("jump", "a cluster sharded by jump consistent hashing"),
    ("maglev", "a cluster sharded by a Maglev lookup table"),
    ("multiprobe", "a cluster sharded by multi-probe consistent hashing"),
    ("anchor", "a cluster sharded by AnchorHash"),
    ("slots", "a cluster with 16,384 CRC16 hash slots, as in Redis Cluster"),
    ("logical", "a cluster that maps a fixed number of logical shards to nodes"),
    ("range", "a cluster sharded by key range"),
    ("list", "a cluster sharded by a list of values, such as regions"),
    ("layered", "a cluster with composite (multi-level) partitioning"),
    ("directory", "a cluster sharded by a lookup table with one entry per tenant"),
    ("ketama", "a hash ring compatible with libketama, as used by memcached clients"),
    ("cassandra", "a hash ring with Cassandra's Murmur3 tokens"),
    ("md5ring", "a ring of md5(key) % 2^32"),
];

pub const EXAMPLES: &[KeywordDoc] = &[
    ("ring", "ring     4 nodes, 150 vnodes, 3 replicas"),
    ("modulo", "modulo   4 nodes"),
    ("rendezvous", "rendezvous 4 nodes, 2 replicas"),
    ("skeleton", "skeleton 8 nodes"),
    ("jump", "jump     4 nodes"),
    ("maglev", "maglev   4 nodes, 997 slots"),
    ("multiprobe", "multiprobe 4 nodes"),
    ("anchor", "anchor   4 nodes"),
    ("slots", "slots    3 nodes"),
    ("logical", "logical  3 nodes, 1000 shards"),
    ("range", "range    3 nodes, split at \"h\" \"q\""),
    ("list", "list     3 nodes, eu on n1, us on n2, ap on n3"),
    ("layered", "layered  4 nodes, region by eu us, user hash 4"),
    ("directory", "directory 3 nodes"),
    ("ketama", "ketama   4 nodes"),
    ("cassandra", "cassandra 4 nodes"),
    ("md5ring", "md5ring  4 nodes"),
];

/// Triggers for `when`.
pub const EVENTS: &[KeywordDoc] = &[
    ("joined", "a node has taken over its keys"),
    ("left", "a node has handed its keys over"),
    ("weighted", "a node has its new weight"),
    ("replaced", "the replicas of a failed node have been rebuilt"),
    ("repaired", "recovered nodes have caught up"),
    ("edited", "a partition was split, merged or moved"),
    ("joining", "a node begins to take over keys"),
    ("leaving", "a node begins to hand over its keys"),
    ("streaming", "a node begins to send keys to another"),
    ("suspected", "the controller suspects that a node has failed"),
    ("reachable", "a suspected node is responding again"),
    ("deferred", "a topology change is blocked by an unresponsive node"),
];

pub const METRICS: &[KeywordDoc] = &[
    (
        "moved",
        "the share of keys that got a new owner. A key that moved twice counts twice; with 3 replicas, a key counts when \
         one of its copies moved",
    ),
    ("moved-keys", "keys moved by topology changes"),
    ("moved-bytes", "bytes moved by topology changes and repairs"),
    ("copied", "key replicas streamed, counting every transfer"),
    (
        "balance",
        "max/mean load: keys on the fullest node divided by the mean over all serving nodes",
    ),
    ("load-cv", "standard deviation of keys per node divided by the mean"),
    ("edits", "partition splits, merges and moves"),
    ("bytes", "bytes stored on nodes"),
    ("lost", "acknowledged keys of which no copy is left"),
    ("unavailable", "the peak number of acknowledged keys that no running node holds"),
    ("unavailable-now", "the current number of acknowledged keys that no running node holds"),
    ("unavailable-time", "the longest time for which one key was held by no running node"),
    ("joins", "nodes that have joined"),
    ("leaves", "nodes that have left"),
];

pub const DURATION_METRICS: &[&str] = &["unavailable-time"];

/// Empty: only the invariants common to all labs, such as `durable`, apply.
pub const INVARIANTS: &[KeywordDoc] = &[];

pub const SUGGESTED_EXPECTATION: &str = "expect durable";
