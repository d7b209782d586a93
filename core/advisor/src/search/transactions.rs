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

use super::choices::Choice;
use super::profile::values;
use super::space::{Key, Space};
use super::statements::{Fanout, gives_column, writes_index};
use super::weights::{CROSS_SHARD_READ, TWO_PHASE_COMMIT};
use crate::access::{Access, Binding, Operation, Shape};
use crate::model::{Call, Placement};
use alloc::collections::BTreeMap;
use alloc::{vec, vec::Vec};
use shardlab_base::hash::mix;

/// One bit for each key value of a transaction. Bits are reused if there are too many values.
type Footprint = u128;
/// The bit for the shard of the unsharded tables.
const FIRST_SHARD: Footprint = 1;
/// The bit for the shard of a global index entry. All entries share it.
const INDEX_SHARD: Footprint = 2;
const RESERVED_BITS: usize = 2;
/// Cap on the distinct key values counted; this many almost always span several shards.
const MAX_COUNTED_VALUES: u32 = 10;

/// The sampled transactions that have the same footprints.
pub(super) struct Pattern {
    /// Each table with its footprint under each choice.
    pub tables: Vec<(usize, Vec<Footprint>)>,
    pub count: f64,
    /// The cost if they all span shards.
    pub penalty: f64,
}

impl Pattern {
    pub(super) fn cross_shard_probability(&self, state: &[usize], shards: f64) -> f64 {
        let all = self.tables.iter().fold(0, |all, (table, each)| all | each[state[*table]]);
        match Footprint::count_ones(all) {
            0 | 1 => 0.0,
            MAX_COUNTED_VALUES.. => 1.0,
            count => 1.0 - Fanout::of(count as usize, shards).single_shard_probability(shards),
        }
    }
}

/// Groups the sampled transactions into patterns. There are none unless the workload is traced.
pub(super) fn compile(space: &Space<'_>, choices: &[Vec<Choice>]) -> Vec<Pattern> {
    let profile = &space.profile;
    let sampled_calls: usize = profile.sample.iter().map(|it| it.len()).sum();
    let mut patterns: BTreeMap<_, (f64, f64)> = BTreeMap::new();
    for calls in profile.sample.iter().filter(|_| profile.input.workload.is_traced) {
        let touches: Vec<_> = calls.iter().flat_map(|it| touches(space, it)).collect();
        if touches.is_empty() {
            continue;
        }
        let is_read_only = touches.iter().all(|it| it.access.operation == Operation::Read);
        let rate = if is_read_only { CROSS_SHARD_READ } else { TWO_PHASE_COMMIT };
        let (count, penalty) = patterns.entry(footprints(space, choices, &touches)).or_default();
        *count += 1.0;
        // The cost of a lone statement already includes its fan-out.
        *penalty += rate * (calls.len() - 1) as f64 / sampled_calls as f64;
    }
    patterns
        .into_iter()
        .map(|(tables, (count, penalty))| Pattern { tables, count, penalty })
        .collect()
}

/// A table reference of one call.
pub(super) struct Touch<'a> {
    pub access: &'a Access,
    shape: &'a Shape,
    call: &'a Call,
}

pub(super) fn touches<'a>(space: &Space<'a>, call: &'a Call) -> Vec<Touch<'a>> {
    let Some(shape) = space.profile.shape(call) else { return Vec::new() };
    shape.accesses.iter().map(|access| Touch { access, shape, call }).collect()
}

impl Touch<'_> {
    /// The hashes of the key's values in this call. Returns `None` if the call does not give the
    /// key, and an empty list if the log does not show its value.
    pub(super) fn key_values(&self, key: &Key) -> Option<Vec<u64>> {
        let parts = key.columns.iter().map(|&column| {
            let binding = self.shape.binding(self.access, column);
            (*binding != Binding::Free).then(|| values(binding, self.call))
        });
        let combined = parts.reduce(|left, right| {
            let (left, right) = (left?, right?);
            let pairs = left.iter().cycle().zip(right.iter().cycle());
            Some(pairs.take(left.len().max(right.len())).map(|(a, b)| mix(*a) ^ b).collect())
        });
        combined.flatten().or((self.access.operation == Operation::Insert).then(Vec::new))
    }
}

/// Assigns bits to pairs of group and value.
#[derive(Default)]
struct Numbering(BTreeMap<(usize, u64), Footprint>);

impl Numbering {
    fn bit(&mut self, group: usize, value: u64) -> Footprint {
        let next = RESERVED_BITS + self.0.len() % (Footprint::BITS as usize - RESERVED_BITS);
        *self.0.entry((group, value)).or_insert(1 << next)
    }

    /// A generated or looked-up key is assumed to be the one that the transaction uses elsewhere.
    fn unknown(&mut self, group: usize) -> Footprint {
        let first = self.0.range((group, 0)..=(group, u64::MAX)).next().map(|it| *it.1);
        first.unwrap_or_else(|| self.bit(group, 0))
    }
}

/// For each table of one transaction, its footprint under each of its choices.
fn footprints(
    space: &Space<'_>,
    choices: &[Vec<Choice>],
    touches: &[Touch<'_>],
) -> Vec<(usize, Vec<Footprint>)> {
    let mut numbering = Numbering::default();
    let mut given_bits = |touch: &Touch<'_>, key: &Key| {
        Some(
            touch
                .key_values(key)?
                .into_iter()
                .fold(0, |all, it| all | numbering.bit(key.group, it)),
        )
    };
    let given: Vec<Vec<Option<Footprint>>> = touches
        .iter()
        .map(|touch| {
            space.keys[touch.access.table].iter().map(|it| given_bits(touch, it)).collect()
        })
        .collect();
    let mut tables = BTreeMap::new();
    for (Touch { access, shape, .. }, given) in touches.iter().zip(given) {
        let (keys, choices) = (&space.keys[access.table], &choices[access.table]);
        let each = tables.entry(access.table).or_insert_with(|| vec![0; choices.len()]);
        for (footprint, choice) in each.iter_mut().zip(choices) {
            let reads_index = choice.indexes.iter().any(|&it| gives_column(shape, access, it));
            *footprint |= match choice.key.map(|it| (keys[it].group, given[it])) {
                None if choice.placement == Placement::Unsharded => FIRST_SHARD,
                None if access.operation == Operation::Read => 0,
                Some((group, Some(0))) => numbering.unknown(group),
                Some((_, Some(bits))) => bits,
                Some((group, None)) if reads_index => INDEX_SHARD | numbering.unknown(group),
                // A scatter or a write to a reference table touches every shard.
                _ => Footprint::MAX,
            };
            if choice.indexes.iter().any(|&it| writes_index(access, it)) {
                *footprint |= INDEX_SHARD;
            }
        }
    }
    tables.into_iter().collect()
}
