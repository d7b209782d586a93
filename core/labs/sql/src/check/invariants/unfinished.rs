//! Lists the work that the final state of a run shows to be unfinished.
//!
//! The invariant `cleaned-up` requires that no work is left behind, since it would block others or
//! waste space forever. This module finds the candidates: transactions that are open on a shard,
//! prepared transactions and schema jobs that the metadata still lists, rows that a resharding has
//! copied in vain, and shards or replicas that are moving. `cleanup` then decides whether each is
//! stuck, or was only cut short by the end of the run.
//!
//! Open transactions are searched on running shards only. For migrations, a group that is down
//! counts with the state on its disk. For example, if the source of a migration crashes just after
//! the handover, every shard is served again, but the source still has a copy that it must delete.

use super::final_state::FinalState;
use crate::Process;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::pluralize;
use shardlab_runtime::lab::ClusterView;
use shardlab_sharding::configuration::{Configuration, ShardId};
use shardlab_sharding::display::group_name;
use shardlab_sql::metadata::{JobId, Metadata};
use shardlab_sql::txn::{TxnId, TxnRef};

/// A piece of work that holds a resource until it ends.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Work {
    /// A transaction's locks and intents on one shard.
    Txn {
        txn: TxnId,
        shard: usize,
    },
    /// The registration of a prepared transaction under its global identifier.
    Prepared(String),
    Job(JobId),
    /// The rows that a resharding has copied to a shard, once that resharding has ended.
    Imports {
        shard: usize,
    },
    Migration(ShardId),
}

/// Work that the final state shows to be unfinished.
pub(super) struct Unfinished<'s> {
    pub(super) work: Work,
    /// The transaction, if the work is one.
    pub(super) owner: Option<&'s TxnRef>,
    pub(super) description: String,
}

/// The prepared transactions and the schema jobs that the metadata lists as unfinished. Either
/// would hold up later changes to its tables.
pub(super) fn metadata_work(metadata: &Metadata) -> impl Iterator<Item = Work> {
    let prepared = metadata.prepared_names().map(|gid| Work::Prepared(gid.into()));
    prepared.chain(metadata.jobs().map(|job| Work::Job(job.id)))
}

pub(super) fn unfinished_work(state: &FinalState) -> Vec<Unfinished<'_>> {
    let mut unfinished = Vec::new();
    let jobs = || state.metadata().into_iter().flat_map(Metadata::jobs);
    for (shard, store) in state.running_shards() {
        if store.imported_row_count() > 0 && !jobs().any(|job| job.is_resharding()) {
            let rows = pluralize(store.imported_row_count(), "copied row");
            let description = format!("s{shard} still has {rows} of a resharding that has ended");
            unfinished.push(Unfinished { work: Work::Imports { shard }, owner: None, description });
        }
        // The current step of a job is stuck only if the job is.
        let txns = store.active_txns().filter(|txn| jobs().all(|job| job.step != Some(txn.id)));
        unfinished.extend(txns.map(|txn| Unfinished {
            work: Work::Txn { txn: txn.id, shard },
            owner: Some(txn),
            description: format!(
                "transaction {} of {} is still open on s{shard}",
                txn.id, txn.client
            ),
        }));
    }
    for (shard, description) in unfinished_migrations(state) {
        unfinished.push(Unfinished { work: Work::Migration(shard), owner: None, description });
    }
    for gid in state.metadata().into_iter().flat_map(Metadata::prepared_names) {
        let description = format!("the prepared transaction '{gid}' is still registered");
        unfinished.push(Unfinished { work: Work::Prepared(gid.into()), owner: None, description });
    }
    for job in jobs() {
        let phase = job.progress.phase.name();
        let description = format!("job {} has not ended: {}, {phase}", job.id, job.description);
        unfinished.push(Unfinished { work: Work::Job(job.id), owner: None, description });
    }
    unfinished
}

/// Describes each shard that is still moving. A migration begins with the controller's decision,
/// even if no group has learned of it yet.
fn unfinished_migrations(state: &FinalState) -> BTreeMap<ShardId, String> {
    let mut migrations = BTreeMap::new();
    for group in state.complete_groups() {
        // A group takes part if it awaits the shard, is copying it, or keeps a copy to hand over.
        let served: BTreeSet<ShardId> = group.served().collect();
        let unserved = group.shards.keys().copied().filter(|shard| !served.contains(shard));
        let awaited: Vec<ShardId> =
            if group.is_settled() { Vec::new() } else { unserved.collect() };
        let incoming = group.incoming.keys().map(|migration| migration.shard);
        let outgoing = group.outgoing_shards().map(|outgoing| outgoing.shard);
        for shard in awaited.into_iter().chain(incoming).chain(outgoing) {
            let name = group_name(group.id());
            let description = format!("{name} has an unfinished migration of s{}", shard.0);
            migrations.entry(shard).or_insert(description);
        }
        for shard in &served {
            let owner = state.configuration().and_then(|config| config.owner(*shard));
            if let Some(owner) = owner.filter(|owner| *owner != group.id()) {
                let description = format!("s{} has not moved to {}", shard.0, group_name(owner));
                migrations.insert(*shard, description);
            }
        }
    }
    migrations
}

/// Describes each group that still depends on a machine from which the controllers have moved it.
pub(super) fn unfinished_replica_moves(
    configuration: &Configuration,
    cluster: &ClusterView<'_, Process>,
) -> Vec<String> {
    let mut descriptions = Vec::new();
    for group in configuration.groups.iter() {
        let replicas = cluster.nodes().filter_map(|node| match cluster.machine(node)? {
            Process::Server(server) => server.replica(group.id),
            _ => None,
        });
        let Some(newest) = replicas.max_by_key(|replica| replica.node().applied_index()) else {
            continue;
        };
        // During joint consensus, a commit still needs a majority of the outgoing voters.
        let members = newest.node().members();
        if members
            .voters
            .iter()
            .chain(&members.outgoing)
            .any(|voter| !group.machines.contains(voter))
        {
            descriptions.push(format!("a replica of {} has not moved", group_name(group.id)));
        }
    }
    descriptions
}
