//! Reduces the sampled transactions to the key values that they touch under each choice.
//!
//! A transaction can span shards even if each of its statements touches only one, as a transfer
//! between two accounts does. The search must detect this for many designs, so the work is done in
//! advance. Each pair of group and value in a transaction gets a bit, and each table gets a bit
//! set, its *footprint*, for each of its choices. Pricing a design is then an OR and a count of
//! bits.
//!
//! For example, the transfer sets two bits if accounts are sharded by their IDs, and spans two of
//! four shards with probability 3/4. Under a tenant key that both statements give the same value,
//! it sets one bit and is local. Transactions with equal footprints are priced together as a
//! `Pattern`.
//!
//! The patterns only steer the search. The report takes its share of cross-shard transactions from
//! the routing analysis, which is too slow to repeat for every design.
//!
//! The parent module defines groups, choices and states.

use super::choices::Choice;
use super::fanout::Fanout;
use super::space::{GroupValue, Key, Space};
use super::statements::gives_column;
use super::weights::{CROSS_SHARD_READ, TWO_PHASE_COMMIT};
use crate::access::{Access, Binding, Operation, Shape};
use crate::model::{Call, Placement};
use alloc::collections::BTreeMap;
use alloc::{vec, vec::Vec};
use shardlab_routing::values::key_hashes;

/// One bit for each key value of a transaction. Bits are reused if there are too many values.
type Footprint = u128;
/// The bit for the shard of the unsharded tables.
const FIRST_SHARD: Footprint = 1;
/// The bit for the shard of a global index entry. All entries share it.
const INDEX_SHARD: Footprint = 2;
/// The number of low bits that the two constants above occupy.
const RESERVED_BITS: usize = 2;
const EVERY_SHARD: Footprint = Footprint::MAX;
/// A transaction with this many distinct key values almost always spans several shards.
const MAX_COUNTED_VALUES: u32 = 10;

/// The sampled transactions that have the same footprints.
pub(super) struct Pattern {
    pub tables: Vec<TableFootprints>,
    /// The amount that they add to the objective if they all span shards.
    pub penalty: f64,
}

/// The key values that one transaction touches in one table.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TableFootprints {
    pub table: usize,
    /// The footprint under each of the table's choices.
    by_choice: Vec<Footprint>,
}

/// One access of one sampled call, which together show the values that reach a table.
pub(super) struct SampledAccess<'a> {
    pub access: &'a Access,
    shape: &'a Shape,
    call: &'a Call,
}

/// The values that a sampled call has for a shard key. `T` represents them, as hashes or as bits.
#[derive(Clone, Copy)]
pub(super) enum KeyValues<T> {
    /// The call does not give the key.
    NotGiven,
    /// The call gives the key, but the log does not show the value, as with a default.
    NotShown,
    /// The log shows at least one value.
    Shown(T),
}

impl Pattern {
    /// The probability that a transaction of this pattern spans shards under a design.
    pub(super) fn cross_shard_probability(&self, state: &[usize], shards: f64) -> f64 {
        let mut touched: Footprint = 0;
        for footprints in &self.tables {
            touched |= footprints.by_choice[state[footprints.table]];
        }
        match touched.count_ones() {
            0 | 1 => 0.0,
            MAX_COUNTED_VALUES.. => 1.0,
            values => 1.0 - Fanout::of(values as usize, shards).single_shard_probability(shards),
        }
    }
}

/// Groups the sampled transactions into patterns. There are none unless the workload is traced.
/// `choices` has the choices of each table.
pub(super) fn compile(space: &Space<'_>, choices: &[Vec<Choice>]) -> Vec<Pattern> {
    let profile = &space.profile;
    if !profile.is_traced() {
        return Vec::new();
    }
    let sampled_calls: usize = profile.sample.iter().map(|calls| calls.len()).sum();
    let mut patterns: BTreeMap<Vec<TableFootprints>, f64> = BTreeMap::new();
    for calls in &profile.sample {
        let accesses: Vec<_> =
            calls.iter().flat_map(|call| sampled_accesses(space, call)).collect();
        if accesses.is_empty() {
            continue;
        }
        let is_read_only =
            accesses.iter().all(|sampled| sampled.access.operation == Operation::Read);
        let rate = if is_read_only { CROSS_SHARD_READ } else { TWO_PHASE_COMMIT };
        let penalty = patterns.entry(footprints(space, choices, &accesses)).or_default();
        // The first call is free, because the cost of a lone statement includes its fan-out. The
        // objective is a mean per call, hence the division by all calls of the sample.
        *penalty += rate * (calls.len() - 1) as f64 / sampled_calls as f64;
    }
    patterns.into_iter().map(|(tables, penalty)| Pattern { tables, penalty }).collect()
}

/// The accesses of a call; none if its template was not understood.
pub(super) fn sampled_accesses<'a>(space: &Space<'a>, call: &'a Call) -> Vec<SampledAccess<'a>> {
    let Some(shape) = space.profile.shape(call) else { return Vec::new() };
    shape.accesses.iter().map(|access| SampledAccess { access, shape, call }).collect()
}

impl SampledAccess<'_> {
    /// The hashes of the key's values in this call.
    pub(super) fn key_values(&self, key: &Key) -> KeyValues<Vec<u64>> {
        match self.bound_values(&key.columns) {
            Some(hashes) if hashes.is_empty() => KeyValues::NotShown,
            Some(hashes) => KeyValues::Shown(hashes),
            // An INSERT always supplies the key, even a backfilled one that the log cannot show.
            None if self.access.operation == Operation::Insert => KeyValues::NotShown,
            None => KeyValues::NotGiven,
        }
    }

    /// One hash for each row of values that the call gives to `columns`. Returns `None` if there
    /// are no columns, or if one of them is free.
    fn bound_values(&self, columns: &[usize]) -> Option<Vec<u64>> {
        let classes: Vec<usize> =
            columns.iter().map(|&column| self.access.class_of(column)).collect::<Option<_>>()?;
        let is_given = !columns.is_empty()
            && classes.iter().all(|&class| self.shape.classes[class] != Binding::Free);
        is_given.then(|| key_hashes(self.shape, &classes, &self.call.arguments))
    }
}

/// Assigns bits to the key values of one transaction, in the order in which they occur.
#[derive(Default)]
struct Numbering {
    bits: BTreeMap<GroupValue, Footprint>,
}

impl Numbering {
    fn bit(&mut self, value: GroupValue) -> Footprint {
        let available = Footprint::BITS as usize - RESERVED_BITS;
        let next = RESERVED_BITS + self.bits.len() % available;
        *self.bits.entry(value).or_insert(1 << next)
    }

    /// The bits of the values that an access gives to a key.
    fn given_bits(
        &mut self,
        space: &Space<'_>,
        sampled: &SampledAccess<'_>,
        key: &Key,
    ) -> KeyValues<Footprint> {
        match sampled.key_values(key) {
            KeyValues::NotGiven => KeyValues::NotGiven,
            KeyValues::NotShown => KeyValues::NotShown,
            KeyValues::Shown(hashes) => {
                let group = colocation(space, sampled.access.table, key);
                let mut footprint: Footprint = 0;
                for hash in hashes {
                    footprint |= self.bit(GroupValue { group, hash });
                }
                KeyValues::Shown(footprint)
            }
        }
    }

    /// The bit for a generated or looked-up key, whose value the log does not show. It is assumed
    /// to be one that the transaction uses elsewhere in the group, if there is any.
    fn unknown_bit(&mut self, group: usize) -> Footprint {
        let lowest = GroupValue { group, hash: 0 };
        let highest = GroupValue { group, hash: u64::MAX };
        let known = self.bits.range(lowest..=highest).next().map(|(_, &bit)| bit);
        // Otherwise the hash 0 stands in for the value, and later unknown values find it.
        known.unwrap_or_else(|| self.bit(lowest))
    }
}

/// The group within which equal values of a table's key share a shard. If the target does not
/// co-locate tables, each pair of table and group gets a number of its own, so that equal values in
/// different tables set different bits.
fn colocation(space: &Space<'_>, table: usize, key: &Key) -> usize {
    let colocates = space.profile.abilities().colocates_tables;
    if colocates { key.group } else { table * space.groups.len() + key.group }
}

/// The footprints of each table that one transaction uses, ordered by table.
fn footprints(
    space: &Space<'_>,
    choices: &[Vec<Choice>],
    accesses: &[SampledAccess<'_>],
) -> Vec<TableFootprints> {
    // All shown values are numbered first, so that an unknown one can be matched with a later one.
    let mut numbering = Numbering::default();
    let mut given_by_access: Vec<Vec<KeyValues<Footprint>>> = Vec::new();
    for sampled in accesses {
        let keys = space.keys[sampled.access.table].iter();
        given_by_access.push(keys.map(|key| numbering.given_bits(space, sampled, key)).collect());
    }

    let mut by_table: BTreeMap<usize, Vec<Footprint>> = BTreeMap::new();
    for (sampled, given_by_key) in accesses.iter().zip(&given_by_access) {
        let table = sampled.access.table;
        let by_choice = by_table.entry(table).or_insert_with(|| vec![0; choices[table].len()]);
        for (footprint, choice) in by_choice.iter_mut().zip(&choices[table]) {
            *footprint |= match choice.key {
                Some(key) => {
                    let group = colocation(space, table, &space.keys[table][key]);
                    sharded_footprint(&mut numbering, sampled, choice, group, given_by_key[key])
                }
                None if choice.placement == Placement::Unsharded => FIRST_SHARD,
                // A reference table is read on any shard, but written on all.
                None if sampled.access.operation == Operation::Read => 0,
                // The writes to a static copy are taken for seed data, which production lacks.
                None if choice.is_static_copy => 0,
                None => EVERY_SHARD,
            };
        }
    }
    by_table.into_iter().map(|(table, by_choice)| TableFootprints { table, by_choice }).collect()
}

/// The footprint of one access under a choice whose key is in `group`. `given` is the result of
/// `Numbering::given_bits` for that key.
fn sharded_footprint(
    numbering: &mut Numbering,
    sampled: &SampledAccess<'_>,
    choice: &Choice,
    group: usize,
    given: KeyValues<Footprint>,
) -> Footprint {
    let (shape, access) = (sampled.shape, sampled.access);
    let can_read_index = choice.indexes.iter().any(|&column| gives_column(shape, access, column));
    let rows = match given {
        KeyValues::Shown(bits) => bits,
        KeyValues::NotShown => numbering.unknown_bit(group),
        KeyValues::NotGiven if can_read_index => INDEX_SHARD | numbering.unknown_bit(group),
        KeyValues::NotGiven => EVERY_SHARD,
    };
    let changes_index = choice.indexes.iter().any(|&column| access.writes_any(&[column]));
    if changes_index { rows | INDEX_SHARD } else { rows }
}
