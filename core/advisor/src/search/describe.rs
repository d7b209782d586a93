//! Converts the search's states to the report's types.
//!
//! The search represents a design as one number per table. This module spells out the placements,
//! attaches the estimated metrics and each statement's plan, and names the design after its largest
//! co-location groups, as in "By customers and by products".

use super::cost::CostModel;
use super::metrics::mean;
use super::ranking::Evaluation;
use crate::model::{Candidate, Design, KeyCandidate, TableDesign};
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::{format, vec, vec::Vec};

/// A design is named after its groups of at least this size, relative to the largest.
const MIN_NAMED_SIZE: f64 = 0.15;
const MAX_NAMED_GROUPS: usize = 3;

impl CostModel<'_> {
    /// The report's entry for a design, and the cost model's details behind it.
    pub(super) fn describe(&self, state: &[usize]) -> (Candidate, Evaluation) {
        let planned: Vec<_> = self.statements.iter().map(|it| self.plan(it, state)).collect();
        let design = self.design(state);
        let candidate = Candidate {
            name: self.name(&design),
            design,
            cost: self.total(state),
            estimated: self.metrics(state, &planned),
            ..Candidate::default()
        };
        let mut plans = vec![None; self.space.profile.analysis.shapes.len()];
        for (statement, (plan, _)) in self.statements.iter().zip(planned) {
            plans[statement.template] = Some(plan);
        }
        let obeys_pins = (0..state.len()).all(|it| self.choice(state, it).obeys_pins);
        (candidate, Evaluation { plans, costs: self.breakdown(state).into(), obeys_pins })
    }

    fn design(&self, state: &[usize]) -> Design {
        let profile = &self.space.profile;
        let (mut group_names, mut namer) = (BTreeMap::new(), Namer::default());
        let tables = profile.tables.iter().enumerate().map(|(at, table)| {
            let (choice, key) = (self.choice(state, at), self.key(state, at));
            let group = key.map(|key| {
                let name = &self.space.groups[key.group].name;
                group_names.entry(key.group).or_insert_with(|| namer.unique(name)).clone()
            });
            let backfill = key.and_then(|it| it.backfill);
            TableDesign {
                table: table.name.clone(),
                placement: choice.placement,
                key: key.map(|it| it.names.clone()).unwrap_or_default(),
                group: group.unwrap_or_default(),
                backfill: backfill.map(|it| profile.links[at][it.link].relation.clone()),
                global_indexes: choice
                    .indexes
                    .iter()
                    .map(|&it| table.columns[it].name.clone())
                    .collect(),
            }
        });
        Design { tables: tables.collect() }
    }

    fn name(&self, design: &Design) -> String {
        let mut sizes: BTreeMap<&str, f64> = BTreeMap::new();
        for (at, table) in design.tables.iter().enumerate().filter(|it| it.1.placement.has_key()) {
            *sizes.entry(&table.group).or_default() += self.importance(at);
        }
        let mut sizes = Vec::from_iter(sizes);
        sizes.sort_by(|a, b| b.1.total_cmp(&a.1));
        let large =
            sizes.iter().take(MAX_NAMED_GROUPS).filter(|it| it.1 >= MIN_NAMED_SIZE * sizes[0].1);
        let names: Vec<&str> = large.map(|it| it.0).collect();
        match &names[..] {
            [] => "No sharded tables".into(),
            [name] => format!("By {name}"),
            [others @ .., last] => format!("By {} and by {last}", others.join(", by ")),
        }
    }

    /// A suffix that tells a design from another with the same groups.
    pub(super) fn main_difference(&self, design: &Design, other: &Design) -> String {
        let different =
            design.tables.iter().enumerate().filter(|it| it.1.key != other.tables[it.0].key);
        match different.max_by(|a, b| self.importance(a.0).total_cmp(&self.importance(b.0))) {
            Some((_, it)) => {
                let choice = if it.key.is_empty() {
                    it.placement.keyword().into()
                } else {
                    it.key.join(", ")
                };
                format!(" ({}: {choice})", it.table)
            }
            None => String::new(),
        }
    }

    /// Describes each candidate key of a table: the share of uses that it routes, and its risks.
    pub(super) fn key_candidates(&self, table: usize) -> Vec<KeyCandidate> {
        let mut uses = Vec::new();
        for statement in self.statements_on(table) {
            let accesses = statement.shape.accesses.iter().zip(&statement.routings);
            uses.extend(
                accesses.filter(|it| it.0.table == table).map(|it| (statement.share, it.1)),
            );
        }
        let candidates = self.space.keys[table].iter().enumerate().map(|(at, key)| KeyCandidate {
            table: self.space.profile.tables[table].name.clone(),
            key: key.names.clone(),
            needs_backfill: key.backfill.is_some(),
            routed_share: mean(uses.iter().map(|it| (it.0, f64::from(it.1[at].fanout.is_some())))),
            distinct: key.distribution.distinct,
            largest_value_share: key.distribution.top_rows,
            risks: self.space.hazards(key).iter().map(|it| it.0.into()).collect(),
        });
        candidates.collect()
    }
}

/// Names the baseline. The name counts the tables that stay unsharded for lack of a primary key,
/// because their calls inflate the single-shard share.
pub(super) fn baseline_name(design: &Design) -> String {
    match design.tables.iter().filter(|it| !it.placement.has_key()).count() {
        0 => "By primary key".into(),
        count => format!("By primary key ({count} unsharded)"),
    }
}

/// Numbers the repetitions of a name.
#[derive(Default)]
pub(super) struct Namer(BTreeMap<String, usize>);

impl Namer {
    pub(super) fn unique(&mut self, name: &str) -> String {
        match *self.0.entry(name.into()).and_modify(|it| *it += 1).or_insert(1) {
            1 => name.into(),
            count => format!("{name} ({count})"),
        }
    }
}
