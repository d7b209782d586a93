//! Moves nodes along a circle so that they do not overlap.
//!
//! A node with a single token is drawn at that token's angle, but hashing can put two tokens almost
//! on top of each other. Neighbors that are too close therefore repel each other until there is
//! room. For example, with a gap of 0.4 radians, nodes at 1.0 and 1.1 move to 0.85 and 1.25.

use std::f64::consts::TAU;

/// Moves the `preferred` angles until neighbors are at least `gap` radians apart, preserving their
/// cyclic order. The gap is capped just below even spacing, so that a solution exists. The number
/// of passes is limited, so a large crowd may remain somewhat closer.
///
/// The input must lie in `0..TAU`, in any order. A result may lie outside that range.
#[must_use]
pub fn spread_angles(preferred: &[f64], gap: f64) -> Vec<f64> {
    const MAX_ITERATIONS: usize = 200;
    let count = preferred.len();
    if count < 2 {
        return preferred.to_vec();
    }
    let gap = gap.min(TAU / count as f64 * 0.999);
    // `order` lists the input's indexes clockwise, and `angles` is in that order.
    let mut order: Vec<usize> = (0..count).collect();
    order.sort_by(|a, b| preferred[*a].total_cmp(&preferred[*b]));
    let mut angles: Vec<f64> =
        order.iter().map(|&index| preferred[index].rem_euclid(TAU)).collect();
    // Push each crowded pair apart equally. That can crowd their other neighbors, so repeat until
    // nothing moves.
    for _ in 0..MAX_ITERATIONS {
        let mut moved = false;
        for left in 0..count {
            let right = (left + 1) % count;
            // The last angle's neighbor is the first, one turn later.
            let wrap = if right == 0 { TAU } else { 0.0 };
            let space = angles[right] + wrap - angles[left];
            if space < gap - 1e-9 {
                let shift = (gap - space) / 2.0;
                angles[left] -= shift;
                angles[right] += shift;
                moved = true;
            }
        }
        if !moved {
            break;
        }
    }
    let mut result = vec![0.0; count];
    for (rank, &index) in order.iter().enumerate() {
        result[index] = angles[rank];
    }
    result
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
        let result = spread_angles(&[0.0; 12], 1.0);
        assert_eq!(result.len(), 12);
    }
}
