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
use crate::search::{LargeTenant, LoadShare, Measure, Relief};
use crate::sizing::Load;
use alloc::{format, string::String, vec, vec::Vec};
use shardlab_capacity::format_bytes;

/// A smaller share of the calls would not show in a percentage.
const MIN_VISIBLE_SHARE: f64 = 0.0005;

/// The advice for the best design that has a large tenant; `None` if none has.
pub(super) fn advice(advisor: &Advisor) -> Option<IsolationAdvice> {
    let ranking = &advisor.ranking;
    let mut finalists = ranking.candidates.iter().zip(&ranking.evaluations);
    let (candidate, tenant) = finalists.find_map(|(candidate, evaluation)| {
        Some((candidate, evaluation.large_tenant.filter(|_| evaluation.obeys_pins)?))
    })?;
    let placed = &candidate.design.tables[tenant.table];
    let mut sentences = vec![
        size(placed, &tenant),
        gain(&tenant, advisor.options.shards),
        fit(advisor, tenant.load.server),
    ];
    // CockroachDB splits the tenant's ranges as they fill, so no node has to hold all of them.
    if advisor.options.target != Target::CockroachDb {
        sentences.push(before_the_move(advisor, tenant.load.shard));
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

/// A phrase such as "40.0 % of all calls", for the share that the report calls the largest tenant.
pub(super) fn describe_tenant(relief: Relief) -> String {
    format!("{} of all {}", percent(relief.tenant_share), unit(relief.measure))
}

fn unit(measure: Measure) -> &'static str {
    match measure {
        Measure::Rows => "rows",
        Measure::Calls => "calls",
    }
}

/// Says how large the tenant is, and what that figure counts.
fn size(placed: &TableDesign, tenant: &LargeTenant) -> String {
    let (table, key, share) = (&placed.table, &placed.key[0], describe_tenant(tenant.relief));
    let mut text = format!("One value of {table}.{key} has {share}, and hashing cannot divide it.");
    if tenant.relief.measure == Measure::Calls {
        text +=
            " These are its calls on the tables with its key, including those that lack the key.";
        let elsewhere = tenant.load.calls_elsewhere;
        if elsewhere >= MIN_VISIBLE_SHARE {
            let all = percent(tenant.relief.tenant_share + elsewhere);
            text += &format!(" With its calls on other tables, it makes {all}.");
        }
    }
    text
}

/// Says how far the move lowers the load on the busiest of the shared shards. The ratio to the mean
/// is the one that the report's figures show.
fn gain(tenant: &LargeTenant, shards: usize) -> String {
    let Relief { measure, busiest_before, busiest_after, .. } = tenant.relief;
    let even_share = 1.0 / shards as f64;
    let (adjective, mean) = match measure {
        Measure::Rows => ("fullest", even_share),
        Measure::Calls => ("busiest", tenant.load.mean_shard_traffic),
    };
    let overlap = if mean > even_share + MIN_VISIBLE_SHARE {
        " A call that scatters counts on every server, so these shares add up to more than 100 %."
    } else {
        ""
    };
    format!(
        "The {adjective} of the {shards} shards gets about {} of all {}, which is {:.2} times the \
         mean of {}. Moving the tenant to a further server lowers that to about {}, \
         without a finer key that would spread every tenant over all shards.{overlap}",
        percent(busiest_before),
        unit(measure),
        busiest_before / mean,
        percent(mean),
        percent(busiest_after),
    )
}

/// Says whether a server can bear its `share` of the load at the planning horizon.
fn fit(advisor: &Advisor, share: LoadShare) -> String {
    let load = &advisor.load;
    let (own_load, growth) = (load.part(share), load.assumptions.growth);
    let size = format!("The further server gets {}.", describe_share(advisor, share));
    if load.is_known()
        && let Some(server) = server_for(&own_load, growth)
    {
        return format!("{size} The tenant thus needs {server} at the planning horizon.");
    }
    match missing_input(load).filter(|_| !own_load.needs_shards(growth)) {
        Some(request) => format!(
            "{size} This works only if one server can bear that, which the input does not show, so \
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
fn before_the_move(advisor: &Advisor, share: LoadShare) -> String {
    let load = &advisor.load;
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
        describe_share(advisor, share),
        size.map_or_default(|size| format!(", and stores {size} today"))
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
