//! Hash ring geometry: ownership slices, node angles and SVG paths.
//!
//! Ownership is drawn as a colored *band* around a circle, divided into *slices* with one owner
//! each. Under consistent hashing, the slices follow from the nodes' tokens: with tokens at three
//! and six o'clock, the second owns the quarter between them and the first owns the rest. Other
//! strategies have no positions on a ring, so their slices only show each node's share.
//!
//! An *owner* is a node index, and a *position* is a 64-bit hash.

mod spread;

use crate::palette::HUES;
use std::f64::consts::TAU;
use std::fmt::Write as _;

pub use spread::spread_angles;

use super::point::{Point, format_px, push_fixed, ring_angle};

/// A clockwise arc with one owner, in radians. The angles may lie outside `0..TAU`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct RingSlice {
    pub start: f64,
    pub end: f64,
    pub owner: usize,
}

/// One of a node's positions on a consistent hashing ring. It owns the arc that ends at it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Token {
    pub position: u64,
    pub owner: usize,
}

/// Consecutive partitions of the key space that have the same owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartitionRun {
    pub owner: usize,
    pub length: u32,
}

/// The arcs that `tokens` own, which must be sorted by position. Adjacent arcs with the same owner
/// are merged.
#[must_use]
pub fn token_slices(tokens: &[Token]) -> Vec<RingSlice> {
    let Some(last) = tokens.last() else { return Vec::new() };
    if tokens.len() == 1 {
        return vec![RingSlice { start: 0.0, end: TAU, owner: last.owner }];
    }
    let mut result: Vec<RingSlice> = Vec::with_capacity(tokens.len());
    // The first arc wraps around from the last token.
    let mut previous = ring_angle(last.position) - TAU;
    for &Token { position, owner } in tokens {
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
    let runs = shares.iter().enumerate().map(|(owner, &length)| PartitionRun { owner, length });
    partition_slices(&runs.collect::<Vec<_>>())
}

/// Divides the circle among the runs in order, in proportion to their lengths.
#[must_use]
pub fn partition_slices(runs: &[PartitionRun]) -> Vec<RingSlice> {
    let total: u64 = runs.iter().map(|run| u64::from(run.length)).sum();
    let step = TAU / total.max(1) as f64;
    let mut end = 0.0;
    let nonempty = runs.iter().filter(|run| run.length > 0);
    nonempty
        .map(|run| {
            let start = end;
            end += step * f64::from(run.length);
            RingSlice { start, end, owner: run.owner }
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

/// An SVG path of `owner`'s sectors of the band.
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
    let mut push_arc = |command: &str, radius: f64, from: f64, to: f64| {
        let sweep = if from < to { "1 " } else { "0 " };
        let (from, to) = (center.polar(from, radius), center.polar(to, radius));
        push_number(path, command, from.x, 2);
        push_number(path, " ", from.y, 2);
        push_number(path, "A", radius, 1);
        push_number(path, " ", radius, 1);
        path.push_str(rotation_and_large_arc);
        push_number(path, sweep, to.x, 2);
        push_number(path, " ", to.y, 2);
    };
    push_arc("M", outer_radius, start, end);
    push_arc("L", inner_radius, end, start);
    path.push('Z');
}

/// Appends `prefix` and `value` without allocating, because a ring may have thousands of sectors.
fn push_number(path: &mut String, prefix: &str, value: f64, decimals: u32) {
    path.push_str(prefix);
    push_fixed(path, value, decimals);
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
    let (from, to) = (center.polar(angle, inner_radius), center.polar(angle, outer_radius));
    let [x1, y1, x2, y2] = [from.x, from.y, to.x, to.y].map(format_px);
    let _ = write!(path, "M{x1} {y1}L{x2} {y2}");
}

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
        push_spoke(&mut path, center, bin_angle, radius, radius - length);
    }
    path
}

/// Evenly spaced angles, starting half a step clockwise from twelve o'clock.
#[must_use]
pub fn even_angles(count: usize) -> Vec<f64> {
    let step = TAU / count.max(1) as f64;
    (0..count).map(|index| step * (index as f64 + 0.5)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The share of the circle that `owner`'s slices cover.
    fn owned_fraction(slices: &[RingSlice], owner: usize) -> f64 {
        slices
            .iter()
            .filter(|slice| slice.owner == owner)
            .map(|slice| slice.end - slice.start)
            .sum::<f64>()
            / TAU
    }

    fn token(position: u64, owner: usize) -> Token {
        Token { position, owner }
    }

    #[test]
    fn slices_keep_order_and_contain_their_owners_angles() {
        // Owner 0 has two separate slices, and owner 2 an empty one.
        let run = |owner, length| PartitionRun { owner, length };
        let slices = partition_slices(&[run(0, 1), run(1, 2), run(0, 1), run(2, 0)]);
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
        let tokens = [token(1 << 62, 0), token(1 << 63, 1), token(3 << 62, 0), token(u64::MAX, 2)];
        let slices = token_slices(&tokens);
        let sum: f64 = slices.iter().map(|slice| slice.end - slice.start).sum();
        assert!((sum - TAU).abs() < 1e-9);
        assert!((owned_fraction(&slices, 0) - 0.5).abs() < 1e-9);
    }

    #[test]
    fn ownership_with_one_token_no_tokens_and_equal_weights() {
        assert!((owned_fraction(&token_slices(&[token(42, 0)]), 0) - 1.0).abs() < 1e-9);
        assert!(token_slices(&[]).is_empty());
        assert!((owned_fraction(&weighted_slices(&[7; 5]), 3) - 0.2).abs() < 1e-9);
    }

    #[test]
    fn merges_adjacent_slices_of_the_same_owner() {
        assert_eq!(
            token_slices(&[token(1 << 60, 0), token(1 << 61, 0), token(1 << 62, 1)]).len(),
            2
        );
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
