//! Converts the search's states to the report's types.
//!
//! The search represents a design as one number per table. This module spells out the placements,
//! attaches the estimated metrics and each statement's plan, and names the design after its largest
//! co-location groups, as in "By customers and by products".
//!
//! The parent module defines states and groups, and the crate's documentation the baseline.

use super::cost::CostModel;
use super::metrics::Mean;
use super::profile::Profile;
use super::ranking::Evaluation;
use crate::access::RoutedDesign;
use crate::model::{Candidate, Design, KeyCandidate, Route, TableDesign};
use crate::sizing::Load;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::{format, vec, vec::Vec};

/// A design is named after its groups of at least this size, relative to the largest.
const MIN_NAMED_SIZE: f64 = 0.15;
const MAX_NAMED_GROUPS: usize = 3;

/// The report's entry for a design, and the cost model's details behind it.
pub(super) struct Description {
    pub candidate: Candidate,
    pub evaluation: Evaluation,
}

impl CostModel<'_> {
    pub(super) fn describe(&self, state: &[usize], load: &Load) -> Description {
        let mut planned: Vec<_> =
            self.statements.iter().map(|statement| self.plan(statement, state)).collect();
        let design = self.design(state);
        // Only the finished design shows which keys are new and which cascades the export loses.
        let Profile { input, options, .. } = self.space.profile;
        if let Ok(routed) = RoutedDesign::new(&input.schema, &design, options.target) {
            for (statement, plan) in self.statements.iter().zip(&mut planned) {
                plan.must_change = plan.route != Route::Refused
                    && routed.route_of(statement.shape) == Route::Refused;
            }
        }
        let candidate = Candidate {
            name: self.name_after_groups(&design),
            design,
            cost: self.total(state),
            estimated: self.metrics(state, &planned),
            ..Candidate::default()
        };
        // The model has only the understood statements, but the evaluation is indexed by template.
        let mut plans = vec![None; self.space.profile.analysis.shapes.len()];
        for (statement, planned) in self.statements.iter().zip(planned) {
            plans[statement.template] = Some(planned);
        }
        let obeys_pins = (0..state.len()).all(|table| self.choice(state, table).obeys_pins);
        let evaluation = Evaluation {
            plans,
            costs: self.breakdown(state).into(),
            obeys_pins,
            grounds: self.grounds(state, load),
            large_tenant: self.large_tenant(state),
            overload: self.overload(state, load),
        };
        Description { candidate, evaluation }
    }

    fn design(&self, state: &[usize]) -> Design {
        let profile = &self.space.profile;
        // The export recognizes a group by its name, so two groups must not have the same one.
        let mut group_names: BTreeMap<usize, String> = BTreeMap::new();
        let mut namer = Namer::default();
        let mut design = Design::default();
        for (table, definition) in profile.tables.iter().enumerate() {
            let choice = self.choice(state, table);
            let indexed = choice.indexes.iter().map(|&column| &definition.columns[column].name);
            let mut placed = TableDesign {
                table: definition.name.clone(),
                placement: choice.placement,
                global_indexes: indexed.cloned().collect(),
                ..TableDesign::default()
            };
            if let Some(key) = self.key(state, table) {
                let new_name = || namer.unique(&self.space.groups[key.group].name);
                let name: &String = group_names.entry(key.group).or_insert_with(new_name);
                placed.group.clone_from(name);
                placed.key.clone_from(&key.names);
                let links = &profile.links[table];
                placed.backfill =
                    key.backfill.map(|backfill| links[backfill.link].relation.clone());
            }
            design.tables.push(placed);
        }
        design
    }

    /// Names a design after its largest groups. A group's size is the importance of its tables.
    fn name_after_groups(&self, design: &Design) -> String {
        let mut sizes: BTreeMap<&str, f64> = BTreeMap::new();
        for (table, placed) in design.tables.iter().enumerate() {
            if placed.placement.has_key() {
                *sizes.entry(&placed.group).or_default() += self.importance(table);
            }
        }
        let largest = sizes.values().copied().fold(0.0, f64::max);
        let mut names: Vec<&str> = sizes.keys().copied().collect();
        names.sort_by(|left, right| sizes[right].total_cmp(&sizes[left]));
        names.retain(|name| sizes[name] >= MIN_NAMED_SIZE * largest);
        names.truncate(MAX_NAMED_GROUPS);
        match &names[..] {
            [] => "No sharded tables".into(),
            [name] => format!("By {name}"),
            [others @ .., last] => format!("By {} and by {last}", others.join(", by ")),
        }
    }

    /// A name that tells a candidate from those that are already `ranked`. The baseline keeps the
    /// name of its groups only if it is the recommendation.
    pub(super) fn distinctive_name(&self, candidate: &Candidate, ranked: &[Candidate]) -> String {
        if candidate.is_baseline && !ranked.is_empty() {
            return baseline_name(&candidate.design);
        }
        let namesake = ranked.iter().find(|other| other.name == candidate.name);
        match namesake.and_then(|other| self.main_difference(&candidate.design, &other.design)) {
            Some(difference) => format!("{} ({difference})", candidate.name),
            None => candidate.name.clone(),
        }
    }

    /// Describes the most important table whose key differs from that in `other`, as in
    /// `items: reference`.
    fn main_difference(&self, design: &Design, other: &Design) -> Option<String> {
        let main = (0..design.tables.len())
            .filter(|&table| design.tables[table].key != other.tables[table].key)
            .max_by(|&left, &right| self.importance(left).total_cmp(&self.importance(right)))?;
        let TableDesign { table, placement, key, .. } = &design.tables[main];
        let choice = if key.is_empty() { placement.keyword().into() } else { key.join(", ") };
        Some(format!("{table}: {choice}"))
    }

    /// Describes each candidate key of a table, for the user to compare.
    pub(super) fn key_candidates(&self, table: usize) -> Vec<KeyCandidate> {
        let keys = self.space.keys[table].iter().enumerate();
        let candidates = keys.map(|(position, key)| KeyCandidate {
            table: self.space.profile.tables[table].name.clone(),
            key: key.names.clone(),
            needs_backfill: key.backfill.is_some(),
            routed_share: self.routed_share(table, position),
            distinct: key.distribution.distinct,
            largest_value_share: key.distribution.largest_row_share,
            risks: self.space.hazards(key).iter().map(|hazard| hazard.kind.into()).collect(),
        });
        candidates.collect()
    }

    /// The share of the accesses to a table that give the candidate key at position `key`; `None`
    /// if the table is never used.
    fn routed_share(&self, table: usize, key: usize) -> Option<f64> {
        let mut routed = Mean::default();
        for statement in self.statements_on(table) {
            for (access, routing_by_key) in statement.shape.accesses.iter().zip(&statement.routings)
            {
                if access.table == table {
                    routed.add(statement.share, f64::from(routing_by_key[key].gives_key()));
                }
            }
        }
        routed.get()
    }
}

/// Names the baseline. The name counts the tables that stay unsharded for lack of a primary key,
/// because their calls inflate the single-shard share.
fn baseline_name(design: &Design) -> String {
    match design.tables.iter().filter(|table| !table.placement.has_key()).count() {
        0 => "By primary key".into(),
        count => format!("By primary key ({count} unsharded)"),
    }
}

/// Makes names unique by numbering their repetitions, as in `users` and `users (2)`.
#[derive(Default)]
pub(super) struct Namer {
    uses: BTreeMap<String, usize>,
}

impl Namer {
    pub(super) fn unique(&mut self, name: &str) -> String {
        let uses = self.uses.entry(name.into()).or_default();
        *uses += 1;
        if *uses == 1 {
            name.into()
        } else {
            // The numbered name may itself be taken, by a table with a quoted name.
            let numbered = format!("{name} ({uses})");
            self.unique(&numbered)
        }
    }
}
