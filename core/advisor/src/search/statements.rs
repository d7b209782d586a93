//! Gathers what the price of a statement needs beyond its plan, for each candidate key.
//!
//! The routing analysis tells whether a statement needs one key or several, but not how many, nor
//! whether the application could add a missing key. Both depend only on the key, so they are
//! computed once for each access and candidate key, and `routing` uses them for each design.
//!
//! For example, `WHERE project_id = $1` on `tasks` *gives* the key `project_id`. It does not give
//! `tenant_id`, but it *implies* it if each project belongs to one tenant. The application could
//! then repair the statement by adding that key; `repair` estimates how likely that is.
//!
//! The parent module defines domains, owners, actors, groups and repairs. The crate's
//! documentation defines shapes, accesses and classes.

use super::fanout::Fanout;
use super::profile::{UnderstoodTemplate, is_unique, systematic_sample};
use super::space::{Key, Space};
use crate::access::{Access, Binding, ColumnId, Operation, Shape};
use crate::model::{Call, Kind, Workload};
use alloc::{collections::BTreeMap, vec, vec::Vec};
use shardlab_routing::values::key_hashes;

/// The number of a template's sampled calls from which the length of its lists is estimated.
const MAX_EXAMPLES: usize = 64;
/// The number of key values in an array, or in the rows of a join, if no call shows it.
pub(super) const ASSUMED_LIST_LENGTH: usize = 4;
/// Bounds the product of several lists, because the work for a fan-out grows with its keys.
const MAX_WRITTEN_KEYS: usize = 10_000;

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
            let inspector = KeyInspector { space, shape, access, examples: &examples[position] };
            let keys = space.keys[access.table].iter();
            routings.push(keys.map(|key| inspector.route(key)).collect());
        }
        let share = space.profile.share(calls);
        statements.push(Statement { template: position, shape, share, routings });
    }
    statements
}

/// A few sampled calls of each template.
fn examples_by_template(workload: &Workload) -> Vec<Vec<&Call>> {
    let mut calls_by_template: Vec<Vec<&Call>> = vec![Vec::new(); workload.templates.len()];
    for call in workload.sample.iter().flatten() {
        if let Some(calls) = calls_by_template.get_mut(call.template) {
            calls.push(call);
        }
    }
    let examples = calls_by_template.into_iter().map(|calls| {
        let stride = calls.len().div_ceil(MAX_EXAMPLES);
        systematic_sample(calls, stride)
    });
    examples.collect()
}

/// Computes the `Routing` of one access for any candidate key of its table.
struct KeyInspector<'a> {
    space: &'a Space<'a>,
    shape: &'a Shape,
    access: &'a Access,
    /// Sampled calls of the statement.
    examples: &'a [&'a Call],
}

impl KeyInspector<'_> {
    fn route(&self, key: &Key) -> Routing {
        let implied = self.implied(key);
        if key.backfill.is_some() {
            // The column does not exist yet, so no statement mentions it. After the backfill,
            // however, the application has to supply it in each INSERT.
            let is_insert = self.access.operation == Operation::Insert;
            let fanout = is_insert.then(|| Fanout::of(1, self.space.profile.shards()));
            return Routing { fanout, implied };
        }
        let classes: Option<Vec<usize>> =
            key.columns.iter().map(|&column| self.access.class_of(column)).collect();
        let Some(classes) = classes else {
            // A key column is equated with nothing. This access is no INSERT, which would equate
            // every column with its value or its default.
            return Routing { fanout: None, implied };
        };
        let is_given = classes.iter().all(|&class| self.shape.classes[class] != Binding::Free);
        let fanout = is_given.then(|| self.fanout(key, &classes));
        Routing { fanout, implied }
    }

    /// The number of keys that the statement's text suggests. As in `key_hashes`, the lists of one
    /// predicate are paired, and those of different predicates are multiplied.
    fn written_length(&self, classes: &[usize]) -> usize {
        let mut rows_by_predicate: BTreeMap<Option<usize>, usize> = BTreeMap::new();
        for &class in classes {
            let length = match &self.shape.classes[class] {
                Binding::List(list) => list.len(),
                Binding::Computed(count) => *count,
                Binding::Array(_) => ASSUMED_LIST_LENGTH,
                _ => 1,
            };
            let rows = rows_by_predicate.entry(self.shape.predicates[class]).or_insert(1);
            *rows = length.max(*rows);
        }
        rows_by_predicate.into_values().fold(1, usize::saturating_mul).min(MAX_WRITTEN_KEYS)
    }

    /// The fan-out of a given key, from the classes of its columns. The key values are counted in
    /// the sampled calls where possible, and otherwise in the statement's text.
    fn fanout(&self, key: &Key, classes: &[usize]) -> Fanout {
        let shards = self.space.profile.shards();
        let written_length = self.written_length(classes);
        if written_length > 1 && !self.examples.is_empty() {
            // A column with one value adds no keys, and the log may not show that value.
            let mut lists = classes.to_vec();
            lists.retain(|&class| !self.shape.classes[class].is_one_value());
            let sampled_length =
                |call: &Call| key_hashes(self.shape, &lists, &call.arguments).len().max(1);
            let lengths: Vec<usize> = self.examples.iter().copied().map(sampled_length).collect();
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
        // Otherwise the column must identify a row that has the key, as `project_id` identifies a
        // project, which has a tenant. That row is in the table that owns the column's domain.
        let id = ColumnId { table, column };
        let domain_owner = space.domains.of(id).owner;
        if domain_owner.is_some_and(|owner| self.row_reveals_key(owner.table, key)) {
            return true;
        }
        // A unique UUID identifies a row of this table, even if no other column refers to it.
        is_unique(&profile.tables[table], column)
            && profile.column(id).kind == Kind::Uuid
            && self.row_reveals_key(table, key)
    }

    /// Whether an application that knows a row of the table `identified` is expected to know the
    /// `key` of the accessed rows that belong to it.
    fn row_reveals_key(&self, identified: usize, key: &Key) -> bool {
        let group = &self.space.groups[key.group];
        // A column that identifies the group's owner without being the key is no help. In a table
        // that is sharded by `follower_id`, `followee_id` names a different user. In `users`
        // itself, a statement that searches by another column does so because it lacks the ID.
        if group.owner == Some(identified) {
            return false;
        }
        // An actor does not pass from table to table: a reply's author need not be the thread's.
        if group.is_actor && identified != self.access.table {
            return false;
        }
        self.space.key_in(identified, key.group).is_some()
    }
}

/// Whether the access filters `column` by a single value, so that a global index could serve it.
pub(super) fn gives_column(shape: &Shape, access: &Access, column: usize) -> bool {
    access.operation != Operation::Insert && shape.binding(access, column).is_one_value()
}
