//! Plans a statement's shape under a design, as the target would.
//!
//! Each access gets a *reach*, which says how its shards are found (`reach`), and a *site*.
//! Accesses with the same site need the same shards, so they can be joined there. `writes` adds the
//! work that a write causes on other shards, and `refusals` the reasons for which the target would
//! not run the statement. The route is the worst of all these findings.
//!
//! For example, let `customers` and `orders` be co-located by the customer's ID. Joining them for
//! one customer gives both accesses one key and one site, so the route is one shard. Without the
//! filter they still share a site, but each reaches every shard, and the statement scatters.
//!
//! A template does not show whether two parameters are equal. If a statement gives one value to the
//! keys of two co-located tables, the values are assumed to be the same, as they are when an ORM
//! repeats a tenant's ID. `Transaction` compares the real arguments, and catches the exceptions.

mod reach;
mod refusals;
mod writes;

use crate::shape::{Access, Assigned, Binding, Operation, Shape};
use crate::values::value_hashes;
use crate::{Abilities, Joins, KeyUpdates, Layout, Route, Schema, Sharding, Table};
use alloc::{string::String, vec::Vec};
use shardlab_sql_value::Type;

/// Routes statements under one design on one target.
#[derive(Clone, Copy)]
pub struct Router<'a> {
    pub schema: &'a Schema,
    pub layout: &'a dyn Layout,
    pub abilities: &'a Abilities,
}

/// The way in which a statement runs. An access is identified by its position in the shape.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// One step for each access.
    pub steps: Vec<Step>,
    pub side_effects: Vec<SideEffect>,
    /// If there are refusals, the other fields describe the work that the statement would need.
    pub refusals: Vec<Refusal>,
}

/// The shards of one access.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Step {
    pub reach: Reach,
    /// The first access that needs the same shards, which may be this one. `None` for a reference
    /// table, which every shard has.
    pub site: Option<usize>,
}

/// The way in which the shards of an access are found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    /// The table is a reference table.
    AnyShard,
    /// The table is unsharded.
    FirstShard,
    /// The statement gives the shard key.
    Key(Keys),
    /// The statement bounds an ordered shard key, or gives one level of a key that has two.
    Range,
    /// A global index, which starts with `column`, names the shards.
    Index { column: usize, keys: Keys },
    /// The rows of the access `source` supply the shard key.
    Join { source: usize, keys: Keys },
    /// The access is joined on its shard key with a co-located one, and needs no further shard.
    Colocated,
    /// An INSERT takes its keys from a query, and sends each row to its shard.
    Computed,
    /// Every shard is asked. If there is a `lookup_column`, the application could avoid that by
    /// reading that column's lookup table first.
    EveryShard { lookup_column: Option<usize> },
}

/// The number of key values that an access needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keys {
    One,
    Several,
}

/// Work that the write of one access causes beyond the shards of its own rows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SideEffect {
    pub access: usize,
    pub kind: SideEffectKind,
}

/// The kinds of work on other shards that a write can cause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SideEffectKind {
    /// Every copy of a reference table changes.
    WriteCopies,
    /// The row gets a new shard key, and may move.
    MoveRow,
    /// The global index on these columns changes.
    WriteIndex(Vec<usize>),
    /// A unique key on these columns is checked, and its entry written.
    CheckUnique(Vec<usize>),
    /// A row of this parent table must exist.
    CheckParent(usize),
    /// The rows of this child table that refer to the row must be found.
    CheckChildren(usize),
    /// A referential action changes local rows of this child table, and that involves other shards.
    Cascade(usize),
}

/// A reason for which the target does not run a statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// Two accesses are joined, but not on the keys of co-located tables.
    Join { left: usize, right: usize },
    /// The access is in a correlated subquery, and needs other shards than the access `outer`.
    Correlation { outer: usize, access: usize },
    /// The access assigns its shard key.
    KeyUpdate { access: usize },
    /// The access updates or deletes without its shard key.
    KeylessWrite { access: usize },
    /// The access is an INSERT with a conflict target.
    Upsert { access: usize },
    /// The query groups by the access's primary key, and uses its other columns ungrouped.
    Grouping { access: usize },
    /// The access's conflict target or GROUP BY names a unique key without the shard key.
    NarrowKey { access: usize },
    /// The access assigns the result of a volatile function.
    VolatileValue { access: usize },
    /// The statement locks rows on several shards.
    Lock,
    /// The statement has a recursive CTE or grouping sets, and needs several shards.
    Iteration,
}

impl Reach {
    #[must_use]
    pub fn is_scatter(self) -> bool {
        matches!(self, Self::EveryShard { .. })
    }

    /// The route of a statement that has only this access, and reads it.
    pub(crate) fn route(self) -> Route {
        match self {
            Self::AnyShard | Self::FirstShard | Self::Key(Keys::One) | Self::Colocated => {
                Route::OneShard
            }
            Self::Key(Keys::Several) | Self::Range | Self::Join { .. } | Self::Computed => {
                Route::SeveralKeys
            }
            Self::Index { .. } => Route::IndexLookup,
            Self::EveryShard { .. } => Route::Scatter,
        }
    }
}

impl SideEffectKind {
    /// Whether the effect writes on the other shard, and does not only read there.
    pub(crate) fn is_write(&self) -> bool {
        !matches!(self, Self::CheckParent(_) | Self::CheckChildren(_) | Self::Cascade(_))
    }

    pub(crate) fn route(&self) -> Route {
        match self {
            Self::WriteCopies => Route::EveryCopy,
            Self::MoveRow => Route::SeveralKeys,
            Self::WriteIndex(_) => Route::IndexLookup,
            Self::CheckUnique(_)
            | Self::CheckParent(_)
            | Self::CheckChildren(_)
            | Self::Cascade(_) => Route::ConstraintCheck,
        }
    }
}

impl Plan {
    #[must_use]
    pub fn route(&self) -> Route {
        if !self.refusals.is_empty() {
            return Route::Refused;
        }
        let side_effects = self.side_effects.iter().map(|effect| effect.kind.route());
        side_effects.fold(self.route_of_rows(), Route::max)
    }

    /// The route by which the statement finds its own rows, ignoring side effects and refusals.
    #[must_use]
    pub fn route_of_rows(&self) -> Route {
        let by_sites = if self.site_count() > 1 { Route::SeveralKeys } else { Route::OneShard };
        self.steps.iter().map(|step| step.reach.route()).fold(by_sites, Route::max)
    }

    /// The number of distinct sites. If there are several, rows must move between shards.
    #[must_use]
    pub fn site_count(&self) -> usize {
        self.steps.iter().enumerate().filter(|&(access, step)| step.site == Some(access)).count()
    }
}

impl<'a> Router<'a> {
    /// Plans a statement whose shape comes from this router's schema.
    #[must_use]
    pub fn plan(&self, shape: &Shape) -> Plan {
        let reaches = self.reaches(shape);
        let mut steps: Vec<Step> = Vec::with_capacity(reaches.len());
        for (access, &reach) in reaches.iter().enumerate() {
            let partner = (0..access).find(|&other| {
                self.share_shards(shape, &reaches, other, access)
                    && !self.has_other_row(shape, &steps, steps[other].site, access)
            });
            let own_site = (reach != Reach::AnyShard).then_some(access);
            steps.push(Step { reach, site: partner.map_or(own_site, |other| steps[other].site) });
        }
        let mut plan = Plan { steps, side_effects: self.side_effects(shape), refusals: Vec::new() };
        plan.refusals = self.refusals(shape, &plan);
        plan
    }

    /// A number that two sharded tables have in common exactly if they are co-located on the
    /// target. `None` for a table that is not sharded.
    #[must_use]
    pub fn colocation(&self, table: usize) -> Option<usize> {
        let sharding = self.layout.table(table).sharding()?;
        Some(if self.abilities.colocates_tables { sharding.group } else { table })
    }

    pub(crate) fn table(&self, access: &Access) -> &'a Table {
        &self.schema.tables()[access.table]
    }

    pub(crate) fn sharding(&self, access: &Access) -> Option<&'a Sharding> {
        self.layout.table(access.table).sharding()
    }

    /// Whether the statement equates the shard keys of two co-located accesses, column by column.
    pub(crate) fn are_joined_on_keys(&self, left: &Access, right: &Access) -> bool {
        let (Some(left_sharding), Some(right_sharding)) =
            (self.sharding(left), self.sharding(right))
        else {
            return false;
        };
        let (left_key, right_key) = (&left_sharding.key, &right_sharding.key);
        let is_equated = |(&left_column, &right_column): (&usize, &usize)| {
            left.class_of(left_column)
                .is_some_and(|class| right.class_of(right_column) == Some(class))
        };
        self.colocation(left.table) == self.colocation(right.table)
            && !left_key.is_empty()
            && left_key.len() == right_key.len()
            && left_key.iter().zip(right_key).all(is_equated)
    }

    /// Whether the matching rows of two accesses are on the same shards.
    fn share_shards(&self, shape: &Shape, reaches: &[Reach], left: usize, right: usize) -> bool {
        let (left_access, right_access) = (&shape.accesses[left], &shape.accesses[right]);
        match (reaches[left], reaches[right]) {
            (Reach::FirstShard, Reach::FirstShard) => true,
            _ if self.are_joined_on_keys(left_access, right_access) => true,
            (Reach::Key(Keys::One), Reach::Key(Keys::One)) => {
                self.colocation(left_access.table) == self.colocation(right_access.table)
                    && !self.are_different_rows(left_access, right_access)
            }
            _ => false,
        }
    }

    /// Whether `site` already has a row of the same table as the access at `position`, under
    /// another key. A third table cannot share a shard with both rows.
    fn has_other_row(
        &self,
        shape: &Shape,
        steps: &[Step],
        site: Option<usize>,
        position: usize,
    ) -> bool {
        let access = &shape.accesses[position];
        shape.accesses.iter().zip(steps).any(|(other, step)| {
            step.site == site
                && step.reach == Reach::Key(Keys::One)
                && self.are_different_rows(other, access)
                && !self.are_joined_on_keys(other, access)
        })
    }

    /// Whether two accesses name two rows of one table by their keys, as a transfer between
    /// accounts does. Nobody passes the same ID twice for that, so the values are assumed to
    /// differ.
    fn are_different_rows(&self, left: &Access, right: &Access) -> bool {
        left.table == right.table && self.is_key_unique(left)
    }

    /// Whether no two rows of the accessed table have the same shard key.
    pub(crate) fn is_key_unique(&self, access: &Access) -> bool {
        self.sharding(access).is_some_and(|sharding| {
            self.table(access).identifies_row(|column| sharding.key.contains(&column))
        })
    }

    /// Whether an access is an INSERT that does not know yet of a backfilled key.
    pub(crate) fn lacks_backfilled_key(&self, access: &Access) -> bool {
        let is_omitted = |column: &usize| {
            access.class_of(*column).is_none() || access.defaulted.contains(column)
        };
        let lacks_key =
            |sharding: &Sharding| sharding.is_backfilled && sharding.key.iter().any(is_omitted);
        access.operation == Operation::Insert && self.sharding(access).is_some_and(lacks_key)
    }

    /// The items of an UPDATE's SET clause that name a column of the shard key.
    fn key_assignments<'s>(&'s self, access: &'s Access) -> impl Iterator<Item = &'s Assigned> {
        let key = self.sharding(access).map_or(&[][..], |sharding| &sharding.key);
        access.assignments.iter().filter(|item| key.contains(&item.column))
    }

    /// Whether the arguments of a call show that an UPDATE gives the shard key another value than
    /// its filter does, on a target that cannot move a row.
    pub(crate) fn fails_to_move_row(
        &self,
        shape: &Shape,
        access: &Access,
        arguments: &[String],
    ) -> bool {
        let mut assigned = self.key_assignments(access);
        self.abilities.key_updates != KeyUpdates::Move
            && assigned.any(|item| {
                let old = value_hashes(shape.binding(access, item.column), arguments);
                let new = value_hashes(&item.value, arguments);
                !old.is_empty() && !new.is_empty() && old != new
            })
    }

    /// Whether a call compares an integer key with a literal such as `1.0`, to whose type the
    /// target then converts the key.
    pub(crate) fn converts_key(
        &self,
        shape: &Shape,
        access: &Access,
        arguments: &[String],
    ) -> bool {
        let is_decimal = |literal: &String| literal.contains('.') && literal.parse::<f64>().is_ok();
        let is_converted = |&column: &usize| {
            let parameters = match shape.binding(access, column) {
                Binding::Parameter(position) => core::slice::from_ref(position),
                Binding::List(positions) => positions,
                _ => &[],
            };
            self.table(access).columns[column].data_type.is_some_and(Type::is_integer)
                && parameters.iter().filter_map(|&position| arguments.get(position)).any(is_decimal)
        };
        self.abilities.joins == Joins::OnCoordinator
            && access.operation != Operation::Insert
            && self.sharding(access).is_some_and(|sharding| sharding.key.iter().any(is_converted))
    }

    /// Whether an UPDATE or an upsert may change the access's shard key.
    #[must_use]
    pub fn assigns_key(&self, access: &Access) -> bool {
        let key = self.sharding(access).map_or(&[][..], |sharding| &sharding.key);
        access.updated.iter().any(|column| key.contains(column))
    }
}
