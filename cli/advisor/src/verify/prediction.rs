//! Turns the plan of a call into the shards on which each table should be used.
//!
//! The routing analysis has already decided how each table is reached, and this module decides
//! nothing further. It only hashes the key values of the plan's steps with the target's function.
//! For example, if the step for `orders` has the key `$1`, and the call's argument 7 hashes to
//! shard 2, then `orders` must be used on shard 2 and nowhere else.
//!
//! Some keys cannot be hashed, because the server computes them. Each of those may add one shard.
//! The prediction also notes where an `Exception` could apply to a table.

use super::call::PlannedCall;
use super::generated_keys::KeyUse;
use super::{Exception, Experiment, Shards};
use shardlab_routing::shape::{Access, Operation};
use shardlab_routing::{Keys, Reach, Router, SideEffectKind};
use shardlab_sql::Value;
use shardlab_sql::catalog::Table;
use shardlab_sql::shard::ShardingRule;
use std::collections::{BTreeMap, BTreeSet};

/// The expected use of the shards by one call.
#[derive(Default)]
pub(super) struct Prediction {
    /// By the position of the table in the schema. A reference table that is only read is absent,
    /// because the coordinator reads its own copy.
    pub(super) tables: BTreeMap<usize, TableShards>,
    pub(super) index_write: IndexWrite,
    /// The places that the call needs. Each of them gets its shard independently of the others.
    pub(super) places: BTreeSet<Place>,
    pub(super) key_uses: Vec<KeyUse>,
    /// Whether the number of keys depends on the rows, as it does in INSERT … SELECT.
    pub(super) depends_on_rows: bool,
}

/// The shards on which a call should use one table.
#[derive(Default)]
pub(super) struct TableShards {
    /// The shards that must be used, such as those to which the given keys hash.
    pub(super) known: Shards,
    /// The number of further shards that keys with unknown values may reach.
    pub(super) unknown: usize,
    pub(super) is_sharded: bool,
    pub(super) is_written: bool,
    /// The exception under which the call may use only some of the `known` shards.
    pub(super) may_narrow: Option<Exception>,
    /// The exception under which the call may use every shard.
    pub(super) may_scatter: Option<Exception>,
}

/// Whether a call should write a lookup table.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum IndexWrite {
    #[default]
    Never,
    /// A row may keep its indexed value, or have NULL there, for which no entry exists.
    Possible,
    /// Every row that the call inserts or deletes has an entry.
    ForEachRow,
}

/// Something that is assigned to a shard as a whole, such as one key value. Different places share
/// a shard only by chance.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Place {
    /// The shard that holds the unsharded tables.
    FirstShard,
    /// A key value in a group of co-located tables, which `Router::colocation` numbers.
    Key { group: Option<usize>, value: Vec<Value> },
    /// A key that the server computes, identified by its classes and the call's arguments.
    ComputedKey { group: Option<usize>, classes: Vec<usize>, arguments: Vec<String> },
    /// The entries of a global index, identified by the call's arguments.
    IndexEntry(Vec<String>),
}

/// The key values that lookup joins have fetched, by the position of the access that uses them.
/// Only the replay on MongoDB has any, because it performs the joins itself.
pub(super) type SuppliedKeys = BTreeMap<usize, Vec<Value>>;

/// A prediction under construction.
struct Predictor<'a> {
    experiment: &'a Experiment<'a>,
    router: Router<'a>,
    call: &'a PlannedCall<'a>,
    prediction: Prediction,
}

/// Predicts the shards of each table from the steps of the call's plan and from its side effects.
pub(super) fn predict(
    experiment: &Experiment<'_>,
    call: &PlannedCall<'_>,
    supplied: &SuppliedKeys,
) -> Prediction {
    let router = experiment.router();
    let mut predictor = Predictor { experiment, router, call, prediction: Prediction::default() };
    for (position, access) in call.shape.accesses.iter().enumerate() {
        predictor.add_step(access, call.plan.steps[position].reach, supplied.get(&position));
    }
    for effect in &call.plan.side_effects {
        predictor.add_side_effect(&call.shape.accesses[effect.access], &effect.kind);
    }
    predictor.prediction
}

impl<'a> Predictor<'a> {
    fn shard_count(&self) -> usize {
        self.experiment.advisor.options.shards
    }

    fn key_columns(&self, access: &Access) -> &'a [usize] {
        self.router.layout.table(access.table).sharding().map_or(&[], |sharding| &sharding.key)
    }

    /// The simulator's table, unless the simulator lacks the target's hash for its key.
    fn hashed_table(&self, access: &Access) -> Option<&'a Table> {
        let table = self.experiment.table_at(access.table).ok()?;
        (table.sharding.rule != ShardingRule::Hash).then_some(&**table)
    }

    fn shards_of(&mut self, access: &Access) -> &mut TableShards {
        let is_sharded = !self.key_columns(access).is_empty();
        let shards = self.prediction.tables.entry(access.table).or_default();
        shards.is_sharded = is_sharded;
        shards.is_written |= access.operation != Operation::Read;
        shards
    }

    fn add_step(&mut self, access: &Access, reach: Reach, supplied: Option<&Vec<Value>>) {
        let shard_count = self.shard_count();
        match (reach, supplied) {
            (Reach::AnyShard, _) => {}
            (Reach::FirstShard, _) => {
                self.shards_of(access).known.insert(0);
                self.prediction.places.insert(Place::FirstShard);
            }
            (Reach::Key(keys), _) => self.add_given_keys(access, keys),
            (Reach::EveryShard { .. }, _) => self.add_scatter(access),
            (Reach::Join { keys, .. }, Some(values)) => {
                self.prediction.depends_on_rows |= keys == Keys::Several;
                self.add_keys(access, values.iter().map(|value| vec![value.clone()]).collect());
            }
            (Reach::Join { keys: Keys::One, .. } | Reach::Index { keys: Keys::One, .. }, _) => {
                self.shards_of(access).unknown += 1;
            }
            // The shards depend on the rows, so any of them is allowed. A co-located access should
            // also stay on the shards of the table that it is joined with.
            // `Comparison::one_shard_verdict` checks that if the route is one shard.
            _ => {
                self.prediction.depends_on_rows |= reach != Reach::Colocated;
                self.shards_of(access).unknown = shard_count;
            }
        }
    }

    /// Expects an access on every shard. If the statement tests the key for NULL or gives it under
    /// an OR, the server may be able to skip some shards.
    fn add_scatter(&mut self, access: &Access) {
        let is_optional =
            self.key_columns(access).iter().any(|column| access.optional.contains(column));
        let exception = is_optional.then_some(Exception::OptionalFilter);
        let every_shard = 0..self.shard_count();
        let shards = self.shards_of(access);
        shards.known.extend(every_shard);
        shards.may_narrow = shards.may_narrow.or(exception);
    }

    /// Expects an access on the shards of the keys that the statement gives.
    fn add_given_keys(&mut self, access: &Access, count: Keys) {
        let (shape, columns) = (&self.call.shape, self.key_columns(access));
        let classes = self.router.given_classes(shape, access, columns).unwrap_or_default();
        let Some(keys) = self.key_values(access, &classes) else {
            return self.add_computed_key(access, classes, count);
        };
        let is_insert = access.operation == Operation::Insert;
        let constants = access.constants.iter();
        let conditions = constants.filter(|constant| columns.contains(&constant.column)).count();
        // A listed key may go unused. An INSERT that involves other tables may produce no row for
        // it, and a second condition on the key may rule it out.
        let may_narrow = if is_insert {
            (shape.accesses.len() > 1).then_some(Exception::NoRow)
        } else {
            (count == Keys::Several && conditions > columns.len())
                .then_some(Exception::Contradiction)
        };
        // If all listed keys agree in one column, as `(1, 5)` and `(1, 6)` do, PostgreSQL may fail
        // to prune the partitions, and then asks every shard.
        let is_repeated = |part: usize| keys.windows(2).all(|pair| pair[0][part] == pair[1][part]);
        let repeats_part = !is_insert
            && count == Keys::Several
            && columns.len() > 1
            && (0..columns.len()).any(is_repeated);

        self.add_keys(access, keys);
        let shards = self.shards_of(access);
        shards.may_narrow = shards.may_narrow.or(may_narrow);
        shards.may_scatter =
            shards.may_scatter.or(repeats_part.then_some(Exception::RepeatedKeyPart));
    }

    /// The key values that the call gives, from one class for each column of the key. Returns
    /// `None` if they cannot be hashed. Lists are paired by position, and a single value is
    /// repeated. For example, the value 1 and the list `5, 6` give the keys `(1, 5)` and `(1, 6)`.
    fn key_values(&self, access: &Access, classes: &[usize]) -> Option<Vec<Vec<Value>>> {
        let table = self.hashed_table(access)?;
        let mut parts = Vec::new();
        for (&class, &column) in classes.iter().zip(self.key_columns(access)) {
            parts.push(self.call.values(class, table.columns[column].data_type)?);
        }
        let rows = parts.iter().map(Vec::len).max()?;
        let is_aligned = parts.iter().all(|values| [1, rows].contains(&values.len()));
        let key =
            |row: usize| parts.iter().map(|values| values[row % values.len()].clone()).collect();
        is_aligned.then(|| (0..rows).map(key).collect())
    }

    fn add_keys(&mut self, access: &Access, mut keys: Vec<Vec<Value>>) {
        let (shard_count, group) = (self.shard_count(), self.router.colocation(access.table));
        let Some(table) = self.hashed_table(access) else {
            self.shards_of(access).unknown += keys.len();
            return;
        };
        // A comparison with NULL matches nothing, whereas a new row with a NULL key has a shard.
        if access.operation != Operation::Insert {
            keys.retain(|key| !key.iter().any(Value::is_null));
        }
        let hashed = keys.iter().map(|key| table.sharding.rule.shard(key, shard_count));
        self.shards_of(access).known.extend(hashed);
        for place in keys.into_iter().map(|value| Place::Key { group, value }) {
            self.prediction.places.insert(place.clone());
            self.prediction.key_uses.push(KeyUse::Named { table: access.table, place });
        }
    }

    /// Allows for keys whose values are unknown here. One such key may add one shard, and several
    /// may reach any number of shards.
    fn add_computed_key(&mut self, access: &Access, classes: Vec<usize>, count: Keys) {
        let further_shards = if count == Keys::One { 1 } else { self.shard_count() };
        self.shards_of(access).unknown += further_shards;
        let group = self.router.colocation(access.table);
        if access.operation == Operation::Insert {
            self.prediction.key_uses.push(KeyUse::Generated { table: access.table, group });
        }
        let arguments = self.call.statement.arguments.clone();
        self.prediction.places.insert(Place::ComputedKey { group, classes, arguments });
    }

    fn add_side_effect(&mut self, access: &Access, kind: &SideEffectKind) {
        match kind {
            SideEffectKind::WriteCopies => {
                let every_shard = 0..self.shard_count();
                self.shards_of(access).known.extend(every_shard);
            }
            SideEffectKind::WriteIndex(columns) | SideEffectKind::CheckUnique(columns) => {
                let declared = &self.experiment.advisor.input.schema.tables[access.table].columns;
                let is_not_null =
                    |column: &usize| declared.get(*column).is_some_and(|column| column.not_null);
                let is_certain =
                    access.operation != Operation::Update && columns.iter().all(is_not_null);
                let write = if is_certain { IndexWrite::ForEachRow } else { IndexWrite::Possible };
                self.prediction.index_write = self.prediction.index_write.max(write);
                let arguments = self.call.statement.arguments.clone();
                self.prediction.places.insert(Place::IndexEntry(arguments));
            }
            // Neither target that `verify` can run does these by itself, so they allow no shard.
            SideEffectKind::MoveRow
            | SideEffectKind::CheckParent(_)
            | SideEffectKind::CheckChildren(_)
            | SideEffectKind::Cascade(_) => {}
        }
    }
}
