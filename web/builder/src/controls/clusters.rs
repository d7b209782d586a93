//! The controls of cluster declarations, as one table for each lab. The crate's documentation
//! defines controls and options.
//!
//! For example, `count("Shards", &["shard"], "1 2 4").with_default("4")` is a control labelled
//! "Shards" that edits the number in `4 shards`, offers 1, 2 and 4, and shows 4 if the statement
//! has no such option. A `choice` lists pairs of the scenario text to write and the label to show.
//!
//! The form shows a table's controls in the order given here. A default is only displayed, never
//! written, so it must match the engine's own.

use super::{Control, Words, amount, choice, count};
use crate::field::Field::{After, First, Keyword, Noun, Phrase, Rate};

/// The numbers of nodes or machines on offer.
const SIZES: &str = "1 2 3 4 5 6 7 8 9 12 16";
const NODES: Control = count("Nodes", &["node"], SIZES).with_default("3");
const REPLICAS: Control = count("Replicas", &["replica"], "1 2 3 5").with_default("1");
const CLIENTS: Control = count("Clients", &["client"], "1 2 4 8 16");
/// Only ring strategies have virtual nodes, and not if `at` places each node by hand.
const VNODES: Control = count("Virtual nodes", &["vnode"], "1 4 16 64 128 256")
    .with_default("128")
    .only_if(|statement| {
        statement.has_any(&["ring", "md5ring", "bounded"]) && !statement.has_any(&["at"])
    });

const STRATEGIES: &[(&str, &str)] = &[
    ("ring", "Consistent hashing"),
    ("modulo", "Hash modulo N"),
    ("range", "Key ranges"),
    ("rendezvous", "Rendezvous hashing"),
    ("jump", "Jump hash"),
    ("maglev", "Maglev"),
    ("slots", "Hash slots"),
    ("logical", "Logical shards"),
    ("directory", "Directory"),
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
    count("Gateways", &["gateway"], "1 2 3 4").with_default("1"),
    choice(
        "Placement",
        After("placement"),
        &[
            ("spread", "Across regions"),
            ("regional", "Within regions"),
            ("pinned", "Pinned to regions"),
        ],
    )
    .with_default("spread"),
    choice(
        "Timestamps",
        After("timestamps"),
        &[("oracle", "Central oracle"), ("local", "Local if possible")],
    )
    .with_default("oracle"),
    amount("Follower reads", After("follower-reads"), "1s 2s 5s").automatic("Off"),
    amount("Follow the sun", After("follow-the-sun"), "500ms 1s 2s").automatic("Off"),
    count("Cache nodes", &["cache"], "1 2 3 4").automatic("None"),
    count("Workers", &["worker"], "1 2 3 4").automatic("None"),
    choice(
        "Cold tier read",
        After("cold-read"),
        &[("20ms", "20 ms"), ("100ms", "100 ms"), ("500ms", "500 ms")],
    )
    .only_if(|statement| statement.has_any(&["cold-read"])),
    amount("Memory per machine", After("memory"), "16kB 64kB 256kB 1MB").automatic("Unlimited"),
];

pub(super) const SHARDS: &[Control] = &[
    count("Machines", &["machine", "node"], SIZES).with_default("5"),
    count("Raft groups", &["group"], "1 2 3 4 5 6 8").with_default("3"),
    count("Shards", &["shard", "region"], "1 2 3 4 6 8 12 16 32").with_default("10"),
    REPLICAS.with_default("3"),
    choice(
        "Strategy",
        Noun(&["shard", "region"], 10),
        &[("shard", "Hash"), ("region", "Key ranges")],
    )
    .with_default("shard")
    .removing_options(|noun| if noun == "shard" { &["split-size", "split-load"] } else { &[] }),
    choice(
        "Migration",
        After("moves"),
        &[
            ("stop-copy", "Stop and copy"),
            ("catch-up", "Copy and catch up"),
            ("on-demand", "On demand"),
            ("dual-write", "Dual writes"),
            ("atomic-slot", "Atomic slot"),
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
    choice("Quorum type", Phrase(&["sloppy"]), &[("sloppy", "Sloppy")]).automatic("Strict"),
    amount("Gossip interval", After("gossip"), "50ms 100ms 500ms 1s").automatic("Off"),
    choice(
        "Conflicts",
        Phrase(&["siblings", "lww"]),
        &[("siblings", "Keep siblings"), ("lww", "Last write wins")],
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
            ("reads log", "Through the log"),
            ("reads index", "ReadIndex"),
            ("reads lease", "Leader lease"),
            ("reads follower", "Follower reads"),
            ("reads local", "Local, possibly stale"),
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
            ("postgres", "PostgreSQL"),
            ("mysql", "MySQL"),
            ("sqlserver", "SQL Server"),
            ("oracle", "Oracle"),
            ("tidb", "TiDB"),
            ("cockroachdb", "CockroachDB"),
            ("foundationdb", "FoundationDB"),
            ("locking", "Two-phase locking"),
        ],
    )
    .with_default("postgres"),
    choice(
        "Isolation",
        Phrase(LEVEL_WORDS),
        &[
            ("read-uncommitted", "Read uncommitted"),
            ("read-committed", "Read committed"),
            ("repeatable-read", "Repeatable read"),
            ("serializable", "Serializable"),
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
            ("two-phase", "Two-phase commit"),
            ("percolator", "Percolator"),
            ("parallel", "Parallel commits"),
            ("saga", "Saga"),
            ("calvin", "Calvin"),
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
        &[("lsm levelled", "LSM, levelled"), ("lsm tiered", "LSM, tiered"), ("btree", "B-tree")],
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
            ("auto-increment", "Auto-increment"),
            ("uuidv4", "UUIDv4"),
            ("uuidv7", "UUIDv7"),
            ("ulid", "ULID"),
            ("snowflake", "Snowflake"),
            ("instagram", "Instagram"),
            ("composite", "Shard and counter"),
        ],
    ),
    amount("Rate per node", Rate, "10/s 50/s 100/s 1000/s").with_default("1000/s"),
    count("IDs", &["id"], "1000 10000 50000").with_default("10000"),
];
