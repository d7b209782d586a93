//! Hash ring geometry: ownership slices, node angles and SVG paths.
//!
//! An *owner* is a node index, and a *position* is a 64-bit hash. Angles run clockwise from twelve
//! o'clock.

use std::f64::consts::TAU;
use std::fmt::Write as _;

use super::point::{Point, format_px, push_fixed, ring_angle};

/// A clockwise arc with one owner, in radians. The angles may lie outside `0..TAU`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct RingSlice {
    pub start: f64,
    pub end: f64,
    pub owner: usize,
}

/// `tokens` are (position, owner), sorted by position. Each token owns the arc that ends at it.
/// Adjacent arcs with the same owner are merged.
#[must_use]
pub fn token_slices(tokens: &[(u64, usize)]) -> Vec<RingSlice> {
    let Some(&(last, _)) = tokens.last() else { return Vec::new() };
    if tokens.len() == 1 {
        return vec![RingSlice { start: 0.0, end: TAU, owner: tokens[0].1 }];
    }
    let mut result: Vec<RingSlice> = Vec::with_capacity(tokens.len());
    let mut previous = ring_angle(last) - TAU;
    for &(position, owner) in tokens {
        let end = ring_angle(position);
        match result.last_mut() {
            Some(slice) if slice.owner == owner => slice.end = end,
            _ => result.push(RingSlice { start: previous, end, owner }),
        }
        previous = end;
    }
    result
}

/// One slice per owner, proportional to its share.
#[must_use]
pub fn weighted_slices(shares: &[u32]) -> Vec<RingSlice> {
    let partitions: Vec<(usize, u32)> = shares.iter().copied().enumerate().collect();
    partition_slices(&partitions)
}

/// Consecutive slices from (owner, width) pairs.
#[must_use]
pub fn partition_slices(partitions: &[(usize, u32)]) -> Vec<RingSlice> {
    let total: u64 = partitions.iter().map(|(_, width)| u64::from(*width)).sum();
    let step = TAU / total.max(1) as f64;
    let mut end = 0.0;
    let owned = partitions.iter().filter(|(_, width)| *width > 0);
    owned
        .map(|(owner, width)| {
            let start = end;
            end += step * f64::from(*width);
            RingSlice { start, end, owner: *owner }
        })
        .collect()
}

/// The angle reached by walking `fraction` (0 to 1) of the way through `owner`'s slices, as if they
/// were laid end to end.
#[must_use]
pub fn angle_within(slices: &[RingSlice], owner: usize, fraction: f64) -> f64 {
    let owned = || slices.iter().filter(|slice| slice.owner == owner);
    let mut remaining = fraction * owned().map(|slice| slice.end - slice.start).sum::<f64>();
    for slice in owned() {
        let width = slice.end - slice.start;
        if remaining <= width {
            // Use only the middle 94% of the slice, so that the owner is unambiguous.
            return slice.start + width * 0.03 + remaining * 0.94;
        }
        remaining -= width;
    }
    owned().next_back().map_or(0.0, |slice| slice.end)
}

#[must_use]
pub fn owned_fraction(slices: &[RingSlice], owner: usize) -> f64 {
    slices
        .iter()
        .filter(|slice| slice.owner == owner)
        .map(|slice| slice.end - slice.start)
        .sum::<f64>()
        / TAU
}

/// An SVG path of `owner`'s sectors of the band, the annulus that shows ownership.
#[must_use]
pub fn band_path(
    slices: &[RingSlice],
    owner: usize,
    center: Point,
    inner_radius: f64,
    outer_radius: f64,
) -> String {
    let mut path = String::new();
    for slice in slices.iter().filter(|slice| slice.owner == owner) {
        push_sector(&mut path, center, inner_radius, outer_radius, slice.start, slice.end);
    }
    path
}

/// Appends one sector of a band to a path, unless it is thinner than a twentieth of a pixel.
pub fn push_sector(
    path: &mut String,
    center: Point,
    inner_radius: f64,
    outer_radius: f64,
    start: f64,
    end: f64,
) {
    // A full circle needs a gap that survives rounding to two decimals, or SVG omits the arc.
    let end = end.min(start + TAU - 0.04 / outer_radius.max(1.0));
    if (end - start) * outer_radius < 0.05 {
        return;
    }
    // Draw the outer arc clockwise and the inner arc back. The syntax of an SVG arc is
    // `A rx ry rotation large-arc sweep x y`, and the rotation is always 0.
    let rotation_and_large_arc = if end - start > TAU / 2.0 { " 0 1 " } else { " 0 0 " };
    for (command, radius, from, sweep, to) in
        [("M", outer_radius, start, "1 ", end), ("L", inner_radius, end, "0 ", start)]
    {
        let (from, to) = (center.polar(from, radius), center.polar(to, radius));
        for (prefix, value, decimals) in
            [(command, from.x, 2), (" ", from.y, 2), ("A", radius, 1), (" ", radius, 1)]
        {
            path.push_str(prefix);
            push_fixed(path, value, decimals);
        }
        path.push_str(rotation_and_large_arc);
        for (prefix, value) in [(sweep, to.x), (" ", to.y)] {
            path.push_str(prefix);
            push_fixed(path, value, 2);
        }
    }
    path.push('Z');
}

/// An SVG path with one radial tick mark per position.
#[must_use]
pub fn ticks_path(
    positions: &[u64],
    center: Point,
    inner_radius: f64,
    outer_radius: f64,
) -> String {
    const BYTES_PER_TICK: usize = 28;
    let mut path = String::with_capacity(positions.len() * BYTES_PER_TICK);
    for &position in positions {
        push_spoke(&mut path, center, ring_angle(position), inner_radius, outer_radius);
    }
    path
}

/// Appends a radial line.
pub fn push_spoke(
    path: &mut String,
    center: Point,
    angle: f64,
    inner_radius: f64,
    outer_radius: f64,
) {
    let (a, b) = (center.polar(angle, inner_radius), center.polar(angle, outer_radius));
    let _ = write!(
        path,
        "M{} {}L{} {}",
        format_px(a.x),
        format_px(a.y),
        format_px(b.x),
        format_px(b.y)
    );
}

/// Size of the node color palette.
pub const HUES: usize = 12;

/// One path per hue, for large clusters. Empty if slices average less than a pixel.
#[must_use]
pub fn bands_by_hue(
    slices: &[RingSlice],
    center: Point,
    inner_radius: f64,
    outer_radius: f64,
) -> [String; HUES] {
    let mut paths: [String; HUES] = Default::default();
    if slices.len() as f64 <= outer_radius * TAU {
        for slice in slices {
            push_sector(
                &mut paths[slice.owner % HUES],
                center,
                inner_radius,
                outer_radius,
                slice.start,
                slice.end,
            );
        }
    }
    paths
}

/// A circular histogram, clockwise from twelve o'clock. A bin of `max_weight` extends `depth`
/// pixels inward from `radius`.
#[must_use]
pub fn density_path(
    weights: &[f64],
    center: Point,
    radius: f64,
    depth: f64,
    max_weight: f64,
) -> String {
    let mut path = String::new();
    if weights.is_empty() || max_weight <= 0.0 {
        return path;
    }
    let step = TAU / weights.len() as f64;
    for (index, &weight) in weights.iter().enumerate() {
        if weight <= 0.0 {
            continue;
        }
        let bin_angle = step * (index as f64 + 0.5);
        let length = (depth * (weight / max_weight).min(1.0)).max(1.0);
        let (a, b) = (center.polar(bin_angle, radius), center.polar(bin_angle, radius - length));
        let _ = write!(
            path,
            "M{} {}L{} {}",
            format_px(a.x),
            format_px(a.y),
            format_px(b.x),
            format_px(b.y)
        );
    }
    path
}

/// Moves the `preferred` angles until neighbors are at least `gap` radians apart, preserving their
/// cyclic order. The gap is capped just below even spacing, so that a solution exists.
#[must_use]
pub fn spread_angles(preferred: &[f64], gap: f64) -> Vec<f64> {
    const MAX_ITERATIONS: usize = 200;
    let count = preferred.len();
    if count < 2 {
        return preferred.to_vec();
    }
    let gap = gap.min(TAU / count as f64 * 0.999);
    // Insertion sort; there are few nodes.
    let mut order: Vec<usize> = Vec::with_capacity(count);
    for index in 0..count {
        let rank = order.iter().take_while(|&&other| preferred[other] <= preferred[index]).count();
        order.insert(rank, index);
    }
    let mut angles: Vec<f64> =
        order.iter().map(|&index| preferred[index].rem_euclid(TAU)).collect();
    for _ in 0..MAX_ITERATIONS {
        let mut moved = false;
        for left in 0..count {
            let right = (left + 1) % count;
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

/// Starts half a step clockwise from twelve o'clock.
#[must_use]
pub fn even_angles(count: usize) -> Vec<f64> {
    let step = TAU / count.max(1) as f64;
    (0..count).map(|index| step * (index as f64 + 0.5)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slices_keep_order_and_contain_their_owners_angles() {
        // (owner, width): owner 0 has two separate slices, and owner 2 an empty one.
        let slices = partition_slices(&[(0, 1), (1, 2), (0, 1), (2, 0)]);
        let owners: Vec<usize> = slices.iter().map(|slice| slice.owner).collect();
        assert_eq!(owners, [0, 1, 0]);
        assert!((owned_fraction(&slices, 0) - 0.5).abs() < 1e-9);
        let first = angle_within(&slices, 0, 0.1);
        assert!(first > slices[0].start && first < slices[0].end);
        let last = angle_within(&slices, 0, 0.9);
        assert!(last > slices[2].start && last < slices[2].end);
    }

    #[test]
    fn slices_cover_the_circle_once() {
        let tokens = [(1 << 62, 0), (1 << 63, 1), (3 << 62, 0), (u64::MAX, 2)];
        let slices = token_slices(&tokens);
        let sum: f64 = slices.iter().map(|slice| slice.end - slice.start).sum();
        assert!((sum - TAU).abs() < 1e-9);
        assert!((owned_fraction(&slices, 0) - 0.5).abs() < 1e-9);
    }

    #[test]
    fn ownership_with_one_token_no_tokens_and_equal_weights() {
        assert!((owned_fraction(&token_slices(&[(42, 0)]), 0) - 1.0).abs() < 1e-9);
        assert!(token_slices(&[]).is_empty());
        assert!((owned_fraction(&weighted_slices(&[7; 5]), 3) - 0.2).abs() < 1e-9);
    }

    #[test]
    fn merges_adjacent_slices_of_the_same_owner() {
        assert_eq!(token_slices(&[(1 << 60, 0), (1 << 61, 0), (1 << 62, 1)]).len(), 2);
    }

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

    #[test]
    fn paths_are_closed_bands() {
        let path = band_path(&weighted_slices(&[1, 1]), 1, Point::new(0.0, 0.0), 80.0, 100.0);
        assert!(path.starts_with('M') && path.ends_with('Z'));
        assert!(!path.contains("NaN"));
        assert!(density_path(&[0.0, 2.0], Point::default(), 50.0, 10.0, 2.0).starts_with('M'));
        assert!(ticks_path(&[0, 5], Point::default(), 1.0, 2.0).len() > 8);
    }
}
