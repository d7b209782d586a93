//! Keywords and their descriptions, shared by the parser, completion and the reference.
//!
//! The tables hold the keywords that belong to no lab, and the functions merge them with those of
//! the labs in a `Registry`. A `KeywordDoc` is a `(keyword, description)` pair. A description may
//! end with a colon and either an example or the statement's options, which tables such as
//! `DISK_OPTIONS` explain.
//!
//! The *controller* is the node that assigns data to the others. The other terms are defined in
//! [`super`] and in the crate root.

pub use crate::lab::strategy::STRATEGIES;
pub use shardlab_base::text::KeywordDoc;

use crate::client;
use crate::lab::Registry;
use shardlab_base::number::DisplayUnit;
use shardlab_base::text::{InvariantDoc, KeywordEntry, Listing, MetricDoc};

const SETUP_KEYWORDS: &[KeywordDoc] = &[
    ("title", "the scenario's title"),
    ("summary", "a one-line description"),
    ("tags", "search tags"),
    ("seed", "the seed for all randomness in the run"),
    ("end", "the time at which the run ends"),
    ("scale", "the larger system that the run stands for, and the metrics to extrapolate"),
    ("vary", "run the scenario once per value of a parameter and plot the results"),
    ("network", "configure all links: latency, bandwidth, loss"),
    ("link", "configure the links between specific nodes"),
    (
        "disk",
        "configure the disks of the named nodes, or of all nodes including the controller: \
         write, sync, depth, group-commit, bandwidth, size, fails, lie",
    ),
    (
        "node",
        "configure a node's processing costs, NIC bandwidth and slowdown: message, entry, nic, \
         slow",
    ),
    ("clock", "configure a node's clocks: drift, skew"),
    ("group", "name a set of nodes"),
    ("rack", "assign nodes to a rack"),
    ("region", "assign nodes to a region"),
];

const WORKLOAD_AND_COMMAND_KEYWORDS: &[KeywordDoc] = &[
    ("load", "preload keys before the run starts"),
    ("traffic", "start a generated client workload"),
    ("stop-traffic", "stop the named traffic"),
    ("bug", "enable a planted bug"),
    ("at", "run a command at a given time"),
    ("every", "repeat a command at a fixed interval"),
    ("after", "run a command at an offset from the previous statement"),
    (
        "when",
        "run a command when an event first occurs; `from 2s` after the event ignores earlier ones",
    ),
    (
        "crash",
        "crash nodes; `leader` names the current leader, and `g1.leader` the leader of a replica \
         group",
    ),
    ("restart", "restart nodes"),
    ("pause", "suspend nodes without losing their state"),
    ("resume", "resume paused nodes"),
    ("wipe", "crash nodes and erase their disks"),
    ("corrupt", "corrupt a record on disk"),
    ("tear", "make the next crash randomly lose, complete or tear each in-flight write"),
    ("skew", "shift a wall clock; timeouts and leases use the monotonic clock and are unaffected"),
    ("drift", "make a node's clocks run fast or slow"),
    ("partition", "partition the network between two sets of nodes"),
    ("heal", "heal all network partitions"),
    ("slow", "multiply link latency; to slow down the node itself, use `node n2 slow 10x`"),
    ("lose", "drop a percentage of messages"),
    ("duplicate", "duplicate a percentage of messages, or one in-flight message"),
    ("reorder", "reorder a percentage of messages"),
    ("drop", "drop one in-flight message"),
    ("delay", "delay one in-flight message"),
    ("join", "add nodes to the cluster"),
    ("leave", "decommission nodes gracefully"),
    ("weight", "set a node's placement weight"),
    ("split", "split a range at a key"),
    ("merge", "merge a range into its predecessor"),
    (
        "move",
        "reassign a slot, range, list value or tenant to a node, or a shard to a replica group: \
         move s3 to g2",
    ),
    (
        "nemesis",
        "inject seeded random faults; with `target leader`, about half of the crashes, pauses and \
         partitions target the leader",
    ),
    ("caption", "show a caption"),
    ("stop", "end the run"),
    ("expect", "assert an invariant or a condition on a metric"),
];

/// Every keyword that can begin a statement.
pub fn statement_keywords(labs: Registry) -> impl Iterator<Item = KeywordDoc> + Clone {
    let commands = labs.distinct_keywords(|lab| lab.commands).map(KeywordEntry::keyword_doc);
    let lab_keywords = labs.keywords(|lab| lab.cluster_keywords).chain(commands);
    SETUP_KEYWORDS
        .iter()
        .copied()
        .chain(lab_keywords)
        .chain(labs.declarations().flat_map(|info| info.keywords).copied())
        .chain(WORKLOAD_AND_COMMAND_KEYWORDS.iter().copied())
}

/// The operations that can follow the name of a client, as in `c1: get x`.
pub const OPERATIONS: &[KeywordDoc] = &[
    ("get", "read a key"),
    ("put", "write a key"),
    ("delete", "delete a key"),
    (
        "scan",
        "read a number of keys in order from a start key; not a consistent snapshot across nodes",
    ),
    ("cas", "write a key if it has the expected value (compare-and-swap)"),
    ("append", "append to a key's value"),
];

/// The faults that a `nemesis` can inject.
pub const NEMESIS_FAULTS: &[KeywordDoc] = &[
    ("crash", "crash a node and restart it later"),
    ("blackout", "crash all nodes and restart them later"),
    ("pause", "pause a node and resume it later"),
    ("wipe", "crash a node and restart it with an empty disk"),
    ("partition", "partition the network temporarily"),
    ("one-way", "partition the network temporarily in one direction"),
    ("lose", "drop a percentage of messages temporarily"),
    ("duplicate", "duplicate a percentage of messages temporarily"),
    ("reorder", "reorder a percentage of messages temporarily"),
    ("slow", "increase a node's link latency temporarily"),
    ("skew", "shift a wall clock by up to 200ms"),
    ("jump", "shift a wall clock by up to a minute"),
    ("corrupt", "corrupt a record on disk; detected on restart"),
    ("tear", "crash a node so that each in-flight write is lost, completed or torn"),
    ("full", "fill a disk temporarily; a failed write halts the node until space is freed"),
    ("lie", "make a disk acknowledge writes before they are durable, without crashing its node"),
    ("replay", "deliver a delayed duplicate of one message"),
    ("campaign", "force a node to start an election"),
    ("join", "add a new node"),
    ("leave", "remove a node that the nemesis added"),
    ("mix", "a random subset of the supported faults, chosen by the seed"),
    ("transfer", "transfer leadership to a random node"),
    ("members", "change the membership of a consensus group"),
    ("snapshot", "make a node compact its log into a snapshot"),
];

pub const TRAFFIC_OPTIONS: &[KeywordDoc] = &[
    ("clients", "number of clients: 20 clients"),
    (
        "keys",
        "key distribution and key count: keys zipf 1.1 of 1000, uniform, latest, sequential, hot \
         1% 90%",
    ),
    ("values", "size of written values: values 1kB"),
    ("on", "restrict the traffic to one cluster: on a"),
    (
        "closed",
        "closed loop, in which each client waits for its response plus a think time: closed \
         think 10ms",
    ),
    ("ycsb", "operation mix and key distribution of a YCSB core workload, a to f: ycsb b"),
];

pub const DISK_OPTIONS: &[KeywordDoc] = &[
    ("write", "write latency, excluding transfer time: write 50us, or none"),
    ("sync", "fsync latency: sync 1ms..3ms, or none"),
    ("depth", "maximum number of concurrent fsyncs (default 1): depth 4"),
    ("group-commit", "one fsync covers all writes issued before it started"),
    ("single", "one fsync per write, without group commit"),
    ("bandwidth", "transfer rate: bandwidth 100MB/s, or none for no limit"),
    ("size", "capacity, beyond which writes fail: size 10kB, or none for no limit"),
    ("full", "leave no free space until `size` is set again"),
    ("fails", "percentage of writes that fail with an I/O error: fails 1%"),
    ("lie", "acknowledge writes immediately but make them durable only after a delay: lie 200ms"),
    ("honest", "acknowledge writes only once they are durable"),
];

pub const NODE_OPTIONS: &[KeywordDoc] = &[
    (
        "message",
        "processing time per message, during which other messages queue: message 50us, or none",
    ),
    ("entry", "additional processing time per entry in a message: entry 5us, or none"),
    ("nic", "outbound NIC bandwidth, shared by all of the node's links: nic 10MB/s, or none"),
    ("slow", "slowdown factor for processing and disk I/O, but not for links: slow 10x"),
];

const NODE_EVENTS: &[KeywordDoc] = &[
    ("crashed", "a node crashed"),
    ("halted", "a node halted after a failed disk write"),
    ("started", "a node started"),
];

/// Events that `when` can wait for.
pub fn events(labs: Registry) -> impl Iterator<Item = KeywordDoc> + Clone {
    labs.distinct_keywords(|lab| lab.events)
        .chain(client::keywords::EVENTS.iter().chain(NODE_EVENTS).copied())
}

/// Metrics available for any cluster or node.
const NODE_METRICS: &[MetricDoc] = &[
    MetricDoc::count(
        "touched",
        "data partitions read by the query of the last `explain` statement",
        "the query read {count} partition[s]",
    )
    .with_example("= 1"),
    MetricDoc::count(
        "keys",
        "acknowledged keys in a cluster, or keys stored on a node",
        "{subject} held {count} key[s]",
    )
    .with_example("> 1000"),
    MetricDoc::fraction(
        "share",
        "fraction of all keys stored on a node; summed over a set of nodes",
        "{subject} held {value} of the keys",
    )
    .with_example("< 30%")
    .with_listing(Listing::Never),
    MetricDoc::count(
        "queue",
        "peak length of a node's message processing queue",
        "the processing queue peaked at {value} message[s]",
    )
    .with_example("< 100"),
    MetricDoc::count(
        "disk-queue",
        "peak number of outstanding disk writes on a node",
        "the disk queue peaked at {value} write[s]",
    )
    .with_example("< 100")
    .with_listing(Listing::Never),
    MetricDoc::count(
        "nic-queue",
        "peak length of a bandwidth-limited NIC's send queue",
        "the send queue peaked at {value} message[s]",
    )
    .with_example("< 100")
    .with_listing(Listing::Never),
    MetricDoc::fraction(
        "busy",
        "processing utilization of a node, or of a cluster's busiest node",
        "processor utilization reached {value}",
    )
    .with_example("< 80%"),
    MetricDoc::count("messages", "messages sent", "{subject} sent {count} message[s]")
        .with_example("< 5000"),
    MetricDoc::bytes("sent-bytes", "bytes sent", "{subject} sent {value}").with_example("< 5MB"),
    MetricDoc::count(
        "lost-messages",
        "messages that never arrived",
        "the network lost {count} message[s]",
    ),
];

/// The metrics that no lab lists for its clusters: the runtime's, and those of declared objects.
fn shared_metrics(labs: Registry) -> impl Iterator<Item = &'static MetricDoc> + Clone {
    let declared = labs.declarations().flat_map(|info| info.metrics);
    client::keywords::METRICS.iter().chain(NODE_METRICS).chain(declared)
}

/// Every metric once, in the order of the reference.
pub fn metrics(labs: Registry) -> impl Iterator<Item = MetricDoc> + Clone {
    labs.distinct_keywords(|lab| lab.metrics).chain(shared_metrics(labs).copied())
}

/// Looks a metric up by its canonical keyword. Unlike [`metrics`], this does not allocate, so it
/// can be used while expectations are evaluated.
#[must_use]
pub fn find_metric(labs: Registry, keyword: &str) -> Option<&'static MetricDoc> {
    let lab_metrics = labs.iter().flat_map(|lab| lab.info.metrics);
    lab_metrics.chain(shared_metrics(labs)).find(|metric| metric.keyword == keyword)
}

/// Every invariant, in the order of the reference.
pub fn invariants(labs: Registry) -> impl Iterator<Item = InvariantDoc> + Clone {
    client::keywords::INVARIANTS.iter().copied().chain(labs.keywords(|lab| lab.invariants))
}

/// Looks an invariant up by its canonical keyword.
#[must_use]
pub fn find_invariant(labs: Registry, keyword: &str) -> Option<InvariantDoc> {
    invariants(labs).find(|invariant| invariant.keyword == keyword)
}

/// Modifiers that may follow `expect`.
pub const QUANTIFIERS: &[KeywordDoc] = &[
    ("not", "negate the expectation"),
    ("always", "must hold throughout the run"),
    ("sometimes", "must hold at least once"),
    ("eventually", "must hold from some point until the end of the run"),
];

/// Whether a metric is a duration.
#[must_use]
pub fn is_duration(labs: Registry, keyword: &str) -> bool {
    find_metric(labs, keyword).is_some_and(|metric| metric.unit == DisplayUnit::Time)
}

/// Suffixes that extend a metric name: `staleness p99` means `staleness-p99`.
pub fn metric_suffixes(labs: Registry, prefix: &str) -> impl Iterator<Item = KeywordDoc> + '_ {
    let suffix_of = move |metric: MetricDoc| -> Option<KeywordDoc> {
        Some((metric.keyword.strip_prefix(prefix)?.strip_prefix('-')?, metric.help))
    };
    metrics(labs).filter_map(suffix_of)
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_base::text::nearest;

    #[test]
    fn suggests_keyword_for_typo() {
        let statement_keywords = || statement_keywords(Registry::default()).map(|(word, _)| word);
        assert_eq!(nearest("crush", statement_keywords()), Some("crash"));
        assert_eq!(nearest("ejoin", statement_keywords()), Some("join"));
        assert_eq!(nearest("netwrok", statement_keywords()), Some("network"));
        assert_eq!(nearest("qqqqqq", statement_keywords()), None);
    }
}
