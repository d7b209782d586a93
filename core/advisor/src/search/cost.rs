//! The objective: a sum of terms that each depend on a few tables.
//!
//! The cost of a design is the mean cost of a call, where a call to one shard costs 1. Each table
//! contributes the `TableCost` of its choice. There is also one term for each statement, for each
//! pattern of transactions, and for an assumed join along each relation.
//!
//! This form makes local search cheap. If `orders` gets another key, only the terms that use
//! `orders` can change, so `local_cost` compares its choices without pricing the whole design.

use super::choices::{self, Choice};
use super::roles;
use super::space::{Key, Space};
use super::statements::{self, Statement};
use super::table_cost::{Pricer, TableCost};
use super::transactions::{self, Pattern};
use super::weights::INFEASIBLE;
use crate::model::Placement;
use alloc::string::String;
use alloc::{vec, vec::Vec};

/// A design: for each table, an index into its choices.
pub(super) type State = Vec<usize>;

/// The choices of each table and the terms that price any combination of them.
pub(super) struct CostModel<'a> {
    pub space: &'a Space<'a>,
    pub statements: Vec<Statement<'a>>,
    pub patterns: Vec<Pattern>,
    /// By group, the part of a scatter's extra cost that is waived if the key could be added.
    pub repair_discounts: Vec<f64>,
    /// By table, the ways to place it.
    pub choices: Vec<Vec<Choice>>,
    terms: Vec<Term>,
    terms_by_table: Vec<Vec<usize>>,
}

/// One summand of the objective. Its value is `weight` times a rate that depends on the choices of
/// `tables`.
struct Term {
    kind: TermKind,
    weight: f64,
    tables: Vec<usize>,
}

#[derive(Clone, Copy)]
enum TermKind {
    Statement(usize),
    Transaction(usize),
    /// An assumed join along a relation.
    Join {
        child: usize,
        link: usize,
    },
}

impl<'a> CostModel<'a> {
    pub(super) fn new(space: &'a Space<'a>) -> Result<Self, String> {
        let statements = statements::compile(space);
        let mut model = Self {
            space,
            repair_discounts: statements::repair_discounts(space, &statements),
            statements: Vec::new(),
            patterns: Vec::new(),
            choices: Vec::new(),
            terms: Vec::new(),
            terms_by_table: vec![Vec::new(); space.keys.len()],
        };
        for (at, statement) in statements.iter().enumerate() {
            let tables = statement.shape.accesses.iter().map(|it| it.table).collect();
            model.add_term(TermKind::Statement(at), statement.share, tables);
        }
        model.statements = statements;
        let pricer = Pricer::new(space);
        let list = |table| choices::list(&pricer, table, &model.statements_on(table));
        model.choices = (0..space.keys.len()).map(list).collect();
        choices::enforce_pins(space, &mut model.choices)?;
        model.add_transactions();
        model.add_assumed_joins();
        Ok(model)
    }

    fn add_term(&mut self, kind: TermKind, weight: f64, mut tables: Vec<usize>) {
        tables.sort_unstable();
        tables.dedup();
        tables.iter().for_each(|&it| self.terms_by_table[it].push(self.terms.len()));
        self.terms.push(Term { kind, weight, tables });
    }

    fn add_transactions(&mut self) {
        let patterns = transactions::compile(self.space, &self.choices);
        for (at, pattern) in patterns.iter().enumerate().filter(|it| it.1.penalty > 0.0) {
            let tables = pattern.tables.iter().map(|it| it.0).collect();
            self.add_term(TermKind::Transaction(at), pattern.penalty, tables);
        }
        self.patterns = patterns;
    }

    /// Assumes some joins along every relation, so that related tables stay together even if the
    /// workload shows no such join. Parts and required references are assumed to be joined more
    /// often.
    fn add_assumed_joins(&mut self) {
        let Space { profile, domains, .. } = self.space;
        for (child, links) in profile.links.iter().enumerate() {
            for (at, link) in links.iter().enumerate() {
                let calls = profile.assumed_weight(child).min(profile.assumed_weight(link.parent));
                let rate = match roles::is_required(profile, domains, child, link) {
                    true if link.is_composition => 1.0,
                    true => 0.5,
                    false => 0.1,
                };
                let weight = rate * calls * profile.scatter_cost() / links.len() as f64;
                self.add_term(TermKind::Join { child, link: at }, weight, vec![child, link.parent]);
            }
        }
    }

    pub(super) fn choice(&self, state: &[usize], table: usize) -> &Choice {
        &self.choices[table][state[table]]
    }

    pub(super) fn key(&self, state: &[usize], table: usize) -> Option<&'a Key> {
        self.choice(state, table).key.map(|it| &self.space.keys[table][it])
    }

    fn terms_on(&self, table: usize) -> impl Iterator<Item = &Term> {
        self.terms_by_table[table].iter().map(|&it| &self.terms[it])
    }

    pub(super) fn statements_on(&self, table: usize) -> Vec<&Statement<'a>> {
        let statements = self.terms_on(table).filter_map(|term| match term.kind {
            TermKind::Statement(at) => Some(&self.statements[at]),
            _ => None,
        });
        statements.collect()
    }

    /// The tables whose best choice may depend on this table's, with repetitions.
    pub(super) fn neighbors(&self, table: usize) -> impl Iterator<Item = usize> {
        self.terms_on(table).flat_map(|it| it.tables.iter().copied())
    }

    fn term_cost(&self, term: &Term, state: &[usize]) -> f64 {
        let rate = match term.kind {
            TermKind::Statement(at) => self.call_cost(&self.statements[at], state),
            TermKind::Transaction(at) => {
                self.patterns[at].cross_shard_probability(state, self.space.profile.shards())
            }
            TermKind::Join { child, link } if self.broken_link(state, child) == Some(link) => {
                return INFEASIBLE;
            }
            TermKind::Join { child, link } => f64::from(!self.is_local_join(state, child, link)),
        };
        term.weight * rate
    }

    /// The link of a backfill whose parent is not sharded by the copied key.
    pub(super) fn broken_link(&self, state: &[usize], table: usize) -> Option<usize> {
        let backfill = self.key(state, table)?.backfill?;
        (self.choice(state, backfill.parent).key != Some(backfill.parent_key))
            .then_some(backfill.link)
    }

    /// Whether a row of `child` is on a shard that also has its parent through link `at`.
    fn is_local_join(&self, state: &[usize], child: usize, at: usize) -> bool {
        let link = &self.space.profile.links[child][at];
        let (Some(own), Some(other)) = (self.key(state, child), self.key(state, link.parent))
        else {
            let placement = self.choice(state, link.parent).placement;
            return placement == Placement::Reference
                || placement == self.choice(state, child).placement;
        };
        let referring = link.columns.iter().find(|it| other.columns.first() == Some(&it.1));
        own.group == other.group
            && match referring {
                Some((column, _)) => own.columns.first() == Some(column),
                None if self.space.groups[own.group].is_actor => {
                    own.backfill.is_some_and(|it| it.link == at)
                }
                None => true,
            }
    }

    /// The part of the objective that depends on one table. Stops adding once it reaches `limit`.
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
    pub(super) fn breakdown(&self, state: &[usize]) -> [(&'static str, f64); 7] {
        let (mut statements, mut transactions, mut joins) = (0.0, 0.0, 0.0);
        for term in &self.terms {
            let sum = match term.kind {
                TermKind::Statement(_) => &mut statements,
                TermKind::Transaction(_) => &mut transactions,
                TermKind::Join { .. } => &mut joins,
            };
            *sum += self.term_cost(term, state);
        }
        let tables = |part: fn(&TableCost) -> f64| -> f64 {
            (0..state.len()).map(|it| part(&self.choice(state, it).cost)).fold(0.0, |a, b| a + b)
        };
        // Without statements, the assumed calls carry the base cost of 1.
        let base = f64::from(self.space.profile.calls == 0.0);
        [
            ("cross-shard queries", statements),
            ("cross-shard transactions", transactions),
            ("assumed lookups and joins", base + joins + tables(|it| it.assumed)),
            ("skew", tables(|it| it.skew)),
            ("replicated storage", tables(|it| it.storage)),
            ("migration effort", tables(|it| it.migration)),
            ("key risks", tables(|it| it.risk)),
        ]
    }

    pub(super) fn total(&self, state: &[usize]) -> f64 {
        self.breakdown(state).iter().map(|it| it.1).sum()
    }
}
