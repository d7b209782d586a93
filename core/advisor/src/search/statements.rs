//! Works out how each statement would be routed under each candidate key.
//!
//! The search prices a statement under many designs, but whether it gives a key depends only on
//! that key. The answer is therefore computed once for each access and candidate key, and `routing`
//! combines the answers for a design.
//!
//! For example, `WHERE project_id = $1` on `tasks` *gives* the key `project_id`. It does not give
//! `tenant_id`, but it *implies* it if each project belongs to one tenant. The application could
//! then repair the statement by adding that key.
//!
//! The parent module defines domains, owners, actors and the reach of a group. The crate's
//! documentation defines shapes, accesses and classes.

use super::fanout::Fanout;
use super::profile::{UnderstoodTemplate, is_unique, value_hashes};
use super::space::{Key, Space};
use super::weights::REPAIR_DISCOUNT;
use crate::access::{Access, Binding, ColumnId, Operation, Shape};
use crate::model::{Call, Kind, Workload};
use alloc::{vec, vec::Vec};

/// The number of a template's sampled calls from which the length of its lists is estimated.
const MAX_EXAMPLES: usize = 64;
/// The length of an array parameter if no call shows it.
const ASSUMED_ARRAY_LENGTH: usize = 4;

/// A key of so few tables is not a context that requests carry, so a repair earns no discount.
const REACH_WITHOUT_DISCOUNT: f64 = 2.0;
/// The full discount needs a group of this reach, whose key this share of the accesses give.
const REACH_FOR_FULL_DISCOUNT: f64 = 4.0;
const GIVEN_SHARE_FOR_FULL_DISCOUNT: f64 = 0.5;

/// An understood template, prepared for pricing.
pub(super) struct Statement<'a> {
    /// The position in `Workload::templates`.
    pub template: usize,
    pub shape: &'a Shape,
    /// The template's share of the understood calls.
    pub share: f64,
    /// Indexed by access, and then by the candidate key of that access's table.
    pub routings: Vec<Vec<Routing>>,
}

/// The facts that a statement reveals about one candidate key of one access.
#[derive(Clone, Copy)]
pub(super) struct Routing {
    /// A number that is equal for accesses that are joined on their keys; `None` if a column of the
    /// key is equated with nothing.
    pub class: Option<usize>,
    /// The spread of the given key values; `None` if the statement does not give the key.
    pub fanout: Option<Fanout>,
    pub implied: Implied,
}

/// Whether other columns determine the key, so that the application could add it. Later variants
/// are stronger.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Implied {
    No,
    /// A column that determines the key is equated with other columns, but has no value.
    ByJoin,
    /// A column that determines the key is given a value.
    ByValue,
}

impl Routing {
    pub(super) fn gives_key(&self) -> bool {
        self.fanout.is_some()
    }
}

/// Prepares every understood template.
pub(super) fn compile<'a>(space: &Space<'a>) -> Vec<Statement<'a>> {
    let examples = examples_by_template(&space.profile.input.workload);
    let mut statements = Vec::new();
    for UnderstoodTemplate { position, shape, calls } in space.profile.templates() {
        let mut routings: Vec<Vec<Routing>> = Vec::new();
        for access in &shape.accesses {
            let router = Router { space, shape, access, examples: &examples[position] };
            routings.push(space.keys[access.table].iter().map(|key| router.route(key)).collect());
        }
        let share = space.profile.share(calls);
        statements.push(Statement { template: position, shape, share, routings });
    }
    statements
}

/// The first few sampled calls of each template.
fn examples_by_template(workload: &Workload) -> Vec<Vec<&Call>> {
    let mut examples: Vec<Vec<&Call>> = vec![Vec::new(); workload.templates.len()];
    for call in workload.sample.iter().flatten() {
        if let Some(calls) = examples.get_mut(call.template)
            && calls.len() < MAX_EXAMPLES
        {
            calls.push(call);
        }
    }
    examples
}

/// Computes the `Routing` of one access for any candidate key of its table.
struct Router<'a> {
    space: &'a Space<'a>,
    shape: &'a Shape,
    access: &'a Access,
    /// Sampled calls of the statement.
    examples: &'a [&'a Call],
}

impl Router<'_> {
    fn route(&self, key: &Key) -> Routing {
        // The class of each key column. The list is empty if a column is equated with nothing, or
        // if the key is a backfill and so has no columns yet.
        let classes = key.columns.iter().map(|&column| self.access.class_of(column));
        let classes = classes.collect::<Option<Vec<usize>>>().unwrap_or_default();
        let bindings: Vec<&Binding> =
            classes.iter().map(|&class| &self.shape.classes[class]).collect();
        let is_given = if bindings.is_empty() {
            // After a backfill, the application has to supply the key in each INSERT.
            self.access.operation == Operation::Insert
        } else {
            !bindings.contains(&&Binding::Free)
        };
        // The classes of a composite key are packed into one number, as its digits.
        let radix = self.shape.classes.len();
        let append = |packed: usize, class: usize| packed.wrapping_mul(radix).wrapping_add(class);
        Routing {
            class: classes.into_iter().reduce(append),
            fanout: is_given.then(|| self.fanout(key, &bindings)),
            implied: self.implied(key),
        }
    }

    /// The fan-out of a given key, from the bindings of its columns. The longest list among them
    /// decides the number of key values, and its length comes from sampled calls where possible.
    fn fanout(&self, key: &Key, bindings: &[&Binding]) -> Fanout {
        let shards = self.space.profile.shards();
        let written_lengths = bindings.iter().map(|binding| match binding {
            Binding::List(list) => list.len(),
            Binding::Array(_) => ASSUMED_ARRAY_LENGTH,
            _ => 1,
        });
        let written_length = written_lengths.fold(1, usize::max);
        if written_length > 1 && !self.examples.is_empty() {
            let sampled_length = |call: &Call| {
                let lengths = bindings.iter().map(|binding| value_hashes(binding, call).len());
                lengths.fold(1, usize::max)
            };
            let lengths: Vec<usize> = self.examples.iter().copied().map(sampled_length).collect();
            // Averaging could round, and the result must equal that of other single values exactly.
            if lengths.iter().all(|&length| length == 1) {
                return Fanout::of(1, shards);
            }
            return Fanout::mean(&lengths, shards);
        }
        // The rows of one INSERT are assumed to have the same parent, and so the same key.
        let shares_parent = self.access.operation == Operation::Insert
            && self.space.groups[key.group].owner != Some(self.access.table);
        Fanout::of(if shares_parent { 1 } else { written_length }, shards)
    }

    /// The strongest way in which one of the access's equalities implies the key.
    fn implied(&self, key: &Key) -> Implied {
        let equalities = self.access.equalities.iter();
        let determining = equalities.filter(|equality| self.determines(equality.column, key));
        let strengths = determining.map(|equality| match self.shape.classes[equality.class] {
            Binding::Free => Implied::ByJoin,
            _ => Implied::ByValue,
        });
        strengths.max().unwrap_or(Implied::No)
    }

    /// Whether the rows with one value of `column` all have the same key.
    fn determines(&self, column: usize, key: &Key) -> bool {
        let (space, table) = (self.space, self.access.table);
        let profile = &space.profile;
        let is_backfill_source =
            key.backfill.is_some_and(|backfill| profile.links[table][backfill.link].uses(column));
        if key.columns == [column] || is_backfill_source {
            return true;
        }
        // Otherwise the column must identify a row that itself has the key, as `project_id`
        // identifies a project, which has a tenant. An actor does not pass from table to table,
        // since a reply's author need not be the thread's.
        let group = &space.groups[key.group];
        let has_key = |identified: usize| {
            group.owner != Some(identified)
                && (identified == table || !group.is_actor)
                && space.key_in(identified, key.group).is_some()
        };
        let id = ColumnId { table, column };
        if space.domains.of(id).owner.is_some_and(|owner| has_key(owner.table)) {
            return true;
        }
        // A unique UUID identifies a row of this table, even if no other column refers to it.
        is_unique(&profile.tables[table], column)
            && profile.column(id).kind == Kind::Uuid
            && has_key(table)
    }
}

/// For each group, the part of a scatter's extra cost that a repair is expected to save. The more
/// tables have the key and the more statements already give it, the likelier the application has it
/// at hand.
pub(super) fn repair_discounts(space: &Space<'_>, statements: &[Statement<'_>]) -> Vec<f64> {
    // By group, the share of the workload that could give its key and the share that does. The
    // former starts just above zero, because it is a divisor.
    let mut could_give = vec![f64::MIN_POSITIVE; space.groups.len()];
    let mut does_give = vec![0.0_f64; space.groups.len()];
    for statement in statements {
        for (access, routings) in statement.shape.accesses.iter().zip(&statement.routings) {
            for (key, routing) in space.keys[access.table].iter().zip(routings) {
                if key.backfill.is_none() && access.operation != Operation::Insert {
                    could_give[key.group] += statement.share;
                    if routing.gives_key() {
                        does_give[key.group] += statement.share;
                    }
                }
            }
        }
    }
    let discounts = space.groups.iter().enumerate().map(|(position, group)| {
        let breadth = (group.reach - REACH_WITHOUT_DISCOUNT)
            / (REACH_FOR_FULL_DISCOUNT - REACH_WITHOUT_DISCOUNT);
        let habit = does_give[position] / could_give[position] / GIVEN_SHARE_FOR_FULL_DISCOUNT;
        REPAIR_DISCOUNT * breadth.clamp(0.0, 1.0) * habit.min(1.0)
    });
    discounts.collect()
}

/// Whether the access filters `column` by a single value, so that a global index could serve it.
pub(super) fn gives_column(shape: &Shape, access: &Access, column: usize) -> bool {
    access.operation != Operation::Insert && shape.binding(access, column).is_one_value()
}

/// Whether the access would have to maintain a global index on `column`.
pub(super) fn writes_index(access: &Access, column: usize) -> bool {
    matches!(access.operation, Operation::Insert | Operation::Delete)
        || access.updated.contains(&column)
}
