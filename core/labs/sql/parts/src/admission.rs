//! Refuses the commands that would make a deployed part lose data.
//!
//! A part can be harmed in two ways. Another part may keep data where the first does not look: a
//! consumer of `posts` would miss the increments that `salt posts` diverts to a side table. Or
//! resharding may undo a placement on which the part depends: ADD SHARD takes rows from every
//! table, so the new shard would hold rows of both a standby and its source, and one crash would
//! lose both.
//!
//! In either case the later command is refused with an alert or an error, before it has any effect.
//! So is a schema change that takes away something on which a part relies (see `impact`), and
//! a part that an unfinished schema change is about to break.
//!
//! The crate root defines *part*, *standby* and *side table*.

use crate::change::in_force;
use crate::{ClusterOptions, Deployment, Impact, Revision};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use core::slice;
use shardlab_sql::metadata::Metadata;
use shardlab_sql::parse::parse;
use shardlab_sql::parse::scanner::scan;
use shardlab_sql::parse::schema::{AlterTable, AlterTableAction};
use shardlab_sql::parse::statement::{ReshardAction, Statement};
use shardlab_sql::{Dialect, SqlError, SqlState};

/// The most parts that one cluster can have.
const MAX_PARTS: usize = 64;
/// Retired parts keep their state and observers, so their number is limited too.
const MAX_DEPLOYMENTS: usize = 256;

/// The reason for refusing a command while `is_placement_fixed`.
pub const FIXED_PLACEMENT: &str = "shards cannot be added or moved while a standby is deployed, \
                               because its copy could end up on a machine of its source";

/// The reason why `part` cannot join the parts that are already `deployed`, if there is one.
#[must_use]
pub fn refusal(part: &Deployment, deployed: &[Rc<Deployment>]) -> Option<String> {
    let current = in_force(deployed);
    if current.iter().any(|other| other.is_same_part(part)) {
        return Some("it is already deployed".into());
    }
    if current.len() == MAX_PARTS {
        return Some(format!("a cluster has at most {MAX_PARTS} parts"));
    }
    // A layer identifies a kind of part.
    if let Some(reason) = part.kind().change_obstacle()
        && deployed.iter().any(|other| other.is_tombstone && other.layer == part.layer)
    {
        return Some(format!("it cannot follow a removed one, because {reason}"));
    }
    limit_or_conflict(part, deployed)
}

/// The reasons for a refusal that apply both to a new part and to a new version of one.
fn limit_or_conflict(part: &Deployment, deployed: &[Rc<Deployment>]) -> Option<String> {
    if deployed.len() >= MAX_DEPLOYMENTS {
        return Some(format!("a run has at most {MAX_DEPLOYMENTS} deployments and changes"));
    }
    // A retired buffer may still be flushing, so its conflicts remain.
    let with_background_work =
        deployed.iter().map(Rc::as_ref).filter(|other| other.has_background_work());
    let others = in_force(deployed).into_iter().chain(with_background_work);
    others.filter(|other| !other.is_same_part(part)).find_map(|other| part.describe_conflict(other))
}

/// The impacts of the running and queued jobs.
pub(super) fn job_impacts(metadata: &Metadata) -> impl Iterator<Item = Impact> {
    let statements = metadata.jobs().filter_map(|job| job.statement.as_deref());
    statements.flat_map(|statement| Impact::all_of(statement, &metadata.catalog))
}

pub(super) fn is_ddl(sql: &str) -> bool {
    scan(sql).next().is_some_and(|first| first.is_any(&["alter", "create", "drop", "truncate"]))
}

/// The deployment that carries out a change or removal, or the reason for refusing it.
pub fn revise(
    revision: &Revision,
    deployed: &[Rc<Deployment>],
    cluster: &ClusterOptions,
) -> Result<Deployment, String> {
    let current = in_force(deployed).into_iter().find(|part| revision.targets(part));
    let next = revision.apply(current.ok_or("it is not deployed")?)?;
    if !next.is_tombstone
        && let Some(reason) = limit_or_conflict(&next, deployed)
    {
        return Err(reason);
    }
    next.spec.misconfiguration(cluster).map_or(Ok(next), Err)
}

/// Whether any part depends on the placement of its tables.
#[must_use]
pub fn is_placement_fixed(deployed: &[Rc<Deployment>]) -> bool {
    deployed.iter().any(|part| !part.footprint().placed_tables.is_empty())
}

/// The error for a statement that would move the rows of a table whose placement matters to a part.
pub(super) fn resharding_error(sql: &str, deployed: &[Rc<Deployment>]) -> Option<SqlError> {
    if !is_placement_fixed(deployed) {
        return None;
    }
    // A gateway takes one statement at a time, and reports any syntax error itself.
    let statements = parse(sql, Dialect::Postgres).ok()?;
    let statement = &statements.first()?.statement;
    let moves_placed_rows = match statement {
        Statement::Reshard(ReshardAction::ShardBy(keys)) => {
            let mut placed = deployed.iter().flat_map(|part| part.footprint().placed_tables);
            placed.any(|name| keys.iter().any(|key| *name == *key.table.text))
        }
        // A split or merge applies to all tables, or to all those with the same sharding rule.
        Statement::Reshard(_) => true,
        _ => false,
    };
    moves_placed_rows.then(|| SqlError::new(SqlState::FeatureNotSupported, FIXED_PLACEMENT))
}

/// The reason for refusing a statement that changes a relation in which a part keeps its progress.
/// Only names are compared, because this node's catalog may lack what a worker has just created.
pub(super) fn private_relation_refusal(
    statement: &Statement,
    deployed: &[Rc<Deployment>],
) -> Option<String> {
    let (verb, names) = match statement {
        Statement::Drop(drop) => ("drop", &drop.names[..]),
        Statement::Truncate(truncate) => ("truncate", &truncate.tables[..]),
        Statement::AlterTable(alter) => ("alter", slice::from_ref(&alter.name)),
        Statement::CreateIndex(index) => ("index", slice::from_ref(&index.table)),
        _ => return None,
    };
    deployed.iter().find_map(|part| {
        let private = part.footprint().private_relations;
        let name = names.iter().find(|name| private.contains(&name.text))?;
        Some(format!("cannot {verb} \"{}\", because `{}` uses it", name.text, part.label()))
    })
}

/// The present names of the columns that `alter` drops or renames.
pub(crate) fn removed_columns(alter: &AlterTable) -> impl Iterator<Item = &str> {
    alter.actions.iter().filter_map(|action| match action {
        AlterTableAction::DropColumn(name, _) | AlterTableAction::RenameColumn(name, _) => {
            Some(name.text.as_str())
        }
        _ => None,
    })
}
