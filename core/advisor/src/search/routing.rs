//! Prices a statement under a design.
//!
//! Each table reference is given a `Site`, which says where its rows are found. References with
//! equal sites are joined locally. A call costs 1, plus the extra shards of its most expensive
//! site, plus a charge for each further site and for each copy or global index that it writes.
//!
//! For example, on four shards, a read that gives the shard key costs 1 and a scatter costs 4. If a
//! scattering statement implies the key, the application could add it, so part of the extra cost is
//! waived. The reported route still describes the statement as it is written.

use super::cost::CostModel;
use super::ranking::{Plan, Route};
use super::statements::{Fanout, Implied, Statement, gives_column, writes_index};
use super::weights::{
    DISTRIBUTED_JOIN, INDEX_LOOKUP, INDEX_WRITE, REPAIR_DISCOUNT, REPLICATED_WRITE,
};
use crate::access::Operation;
use crate::model::Placement;
use alloc::vec::Vec;

/// The location of the rows of one table reference.
#[derive(Clone, Copy, PartialEq)]
enum Site {
    /// The table is unsharded.
    FirstShard,
    /// The statement gives the key. Separate parameters for the keys of one group are assumed to be
    /// equal.
    Keyed { group: usize, fanout: Fanout },
    /// A global index finds the shard.
    Indexed { access: usize },
    /// The key has no value but is in an equality class. Every shard is asked, but tables of one
    /// group and class are joined locally.
    Joined { group: usize, class: usize },
    /// Every shard is asked, and no other reference shares the site.
    Scattered { access: usize },
}

impl Site {
    fn is_scatter(self) -> bool {
        matches!(self, Self::Joined { .. } | Self::Scattered { .. })
    }
}

impl CostModel<'_> {
    /// The site of table reference `at`; `None` for a reference table, which every shard has.
    fn site(&self, statement: &Statement<'_>, at: usize, state: &[usize]) -> Option<Site> {
        let access = &statement.shape.accesses[at];
        let choice = self.choice(state, access.table);
        let Some(key) = choice.key else {
            return (choice.placement == Placement::Unsharded).then_some(Site::FirstShard);
        };
        let (group, routing) =
            (self.space.keys[access.table][key].group, statement.routings[at][key]);
        Some(match (routing.fanout, routing.class) {
            (Some(fanout), _) => Site::Keyed { group, fanout },
            _ if choice.indexes.iter().any(|&it| gives_column(statement.shape, access, it)) => {
                Site::Indexed { access: at }
            }
            (None, Some(class)) => Site::Joined { group, class },
            (None, None) => Site::Scattered { access: at },
        })
    }

    fn sites(&self, statement: &Statement<'_>, state: &[usize]) -> Vec<Site> {
        distinct((0..statement.routings.len()).filter_map(|it| self.site(statement, it, state)))
    }

    /// The sites once implied keys are added, and the discount for the repair.
    fn repaired_sites(&self, statement: &Statement<'_>, state: &[usize]) -> (Vec<Site>, f64) {
        let implied = |at: usize| {
            let table = statement.shape.accesses[at].table;
            let key = self.choice(state, table).key?;
            Some((self.space.keys[table][key].group, statement.routings[at][key].implied))
        };
        let accesses = 0..statement.routings.len();
        let known = distinct(accesses.clone().filter_map(implied));
        let fanout = Fanout::of(1, self.space.profile.shards());
        let mut discount: f64 = 1.0;
        let sites = distinct(accesses.filter_map(|at| {
            let site = self.site(statement, at, state)?;
            let repair = implied(at).filter(|it| site.is_scatter() && it.1 != Implied::No);
            let Some((group, _)) = repair else { return Some(site) };
            discount = discount.min(if self.joins_routed_parent(statement, at, state) {
                REPAIR_DISCOUNT
            } else {
                self.repair_discounts[group]
            });
            let is_known = known.contains(&(group, Implied::ByValue));
            Some(if is_known {
                Site::Keyed { group, fanout }
            } else {
                Site::Joined { group, class: 0 }
            })
        }));
        (sites, discount)
    }

    /// Whether a backfilled table is joined to its parent, whose key the statement already gives.
    fn joins_routed_parent(&self, statement: &Statement<'_>, at: usize, state: &[usize]) -> bool {
        let accesses = &statement.shape.accesses;
        let Some(backfill) = self.key(state, accesses[at].table).and_then(|it| it.backfill) else {
            return false;
        };
        let is_routed_parent = |other: usize| {
            accesses[other].table == backfill.parent
                && statement.routings[other][backfill.parent_key].fanout.is_some()
        };
        let mut pairs = statement.shape.joins.iter().flat_map(|[a, b]| [(a.0, b.0), (b.0, a.0)]);
        pairs.any(|(own, other)| own == at && is_routed_parent(other))
    }

    fn fanout(&self, sites: &[Site]) -> Fanout {
        let shards = self.space.profile.shards();
        let each = sites.iter().map(|site| match site {
            Site::FirstShard => Fanout::of(1, shards),
            Site::Keyed { fanout, .. } => *fanout,
            Site::Indexed { .. } => Fanout::of(2, shards),
            Site::Joined { .. } | Site::Scattered { .. } => Fanout::ALL,
        });
        each.fold(Fanout::EMPTY, Fanout::and)
    }

    /// The cost of reaching the sites and of joining across them.
    fn access_cost(&self, sites: &[Site]) -> f64 {
        let profile = &self.space.profile;
        let extra = sites.iter().map(|site| match site {
            Site::FirstShard => 0.0,
            Site::Keyed { fanout, .. } => fanout.expected_shards(profile.shards()) - 1.0,
            Site::Indexed { .. } => INDEX_LOOKUP,
            Site::Joined { .. } | Site::Scattered { .. } => profile.scatter_cost(),
        });
        1.0 + extra.fold(0.0, f64::max) + DISTRIBUTED_JOIN * sites.len().saturating_sub(1) as f64
    }

    /// The numbers of reference tables and of global indexes that a statement writes.
    fn replicated_writes(&self, statement: &Statement<'_>, state: &[usize]) -> (usize, usize) {
        let writes = statement.shape.accesses.iter().filter(|it| it.operation != Operation::Read);
        writes.fold((0, 0), |(references, indexes), access| {
            let choice = self.choice(state, access.table);
            let written = choice.indexes.iter().filter(|&&it| writes_index(access, it)).count();
            (references + usize::from(choice.placement == Placement::Reference), indexes + written)
        })
    }

    /// The cost of one call.
    pub(super) fn call_cost(&self, statement: &Statement<'_>, state: &[usize]) -> f64 {
        let sites = self.sites(statement, state);
        let mut cost = self.access_cost(&sites);
        if sites.iter().any(|it| it.is_scatter()) {
            let (repaired, discount) = self.repaired_sites(statement, state);
            cost -= discount * (cost - self.access_cost(&repaired)).max(0.0);
        }
        let (references, indexes) = self.replicated_writes(statement, state);
        let copies = references as f64 * self.space.profile.scatter_cost();
        cost + REPLICATED_WRITE * copies + INDEX_WRITE * indexes as f64
    }

    /// The route and cost of a statement for the report, and the fan-out of one call.
    pub(super) fn plan(&self, statement: &Statement<'_>, state: &[usize]) -> (Plan, Fanout) {
        let shards = self.space.profile.shards();
        let sites = self.sites(statement, state);
        let (references, indexes) = self.replicated_writes(statement, state);
        let writes = if references > 0 { Fanout::ALL } else { Fanout::of(indexes, shards) };
        let fanout = self.fanout(&sites).and(writes);
        let accesses = statement.shape.accesses.iter().zip(0..);
        let unrouted =
            accesses.filter(|it| self.site(statement, it.1, state).is_some_and(Site::is_scatter));
        let unrouted_tables = distinct(unrouted.map(|it| it.0.table));
        let route = if !unrouted_tables.is_empty() {
            Route::Scatter
        } else if references > 0 {
            Route::ReferenceWrite
        } else if sites.iter().any(|it| matches!(it, Site::Indexed { .. })) {
            Route::GlobalIndex
        } else if fanout.single_shard_probability(shards) < 0.999 {
            Route::MultiShard
        } else {
            Route::SingleShard
        };
        let cost = self.call_cost(statement, state);
        (Plan { route, cost, unrouted_tables, has_distributed_join: sites.len() > 1 }, fanout)
    }
}

fn distinct<T: PartialEq>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut found = Vec::new();
    for item in items {
        if !found.contains(&item) {
            found.push(item);
        }
    }
    found
}
