//! Explains how to give a large tenant a server of its own, and what that would gain.
//!
//! `search` finds the designs with such a tenant. This module describes the best of them: how much
//! the other tenants gain, whether the tenant fits on one server, and the procedure on the target.
//! Neither the simulation nor the export isolates the tenant, and the text says so. The migration
//! thus puts the tenant on a hashed shard first, so the text also sizes the server of that shard.
//!
//! No value from the input may reach a report, so the procedure begins with a query that finds the
//! tenant.

mod postgres;

use super::overload::describe_share;
use super::verdict::missing_input;
use super::{decimal, percent};
use crate::Advisor;
use crate::export::quote::{identifier, mysql_identifier, postgres_literal};
use crate::model::{IsolationAdvice, IsolationStep, TableDesign, Target};
use crate::search::{LargeTenant, Measure, Relief};
use crate::sizing::Load;
use alloc::{format, string::String, vec, vec::Vec};
use shardlab_capacity::format_bytes;

/// The advice for the best design that has a large tenant; `None` if none has.
pub(super) fn advice(advisor: &Advisor) -> Option<IsolationAdvice> {
    let ranking = &advisor.ranking;
    let mut finalists = ranking.candidates.iter().zip(&ranking.evaluations);
    let (candidate, tenant) = finalists.find_map(|(candidate, evaluation)| {
        Some((candidate, evaluation.large_tenant.filter(|_| evaluation.obeys_pins)?))
    })?;
    let placed = &candidate.design.tables[tenant.table];
    let mut sentences = vec![
        gain(placed, tenant.relief, advisor.options.shards),
        fit(&advisor.load, &tenant, &placed.table),
    ];
    // CockroachDB splits the tenant's ranges as they fill, so no node has to hold all of them.
    if advisor.options.target != Target::CockroachDb {
        sentences.push(before_the_move(&advisor.load, &tenant, advisor.options.shards));
    }
    sentences.extend([
        "The throughput assumes the move and a large enough server, whereas the other figures and \
         the export describe the design before it."
            .into(),
        validation(advisor.options.target).into(),
    ]);
    let mut steps = vec![find_tenant(advisor.options.target, placed, tenant.relief.measure)];
    steps.extend(procedure(advisor.options.target, placed, advisor.options.shards));
    Some(IsolationAdvice {
        design: candidate.name.clone(),
        explanation: sentences.join(" "),
        steps,
    })
}

/// A sentence on whether the target's procedure has been tested.
fn validation(target: Target) -> &'static str {
    if target == Target::Postgres {
        "The test suite runs the steps below on PostgreSQL, with another schema."
    } else {
        "The steps below are an outline, and have not been run."
    }
}

/// Says how far the move lowers the load on the busiest of the shared shards.
fn gain(placed: &TableDesign, relief: Relief, shards: usize) -> String {
    let unit = match relief.measure {
        Measure::Rows => "rows",
        Measure::Calls => "calls",
    };
    format!(
        "One value of {}.{} has {} of all {unit}, and hashing cannot divide it. Moving it to a \
         further server takes the busiest of the {shards} shared shards from about {} of the \
         {unit} to about {}, without a finer key that would spread every tenant over all shards.",
        placed.table,
        placed.key[0],
        percent(relief.tenant_share),
        percent(relief.busiest_before),
        percent(relief.busiest_after),
    )
}

/// Says whether one server can hold the tenant at the planning horizon.
fn fit(load: &Load, tenant: &LargeTenant, table: &str) -> String {
    let (own_load, growth) = (load.part(tenant.load_share), load.assumptions.growth);
    let size = format!(
        "Its share of {table} alone is {}. Over all tables with its key, it has {}.",
        percent(tenant.table_share),
        describe_share(tenant.load_share)
    );
    if load.is_known()
        && let Some(server) = server_for(&own_load, growth)
    {
        return format!("{size} The tenant thus needs {server} at the planning horizon.");
    }
    match missing_input(load).filter(|_| !own_load.needs_shards(growth)) {
        Some(request) => format!(
            "This works only if one server can hold the tenant, which the input does not show, so \
             the ranking does not count on it. {request}"
        ),
        None => format!(
            "{size} The tenant thus outgrows the largest server by the planning horizon. Isolation \
             then only protects the others, and the tenant itself needs a finer key."
        ),
    }
}

/// Describes the server that bears `multiple` times the load; `None` if even the largest does not.
fn server_for(load: &Load, multiple: f64) -> Option<String> {
    let design = load.plan(multiple).filter(|_| !load.needs_shards(multiple))?.sizing.design;
    let server = match design.machine_size {
        1 => "one ordinary server".into(),
        size => format!("a server {} times as large as the others", decimal(size.into())),
    };
    Some(server + if design.follower_reads { " with read replicas" } else { "" })
}

/// Sizes the hashed shard that holds the tenant, and its part of the others, until the move.
fn before_the_move(load: &Load, tenant: &LargeTenant, shards: usize) -> String {
    let share = tenant.load_share.with_rest_spread(shards);
    let size = load.complete_bytes().map(|bytes| format_bytes(bytes * share.data));
    let need = match server_for(&load.part(share), 1.0) {
        None if load.overloads_server(share, 1.0) => {
            "Even the largest server cannot bear that, so do not migrate to this design".into()
        }
        Some(server) if load.is_known() => {
            format!("That shard needs {server} from the start, and more if the move is put off")
        }
        _ => String::from("That shard needs a server that can bear this from the start"),
    };
    format!(
        "Plan for the tenant before the migration, which copies it to one of the shared shards. \
         That one then has {}{}. {need}.",
        describe_share(share),
        size.map(|size| format!(", and stores {size} today")).unwrap_or_default()
    )
}

fn step(instruction: &str, command: impl Into<String>) -> IsolationStep {
    IsolationStep { instruction: instruction.into(), command: command.into() }
}

fn find_tenant(target: Target, placed: &TableDesign, measure: Measure) -> IsolationStep {
    // MySQL would take a name in double quotes for a string.
    let quote = if target == Target::Vitess { mysql_identifier } else { identifier };
    let (table, key) = (quote(&placed.table), quote(&placed.key[0]));
    let instruction = match measure {
        Measure::Rows => "Find the tenant, called TENANT below. The report never shows values.",
        Measure::Calls => {
            "Find the tenant, called TENANT below. The report never shows values. The busiest \
             tenant is usually among the largest; confirm it in your log."
        }
    };
    step(
        instruction,
        format!("SELECT {key}, count(*) FROM {table} GROUP BY 1 ORDER BY 2 DESC LIMIT 5"),
    )
}

/// The steps that move one tenant to a new server; none if the target cannot do so.
fn procedure(target: Target, placed: &TableDesign, shards: usize) -> Vec<IsolationStep> {
    let (table, key) = (identifier(&placed.table), identifier(&placed.key[0]));
    match target {
        Target::Citus => citus(&table),
        Target::Postgres => postgres::steps(&table, &key, shards),
        Target::Vitess => vitess(),
        Target::CockroachDb => cockroachdb(&table, &key),
        Target::MongoDb => mongodb(),
        Target::Cassandra | Target::DynamoDb => Vec::new(),
    }
}

fn citus(table: &str) -> Vec<IsolationStep> {
    vec![
        step(
            "Split off a shard for the tenant in all co-located tables. The call returns its ID.",
            format!(
                "SELECT isolate_tenant_to_new_shard({}, TENANT, 'CASCADE')",
                postgres_literal(table)
            ),
        ),
        step(
            "Add a worker with citus_add_node, and move that shard to it.",
            "SELECT citus_move_shard_placement(SHARD_ID, 'OLD_HOST', 5432, 'NEW_HOST', 5432)",
        ),
        step(
            "Keep new shards off that worker. The rebalancer would also drain it, so move shards \
             by hand from then on, or give the rebalancer a strategy that pins this one.",
            "SELECT citus_set_node_property('NEW_HOST', 5432, 'shouldhaveshards', false)",
        ),
    ]
}

fn vitess() -> Vec<IsolationStep> {
    vec![
        step(
            "Ask the table's primary vindex for the tenant's keyspace ID.",
            "SELECT hex_keyspace_id, shard FROM VINDEX WHERE id = TENANT",
        ),
        step(
            "Create three shards that divide the tenant's present one, so that the middle one has \
             only that ID. Reshard into them, and then run SwitchTraffic.",
            "vtctldclient Reshard --workflow isolate --target-keyspace KEYSPACE create \
             --source-shards START-END --target-shards START-ID,ID-NEXT_ID,NEXT_ID-END",
        ),
    ]
}

fn cockroachdb(table: &str, key: &str) -> Vec<IsolationStep> {
    vec![
        step(
            "CockroachDB splits a busy tenant's ranges by itself, so isolate the tenant only to \
             protect the others. For each table of the group, use a primary key that starts with \
             the tenant and has no USING HASH, and partition it.",
            format!(
                "ALTER TABLE {table} PARTITION BY LIST ({key}) \
                 (PARTITION large VALUES IN (TENANT), PARTITION shared VALUES IN (DEFAULT))"
            ),
        ),
        step(
            "Start the tenant's nodes with --attrs=large, and constrain its partition to them. \
             Give the shared partition the constraint -large.",
            format!(
                "ALTER PARTITION large OF TABLE {table} CONFIGURE ZONE \
                 USING constraints = '[+large]'"
            ),
        ),
    ]
}

fn mongodb() -> Vec<IsolationStep> {
    vec![
        step(
            "Add a shard, and put it in a zone of its own.",
            "sh.addShardToZone('NEW_SHARD', 'large')",
        ),
        step(
            "For each collection of the group, assign the tenant's hash to that zone. \
             convertShardKeyToHashed(TENANT) gives the hash. Assign the two remaining ranges to a \
             zone of the other shards, or the balancer will also move them to the new one.",
            "sh.updateZoneKeyRange('DB.COLLECTION', {KEY: HASH}, {KEY: NEXT_HASH}, 'large')",
        ),
    ]
}
