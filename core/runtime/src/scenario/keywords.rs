//! Keywords and their descriptions, shared by the parser, completion and the reference.

pub use crate::lab::strategy::STRATEGIES;
pub use shardlab_base::text::KeywordDoc;

use crate::client;
use crate::lab::Registry;

const HEADER: &[KeywordDoc] = &[
    ("title", "the name of the scenario"),
    ("summary", "what it shows, in one line"),
    ("tags", "words to find it by"),
    ("seed", "the number behind all chance in the run"),
    ("end", "when the run ends"),
    (
        "vary",
        "a quantity that takes several values in turn, each run beside this one: the results are a curve",
    ),
    ("network", "how all links behave: latency, bandwidth, loss"),
    ("link", "how the links between some nodes behave"),
    (
        "disk",
        "how disks behave, those of all machines if no node is named, the controller of a map among them: \
         write, sync, depth, grouped, bandwidth, size, fails, lie",
    ),
    (
        "node",
        "what work costs on a node, what its card sends, and how slow it is: message, entry, card, slow",
    ),
    ("clock", "a node's clocks: drift, skew"),
    ("group", "a name for some nodes"),
    ("rack", "nodes that stand in one rack"),
    ("region", "nodes that stand in one region"),
];

const BODY: &[KeywordDoc] = &[
    ("table", "the columns of a table, the key first, with their sizes"),
    ("groups", "columns of a table that lie together"),
    ("query", "a query of one row of a table, and its share of all queries"),
    ("scan", "a query of all rows of a table, and its share of all queries"),
    ("load", "keys that are there at the start"),
    ("traffic", "clients that read and write on their own"),
    ("quiet", "clients of that traffic stop"),
    ("bug", "switch a known mistake on"),
    ("at", "at a time"),
    ("every", "again and again"),
    ("after", "so long after the statement above"),
    ("when", "when something happens"),
    (
        "crash",
        "turn nodes off without a word; where somebody leads, `leader` is a name, too, and in a sharded store `g1.leader`",
    ),
    ("restart", "turn nodes on again"),
    ("pause", "let nodes stand still"),
    ("resume", "let paused nodes go on"),
    ("wipe", "turn nodes off and empty their disks"),
    ("corrupt", "damage something on a disk"),
    (
        "tear",
        "the next crash leaves any of the writes under way: lost, whole or torn, each by chance",
    ),
    ("skew", "set a wall clock forward or back; timeouts and leases do not notice"),
    ("drift", "let a node's clocks run fast or slow"),
    ("cut", "break the network between two sides"),
    ("heal", "mend every cut"),
    ("slow", "let links take so many times as long; a node that is slow itself: node n2 slow 10x"),
    ("lose", "let links lose messages"),
    ("duplicate", "let links or a flight deliver twice"),
    ("reorder", "let messages overtake each other"),
    ("drop", "take a flight out of the air"),
    ("delay", "put a flight off"),
    ("edit", "change the term or the value that a flight carries"),
    ("join", "let nodes join the cluster"),
    ("leave", "let nodes hand over and go"),
    ("weight", "give a node another weight"),
    ("split", "cut a range at a key"),
    ("merge", "join a range to the one before it"),
    ("learner", "let nodes join that are sent the log and decide nothing"),
    (
        "move",
        "lay a slot, a range, a value or a tenant on another node, a shard on another group: move s3 to g2",
    ),
    ("explain", "say which partitions a query reads"),
    (
        "nemesis",
        "faults that the seed draws; with `aim leader` every second one befalls whoever leads",
    ),
    ("say", "show a caption"),
    ("stop", "end the run"),
    ("expect", "what must come of the run"),
];

pub fn statement_keywords(labs: Registry) -> impl Iterator<Item = KeywordDoc> + Clone {
    let lab_keywords = labs.keywords(|lab| lab.statements).chain(labs.keywords(|lab| lab.commands));
    HEADER.iter().copied().chain(lab_keywords).chain(BODY.iter().copied())
}

pub const OPERATIONS: &[KeywordDoc] = &[
    ("get", "read a key"),
    ("put", "write a key"),
    ("delete", "delete a key"),
    ("scan", "read so many keys in their order, from one on; over several nodes it is no snapshot"),
    ("cas", "write a key if it holds what is expected"),
    ("append", "write behind what a key holds"),
];

pub const NEMESIS_FAULTS: &[KeywordDoc] = &[
    ("crash", "a node is off for a while"),
    ("blackout", "all nodes are off for a while"),
    ("pause", "a node stands still for a while"),
    ("wipe", "a node is off for a while and comes back with an empty disk"),
    ("cut", "the network falls apart for a while"),
    ("one-way", "messages pass in one direction only for a while"),
    ("lose", "links lose messages for a while"),
    ("duplicate", "links deliver twice for a while"),
    ("reorder", "messages overtake each other for a while"),
    ("slow", "a node's links are slow for a while"),
    ("skew", "a wall clock is set forward or back a little"),
    ("jump", "a wall clock is set forward or back by up to a minute"),
    ("corrupt", "a record on a disk is damaged, and found at the next start"),
    ("tear", "a node falls in the middle of its writes: any of them may be whole, torn or gone"),
    (
        "full",
        "a disk is full for a while; a write that does not fit stops its node until there is room",
    ),
    ("lie", "a disk calls things safe that are not yet, while its node does not fall"),
    ("double", "a message comes a second time, and late"),
    ("campaign", "a node is told to stand for election"),
    ("join", "a new node joins"),
    ("leave", "a node that has joined leaves again"),
    ("mix", "some of all these, as the seed draws them"),
    ("transfer", "the leader is asked to hand over"),
    ("members", "the members of a replicated store change"),
    ("snapshot", "a node compacts its log into a snapshot"),
];

pub const TRAFFIC_OPTIONS: &[KeywordDoc] = &[
    ("clients", "how many share the work: 20 clients"),
    (
        "keys",
        "which keys, and of how many: keys zipf 1.1 of 1000, uniform, latest, sequential, hot 1% 90%",
    ),
    ("values", "how large a written value is: values 1kB"),
    ("on", "for one cluster only: on a"),
    (
        "closed",
        "operations do not come at a rate: a client asks again once it has its answer and has thought for so \
         long: closed think 10ms",
    ),
    ("ycsb", "the mix and the keys of a workload of that benchmark, a to f: ycsb b"),
];

pub const DISK_OPTIONS: &[KeywordDoc] = &[
    ("write", "how long a write takes before its bytes move: write 50us, or none"),
    ("sync", "how long a sync takes: sync 1ms..3ms, or none"),
    ("depth", "how many syncs run at once, one if nothing is said: depth 4"),
    ("grouped", "group commit: one sync covers all that was written before it began"),
    ("single", "every write is synced by itself"),
    ("bandwidth", "bytes a second: bandwidth 100MB/s, or none for no limit"),
    (
        "size",
        "how much fits on it; a write that does not fit fails: size 10kB, or none for no limit",
    ),
    ("full", "nothing fits on it any more; size gives it room again"),
    ("fails", "the share of writes that fail with an error: fails 1%"),
    ("lie", "it calls a write safe at once, and makes it safe so much later: lie 200ms"),
    ("honest", "it calls a write safe when it is"),
];

pub const NODE_OPTIONS: &[KeywordDoc] = &[
    ("message", "how long it works on a message; the others wait in line: message 50us, or none"),
    ("entry", "how long it works on each entry of a message, beside that: entry 5us, or none"),
    ("card", "bytes a second that leave on all its links together: card 10MB/s, or none"),
    ("slow", "its work and its disk take so many times as long, its links do not: slow 10x"),
];

const NODE_EVENTS: &[KeywordDoc] = &[
    ("crashed", "a node was turned off"),
    ("halted", "a node stopped its own process, as a write had failed"),
    ("started", "a node was turned on"),
];

/// Events that `when` can wait for.
pub fn events(labs: Registry) -> impl Iterator<Item = KeywordDoc> + Clone {
    labs.keywords(|lab| lab.events)
        .chain(client::keywords::EVENTS.iter().chain(NODE_EVENTS).copied())
}

/// Metrics available for any cluster or node.
const NODE_METRICS: &[KeywordDoc] = &[
    ("touched", "partitions that the last query reads"),
    ("keys", "keys that are acknowledged, or that a node holds"),
    ("share", "the share of all keys that a node holds"),
    ("queue", "messages in line at one node whose work costs time, at most"),
    ("disk-queue", "writes that one node's disk has not answered, at most at once"),
    ("card-queue", "messages in line at the network card of one node that has a limit, at most"),
    ("busy", "the share of the time for which a node worked; of several, the busiest"),
    ("messages", "messages sent"),
    ("sent-bytes", "bytes sent"),
    ("lost-messages", "messages that never arrived"),
];

pub fn metrics(labs: Registry) -> impl Iterator<Item = KeywordDoc> + Clone {
    let shared = client::keywords::METRICS.iter().chain(NODE_METRICS).chain(super::table::METRICS);
    labs.keywords(|lab| lab.metrics).chain(shared.copied())
}

pub fn invariants(labs: Registry) -> impl Iterator<Item = KeywordDoc> + Clone {
    client::keywords::INVARIANTS.iter().copied().chain(labs.keywords(|lab| lab.invariants))
}

/// Modifiers that may follow `expect`.
pub const QUANTIFIERS: &[KeywordDoc] = &[
    ("not", "it must not be so"),
    ("always", "at every moment"),
    ("sometimes", "at some moment"),
    ("eventually", "from some moment on"),
];

/// Former and commonly guessed metric names.
pub const METRIC_ALIASES: &[(&str, &str)] = &[
    ("median", "p50"),
    ("errors", "failed"),
    ("stale", "wrong"),
    ("imbalance", "balance"),
    ("heirs", "receiving-nodes"),
    ("latency-p50", "p50"),
    ("latency-p99", "p99"),
    ("latency-p999", "p999"),
];

/// Whether a metric is a duration.
#[must_use]
pub fn is_duration(labs: Registry, metric: &str) -> bool {
    client::keywords::DURATION_METRICS.contains(&metric)
        || labs.keywords(|lab| lab.duration_metrics).any(|word| word == metric)
}

/// Suffixes that extend a metric name: `staleness p99` means `staleness-p99`.
pub fn metric_suffixes(labs: Registry, prefix: &str) -> impl Iterator<Item = KeywordDoc> + '_ {
    let rest = move |(metric, description): KeywordDoc| -> Option<KeywordDoc> {
        Some((metric.strip_prefix(prefix)?.strip_prefix('-')?, description))
    };
    metrics(labs).filter_map(rest)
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
