//! The scenarios that the playground offers as starting points.
//!
//! Each preset pairs a file in `web/builder/presets` with a description of what the simulation
//! models and what it leaves out.

use shardlab_runtime::scenario::Scenario;

use crate::challenges::{self, Challenge};

const TITLE_SUFFIX: &str = " playground";

/// A ready-made scenario, with the description that the playground shows for it.
pub struct Preset {
    pub id: &'static str,
    pub name: &'static str,
    /// The question by which a visitor chooses the preset. A product is known by its name.
    pub question: Option<&'static str>,
    /// The features of the real system that the scenario simulates.
    pub models: &'static str,
    /// The features that the scenario leaves out or simulates differently.
    pub omits: &'static str,
    /// The size of the cluster as it starts, such as "3 replicas on small machines". A cluster
    /// without replicas gives the reason.
    pub hardware: &'static str,
    pub challenges: &'static [Challenge],
    /// The scenario text, without a title.
    statements: &'static str,
}

impl Preset {
    /// Returns the complete scenario text.
    #[must_use]
    pub fn scenario(&self) -> String {
        format!("title    {}{TITLE_SUFFIX}\n{}", self.name, self.statements)
    }

    /// The name under which the preset's picture is recorded.
    #[must_use]
    pub fn preview_name(&self) -> String {
        format!("preset-{}", self.id)
    }
}

impl PartialEq for Preset {
    fn eq(&self, other: &Self) -> bool {
        self.id == other.id
    }
}

/// The preset from which a scenario started. The title identifies it, because no control edits the
/// title and every shared link has it.
#[must_use]
pub fn of(scenario: &Scenario) -> Option<&'static Preset> {
    let name = scenario.title.strip_suffix(TITLE_SUFFIX)?;
    SYSTEMS.iter().chain(PRODUCTS).find(|preset| preset.name == name)
}

/// The preset that the start page runs.
pub const START_PAGE: &Preset = &SYSTEMS[0];

/// One preset per question. The hash ring answers that of the placement lab too.
pub const SYSTEMS: &[Preset] = &[
    Preset {
        id: "sql",
        name: "Distributed SQL",
        question: Some("How do I scale a SQL database?"),
        models: "Sharded tables, query plans and transactions, with Raft replication and online \
            resharding.",
        omits: "Spilling to disk, and parts of SQL such as triggers and stored procedures.",
        hardware: "3 replicas on small machines",
        challenges: challenges::sharded::SQL,
        statements: include_str!("../presets/sql.lab"),
    },
    Preset {
        id: "shards",
        name: "Sharded key-value store",
        question: Some("How does data move under traffic?"),
        models: "Raft groups that hold hash or range shards and migrate them under traffic.",
        omits: "SQL and multi-key transactions.",
        hardware: "3 replicas on small machines",
        challenges: challenges::sharded::KEY_VALUE,
        statements: include_str!("../presets/shards.lab"),
    },
    Preset {
        id: "ring",
        name: "Hash ring",
        question: Some("Where do keys go, and which ones move?"),
        models: "How evenly each of nine strategies spreads keys, and what moves as machines join \
            and crash.",
        omits: "Consensus, quorum reads and a replicated controller.",
        hardware: "3 replicas on small machines",
        challenges: challenges::partitioning::RING,
        statements: include_str!("../presets/ring.lab"),
    },
    Preset {
        id: "quorum",
        name: "Leaderless replication",
        question: Some("When is a read stale?"),
        models: "Read and write quorums, version vectors, hinted handoff and repair, as in the \
            Dynamo paper.",
        omits: "Nodes that join or leave during a run.",
        hardware: "3 small replicas, 25 ms apart",
        challenges: challenges::replication::QUORUM,
        statements: include_str!("../presets/quorum.lab"),
    },
    Preset {
        id: "raft",
        name: "Raft consensus",
        question: Some("What happens when the leader crashes?"),
        models: "Elections, log replication, snapshots and membership changes in one group.",
        omits: "Sharding and multi-key transactions.",
        hardware: "3 replicas on small machines",
        challenges: challenges::replication::RAFT,
        statements: include_str!("../presets/raft.lab"),
    },
    Preset {
        id: "transactions",
        name: "Transaction isolation",
        question: Some("Which anomalies can a transaction see?"),
        models: "Concurrent sessions with the locks, snapshots and anomalies of each isolation \
            level.",
        omits: "SQL, indexes and sharding.",
        hardware: "2 sessions on one server",
        challenges: challenges::transactions::ISOLATION,
        statements: include_str!("../presets/transactions.lab"),
    },
    Preset {
        id: "commit",
        name: "Atomic commit",
        question: Some("How does a transfer span two shards?"),
        models: "Bank transfers across shards with two-phase commit, Percolator, sagas or \
            Calvin.",
        omits: "General transactions, and batching of timestamp requests. Replicas start switched \
            off, because a new coordinator would end the doubt within a second. Add them under More \
            settings.",
        hardware: "No replicas, so that a crash blocks",
        challenges: challenges::transactions::COMMIT,
        statements: include_str!("../presets/commit.lab"),
    },
    Preset {
        id: "storage",
        name: "Storage engine",
        question: Some("How does a write survive a crash?"),
        models: "An LSM tree or a B-tree on one disk, with a write-ahead log, a cache and crash \
            recovery.",
        omits: "Replication, compression and a file system.",
        hardware: "One machine with a small memtable",
        challenges: challenges::storage::STORAGE,
        statements: include_str!("../presets/storage.lab"),
    },
    Preset {
        id: "ids",
        name: "Unique IDs",
        question: Some("How do IDs stay unique?"),
        models: "Snowflake, UUID, ULID and counters: collisions, ordering and clock faults.",
        omits: "Assigning machine IDs, and the rows that the IDs identify.",
        hardware: "3 machines, each with its own clock",
        challenges: challenges::ids::IDS,
        statements: include_str!("../presets/ids.lab"),
    },
];

/// Labs configured to resemble a product.
pub const PRODUCTS: &[Preset] = &[
    Preset {
        id: "cassandra",
        name: "Cassandra",
        question: None,
        models: "Three replicas at QUORUM, last write wins, hinted handoff, read repair and \
            Merkle trees.",
        omits: "CQL, SSTables, lightweight transactions, dropping expired requests and adding \
            nodes to a live ring. Gossip starts switched off.",
        hardware: "3 small replicas, 25 ms apart",
        challenges: challenges::replication::CASSANDRA,
        statements: include_str!("../presets/cassandra.lab"),
    },
    Preset {
        id: "dynamodb",
        name: "DynamoDB",
        question: None,
        models: "Hash partitions, each with three replicas and a leader, and strongly \
            consistent reads.",
        omits: "Multi-Paxos (Raft stands in), eventually consistent reads, capacity limits, \
            splits and indexes.",
        hardware: "3 replicas on small machines",
        challenges: challenges::sharded::KEY_VALUE,
        statements: include_str!("../presets/dynamodb.lab"),
    },
    Preset {
        id: "mongodb",
        name: "MongoDB",
        question: None,
        models: "Key ranges on replica sets, config servers and a balancer that evens out data \
            size.",
        omits: "Documents, mongos, read and write concerns, and the oplog (Raft stands in). \
            Ranges are far smaller.",
        hardware: "3 replicas on small machines",
        challenges: challenges::sharded::KEY_VALUE,
        statements: include_str!("../presets/mongodb.lab"),
    },
    Preset {
        id: "postgresql",
        name: "PostgreSQL",
        question: None,
        models: "A primary with MVCC, row locks, deadlock detection and its three isolation \
            levels.",
        omits: "SQL, the planner, indexes and streaming replication (Raft stands in).",
        hardware: "3 replicas on small machines",
        challenges: challenges::transactions::POSTGRESQL,
        statements: include_str!("../presets/postgresql.lab"),
    },
    Preset {
        id: "citus",
        name: "Citus",
        question: None,
        models: "A coordinator and 32 shards on three workers, with tenants placed by the Citus \
            hash function.",
        omits: "Its planner and rebalancer. Citus has no timestamp oracle. Here, transaction \
            blocks and statements on several shards use one, and so share a snapshot.",
        hardware: "No replicas (its default), on small machines",
        challenges: challenges::sharded::UNREPLICATED_SQL,
        statements: include_str!("../presets/citus.lab"),
    },
    Preset {
        id: "vitess",
        name: "Vitess",
        question: None,
        models: "Stateless gateways that route to replicated shards by the Vitess hash vindex.",
        omits: "MySQL, its replication (Raft stands in) and VReplication. Vitess has no \
            timestamp oracle. Here, transaction blocks and statements on several shards use one, \
            and cross-shard commits are always atomic.",
        hardware: "3 replicas on small machines",
        challenges: challenges::sharded::SQL,
        statements: include_str!("../presets/vitess.lab"),
    },
    Preset {
        id: "redis",
        name: "Redis Cluster",
        question: None,
        models: "16,384 CRC16 hash slots with hash tags on three primaries, and slots that move \
            to new nodes.",
        omits: "Data types, gossip, asynchronous replication and failover. Writes here are \
            durable, so replicas would hide that a Redis failover can lose some.",
        hardware: "No replicas: Redis failover is not modelled",
        challenges: challenges::partitioning::REDIS,
        statements: include_str!("../presets/redis.lab"),
    },
    Preset {
        id: "etcd",
        name: "etcd",
        question: None,
        models: "One Raft group with pre-vote, ReadIndex reads and the default heartbeat and \
            election timeout.",
        omits: "Watches, leases on keys, revisions and multi-key transactions.",
        hardware: "3 replicas on small machines",
        challenges: challenges::replication::RAFT,
        statements: include_str!("../presets/etcd.lab"),
    },
    Preset {
        id: "tikv",
        name: "TiKV",
        question: None,
        models: "One Raft group per key range, splits by size and load, and a placement driver \
            that moves replicas.",
        omits: "RocksDB, lease reads, the coprocessor and transactions. Ranges are far smaller.",
        hardware: "3 replicas on small machines",
        challenges: challenges::sharded::KEY_VALUE,
        statements: include_str!("../presets/tikv.lab"),
    },
];
