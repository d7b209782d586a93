//! Chooses how to move the inputs of a join that is not co-located, and adds the exchanges for it.
//!
//! The planner lists every movement that is correct for the join, estimates the bytes that each
//! sends, and takes the cheapest. Shards do not talk to each other, so a moving input is first
//! gathered at the gateway and then sent out with the join's requests.
//!
//! A *broadcast* copies one input to every shard of the other, and works for any join condition. A
//! *repartition* sends each row only to the shard that owns its join key. That is cheaper, but needs
//! an equality, and the other input must be sharded by that key or be repartitioned as well.
//!
//! For example, take a join of 1 kB of users with 1 MB of orders on four shards. Joining at the
//! gateway moves both, about 1 MB. Broadcasting the users moves 1 kB to the gateway and 4 kB to the
//! shards. If the orders are sharded by user, repartitioning the users moves only 1 kB each way, and
//! wins. Both must also gather the join's output, so the gateway wins if that output is large.
//!
//! If the moving input is much smaller than the other, and the other has an index on the join key,
//! its shards look up the keys that they receive instead of scanning (see `lookup`). The parent
//! module defines *gather* and *exchange*.

use super::cost::Cost;
use super::join::{JoinSides, JoinSpec};
use super::lookup::IndexLookup;
use super::partitioning::EquiKey;
use super::{
    Exchange, ExplainNode, Fragment, JoinStrategy, Location, Partitioning, Planner, Repartition,
    StageKind,
};
use crate::executor::PhysicalPlan;
use crate::plan::{ColumnId, ColumnSet, Expr};
use crate::storage::Sharding;
use alloc::vec::Vec;
use alloc::{format, vec};

/// One index lookup is assumed to cost as much as scanning this many rows sequentially.
const LOOKUP_COST: u64 = 16;

/// A way to bring the matching rows of a join's inputs to the same node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum JoinMovement {
    Gather,
    BroadcastRight,
    BroadcastLeft,
    RepartitionRight,
    RepartitionLeft,
    /// Hash-partitions the left and right input on these columns.
    RepartitionBoth {
        left_key: ColumnId,
        right_key: ColumnId,
    },
}

impl JoinMovement {
    fn strategy(self) -> JoinStrategy {
        match self {
            Self::Gather => JoinStrategy::Gateway,
            Self::BroadcastRight | Self::BroadcastLeft => JoinStrategy::Broadcast,
            Self::RepartitionRight | Self::RepartitionLeft => JoinStrategy::Repartition,
            Self::RepartitionBoth { .. } => JoinStrategy::DualRepartition,
        }
    }

    fn description(self) -> &'static str {
        match self {
            Self::Gather => "gather both inputs at the gateway",
            Self::BroadcastRight => "broadcast the right input",
            Self::BroadcastLeft => "broadcast the left input",
            Self::RepartitionRight => "repartition the right input",
            Self::RepartitionLeft => "repartition the left input",
            Self::RepartitionBoth { .. } => "repartition both inputs",
        }
    }

    fn moves_only_left(self) -> bool {
        matches!(self, Self::BroadcastLeft | Self::RepartitionLeft)
    }
}

/// The data volume of one copy of each input of a join, and of its output.
pub(super) struct TransferVolumes {
    pub(super) left: Cost,
    pub(super) right: Cost,
    pub(super) output: Cost,
}

/// A correct movement with its estimated cost.
#[derive(Clone, Copy)]
struct Candidate {
    movement: JoinMovement,
    cost: Cost,
}

/// Where a repartitioned input goes.
struct Destination {
    /// The rule that routes the rows, with the moving input's own columns as its key.
    partitioning: Partitioning,
    shards: Vec<usize>,
}

impl Destination {
    /// Sends each row to the shard on which `stationary` has its matches. `None` unless the join
    /// equates the whole key by which `stationary` is partitioned.
    fn matching(stationary: &Fragment, equi_keys: &[EquiKey<'_>]) -> Option<Self> {
        let Location::Shards(shards, Some(partitioning)) = &stationary.location else {
            return None;
        };
        let partitioning = partitioning.matching_partitioning(equi_keys)?;
        Some(Self { partitioning, shards: shards.clone() })
    }
}

/// The cost of bringing `input`, which has the size `volume`, to the gateway.
fn gather_cost(input: &Fragment, volume: Cost) -> Cost {
    match &input.location {
        Location::Gateway | Location::Anywhere => Cost::default(),
        Location::Replicated => volume.with_round_trip_to(/* shards */ 1),
        Location::Shards(shards, _) => volume.with_round_trip_to(shards.len()),
    }
}

/// The movement that hashes both inputs on the first equated pair of bare columns, if there is one.
///
/// One pair suffices to bring all matches together. Each row goes to exactly one shard and every
/// shard takes part, so this movement also suits outer joins.
fn dual_repartition(equi_keys: &[EquiKey<'_>]) -> Option<JoinMovement> {
    equi_keys.iter().find_map(|key| match (key.left, key.right) {
        (&Expr::Column(left_key), &Expr::Column(right_key)) => {
            Some(JoinMovement::RepartitionBoth { left_key, right_key })
        }
        _ => None,
    })
}

impl Planner<'_> {
    /// Minimizes the bytes sent, and then the round trips, unless the session forces a strategy
    /// that applies. Adds the rejected candidates to `explanations`, for EXPLAIN.
    pub(super) fn choose_movement(
        &self,
        sides: &JoinSides,
        spec: &JoinSpec<'_>,
        volumes: &TransferVolumes,
        explanations: &mut Vec<ExplainNode>,
    ) -> JoinMovement {
        let candidates = self.candidate_movements(sides, spec, volumes);
        let is_forced = |movement: JoinMovement| match self.forced_join {
            Some(JoinStrategy::Lookup) => self.choose_lookup(sides, spec, movement).is_some(),
            forced => forced == Some(movement.strategy()),
        };
        // `false` sorts first, so a forced movement beats all others.
        let best = candidates.iter().copied().min_by_key(|Candidate { movement, cost }| {
            (!is_forced(*movement), cost.bytes, cost.round_trips)
        });
        let Some(best) = best else { return JoinMovement::Gather };
        if !self.explain_enabled {
            return best.movement;
        }
        if self.forced_join.is_some() {
            let status = if is_forced(best.movement) {
                "forces"
            } else {
                "is not applicable; using the cheapest plan"
            };
            let label = || format!("join_strategy {status}: {}", best.movement.description());
            explanations.push(self.explain_node(label, Vec::new()));
        }
        for rejected in candidates.iter().filter(|candidate| candidate.movement != best.movement) {
            explanations.push(ExplainNode {
                text: format!(
                    "Rejected: {} ({}; chosen plan: bytes={})",
                    rejected.movement.description(),
                    rejected.cost.describe(),
                    best.cost.bytes
                ),
                rejected_strategy: Some(rejected.movement.strategy()),
                ..ExplainNode::default()
            });
        }
        best.movement
    }

    /// Lists the movements that give the right result. `Gather` always does, and comes first.
    fn candidate_movements(
        &self,
        JoinSides { left, right }: &JoinSides,
        spec: &JoinSpec<'_>,
        volumes: &TransferVolumes,
    ) -> Vec<Candidate> {
        let gather_left = gather_cost(left, volumes.left);
        let gather_right = gather_cost(right, volumes.right);
        let gather_both = gather_left.in_parallel(gather_right);
        let mut candidates = vec![Candidate { movement: JoinMovement::Gather, cost: gather_both }];
        if spec.on.iter().any(|condition| self.may_need_gateway(condition)) {
            return candidates;
        }

        // The gateway gathers the moving rows and sends them within the join requests. The
        // responses carry the output, so sending and output share one round trip.
        let mut offer = |movement: JoinMovement, gather: Cost, sent: Cost, shard_count: usize| {
            let join_round = sent.in_parallel(volumes.output.with_round_trip_to(shard_count));
            candidates.push(Candidate { movement, cost: gather.then(join_round) });
        };
        let has_destination =
            |stationary: &Fragment| Destination::matching(stationary, &spec.equi_keys).is_some();

        // A side whose unmatched rows are preserved cannot be broadcast, since every shard would
        // return them. It can be repartitioned only to all shards: the join does not run on pruned
        // shards, so the rows routed there would be lost.
        if let Location::Shards(shards, _) = &left.location
            && self.is_movable(right)
        {
            let is_preserved = spec.preserves_right();
            let count = shards.len();
            if !is_preserved {
                let copies = volumes.right.scale_volume(count);
                offer(JoinMovement::BroadcastRight, gather_right, copies, count);
            }
            if (!is_preserved || self.is_unpruned(left)) && has_destination(left) {
                offer(JoinMovement::RepartitionRight, gather_right, volumes.right, count);
            }
        }
        if let Location::Shards(shards, _) = &right.location
            && self.is_movable(left)
        {
            let is_preserved = spec.preserves_left();
            let count = shards.len();
            if !is_preserved {
                let copies = volumes.left.scale_volume(count);
                offer(JoinMovement::BroadcastLeft, gather_left, copies, count);
            }
            if (!is_preserved || self.is_unpruned(right)) && has_destination(right) {
                offer(JoinMovement::RepartitionLeft, gather_left, volumes.left, count);
            }
        }

        if let Some(movement) = dual_repartition(&spec.equi_keys)
            && self.shard_count > 1
            && self.is_movable(left)
            && self.is_movable(right)
        {
            offer(movement, gather_both, volumes.left.in_parallel(volumes.right), self.shard_count);
        }
        candidates
    }

    /// Whether `input` may be sent to shards. In a correlated subquery, rows at the gateway may
    /// differ for each outer row, whereas an exchange runs only once. Such rows must stay there.
    fn is_movable(&self, input: &Fragment) -> bool {
        self.outer_scopes.is_empty()
            || matches!(input.location, Location::Replicated | Location::Shards(..))
    }

    /// The index in which the stationary input can look up the moving input's keys, if there is one
    /// and using it is either cheaper than a scan or forced.
    fn choose_lookup(
        &self,
        JoinSides { left, right }: &JoinSides,
        spec: &JoinSpec<'_>,
        movement: JoinMovement,
    ) -> Option<IndexLookup> {
        // Lookups find only rows with a match, so the stationary side must not be preserved.
        let is_possible = match movement {
            JoinMovement::BroadcastLeft | JoinMovement::RepartitionLeft => !spec.preserves_right(),
            JoinMovement::BroadcastRight | JoinMovement::RepartitionRight => !spec.preserves_left(),
            JoinMovement::Gather | JoinMovement::RepartitionBoth { .. } => false,
        };
        if !is_possible {
            return None;
        }
        let moves_left = movement.moves_only_left();
        let (moving, stationary) = if moves_left { (left, right) } else { (right, left) };
        let is_wanted = match self.forced_join {
            Some(strategy) => strategy == JoinStrategy::Lookup,
            None => moving.estimated_rows < stationary.estimated_rows / LOOKUP_COST,
        };
        if !is_wanted {
            return None;
        }
        spec.equi_keys.iter().find_map(|key| {
            let (sent, indexed) =
                if moves_left { (key.left, key.right) } else { (key.right, key.left) };
            self.find_lookup_index(stationary, indexed, sent)
        })
    }

    /// Whether a fragment runs on every shard to which its partitioning can route a row.
    fn is_unpruned(&self, fragment: &Fragment) -> bool {
        let Location::Shards(shards, Some(partitioning)) = &fragment.location else { return false };
        *shards == partitioning.rule.all_shards(self.shard_count)
    }

    /// Moves the inputs, and replaces the scan of the stationary one by index lookups if they pay.
    pub(super) fn apply_movement(
        &mut self,
        sides: JoinSides,
        spec: &JoinSpec<'_>,
        movement: JoinMovement,
        required: &ColumnSet,
    ) -> JoinSides {
        let lookup = self.choose_lookup(&sides, spec, movement);
        let JoinSides { mut left, mut right } = sides;
        match movement {
            JoinMovement::Gather => {
                left = self.gather(left, required);
                right = self.gather(right, required);
            }
            JoinMovement::BroadcastRight => {
                right = self.gather(right, required);
                right = self.add_exchange(right, /* destination */ None);
            }
            JoinMovement::BroadcastLeft => {
                left = self.gather(left, required);
                left = self.add_exchange(left, /* destination */ None);
            }
            JoinMovement::RepartitionRight => {
                right = self.gather(right, required);
                right = self.add_exchange(right, Destination::matching(&left, &spec.equi_keys));
            }
            JoinMovement::RepartitionLeft => {
                left = self.gather(left, required);
                left = self.add_exchange(left, Destination::matching(&right, &spec.equi_keys));
            }
            JoinMovement::RepartitionBoth { left_key, right_key } => {
                let (rule, shard_count) = (self.repartition_rule.clone(), self.shard_count);
                let by_hash_of = |key: ColumnId| Destination {
                    partitioning: Partitioning::new(&rule, vec![key]),
                    shards: rule.all_shards(shard_count),
                };
                left = self.gather(left, required);
                right = self.gather(right, required);
                left = self.add_exchange(left, Some(by_hash_of(left_key)));
                right = self.add_exchange(right, Some(by_hash_of(right_key)));
            }
        }
        if let Some(lookup) = lookup {
            if movement.moves_only_left() {
                self.use_lookup_scan(&mut right, &left, lookup);
            } else {
                self.use_lookup_scan(&mut left, &right, lookup);
            }
        }
        JoinSides { left, right }
    }

    /// Repartitions rows from the gateway to `destination`, or broadcasts them if it is `None`.
    fn add_exchange(&mut self, input: Fragment, destination: Option<Destination>) -> Fragment {
        let (location, repartition, label) = match destination {
            None => (Location::Replicated, None, "Broadcast"),
            Some(Destination { partitioning, shards }) => {
                let position = |id: &ColumnId| input.position_of(*id).unwrap_or(0);
                let columns = partitioning.columns.iter().map(position).collect();
                let sharding = Sharding { columns, rule: partitioning.rule.clone() };
                let repartition = Repartition { sharding, shard_count: self.shard_count };
                (Location::Shards(shards, Some(partitioning)), Some(repartition), "Repartition")
            }
        };
        // Only the output of a stage can be sent.
        let source_stage = match input.physical_plan {
            PhysicalPlan::StageOutput(stage) => stage,
            physical_plan => self.add_stage(StageKind::Local(physical_plan)),
        };
        let explain = self.explain_node(|| label.into(), vec![input.explain]);
        Fragment {
            physical_plan: PhysicalPlan::StageOutput(source_stage),
            location,
            exchanges: vec![Exchange { source_stage, repartition }],
            explain,
            ..input
        }
    }
}
