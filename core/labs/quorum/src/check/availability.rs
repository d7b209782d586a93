//! Finds a key that cannot be served at the consistency levels that the clients use.
//!
//! Availability is relative to a level. With N = 3, a key whose replicas are down but for one can
//! still be read at `ONE`, but not at `QUORUM`, and a single crash already stops writes at `ALL`.
//! The scenario's operations are therefore grouped into *request classes*, such as "reads at
//! `ONE`". A class is *in use* until the scenario issues its last operation, and the classes of the
//! very last operations stay in use until the run ends. Every class in use must be able to reach
//! its quorum for every key, whether or not a client is asking at that moment.
//!
//! For example, a client writes x at `QUORUM`, two replicas crash, and the client reads x at `ONE`.
//! The store is available, because nobody needs a majority after the first write. If another write
//! at `QUORUM` followed the replicas' restart, the time without a majority would be an outage.
//! Under `end never`, however, a class is not in use before it is issued.
//!
//! The [crate documentation](crate) defines the other terms.

use crate::system::node::{Node, NodeConfig};
use crate::system::replication::{ConsistencyLevel, DefaultLevels, PreferenceList};
use crate::{Process, Spec};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_runtime::client::OpKind;
use shardlab_runtime::lab::{ClusterView, PlannedOperation};
use shardlab_runtime::metric::ReplicaLedger;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Access {
    Read,
    Write,
    Scan,
}

/// Operations that need the same nodes to respond.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct RequestClass {
    access: Access,
    /// `None` stands for the cluster's default R or W.
    level: Option<ConsistencyLevel>,
    /// The client's region, if the level counts only the replicas of one region.
    region: Option<u32>,
}

impl RequestClass {
    /// The responses needed among the `eligible_count` replicas that count at this level.
    fn quorum(self, spec: &Spec, eligible_count: usize) -> usize {
        match (self.level, self.access) {
            (Some(level), _) => level.required_responses(eligible_count, eligible_count),
            (None, Access::Write) => spec.write_quorum() as usize,
            (None, Access::Read | Access::Scan) => spec.read_quorum() as usize,
        }
    }

    /// Whether a hint on a fallback node can stand in for a replica.
    fn counts_hints(self, spec: &Spec) -> bool {
        let accepts_hints = match self.level {
            Some(level) => level == ConsistencyLevel::Any,
            None => spec.sloppy,
        };
        self.access == Access::Write && accepts_hints && spec.hinted_handoff
    }
}

fn classes_in_use(
    spec: &Spec,
    levels: DefaultLevels,
    planned: &[PlannedOperation],
    now: Time,
) -> BTreeSet<RequestClass> {
    let mut classes = BTreeSet::new();
    for operation in
        planned.iter().filter(|operation| (operation.from..operation.until).contains(&now))
    {
        let level = operation.mode.as_ref().and_then(|mode| mode.get::<Process>()).copied();
        let level = level.or(levels.of(operation.kind));
        let region = level.is_some_and(ConsistencyLevel::is_local).then_some(operation.region);
        let accesses: &[Access] = match operation.kind {
            OpKind::Get => &[Access::Read],
            OpKind::Scan(_) => &[Access::Scan],
            // A delete reads the key first, to learn which siblings it removes.
            OpKind::Delete if !spec.lww => &[Access::Read, Access::Write],
            OpKind::Put | OpKind::Delete | OpKind::Cas | OpKind::Append => &[Access::Write],
        };
        classes.extend(accesses.iter().map(|&access| RequestClass { access, level, region }));
    }
    classes
}

/// The nodes of a cluster that are neither down nor paused.
struct RunningNodes<'w> {
    cluster: ClusterView<'w, Process>,
    config: &'w NodeConfig,
    nodes: BTreeMap<NodeId, &'w Node>,
}

/// Explains why some request class in use cannot be served now, or returns `None` if all can.
pub(crate) fn outage(
    cluster: ClusterView<'_, Process>,
    ledger: &ReplicaLedger,
    planned: &[PlannedOperation],
) -> Option<&'static str> {
    let nodes = cluster.nodes().filter_map(|id| match cluster.running_machine(id)? {
        Process::Node(node) => Some((id, &**node)),
        Process::Client(_) => None,
    });
    let nodes: BTreeMap<NodeId, &Node> = nodes.collect();
    // If no node is running, the ledger already counts every key as unavailable.
    let config = nodes.values().copied().next()?.config();
    let is_ready = |id: NodeId| nodes.get(&id).is_some_and(|node| !node.is_rebuilding());
    if config.layout.nodes().all(is_ready) && cluster.is_fully_connected() {
        return None;
    }
    let running = RunningNodes { cluster, config, nodes };
    // All clients have the same default levels.
    let levels = cluster.nodes().find_map(|id| match cluster.running_machine(id)? {
        Process::Client(client) => Some(client.router().levels),
        Process::Node(_) => None,
    });
    let mut classes =
        classes_in_use(&config.spec, levels.unwrap_or_default(), planned, cluster.now())
            .into_iter();
    let blocked = classes.find(|class| running.is_blocked(*class, ledger))?;
    Some(match blocked.access {
        Access::Read => "some key has too few reachable replicas for the clients' reads",
        Access::Write => "some key has too few reachable replicas for the clients' writes",
        Access::Scan => "too few nodes are reachable for the clients' scans",
    })
}

impl<'w> RunningNodes<'w> {
    /// Whether requests of this class cannot be served for some live key.
    fn is_blocked(&self, class: RequestClass, ledger: &ReplicaLedger) -> bool {
        // This check follows every operation, and building a preference list per token is costly.
        if class.region.is_none() && self.can_serve_any_placement(class) {
            return false;
        }
        // A scan covers the whole ring, so its coordinator always assumes the worst placement.
        if class.access == Access::Scan {
            return true;
        }
        let layout = &self.config.layout;
        let lacks_quorum =
            |position: u64| !self.can_serve(class, &layout.preference_list_at(position));
        // There are usually far fewer tokens than keys, so the tokens are tried first.
        layout.points().iter().any(|point| lacks_quorum(point.position))
            && ledger.live_versions().any(|(key, _)| lacks_quorum(key.position()))
    }

    /// The node `id`, if it is running and can exchange messages with `coordinator`.
    fn reachable(&self, coordinator: NodeId, id: NodeId) -> Option<&'w Node> {
        let is_connected = id == coordinator || !self.cluster.are_disconnected(coordinator, id);
        if is_connected { self.nodes.get(&id).copied() } else { None }
    }

    /// Whether some coordinator would reach the quorum even if every node that it cannot use were a
    /// replica of the same key.
    fn can_serve_any_placement(&self, class: RequestClass) -> bool {
        let (spec, layout) = (&self.config.spec, &self.config.layout);
        let replica_count = spec.replicas as usize;
        let quorum = class.quorum(spec, replica_count);
        self.nodes.keys().any(|coordinator| {
            let is_usable = |id: &NodeId| {
                self.reachable(*coordinator, *id).is_some_and(|node| !node.is_rebuilding())
            };
            let unusable_count = layout.nodes().filter(|id| !is_usable(id)).count();
            replica_count.saturating_sub(unusable_count) >= quorum
        })
    }

    /// Whether some node that a client would ask to coordinate can reach the quorum.
    fn can_serve(&self, class: RequestClass, preference: &PreferenceList) -> bool {
        let coordinators = self.running_coordinators(class, preference);
        coordinators.into_iter().any(|node| self.reaches_quorum(node, class, preference))
    }

    /// The running nodes among those that `QuorumRouter::coordinator_candidates` would try.
    fn running_coordinators(
        &self,
        class: RequestClass,
        preference: &PreferenceList,
    ) -> Vec<NodeId> {
        let (spec, layout) = (&self.config.spec, &self.config.layout);
        let PreferenceList { replicas, fallbacks } = preference;
        let mut candidates = replicas.clone();
        let is_local = class.region.is_some();
        if class.level == Some(ConsistencyLevel::Any) || (spec.sloppy && !is_local) {
            candidates.extend(fallbacks);
        }
        // A local level is coordinated in the client's region, unless that has no replica.
        if let Some(region) = class.region
            && replicas.iter().any(|id| layout.region(*id) == region)
        {
            candidates.retain(|id| layout.region(*id) == region);
        }
        candidates.retain(|id| self.nodes.contains_key(id));
        candidates
    }

    /// Whether enough of the nodes that count at this class's level would answer `coordinator`.
    fn reaches_quorum(
        &self,
        coordinator: NodeId,
        class: RequestClass,
        preference: &PreferenceList,
    ) -> bool {
        let (spec, layout) = (&self.config.spec, &self.config.layout);
        let PreferenceList { replicas, fallbacks } = preference;
        let mut counted_nodes = replicas.clone();
        if class.region.is_some() {
            counted_nodes.retain(|id| layout.region(*id) == layout.region(coordinator));
        }
        // Hints can fill a quorum, but its size depends on the replicas alone.
        let quorum = class.quorum(spec, counted_nodes.len());
        if class.counts_hints(spec) {
            counted_nodes.extend(fallbacks);
        }
        // A replica that is being rebuilt accepts writes, but refuses reads.
        let responds = |id: &NodeId| {
            self.reachable(coordinator, *id).is_some_and(|node| {
                class.access == Access::Write || node.has_rebuilt_from(replicas)
            })
        };
        counted_nodes.into_iter().filter(responds).count() >= quorum
    }
}
