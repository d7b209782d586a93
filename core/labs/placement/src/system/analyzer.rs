//! The placement analyzer, which assigns every key to a node without simulating storage or
//! messages.
//!
//! The analyzer remembers the owner of each key. On a change, it alters a copy of the placement
//! map, looks up every key again, and compares the new owners with the old ones. The resulting
//! report goes into the trace. For example, after `join n5` with four nodes and jump hash, it shows
//! that about a fifth of the keys moved, all of them to n5.
//!
//! A million lookups are too slow for one step of the simulator. The runtime therefore calls
//! `precompute_change` with a small budget until the change is ready, and only then delivers the
//! request that applies it.
//!
//! The analyzer is a `Machine` without messages, timers or a disk. The crate's root defines
//! *change*, *report* and *fan-out*.

use super::expected_movement::{self, Topology};
use super::fan_out;
use super::membership::Membership;
use super::message::{AnalyzerEvent, Message, Request, Timer, Write};
use super::move_counts::{Move, MoveCounts, count_moves};
use super::report::{
    KeyMove, NodeKeyLoad, PlacementChange, PlacementReport, Refusal, UnhashedMetric,
};
use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::Rng;
use shardlab_base::machine::{Context, Input, Machine};
use shardlab_placement::job::{InitialNode, InitialPlacement, PlacedKeys, PlacementJob};
use shardlab_placement::keys::KeySet;
use shardlab_placement::{
    DEFAULT_WEIGHT, HashedKey, NodeSpec, Placement, PlacementMap, Strategy, WeightedNode,
};
use shardlab_runtime::client::{NodeEvent, Reply};

/// The bytes of a placement map that can be rewritten for one work unit.
const MAP_BYTES_PER_WORK_UNIT: u64 = 8;

/// The strategy, nodes and keys with which an analysis starts.
#[derive(Clone, Debug)]
pub struct AnalyzerConfig {
    pub strategy: Rc<Strategy>,
    pub nodes: Vec<InitialNode>,
    pub keys: Rc<KeySet>,
    pub initial_placement: Rc<InitialPlacement>,
    /// Fraction of all keys that a range query covers, in millionths.
    pub scan_fraction_ppm: u32,
}

/// The state of an analysis: its members, its placement map and the owner of each key.
#[derive(Clone, Debug)]
pub struct PlacementAnalyzer {
    config: Rc<AnalyzerConfig>,
    membership: Membership,
    placement: Rc<PlacementMap>,
    /// The owner of each key, in key set order.
    owners: Rc<Vec<NodeId>>,
    /// The owner of each key before the last change.
    previous_owners: Rc<Vec<NodeId>>,
    /// The report on the last change; `None` only during startup.
    report: Option<Rc<PlacementReport>>,
    /// The next change while its keys are being placed; moves to `precomputed` when complete.
    in_progress: Option<Box<PendingChange>>,
    precomputed: Option<Box<PendingChange>>,
}

/// A change that has been applied to a copy of the analyzer's state.
#[derive(Clone, Debug)]
struct PendingChange {
    change: PlacementChange,
    membership: Membership,
    expected_moved_ppm: u32,
    /// Places the keys on the changed map.
    job: PlacementJob,
}

impl Machine for PlacementAnalyzer {
    type Config = Rc<AnalyzerConfig>;
    type Durable = ();
    type Write = Write;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Reply = Reply;
    type TraceEvent = NodeEvent<AnalyzerEvent>;

    fn boot(config: &Rc<AnalyzerConfig>, (): &(), ctx: &mut Context<'_, Self>) -> Self {
        Self::start(config, ctx)
    }

    fn apply_write((): &mut (), write: Write) {
        match write {}
    }

    fn step(&mut self, input: Input<Self>, ctx: &mut Context<'_, Self>) {
        match input {
            Input::Request { id, request: Request::ApplyChange(change) } => {
                ctx.reply(id, Reply::Accepted);
                self.apply_change(change, ctx);
            }
            Input::Message { message, .. } => match message {},
            Input::Timer(timer) => match timer {},
            Input::WriteFailed(_) => {}
        }
    }

    fn tear_write(write: Write, _: &mut Rng) -> Option<Write> {
        match write {}
    }

    fn corrupt((): &mut (), _: &mut Rng) -> bool {
        false
    }

    fn disk_bytes((): &()) -> u64 {
        0
    }

    fn message_bytes(message: &Message) -> u64 {
        match *message {}
    }

    fn write_bytes(write: &Write) -> u64 {
        match *write {}
    }
}

impl PlacementAnalyzer {
    fn start(config: &Rc<AnalyzerConfig>, ctx: &mut Context<'_, Self>) -> Self {
        let InitialPlacement { map: placement, assignments: owners } =
            (*config.initial_placement).clone();
        let mut analyzer = Self {
            config: config.clone(),
            membership: Membership::new(&config.nodes),
            placement,
            previous_owners: owners.clone(),
            owners,
            report: None,
            in_progress: None,
            precomputed: None,
        };
        analyzer.publish_report(
            PlacementChange::Initial,
            /* removed */ &[],
            /* expected_moved_ppm */ 0,
            ctx,
        );
        analyzer
    }

    #[must_use]
    pub fn placement(&self) -> &PlacementMap {
        &self.placement
    }

    #[must_use]
    pub fn keys(&self) -> &KeySet {
        &self.config.keys
    }

    #[must_use]
    pub fn previous_owners(&self) -> &[NodeId] {
        &self.previous_owners
    }

    /// The owner that the analyzer recorded for a key, or `None` if the key is not in the key set.
    #[must_use]
    pub fn assigned_owner(&self, hashed_key: HashedKey<'_>) -> Option<NodeId> {
        let keys = &self.config.keys;
        let matches_key = |index: &usize| {
            keys.positions()[*index] == hashed_key.position && keys.key(*index) == hashed_key.key
        };
        (0..keys.len()).find(matches_key).and_then(|index| self.owners.get(index).copied())
    }

    /// The owner of each key, in key set order.
    #[must_use]
    pub fn owners(&self) -> &[NodeId] {
        &self.owners
    }

    #[must_use]
    pub fn strategy(&self) -> &Strategy {
        &self.config.strategy
    }

    #[must_use]
    pub fn report(&self) -> Option<&Rc<PlacementReport>> {
        self.report.as_ref()
    }

    #[must_use]
    pub fn name(&self, node: NodeId) -> &str {
        self.membership.name(node)
    }

    /// The names of all current and former members, in the order of their IDs.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.membership.names.iter().map(|name| &**name)
    }

    #[must_use]
    pub fn nodes(&self) -> &[WeightedNode] {
        &self.membership.nodes
    }

    /// The fraction of keys, in millionths, that would move if one more node joined.
    #[must_use]
    pub fn moved_by_join_ppm(&self) -> u32 {
        let node = NodeId(self.membership.names.len() as u32);
        let mut placement = (*self.placement).clone();
        // The name is arbitrary; it only seeds the hypothetical node's hashes.
        placement.join(&NodeSpec { node, name: "one more", weight: DEFAULT_WEIGHT });
        self.moved_ppm(placement)
    }

    /// The fraction of keys, in millionths, that would move if the first node left. A sole node
    /// stays.
    #[must_use]
    pub fn moved_by_leave_ppm(&self) -> u32 {
        let mut placement = (*self.placement).clone();
        if let [first, _, ..] = self.nodes() {
            placement.leave(first.node);
        }
        self.moved_ppm(placement)
    }

    /// The fraction of keys that `placement` gives another owner. This looks up every key.
    fn moved_ppm(&self, placement: PlacementMap) -> u32 {
        let job = PlacementJob::after_change(placement, &self.config.keys, &self.owners);
        let owners = job.finish().assignments;
        let moved = owners.iter().zip(self.owners.iter()).filter(|(new, old)| new != old).count();
        (moved as u64 * 1_000_000 / owners.len().max(1) as u64) as u32
    }

    /// Prepares a change on a copy of the state, without placing any keys yet.
    fn begin_change(&self, change: &PlacementChange) -> Result<PendingChange, Refusal> {
        self.membership.check_change(change)?;
        let mut membership = self.membership.clone();
        let mut placement = (*self.placement).clone();
        membership.apply(change, &mut placement)?;
        let before = Topology { nodes: self.nodes(), map: &self.placement };
        let after = Topology { nodes: &membership.nodes, map: &placement };
        let expected_moved_ppm =
            expected_movement::predict_ppm(&self.config.strategy, before, after);
        let job = PlacementJob::after_change(placement, &self.config.keys, &self.owners);
        Ok(PendingChange { change: change.clone(), membership, expected_moved_ppm, job })
    }

    /// Precomputes a change within `budget`, so that large key sets can be placed incrementally.
    /// Returns true when done.
    pub fn precompute_change(&mut self, change: &PlacementChange, budget: &mut u64) -> bool {
        if self.in_progress.is_none() {
            self.in_progress = self.begin_change(change).ok().map(Box::new);
            // Each step of a batch may rewrite the whole map.
            let work_per_step = self.placement.memory_bytes() / MAP_BYTES_PER_WORK_UNIT;
            *budget = budget.saturating_sub(change.steps().len() as u64 * work_per_step);
        }
        // A refused change needs no work, so it is ready at once.
        let ready = self.in_progress.as_mut().is_none_or(|pending| pending.job.step(budget));
        if ready && let Some(in_progress) = self.in_progress.take() {
            self.precomputed = Some(in_progress);
        }
        ready
    }

    /// The number of keys placed so far for the change that is being precomputed, if any.
    #[must_use]
    pub fn pending_keys_placed(&self) -> Option<usize> {
        self.in_progress.as_ref().map(|pending| pending.job.keys_placed())
    }

    /// Adopts the precomputed change, or computes it now if it was not precomputed.
    fn apply_change(&mut self, change: PlacementChange, ctx: &mut Context<'_, Self>) {
        let pending = match self.precomputed.take() {
            Some(precomputed) if precomputed.change == change => Ok(*precomputed),
            _ => self.begin_change(&change),
        };
        let PendingChange { membership, expected_moved_ppm, job, .. } = match pending {
            Ok(pending) => pending,
            Err(reason) => return ctx.trace(AnalyzerEvent::Refused { change, reason }),
        };
        let removed: Vec<NodeId> =
            self.membership.member_ids().filter(|node| !membership.is_member(*node)).collect();
        let PlacedKeys { map, assignments } = job.finish();
        self.membership = membership;
        self.previous_owners = core::mem::replace(&mut self.owners, Rc::new(assignments));
        self.placement = Rc::new(map);
        self.publish_report(change, &removed, expected_moved_ppm, ctx);
    }

    /// Describes the change that has just been applied, in which the `removed` nodes left.
    fn publish_report(
        &mut self,
        change: PlacementChange,
        removed: &[NodeId],
        expected_moved_ppm: u32,
        ctx: &mut Context<'_, Self>,
    ) {
        let (names, keys) = (&self.membership.names, &self.config.keys);
        let MoveCounts { keys_per_node, moves } =
            count_moves(&self.previous_owners, &self.owners, names.len());
        let moved: u32 = moves.iter().map(|flow| flow.keys).sum();
        let receivers: BTreeSet<NodeId> = moves.iter().map(|flow| flow.to).collect();
        let scan_fraction_ppm = self.config.scan_fraction_ppm;
        let fan_out_thousandths =
            fan_out::by_key_range(&self.placement, self.nodes().len(), keys, scan_fraction_ppm);
        let salted_fan_out =
            fan_out::by_salted_suffix(&self.placement, keys, &self.owners, scan_fraction_ppm);
        let last = self.report.as_deref();
        let report = Rc::new(PlacementReport {
            change,
            keys: keys.len() as u32,
            moved,
            total_moved: last.map_or(0, |last| last.total_moved) + u64::from(moved),
            expected_total_moved_ppm: last.map_or(0, |last| last.expected_total_moved_ppm)
                + u64::from(expected_moved_ppm),
            moves: self.index_moves(&moves, removed),
            nodes: self.node_loads(&keys_per_node),
            removed_nodes: removed.iter().map(|node| names[node.index()].clone()).collect(),
            fan_out_thousandths,
            routing_bytes: self.placement.memory_bytes(),
            distinct_keys: keys.distinct(),
            hottest_key_count: keys.max_frequency(),
            receiver_count: receivers.len() as u32,
            salted_fan_out: UnhashedMetric(salted_fan_out),
        });
        self.report = Some(report.clone());
        ctx.trace(AnalyzerEvent::Analyzed(report));
    }

    /// The report's entry for each member. `keys_per_node` is indexed by node ID.
    fn node_loads(&self, keys_per_node: &[u32]) -> Vec<NodeKeyLoad> {
        let ids: Vec<NodeId> = self.membership.member_ids().collect();
        let shares = self.placement.shares_ppm(&ids);
        let supports_weights = self.config.strategy.supports_weights();
        let loads = self.nodes().iter().zip(shares).map(|(member, key_space_ppm)| NodeKeyLoad {
            name: self.membership.names[member.node.index()].clone(),
            weight: if supports_weights { member.weight } else { DEFAULT_WEIGHT },
            keys: keys_per_node[member.node.index()],
            key_space_ppm,
        });
        loads.collect()
    }

    /// Replaces node IDs with the report's indexes, which list the members and then the `removed`
    /// nodes. The next index after those stands for no owner.
    fn index_moves(&self, moves: &[Move], removed: &[NodeId]) -> Vec<KeyMove> {
        let unowned_index = (self.nodes().len() + removed.len()) as u32;
        let mut indexes = alloc::vec![unowned_index; self.membership.names.len()];
        let listed_nodes = self.membership.member_ids().chain(removed.iter().copied());
        for (index, node) in listed_nodes.enumerate() {
            indexes[node.index()] = index as u32;
        }
        let index_of = |node: NodeId| indexes.get(node.index()).copied().unwrap_or(unowned_index);
        let indexed = |flow: &Move| KeyMove {
            from: index_of(flow.from),
            to: index_of(flow.to),
            keys: flow.keys,
        };
        moves.iter().map(indexed).collect()
    }
}
