//! Compares the key values of calls.
//!
//! A shape says which parameters give a shard key, and a call's arguments say which values they
//! have. Only the equality of those values matters, so each is reduced to a hash. The hashes are
//! unrelated to the one with which a target places rows.
//!
//! Arguments are SQL literals, such as `7`, `'x'` or `'{1,2}'`, and the first is that of `$1`.

use crate::shape::{Binding, Shape};
use alloc::{collections::BTreeMap, string::String, vec::Vec};
use shardlab_base::hash::{fnv1a_64, mix};

/// Further values of a list or an array are ignored, and so are further bytes of a long value.
const MAX_LIST_VALUES: usize = 64;
const MAX_HASHED_BYTES: usize = 256;

/// The hashes of the distinct values that a call gives to a binding; empty if they are unknown.
#[must_use]
pub fn value_hashes(binding: &Binding, arguments: &[String]) -> Vec<u64> {
    sorted_distinct(hashes_in_written_order(binding, arguments))
}

/// The hashes of the distinct values that a call gives to a key, from the classes of its columns.
/// The result is empty if the values of any column are unknown.
///
/// The lists of one predicate are paired by position, so `(a, b) IN ((1, 5), (2, 6))` gives two
/// keys. Those of different predicates are multiplied, so `a IN (1, 2) AND b IN (5, 6)` gives four.
#[must_use]
pub fn key_hashes(shape: &Shape, classes: &[usize], arguments: &[String]) -> Vec<u64> {
    // A key's hash is the XOR of one hash for each column, so that it does not depend on how the
    // columns are divided among the predicates.
    let mut rows_by_predicate: BTreeMap<Option<usize>, Vec<u64>> = BTreeMap::new();
    for (position, &class) in classes.iter().enumerate() {
        let mut hashes = match &shape.classes[class] {
            Binding::Computed(count) => computed_hashes(*count, arguments),
            binding => hashes_in_written_order(binding, arguments),
        };
        // Each column is mixed a different number of times, which tells (1, 2) from (2, 1).
        for hash in &mut hashes {
            *hash = (position + 1..classes.len()).fold(*hash, |hash, _| mix(hash));
        }
        let rows = rows_by_predicate.entry(shape.predicates[class]);
        rows.and_modify(|rows| *rows = hash_pairs(rows, &hashes)).or_insert(hashes);
    }
    let factors = rows_by_predicate.into_values().map(sorted_distinct);
    factors.reduce(|left, right| hash_product(&left, &right)).unwrap_or_default()
}

/// Stand-ins for `count` distinct values that a call computes from its arguments. The log does not
/// show those values, but calls with equal arguments compute the same ones.
fn computed_hashes(count: usize, arguments: &[String]) -> Vec<u64> {
    let hashes = arguments.iter().map(|argument| hash_literal(argument));
    let seed = hashes.fold(0, |seed, hash| mix(seed ^ hash));
    (0..count.min(MAX_LIST_VALUES) as u64).map(|position| mix(seed ^ position)).collect()
}

/// Combines two lists of hashes by position. The shorter list is repeated, so that one tenant with
/// three order numbers gives three keys. The result is empty if either list is.
fn hash_pairs(left: &[u64], right: &[u64]) -> Vec<u64> {
    let pairs = left.iter().cycle().zip(right.iter().cycle());
    pairs.take(left.len().max(right.len())).map(|(first, second)| first ^ second).collect()
}

/// Combines each hash of `left` with each of `right`.
fn hash_product(left: &[u64], right: &[u64]) -> Vec<u64> {
    let product = left.iter().flat_map(|first| right.iter().map(move |second| first ^ second));
    sorted_distinct(product.take(MAX_LIST_VALUES).collect())
}

fn sorted_distinct(mut hashes: Vec<u64>) -> Vec<u64> {
    hashes.sort_unstable();
    hashes.dedup();
    hashes
}

fn hashes_in_written_order(binding: &Binding, arguments: &[String]) -> Vec<u64> {
    let argument = |position: &usize| arguments.get(*position).map(String::as_str);
    let literals: Vec<&str> = match binding {
        Binding::Free | Binding::Constant | Binding::Computed(_) => Vec::new(),
        Binding::Parameter(position) => argument(position).into_iter().collect(),
        Binding::List(list) => list.iter().filter_map(argument).take(MAX_LIST_VALUES).collect(),
        Binding::Array(position) => match argument(position) {
            Some(array) => array.split(',').take(MAX_LIST_VALUES).collect(),
            None => Vec::new(),
        },
    };
    literals.into_iter().map(hash_literal).collect()
}

/// Hashes a value without its quotes or array brackets, so that `'7'` and `7` agree.
#[must_use]
pub fn hash_literal(literal: &str) -> u64 {
    let text = literal.trim_start_matches("ARRAY[").trim_matches(['\'', '"', '{', '}', ']', ' ']);
    fnv1a_64(&text.as_bytes()[..text.len().min(MAX_HASHED_BYTES)])
}
