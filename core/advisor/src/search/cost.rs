//! The objective: a sum of terms that each depend on a few tables.
//!
//! The cost of a design is the mean cost of a call, where a call to one shard costs 1. Each table
//! contributes the `TableCost` of its choice. There is also one term for each statement, for each
//! pattern of transactions, and for an assumed join along each relation.
//!
//! This form makes local search cheap. If `orders` gets another key, only the terms that use
//! `orders` can change, so `local_cost` compares its choices without pricing the whole design.
//!
//! The terms also enforce the one constraint between tables. A table that copies its key from a
//! parent, by a backfill, needs that parent to be sharded by the same key. Otherwise the join term
//! of their link costs `INFEASIBLE`, which no valid design reaches.
//!
//! The parent module defines choices, states, groups, links, actors and assumed calls.

use super::choices::{self, Choice};
use super::ranking::CostPart;
use super::space::{Key, Space};
use super::statements::{self, Statement};
use super::table_cost::{Pricer, TableCost};
use super::transactions::{self, Pattern};
use super::weights::INFEASIBLE;
use super::{optional, repair};
use crate::access::{Access, Operation};
use crate::model::Placement;
use alloc::string::String;
use alloc::{vec, vec::Vec};

// The share of the assumed calls that join a child with its parent depends on the kind of link.
const JOIN_RATE_OF_PART: f64 = 1.0;
const JOIN_RATE_OF_REQUIRED_LINK: f64 = 0.5;
const JOIN_RATE_OF_OPTIONAL_LINK: f64 = 0.1;

/// A design, given as the position of each table's choice in `CostModel::choices`.
pub(super) type State = Vec<usize>;

/// The choices of each table and the terms that price any combination of them.
pub(super) struct CostModel<'a> {
    pub space: &'a Space<'a>,
    pub statements: Vec<Statement<'a>>,
    /// The sampled transactions, grouped by the keys that they touch.
    pub patterns: Vec<Pattern>,
    /// By group, the part of a scatter's extra cost that is waived if the key could be added.
    pub repair_discounts: Vec<f64>,
    /// By table, the ways to place it.
    pub choices: Vec<Vec<Choice>>,
    terms: Vec<Term>,
    /// By table, the positions of the terms that depend on its choice.
    terms_by_table: Vec<Vec<usize>>,
}

/// One summand of the objective. Its value is `weight` times a rate that depends on the choices of
/// `tables`.
struct Term {
    kind: TermKind,
    weight: f64,
    tables: Vec<usize>,
}

/// The source of a term's rate.
#[derive(Clone, Copy)]
enum TermKind {
    /// The cost of one call of the statement at this position.
    Statement(usize),
    /// The probability that a transaction of the pattern at this position spans shards.
    Transaction(usize),
    /// One if an assumed join along a link of `child` crosses shards, and otherwise zero.
    Join { child: usize, link: usize },
}

impl<'a> CostModel<'a> {
    /// Fails if a pin cannot be met.
    pub(super) fn new(space: &'a Space<'a>) -> Result<Self, String> {
        let table_count = space.profile.tables.len();
        let statements = statements::compile(space);
        let mut model = Self {
            space,
            statements: Vec::new(),
            patterns: Vec::new(),
            repair_discounts: repair::discounts(space, &statements),
            choices: Vec::new(),
            terms: Vec::new(),
            terms_by_table: vec![Vec::new(); table_count],
        };
        // The order matters: the useful global indexes of a choice follow from the statements, and
        // the patterns of transactions follow from the choices.
        model.add_statements(statements);
        let pricer = Pricer::new(space);
        let list = |table| choices::list(&pricer, table, &model.statements_on(table));
        model.choices = (0..table_count).map(list).collect();
        choices::enforce_pins(space, &mut model.choices)?;
        model.add_transactions();
        model.add_assumed_joins();
        Ok(model)
    }

    fn add_term(&mut self, kind: TermKind, weight: f64, mut tables: Vec<usize>) {
        tables.sort_unstable();
        tables.dedup();
        for &table in &tables {
            self.terms_by_table[table].push(self.terms.len());
        }
        self.terms.push(Term { kind, weight, tables });
    }

    fn add_statements(&mut self, statements: Vec<Statement<'a>>) {
        for (position, statement) in statements.iter().enumerate() {
            let accesses = statement.shape.accesses.iter();
            let tables = accesses.flat_map(|access| self.involved_tables(access)).collect();
            self.add_term(TermKind::Statement(position), statement.share, tables);
        }
        self.statements = statements;
    }

    /// The tables whose choices decide the cost of an access. A write also involves those at the
    /// other ends of its foreign keys, if the target checks them across shards.
    fn involved_tables(&self, access: &Access) -> Vec<usize> {
        let profile = &self.space.profile;
        let mut tables = vec![access.table];
        if access.operation != Operation::Read
            && profile.abilities().checks_constraints_across_shards
        {
            let schema = &profile.analysis.schema;
            tables.extend(schema.tables()[access.table].foreign_keys.iter().map(|key| key.parent));
            tables.extend(schema.children(access.table));
        }
        tables
    }

    fn add_transactions(&mut self) {
        let patterns = transactions::compile(self.space, &self.choices);
        for (position, pattern) in patterns.iter().enumerate() {
            if pattern.penalty > 0.0 {
                let tables = pattern.tables.iter().map(|footprints| footprints.table).collect();
                self.add_term(TermKind::Transaction(position), pattern.penalty, tables);
            }
        }
        self.patterns = patterns;
    }

    /// Assumes some joins along every link, so that related tables stay together even if the
    /// workload shows no such join. A table's joins are divided among its links.
    fn add_assumed_joins(&mut self) {
        let Space { profile, domains, .. } = self.space;
        for (child, links) in profile.links.iter().enumerate() {
            for (position, link) in links.iter().enumerate() {
                let rate = if !optional::is_required(profile, domains, child, link) {
                    JOIN_RATE_OF_OPTIONAL_LINK
                } else if link.is_composition {
                    JOIN_RATE_OF_PART
                } else {
                    JOIN_RATE_OF_REQUIRED_LINK
                };
                // A join uses both tables, so it is no more frequent than the quieter one's calls.
                let calls = profile.assumed_weight(child).min(profile.assumed_weight(link.parent));
                let weight = rate * calls * profile.scatter_cost() / links.len() as f64;
                let kind = TermKind::Join { child, link: position };
                self.add_term(kind, weight, vec![child, link.parent]);
            }
        }
    }

    /// The choice that a design makes for a table.
    pub(super) fn choice(&self, state: &[usize], table: usize) -> &Choice {
        &self.choices[table][state[table]]
    }

    /// Whether the search may make every choice of a design.
    pub(super) fn is_allowed(&self, state: &[usize]) -> bool {
        (0..state.len()).all(|table| self.choice(state, table).is_allowed())
    }

    /// The shard key that a design gives a table; `None` if the table is not sharded.
    pub(super) fn key(&self, state: &[usize], table: usize) -> Option<&'a Key> {
        self.choice(state, table).key.map(|key| &self.space.keys[table][key])
    }

    fn terms_on(&self, table: usize) -> impl Iterator<Item = &Term> {
        self.terms_by_table[table].iter().map(|&term| &self.terms[term])
    }

    /// The statements that use a table.
    pub(super) fn statements_on(&self, table: usize) -> Vec<&Statement<'a>> {
        let statements = self.terms_on(table).filter_map(|term| match term.kind {
            TermKind::Statement(position) => Some(&self.statements[position]),
            _ => None,
        });
        // A write's term also lists the tables at the other ends of its foreign keys; see
        // `involved_tables`. The statement itself need not use those.
        let uses_table = |statement: &&Statement<'_>| {
            statement.shape.accesses.iter().any(|access| access.table == table)
        };
        statements.filter(uses_table).collect()
    }

    /// The tables whose best choice may depend on this table's, with repetitions. They include the
    /// table itself if it has any term.
    pub(super) fn neighbors(&self, table: usize) -> impl Iterator<Item = usize> {
        self.terms_on(table).flat_map(|term| term.tables.iter().copied())
    }

    fn term_cost(&self, term: &Term, state: &[usize]) -> f64 {
        let rate = match term.kind {
            TermKind::Statement(position) => self.call_cost(&self.statements[position], state),
            TermKind::Transaction(position) => {
                self.patterns[position].cross_shard_probability(state, self.space.profile.shards())
            }
            // The term is part of the local cost of both tables. It therefore also stops a parent
            // from giving up a key that its child copies.
            TermKind::Join { child, link } if self.broken_link(state, child) == Some(link) => {
                return INFEASIBLE;
            }
            TermKind::Join { child, link } => f64::from(!self.is_local_join(state, child, link)),
        };
        term.weight * rate
    }

    /// The link through which a table backfills its key, if the parent is not sharded by that key.
    pub(super) fn broken_link(&self, state: &[usize], table: usize) -> Option<usize> {
        let backfill = self.key(state, table)?.backfill?;
        let parent_key = self.choice(state, backfill.parent).key;
        (parent_key != Some(backfill.parent_key)).then_some(backfill.link)
    }

    /// Whether each row of `child` is on a shard that also has its parent row through one link.
    pub(super) fn is_local_join(
        &self,
        state: &[usize],
        child: usize,
        link_position: usize,
    ) -> bool {
        let link = &self.space.profile.links[child][link_position];
        let (Some(child_key), Some(parent_key)) =
            (self.key(state, child), self.key(state, link.parent))
        else {
            // One of the tables is not sharded. The parent must be everywhere, or both tables on
            // the first shard.
            let parent_placement = self.choice(state, link.parent).placement;
            return parent_placement == Placement::Reference
                || parent_placement == self.choice(state, child).placement;
        };
        if child_key.group != parent_key.group || !self.space.profile.abilities().colocates_tables {
            return false;
        }
        if child_key.backfill.is_some_and(|backfill| backfill.link == link_position) {
            return true;
        }
        // If the link refers to the parent's key, the child must be sharded by this reference and
        // not by another one. A transfer can be with its payer or its payee, but not with both.
        let mut refers_to_key = false;
        for (position, &column) in parent_key.columns.iter().enumerate() {
            if let Some(pair) = link.columns.iter().find(|pair| pair.parent == column) {
                if child_key.columns.get(position) != Some(&pair.child) {
                    return false;
                }
                refers_to_key = true;
            }
        }
        // If it does not, both tables refer to a third one. Related rows are assumed to have the
        // same tenant, but not the same actor.
        refers_to_key || !self.space.groups[child_key.group].is_actor
    }

    /// The part of the objective that depends on one table. Once the sum reaches `limit`, the
    /// choice has lost, so the remaining terms are skipped and the result is only a lower bound.
    pub(super) fn local_cost(&self, state: &[usize], table: usize, limit: f64) -> f64 {
        let mut cost = self.choice(state, table).cost.total();
        for term in self.terms_on(table) {
            if cost >= limit {
                break;
            }
            cost += self.term_cost(term, state);
        }
        cost
    }

    /// The cost of a design in the named parts that the report shows.
    pub(super) fn breakdown(&self, state: &[usize]) -> [CostPart; 7] {
        let (mut statements, mut transactions, mut joins) = (0.0_f64, 0.0_f64, 0.0_f64);
        for term in &self.terms {
            let cost = self.term_cost(term, state);
            match term.kind {
                TermKind::Statement(_) => statements += cost,
                TermKind::Transaction(_) => transactions += cost,
                TermKind::Join { .. } => joins += cost,
            }
        }
        let mut tables = TableCost::default();
        for table in 0..state.len() {
            tables += self.choice(state, table).cost;
        }
        // Without statements, the assumed calls carry the base cost of 1.
        let base: f64 = if self.space.profile.calls == 0.0 { 1.0 } else { 0.0 };
        [
            CostPart { name: "cross-shard queries", cost: statements },
            CostPart { name: "cross-shard transactions", cost: transactions },
            CostPart { name: "assumed lookups and joins", cost: base + joins + tables.assumed },
            CostPart { name: "skew", cost: tables.skew },
            CostPart { name: "replicated storage", cost: tables.storage },
            CostPart { name: "migration effort", cost: tables.migration },
            CostPart { name: "key risks", cost: tables.risk },
        ]
    }

    /// The value of the objective for a design.
    pub(super) fn total(&self, state: &[usize]) -> f64 {
        self.breakdown(state).iter().map(|part| part.cost).sum()
    }
}
