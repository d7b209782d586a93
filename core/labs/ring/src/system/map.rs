//! The cluster map, which holds the membership, the ownership of keys and the topology change in
//! progress.
//!
//! The controller publishes a [`ClusterMap`], and nodes and clients compute a key's owners from
//! their copy of it, so the map lists no keys. Its [`OwnershipMap`] combines the members with a
//! placement strategy. Maps are immutable values: each `with_` method returns a changed copy.
//!
//! Placement ignores a member's status, so a short outage moves no data. For example, if n1 and n2
//! own a key and n1 is suspected, both remain its owners, but n2 is its only *serving* owner. While
//! a task is streaming, the map holds two ownerships, and their difference tells each node which
//! keys to send where.
//!
//! The [crate documentation](crate) defines the terms.

mod stranded;
mod task;

use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use shardlab_base::NodeId;
use shardlab_base::hash::{Prehashed, StableHasher};
use shardlab_placement::failure_domain::{FailureDomain, spread_replicas};
use shardlab_placement::ring::Point;
use shardlab_placement::{HashedKey, NodeSpec, Owners, Placement, PlacementMap, Strategy};
use shardlab_storage::Key;
use stranded::ForcedRemoval;
pub use task::{TableEdit, TopologyTask};

/// Whether a member takes part in reads and writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum RingMemberStatus {
    Serving = 0,
    /// Reachable again, but missing writes.
    CatchingUp = 1,
    /// Not responding to heartbeats.
    Suspected = 2,
}

/// A storage node's entry in the cluster map.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Member {
    pub node: NodeId,
    /// Determines the node's ring tokens.
    pub name: Rc<str>,
    /// Relative share of the keys, in percent of a default node's.
    pub weight: u32,
    pub failure_domain: FailureDomain,
    pub status: RingMemberStatus,
    /// The incarnation (boot) of the node to which `status` applies, so that a restarted node
    /// ignores an earlier status; 0 for an initial member's first boot.
    pub incarnation: u64,
    /// Changes when the disk is replaced or wiped.
    pub disk_id: u64,
    /// For a member that is not serving, a reading of the version clock: it holds every write to
    /// its keys that was acknowledged before then. Zero if it lost its disk or may have been
    /// assigned more keys since.
    pub synced_until: u64,
}

impl Member {
    /// A serving member with its initial disk.
    #[must_use]
    pub fn new(node: NodeId, name: Rc<str>, weight: u32, failure_domain: FailureDomain) -> Self {
        let status = RingMemberStatus::Serving;
        Self {
            node,
            name,
            weight,
            failure_domain,
            status,
            incarnation: 0,
            disk_id: super::machine::INITIAL_DISK_ID,
            synced_until: 0,
        }
    }

    /// Whether this entry describes the given boot. A node chooses its incarnation when it boots,
    /// so the initial map cannot know it. That map holds 0, which matches any first boot.
    #[must_use]
    pub fn is_incarnation(&self, incarnation: u64, first_boot: bool) -> bool {
        self.incarnation == incarnation || (first_boot && self.incarnation == 0)
    }

    pub(crate) fn serves(&self) -> bool {
        self.status == RingMemberStatus::Serving
    }
}

/// The members and the key placement derived from them.
#[derive(Clone, Debug)]
pub struct OwnershipMap {
    strategy: Rc<Strategy>,
    replicas: usize,
    members: Vec<Member>,
    placement: Rc<PlacementMap>,
    /// A running hash of all joins, leaves and edits, which stands in for `placement` in `Hash`.
    /// The members alone cannot, since placement may depend on the order of joins.
    history_hash: u64,
    /// Whether any member has an explicit rack or region.
    rack_aware: bool,
    /// The removals whose keys may still be stranded on the removed nodes.
    forced_removals: Vec<ForcedRemoval>,
}

/// `key` in the form that placement strategies take.
#[must_use]
pub fn placement_key(key: &Key) -> HashedKey<'_> {
    HashedKey { position: key.position(), key: key.text().as_bytes() }
}

fn placement_node(member: &Member) -> NodeSpec<'_> {
    NodeSpec { node: member.node, name: &member.name, weight: member.weight }
}

impl OwnershipMap {
    #[must_use]
    pub fn new(strategy: &Rc<Strategy>, replicas: usize, mut members: Vec<Member>) -> Self {
        members.sort_by_key(|member| member.node);
        let nodes: Vec<NodeSpec<'_>> = members.iter().map(placement_node).collect();
        let placement = Rc::new(PlacementMap::with_nodes(strategy, &nodes));
        let rack_aware =
            members.iter().any(|member| member.failure_domain != FailureDomain::default());
        Self {
            strategy: strategy.clone(),
            replicas,
            members,
            placement,
            history_hash: 0,
            rack_aware,
            forced_removals: Vec::new(),
        }
    }

    /// Fits a data-dependent strategy to the initial keys.
    #[must_use]
    pub fn fitted_to_keys<'k>(mut self, keys: impl ExactSizeIterator<Item = &'k [u8]>) -> Self {
        if self.placement.needs_key_sample() {
            Rc::make_mut(&mut self.placement).fit_to_keys(keys);
        }
        self
    }

    /// Changes a member's status without affecting placement.
    #[must_use]
    pub fn with_status(&self, node: NodeId, status: RingMemberStatus) -> Self {
        let member = self.member(node).map(|member| Member { status, ..member.clone() });
        member.map_or_else(|| self.clone(), |member| self.with_updated_member(&member))
    }

    /// Replaces a member's entry without affecting placement.
    #[must_use]
    pub fn with_updated_member(&self, replacement: &Member) -> Self {
        let mut map = self.clone();
        for member in &mut map.members {
            if member.node == replacement.node {
                *member = replacement.clone();
            }
        }
        map
    }

    /// Forces a full catch-up of non-serving members. An ownership change streams only to serving
    /// members, so the others may gain keys that they never held.
    #[must_use]
    pub fn with_sync_points_reset(mut self) -> Self {
        for member in self.members.iter_mut().filter(|member| !member.serves()) {
            member.synced_until = 0;
        }
        self
    }

    /// Adds or replaces a member and updates placement.
    #[must_use]
    pub fn with_member(&self, member: Member) -> Self {
        let mut map = self.clone();
        map.history_hash = StableHasher::of(&(self.history_hash, "with", &member));
        Rc::make_mut(&mut map.placement).join(&placement_node(&member));
        map.rack_aware |= member.failure_domain != FailureDomain::default();
        map.release_keys_of(member.node);
        map.members.retain(|other| other.node != member.node);
        let index = map.members.partition_point(|other| other.node < member.node);
        map.members.insert(index, member);
        map
    }

    /// Changes the weights of members in one step. One at a time, a table of slots would hand slots
    /// back and forth even if the nodes' shares end up unchanged.
    #[must_use]
    pub fn with_weights(&self, members: &[Member]) -> Self {
        let mut map =
            members.iter().fold(self.clone(), |map, member| map.with_updated_member(member));
        map.history_hash = StableHasher::of(&(self.history_hash, "weights", members));
        let nodes: Vec<NodeSpec<'_>> = members.iter().map(placement_node).collect();
        let placement = Rc::make_mut(&mut map.placement);
        placement.set_weights_deferred(&nodes);
        let mut unlimited_budget = u64::MAX;
        placement.advance_rebuild(&mut unlimited_budget);
        map
    }

    /// Removes a member and updates placement.
    #[must_use]
    pub fn without_member(&self, node: NodeId) -> Self {
        let mut map = self.clone();
        map.history_hash = StableHasher::of(&(self.history_hash, "without", node));
        Rc::make_mut(&mut map.placement).leave(node);
        map.members.retain(|other| other.node != node);
        map
    }

    /// Applies `edit`; `None` if it is invalid or changes nothing.
    #[must_use]
    pub fn edited(&self, edit: &TableEdit) -> Option<Self> {
        let mut map = self.clone();
        map.history_hash = StableHasher::of(&(self.history_hash, "edited", edit));
        let placement = Rc::make_mut(&mut map.placement);
        match (edit, placement) {
            (TableEdit::Split(key), PlacementMap::Range(range)) => {
                if !range.split(key.as_bytes()) {
                    return None;
                }
                // A split spreads no load unless the new range moves, so it goes to the node with
                // the fewest ranges.
                if let Some(node) = range.least_loaded() {
                    range.assign(key.as_bytes(), node);
                }
            }
            (TableEdit::Merge(key), PlacementMap::Range(range)) => {
                if !range.merge(key.as_bytes()) {
                    return None;
                }
            }
            (TableEdit::Assign { key, node }, placement) => {
                if self.member(*node).is_none() || !placement.assign(key.as_bytes(), *node) {
                    return None;
                }
                if *placement == *self.placement {
                    return None;
                }
            }
            // Only ranges can be split or merged.
            (TableEdit::Split(_) | TableEdit::Merge(_), _) => return None,
        }
        Some(map)
    }

    #[must_use]
    pub fn strategy(&self) -> &Rc<Strategy> {
        &self.strategy
    }

    #[must_use]
    pub fn placement(&self) -> &PlacementMap {
        &self.placement
    }

    /// The configured replication factor.
    #[must_use]
    pub fn replication_factor(&self) -> usize {
        self.replicas
    }

    /// The members, ordered by node ID.
    #[must_use]
    pub fn members(&self) -> &[Member] {
        &self.members
    }

    #[must_use]
    pub fn member(&self, node: NodeId) -> Option<&Member> {
        // Fast path: node IDs are usually contiguous.
        let first = self.members.first()?.node.index();
        let guess = self.members.get(node.index().wrapping_sub(first));
        guess.into_iter().chain(self.members.iter()).find(|member| member.node == node)
    }

    #[must_use]
    pub fn serves(&self, node: NodeId) -> bool {
        self.member(node).is_some_and(Member::serves)
    }

    pub fn serving_members(&self) -> impl Iterator<Item = NodeId> {
        self.members.iter().filter(|member| member.serves()).map(|member| member.node)
    }

    /// The effective replication factor, which is below `replicas` if too few nodes can own keys.
    /// Estimated as the fewest owners that any of four arbitrary keys has.
    #[must_use]
    pub fn owners_per_key(&self) -> usize {
        const SAMPLE_KEYS: [&str; 4] = ["a", "b", "c", "d"];
        let owner_counts = SAMPLE_KEYS.map(|text| self.owners(&Key::new(text)).len());
        owner_counts.into_iter().min().unwrap_or(0).max(1)
    }

    /// All owners in preference order, regardless of status.
    #[must_use]
    pub fn owners(&self, key: &Key) -> Owners {
        if self.rack_aware && self.replicas > 1 {
            // Zero-weight nodes hold no replicas.
            let weighted = self.members.iter().filter(|member| member.weight > 0);
            let nodes = weighted.map(|member| member.node);
            return spread_replicas(
                &self.placement,
                placement_key(key),
                self.replicas,
                nodes,
                |node| self.member(node).map_or_default(|member| member.failure_domain),
            );
        }
        self.placement.owners(placement_key(key), self.replicas)
    }

    /// The owners that take part in reads and writes, in preference order.
    #[must_use]
    pub fn serving_owners(&self, key: &Key) -> Owners {
        let mut serving = Owners::NONE;
        for &node in self.owners(key).as_slice() {
            if self.serves(node) {
                serving.add(node);
            }
        }
        serving
    }

    /// The nodes that stream `key`: the first serving owner or, if none serves, the most up-to-date
    /// owners that are catching up.
    #[must_use]
    pub fn stream_sources(&self, key: &Key) -> Owners {
        let owners = self.owners(key);
        let members = || owners.as_slice().iter().filter_map(|node| self.member(*node));
        if let Some(first) = members().find(|member| member.serves()) {
            return Owners::one(first.node);
        }
        let catching_up =
            || members().filter(|member| member.status == RingMemberStatus::CatchingUp);
        let latest = catching_up().map(|member| member.synced_until).max();
        let mut sources = Owners::NONE;
        for member in catching_up().filter(|member| Some(member.synced_until) == latest) {
            sources.add(member.node);
        }
        sources
    }

    /// The node's share of the key space as primary, in millionths.
    #[must_use]
    pub fn share_ppm(&self, node: NodeId) -> u32 {
        self.placement.share_ppm(node)
    }

    /// Ring tokens by position; empty for strategies without a ring.
    #[must_use]
    pub fn points(&self) -> &[Point] {
        self.placement.points()
    }

    /// Simulated wire size: the members, plus the table if it cannot be derived from them.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let table = match &*self.strategy {
            Strategy::Slots { .. }
            | Strategy::Range { .. }
            | Strategy::List { .. }
            | Strategy::Layered { .. }
            | Strategy::Directory => self.placement.memory_bytes(),
            _ => 0,
        };
        const HEADER_BYTES: u64 = 32;
        const BYTES_PER_MEMBER: u64 = 24;
        HEADER_BYTES + BYTES_PER_MEMBER * self.members.len() as u64 + table
    }
}

/// `history_hash` stands in for the placement, which is expensive to hash.
impl Hash for OwnershipMap {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (&*self.strategy, self.replicas as u64, &self.members, self.history_hash).hash(state);
    }
}

/// How far the map's task has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum MigrationPhase {
    /// The map has no task.
    Idle = 0,
    /// Current owners copy keys to the next owners.
    Streaming = 1,
    /// The new map is active, but former owners keep their keys until nodes confirm adopting it.
    Draining = 2,
    /// The change is complete; former owners may clean up.
    Settled = 3,
}

/// A cluster map that is cheap to clone and hash.
pub type SharedClusterMap = Prehashed<ClusterMap>;

/// The state that the controller publishes.
#[derive(Clone, Debug, Hash)]
pub struct ClusterMap {
    /// The map's version. A greater epoch supersedes a lesser one.
    pub epoch: u32,
    pub ownership: OwnershipMap,
    /// The target map during `Streaming`.
    pub next_ownership: Option<OwnershipMap>,
    pub task: Option<TopologyTask>,
    pub phase: MigrationPhase,
    /// Lower bound on the timestamps of versions written under this map, however slow the writer's
    /// clock. When a member stops serving, the floor is raised and becomes its `synced_until`, so
    /// every write that it misses has at least that timestamp.
    pub version_floor: u64,
}

impl ClusterMap {
    /// The map at epoch 0.
    #[must_use]
    pub fn empty(strategy: &Rc<Strategy>, replicas: usize) -> Self {
        let ownership = OwnershipMap::new(strategy, replicas, Vec::new());
        Self {
            epoch: 0,
            ownership,
            next_ownership: None,
            task: None,
            phase: MigrationPhase::Idle,
            version_floor: 0,
        }
    }

    /// The ownership that will apply once the task has finished streaming.
    #[must_use]
    pub fn next_or_current_ownership(&self) -> &OwnershipMap {
        self.next_ownership.as_ref().unwrap_or(&self.ownership)
    }

    /// Nodes that serve `key` in the next map but not in the current one.
    #[must_use]
    pub fn stream_targets(&self, key: &Key) -> Owners {
        let mut targets = Owners::NONE;
        if let Some(next) = &self.next_ownership {
            let serving = self.ownership.serving_owners(key);
            for &node in next.serving_owners(key).as_slice() {
                if !serving.contains(node) {
                    targets.add(node);
                }
            }
        }
        targets
    }

    /// The changes that the map's task makes.
    #[must_use]
    pub fn changes(&self) -> &[TopologyTask] {
        self.task.as_ref().map_or(&[], TopologyTask::changes)
    }

    /// Members of both maps, plus the nodes that are joining or being removed.
    #[must_use]
    pub fn all_nodes(&self) -> Vec<NodeId> {
        let next = self.next_ownership.iter().flat_map(OwnershipMap::members);
        let mut nodes: Vec<NodeId> =
            self.ownership.members().iter().chain(next).map(|member| member.node).collect();
        nodes.extend(self.changes().iter().filter_map(TopologyTask::node));
        nodes.sort();
        nodes.dedup();
        nodes
    }

    /// Simulated wire size.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        const HEADER_BYTES: u64 = 16;
        let next_bytes = self.next_ownership.as_ref().map_or(0, OwnershipMap::bytes);
        HEADER_BYTES + self.ownership.bytes() + next_bytes
    }
}
