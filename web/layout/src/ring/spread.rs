//! Moves nodes along a circle so that they do not overlap.
//!
//! A node with a single token is drawn at that token's angle, but hashing can put two tokens almost
//! on top of each other. Neighbors that are too close therefore form a *crowd*, whose members are
//! spaced evenly around their mean angle. That can bring two crowds too close, which then merge
//! (the pool-adjacent-violators algorithm). For example, with a gap of 0.4 radians, nodes at 1.0
//! and 1.1 move to 0.85 and 1.25.

use std::f64::consts::TAU;

/// The largest gap as a share of even spacing. The slack absorbs rounding errors.
const MAX_GAP_SHARE: f64 = 0.999;

/// Consecutive nodes that are exactly one gap apart.
struct Crowd {
    /// The clockwise rank of the first member.
    first_rank: usize,
    first_angle: f64,
    len: usize,
}

/// Moves the `preferred` angles until neighbors are at least `gap` radians apart, preserving their
/// cyclic order. The gap is capped just below even spacing, so that a solution exists.
///
/// The input must lie in `0..TAU`, in any order. A result may lie outside that range.
#[must_use]
pub fn spread_angles(preferred: &[f64], gap: f64) -> Vec<f64> {
    let count = preferred.len();
    if count < 2 {
        return preferred.to_vec();
    }
    let gap = gap.min(TAU / count as f64 * MAX_GAP_SHARE);
    // `order` lists the input's indexes clockwise.
    let mut order: Vec<usize> = (0..count).collect();
    order.sort_by(|left, right| preferred[*left].total_cmp(&preferred[*right]));
    let alone =
        |rank: usize| Crowd { first_rank: rank, first_angle: preferred[order[rank]], len: 1 };
    let mut crowds: Vec<Crowd> = (0..count).map(alone).collect();
    while merge_one_pair(&mut crowds, gap) {}
    let mut result = vec![0.0; count];
    for crowd in crowds {
        for member in 0..crowd.len {
            let rank = crowd.first_rank + member;
            let wrap = if rank >= count { TAU } else { 0.0 };
            result[order[rank % count]] = crowd.first_angle + member as f64 * gap - wrap;
        }
    }
    result
}

/// Merges two neighboring crowds that are too close. Returns false if there are none.
fn merge_one_pair(crowds: &mut Vec<Crowd>, gap: f64) -> bool {
    for left in 0..crowds.len() {
        let right = (left + 1) % crowds.len();
        // The last crowd's neighbor is the first, one turn later.
        let wrap = if right == 0 { TAU } else { 0.0 };
        let next_free_angle = crowds[left].first_angle + crowds[left].len as f64 * gap;
        let overlap = next_free_angle - (crowds[right].first_angle + wrap);
        if overlap > 0.0 {
            let joining = crowds[right].len;
            let merged = &mut crowds[left];
            merged.len += joining;
            // Each side yields in proportion to the other's size, which preserves the mean angle.
            merged.first_angle -= overlap * joining as f64 / merged.len as f64;
            crowds.remove(right);
            return true;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spread_keeps_the_order_and_the_gap() {
        let result = spread_angles(&[0.1, 0.11, 0.12, 6.2], 0.4);
        let mut sorted = result.clone();
        sorted.sort_by(f64::total_cmp);
        for pair in sorted.windows(2) {
            assert!(pair[1] - pair[0] > 0.39, "{sorted:?}");
        }
        assert!(sorted[0] + TAU - sorted[3] > 0.39, "{sorted:?}");
        assert!(result[0] < result[1] && result[1] < result[2]);
    }

    #[test]
    fn spread_keeps_all_angles_when_the_gap_cannot_fit() {
        let result = spread_angles(&[0.0; 64], 1.0);
        assert_eq!(result.len(), 64);
        assert!(result.windows(2).all(|pair| pair[1] - pair[0] > 0.99 * TAU / 64.0));
    }
}
