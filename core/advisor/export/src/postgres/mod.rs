//! Shards plain PostgreSQL by placing hash partitions on other servers, through postgres_fdw.
//!
//! The application connects to one server, the *coordinator*. Each shard stores its rows under the
//! table's own name, and the coordinator reaches them through the server `shard_N` and the foreign
//! table `shard_N."table"`. For example, on two shards, the coordinator's `orders` is a table with
//! the partitions `shard_0."orders"` and `shard_1."orders"`. A query that gives the shard key is
//! pruned to one of them.
//!
//! An unsharded table is a foreign table on `shard_0`. A reference table is local to the
//! coordinator, and triggers copy it to every shard. Triggers also maintain the lookup tables. All
//! rows must therefore be written through the coordinator. Further triggers, which `deferred`
//! explains, keep the violation of a deferred constraint from committing on only some shards.

mod deferred;
mod files;
pub(crate) mod online;
mod triggers;

pub(crate) use files::deployment;

use crate::ddl;
use crate::plan::{Plan, PlannedTable};
use crate::quote::{dollar_quoted, identifier, identifiers, postgres_literal};
use alloc::{format, string::String, vec, vec::Vec};
use shardlab_advisor_model::{Design, Schema, TableDesign, Target};

/// Holds the parent tables that `guard` creates on a shard, and the trigger functions on the
/// coordinator.
const INTERNAL_SCHEMA: &str = "sharding";

/// The first two settings push joins and aggregates down to the shards. The third keeps prepared
/// statements on the shard of their key: PostgreSQL would otherwise try a generic plan after five
/// calls, and ask every shard for an estimate to make it.
const PLANNER_SETTINGS: [&str; 3] = [
    "enable_partitionwise_join = on",
    "enable_partitionwise_aggregate = on",
    "plan_cache_mode = force_custom_plan",
];

/// A shard's address, as seen from the coordinator.
#[derive(Clone, Debug, Default)]
pub struct Endpoint {
    pub host: String,
    pub port: u16,
    pub database: String,
    pub user: String,
    pub password: Option<String>,
}

/// The parts of a shard's address as SQL: literals, or psql's variables.
struct ServerOptions {
    host: String,
    port: String,
    database: String,
    user: String,
    password: Option<String>,
}

impl From<&Endpoint> for ServerOptions {
    fn from(endpoint: &Endpoint) -> Self {
        Self {
            host: postgres_literal(&endpoint.host),
            port: format!("'{}'", endpoint.port),
            database: postgres_literal(&endpoint.database),
            user: postgres_literal(&endpoint.user),
            password: endpoint.password.as_deref().map(postgres_literal),
        }
    }
}

/// The statements that set up the shards and the coordinator. They have no semicolons, and the
/// fields are in the order of their use.
#[derive(Clone, Debug, Default)]
pub struct Setup {
    /// For every server. A new label of an enum must be committed before a table can use it.
    pub types: Vec<String>,
    /// For each shard, the statements that create its tables.
    pub shards: Vec<Vec<String>>,
    /// Includes planner settings, for the session and the database.
    pub coordinator: Vec<String>,
    /// For the coordinator. Views may call functions that the schema model lacks.
    pub views: Vec<String>,
    /// Foreign keys by shard, to add once the rows are loaded.
    pub shards_after_load: Vec<Vec<String>>,
    /// Sequence positions, and foreign keys between reference tables.
    pub coordinator_after_load: Vec<String>,
}

/// The statements for a cluster with one shard for each endpoint. `schema` is the original schema,
/// before any backfill.
#[must_use]
pub fn setup(schema: &Schema, design: &Design, endpoints: &[Endpoint]) -> Setup {
    let servers: Vec<_> = endpoints.iter().map(ServerOptions::from).collect();
    setup_of(&Plan::new(schema, design, Target::Postgres), &servers)
}

/// The statements that create the original schema on one server, which has the coordinator's place
/// in the result. A rehearsal of the migration uses that server as its source. The exclusion
/// constraints that `design` loses are left out, as the user must accept that loss separately.
#[must_use]
pub fn unsharded_setup(schema: &Schema, design: &Design) -> Setup {
    let names = schema.tables.iter().map(|table| table.name.clone());
    let tables = names.map(|table| TableDesign { table, ..TableDesign::default() }).collect();
    let mut plan = Plan::new(schema, &Design { tables }, Target::Postgres);
    let sharded = Plan::new(schema, design, Target::Postgres);
    for (table, sharded_table) in plan.tables.iter_mut().zip(&sharded.tables) {
        table.exclusions.retain(|kept| sharded_table.keeps(&kept.declared));
    }
    plan.prerequisites.clone_from(&plan.source.prerequisites);
    plan.require_extensions();
    let mut setup = Setup { types: plan.prerequisites.clone(), ..Setup::default() };
    for table in &plan.tables {
        let definition = ddl::create_table(table, ddl::columns(table), /* key_options */ "");
        setup.coordinator.extend(ddl::create_sequences(table).chain(definition));
        setup.coordinator_after_load.extend(ddl::foreign_keys(table));
    }
    setup.coordinator_after_load.extend(ddl::advance_sequences(&plan));
    setup
}

fn setup_of(plan: &Plan, servers: &[ServerOptions]) -> Setup {
    let shards = servers.len();
    // The foreign keys of reference tables exist only on the coordinator. Their cascades run there,
    // and the triggers repeat the resulting writes on the shards.
    let foreign_keys = |shard| {
        let tables =
            plan.tables.iter().filter(|table| is_stored(table, shard) && !table.is_reference());
        tables.flat_map(ddl::foreign_keys).collect()
    };
    let references = plan.tables.iter().filter(|table| table.is_reference());
    let sequences = ddl::advance_sequences(plan);
    Setup {
        types: plan.prerequisites.clone(),
        shards: (0..shards).map(|shard| shard_statements(plan, shard, shards)).collect(),
        coordinator: coordinator_statements(plan, servers),
        views: plan.views.clone(),
        shards_after_load: (0..shards).map(foreign_keys).collect(),
        coordinator_after_load: references.flat_map(ddl::foreign_keys).chain(sequences).collect(),
    }
}

/// Whether a shard holds rows of the table. Unsharded tables are on shard 0 only.
fn is_stored(table: &PlannedTable, shard: usize) -> bool {
    shard == 0 || table.is_sharded() || table.is_reference()
}

/// The partition bounds that assign a shard its part of the hash values.
fn bounds(shard: usize, shards: usize) -> String {
    format!("FOR VALUES WITH (MODULUS {shards}, REMAINDER {shard})")
}

/// The column definitions on a shard. They use no sequences, which only the coordinator draws from.
fn stored_columns(table: &PlannedTable) -> Vec<String> {
    table.columns.iter().map(|column| ddl::column(column, /* sequence */ None)).collect()
}

fn shard_statements(plan: &Plan, shard: usize, shards: usize) -> Vec<String> {
    let mut statements = vec![format!("CREATE SCHEMA {INTERNAL_SCHEMA}")];
    for table in plan.with_lookups().filter(|table| is_stored(table, shard)) {
        statements.extend(ddl::create_table(
            table,
            stored_columns(table),
            /* key_options */ "",
        ));
        if table.is_sharded() {
            statements.extend(guard(table, &bounds(shard, shards)));
        }
    }
    statements.extend(deferred::shard_statements(plan));
    statements
}

/// Makes a shard's table refuse rows that belong to another shard.
///
/// postgres_fdw updates a shard key in place, which would strand the row where no query looks for
/// it. The table is therefore attached as the only partition of a local parent, whose partition
/// constraint fails such an update.
fn guard(table: &PlannedTable, bounds: &str) -> [String; 2] {
    let (name, key) = (identifier(&table.name), identifiers(table.shard_key()));
    let parent = format!("{INTERNAL_SCHEMA}.{name}");
    [
        format!(
            "CREATE TABLE {parent} (LIKE {name} INCLUDING GENERATED) PARTITION BY HASH ({key})"
        ),
        format!("ALTER TABLE {parent} ATTACH PARTITION {name} {bounds}"),
    ]
}

fn coordinator_statements(plan: &Plan, servers: &[ServerOptions]) -> Vec<String> {
    let mut statements = vec![String::from("CREATE EXTENSION IF NOT EXISTS postgres_fdw")];
    // postgres_fdw reads an estimate from the first line of EXPLAIN, which a name could split.
    let use_remote_estimate = plan.tables.iter().all(|table| !table.name.contains('\n'));
    for (shard, options) in servers.iter().enumerate() {
        statements.extend(server(shard, options, use_remote_estimate));
    }
    // ALTER DATABASE affects only later sessions, so each setting is also made for this one.
    for setting in PLANNER_SETTINGS {
        let alter = format!("format('ALTER DATABASE %I SET {setting}', current_database())");
        statements.push(format!("DO {}", dollar_quoted(&format!("BEGIN EXECUTE {alter}; END"))));
        statements.push(format!("SET {setting}"));
    }
    statements.push(format!("CREATE SCHEMA {INTERNAL_SCHEMA}"));
    for table in plan.with_lookups() {
        statements.extend(ddl::create_sequences(table));
        if table.is_sharded() {
            statements.extend(partitioned_table(table, servers.len()));
        } else if table.is_reference() {
            statements.extend(reference_table(table, servers.len()));
        } else {
            let body = ddl::body(&ddl::columns(table));
            statements.push(foreign_table(&identifier(&table.name), &body, /* shard */ 0));
        }
    }
    statements.extend(deferred::coordinator_statements(plan, servers.len()));
    statements
}

/// Registers a shard with the coordinator, and creates the schema for its foreign tables.
fn server(shard: usize, options: &ServerOptions, use_remote_estimate: bool) -> [String; 3] {
    let ServerOptions { host, port, database, user, password } = options;
    let password = password.as_ref().map_or_default(|text| format!(", password {text}"));
    [
        format!(
            "CREATE SERVER shard_{shard} FOREIGN DATA WRAPPER postgres_fdw\n    \
             OPTIONS (host {host}, port {port}, dbname {database}, \
             use_remote_estimate '{use_remote_estimate}')"
        ),
        format!(
            "CREATE USER MAPPING FOR CURRENT_USER SERVER shard_{shard} \
             OPTIONS (user {user}{password})"
        ),
        format!("CREATE SCHEMA shard_{shard}"),
    ]
}

/// The coordinator's name for the part or copy of a table that a shard holds.
fn remote_name(table: &PlannedTable, shard: usize) -> String {
    format!("shard_{shard}.{}", identifier(&table.name))
}

fn foreign_table(name: &str, definition: &str, shard: usize) -> String {
    format!(
        "CREATE FOREIGN TABLE {name} {definition}\n    \
         SERVER shard_{shard} OPTIONS (schema_name 'public')"
    )
}

/// Creates a sharded table on the coordinator, with one foreign partition for each shard.
fn partitioned_table(table: &PlannedTable, shards: usize) -> Vec<String> {
    let (name, key) = (identifier(&table.name), identifiers(table.shard_key()));
    let body = ddl::body(&ddl::columns(table));
    let mut statements = vec![format!("CREATE TABLE {name} {body} PARTITION BY HASH ({key})")];
    for shard in 0..shards {
        let definition = format!("PARTITION OF {name} {}", bounds(shard, shards));
        statements.push(foreign_table(&remote_name(table, shard), &definition, shard));
    }
    statements.extend(triggers::maintain_lookups(table));
    statements
}

/// Creates the coordinator's copy of a reference table, and the means to update the shards' copies.
fn reference_table(table: &PlannedTable, shards: usize) -> Vec<String> {
    let copies: Vec<_> = (0..shards).map(|shard| remote_name(table, shard)).collect();
    let body = ddl::body(&stored_columns(table));
    let mut statements = ddl::create_table(table, ddl::columns(table), /* key_options */ "");
    statements
        .extend(copies.iter().enumerate().map(|(shard, copy)| foreign_table(copy, &body, shard)));
    statements.extend(triggers::replicate(table, &copies));
    statements
}
