//! Finds columns that hold the same identifier, from the values in the logged transactions.
//!
//! An application can relate two tables without any foreign key, shared name or join. It may read
//! `accounts` with `number = 7` and then, in the same transaction, `ledger` with `holder = 7`. If
//! that happens consistently and for several values, `domains` may unite the two columns into one
//! domain.
//!
//! For each pair of columns, this module counts the *matches*, which are the values that one
//! transaction gave to both. It also counts the *trials*, which are the values that could have
//! matched. For example, a transaction that gives 7 to one column and 7, 8 and 9 to the other has
//! one match in three trials. The columns *agree* if at least 70 % of the trials are matches, and
//! the matches have at least three distinct values.
//!
//! The parent module defines *domain*.

use super::domains::{Domains, can_identify};
use super::profile::Profile;
use crate::access::ColumnId;
use crate::model::Call;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use shardlab_routing::values::value_hashes;

/// Matches on fewer distinct values may be a coincidence.
const MIN_SHARED_VALUES: usize = 3;
/// The least share of the trials that must be matches.
const MIN_AGREEMENT: f64 = 0.7;
/// Bounds the work for a value, such as 0, that one transaction gives to many columns. Columns
/// that are further apart in ID order get a trial but no match, so the limit can hide an agreement
/// but never invent one.
const MAX_PARTNERS_PER_USE: usize = 12;

/// Two columns of different tables, with the lower ID on the left.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ColumnPair {
    pub left: ColumnId,
    pub right: ColumnId,
}

/// A value that a transaction gave to a column. Sorting puts the uses of one value side by side.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct ValueUse {
    hash: u64,
    column: ColumnId,
}

/// Maps a transaction's index in the sample to the number of distinct values it gave to a column.
type ValueCounts = BTreeMap<usize, usize>;

/// The pairs of columns that agree, but are not yet in the same domain.
pub(super) fn agreeing_columns(profile: &Profile<'_>, domains: &Domains) -> Vec<ColumnPair> {
    let mut counts: BTreeMap<ColumnId, ValueCounts> = BTreeMap::new();
    // For each pair, the hash of the value of each match.
    let mut matches: BTreeMap<ColumnPair, Vec<u64>> = BTreeMap::new();
    for (transaction, calls) in profile.sample.iter().enumerate() {
        let uses = value_uses(profile, calls);
        for (position, &ValueUse { hash, column: left }) in uses.iter().enumerate() {
            *counts.entry(left).or_default().entry(transaction).or_default() += 1;
            let partners = uses[position + 1..].iter().take_while(|other| other.hash == hash);
            for partner in partners.take(MAX_PARTNERS_PER_USE) {
                let right = partner.column;
                if left.table != right.table && domains.id(left) != domains.id(right) {
                    matches.entry(ColumnPair { left, right }).or_default().push(hash);
                }
            }
        }
    }

    let mut agreeing = Vec::new();
    for (pair, hashes) in matches {
        let shared_values = BTreeSet::from_iter(&hashes).len();
        let trials = count_trials(&counts[&pair.left], &counts[&pair.right]);
        let mostly_match = hashes.len() as f64 >= MIN_AGREEMENT * trials as f64;
        if shared_values >= MIN_SHARED_VALUES && mostly_match {
            agreeing.push(pair);
        }
    }
    agreeing
}

/// The values that one transaction gives to possible identifiers, sorted and without repetitions.
fn value_uses(profile: &Profile<'_>, calls: &[Call]) -> Vec<ValueUse> {
    let mut uses: Vec<ValueUse> = Vec::new();
    for call in calls {
        let Some(shape) = profile.shape(call) else { continue };
        for access in &shape.accesses {
            for equality in &access.equalities {
                let column = ColumnId { table: access.table, column: equality.column };
                if can_identify(profile, column) {
                    let hashes = value_hashes(&shape.classes[equality.class], &call.arguments);
                    uses.extend(hashes.into_iter().map(|hash| ValueUse { hash, column }));
                }
            }
        }
    }
    uses.sort_unstable();
    uses.dedup();
    uses
}

/// Each transaction that uses both columns counts with the larger of their numbers of values, so
/// that a long list does not agree with a single value merely by containing it.
fn count_trials(left: &ValueCounts, right: &ValueCounts) -> usize {
    let mut trials = 0;
    for (transaction, &left_values) in left {
        if let Some(&right_values) = right.get(transaction) {
            trials += left_values.max(right_values);
        }
    }
    trials
}
