//! Checks the final state of every running replica that has applied its group's whole log.

use super::commits::CommitChecker;
use super::compare::format_row;
use super::versions::TableVersions;
use super::{Check, Violations};
use crate::Process;
use crate::service::SqlService;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::vec::Vec;
use shardlab_raft::Index;
use shardlab_raft::host::GroupId;
use shardlab_runtime::lab::ClusterView;
use shardlab_sharding::display::group_name;
use shardlab_sharding::store::GroupStore;
use shardlab_sql::catalog::ForeignKeyConstraint;
use shardlab_sql::parse::statement::IndexScope;
use shardlab_sql::shard::{ShardStore, TablePartition};
use shardlab_sql::txn::Timestamp;
use shardlab_sql::value::{Row, Value};

/// A shard's number and the state of one of its replicas.
type Replica<'c> = (usize, &'c ShardStore);

#[derive(Clone, Debug, Default)]
pub(super) struct Audit {
    pub(super) compared_shards: usize,
    pub(super) has_unavailable_shard: bool,
    pub(super) leftovers: Violations,
}

pub(super) fn run(
    cluster: &ClusterView<'_, Process>,
    applied: &BTreeMap<GroupId, Index>,
    commits: &mut CommitChecker,
) -> Audit {
    let (groups, mut audit) = (current_replicas(cluster, applied), Audit::default());
    let mut replicas: Vec<Replica<'_>> = groups
        .iter()
        .flat_map(|group| {
            group.served().filter_map(|id| Some((id.index(), group.served_shard(id)?)))
        })
        .collect();
    let shards: BTreeMap<_, _> = replicas.iter().copied().collect();
    let shard_count = commits.history.current.catalog.layout.shard_count();
    audit.has_unavailable_shard = (0..shard_count).any(|shard| !shards.contains_key(&shard));
    for (shard, store) in shards {
        commits.audit_in_flight(shard, store);
        audit.leftovers.record(None, check_idle(shard, store));
    }
    audit.leftovers.record(None, groups.into_iter().try_for_each(check_migrations));

    // A shard that is still in a schema change may be one catalog version behind.
    replicas.retain(|(_, store)| store.active_txns().all(|txn| txn.primary.is_some()));
    audit.compared_shards = replicas.iter().map(|(shard, _)| shard).collect::<BTreeSet<_>>().len();
    let first_unapplied = commits.first_unapplied();
    for versions in commits.history.current.tables.values() {
        commits.violations.record(None, check_table(versions, &replicas, first_unapplied));
        for key in versions.table.foreign_keys.iter().filter(|_| first_unapplied == Timestamp::MAX)
        {
            let parent = commits
                .history
                .current
                .tables
                .values()
                .find(|it| it.table.name == key.referenced_table);
            commits.violations.record(None, check_foreign_key(versions, key, parent));
        }
    }
    audit
}

fn current_replicas<'c>(
    cluster: &ClusterView<'c, Process>,
    applied: &BTreeMap<GroupId, Index>,
) -> Vec<&'c GroupStore<SqlService>> {
    let mut stores = Vec::new();
    for node in cluster.nodes() {
        let Some(Process::Server(server)) = cluster.machine(node) else { continue };
        let current = server
            .replicas()
            .filter(|(group, it)| Some(&it.node().applied_index()) >= applied.get(group));
        stores.extend(current.map(|(_, replica)| &replica.state().store));
    }
    stores
}

fn check_idle(shard: usize, store: &ShardStore) -> Check {
    match store.active_txns().next() {
        Some(txn) => {
            Err(format!("transaction {} of {} is still open on s{shard}", txn.id, txn.client))
        }
        None if store.lock_count() > 0 => Err(format!("s{shard} has a lock without a transaction")),
        None => Ok(()),
    }
}

fn check_migrations(group: &GroupStore<SqlService>) -> Check {
    if group.is_settled() && group.incoming.is_empty() && group.outgoing_shards().next().is_none() {
        return Ok(());
    }
    Err(format!("{} has an unfinished migration", group_name(group.id())))
}

fn check_foreign_key(
    child: &TableVersions,
    key: &ForeignKeyConstraint,
    parent: Option<&TableVersions>,
) -> Check {
    let project = |row: &Row, columns: &[usize]| -> Row {
        columns.iter().map(|it| row[*it].clone()).collect()
    };
    let parents: BTreeSet<Row> = parent
        .into_iter()
        .flat_map(TableVersions::latest)
        .map(|(.., row)| project(row, &key.referenced_columns))
        .collect();
    let mut references = child.latest().map(|(.., row)| project(row, &key.columns));
    match references.find(|it| !it.iter().any(Value::is_null) && !parents.contains(it)) {
        Some(orphan) => Err(format!(
            "{} references the missing key {} of {}",
            child.table.name,
            format_row(&orphan),
            key.referenced_table
        )),
        None => Ok(()),
    }
}

fn check_table(
    versions: &TableVersions,
    replicas: &[Replica<'_>],
    first_unapplied: Timestamp,
) -> Check {
    let TableVersions { table, shard_count, .. } = versions;
    versions.check_unique(first_unapplied)?;
    check_rows(
        &table.name,
        versions.latest().map(|(_, shard, row)| (shard, row.clone())),
        replicas,
    )?;
    // Copies of a row may differ while a commit is in flight.
    if first_unapplied < Timestamp::MAX {
        return Ok(());
    }
    if table.is_reference() {
        let rows = versions.latest().filter(|(_, shard, _)| versions.is_original(*shard));
        let copies = rows.flat_map(|(.., row)| (0..*shard_count).map(|shard| (shard, row.clone())));
        check_rows(&table.name, copies, replicas)?;
    }
    for index in table.indexes.iter().filter(|it| it.scope == IndexScope::Global) {
        let Some(backing) = &index.backing_table else { continue };
        let entries = versions.latest().filter_map(|(.., row)| index.global_entry(table, row));
        let placed = entries.map(|entry| (backing.sharding.shard(&entry, *shard_count), entry));
        check_rows(&backing.name, placed, replicas)?;
    }
    Ok(())
}

/// `expected` has each row with its shard, in the order of row IDs.
fn check_rows(
    table: &str,
    expected: impl Iterator<Item = (usize, Row)>,
    replicas: &[Replica<'_>],
) -> Check {
    let mut by_shard: BTreeMap<usize, Vec<Row>> = BTreeMap::new();
    expected.for_each(|(shard, row)| by_shard.entry(shard).or_default().push(row));
    for (shard, store) in replicas {
        let expected = by_shard.get(shard).into_iter().flatten();
        let actual = store.partition(table).into_iter().flat_map(TablePartition::rows);
        let mut pairs = actual.map(Some).chain([None]).zip(expected.map(Some).chain([None]));
        if let Some((actual, expected)) = pairs.find(|(actual, expected)| actual != expected) {
            let [actual, expected] = [actual, expected].map(|row| {
                row.map_or_else(|| "no row".into(), |row| format_row(&row[..row.len() - 1]))
            });
            return Err(format!("{table} on s{shard} has {actual} instead of {expected}"));
        }
    }
    Ok(())
}
