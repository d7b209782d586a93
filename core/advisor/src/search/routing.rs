//! Prices a statement under a design.
//!
//! Each access is given a `Site`, which says where its rows are found. Accesses with equal sites
//! are joined locally. A call costs 1, plus the extra shards of its most expensive site, plus a
//! charge for each further site and for each copy or global index that it writes.
//!
//! For example, on four shards, a read that gives the shard key costs 1 and a scatter costs 4. If a
//! scattering statement implies the key, the application could repair it by adding the key, so part
//! of the extra cost is waived. The reported route still describes the statement as it is written.
//!
//! An access is identified by its position in the statement's shape. The parent module defines
//! states and groups, and `statements` explains when a key is given or implied.

use super::cost::CostModel;
use super::fanout::Fanout;
use super::ranking::{Plan, Route};
use super::statements::{Implied, KeyJoin, Statement, gives_column, writes_index};
use super::weights::{
    DISTRIBUTED_JOIN, INDEX_LOOKUP, INDEX_WRITE, REPAIR_DISCOUNT, REPLICATED_WRITE,
};
use crate::access::Operation;
use crate::model::Placement;
use alloc::vec::Vec;

/// A statement counts as single-shard from this probability on, which allows for rounding errors.
const NEARLY_CERTAIN: f64 = 0.999;

/// The location of the rows of one access.
#[derive(Clone, Copy, PartialEq)]
enum Site {
    /// The table is unsharded.
    FirstShard,
    /// The statement gives the key. Two keys of one group that have the same fan-out are assumed to
    /// get the same values, even from separate parameters, and so share the site.
    Keyed { group: usize, fanout: Fanout },
    /// A global index finds the shard.
    Indexed { access: usize },
    /// The key has no value but is equated with other columns. Every shard is asked, but the tables
    /// of one group that are joined on their keys share the site.
    Joined { group: usize, join: KeyJoin },
    /// A repair has joined the key with the other implied keys of its group, but has no value for
    /// it. Every shard is still asked.
    JoinedByRepair { group: usize },
    /// Every shard is asked, and no other access shares the site.
    Scattered { access: usize },
}

/// A shard key that the other columns of an access determine.
struct ImpliedKey {
    group: usize,
    /// Whether the key follows from a given value, and not only from a join.
    has_value: bool,
}

/// A statement as it would run if the application added the keys that it implies.
struct Repair {
    sites: Vec<Site>,
    /// The part of the saving that is credited, since the application may not have the keys.
    discount: f64,
}

/// The writes of one call beyond those to the rows' own shards.
#[derive(Default)]
struct ExtraWrites {
    reference_tables: usize,
    global_indexes: usize,
}

/// A statement's plan for the report, with the fan-out from which the metrics are estimated.
pub(super) struct PlannedStatement {
    pub plan: Plan,
    /// The spread of one call, including its writes to copies and global indexes.
    pub fanout: Fanout,
}

impl Site {
    fn is_scatter(self) -> bool {
        matches!(self, Self::Joined { .. } | Self::JoinedByRepair { .. } | Self::Scattered { .. })
    }

    fn fanout(self, shards: f64) -> Fanout {
        match self {
            Self::FirstShard => Fanout::of(1, shards),
            Self::Keyed { fanout, .. } => fanout,
            // The index entry and the row are hashed independently.
            Self::Indexed { .. } => Fanout::of(2, shards),
            Self::Joined { .. } | Self::JoinedByRepair { .. } | Self::Scattered { .. } => {
                Fanout::ALL
            }
        }
    }
}

impl CostModel<'_> {
    /// The cost of one call.
    pub(super) fn call_cost(&self, statement: &Statement<'_>, state: &[usize]) -> f64 {
        let sites = self.sites(statement, state);
        let mut cost = self.access_cost(&sites);
        if sites.iter().any(|site| site.is_scatter()) {
            let repair = self.repair(statement, state);
            let saving = (cost - self.access_cost(&repair.sites)).max(0.0);
            cost -= repair.discount * saving;
        }
        let writes = self.extra_writes(statement, state);
        let further_copies = writes.reference_tables as f64 * self.space.profile.scatter_cost();
        cost + REPLICATED_WRITE * further_copies + INDEX_WRITE * writes.global_indexes as f64
    }

    /// Describes how a statement runs under a design.
    pub(super) fn plan(&self, statement: &Statement<'_>, state: &[usize]) -> PlannedStatement {
        let shards = self.space.profile.shards();
        let sites = self.sites(statement, state);
        let writes = self.extra_writes(statement, state);
        let writes_copies = writes.reference_tables > 0;
        let site_fanout =
            sites.iter().map(|site| site.fanout(shards)).fold(Fanout::EMPTY, Fanout::and);
        let write_fanout =
            if writes_copies { Fanout::ALL } else { Fanout::of(writes.global_indexes, shards) };
        let fanout = site_fanout.and(write_fanout);

        let accesses = &statement.shape.accesses;
        let scattering = (0..accesses.len())
            .filter(|&access| self.site(statement, access, state).is_some_and(Site::is_scatter));
        let unrouted_tables = distinct(scattering.map(|access| accesses[access].table));
        let route = if !unrouted_tables.is_empty() {
            Route::Scatter
        } else if writes_copies {
            Route::ReferenceWrite
        } else if sites.iter().any(|site| matches!(site, Site::Indexed { .. })) {
            Route::GlobalIndex
        } else if fanout.single_shard_probability(shards) < NEARLY_CERTAIN {
            Route::MultiShard
        } else {
            Route::SingleShard
        };
        let cost = self.call_cost(statement, state);
        let plan = Plan { route, cost, unrouted_tables, has_distributed_join: sites.len() > 1 };
        PlannedStatement { plan, fanout }
    }

    /// The site of one access; `None` for a reference table, which every shard has.
    fn site(&self, statement: &Statement<'_>, access: usize, state: &[usize]) -> Option<Site> {
        let shape = statement.shape;
        let table = shape.accesses[access].table;
        let choice = self.choice(state, table);
        let Some(key) = choice.key else {
            return (choice.placement == Placement::Unsharded).then_some(Site::FirstShard);
        };
        let group = self.space.keys[table][key].group;
        let routing = statement.routings[access][key];
        let is_given = |&column: &usize| gives_column(shape, &shape.accesses[access], column);
        Some(if let Some(fanout) = routing.fanout {
            Site::Keyed { group, fanout }
        } else if choice.indexes.iter().any(is_given) {
            Site::Indexed { access }
        } else if let Some(join) = routing.join {
            Site::Joined { group, join }
        } else {
            Site::Scattered { access }
        })
    }

    /// The distinct sites of a statement.
    fn sites(&self, statement: &Statement<'_>, state: &[usize]) -> Vec<Site> {
        let accesses = 0..statement.shape.accesses.len();
        distinct(accesses.filter_map(|access| self.site(statement, access, state)))
    }

    /// The cost of reaching the sites, which happens in parallel, and of joining across them.
    fn access_cost(&self, sites: &[Site]) -> f64 {
        let profile = &self.space.profile;
        let extra_costs = sites.iter().map(|site| match site {
            Site::FirstShard => 0.0,
            Site::Keyed { fanout, .. } => fanout.expected_shards(profile.shards()) - 1.0,
            Site::Indexed { .. } => INDEX_LOOKUP,
            Site::Joined { .. } | Site::JoinedByRepair { .. } | Site::Scattered { .. } => {
                profile.scatter_cost()
            }
        });
        // The rows of one site stay in place, and those of the others are sent there.
        let moved_inputs = sites.len().saturating_sub(1);
        1.0 + extra_costs.fold(0.0, f64::max) + DISTRIBUTED_JOIN * moved_inputs as f64
    }

    /// Adds the implied key to each scattering access. If any access implies a value for the key's
    /// group, the repaired access goes to that value's shard. Otherwise it still scatters, but is
    /// joined locally with the other repaired accesses of the group.
    fn repair(&self, statement: &Statement<'_>, state: &[usize]) -> Repair {
        let accesses = 0..statement.shape.accesses.len();
        let keys = accesses.clone().filter_map(|access| self.implied_key(statement, access, state));
        let groups_with_value = distinct(keys.filter(|key| key.has_value).map(|key| key.group));
        let one_value = Fanout::of(1, self.space.profile.shards());

        let mut repair = Repair { sites: Vec::new(), discount: 1.0 };
        for access in accesses {
            let Some(mut site) = self.site(statement, access, state) else { continue };
            if site.is_scatter()
                && let Some(ImpliedKey { group, .. }) = self.implied_key(statement, access, state)
            {
                site = if groups_with_value.contains(&group) {
                    Site::Keyed { group, fanout: one_value }
                } else {
                    Site::JoinedByRepair { group }
                };
                let discount = if self.joins_routed_parent(statement, access, state) {
                    REPAIR_DISCOUNT
                } else {
                    self.repair_discounts[group]
                };
                // The repair is only as likely as its least likely part.
                repair.discount = repair.discount.min(discount);
            }
            if !repair.sites.contains(&site) {
                repair.sites.push(site);
            }
        }
        repair
    }

    /// The access's shard key, if its table is sharded and the statement implies that key.
    fn implied_key(
        &self,
        statement: &Statement<'_>,
        access: usize,
        state: &[usize],
    ) -> Option<ImpliedKey> {
        let table = statement.shape.accesses[access].table;
        let key = self.choice(state, table).key?;
        let implied = statement.routings[access][key].implied;
        let group = self.space.keys[table][key].group;
        let has_value = implied == Implied::ByValue;
        (implied != Implied::No).then_some(ImpliedKey { group, has_value })
    }

    /// Whether a backfilled table is joined to its parent, whose key the statement already gives.
    /// The application then certainly has the key at hand.
    fn joins_routed_parent(
        &self,
        statement: &Statement<'_>,
        access: usize,
        state: &[usize],
    ) -> bool {
        let accesses = &statement.shape.accesses;
        let key = self.key(state, accesses[access].table);
        let Some(backfill) = key.and_then(|key| key.backfill) else { return false };
        let is_routed_parent = |other: usize| {
            accesses[other].table == backfill.parent
                && statement.routings[other][backfill.parent_key].gives_key()
        };
        let mut joins = statement.shape.joins.iter().flat_map(|join| join.both_ways());
        joins.any(|join| join.left.access == access && is_routed_parent(join.right.access))
    }

    fn extra_writes(&self, statement: &Statement<'_>, state: &[usize]) -> ExtraWrites {
        let mut writes = ExtraWrites::default();
        for access in &statement.shape.accesses {
            if access.operation == Operation::Read {
                continue;
            }
            let choice = self.choice(state, access.table);
            writes.reference_tables += usize::from(choice.placement == Placement::Reference);
            writes.global_indexes +=
                choice.indexes.iter().filter(|&&column| writes_index(access, column)).count();
        }
        writes
    }
}

/// The items without repetitions, in order. A linear search suits the few items of one statement.
fn distinct<T: PartialEq>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut found = Vec::new();
    for item in items {
        if !found.contains(&item) {
            found.push(item);
        }
    }
    found
}
