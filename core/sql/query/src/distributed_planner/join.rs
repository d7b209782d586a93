//! Plans the join of two inputs whose rows may be on different nodes.
//!
//! A join can only match rows that are on the same node. If the inputs are *co-located*, no rows
//! move. That is so when both are sharded in the same way by the join key, when one is a reference
//! table, which every shard has, or when both are on one node. Otherwise `join_movement` finds the
//! cheapest way to bring them together:
//!
//! - **Gather** both inputs, and join them at the gateway.
//! - **Broadcast** one input to every shard of the other.
//! - **Repartition** one input, sending each row only to the shard that has its matches, or
//!   repartition both by a hash of the join key.
//!
//! For example, let `users` be sharded by `id`. A join on `orders.user_id = users.id` is co-located
//! if `orders` is sharded in the same way by `user_id`. If `orders` is sharded by date, each order
//! can be repartitioned to its user's shard, or a few selected users can be broadcast.
//!
//! Outer joins have fewer choices. A row of a preserved side must be on exactly one node, since
//! only a node that sees all its possible matches can tell that it has none.
//!
//! The parent module defines *fragment*, *location*, `needed` and `required`.

use super::cost::INEQUALITY_REDUCTION;
use super::join_movement::TransferVolumes;
use super::partitioning::EquiKey;
use super::{ExplainNode, Fragment, Location, Partitioning, Planner};
use crate::executor::{HashJoin, JoinKey, JoinType, PhysicalPlan};
use crate::optimizer::{has_subquery, has_volatile_call};
use crate::plan::size::NODE_BYTES;
use crate::plan::{ColumnId, ColumnSet, Expr, OuterJoin, PlanExpr};
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_value::SqlResult;
use shardlab_sql_value::operator::Comparison;

/// Caps the estimate of a join's output, which leaves headroom for the arithmetic on costs.
const MAX_ESTIMATED_ROWS: u64 = 1 << 40;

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
    /// Each value of the setting `join_strategy`. `None` leaves the choice to the cost model.
    pub const SETTINGS: [Option<Self>; 6] = [
        None,
        Some(Self::Gateway),
        Some(Self::Broadcast),
        Some(Self::Repartition),
        Some(Self::DualRepartition),
        Some(Self::Lookup),
    ];

    /// The keyword for one of [`Self::SETTINGS`].
    #[must_use]
    pub fn setting_keyword(setting: Option<Self>) -> &'static str {
        setting.map_or("auto", Self::keyword)
    }

    /// The keyword that forces this strategy in `SET join_strategy`.
    #[must_use]
    pub fn keyword(self) -> &'static str {
        match self {
            Self::Gateway => "gateway",
            Self::Broadcast => "broadcast",
            Self::Repartition => "repartition",
            Self::DualRepartition => "dual_repartition",
            Self::Lookup => "lookup",
        }
    }
}

/// The two inputs of a join.
pub(super) struct JoinSides {
    pub(super) left: Fragment,
    pub(super) right: Fragment,
}

/// What a join computes, wherever it runs.
pub(super) struct JoinSpec<'e> {
    pub(super) join_type: JoinType,
    /// All conditions of the join.
    pub(super) on: &'e [&'e PlanExpr],
    /// The conditions that equate an expression on one input with an expression on the other.
    pub(super) equi_keys: Vec<EquiKey<'e>>,
}

impl JoinSpec<'_> {
    /// Whether left rows without a match are returned, padded with NULLs.
    pub(super) fn preserves_left(&self) -> bool {
        self.join_type != JoinType::Inner
    }

    /// Whether right rows without a match are returned, padded with NULLs.
    pub(super) fn preserves_right(&self) -> bool {
        self.join_type == JoinType::Full
    }
}

impl JoinSides {
    /// The columns of a joined row.
    fn columns(&self) -> Vec<ColumnId> {
        [&self.left.columns[..], &self.right.columns].concat()
    }
}

impl Planner<'_> {
    pub(super) fn plan_outer_join(
        &mut self,
        outer: &OuterJoin,
        needed: &ColumnSet,
        max_gathered_rows: u64,
    ) -> SqlResult<Fragment> {
        let required = Self::required_columns(needed, &outer.on);
        let left = self.plan_node(&outer.left, &required)?;
        let right = self.plan_node(&outer.right, &required)?;
        let join_type = if outer.full { JoinType::Full } else { JoinType::Left };
        let on: Vec<&PlanExpr> = outer.on.iter().collect();
        self.plan_join(JoinSides { left, right }, &on, join_type, needed, max_gathered_rows)
    }

    /// Joins two planned inputs, after moving them if they are not co-located.
    ///
    /// `max_gathered_rows` caps the cost model's estimate of the rows that would reach the gateway
    /// if the join ran on shards. It does not limit the result.
    pub(super) fn plan_join(
        &mut self,
        mut sides: JoinSides,
        on: &[&PlanExpr],
        join_type: JoinType,
        needed: &ColumnSet,
        max_gathered_rows: u64,
    ) -> SqlResult<Fragment> {
        self.charge(NODE_BYTES)?;
        let required = Self::required_columns(needed, on.iter().copied());
        let equi_keys = on.iter().filter_map(|condition| equi_key(condition, &sides)).collect();
        let mut spec = JoinSpec { join_type, on, equi_keys };
        let estimated_rows = self.estimate_join_output(&sides, &spec);

        // Bring matching rows together.
        let mut alternative_explains = Vec::new();
        let location = match colocation(&sides, &spec) {
            Some(location) if self.can_join_at(&sides, &location, on) => location,
            _ => {
                let JoinSides { left, right } = &sides;
                let gathered_rows = estimated_rows.min(max_gathered_rows);
                let volumes = TransferVolumes {
                    left: self.transfer_cost(left.estimated_rows, &left.columns, &required),
                    right: self.transfer_cost(right.estimated_rows, &right.columns, &required),
                    output: self.transfer_cost(gathered_rows, &sides.columns(), needed),
                };
                let movement =
                    self.choose_movement(&sides, &spec, &volumes, &mut alternative_explains);
                sides = self.apply_movement(sides, &spec, movement, &required);
                colocation(&sides, &spec).unwrap_or(Location::Gateway)
            }
        };

        let mut children = vec![
            core::mem::take(&mut sides.left.explain),
            core::mem::take(&mut sides.right.explain),
        ];
        children.append(&mut alternative_explains);
        let explain =
            self.explain_node(|| self.describe_join(&location, &spec, estimated_rows), children);

        // The hash table is built from the right input, so make that the smaller one. The sides
        // of an outer join are not interchangeable, and a join without keys has nothing to hash.
        if join_type == JoinType::Inner
            && !spec.equi_keys.is_empty()
            && sides.left.estimated_rows < sides.right.estimated_rows
        {
            core::mem::swap(&mut sides.left, &mut sides.right);
            spec.equi_keys.iter_mut().for_each(|key| *key = key.swapped());
        }
        let joined = self.add_hash_join(sides, &spec, location)?;
        Ok(Fragment { estimated_rows, explain, ..joined })
    }

    /// Compiles the join of inputs that are both available at `location`. The caller supplies the
    /// row estimate and the EXPLAIN node.
    fn add_hash_join(
        &mut self,
        mut sides: JoinSides,
        spec: &JoinSpec<'_>,
        location: Location,
    ) -> SqlResult<Fragment> {
        let columns = sides.columns();
        let mut exchanges = core::mem::take(&mut sides.left.exchanges);
        exchanges.append(&mut sides.right.exchanges);
        let on_shards = self.in_shard_subquery
            || matches!(location, Location::Replicated | Location::Shards(..));
        let mut compile = |expr: &PlanExpr, input_columns: &[ColumnId]| {
            self.compile_expr(expr, input_columns, on_shards, &mut exchanges)
        };
        let mut keys = Vec::with_capacity(spec.equi_keys.len());
        for key in &spec.equi_keys {
            keys.push(JoinKey {
                probe: compile(key.left, &sides.left.columns)?,
                build: compile(key.right, &sides.right.columns)?,
            });
        }
        let mut residual = Vec::new();
        for condition in spec.on.iter().filter(|condition| equi_key(condition, &sides).is_none()) {
            residual.push(compile(condition, &columns)?);
        }
        let JoinSides { left, right } = sides;
        let join = HashJoin {
            left_width: left.columns.len(),
            right_width: right.columns.len(),
            left: left.physical_plan,
            right: right.physical_plan,
            keys,
            residual,
            join_type: spec.join_type,
        };
        Ok(Fragment {
            physical_plan: PhysicalPlan::Join(join.into()),
            columns,
            location,
            estimated_rows: 0,
            exchanges,
            explain: ExplainNode::default(),
        })
    }

    fn describe_join(&self, location: &Location, spec: &JoinSpec<'_>, rows: u64) -> String {
        let kind = match spec.join_type {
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
        let on = if spec.on.is_empty() {
            "cross product".into()
        } else {
            self.format_conjunction(spec.on)
        };
        format!("{kind} {location}: {on} (rows={rows})")
    }

    fn estimate_join_output(&self, sides: &JoinSides, spec: &JoinSpec<'_>) -> u64 {
        let (left_rows, right_rows) = (sides.left.estimated_rows, sides.right.estimated_rows);
        let mut rows = left_rows.saturating_mul(right_rows);
        // Only the most selective condition counts in full. The others are often correlated with
        // it, so each is assumed to filter only as much as an inequality.
        for condition in spec.on {
            rows = rows.min(self.estimate_join_rows(left_rows, right_rows, condition));
        }
        for _ in 1..spec.on.len() {
            rows /= INEQUALITY_REDUCTION;
        }
        let rows = rows.min(MAX_ESTIMATED_ROWS);
        // An outer join returns at least the rows of its preserved sides.
        match spec.join_type {
            JoinType::Inner => rows.max(1),
            JoinType::Left => rows.max(left_rows),
            JoinType::Full => rows.max(left_rows).max(right_rows),
        }
    }

    /// Whether the join conditions can be evaluated at `location`.
    fn can_join_at(&self, sides: &JoinSides, location: &Location, on: &[&PlanExpr]) -> bool {
        if matches!(location, Location::Gateway) || self.in_shard_subquery {
            return true;
        }
        // An `Anywhere` fragment may later be placed on a shard without another check.
        if *location == Location::Anywhere
            && on.iter().any(|condition| self.may_need_gateway(condition))
        {
            return false;
        }
        // `can_evaluate_at` looks only at the columns and the location of this stand-in.
        let joined = Fragment {
            physical_plan: PhysicalPlan::Values(Vec::new()),
            columns: sides.columns(),
            location: location.clone(),
            estimated_rows: 0,
            exchanges: Vec::new(),
            explain: ExplainNode::default(),
        };
        on.iter().all(|condition| self.can_evaluate_at(condition, &joined))
    }
}

/// Matches an equality between an expression on one input and an expression on the other.
fn equi_key<'e>(condition: &'e PlanExpr, sides: &JoinSides) -> Option<EquiKey<'e>> {
    let Expr::Compare(Comparison::Equal, operands) = condition else { return None };
    // A key is evaluated once per row, whereas a volatile condition must run once per pair.
    if has_subquery(condition) || has_volatile_call(condition) {
        return None;
    }
    let references_only = |expr: &PlanExpr, side: &Fragment, opposite: &Fragment| {
        let referenced = ColumnSet::from_expr(expr);
        referenced.contains_any(&side.columns) && !referenced.contains_any(&opposite.columns)
    };
    let (left, right) = &**operands;
    let as_written = EquiKey { left, right };
    [as_written, as_written.swapped()].into_iter().find(|key| {
        references_only(key.left, &sides.left, &sides.right)
            && references_only(key.right, &sides.right, &sides.left)
    })
}

/// Where the inputs can be joined without moving either; `None` if they are not co-located.
fn colocation(sides: &JoinSides, spec: &JoinSpec<'_>) -> Option<Location> {
    use Location::{Anywhere, Gateway, Replicated, Shards};
    match (&sides.left.location, &sides.right.location) {
        (Anywhere, Anywhere) => Some(Anywhere),
        (Gateway | Anywhere, Gateway | Anywhere) => Some(Gateway),
        (Gateway, _) | (_, Gateway) => None,
        (Replicated | Anywhere, Replicated | Anywhere) => Some(Replicated),
        (Shards(shards, partitioning), Replicated | Anywhere) => {
            colocation_with_replicated(shards, partitioning.as_ref(), spec.preserves_right())
        }
        (Replicated | Anywhere, Shards(shards, partitioning)) => {
            colocation_with_replicated(shards, partitioning.as_ref(), spec.preserves_left())
        }
        // All rows are on one shard, so it does not matter how they are partitioned.
        (Shards(left_shards, _), Shards(right_shards, _))
            if left_shards.len() == 1 && left_shards == right_shards =>
        {
            Some(Shards(left_shards.clone(), None))
        }
        (Shards(left_shards, Some(left)), Shards(right_shards, Some(right)))
            if left.is_colocated_with(right, &spec.equi_keys) =>
        {
            let shards = joining_shards(left_shards, right_shards, spec.join_type);
            Some(Shards(shards, joined_partitioning(left, right, spec.join_type)))
        }
        (Shards(..), Shards(..)) => None,
    }
}

/// Where an input on `shards` can be joined with one that every shard has in full.
fn colocation_with_replicated(
    shards: &[usize],
    partitioning: Option<&Partitioning>,
    preserves_replicated_side: bool,
) -> Option<Location> {
    if !preserves_replicated_side {
        return Some(Location::Shards(shards.to_vec(), partitioning.cloned()));
    }
    // A replicated row that has no match on one shard may have one on another, so preserving such
    // rows needs a single shard. Their NULL padding also breaks the partitioning.
    (shards.len() < 2).then(|| Location::Shards(shards.to_vec(), None))
}

/// The shards that can produce rows in a co-located join. All lists are sorted.
fn joining_shards(left: &[usize], right: &[usize], join_type: JoinType) -> Vec<usize> {
    let mut shards = left.to_vec();
    match join_type {
        JoinType::Inner => {
            shards.retain(|shard| right.contains(shard));
            // Without a common shard the result is empty, and any shard can produce it.
            if shards.is_empty() {
                shards.extend(left.first());
            }
        }
        JoinType::Left => {}
        JoinType::Full => {
            for shard in right {
                if let Err(position) = shards.binary_search(shard) {
                    shards.insert(position, *shard);
                }
            }
        }
    }
    shards
}

/// The partitioning of the output of a co-located join.
fn joined_partitioning(
    left: &Partitioning,
    right: &Partitioning,
    join_type: JoinType,
) -> Option<Partitioning> {
    match join_type {
        // The keys of both inputs are equal in every output row, so either describes the shard.
        JoinType::Inner => {
            let mut partitioning = left.clone();
            partitioning.columns.extend(&right.columns);
            Some(partitioning)
        }
        JoinType::Left => Some(left.clone()),
        // Either key may be padded with NULLs, so neither determines the shard.
        JoinType::Full => None,
    }
}
