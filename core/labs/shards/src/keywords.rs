//! Scenario keywords of this lab.

use shardlab_base::text::KeywordDoc;

pub const STATEMENTS: &[KeywordDoc] =
    &[("shards", "a store of many groups, whose shards move while it serves")];

pub const EXAMPLES: &[KeywordDoc] =
    &[("shards", "shards   5 machines, 3 groups, 10 shards, 3 replicas")];

pub const OPTIONS: &[KeywordDoc] = &[
    ("machines", "how many machines hold replicas: 5 machines"),
    ("groups", "how many groups share the shards at first: 3 groups"),
    ("shards", "into how many parts the keys are cut: 10 shards"),
    (
        "regions",
        "into how many stretches of keys they are cut at first, instead of shards: 3 regions",
    ),
    ("split-size", "a region with more bytes is cut: split-size 64kB"),
    ("split-load", "a region with as many operations a second is cut: split-load 100/s"),
    (
        "balance",
        "how shards are spread while it runs: balance load, balance count, balance size, balance off; with balance apart each has a group of its own, whose leader and replicas move by load",
    ),
    ("replicas", "how many replicas a group has: 3 replicas"),
    ("controllers", "how many more nodes keep the configurations: 3 controllers"),
    ("poll", "how often machines ask for a new configuration: poll 100ms"),
    (
        "moves",
        "how shards go to their new owners: moves stop-copy, moves catch-up, moves on-demand, moves dual-write, moves atomic-slot",
    ),
    (
        "verify",
        "a new owner holds its copy against the old owner's checksum before that deletes the shard, and has it copied again if they differ",
    ),
    (
        "forward",
        "a call for a shard that moves is not refused: it waits at the new owner, and the old one passes it on",
    ),
    ("versions", "regions keep old versions of their keys for so long (MVCC): versions 5s"),
    ("reads", "clients read what was there at one moment of their clocks: reads snapshot 2s ago"),
    (
        "pairs",
        "so many puts of traffic write two keys under locks, as \"put x 1 and put y 2\" does: pairs 30%",
    ),
    (
        "lock-ttl",
        "a lock that has stood for so long is rolled back, unless its primary was committed: lock-ttl 1s",
    ),
    ("snapshot", "how large a log may grow: snapshot every 64kB"),
    (
        "breaker",
        "after so many timeouts in a row a client lets fail for two seconds what needs that group: breaker 3",
    ),
    ("timeout", "how long a client waits for one answer: timeout 500ms"),
    ("deadline", "how long a client tries in all: deadline 5s"),
];

pub const READ_MODES: &[KeywordDoc] =
    &[("snapshot", "as of one moment, from the versions that regions keep: snapshot 2s ago")];

pub const COMMANDS: &[KeywordDoc] = &[
    (
        "pause-move",
        "the copy of a shard stands still; under stop-copy it is dark meanwhile, as are later ones for that group: pause-move s3",
    ),
    ("resume-move", "the copy of a shard goes on: resume-move s3"),
    (
        "cancel-move",
        "a shard stays with the group that it was to leave, or moves back if the new one serves it by then: cancel-move s3",
    ),
    (
        "throttle-moves",
        "how many bytes a second the copies from each machine may take: throttle-moves 200kB/s",
    ),
    ("drain", "all leaders and replicas leave a machine, under balance apart: drain n2"),
    ("undrain", "a machine may have replicas again: undrain n2"),
];

/// Triggers for `when`.
pub const EVENTS: &[KeywordDoc] = &[
    ("configured", "the controller has a new configuration"),
    ("adopted", "a group goes by a new configuration"),
    ("shard-sent", "the old owner sends a shard"),
    ("shard-installed", "the new owner has a shard, and serves it"),
    ("copy-differs", "a verified copy is not what the old owner has, and begins again"),
    ("move-cancelled", "a shard that was to move stays with its group"),
    ("region-cut", "a region has become two"),
    ("region-joined", "two regions have become one"),
    ("pair-locked", "both keys of a write of two keys are locked"),
    ("pair-committed", "the primary of a write of two keys is committed"),
    ("lock-resolved", "a leader has rolled a lock forward or back"),
    ("shard-deleted", "the old owner deletes a shard that it has given away"),
];

pub const METRICS: &[KeywordDoc] = &[
    ("configurations", "how many configurations there have been"),
    ("shard-moves", "shards that have gone from one group to another"),
    ("cancelled-moves", "shards that were to move, and have stayed"),
    ("verified-moves", "shards whose copy was found to be what the old owner had"),
    ("bad-copies", "copies that were verified, differed, and were made again"),
    ("shard-bytes", "bytes of the shards that have moved"),
    ("dark-time", "how long a shard that moved was served by nobody, at most"),
    (
        "key-dark",
        "from the first refusal of a key whose shard moved until its new owner had it, at most",
    ),
    ("turned-away", "calls that a group refused, as it did not serve the shard"),
    ("forwarded", "calls that a group passed on, as it had given the shard away"),
    ("collected-versions", "old versions of keys that were let go"),
    ("too-old", "snapshot reads that were refused, as the versions of their moment were collected"),
    ("committed-pairs", "writes of two keys whose primary was committed"),
    ("locks-met", "calls that met a lock, and were not done"),
    ("locks-forward", "locks that a leader rolled forward, as their primary was committed"),
    ("locks-back", "locks that a leader rolled back"),
    ("locks-cut", "locks that stood in the new half of a region when it was cut"),
    ("locks-moved", "locks that came to a new owner with their shard"),
    (
        "write-outage",
        "how long nobody could write a shard, as its group had no leader or that was cut off, at most",
    ),
    (
        "keys-hit",
        "the share of the loaded keys that nobody could write for longer than a second so",
    ),
    (
        "hit-directly",
        "the share of operations that failed or took over a second, on keys of a group that lost its leader",
    ),
    (
        "hit-indirectly",
        "the share of operations that failed or took over a second as they needed such a group, too, or stood in line behind one that did",
    ),
    ("alerts", "how often a gauge has crossed its threshold"),
    (
        "size-variance",
        "the deviation of the groups' bytes over their mean, in the worst second; alerts above 20%",
    ),
    (
        "replica-lag",
        "from the first entry that a replica lacked to the last of its group, at most; alerts above 30s",
    ),
    (
        "scatter-ratio",
        "the share of operations that went to all groups, in the worst second; alerts above 5%",
    ),
    (
        "worst-p99",
        "the p99 of operations over all shards in the worst second; alerts above 1s; told by steps, up to 3.1 % too long",
    ),
    (
        "migration-rate",
        "bytes of shards that were copied in one second, at most; alerts if unthrottled in a busy time",
    ),
    (
        "hot-shard",
        "what the busiest group bore of the mean, in the worst second; alerts above 150%",
    ),
    ("unserved", "shards that nobody serves"),
    ("region-count", "regions that there are"),
    ("region-cuts", "regions that became two"),
    ("region-joins", "regions that became one with their neighbour"),
    ("group-count", "groups that take part"),
    ("leader-moves", "how often a group's leader has handed over because the controller said so"),
    ("replica-moves", "how often the controller has laid a replica on another machine"),
    (
        "group-load",
        "what the busiest group bore in the last two seconds, over the mean of all groups",
    ),
];

pub const DURATION_METRICS: &[&str] =
    &["dark-time", "key-dark", "write-outage", "replica-lag", "worst-p99"];

/// Metrics that are meaningless without client operations.
pub const OPERATION_METRICS: &[&str] =
    &["turned-away", "hit-directly", "hit-indirectly", "scatter-ratio", "worst-p99", "hot-shard"];

pub const INVARIANTS: &[KeywordDoc] = &[
    ("one-owner", "a shard is served by at most one group at a time"),
    ("settled", "every group has the last configuration, and no shard is left behind, at the end"),
    (
        "true-past",
        "a snapshot read finds what was there at its moment, and no write comes beneath it later",
    ),
    (
        "whole-pairs",
        "of a write of two keys both are written as of one moment, or neither, and no snapshot has half of it",
    ),
    ("unlocked", "every lock was committed or rolled back, at the end"),
];

pub const SUGGESTED_EXPECTATION: &str = "expect linearizable";
