//! Works out how each statement would be routed under each candidate key.
//!
//! The search prices a statement under many designs, but whether it gives a key depends only on
//! that key. The answer is therefore computed once for each table reference and candidate key, and
//! `routing` combines the answers for a design.
//!
//! For example, `WHERE project_id = $1` on `tasks` gives the key `project_id`. It does not give
//! `tenant_id`, but it implies it if each project belongs to one tenant.

use super::profile::{is_unique, values};
use super::space::{Key, Space};
use super::weights::REPAIR_DISCOUNT;
use crate::access::{Access, Binding, Operation, Shape};
use crate::model::Call;
use alloc::{vec, vec::Vec};

const MAX_EXAMPLES: usize = 64;
const ASSUMED_ARRAY_LENGTH: usize = 4;

/// An understood template, prepared for pricing.
pub(super) struct Statement<'a> {
    pub template: usize,
    pub shape: &'a Shape,
    /// The template's share of the understood calls.
    pub share: f64,
    /// By table reference, then by key.
    pub routings: Vec<Vec<Routing>>,
}

/// What a statement reveals about one candidate key of one table reference.
#[derive(Clone, Copy)]
pub(super) struct Routing {
    /// Equal for table references that are joined on their keys.
    pub class: Option<usize>,
    /// The spread of the given key values; `None` if the statement does not give the key.
    pub fanout: Option<Fanout>,
    pub implied: Implied,
}

/// Whether other columns determine the key, so that the application could add it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Implied {
    No,
    /// A column that determines the key is equated with other columns, but has no value.
    ByJoin,
    /// A column that determines the key is given a value.
    ByValue,
}

/// The spread of a set of hashed values, as two probabilities for one particular shard: that none
/// of the values lands there, and that all do. The first yields the expected number of shards, and
/// the second the chance of a single shard. Two values on four shards have 9/16 and 1/16, so they
/// touch 1.75 shards on average and share one with probability 1/4.
#[derive(Clone, Copy, PartialEq)]
pub(super) struct Fanout {
    none_there: f64,
    all_there: f64,
}

impl Fanout {
    /// The fan-out of no values.
    pub(super) const EMPTY: Self = Self { none_there: 1.0, all_there: 1.0 };
    /// The fan-out of a call that touches every shard.
    pub(super) const ALL: Self = Self { none_there: 0.0, all_there: 0.0 };

    pub(super) fn of(values: usize, shards: f64) -> Self {
        let one = Self { none_there: 1.0 - 1.0 / shards, all_there: 1.0 / shards };
        (0..values).fold(Self::EMPTY, |all, _| all.and(one))
    }

    /// The fan-out of the union of two independent sets of values.
    pub(super) fn and(self, other: Self) -> Self {
        Self {
            none_there: self.none_there * other.none_there,
            all_there: self.all_there * other.all_there,
        }
    }

    pub(super) fn expected_shards(self, shards: f64) -> f64 {
        (shards * (1.0 - self.none_there)).max(1.0)
    }

    pub(super) fn single_shard_probability(self, shards: f64) -> f64 {
        (shards * self.all_there).min(1.0)
    }

    fn mean(counts: &[usize], shards: f64) -> Self {
        let each = counts.iter().map(|&it| Self::of(it, shards));
        let mean =
            |field: fn(Self) -> f64| each.clone().map(field).sum::<f64>() / counts.len() as f64;
        Self { none_there: mean(|it| it.none_there), all_there: mean(|it| it.all_there) }
    }
}

pub(super) fn compile<'a>(space: &Space<'a>) -> Vec<Statement<'a>> {
    let workload = &space.profile.input.workload;
    let mut examples = vec![Vec::new(); workload.templates.len()];
    for call in workload.sample.iter().flatten() {
        if let Some(list) = examples.get_mut(call.template).filter(|it| it.len() < MAX_EXAMPLES) {
            list.push(call);
        }
    }
    let statements = space.profile.shapes().map(|(template, shape, calls)| {
        let routings = shape.accesses.iter().map(|access| {
            let router = Router { space, shape, access, examples: &examples[template] };
            space.keys[access.table].iter().map(|it| router.route(it)).collect()
        });
        Statement {
            template,
            shape,
            share: space.profile.share(calls),
            routings: routings.collect(),
        }
    });
    statements.collect()
}

struct Router<'a> {
    space: &'a Space<'a>,
    shape: &'a Shape,
    access: &'a Access,
    examples: &'a [&'a Call],
}

impl Router<'_> {
    fn route(&self, key: &Key) -> Routing {
        let classes = key.columns.iter().map(|&it| self.access.class_of(it));
        let classes = classes.collect::<Option<Vec<_>>>().unwrap_or_default();
        let bindings: Vec<_> = classes.iter().map(|&it| &self.shape.classes[it]).collect();
        let is_given = if bindings.is_empty() {
            self.access.operation == Operation::Insert
        } else {
            !bindings.contains(&&Binding::Free)
        };
        let implied = self.access.equalities.iter().filter(|it| self.determines(it.0, key));
        let implied = implied.map(|it| match self.shape.classes[it.1] {
            Binding::Free => Implied::ByJoin,
            _ => Implied::ByValue,
        });
        let radix = self.shape.classes.len();
        Routing {
            class: classes.into_iter().reduce(|a, b| a.wrapping_mul(radix).wrapping_add(b)),
            fanout: is_given.then(|| self.fanout(key, &bindings)),
            implied: implied.max().unwrap_or(Implied::No),
        }
    }

    /// The fan-out of a given key. The lengths of lists come from sampled calls where possible.
    fn fanout(&self, key: &Key, bindings: &[&Binding]) -> Fanout {
        let shards = self.space.profile.shards();
        let longest = |length: &dyn Fn(&Binding) -> usize| {
            bindings.iter().map(|it| length(it)).fold(1, usize::max)
        };
        let written = longest(&|it| match it {
            Binding::List(list) => list.len(),
            Binding::Array(_) => ASSUMED_ARRAY_LENGTH,
            _ => 1,
        });
        if written > 1 && !self.examples.is_empty() {
            let counts = self.examples.iter().map(|call| longest(&|it| values(it, call).len()));
            let counts: Vec<usize> = counts.collect();
            let is_single = counts.iter().all(|&it| it == 1);
            return Fanout::mean(if is_single { &[1] } else { &counts }, shards);
        }
        // The rows of one INSERT are assumed to have the same parent.
        let shares_parent = self.access.operation == Operation::Insert
            && self.space.groups[key.group].owner != Some(self.access.table);
        Fanout::of(if shares_parent { 1 } else { written }, shards)
    }

    /// Whether the rows with one value of `column` all have the same key.
    fn determines(&self, column: usize, key: &Key) -> bool {
        let (space, table) = (self.space, self.access.table);
        let group = &space.groups[key.group];
        let links = &space.profile.links[table];
        if key.columns == [column]
            || key.backfill.is_some_and(|it| links[it.link].columns.iter().any(|it| it.0 == column))
        {
            return true;
        }
        let is_in_group = |owner: usize| {
            group.owner != Some(owner)
                && (owner == table || !group.is_actor)
                && space.key_in(owner, key.group).is_some()
        };
        let owner = space.domains.of((table, column)).owner;
        let is_row_identifier = || {
            is_unique(&space.profile.tables[table], column)
                && space.profile.column((table, column)).kind == crate::model::Kind::Uuid
        };
        owner.is_some_and(|it| is_in_group(it.0)) || (is_row_identifier() && is_in_group(table))
    }
}

/// For each group, the part of a statement's cost that adding the key is expected to save. The
/// more statements give the key already, the likelier the application has it at hand.
pub(super) fn repair_discounts(space: &Space<'_>, statements: &[Statement<'_>]) -> Vec<f64> {
    let mut shares = vec![(0.0, f64::MIN_POSITIVE); space.groups.len()];
    for statement in statements {
        for (access, routings) in statement.shape.accesses.iter().zip(&statement.routings) {
            for (key, routing) in space.keys[access.table].iter().zip(routings) {
                if key.backfill.is_none() && access.operation != Operation::Insert {
                    shares[key.group].0 += statement.share * f64::from(routing.fanout.is_some());
                    shares[key.group].1 += statement.share;
                }
            }
        }
    }
    let discounts = shares.iter().zip(&space.groups).map(|((given, all), group)| {
        // A key of one or two tables is not a context that requests carry.
        let breadth = ((group.reach - 2.0) / 2.0).clamp(0.0, 1.0);
        REPAIR_DISCOUNT * breadth * (2.0 * given / all).min(1.0)
    });
    discounts.collect()
}

/// Whether the access filters `column` by a single value, so that a global index could serve it.
pub(super) fn gives_column(shape: &Shape, access: &Access, column: usize) -> bool {
    access.operation != Operation::Insert
        && matches!(shape.binding(access, column), Binding::Parameter(_) | Binding::Constant)
}

/// Whether the access would have to maintain a global index on `column`.
pub(super) fn writes_index(access: &Access, column: usize) -> bool {
    matches!(access.operation, Operation::Insert | Operation::Delete)
        || access.updated.contains(&column)
}
