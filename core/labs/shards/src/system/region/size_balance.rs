//! Evens out the sizes of stores in rounds, as MongoDB's balancer does.
//!
//! Unlike load, a region's size is not noisy and moves with it, so several migrations can be
//! planned at once. A round pairs the fullest store with the emptiest, and so on inwards, so that
//! each store takes part in at most one. The fuller store of a pair gives up its largest region
//! that is smaller than their difference.
//!
//! For example, stores of 90, 60, 50 and 10 MB form the pairs 90 and 10, and 60 and 50. With a
//! tolerated gap of 30 MB, only the first pair migrates a region.
//!
//! The `balance` module defines stores and owners. Here a region's `load` is its size in bytes.

use super::balance::{BalanceStep, RegionLoad};
use alloc::vec::Vec;

/// A step that evens out data size, with the sizes of its two stores before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SizeMove<R, S> {
    pub step: BalanceStep<R, S>,
    pub source_bytes: u64,
    pub target_bytes: u64,
}

/// Plans one round. A pair is skipped if its sizes differ by at most `gap` bytes, or if its source
/// has no nonempty region smaller than their difference.
pub fn size_balancing_round<R: Copy + Ord, S: Copy + Ord>(
    regions: &[RegionLoad<R, S>],
    stores: &[S],
    gap: u64,
) -> Vec<SizeMove<R, S>> {
    let regions_of = |store: S| regions.iter().filter(move |region| region.owner == store);
    let store_bytes = |store: S| regions_of(store).map(|region| region.load).sum::<u64>();
    let mut sizes: Vec<(u64, S)> =
        stores.iter().map(|store| (store_bytes(*store), *store)).collect();
    sizes.sort();
    let mut moves = Vec::new();
    for (&(target_bytes, to), &(source_bytes, from)) in sizes.iter().zip(sizes.iter().rev()) {
        if source_bytes <= target_bytes.saturating_add(gap) {
            break;
        }
        let difference = source_bytes - target_bytes;
        // A region as large as the difference would merely reverse the imbalance.
        let movable = regions_of(from).filter(|region| (1..difference).contains(&region.load));
        if let Some(largest) = movable.max_by_key(|region| region.load) {
            let step = BalanceStep { region: largest.id, from, to, moves_data: true };
            moves.push(SizeMove { step, source_bytes, target_bytes });
        }
    }
    moves
}
