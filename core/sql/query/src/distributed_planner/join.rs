//! Distributed joins: co-located where possible, otherwise the cheapest of gather, broadcast and
//! repartition. All exchanges pass through the gateway.
//!
//! A `Fragment` is a physical subplan with the `Location` of its output. `Replicated` output is
//! complete on every shard; an `Anywhere` fragment, such as `VALUES`, can run on any node. `needed`
//! holds the columns that the parent operator reads, and `required` adds the join conditions'.
//!
//! The *gateway* is the node that coordinates the query. `Location::Shards` holds the shards that
//! remain after pruning and, if known, how rows are partitioned among them. A *stage* is a subplan
//! whose result is materialized at the gateway. `in_shard_subquery` is set while planning a
//! correlated subquery that runs entirely on one shard.

use super::cost::{Cost, INEQUALITY_REDUCTION};
use super::join_order::equi_key;
use super::partitioning::EquiKeys;
use super::{Exchange, Fragment, Location, Partitioning, Planner, Stage, StageKind};
use crate::executor::{HashJoin, JoinType, PhysicalPlan};
use crate::plan::{ColumnId, ColumnSet, Expr, OuterJoin, PlanExpr, format_expr};
use crate::storage::{Sharding, ShardingRule};
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_value::SqlResult;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum JoinMovement {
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

/// A kind of join that a session can force: `SET join_strategy = broadcast`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinStrategy {
    /// Both sides go to the gateway.
    Gateway,
    /// One side goes to all shards of the other.
    Broadcast,
    /// One side is repartitioned to match the sharding of the other.
    Repartition,
    /// Both sides are hash-partitioned on the join key.
    DualRepartition,
    /// One side is sent to the shards of the other, which look up its keys in an index.
    Lookup,
}

impl JoinStrategy {
    pub const ALL: [(&'static str, Option<Self>); 6] = [
        ("auto", None),
        ("gateway", Some(Self::Gateway)),
        ("broadcast", Some(Self::Broadcast)),
        ("repartition", Some(Self::Repartition)),
        ("dual_repartition", Some(Self::DualRepartition)),
        ("lookup", Some(Self::Lookup)),
    ];
}

/// Cost of one index lookup, in sequentially scanned rows.
const LOOKUP_COST: u64 = 16;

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
}

impl Planner<'_> {
    pub(super) fn plan_outer_join(
        &mut self,
        outer: &OuterJoin,
        needed: &ColumnSet,
        max_output_rows: u64,
    ) -> SqlResult<Fragment> {
        let required = Self::required_columns(needed, &outer.on);
        let left = self.plan_node(&outer.left, &required)?;
        let right = self.plan_node(&outer.right, &required)?;
        let join_type = if outer.full { JoinType::Full } else { JoinType::Left };
        self.plan_join(
            left,
            right,
            &outer.on.iter().collect::<Vec<_>>(),
            join_type,
            needed,
            max_output_rows,
        )
    }

    /// `max_output_rows` caps the cost model's estimate of the rows that would reach the gateway if
    /// the join ran on shards. It does not limit the result.
    pub(super) fn plan_join(
        &mut self,
        mut left: Fragment,
        mut right: Fragment,
        on: &[&PlanExpr],
        join_type: JoinType,
        needed: &ColumnSet,
        max_output_rows: u64,
    ) -> SqlResult<Fragment> {
        let required = Self::required_columns(needed, on.iter().copied());
        let mut equi_keys: EquiKeys<'_> =
            on.iter().filter_map(|it| equi_key(it, &left, &right)).collect();
        let estimated_rows = self.estimate_join_output(&left, &right, on, join_type);
        let mut alternative_explains = Vec::new();
        let location = match self.colocation(&left, &right, &equi_keys, join_type) {
            Some(location) if self.can_join_at(&left, &right, &location, on) => location,
            _ => {
                let transfer_costs = [
                    self.transfer_cost(left.estimated_rows, &left.columns, &required),
                    self.transfer_cost(right.estimated_rows, &right.columns, &required),
                    self.transfer_cost(
                        estimated_rows.min(max_output_rows),
                        &[&left.columns[..], &right.columns].concat(),
                        needed,
                    ),
                ];
                let movement = self.choose_movement(
                    &left,
                    &right,
                    &equi_keys,
                    join_type,
                    transfer_costs,
                    on,
                    &mut alternative_explains,
                );
                let lookup = self.choose_lookup(&left, &right, &equi_keys, join_type, movement);
                (left, right) = self.move_inputs(left, right, &equi_keys, movement, &required);
                match (lookup, movement) {
                    (Some(lookup), JoinMovement::BroadcastLeft | JoinMovement::RepartitionLeft) => {
                        self.use_lookup_scan(&mut right, &left, lookup);
                    }
                    (Some(lookup), _) => self.use_lookup_scan(&mut left, &right, lookup),
                    (None, _) => {}
                }
                self.colocation(&left, &right, &equi_keys, join_type).unwrap_or(Location::Gateway)
            }
        };
        let label = || self.describe_join(&location, on, join_type, estimated_rows);
        let mut children =
            vec![core::mem::take(&mut left.explain), core::mem::take(&mut right.explain)];
        children.append(&mut alternative_explains);
        let explain = self.explain_node(label, children);
        // The right input is the build side, so make it the smaller one.
        if join_type == JoinType::Inner
            && !equi_keys.is_empty()
            && left.estimated_rows < right.estimated_rows
        {
            core::mem::swap(&mut left, &mut right);
            equi_keys
                .iter_mut()
                .for_each(|(left_key, right_key)| core::mem::swap(left_key, right_key));
        }
        let columns: Vec<u32> = left.columns.iter().chain(&right.columns).copied().collect();
        let mut exchanges = core::mem::take(&mut left.exchanges);
        exchanges.append(&mut right.exchanges);
        let on_shards = self.in_shard_subquery
            || matches!(location, Location::Replicated | Location::Shards(..));
        let mut keys = Vec::with_capacity(equi_keys.len());
        for (left_key, right_key) in &equi_keys {
            let left_key = self.compile_expr(left_key, &left.columns, on_shards, &mut exchanges)?;
            keys.push((
                left_key,
                self.compile_expr(right_key, &right.columns, on_shards, &mut exchanges)?,
            ));
        }
        let mut residual = Vec::new();
        for condition in on.iter().filter(|it| equi_key(it, &left, &right).is_none()) {
            residual.push(self.compile_expr(condition, &columns, on_shards, &mut exchanges)?);
        }
        let join = HashJoin {
            left_width: left.columns.len(),
            right_width: right.columns.len(),
            left: left.physical_plan,
            right: right.physical_plan,
            keys,
            residual,
            join_type,
        };
        Ok(Fragment {
            physical_plan: PhysicalPlan::Join(join.into()),
            columns,
            location,
            estimated_rows,
            exchanges,
            explain,
        })
    }

    /// The position of the index to probe and the sent side's key column, if a lookup join is
    /// possible and either cheaper or forced.
    fn choose_lookup(
        &self,
        left: &Fragment,
        right: &Fragment,
        equi_keys: &EquiKeys<'_>,
        join_type: JoinType,
        movement: JoinMovement,
    ) -> Option<(usize, ColumnId)> {
        // The preserved side of an outer join needs a full scan.
        let (sent, stationary, lookup) = match (movement, join_type) {
            (
                JoinMovement::BroadcastLeft | JoinMovement::RepartitionLeft,
                JoinType::Inner | JoinType::Left,
            ) => (
                left,
                right,
                equi_keys.iter().find_map(|&(left_key, right_key)| {
                    self.find_lookup_index(right, right_key, left_key)
                }),
            ),
            (JoinMovement::BroadcastRight | JoinMovement::RepartitionRight, JoinType::Inner) => (
                right,
                left,
                equi_keys.iter().find_map(|&(left_key, right_key)| {
                    self.find_lookup_index(left, left_key, right_key)
                }),
            ),
            _ => return None,
        };
        let is_cheaper = sent.estimated_rows < stationary.estimated_rows / LOOKUP_COST;
        lookup.filter(|_| self.forced_join.map_or(is_cheaper, |it| it == JoinStrategy::Lookup))
    }

    fn describe_join(
        &self,
        location: &Location,
        on: &[&PlanExpr],
        join_type: JoinType,
        rows: u64,
    ) -> String {
        let kind = match join_type {
            JoinType::Inner => "Join",
            JoinType::Left => "Left Join",
            JoinType::Full => "Full Join",
        };
        let location = match location {
            Location::Gateway | Location::Anywhere => "at the gateway",
            Location::Replicated => "on one shard (replicated inputs)",
            Location::Shards(shards, _) if shards.len() < 2 => "on one shard",
            Location::Shards(..) => "on each shard",
        };
        let on: Vec<String> = on.iter().map(|it| format_expr(it, self.column_info)).collect();
        let on = if on.is_empty() { "cross product".into() } else { on.join(" AND ") };
        format!("{kind} {location}: {on} (rows={rows})")
    }

    fn estimate_join_output(
        &self,
        left: &Fragment,
        right: &Fragment,
        on: &[&PlanExpr],
        join_type: JoinType,
    ) -> u64 {
        let mut rows = left.estimated_rows.saturating_mul(right.estimated_rows);
        // Only the most selective predicate counts in full. The others are often correlated with
        // it, so each is assumed to filter only as much as an inequality.
        for condition in on {
            rows = rows.min(self.estimate_join_rows(
                left.estimated_rows,
                right.estimated_rows,
                condition,
            ));
        }
        rows = on.iter().skip(1).fold(rows, |rows, _| rows / INEQUALITY_REDUCTION);
        // Leave headroom for cost arithmetic.
        let rows = rows.min(1 << 40);
        match join_type {
            JoinType::Inner => rows.max(1),
            JoinType::Left => rows.max(left.estimated_rows),
            JoinType::Full => rows.max(left.estimated_rows).max(right.estimated_rows),
        }
    }

    /// Where the inputs can be joined without moving either.
    fn colocation(
        &self,
        left: &Fragment,
        right: &Fragment,
        equi_keys: &EquiKeys<'_>,
        join_type: JoinType,
    ) -> Option<Location> {
        match (&left.location, &right.location) {
            (Location::Anywhere, Location::Anywhere) => Some(Location::Anywhere),
            (Location::Gateway | Location::Anywhere, Location::Gateway | Location::Anywhere) => {
                Some(Location::Gateway)
            }
            (Location::Gateway, _) | (_, Location::Gateway) => None,
            (
                Location::Replicated | Location::Anywhere,
                Location::Replicated | Location::Anywhere,
            ) => Some(Location::Replicated),
            (Location::Shards(shards, partitioning), Location::Replicated | Location::Anywhere) => {
                // With several shards, a replicated row that has no match on one may have one on
                // another. A join that preserves the replicated side therefore needs a single
                // shard.
                let partitioning =
                    if join_type == JoinType::Full { None } else { partitioning.clone() };
                (join_type != JoinType::Full || shards.len() < 2)
                    .then(|| Location::Shards(shards.clone(), partitioning))
            }
            (Location::Replicated | Location::Anywhere, Location::Shards(shards, partitioning)) => {
                let partitioning =
                    if join_type == JoinType::Inner { partitioning.clone() } else { None };
                (join_type == JoinType::Inner || shards.len() < 2)
                    .then(|| Location::Shards(shards.clone(), partitioning))
            }
            (
                Location::Shards(left_shards, partitioning),
                Location::Shards(right_shards, right_partitioning),
            ) => {
                if left_shards.len() == 1 && left_shards == right_shards {
                    return Some(Location::Shards(left_shards.clone(), None));
                }
                let (partitioning, right_partitioning) =
                    (partitioning.as_ref()?, right_partitioning.as_ref()?);
                if !partitioning.is_colocated_with(right_partitioning, equi_keys) {
                    return None;
                }
                let mut partitioning = partitioning.clone();
                let mut shards = left_shards.clone();
                match join_type {
                    JoinType::Inner => {
                        // The key columns of both inputs are equal in every output row, so either
                        // set describes the partitioning.
                        partitioning.columns.extend(&right_partitioning.columns);
                        shards.retain(|it| right_shards.contains(it));
                        // The result is empty, and any shard can produce it.
                        if shards.is_empty() {
                            shards.extend(left_shards.first());
                        }
                    }
                    JoinType::Left => {}
                    JoinType::Full => {
                        for shard in right_shards {
                            if let Err(pos) = shards.binary_search(shard) {
                                shards.insert(pos, *shard);
                            }
                        }
                    }
                }
                // A full join pads the key columns with NULLs, so they no longer determine the
                // shard.
                let partitioning = (join_type != JoinType::Full).then_some(partitioning);
                Some(Location::Shards(shards, partitioning))
            }
        }
    }

    /// Whether the join conditions can be evaluated at `location`.
    fn can_join_at(
        &self,
        left: &Fragment,
        right: &Fragment,
        location: &Location,
        on: &[&PlanExpr],
    ) -> bool {
        if matches!(location, Location::Gateway) || self.in_shard_subquery {
            return true;
        }
        let has_subquery_or_outer_ref = on.iter().any(|it| self.has_subquery_or_outer_ref(it));
        let columns = left.columns.iter().chain(&right.columns).copied().collect();
        let joined_fragment = Fragment {
            physical_plan: PhysicalPlan::Values(Vec::new()),
            columns,
            location: location.clone(),
            estimated_rows: 0,
            exchanges: Vec::new(),
            explain: super::ExplainNode::default(),
        };
        // An `Anywhere` fragment may later be placed on a shard without another check, so it must
        // not contain a subquery or outer reference, which a shard might be unable to evaluate.
        !(has_subquery_or_outer_ref && *location == Location::Anywhere)
            && on.iter().all(|it| self.can_evaluate_at(it, &joined_fragment))
    }

    /// Minimizes bytes sent, then round trips. Records rejected candidates for EXPLAIN.
    #[expect(clippy::too_many_arguments, reason = "every argument is an input to the cost model")]
    fn choose_movement(
        &self,
        left: &Fragment,
        right: &Fragment,
        equi_keys: &EquiKeys<'_>,
        join_type: JoinType,
        [left_transfer, right_transfer, output_transfer]: [Cost; 3],
        on: &[&PlanExpr],
        explanations: &mut Vec<super::ExplainNode>,
    ) -> JoinMovement {
        let gather_cost = |side: &Fragment, transfer: Cost| match &side.location {
            Location::Gateway | Location::Anywhere => Cost::default(),
            Location::Replicated => transfer.with_round_trip_to(/* shards */ 1),
            Location::Shards(shards, _) => transfer.with_round_trip_to(shards.len()),
        };
        let (gather_left, gather_right) =
            (gather_cost(left, left_transfer), gather_cost(right, right_transfer));
        let mut candidates = vec![(JoinMovement::Gather, gather_left.in_parallel(gather_right))];
        // Gather the moving input, then send `copies` of it within the join requests. The responses
        // carry the output, so sending and output share one round trip.
        let cost_on_shards = |gather: Cost, sent: Cost, copies: usize, shards: usize| {
            gather.then(
                sent.scale_volume(copies).in_parallel(output_transfer.with_round_trip_to(shards)),
            )
        };
        // In a correlated subquery, gateway rows may differ per outer row, so they stay there.
        let is_movable = |side: &Fragment| {
            self.outer_scopes.is_empty()
                || matches!(side.location, Location::Replicated | Location::Shards(..))
        };
        let is_self_contained = !on.iter().any(|it| self.has_subquery_or_outer_ref(it));
        let can_repartition = |partitioning: &Option<Partitioning>| {
            partitioning
                .as_ref()
                .is_some_and(|partitioning| partitioning.matching_partitioning(equi_keys).is_some())
        };
        if let (Location::Shards(shards, partitioning), true) =
            (&left.location, is_self_contained && is_movable(right))
        {
            if join_type != JoinType::Full {
                candidates.push((
                    JoinMovement::BroadcastRight,
                    cost_on_shards(gather_right, right_transfer, shards.len(), shards.len()),
                ));
            }
            // The join does not run on pruned shards, so right rows routed there are dropped. A
            // full join must return them as unmatched rows.
            let keeps_preserved_rows =
                shards.len() == self.shard_count || join_type != JoinType::Full;
            if keeps_preserved_rows && can_repartition(partitioning) {
                candidates.push((
                    JoinMovement::RepartitionRight,
                    cost_on_shards(gather_right, right_transfer, /* copies */ 1, shards.len()),
                ));
            }
        }
        if let (Location::Shards(shards, partitioning), true) =
            (&right.location, is_self_contained && is_movable(left))
        {
            if join_type == JoinType::Inner {
                candidates.push((
                    JoinMovement::BroadcastLeft,
                    cost_on_shards(gather_left, left_transfer, shards.len(), shards.len()),
                ));
            }
            let keeps_preserved_rows =
                shards.len() == self.shard_count || join_type == JoinType::Inner;
            if keeps_preserved_rows && can_repartition(partitioning) {
                candidates.push((
                    JoinMovement::RepartitionLeft,
                    cost_on_shards(gather_left, left_transfer, /* copies */ 1, shards.len()),
                ));
            }
        }
        let dual_repartition = equi_keys.iter().find_map(|pair| match pair {
            (Expr::Column(left_key), Expr::Column(right_key)) => {
                Some(JoinMovement::RepartitionBoth { left_key: *left_key, right_key: *right_key })
            }
            _ => None,
        });
        if let (Some(movement), true) = (
            dual_repartition,
            is_self_contained && self.shard_count > 1 && is_movable(left) && is_movable(right),
        ) {
            let cost = cost_on_shards(
                gather_left.in_parallel(gather_right),
                left_transfer.in_parallel(right_transfer),
                /* copies */ 1,
                self.shard_count,
            );
            candidates.push((movement, cost));
        }
        let is_forced = |movement: JoinMovement| match self.forced_join {
            Some(JoinStrategy::Lookup) => {
                self.choose_lookup(left, right, equi_keys, join_type, movement).is_some()
            }
            forced => forced == Some(movement.strategy()),
        };
        let best = candidates
            .iter()
            .min_by_key(|(movement, cost)| (!is_forced(*movement), cost.bytes, cost.round_trips));
        let (best_movement, best_cost) =
            best.copied().unwrap_or((JoinMovement::Gather, Cost::default()));
        if self.explain_enabled {
            if self.forced_join.is_some() {
                let status = if is_forced(best_movement) {
                    "forces"
                } else {
                    "is not applicable; using the cheapest plan"
                };
                explanations.push(self.explain_node(
                    || format!("join_strategy {status}: {}", best_movement.description()),
                    Vec::new(),
                ));
            }
            let others = candidates.iter().filter(|(movement, _)| *movement != best_movement);
            let explain_rejected = |(movement, cost): &(JoinMovement, Cost)| super::ExplainNode {
                rejected_strategy: Some(movement.strategy()),
                estimated_rows: 0,
                stage: None,
                text: format!(
                    "Rejected: {} ({}; chosen plan: bytes={})",
                    movement.description(),
                    cost.describe(),
                    best_cost.bytes
                ),
                children: Vec::new(),
            };
            explanations.extend(others.map(explain_rejected));
        }
        best_movement
    }

    fn move_inputs(
        &mut self,
        left: Fragment,
        right: Fragment,
        equi_keys: &EquiKeys<'_>,
        movement: JoinMovement,
        required: &ColumnSet,
    ) -> (Fragment, Fragment) {
        let all_shards = || (0..self.shard_count).collect::<Vec<_>>();
        match movement {
            JoinMovement::Gather => (self.gather(left, required), self.gather(right, required)),
            JoinMovement::BroadcastRight => {
                let right = self.gather(right, required);
                (left, self.add_exchange(right, /* repartition */ None))
            }
            JoinMovement::BroadcastLeft => {
                let left = self.gather(left, required);
                (self.add_exchange(left, /* repartition */ None), right)
            }
            JoinMovement::RepartitionRight => {
                let Location::Shards(shards, Some(partitioning)) = &left.location else {
                    return (left, right);
                };
                let repartition = partitioning
                    .matching_partitioning(equi_keys)
                    .map(|partitioning| (partitioning, shards.clone()));
                let right = self.gather(right, required);
                (left, self.add_exchange(right, repartition))
            }
            JoinMovement::RepartitionLeft => {
                let Location::Shards(shards, Some(partitioning)) = &right.location else {
                    return (left, right);
                };
                let repartition = partitioning
                    .matching_partitioning(equi_keys)
                    .map(|partitioning| (partitioning, shards.clone()));
                let left = self.gather(left, required);
                (self.add_exchange(left, repartition), right)
            }
            JoinMovement::RepartitionBoth { left_key, right_key } => {
                let shards = all_shards();
                let (left, right) = (self.gather(left, required), self.gather(right, required));
                let repartition =
                    |key| Some((Partitioning::new(&ShardingRule::Hash, vec![key]), shards.clone()));
                let left = self.add_exchange(left, repartition(left_key));
                (left, self.add_exchange(right, repartition(right_key)))
            }
        }
    }

    /// Broadcasts gateway rows, or distributes them by the given partitioning over the given
    /// shards.
    fn add_exchange(
        &mut self,
        input: Fragment,
        repartition: Option<(Partitioning, Vec<usize>)>,
    ) -> Fragment {
        let source_stage = match input.physical_plan {
            PhysicalPlan::StageOutput(stage) => stage,
            // Materialize the rows as a stage first.
            physical_plan => {
                self.stages
                    .push(Stage { kind: StageKind::Local(physical_plan), builds_hash_set: false });
                self.stages.len() - 1
            }
        };
        let (location, repartition, label) = match repartition {
            None => (Location::Replicated, None, "Broadcast"),
            Some((partitioning, shards)) => {
                let pos = |id| input.columns.iter().position(|it| it == id).unwrap_or(0);
                let columns = partitioning.columns.iter().map(pos).collect();
                let repartition =
                    (Sharding { columns, rule: partitioning.rule.clone() }, self.shard_count);
                (Location::Shards(shards, Some(partitioning)), Some(repartition), "Repartition")
            }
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
