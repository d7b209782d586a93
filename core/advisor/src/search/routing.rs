//! Prices a statement under a design.
//!
//! The search needs one number by which to compare designs. `shardlab_routing` plans the statement
//! as the target would run it, and this module puts a price on that plan. A call costs 1, plus the
//! extra shards of its most expensive access, since the accesses run in parallel.
//!
//! Accesses that need the same shards form a *site*, within which they are joined locally. Each
//! site after the first adds a charge, because its rows must be sent elsewhere for the join. So
//! does each side effect of a write, such as updating a global index, and a refusal by the target.
//!
//! For example, on four shards, a read that gives the shard key costs 1 and a scatter costs 4. If
//! the read is joined to a table that scatters, there are two sites, and the call costs 4 + 2.
//!
//! The price anticipates two changes to the application. First, if a scattering statement implies
//! the key, the application could repair it by adding the key, so part of the extra cost is waived.
//! With a discount of 0.9, the scatter above costs 4 - 0.9 × 3 = 1.3. Second, if the design has a
//! lookup table, the application is assumed to read it instead of scattering. The reported route
//! and the metrics still describe the statement as it is written.
//!
//! An access is identified by its position in the statement's shape. The parent module defines
//! states and groups, and `statements` explains when a key is given or implied.

use super::cost::CostModel;
use super::fanout::Fanout;
use super::ranking::PricedPlan;
use super::statements::{ASSUMED_LIST_LENGTH, Implied, Statement};
use super::weights::{
    CONSTRAINT_CHECK, DISTRIBUTED_JOIN, INDEX_LOOKUP, INDEX_WRITE, REFUSAL, REPAIR_DISCOUNT,
    REPLICATED_WRITE,
};
use crate::access::Operation;
use alloc::vec::Vec;
use shardlab_routing::{
    Keys, Layout, Plan, Reach, Refusal, Router, SideEffectKind, Step, TableLayout,
};

/// Presents a state of the search to the routing analysis, without building a design from it.
pub(super) struct StateLayout<'a> {
    pub model: &'a CostModel<'a>,
    pub state: &'a [usize],
}

impl Layout for StateLayout<'_> {
    fn table(&self, table: usize) -> &TableLayout {
        &self.model.choice(self.state, table).layout
    }
}

impl StateLayout<'_> {
    pub(super) fn router(&self) -> Router<'_> {
        let profile = &self.model.space.profile;
        Router { schema: &profile.analysis.schema, layout: self, abilities: profile.abilities() }
    }
}

/// The shards of one access, for pricing. Accesses with equal sites are joined locally.
#[derive(Clone, Copy)]
struct Visit {
    site: Site,
    /// The cost beyond that of a call to one shard.
    extra_cost: f64,
}

/// Identifies a set of shards within one statement.
#[derive(Clone, Copy, PartialEq)]
enum Site {
    /// A site of the plan.
    Planned(usize),
    /// The shard of a key value that a repair has added for these co-located tables.
    AddedKey { colocation: Option<usize> },
    /// A repair has joined the keys of these co-located tables, but has no value for them. Every
    /// shard is still asked.
    AddedJoin { colocation: Option<usize> },
}

/// A shard key that the other columns of an access determine.
struct ImpliedKey {
    group: usize,
    /// Whether the key follows from a given value, and not only from a join.
    has_value: bool,
}

/// A statement as it would run if the application added the keys that it implies.
struct Repair {
    visits: Vec<Visit>,
    /// The part of the saving that is credited, since the application may not have the keys.
    discount: f64,
}

/// One statement with its plan under one design.
struct Pricing<'a> {
    model: &'a CostModel<'a>,
    state: &'a [usize],
    router: Router<'a>,
    statement: &'a Statement<'a>,
    plan: Plan,
}

impl CostModel<'_> {
    /// The cost of one call.
    pub(super) fn call_cost(&self, statement: &Statement<'_>, state: &[usize]) -> f64 {
        Pricing::new(&StateLayout { model: self, state }, statement).cost()
    }

    /// Describes how a statement runs under a design.
    pub(super) fn plan(&self, statement: &Statement<'_>, state: &[usize]) -> PricedPlan {
        let layout = StateLayout { model: self, state };
        let pricing = Pricing::new(&layout, statement);
        PricedPlan {
            route: pricing.plan.route(),
            must_change: false,
            cost: pricing.cost(),
            shards: pricing.fanout().expected_shards(pricing.shards()),
            uses_first_shard: pricing.plan.steps.iter().any(|step| step.reach == Reach::FirstShard),
        }
    }
}

impl<'a> Pricing<'a> {
    fn new(layout: &'a StateLayout<'a>, statement: &'a Statement<'a>) -> Self {
        let router = layout.router();
        let plan = router.plan(statement.shape);
        Self { model: layout.model, state: layout.state, router, statement, plan }
    }

    fn shards(&self) -> f64 {
        self.model.space.profile.shards()
    }

    /// The cost of the accesses as they are written, less a part of what a repair would save, plus
    /// the cost of the side effects.
    fn cost(&self) -> f64 {
        let accesses = 0..self.plan.steps.len();
        let visits: Vec<Visit> = accesses.clone().filter_map(|access| self.visit(access)).collect();
        let mut cost = self.access_cost(&visits);
        if accesses.into_iter().any(|access| self.is_repairable(access)) {
            let repair = self.repair();
            cost -= repair.discount * (cost - self.access_cost(&repair.visits)).max(0.0);
        }
        let side_effects = self.plan.side_effects.iter();
        cost + side_effects.map(|effect| self.side_effect_cost(&effect.kind)).sum::<f64>()
    }

    /// The spread of one call, including its side effects.
    fn fanout(&self) -> Fanout {
        let mut fanout = Fanout::EMPTY;
        for (access, step) in self.plan.steps.iter().enumerate() {
            // The accesses of one site need the same shards, so the site counts only once, at its
            // first access that is not merely co-located with another. A scatter always counts,
            // because it asks every shard even if the rest of its site does not.
            let adds_shards =
                |other: &Step| other.site == step.site && other.reach != Reach::Colocated;
            let is_first_of_site = !self.plan.steps[..access].iter().any(adds_shards);
            if is_first_of_site || step.reach.is_scatter() {
                fanout = fanout.and(self.access_fanout(access));
            }
        }
        for effect in &self.plan.side_effects {
            let is_everywhere = effect.kind == SideEffectKind::WriteCopies;
            fanout = fanout.and(if is_everywhere {
                Fanout::ALL
            } else {
                self.fanout_of_keys(Keys::One)
            });
        }
        fanout
    }

    /// The spread of key values that the statement's text does not count.
    fn fanout_of_keys(&self, keys: Keys) -> Fanout {
        Fanout::of(if keys == Keys::One { 1 } else { ASSUMED_LIST_LENGTH }, self.shards())
    }

    fn access_fanout(&self, access: usize) -> Fanout {
        match self.plan.steps[access].reach {
            Reach::AnyShard | Reach::Colocated => Fanout::EMPTY,
            Reach::FirstShard | Reach::Key(Keys::One) => self.fanout_of_keys(Keys::One),
            Reach::Key(Keys::Several) => {
                let key = self.model.choice(self.state, self.table(access)).key;
                let counted = key.and_then(|key| self.statement.routings[access][key].fanout);
                counted.unwrap_or_else(|| self.fanout_of_keys(Keys::Several))
            }
            // The index entry and the row are hashed independently.
            Reach::Index { keys, .. } => {
                self.fanout_of_keys(Keys::One).and(self.fanout_of_keys(keys))
            }
            Reach::Join { keys, .. } => self.fanout_of_keys(keys),
            Reach::Range | Reach::Computed => self.fanout_of_keys(Keys::Several),
            Reach::EveryShard { .. } => Fanout::ALL,
        }
    }

    fn table(&self, access: usize) -> usize {
        self.statement.shape.accesses[access].table
    }

    /// The visit of one access; `None` for a reference table, which every shard has.
    fn visit(&self, access: usize) -> Option<Visit> {
        let step = self.plan.steps[access];
        let further_shards = |fanout: Fanout| fanout.expected_shards(self.shards()) - 1.0;
        let extra_cost = match step.reach {
            Reach::EveryShard { lookup_column: None } => self.model.space.profile.scatter_cost(),
            Reach::EveryShard { lookup_column: Some(_) } => INDEX_LOOKUP,
            Reach::Index { keys, .. } => INDEX_LOOKUP + further_shards(self.fanout_of_keys(keys)),
            _ => further_shards(self.access_fanout(access)),
        };
        Some(Visit { site: Site::Planned(step.site?), extra_cost })
    }

    /// The cost of the visits, which happen in parallel, and of joining across their sites.
    fn access_cost(&self, visits: &[Visit]) -> f64 {
        let extra_cost = visits.iter().map(|visit| visit.extra_cost).fold(0.0, f64::max);
        // The rows of one site stay in place, and those of the others are sent there.
        let is_new_site = |position: &usize| {
            visits[..*position].iter().all(|earlier| earlier.site != visits[*position].site)
        };
        let moved_inputs = (1..visits.len()).filter(is_new_site).count();
        // `visits` may be those of the repaired statement, whereas the plan is the original's.
        // A refusal is therefore charged only if its cause remains in `visits`: a join across
        // sites, or an access to several shards. The other refusals are not priced here. `hazards`
        // covers key updates, and a small change to the statement ends the rest under any design.
        let is_refused = self.plan.refusals.iter().any(|refusal| match refusal {
            Refusal::Join { .. } | Refusal::Correlation { .. } => moved_inputs > 0,
            Refusal::KeylessWrite { .. } | Refusal::Lock | Refusal::Iteration => extra_cost > 0.0,
            Refusal::KeyUpdate { .. }
            | Refusal::Upsert { .. }
            | Refusal::Grouping { .. }
            | Refusal::NarrowKey { .. }
            | Refusal::VolatileValue { .. } => false,
        });
        1.0 + extra_cost + DISTRIBUTED_JOIN * moved_inputs as f64 + REFUSAL * f64::from(is_refused)
    }

    fn side_effect_cost(&self, kind: &SideEffectKind) -> f64 {
        match kind {
            SideEffectKind::WriteCopies if self.writes_only_static_copies() => 0.0,
            SideEffectKind::WriteCopies => {
                REPLICATED_WRITE * self.model.space.profile.scatter_cost()
            }
            SideEffectKind::WriteIndex(_) | SideEffectKind::CheckUnique(_) => INDEX_WRITE,
            SideEffectKind::CheckParent(_)
            | SideEffectKind::CheckChildren(_)
            | SideEffectKind::Cascade(_) => CONSTRAINT_CHECK,
            // `hazards` charges the table for a key that changes.
            SideEffectKind::MoveRow => 0.0,
        }
    }

    /// Whether the statement writes only reference tables whose writes are taken for seed data.
    fn writes_only_static_copies(&self) -> bool {
        let accesses = self.statement.shape.accesses.iter();
        let mut writes = accesses.filter(|access| access.operation != Operation::Read);
        writes.all(|access| self.model.choice(self.state, access.table).is_static_copy)
    }

    /// Whether adding the shard key would make an access cheaper.
    fn is_repairable(&self, access: usize) -> bool {
        let reach = self.plan.steps[access].reach;
        matches!(reach, Reach::EveryShard { lookup_column: None } | Reach::Join { .. })
    }

    /// Adds the implied key to each repairable access. If any access implies a value for the key's
    /// group, the repaired access goes to that value's shard. Otherwise it still scatters, but is
    /// joined locally with the other repaired accesses of the group.
    fn repair(&self) -> Repair {
        let accesses = 0..self.plan.steps.len();
        let keys = accesses.clone().filter_map(|access| self.implied_key(access));
        let groups_with_value: Vec<usize> =
            keys.filter(|key| key.has_value).map(|key| key.group).collect();

        let mut repair = Repair { visits: Vec::new(), discount: 1.0 };
        for access in accesses {
            let Some(mut visit) = self.visit(access) else { continue };
            if self.is_repairable(access)
                && let Some(ImpliedKey { group, .. }) = self.implied_key(access)
            {
                let colocation = self.router.colocation(self.table(access));
                if groups_with_value.contains(&group) {
                    visit = Visit { site: self.site_of_one_key(colocation), extra_cost: 0.0 };
                } else {
                    visit.site = Site::AddedJoin { colocation };
                }
                let discount = if self.joins_routed_parent(access) {
                    REPAIR_DISCOUNT
                } else {
                    self.model.repair_discounts[group]
                };
                // The repair is only as likely as its least likely part.
                repair.discount = repair.discount.min(discount);
            }
            repair.visits.push(visit);
        }
        repair
    }

    /// The site of a key value that a repair adds. If the statement already gives one value to a
    /// co-located table, the added one is that value.
    fn site_of_one_key(&self, colocation: Option<usize>) -> Site {
        let mut steps = self.plan.steps.iter().enumerate();
        let given = steps.find(|&(access, step)| {
            step.reach == Reach::Key(Keys::One)
                && self.router.colocation(self.table(access)) == colocation
        });
        given.and_then(|(_, step)| step.site).map_or(Site::AddedKey { colocation }, Site::Planned)
    }

    /// The access's shard key, if its table is sharded and the statement implies that key.
    fn implied_key(&self, access: usize) -> Option<ImpliedKey> {
        let table = self.table(access);
        let key = self.model.choice(self.state, table).key?;
        let implied = self.statement.routings[access][key].implied;
        let group = self.model.space.keys[table][key].group;
        let has_value = implied == Implied::ByValue;
        (implied != Implied::No).then_some(ImpliedKey { group, has_value })
    }

    /// Whether a backfilled table is joined to its parent, whose key the statement already gives.
    /// The application then certainly has the key at hand.
    fn joins_routed_parent(&self, access: usize) -> bool {
        let key = self.model.key(self.state, self.table(access));
        let Some(backfill) = key.and_then(|key| key.backfill) else { return false };
        let is_routed_parent = |other: usize| {
            self.table(other) == backfill.parent
                && self.statement.routings[other][backfill.parent_key].gives_key()
        };
        let mut joins = self.statement.shape.joins.iter().flat_map(|join| join.both_ways());
        joins.any(|join| join.left.access == access && is_routed_parent(join.right.access))
    }
}
