//! Sharding designs, and the options with which the user steers the search for one.
//!
//! A design gives each table a placement and, if it is sharded, a key. It names tables and columns,
//! but leaves the schema itself unchanged; the export derives the migrated schema from both.
//! The crate's documentation defines pins, backfills, co-location groups and global indexes.

use alloc::string::String;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};
use shardlab_routing::Abilities;

use crate::Relation;

/// The database product for which a design is made and exported.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Target {
    /// Hash partitions on other servers, through postgres_fdw.
    #[default]
    Postgres,
    Citus,
    Vitess,
    CockroachDb,
    MongoDb,
    Cassandra,
    DynamoDb,
}

impl Target {
    /// Every target, in the order in which the user is offered them.
    pub const ALL: [Self; 7] = [
        Self::Postgres,
        Self::Citus,
        Self::Vitess,
        Self::CockroachDb,
        Self::MongoDb,
        Self::Cassandra,
        Self::DynamoDb,
    ];

    /// The word that selects the target, as in `--target citus`.
    #[must_use]
    pub fn keyword(self) -> &'static str {
        match self {
            Self::Postgres => "postgres",
            Self::Citus => "citus",
            Self::Vitess => "vitess",
            Self::CockroachDb => "cockroachdb",
            Self::MongoDb => "mongodb",
            Self::Cassandra => "cassandra",
            Self::DynamoDb => "dynamodb",
        }
    }

    /// The target that has this keyword, if any.
    #[must_use]
    pub fn from_keyword(keyword: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|target| target.keyword() == keyword)
    }

    /// The product's name, as shown to the user.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Postgres => "PostgreSQL with postgres_fdw",
            Self::Citus => "Citus",
            Self::Vitess => "Vitess",
            Self::CockroachDb => "CockroachDB",
            Self::MongoDb => "MongoDB",
            Self::Cassandra => "Cassandra",
            Self::DynamoDb => "DynamoDB",
        }
    }

    /// The things that the product can do, which decide routes and limit the designs.
    #[must_use]
    pub fn abilities(self) -> &'static Abilities {
        match self {
            Self::Postgres => &Abilities::POSTGRES_FDW,
            Self::Citus => &Abilities::CITUS,
            Self::Vitess => &Abilities::VITESS,
            Self::CockroachDb => &Abilities::COCKROACHDB,
            Self::MongoDb => &Abilities::MONGODB,
            Self::Cassandra => &Abilities::CASSANDRA,
            Self::DynamoDb => &Abilities::DYNAMODB,
        }
    }

    /// Whether the product offers the placement that a pin asks for.
    #[must_use]
    pub fn can_follow(self, pin: &Pin) -> bool {
        match pin.placement {
            Some(Placement::Reference) => self.abilities().copies_tables,
            Some(Placement::Unsharded) => self.abilities().keeps_tables_whole,
            _ => true,
        }
    }
}

/// The user's settings for one run of the advisor.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Options {
    pub target: Target,
    /// The number of shards, or `RECOMMEND_SHARDS`. The advisor replaces the latter with its
    /// recommendation, so the options of a report always have the number that is exported.
    pub shards: usize,
    /// The number of months for which the design must last; `None` for the planner's default.
    pub horizon_months: Option<f64>,
    /// The multiple of the present data and traffic that is expected at the horizon. If it is
    /// `None`, the capacity planner's monthly growth compounds until then.
    pub growth: Option<f64>,
    pub server: Server,
    pub pins: Vec<Pin>,
}

impl Options {
    /// The value of `shards` that leaves the number to the advisor. It is the default.
    pub const RECOMMEND_SHARDS: usize = 0;
    /// The number of shards if neither the user nor the load calls for another.
    pub const FALLBACK_SHARDS: usize = 4;
    pub const MAX_SHARDS: usize = 256;

    /// These options, with `shards` as the number of shards unless the user has chosen one.
    #[must_use]
    pub fn or_shards(mut self, shards: usize) -> Self {
        if self.shards == Self::RECOMMEND_SHARDS {
            self.shards = shards;
        }
        self
    }
}

/// The size of the server that holds one shard. A field that is `None` has its default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Server {
    pub cores: Option<f64>,
    pub memory_gb: Option<f64>,
    pub disk_gb: Option<f64>,
    /// The largest server that could be used instead of sharding, as a multiple of this one.
    pub max_scale: Option<f64>,
}

/// Fixes choices for one table. The search decides those that are `None`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Pin {
    pub table: String,
    pub placement: Option<Placement>,
    /// The columns of the shard key. A single column may be one that the table gets by backfill.
    pub key: Option<Vec<String>>,
    /// The columns that each get a global index. An empty list forbids global indexes.
    pub global_indexes: Option<Vec<String>>,
}

/// The way in which a table's rows are assigned to shards.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Placement {
    /// Stays whole on the first shard.
    #[default]
    Unsharded,
    /// Distributed by the hash of its key.
    Sharded,
    /// Copied to every shard.
    Reference,
    /// Sharded by a new column, which must first be filled from the parent rows.
    Backfill,
}

impl Placement {
    /// Whether the table is distributed by a shard key, be it its own or a backfilled one.
    #[must_use]
    pub fn has_key(self) -> bool {
        matches!(self, Self::Sharded | Self::Backfill)
    }

    /// The word for the placement in pins and reports.
    #[must_use]
    pub fn keyword(self) -> &'static str {
        match self {
            Self::Unsharded => "unsharded",
            Self::Sharded => "sharded",
            Self::Reference => "reference",
            Self::Backfill => "backfill",
        }
    }
}

/// A placement for every table of a schema.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Design {
    /// One entry for each table, in the order of `Schema::tables`.
    pub tables: Vec<TableDesign>,
}

/// The placement, the shard key and the global indexes of one table.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct TableDesign {
    pub table: String,
    pub placement: Placement,
    /// The columns of the shard key; empty for unsharded and reference tables.
    pub key: Vec<String>,
    /// The name of the co-location group, such as `warehouse`; empty without a key.
    pub group: String,
    /// The relation to the parent whose key is copied. The parent may need a backfill too.
    pub backfill: Option<Relation>,
    /// The columns that each get a global index.
    pub global_indexes: Vec<String>,
}

impl Design {
    #[must_use]
    pub fn table(&self, name: &str) -> Option<&TableDesign> {
        self.tables.iter().find(|design| design.table == name)
    }
}
