//! The placement analyzer, which assigns every key to a node without simulating storage or
//! messages.
//!
//! It reports exact load and key movement for the given keys, as well as range-query fan-out and
//! routing table size. Unlike a simulated cluster, it scales to a million keys.
//!
//! The analyzer runs as a single simulated `Machine` with no messages, timers or disk. A `budget`
//! counts abstract work units, so that callers can split a long computation into short steps.

use super::message::{AnalyzerEvent, Message, Request, Timer, Write};
use super::report::{NodeKeyLoad, PlacementChange, PlacementReport, Refusal, UnhashedMetric};
use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::Rng;
use shardlab_base::hash::mix;
use shardlab_base::machine::{Context, Input, Machine};
use shardlab_placement::job::{InitialPlacement, PlacementJob};
use shardlab_placement::keys::KeySet;
use shardlab_placement::list::first_part;
use shardlab_placement::ring::HashSpace;
use shardlab_placement::{HashedKey, NO_OWNER, NodeSpec, Placement, PlacementMap, Strategy};
use shardlab_runtime::client::{NodeEvent, Reply};

/// Weights are in hundredths, so this is a weight of 1.
const DEFAULT_WEIGHT: u32 = 100;

#[derive(Clone, Debug)]
pub struct AnalyzerConfig {
    pub strategy: Rc<Strategy>,
    /// Initial node names and weights in hundredths.
    pub nodes: Vec<(Rc<str>, u32)>,
    pub keys: Rc<KeySet>,
    pub initial_placement: Rc<InitialPlacement>,
    /// Fraction of all keys that a range query covers, in millionths.
    pub scan_fraction_ppm: u32,
}

#[derive(Clone, Debug)]
pub struct PlacementAnalyzer {
    config: Rc<AnalyzerConfig>,
    /// Indexed by node ID; includes removed nodes.
    names: Vec<Rc<str>>,
    /// Current members and their weights.
    nodes: Vec<(NodeId, u32)>,
    placement: Rc<PlacementMap>,
    /// The owner of each key, in key set order.
    owners: Rc<Vec<NodeId>>,
    /// The owner of each key before the last change.
    previous_owners: Rc<Vec<NodeId>>,
    report: Option<Rc<PlacementReport>>,
    /// The next change while its keys are being placed; moves to `precomputed` when complete.
    in_progress: Option<Box<PendingChange>>,
    precomputed: Option<Box<PendingChange>>,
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
        let names: Vec<Rc<str>> = config.nodes.iter().map(|(name, _)| name.clone()).collect();
        let nodes: Vec<(NodeId, u32)> = (0..)
            .zip(&config.nodes)
            .map(|(number, (_, weight))| (NodeId(number), *weight))
            .collect();
        let InitialPlacement { map: placement, assignments: owners } =
            (*config.initial_placement).clone();
        let mut analyzer = Self {
            config: config.clone(),
            names,
            nodes,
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

    /// `None` if the key is not in the key set.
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
        self.names.get(node.index()).map_or("none", |name| name)
    }

    #[must_use]
    pub fn nodes(&self) -> &[(NodeId, u32)] {
        &self.nodes
    }

    /// Fractions of keys, in millionths, that would move if one node joined and, separately, if the
    /// first node left. Expensive: places every key on two copies of the map.
    #[must_use]
    pub fn join_and_leave_movement(&self) -> (u32, u32) {
        let new_node = NodeId(self.names.len() as u32);
        let mut after_join = (*self.placement).clone();
        // The name is arbitrary; it only seeds the hypothetical node's hashes.
        after_join.join(&NodeSpec { node: new_node, name: "one more", weight: DEFAULT_WEIGHT });
        let mut after_leave = (*self.placement).clone();
        if let Some((first, _)) = self.nodes.first().filter(|_| self.nodes.len() > 1) {
            after_leave.leave(*first);
        }
        let moved = |placement: PlacementMap| {
            let (_, owners) = self.reassign(placement);
            let moved = owners
                .iter()
                .zip(self.owners.iter())
                .filter(|(current, previous)| current != previous)
                .count();
            (moved as u64 * 1_000_000 / owners.len().max(1) as u64) as u32
        };
        (moved(after_join), moved(after_leave))
    }

    fn reassign(&self, placement: PlacementMap) -> (PlacementMap, Vec<NodeId>) {
        PlacementJob::after_change(placement, &self.config.keys, &self.owners).finish()
    }

    fn check_change(&self, change: &PlacementChange) -> Result<(), Refusal> {
        let members: BTreeSet<&str> = self.nodes.iter().map(|(node, _)| self.name(*node)).collect();
        let lacks_member = |step: &PlacementChange| {
            step.required_member().is_some_and(|name| !members.contains(name))
        };
        if change.steps().iter().all(lacks_member) {
            return Err(Refusal::NotAMember);
        }
        let mut remaining = members;
        for step in change.steps() {
            if let PlacementChange::Leave(name) = step {
                remaining.remove(&**name);
                if remaining.is_empty() {
                    return Err(Refusal::LastNode);
                }
            }
        }
        Ok(())
    }

    /// Prepares a change on a copy of the state, without placing any keys yet.
    fn begin_change(&self, change: &PlacementChange) -> Result<PendingChange, Refusal> {
        self.check_change(change)?;
        let mut next = PendingChange {
            change: change.clone(),
            names: self.names.clone(),
            nodes: self.nodes.clone(),
            expected_moved_ppm: 0,
            job: None,
        };
        let mut placement = (*self.placement).clone();
        next.apply(change, &mut placement);
        // Jump hashing numbers its nodes (buckets). Removing any but the last moves extra keys.
        let is_last_bucket = match &*self.placement {
            PlacementMap::Jump(jump) => jump.last_node().is_some_and(|node| !next.is_member(node)),
            // `expected_movement` reads the flag only when a node leaves under jump hashing.
            _ => true,
        };
        next.expected_moved_ppm = match has_formula(&self.config.strategy, &self.nodes, &next.nodes)
        {
            true => {
                expected_movement(&self.config.strategy, &self.nodes, &next.nodes, is_last_bucket)
            }
            false => sampled_movement(&self.placement, &placement),
        };
        next.job = Some(PlacementJob::after_change(placement, &self.config.keys, &self.owners));
        Ok(next)
    }

    /// Precomputes a change within `budget`, so that large key sets can be placed incrementally.
    /// Returns true when done.
    pub fn precompute_change(&mut self, change: &PlacementChange, budget: &mut u64) -> bool {
        if self.in_progress.is_none() {
            self.in_progress = self.begin_change(change).ok().map(Box::new);
            // Each step may rewrite the cloned map, at one work unit per 8 bytes.
            let step_count = change.steps().len() as u64;
            *budget = budget.saturating_sub(step_count * (self.placement.memory_bytes() / 8));
        }
        let ready = self.in_progress.as_mut().is_none_or(|in_progress| in_progress.step(budget));
        if ready && let Some(in_progress) = self.in_progress.take() {
            self.precomputed = Some(in_progress);
        }
        ready
    }

    /// Keys placed so far and in total.
    #[must_use]
    pub fn pending_progress(&self) -> Option<(usize, usize)> {
        self.in_progress.as_deref().map(PendingChange::progress)
    }

    fn apply_change(&mut self, change: PlacementChange, ctx: &mut Context<'_, Self>) {
        let prepared = self.precomputed.take().filter(|prepared| prepared.change == change);
        let prepared =
            prepared.map_or_else(|| self.begin_change(&change), |prepared| Ok(*prepared));
        let pending = match prepared {
            Ok(pending) => pending,
            Err(reason) => return ctx.trace(AnalyzerEvent::Refused { change, reason }),
        };
        let former_members = self.nodes.iter().map(|(node, _)| *node);
        let removed: Vec<NodeId> =
            former_members.filter(|node| !pending.is_member(*node)).collect();
        let PendingChange { names, nodes, expected_moved_ppm, job, .. } = pending;
        let Some(job) = job else { return };
        let (placement, owners) = job.finish();
        (self.names, self.nodes) = (names, nodes);
        self.previous_owners = core::mem::replace(&mut self.owners, Rc::new(owners));
        self.placement = Rc::new(placement);
        self.publish_report(change, &removed, expected_moved_ppm, ctx);
    }

    fn publish_report(
        &mut self,
        change: PlacementChange,
        removed: &[NodeId],
        expected_moved_ppm: u32,
        ctx: &mut Context<'_, Self>,
    ) {
        let (counts, moves) = count_moves(&self.previous_owners, &self.owners, self.names.len());
        let moved = moves.iter().map(|(_, count)| count).sum();
        let ids: Vec<NodeId> = self.nodes.iter().map(|(node, _)| *node).collect();
        let shares = self.placement.shares_ppm(&ids);
        let nodes: Vec<NodeKeyLoad> = self
            .nodes
            .iter()
            .zip(shares)
            .map(|((node, weight), key_space_ppm)| NodeKeyLoad {
                name: self.names[node.index()].clone(),
                weight: if self.config.strategy.supports_weights() {
                    *weight
                } else {
                    DEFAULT_WEIGHT
                },
                keys: counts[node.index()],
                key_space_ppm,
            })
            .collect();
        // The report refers to nodes by position: first the members, and then the removed nodes.
        let unowned_index = (ids.len() + removed.len()) as u32;
        let mut indexes = alloc::vec![unowned_index; self.names.len()];
        for (index, node) in (0..).zip(ids.iter().chain(removed)) {
            indexes[node.index()] = index;
        }
        let index_of = |node: NodeId| indexes.get(node.index()).copied().unwrap_or(unowned_index);
        let mut receivers: BTreeSet<NodeId> = BTreeSet::new();
        for ((_, to), _) in &moves {
            receivers.insert(*to);
        }
        let last = self.report.as_deref();
        let report = Rc::new(PlacementReport {
            removed_nodes: removed.iter().map(|node| self.names[node.index()].clone()).collect(),
            change,
            keys: self.config.keys.len() as u32,
            moved,
            total_moved: last.map_or(0, |last| last.total_moved) + u64::from(moved),
            expected_total_moved_ppm: last.map_or(0, |last| last.expected_total_moved_ppm)
                + u64::from(expected_moved_ppm),
            moves: moves
                .into_iter()
                .map(|((from, to), count)| (index_of(from), index_of(to), count))
                .collect(),
            nodes,
            fan_out_thousandths: self.fan_out(),
            routing_bytes: self.placement.memory_bytes(),
            distinct_keys: self.config.keys.distinct(),
            hottest_key_count: self.config.keys.max_frequency(),
            receiver_count: receivers.len() as u32,
            // Runs are compared by a hash of their trace events, which omits an `UnhashedMetric`.
            salted_fan_out: UnhashedMetric(self.salted_fan_out()),
        });
        self.report = Some(report.clone());
        ctx.trace(AnalyzerEvent::Analyzed(report));
    }

    /// Mean number of nodes per range query, in thousandths.
    fn fan_out(&self) -> u32 {
        let keys = &self.config.keys;
        let ordered = keys.sorted_sample_indexes();
        if ordered.is_empty() {
            return 0;
        }
        let node_count = self.nodes.len() as u64;
        let width = (ordered.len() as u64 * u64::from(self.config.scan_fraction_ppm) / 1_000_000)
            .max(1) as usize;
        let width = width.min(ordered.len() - 1);
        // Each query runs from one sampled key to the one `width` places later in key order.
        let (mut nodes_queried, mut queries) = (0, 0);
        for (from, to) in ordered.iter().zip(&ordered[width..]) {
            let (from, to) = (keys.key(*from as usize), keys.key(*to as usize));
            nodes_queried += match &*self.placement {
                PlacementMap::Range(range) => {
                    let partitions = &range.partitions()[range.overlapping(from, to)];
                    let mut nodes: Vec<NodeId> =
                        partitions.iter().map(|partition| partition.node).collect();
                    nodes.sort();
                    nodes.dedup();
                    nodes.len() as u64
                }
                // Keys that agree up to the first colon are co-located; other queries go to every
                // node.
                PlacementMap::List(_) | PlacementMap::Directory(_)
                    if first_part(from) == first_part(to) =>
                {
                    1
                }
                // Composite partitioning, such as by region and then by month.
                PlacementMap::Layered(layered) => layered.nodes_in_range(from, to) as u64,
                _ => node_count,
            };
            queries += 1;
        }
        (nodes_queried * 1_000 / queries) as u32
    }

    /// Like `fan_out`, for *salted* keys: a random prefix, then a suffix that ascends in load
    /// order, such as a timestamp. The queries select a range of suffixes, that is, consecutively
    /// loaded keys. `None` for other keys, or without range partitioning.
    fn salted_fan_out(&self) -> Option<u32> {
        let keys = &self.config.keys;
        let ordered = keys.sorted_sample_indexes();
        let count = self.owners.len().min(keys.len());
        if count < 2 || !matches!(*self.placement, PlacementMap::Range(_)) {
            return None;
        }
        let prefix = |index: u32| first_part(keys.key(index as usize));
        let same_prefix =
            ordered.iter().zip(&ordered[1..]).filter(|(key, next)| prefix(**key) == prefix(**next));
        let suffix = |index: usize| &keys.key(index)[first_part(keys.key(index)).len()..];
        let is_ascending = || {
            (1..count).all(|index| suffix(index - 1) <= suffix(index))
                && suffix(0) < suffix(count - 1)
        };
        // The prefix counts as random if at most half of the sorted neighbors share it.
        if same_prefix.count() * 2 > ordered.len() || !is_ascending() {
            return None;
        }
        let width =
            (count as u64 * u64::from(self.config.scan_fraction_ppm) / 1_000_000).max(2) as usize;
        let (mut nodes_queried, mut queries) = (0, 0);
        for window in self.owners[..count].chunks_exact(width.min(count)) {
            let mut nodes = window.to_vec();
            nodes.sort();
            nodes.dedup();
            nodes_queried += nodes.len() as u64;
            queries += 1;
        }
        Some((nodes_queried * 1_000 / queries) as u32)
    }
}

#[derive(Clone, Debug)]
pub struct PendingChange {
    change: PlacementChange,
    names: Vec<Rc<str>>,
    nodes: Vec<(NodeId, u32)>,
    expected_moved_ppm: u32,
    /// Places the keys on the changed map. Always set once `begin_change` has returned.
    job: Option<PlacementJob>,
}

impl PendingChange {
    /// Advances by roughly `budget` units of work. Returns true when done.
    pub fn step(&mut self, budget: &mut u64) -> bool {
        self.job.as_mut().is_none_or(|job| job.step(budget))
    }

    /// Keys placed so far and in total.
    #[must_use]
    pub fn progress(&self) -> (usize, usize) {
        self.job.as_ref().map_or((0, 0), PlacementJob::progress)
    }

    fn intern_node(&mut self, name: &Rc<str>) -> NodeId {
        let index = self.names.iter().position(|known| known == name).unwrap_or_else(|| {
            self.names.push(name.clone());
            self.names.len() - 1
        });
        NodeId(index as u32)
    }

    fn is_member(&self, node: NodeId) -> bool {
        self.nodes.iter().any(|(other, _)| *other == node)
    }

    fn find_member(&self, name: &str) -> Option<NodeId> {
        let index = self.names.iter().position(|known| **known == *name)?;
        Some(NodeId(index as u32)).filter(|node| self.is_member(*node))
    }

    /// Adds a member, or changes its weight.
    fn join(&mut self, name: &Rc<str>, weight: u32, placement: &mut PlacementMap) {
        let (node, weight) = (self.intern_node(name), weight.max(1));
        self.record_member(node, weight);
        placement.join_deferred(&[NodeSpec { node, name, weight }]);
    }

    fn record_member(&mut self, node: NodeId, weight: u32) {
        self.nodes.retain(|(other, _)| *other != node);
        self.nodes.push((node, weight));
    }

    /// Applies the new weights among `steps` together.
    fn set_weights(&mut self, steps: &[PlacementChange], placement: &mut PlacementMap) {
        let mut specs = Vec::new();
        for step in steps {
            if let PlacementChange::SetWeight { name, weight } = step
                && let Some(node) = self.find_member(name)
            {
                let weight = (*weight).max(1);
                self.record_member(node, weight);
                specs.push(NodeSpec { node, name, weight });
            }
        }
        placement.set_weights_deferred(&specs);
    }

    /// Applies a change to the members and to `placement`. Rebuilding its lookup tables is left to
    /// the `PlacementJob`. A batch may name a node that is not a member, such as one of a region
    /// that has partly left, and that step is skipped.
    fn apply(&mut self, change: &PlacementChange, placement: &mut PlacementMap) {
        match change {
            PlacementChange::Initial => {}
            PlacementChange::Batch(steps)
                if matches!(steps.first(), Some(PlacementChange::SetWeight { .. })) =>
            {
                self.set_weights(steps, placement);
            }
            PlacementChange::Batch(steps) => {
                for step in steps {
                    self.apply(step, placement);
                }
            }
            PlacementChange::Join { name, weight } => self.join(name, *weight, placement),
            PlacementChange::SetWeight { .. } => self.set_weights(change.steps(), placement),
            PlacementChange::Leave(name) => {
                if let Some(node) = self.find_member(name) {
                    self.nodes.retain(|(other, _)| *other != node);
                    placement.leave_deferred(node);
                }
            }
            PlacementChange::Assign { key, node: name } => {
                if let Some(node) = self.find_member(name) {
                    placement.assign(key.as_bytes(), node);
                }
            }
            PlacementChange::Split(key) => {
                if let PlacementMap::Range(range) = placement
                    && range.split(key.as_bytes())
                    && let Some(node) = range.least_loaded()
                {
                    range.assign(key.as_bytes(), node);
                }
            }
            PlacementChange::Merge(key) => {
                if let PlacementMap::Range(range) = placement {
                    range.merge(key.as_bytes());
                }
            }
        }
    }
}

/// Source, destination and key count.
type MoveCount = ((NodeId, NodeId), u32);

/// Above this many node pairs, moves are counted in a map instead of a matrix.
const MAX_DENSE_PAIRS: usize = 1 << 20;

/// Returns the key count of each node and the moves, sorted by node pair.
fn count_moves(
    before: &[NodeId],
    owners: &[NodeId],
    node_count: usize,
) -> (Vec<u32>, Vec<MoveCount>) {
    let width = node_count + 1;
    let mut counts = alloc::vec![0_u32; width];
    if width * width > MAX_DENSE_PAIRS {
        let mut moves: BTreeMap<(NodeId, NodeId), u32> = BTreeMap::new();
        for (previous, current) in before.iter().zip(owners) {
            counts[current.index().min(node_count)] += 1;
            if previous != current {
                *moves.entry((*previous, *current)).or_default() += 1;
            }
        }
        return (counts, moves.into_iter().collect());
    }
    let mut table = alloc::vec![0_u32; width * width];
    for (previous, current) in before.iter().zip(owners) {
        table[previous.index().min(node_count) * width + current.index().min(node_count)] += 1;
    }
    let mut moves = Vec::new();
    // The extra index stands for unowned keys; `NO_OWNER` also sorts last.
    let node = |index: usize| if index == node_count { NO_OWNER } else { NodeId(index as u32) };
    for (index, count) in table.into_iter().enumerate().filter(|(_, count)| *count > 0) {
        let (previous, current) = (index / width, index % width);
        counts[current] += count;
        if previous != current {
            moves.push(((node(previous), node(current)), count));
        }
    }
    (counts, moves)
}

/// Whether the expected key movement has a closed form.
fn has_formula(strategy: &Strategy, before: &[(NodeId, u32)], after: &[(NodeId, u32)]) -> bool {
    let (old_node_count, new_node_count) = (before.len(), after.len());
    match strategy {
        // In tree-based rendezvous hashing, every change alters the weights of whole branches. Keys
        // therefore also move between unchanged nodes, in numbers that depend on the tree's shape.
        Strategy::Skeleton { .. } => false,
        // Each removal under jump hashing may renumber a node that a later one removes.
        Strategy::Jump => new_node_count + 1 >= old_node_count,
        // AnchorHash has `capacity` buckets. Exceeding that doubles them and reassigns all keys.
        Strategy::Anchor { capacity } => new_node_count <= old_node_count.max(*capacity as usize),
        // Cassandra's tokens bisect the longest arcs, so a node's share depends on the layout.
        Strategy::Ring { space: HashSpace::Cassandra, .. } => false,
        // libketama gives a node points in proportion to its share of the total weight. Unless all
        // weights are equal, a change therefore adds or removes points of the other nodes too.
        Strategy::Ring { space: HashSpace::Ketama, .. } => [before, after].iter().all(|nodes| {
            let weights: BTreeSet<u32> = nodes.iter().map(|(_, weight)| *weight).collect();
            weights.len() <= 1
        }),
        // Nodes that all gain points also take keys from each other, which their shares do not show.
        Strategy::Ring { .. } => count_changed_weights(before, after) <= 1,
        _ => true,
    }
}

/// The number of nodes that remain members, but with another weight.
fn count_changed_weights(before: &[(NodeId, u32)], after: &[(NodeId, u32)]) -> usize {
    let old_weights: BTreeMap<NodeId, u32> = before.iter().copied().collect();
    let has_changed =
        |(node, weight): &&(NodeId, u32)| old_weights.get(node).is_some_and(|old| old != weight);
    after.iter().filter(has_changed).count()
}

/// Monte Carlo estimate of the fraction of keys moved, in millionths.
fn sampled_movement(before: &PlacementMap, after: &PlacementMap) -> u32 {
    let key_moves = |number: &u64| {
        let key = mix(*number).to_le_bytes();
        before.owner(HashedKey::new(&key)) != after.owner(HashedKey::new(&key))
    };
    ((0..SAMPLE_SIZE).filter(key_moves).count() as u64 * 1_000_000 / SAMPLE_SIZE) as u32
}

/// Gives a standard error of about 0.3 percentage points.
const SAMPLE_SIZE: u64 = 20_000;

/// Theoretical fraction of keys moved, in millionths; 0 for strategies with explicit assignment.
fn expected_movement(
    strategy: &Strategy,
    before: &[(NodeId, u32)],
    after: &[(NodeId, u32)],
    is_last_bucket: bool,
) -> u32 {
    let effective_weight =
        |weight: u32| u64::from(if strategy.supports_weights() { weight } else { DEFAULT_WEIGHT });
    let total_weight = |nodes: &[(NodeId, u32)]| {
        nodes.iter().map(|(_, weight)| effective_weight(*weight)).sum::<u64>()
    };
    let fraction = |part: u64, total: u64| (part * 1_000_000 / total.max(1)) as u32;
    let (old, new) = (before.len() as u64, after.len() as u64);
    match strategy {
        Strategy::Range { .. } | Strategy::List { .. } | Strategy::Directory => 0,
        _ if old == new && !strategy.supports_weights() => 0,
        Strategy::Modulo => modulo_movement(before, after),
        // The last node takes over the removed bucket's number, so its own keys move too.
        Strategy::Jump if new < old && !is_last_bucket => {
            // With n = `old`, the removed node's 1/n moves. The last bucket's 1/n spreads over the
            // n-1 remaining buckets, one of which is the same node, so (n-2)/(n-1) of it moves.
            fraction(2 * old - 3, old * (old - 1).max(1))
        }
        Strategy::Jump | Strategy::MultiProbe { .. } | Strategy::Anchor { .. } => {
            fraction(old.abs_diff(new), old.max(new))
        }
        _ => {
            // The moved fraction is the sum of all increases in share.
            let (weight_before, weight_after) = (total_weight(before), total_weight(after));
            let mut gained = 0;
            for (node, weight) in after {
                let member = before.iter().find(|(other, _)| other == node);
                let previous = member.map_or(0, |(_, weight)| effective_weight(*weight));
                let (previous, current) = (
                    fraction(previous, weight_before),
                    fraction(effective_weight(*weight), weight_after),
                );
                gained += current.saturating_sub(previous);
            }
            gained
        }
    }
}

/// The fraction of keys, in millionths, that modulo hashing moves.
///
/// Members are numbered in the order of their IDs. A key stays on a node if its hash leaves that
/// node's old number and its new number as the two remainders. By the Chinese remainder theorem,
/// one hash in `lcm(old, new)` does so if the numbers agree modulo `gcd(old, new)`, and otherwise
/// none does. For example, 4 in 20 keys stay when 4 nodes grow to 5, and 4 in 8 when they double.
fn modulo_movement(before: &[(NodeId, u32)], after: &[(NodeId, u32)]) -> u32 {
    let number_members = |nodes: &[(NodeId, u32)]| -> BTreeMap<NodeId, u64> {
        let sorted: BTreeSet<NodeId> = nodes.iter().map(|(node, _)| *node).collect();
        sorted.into_iter().zip(0..).collect()
    };
    let (old_numbers, new_numbers) = (number_members(before), number_members(after));
    let (old, new) = (before.len() as u64, after.len() as u64);
    let divisor = greatest_common_divisor(old, new).max(1);
    let period = old / divisor * new;
    let keeps_keys = |(node, old_number): &(&NodeId, &u64)| {
        let new_number = new_numbers.get(*node);
        new_number.is_some_and(|new_number| new_number % divisor == *old_number % divisor)
    };
    let staying = old_numbers.iter().filter(keeps_keys).count() as u64;
    ((period - staying) * 1_000_000 / period.max(1)) as u32
}

fn greatest_common_divisor(left: u64, right: u64) -> u64 {
    if right == 0 { left } else { greatest_common_divisor(right, left % right) }
}
