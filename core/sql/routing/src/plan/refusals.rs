//! Finds the reasons for which a target would not run a statement under a design.
//!
//! Only refusals that come from sharding are known here. A target may also lack a function or some
//! syntax, and three of them do not speak SQL at all. For those, a statement stands for the
//! requests with which the application would replace it.

use super::{Keys, Plan, Reach, Refusal, Router};
use crate::shape::{Access, AccessColumn, EquiJoin, Operation, Shape};
use crate::{Joins, KeyUpdates, Route};
use alloc::vec::Vec;

impl Router<'_> {
    /// The refusals of a plan whose steps are known.
    pub(super) fn refusals(&self, shape: &Shape, plan: &Plan) -> Vec<Refusal> {
        let abilities = self.abilities;
        let mut refusals = Vec::new();
        if abilities.joins == Joins::ColocatedOnly {
            refusals.extend(self.join_across_sites(shape, plan));
        }
        if !abilities.correlates_across_shards {
            refusals.extend(self.correlation_across_sites(shape, plan));
        }
        for (position, (access, step)) in shape.accesses.iter().zip(&plan.steps).enumerate() {
            refusals.extend(self.access_refusals(position, access, step.reach));
        }
        let spans_shards = plan.route_of_rows() != Route::OneShard;
        if shape.locks_rows && spans_shards && !abilities.locks_across_shards {
            refusals.push(Refusal::Lock);
        }
        if shape.iterates && spans_shards && !abilities.iterates_across_shards {
            refusals.push(Refusal::Iteration);
        }
        refusals
    }

    /// The refusals that concern only the access at `position`.
    fn access_refusals(&self, position: usize, access: &Access, reach: Reach) -> Vec<Refusal> {
        let abilities = self.abilities;
        let mut refusals = Vec::new();
        if self.refuses_key_assignment(access, reach) {
            refusals.push(Refusal::KeyUpdate { access: position });
        }
        let changes_rows = matches!(access.operation, Operation::Update | Operation::Delete);
        if changes_rows && reach.is_scatter() && !abilities.scatters_writes {
            refusals.push(Refusal::KeylessWrite { access: position });
        }
        if access.assigns_volatile_value
            && reach != Reach::FirstShard
            && !abilities.assigns_volatile_values
        {
            refusals.push(Refusal::VolatileValue { access: position });
        }
        let is_copied = reach == Reach::AnyShard;
        if access.is_upsert && !is_copied && !abilities.has_upserts {
            refusals.push(Refusal::Upsert { access: position });
        } else if access.is_grouped_by_key && !is_copied && !abilities.groups_by_primary_key {
            refusals.push(Refusal::Grouping { access: position });
        } else if abilities.needs_widened_keys && self.names_narrow_key(access) {
            refusals.push(Refusal::NarrowKey { access: position });
        }
        refusals
    }

    /// Whether an access relies on a unique key, but lists its columns without the shard key.
    fn names_narrow_key(&self, access: &Access) -> bool {
        let Some(sharding) = self.sharding(access) else { return false };
        let grouped = access.is_grouped_by_key.then_some(&access.grouped);
        access.conflict_columns.iter().chain(grouped).any(|listed| {
            sharding.key.is_empty() || sharding.key.iter().any(|column| !listed.contains(column))
        })
    }

    fn refuses_key_assignment(&self, access: &Access, reach: Reach) -> bool {
        let mut assigned = self.key_assignments(access);
        match self.abilities.key_updates {
            KeyUpdates::Move | KeyUpdates::FailIfMoved => false,
            // One assigned value is assumed to be the one in the filter; see the parent module.
            KeyUpdates::OnlyRestated => {
                let may_be_restated = reach == Reach::Key(Keys::One)
                    && assigned.all(|item| item.value.is_one_value());
                self.assigns_key(access) && !may_be_restated
            }
            KeyUpdates::NeverAssigned => self.assigns_key(access) || assigned.next().is_some(),
            KeyUpdates::Refused => self.assigns_key(access),
        }
    }

    /// The first access in a correlated subquery, other than a plain EXISTS, that shares its shards
    /// with none of the tables outside the subquery.
    fn correlation_across_sites(&self, shape: &Shape, plan: &Plan) -> Option<Refusal> {
        let sites = self.joined_sites(shape, plan);
        let placed = (0..shape.accesses.len()).filter(|&position| sites[position].is_some());
        placed.clone().find_map(|position| {
            let access = &shape.accesses[position];
            // Only a correlated subquery has the block of the query around it.
            let mut outside = placed.clone().filter(|&other| {
                let other = &shape.accesses[other];
                other.block == access.block && other.subquery < access.subquery
            });
            let outer = outside.clone().next()?;
            let is_refused =
                !access.is_in_semi_join && outside.all(|other| sites[other] != sites[position]);
            is_refused.then_some(Refusal::Correlation { outer, access: position })
        })
    }

    /// The first two sharded accesses of one query block that need different shards.
    ///
    /// Accesses in different blocks are no obstacle. The target runs an independent subquery or a
    /// CTE first, and sends its result to every shard that needs it.
    fn join_across_sites(&self, shape: &Shape, plan: &Plan) -> Option<Refusal> {
        let is_joinable = |&position: &usize| {
            let access = &shape.accesses[position];
            access.operation != Operation::Insert && self.sharding(access).is_some()
        };
        let sites = self.joined_sites(shape, plan);
        let sharded = (0..shape.accesses.len()).filter(is_joinable);
        sharded.clone().find_map(|right| {
            let left = sharded.clone().take_while(|&left| left < right).find(|&left| {
                shape.accesses[left].block == shape.accesses[right].block
                    && sites[left] != sites[right]
            })?;
            Some(Refusal::Join { left, right })
        })
    }

    /// The site of each access, where sites that are joined on co-located keys count as one.
    ///
    /// In `a LEFT JOIN b ON a.k = b.k AND b.k = $1`, `a` needs every shard and `b` only one. Their
    /// sites differ, but each shard can still join its own rows.
    fn joined_sites(&self, shape: &Shape, plan: &Plan) -> Vec<Option<usize>> {
        let group_of_key = |side: AccessColumn| {
            let access = &shape.accesses[side.access];
            let is_key = self.sharding(access)?.key == [side.column];
            self.colocation(access.table).filter(|_| is_key)
        };
        let mut sites: Vec<Option<usize>> = plan.steps.iter().map(|step| step.site).collect();
        for &EquiJoin { left, right } in &shape.joins {
            if group_of_key(left).is_some_and(|group| group_of_key(right) == Some(group)) {
                let (kept, replaced) = (sites[left.access], sites[right.access]);
                for site in sites.iter_mut().filter(|site| **site == replaced) {
                    *site = kept;
                }
            }
        }
        sites
    }
}
