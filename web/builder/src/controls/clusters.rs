//! The controls of cluster declarations, as one table for each lab. The crate's documentation
//! defines controls and options.
//!
//! For example, `count("Shards", &["shard"], "1 2 4").with_default("4")` is a control labelled
//! "Shards" that edits the number in `4 shards`, offers 1, 2 and 4, and shows 4 if the statement
//! has no such option. A `choice` offers named alternatives instead of amounts.
//!
//! The form shows a table's controls in the order given here. A default is only displayed, never
//! written, so it must match the engine's own.

use super::{Control, NamedValue, Words, amount, choice, count};
use crate::field::Field::{After, First, Keyword, Noun, Phrase, Rate};

/// The numbers of nodes or machines on offer.
const SIZES: &str = "1 2 3 4 5 6 7 8 9 12 16";
const NODES: Control = count("Nodes", &["node"], SIZES).with_default("3");
const REPLICAS: Control = count("Replicas", &["replica"], "1 2 3 5").with_default("1");
const CLIENTS: Control = count("Clients", &["client"], "1 2 4 8 16");
const REQUEST_COST: Control =
    amount("CPU per request", After("request"), "1ms 5ms 10ms 20ms").automatic("None");
/// Only ring strategies have virtual nodes, and not if `at` places each node by hand.
const VNODES: Control = count("Virtual nodes", &["vnode"], "1 4 16 64 128 256")
    .with_default("128")
    .only_if(|statement| {
        statement.has_any(&["ring", "md5ring", "bounded"]) && !statement.has_any(&["at"])
    });

const STRATEGIES: &[NamedValue] = &[
    NamedValue { text: "ring", label: "Consistent hashing" },
    NamedValue { text: "modulo", label: "Hash modulo N" },
    NamedValue { text: "range", label: "Key ranges" },
    NamedValue { text: "rendezvous", label: "Rendezvous hashing" },
    NamedValue { text: "jump", label: "Jump hash" },
    NamedValue { text: "maglev", label: "Maglev" },
    NamedValue { text: "slots", label: "Hash slots" },
    NamedValue { text: "logical", label: "Logical shards" },
    NamedValue { text: "directory", label: "Directory" },
];
/// Words of the options that belong to a particular strategy. Choosing a strategy removes these
/// options.
const STRATEGY_OPTIONS: Words = &[
    "vnode", "vnodes", "bits", "hash", "random", "slots", "shards", "probes", "children",
    "buckets", "ranges", "split", "at", "on", "over", "by", "from",
];

pub(super) const SQL: &[Control] = &[
    count("Shards", &["shard"], "1 2 3 4 5 6 8 12 16 32").with_default("4"),
    REPLICAS,
    count("Machines", &["machine"], SIZES).automatic("Automatic"),
    choice(
        "CPU speed",
        After("cpu-scale"),
        &[
            NamedValue { text: "1x", label: "Real" },
            NamedValue { text: "10x", label: "10 times slower" },
            NamedValue { text: "120x", label: "120 times slower" },
            NamedValue { text: "500x", label: "500 times slower" },
        ],
    )
    .with_default("1x")
    .only_if(|statement| !statement.has_any(&["request", "row"])),
    REQUEST_COST.only_if(|statement| statement.has_any(&["request", "row"])),
    count("Gateways", &["gateway"], "1 2 3 4").with_default("1"),
    choice(
        "Placement",
        After("placement"),
        &[
            NamedValue { text: "spread", label: "Across regions" },
            NamedValue { text: "regional", label: "Within regions" },
            NamedValue { text: "pinned", label: "Pinned to regions" },
        ],
    )
    .with_default("spread"),
    choice(
        "Timestamps",
        After("timestamps"),
        &[
            NamedValue { text: "oracle", label: "Central oracle" },
            NamedValue { text: "local", label: "Local if possible" },
        ],
    )
    .with_default("oracle"),
    amount("Follower reads", After("follower-reads"), "1s 2s 5s").automatic("Off"),
    amount("Follow the sun", After("follow-the-sun"), "500ms 1s 2s").automatic("Off"),
    count("Cache nodes", &["cache"], "1 2 3 4").automatic("None"),
    count("Workers", &["worker"], "1 2 3 4").automatic("None"),
    choice(
        "Cold tier read",
        After("cold-read"),
        &[
            NamedValue { text: "20ms", label: "20 ms" },
            NamedValue { text: "100ms", label: "100 ms" },
            NamedValue { text: "500ms", label: "500 ms" },
        ],
    )
    .only_if(|statement| statement.has_any(&["cold-read"])),
    amount("Backfill rate", After("backfill"), "100/s 500/s 2000/s 10000/s").automatic("Unlimited"),
    amount("Memory per machine", After("memory"), "16kB 64kB 256kB 1MB").automatic("Unlimited"),
];

pub(super) const SHARDS: &[Control] = &[
    count("Machines", &["machine", "node"], SIZES).with_default("5"),
    REQUEST_COST,
    count("Raft groups", &["group"], "1 2 3 4 5 6 8").with_default("3"),
    count("Shards", &["shard", "region"], "1 2 3 4 6 8 12 16 32").with_default("10"),
    REPLICAS.with_default("3"),
    choice(
        "Strategy",
        Noun(&["shard", "region"], 10),
        &[
            NamedValue { text: "shard", label: "Hash" },
            NamedValue { text: "region", label: "Key ranges" },
        ],
    )
    .with_default("shard")
    .removing_options(|noun| if noun == "shard" { &["split-size", "split-load"] } else { &[] }),
    choice(
        "Migration",
        After("moves"),
        &[
            NamedValue { text: "stop-copy", label: "Stop and copy" },
            NamedValue { text: "catch-up", label: "Copy and catch up" },
            NamedValue { text: "on-demand", label: "On demand" },
            NamedValue { text: "dual-write", label: "Dual writes" },
            NamedValue { text: "atomic-slot", label: "Atomic slot" },
        ],
    ),
];

pub(super) const RING: &[Control] = &[
    NODES,
    REPLICAS,
    choice("Strategy", Keyword, STRATEGIES).removing_options(|_| STRATEGY_OPTIONS),
    VNODES,
];

pub(super) const PLACEMENT: &[Control] =
    &[NODES, choice("Strategy", First, STRATEGIES).removing_options(|_| STRATEGY_OPTIONS), VNODES];

pub(super) const QUORUM: &[Control] = &[
    NODES,
    count("Replicas (N)", &["replica"], "1 2 3 4 5").with_default("3"),
    amount("Read quorum (R)", After("read"), "1 2 3 4 5"),
    amount("Write quorum (W)", After("write"), "1 2 3 4 5"),
    choice("Quorum type", Phrase(&["sloppy"]), &[NamedValue { text: "sloppy", label: "Sloppy" }])
        .automatic("Strict"),
    amount("Gossip interval", After("gossip"), "50ms 100ms 500ms 1s").automatic("Off"),
    choice(
        "Conflicts",
        Phrase(&["siblings", "lww"]),
        &[
            NamedValue { text: "siblings", label: "Keep siblings" },
            NamedValue { text: "lww", label: "Last write wins" },
        ],
    )
    .with_default("siblings"),
];

pub(super) const RAFT: &[Control] = &[
    count("Nodes", &["node"], "1 2 3 4 5 6 7 9").with_default("3"),
    count("Learners", &["learner"], "1 2 3").automatic("None"),
    choice(
        "Reads",
        Phrase(&["reads"]),
        &[
            NamedValue { text: "reads log", label: "Through the log" },
            NamedValue { text: "reads index", label: "ReadIndex" },
            NamedValue { text: "reads lease", label: "Leader lease" },
            NamedValue { text: "reads follower", label: "Follower reads" },
            NamedValue { text: "reads local", label: "Local, possibly stale" },
        ],
    ),
];

/// The words that can begin an isolation level, including levels that the form does not offer.
const LEVEL_WORDS: Words = &[
    "read",
    "read-uncommitted",
    "read-committed",
    "read-committed-snapshot",
    "repeatable",
    "repeatable-read",
    "snapshot",
    "optimistic",
    "serializable",
];

pub(super) const TRANSACTIONS: &[Control] = &[
    choice(
        "Modelled on",
        After("like"),
        &[
            NamedValue { text: "postgres", label: "PostgreSQL" },
            NamedValue { text: "mysql", label: "MySQL" },
            NamedValue { text: "sqlserver", label: "SQL Server" },
            NamedValue { text: "oracle", label: "Oracle" },
            NamedValue { text: "tidb", label: "TiDB" },
            NamedValue { text: "cockroachdb", label: "CockroachDB" },
            NamedValue { text: "foundationdb", label: "FoundationDB" },
            NamedValue { text: "locking", label: "Two-phase locking" },
        ],
    )
    .with_default("postgres"),
    choice(
        "Isolation",
        Phrase(LEVEL_WORDS),
        &[
            NamedValue { text: "read-uncommitted", label: "Read uncommitted" },
            NamedValue { text: "read-committed", label: "Read committed" },
            NamedValue { text: "repeatable-read", label: "Repeatable read" },
            NamedValue { text: "serializable", label: "Serializable" },
        ],
    )
    .automatic("Product default"),
    REPLICAS,
    count("Rows", &["row"], "2 10 50 100 500")
        .only_if(|statement| statement.has_any(&["row", "rows"])),
    CLIENTS.only_if(|statement| statement.has_any(&["client", "clients"])),
];

/// The words that can begin a commit protocol, including protocols that the form does not offer.
const PROTOCOL_WORDS: Words =
    &["two-phase", "percolator", "parallel", "saga", "queued", "calvin", "escrow", "counters"];

pub(super) const COMMIT: &[Control] = &[
    count("Shards", &["shard"], "2 3 4 5 6 8").with_default("3"),
    count("Replicas", &["replica"], "1 3 5").with_default("1"),
    choice(
        "Protocol",
        Phrase(PROTOCOL_WORDS),
        &[
            NamedValue { text: "two-phase", label: "Two-phase commit" },
            NamedValue { text: "percolator", label: "Percolator" },
            NamedValue { text: "parallel", label: "Parallel commits" },
            NamedValue { text: "saga", label: "Saga" },
            NamedValue { text: "calvin", label: "Calvin" },
        ],
    )
    .with_default("two-phase"),
    count("Accounts", &["account"], "12 24 100 1000").with_default("12"),
    CLIENTS.automatic("None"),
];

pub(super) const STORAGE: &[Control] = &[
    choice(
        "Engine",
        First,
        &[
            NamedValue { text: "lsm levelled", label: "LSM, levelled" },
            NamedValue { text: "lsm tiered", label: "LSM, tiered" },
            NamedValue { text: "btree", label: "B-tree" },
        ],
    )
    .removing_options(|engine| {
        if engine == "btree" { &["memtable", "fanout", "filter"] } else { &["page", "log"] }
    }),
    amount("Cache", After("cache"), "16kB 64kB 256kB 1MB").with_default("256kB"),
    count("Keys", &["key"], "500 2000 10000").with_default("10000"),
    count("Workers", &["worker"], "1 2 4 8").with_default("8"),
    amount("Reads", After("reads"), "0% 30% 50% 90%")
        .with_default("0%")
        .only_if(|statement| !statement.has_any(&["ycsb"])),
];

pub(super) const IDS: &[Control] = &[
    count("Nodes", &["node", "shard"], SIZES).with_default("1"),
    choice(
        "Scheme",
        First,
        &[
            NamedValue { text: "auto-increment", label: "Auto-increment" },
            NamedValue { text: "uuidv4", label: "UUIDv4" },
            NamedValue { text: "uuidv7", label: "UUIDv7" },
            NamedValue { text: "ulid", label: "ULID" },
            NamedValue { text: "snowflake", label: "Snowflake" },
            NamedValue { text: "instagram", label: "Instagram" },
            NamedValue { text: "composite", label: "Shard and counter" },
        ],
    ),
    amount("Rate per node", Rate, "10/s 50/s 100/s 1000/s").with_default("1000/s"),
    count("IDs", &["id"], "1000 10000 50000 100000 unlimited").with_default("10000"),
];
