//! Keywords and their descriptions, shared by the parser, completion and the reference.
//!
//! The tables hold the keywords that belong to no lab, and the functions merge them with those of
//! the labs in a `Registry`. A description may end with a colon and either an example or the
//! statement's options, which tables such as `DISK_OPTIONS` explain.
//!
//! The *controller* is the node that assigns data to the others. The other terms are defined in
//! [`super`] and in the crate root.

pub use crate::lab::strategy::STRATEGIES;
pub use shardlab_base::text::KeywordDoc;

use crate::client;
use crate::lab::Registry;
use shardlab_base::keyword_doc;
use shardlab_base::number::DisplayUnit;
use shardlab_base::text::{InvariantDoc, KeywordEntry, Listing, MetricDoc};

const SETUP_KEYWORDS: &[KeywordDoc] = &[
    KeywordDoc::new("title", "the scenario's title"),
    KeywordDoc::new("summary", "a one-line description"),
    KeywordDoc::new("tags", "search tags"),
    KeywordDoc::new("seed", "the seed for all randomness in the run"),
    KeywordDoc::new("end", "the time at which the run ends, or `never` to keep it running"),
    KeywordDoc::new(
        "scale",
        "the larger system that the run stands for, and the metrics to extrapolate",
    ),
    KeywordDoc::new("vary", "run the scenario once per value of a parameter and plot the results"),
    KeywordDoc::new("before", "marks a statement that only the earlier run of a what-if has"),
    KeywordDoc::new("what-if", "marks a statement that only the changed run of a what-if has"),
    KeywordDoc::new("compare", "the time until which the two runs of a what-if are compared"),
    KeywordDoc::new("network", "configure all links: latency, bandwidth, loss"),
    KeywordDoc::new("link", "configure the links between specific nodes"),
    KeywordDoc::new(
        "disk",
        "configure the disks of the named nodes, or of all nodes including the controller: \
         write, sync, depth, group-commit, bandwidth, size, fails, lie",
    ),
    KeywordDoc::new(
        "node",
        "configure a node's processing costs, NIC bandwidth and slowdown: message, entry, nic, \
         slow",
    ),
    KeywordDoc::new("clock", "configure a node's clocks: drift, skew"),
    KeywordDoc::new("group", "name a set of nodes"),
    KeywordDoc::new("rack", "assign nodes to a rack"),
    KeywordDoc::new("region", "assign nodes to a region"),
];

const WORKLOAD_AND_COMMAND_KEYWORDS: &[KeywordDoc] = &[
    KeywordDoc::new("load", "preload keys before the run starts"),
    KeywordDoc::new("traffic", "start a generated client workload"),
    KeywordDoc::new(
        "change-traffic",
        "change some options of running traffic, and keep the others",
    ),
    KeywordDoc::new(
        "change-rate",
        "set the rate of an `ids` node, or cap that of `database`, `transfers` or `engine`",
    ),
    KeywordDoc::new("stop-traffic", "stop the named traffic"),
    KeywordDoc::new("bug", "enable a planted bug"),
    KeywordDoc::new("at", "run a command at a given time"),
    KeywordDoc::new("every", "repeat a command at a fixed interval"),
    KeywordDoc::new("after", "run a command at an offset from the previous statement"),
    KeywordDoc::new(
        "when",
        "run a command when an event first occurs; `from 2s` after the event ignores earlier ones",
    ),
    KeywordDoc::new(
        "crash",
        "crash nodes; `leader` names the current leader, and `g1.leader` the leader of a replica \
         group",
    ),
    KeywordDoc::new("restart", "restart nodes"),
    KeywordDoc::new("pause", "suspend nodes without losing their state"),
    KeywordDoc::new("resume", "resume paused nodes"),
    KeywordDoc::new("wipe", "crash nodes and erase their disks"),
    KeywordDoc::new("corrupt", "corrupt a record on disk"),
    KeywordDoc::new(
        "tear",
        "make the next crash randomly lose, complete or tear each in-flight write",
    ),
    KeywordDoc::new(
        "skew",
        "shift a wall clock; timeouts and leases use the monotonic clock and are unaffected",
    ),
    KeywordDoc::new("drift", "make a node's clocks run fast or slow"),
    KeywordDoc::new("partition", "partition the network between two sets of nodes"),
    KeywordDoc::new("heal", "heal all network partitions"),
    KeywordDoc::new(
        "slow",
        "multiply link latency; to slow down the node itself, use `node n2 slow 10x`",
    ),
    KeywordDoc::new("lose", "drop a percentage of messages"),
    KeywordDoc::new("duplicate", "duplicate a percentage of messages, or one in-flight message"),
    KeywordDoc::new("reorder", "reorder a percentage of messages"),
    KeywordDoc::new("drop", "drop one in-flight message"),
    KeywordDoc::new("delay", "delay one in-flight message"),
    KeywordDoc::new("join", "add nodes to the cluster"),
    KeywordDoc::new("leave", "decommission nodes gracefully"),
    KeywordDoc::new("weight", "set a node's placement weight"),
    KeywordDoc::new("split", "split a range at a key"),
    KeywordDoc::new("merge", "merge a range into its predecessor"),
    keyword_doc!(
        "move",
        "reassign a slot, range, list value or tenant to a node, or a shard to a replica group",
        "move s3 to g2"
    ),
    KeywordDoc::new(
        "nemesis",
        "inject seeded random faults; with `target leader`, about half of the crashes, pauses and \
         partitions target the leader; with `until never`, the default under `end never`, faults \
         last as long as the run; after `stopping 90s`, no new fault begins",
    ),
    KeywordDoc::new("caption", "show a caption"),
    KeywordDoc::new("stop", "end the run"),
    KeywordDoc::new("expect", "assert an invariant or a condition on a metric"),
    KeywordDoc::new(
        "evidence",
        "name the results, moment, view and highlights on which the page ends the run",
    ),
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
    KeywordDoc::new("get", "read a key"),
    KeywordDoc::new("put", "write a key"),
    KeywordDoc::new("delete", "delete a key"),
    KeywordDoc::new(
        "scan",
        "read a number of keys in order from a start key; not a consistent snapshot across nodes",
    ),
    KeywordDoc::new("cas", "write a key if it has the expected value (compare-and-swap)"),
    KeywordDoc::new("append", "append to a key's value"),
];

/// The faults that a `nemesis` can inject.
pub const NEMESIS_FAULTS: &[KeywordDoc] = &[
    KeywordDoc::new("crash", "crash a node and restart it later"),
    KeywordDoc::new("blackout", "crash all nodes and restart them later"),
    KeywordDoc::new("pause", "pause a node and resume it later"),
    KeywordDoc::new("wipe", "crash a node and restart it with an empty disk"),
    KeywordDoc::new("partition", "partition the network temporarily"),
    KeywordDoc::new("one-way", "partition the network temporarily in one direction"),
    KeywordDoc::new("lose", "drop a percentage of messages temporarily"),
    KeywordDoc::new("duplicate", "duplicate a percentage of messages temporarily"),
    KeywordDoc::new("reorder", "reorder a percentage of messages temporarily"),
    KeywordDoc::new("slow", "increase a node's link latency temporarily"),
    KeywordDoc::new("skew", "shift a wall clock by up to 200ms"),
    KeywordDoc::new("jump", "shift a wall clock by up to a minute"),
    KeywordDoc::new("corrupt", "corrupt a record on disk; detected on restart"),
    KeywordDoc::new("tear", "crash a node so that each in-flight write is lost, completed or torn"),
    KeywordDoc::new(
        "full",
        "fill a disk temporarily; a failed write halts the node until space is freed",
    ),
    KeywordDoc::new(
        "lie",
        "make a disk acknowledge writes before they are durable, without crashing its node",
    ),
    KeywordDoc::new("replay", "deliver a delayed duplicate of one message"),
    KeywordDoc::new("campaign", "force a node to start an election"),
    KeywordDoc::new("join", "add a new node"),
    KeywordDoc::new("leave", "remove a node that the nemesis added"),
    KeywordDoc::new("mix", "a random subset of the supported faults, chosen by the seed"),
    KeywordDoc::new("transfer", "transfer leadership to a random node"),
    KeywordDoc::new("members", "change the membership of a consensus group"),
    KeywordDoc::new("snapshot", "make a node compact its log into a snapshot"),
    KeywordDoc::new("burst", "offer ten times the load temporarily"),
    KeywordDoc::new("slow-node", "slow a node's processing and disk I/O temporarily"),
];

pub const TRAFFIC_OPTIONS: &[KeywordDoc] = &[
    keyword_doc!("clients", "number of clients", "20 clients"),
    keyword_doc!(
        "keys",
        "key distribution and key count",
        "keys zipf 1.1 of 1000",
        "uniform, latest, sequential, hot 1% 90%"
    ),
    keyword_doc!(
        "hot-key",
        "one key takes this share of the operations, until `no hot-key`",
        "hot-key k7 gets 50%"
    ),
    keyword_doc!("values", "size of written values", "values 1kB"),
    keyword_doc!("on", "restrict the traffic to one cluster", "on a"),
    KeywordDoc::new("steady", "requests arrive at equal intervals instead of random ones"),
    keyword_doc!(
        "backlog",
        "requests that may wait per client, beyond which new ones are shed",
        "backlog 4"
    ),
    keyword_doc!(
        "closed",
        "closed loop, in which each client waits for its response plus a think time",
        "closed think 10ms"
    ),
    keyword_doc!(
        "ycsb",
        "operation mix and key distribution of a YCSB core workload, a to f",
        "ycsb b"
    ),
];

pub const DISK_OPTIONS: &[KeywordDoc] = &[
    keyword_doc!("write", "write latency, excluding transfer time", "write 50us", "or none"),
    keyword_doc!("sync", "fsync latency", "sync 1ms..3ms", "or none"),
    keyword_doc!("depth", "maximum number of concurrent fsyncs (default 1)", "depth 4"),
    KeywordDoc::new("group-commit", "one fsync covers all writes issued before it started"),
    KeywordDoc::new("single", "one fsync per write, without group commit"),
    keyword_doc!("bandwidth", "transfer rate", "bandwidth 100MB/s", "or none for no limit"),
    keyword_doc!("size", "capacity, beyond which writes fail", "size 10kB", "or none for no limit"),
    KeywordDoc::new("full", "leave no free space until `size` is set again"),
    keyword_doc!("fails", "percentage of writes that fail with an I/O error", "fails 1%"),
    keyword_doc!(
        "lie",
        "acknowledge writes immediately but make them durable only after a delay",
        "lie 200ms"
    ),
    KeywordDoc::new("honest", "acknowledge writes only once they are durable"),
];

pub const NODE_OPTIONS: &[KeywordDoc] = &[
    keyword_doc!(
        "message",
        "processing time per message, during which other messages queue",
        "message 50us",
        "or none"
    ),
    keyword_doc!(
        "entry",
        "additional processing time per entry in a message",
        "entry 5us",
        "or none"
    ),
    keyword_doc!(
        "nic",
        "outbound NIC bandwidth, shared by all of the node's links",
        "nic 10MB/s",
        "or none"
    ),
    keyword_doc!(
        "slow",
        "slowdown factor for processing and disk I/O, but not for links",
        "slow 10x"
    ),
];

const NODE_EVENTS: &[KeywordDoc] = &[
    KeywordDoc::new("crashed", "a node crashed"),
    KeywordDoc::new("halted", "a node halted after a failed disk write"),
    KeywordDoc::new("started", "a node started"),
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
        "processing utilization of a node while it was up, or of a cluster's busiest node",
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
    metric_definitions(labs).find(|metric| metric.keyword == keyword)
}

/// Every metric, without allocating. One that several labs list appears once for each of them.
pub(crate) fn metric_definitions(labs: Registry) -> impl Iterator<Item = &'static MetricDoc> {
    labs.iter().flat_map(|lab| lab.info.metrics).chain(shared_metrics(labs))
}

/// Every invariant, in the order of the reference.
pub fn invariants(labs: Registry) -> impl Iterator<Item = InvariantDoc> + Clone {
    client::keywords::INVARIANTS
        .iter()
        .copied()
        .chain([crate::session::recovery::SERVICE_RESTORED])
        .chain(labs.keywords(|lab| lab.invariants))
}

/// Looks an invariant up by its canonical keyword.
#[must_use]
pub fn find_invariant(labs: Registry, keyword: &str) -> Option<InvariantDoc> {
    invariants(labs).find(|invariant| invariant.keyword == keyword)
}

/// Modifiers that may follow `expect`.
pub const QUANTIFIERS: &[KeywordDoc] = &[
    KeywordDoc::new("not", "negate the expectation"),
    KeywordDoc::new("always", "must hold throughout the run"),
    KeywordDoc::new("sometimes", "must hold at least once"),
    KeywordDoc::new("eventually", "must hold from some point until the end of the run"),
];

/// Whether a metric is a duration.
#[must_use]
pub fn is_duration(labs: Registry, keyword: &str) -> bool {
    find_metric(labs, keyword).is_some_and(|metric| metric.unit == DisplayUnit::Time)
}

/// Suffixes that extend a metric name: `staleness p99` means `staleness-p99`.
pub fn metric_suffixes(labs: Registry, prefix: &str) -> impl Iterator<Item = KeywordDoc> + '_ {
    let suffix_of = move |metric: MetricDoc| -> Option<KeywordDoc> {
        Some(KeywordDoc::new(metric.keyword.strip_prefix(prefix)?.strip_prefix('-')?, metric.help))
    };
    metrics(labs).filter_map(suffix_of)
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_base::text::nearest;

    #[test]
    fn suggests_keyword_for_typo() {
        let statement_keywords = || statement_keywords(Registry::default()).map(|doc| doc.keyword);
        assert_eq!(nearest("crush", statement_keywords()), Some("crash"));
        assert_eq!(nearest("ejoin", statement_keywords()), Some("join"));
        assert_eq!(nearest("netwrok", statement_keywords()), Some("network"));
        assert_eq!(nearest("qqqqqq", statement_keywords()), None);
    }
}
