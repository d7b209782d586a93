//! The abilities of each target, as far as they decide a statement's route or limit a design.
//!
//! This file is the only description of them. The routing analysis, the advisor's search and its
//! export all read it, so that none promises what the product lacks. Each constant describes the
//! product with its default settings, set up as the advisor exports it.
//!
//! `shardlab verify` checks the descriptions of postgres_fdw and MongoDB on real servers, and a
//! test of the SQL engine checks that of Shardlab. The others follow the products' manuals.

/// The things that one database product can do with sharded tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "the abilities are independent of each other")]
pub struct Abilities {
    /// The product's name within a sentence.
    pub name: &'static str,
    /// Whether rows of different tables with equal keys are kept on one shard.
    pub colocates_tables: bool,
    /// Whether a table can be copied to every shard.
    pub copies_tables: bool,
    /// Whether a table can be kept whole on one shard.
    pub keeps_tables_whole: bool,
    /// Whether all columns of a key take part in choosing the shard.
    pub has_composite_keys: bool,
    /// Whether the rows of one key value can be assigned to a server of their own.
    pub isolates_tenants: bool,
    pub joins: Joins,
    /// Whether a lookup join can only fetch the rows of a plainly joined table by their shard key.
    /// Otherwise it also reaches into subqueries, global indexes and the target of a write.
    pub has_only_direct_lookups: bool,
    /// Whether a filter on the result of a FULL JOIN narrows the shards of its operands.
    pub filters_full_joins: bool,
    /// Whether IS NULL on the shard key selects the shard of the rows that lack a key.
    pub routes_null_keys: bool,
    /// Whether a key still selects its shard if it is compared as a wider type.
    pub routes_converted_keys: bool,
    /// Whether a correlated subquery of any form may need other shards than its outer rows.
    /// Otherwise only a plain EXISTS may, as far as `joins` allows.
    pub correlates_across_shards: bool,
    pub global_indexes: GlobalIndexes,
    /// Whether a value for the first column of a global index is enough to search it.
    pub searches_index_prefixes: bool,
    pub key_updates: KeyUpdates,
    /// Whether unique and foreign keys are enforced even if their rows are on different shards.
    /// Otherwise, the export widens such a constraint by the shard key or drops it.
    pub checks_constraints_across_shards: bool,
    /// Whether an UPDATE or a DELETE may omit the shard key.
    pub scatters_writes: bool,
    /// Whether FOR UPDATE and FOR SHARE work on several shards at once.
    pub locks_across_shards: bool,
    /// Whether NOWAIT, SKIP LOCKED and the LIMIT of a locking query reach the shard.
    pub forwards_lock_options: bool,
    /// Whether `xmin` and `xmax` have the values of the row on its shard.
    pub reports_row_versions: bool,
    /// Whether a row of a reference table is locked on the first shard, as a foreign key check or
    /// FOR UPDATE requires. Otherwise the local copy serves.
    pub locks_copies_on_first_shard: bool,
    /// Whether an INSERT may name a conflict target, other than on a reference table.
    pub has_upserts: bool,
    /// Whether a query that groups by a primary key may use the table's other columns, other than
    /// on a reference table.
    pub groups_by_primary_key: bool,
    /// Whether a conflict target or a GROUP BY must name the shard key too. The export adds it to
    /// each unique key, after which the original columns no longer count as one.
    pub needs_widened_keys: bool,
    /// Whether a CTE that PostgreSQL would materialize is routed by its own conditions alone.
    pub materializes_ctes: bool,
    /// Whether recursive CTEs and grouping sets work on several shards at once.
    pub iterates_across_shards: bool,
    /// Whether an UPDATE may assign the result of a function such as `random()`.
    pub assigns_volatile_values: bool,
}

/// The way in which a target joins rows that may be on different shards.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Joins {
    /// Each table is read by its own filters, and the coordinator joins the results. Only the
    /// constants that PostgreSQL's planner propagates to a table count as its filters.
    OnCoordinator,
    /// Only co-located tables can be joined, and only on their shard keys.
    ColocatedOnly,
    /// The rows of one table supply the keys with which the next one is looked up.
    ByLookup,
    /// There are no joins in SQL. The application performs the lookups, with one request for each
    /// table.
    InApplication,
}

/// The way in which a target finds rows by a column other than the shard key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GlobalIndexes {
    /// A global index is an ordinary table, which the application must read before the rows. A
    /// statement that has not been changed to do so still scatters.
    LookupTables,
    /// The target consults the design's global indexes by itself.
    Declared,
    /// Every index is global, whether or not the design lists it.
    All,
}

/// The response of a target to an UPDATE that assigns the shard key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyUpdates {
    /// The row moves to its new shard.
    Move,
    /// The statement fails when a row would have to move. Many ORMs assign every column of a row,
    /// which is harmless while the key keeps its value.
    FailIfMoved,
    /// The statement is accepted only if it also filters by the key, with the same value.
    OnlyRestated,
    /// The statement is refused, even if it leaves the key as it is.
    NeverAssigned,
    /// A key cannot change. The target has no such SQL, so a request simply omits an assignment
    /// that is known to change nothing.
    Refused,
}

impl Abilities {
    /// Shardlab's own SQL engine.
    pub const SHARDLAB: Self = Self {
        name: "Shardlab",
        colocates_tables: true,
        copies_tables: true,
        keeps_tables_whole: true,
        has_composite_keys: true,
        isolates_tenants: true,
        joins: Joins::ByLookup,
        has_only_direct_lookups: true,
        filters_full_joins: false,
        routes_null_keys: true,
        routes_converted_keys: true,
        correlates_across_shards: true,
        global_indexes: GlobalIndexes::Declared,
        searches_index_prefixes: true,
        key_updates: KeyUpdates::Move,
        checks_constraints_across_shards: true,
        scatters_writes: true,
        locks_across_shards: true,
        forwards_lock_options: true,
        reports_row_versions: true,
        locks_copies_on_first_shard: true,
        has_upserts: true,
        groups_by_primary_key: true,
        needs_widened_keys: false,
        materializes_ctes: false,
        iterates_across_shards: true,
        assigns_volatile_values: true,
    };

    /// PostgreSQL with hash partitions on other servers.
    pub const POSTGRES_FDW: Self = Self {
        name: "postgres_fdw",
        colocates_tables: true,
        copies_tables: true,
        keeps_tables_whole: true,
        has_composite_keys: true,
        isolates_tenants: true,
        joins: Joins::OnCoordinator,
        has_only_direct_lookups: false,
        filters_full_joins: true,
        routes_null_keys: true,
        routes_converted_keys: false,
        correlates_across_shards: true,
        global_indexes: GlobalIndexes::LookupTables,
        searches_index_prefixes: false,
        key_updates: KeyUpdates::FailIfMoved,
        checks_constraints_across_shards: false,
        scatters_writes: true,
        locks_across_shards: true,
        forwards_lock_options: false,
        reports_row_versions: false,
        locks_copies_on_first_shard: false,
        has_upserts: false,
        groups_by_primary_key: false,
        needs_widened_keys: true,
        materializes_ctes: true,
        iterates_across_shards: true,
        assigns_volatile_values: true,
    };

    /// Citus, with `citus.enable_repartition_joins` off.
    pub const CITUS: Self = Self {
        name: "Citus",
        colocates_tables: true,
        copies_tables: true,
        keeps_tables_whole: true,
        has_composite_keys: false,
        isolates_tenants: true,
        joins: Joins::ColocatedOnly,
        has_only_direct_lookups: false,
        filters_full_joins: true,
        routes_null_keys: false,
        routes_converted_keys: false,
        correlates_across_shards: true,
        global_indexes: GlobalIndexes::LookupTables,
        searches_index_prefixes: false,
        key_updates: KeyUpdates::OnlyRestated,
        checks_constraints_across_shards: false,
        scatters_writes: true,
        locks_across_shards: false,
        forwards_lock_options: true,
        reports_row_versions: true,
        locks_copies_on_first_shard: false,
        has_upserts: true,
        groups_by_primary_key: true,
        needs_widened_keys: true,
        materializes_ctes: true,
        iterates_across_shards: false,
        assigns_volatile_values: false,
    };

    /// Vitess, whose global indexes are lookup vindexes.
    pub const VITESS: Self = Self {
        name: "Vitess",
        colocates_tables: true,
        copies_tables: true,
        keeps_tables_whole: true,
        has_composite_keys: false,
        isolates_tenants: true,
        joins: Joins::ByLookup,
        has_only_direct_lookups: false,
        filters_full_joins: true,
        routes_null_keys: true,
        routes_converted_keys: false,
        correlates_across_shards: false,
        global_indexes: GlobalIndexes::Declared,
        searches_index_prefixes: false,
        key_updates: KeyUpdates::NeverAssigned,
        checks_constraints_across_shards: false,
        scatters_writes: true,
        locks_across_shards: true,
        forwards_lock_options: true,
        reports_row_versions: true,
        locks_copies_on_first_shard: false,
        has_upserts: true,
        groups_by_primary_key: true,
        needs_widened_keys: false,
        materializes_ctes: false,
        iterates_across_shards: true,
        assigns_volatile_values: true,
    };

    /// CockroachDB, which places the ranges of each table and index independently. A reference
    /// table is a GLOBAL table, which any of its replicas can serve.
    pub const COCKROACHDB: Self = Self {
        name: "CockroachDB",
        colocates_tables: false,
        copies_tables: true,
        keeps_tables_whole: true,
        has_composite_keys: true,
        isolates_tenants: true,
        joins: Joins::ByLookup,
        has_only_direct_lookups: false,
        filters_full_joins: true,
        routes_null_keys: true,
        routes_converted_keys: true,
        correlates_across_shards: true,
        global_indexes: GlobalIndexes::All,
        searches_index_prefixes: true,
        key_updates: KeyUpdates::Move,
        checks_constraints_across_shards: true,
        scatters_writes: true,
        locks_across_shards: true,
        forwards_lock_options: true,
        reports_row_versions: true,
        locks_copies_on_first_shard: false,
        has_upserts: true,
        groups_by_primary_key: true,
        needs_widened_keys: false,
        materializes_ctes: true,
        iterates_across_shards: true,
        assigns_volatile_values: true,
    };

    /// MongoDB, which balances each collection independently.
    pub const MONGODB: Self = Self {
        name: "MongoDB",
        colocates_tables: false,
        copies_tables: false,
        keeps_tables_whole: true,
        has_composite_keys: false,
        isolates_tenants: true,
        joins: Joins::InApplication,
        has_only_direct_lookups: false,
        filters_full_joins: true,
        routes_null_keys: true,
        routes_converted_keys: true,
        correlates_across_shards: true,
        global_indexes: GlobalIndexes::LookupTables,
        searches_index_prefixes: false,
        key_updates: KeyUpdates::Move,
        checks_constraints_across_shards: false,
        scatters_writes: true,
        locks_across_shards: true,
        forwards_lock_options: true,
        reports_row_versions: true,
        locks_copies_on_first_shard: false,
        has_upserts: true,
        groups_by_primary_key: true,
        needs_widened_keys: false,
        materializes_ctes: false,
        iterates_across_shards: true,
        assigns_volatile_values: true,
    };

    /// Cassandra. Equal keys in one keyspace have the same replicas, but no request can use that:
    /// a query and a conditional batch are both limited to one table.
    pub const CASSANDRA: Self = Self {
        name: "Cassandra",
        colocates_tables: false,
        copies_tables: false,
        keeps_tables_whole: false,
        has_composite_keys: true,
        isolates_tenants: false,
        joins: Joins::InApplication,
        has_only_direct_lookups: false,
        filters_full_joins: true,
        routes_null_keys: false,
        routes_converted_keys: true,
        correlates_across_shards: true,
        global_indexes: GlobalIndexes::LookupTables,
        searches_index_prefixes: false,
        key_updates: KeyUpdates::Refused,
        checks_constraints_across_shards: false,
        scatters_writes: false,
        locks_across_shards: true,
        forwards_lock_options: true,
        reports_row_versions: true,
        locks_copies_on_first_shard: false,
        has_upserts: true,
        groups_by_primary_key: true,
        needs_widened_keys: false,
        materializes_ctes: false,
        iterates_across_shards: true,
        assigns_volatile_values: true,
    };

    /// DynamoDB, with one DynamoDB table for each table of the schema.
    pub const DYNAMODB: Self = Self {
        name: "DynamoDB",
        colocates_tables: false,
        copies_tables: false,
        keeps_tables_whole: false,
        has_composite_keys: true,
        isolates_tenants: false,
        joins: Joins::InApplication,
        has_only_direct_lookups: false,
        filters_full_joins: true,
        routes_null_keys: false,
        routes_converted_keys: true,
        correlates_across_shards: true,
        global_indexes: GlobalIndexes::Declared,
        searches_index_prefixes: false,
        key_updates: KeyUpdates::Refused,
        checks_constraints_across_shards: false,
        scatters_writes: false,
        locks_across_shards: true,
        forwards_lock_options: true,
        reports_row_versions: true,
        locks_copies_on_first_shard: false,
        has_upserts: true,
        groups_by_primary_key: true,
        needs_widened_keys: false,
        materializes_ctes: false,
        iterates_across_shards: true,
        assigns_volatile_values: true,
    };

    /// Whether the rows of one table can supply the keys of another.
    #[must_use]
    pub fn has_lookup_joins(&self) -> bool {
        matches!(self.joins, Joins::ByLookup | Joins::InApplication)
    }
}
