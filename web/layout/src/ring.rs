//! Hash ring geometry: ownership slices and their SVG paths.
//!
//! Ownership is drawn as a colored *band* around a circle, divided into *slices* with one owner
//! each. The slices follow from the nodes' tokens: with tokens at three and six o'clock, the second
//! owns the quarter between them and the first owns the rest.
//!
//! An *owner* is a node index, and a *position* is a 64-bit hash.

mod spread;

use crate::palette::HUES;
use std::f64::consts::TAU;

pub use spread::spread_angles;

use super::point::{Point, push_fixed, ring_angle};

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

/// One path per hue. Slices that are too short to see are skipped until they add up to a visible
/// length, which is then drawn in the hue of the last.
#[must_use]
pub fn bands_by_hue(
    slices: &[RingSlice],
    center: Point,
    inner_radius: f64,
    outer_radius: f64,
) -> [String; HUES] {
    const MIN_LENGTH: f64 = 2.0;
    let mut paths: [String; HUES] = Default::default();
    let mut drawn_until = slices.first().map_or(0.0, |slice| slice.start);
    for slice in slices {
        if (slice.end - drawn_until) * outer_radius >= MIN_LENGTH {
            let path = &mut paths[slice.owner % HUES];
            push_sector(path, center, inner_radius, outer_radius, drawn_until, slice.end);
            drawn_until = slice.end;
        }
    }
    paths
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
    fn slices_cover_the_circle_once() {
        let tokens = [token(1 << 62, 0), token(1 << 63, 1), token(3 << 62, 0), token(u64::MAX, 2)];
        let slices = token_slices(&tokens);
        let sum: f64 = slices.iter().map(|slice| slice.end - slice.start).sum();
        assert!((sum - TAU).abs() < 1e-9);
        assert!((owned_fraction(&slices, 0) - 0.5).abs() < 1e-9);
    }

    #[test]
    fn ownership_with_one_token_and_no_tokens() {
        assert!((owned_fraction(&token_slices(&[token(42, 0)]), 0) - 1.0).abs() < 1e-9);
        assert!(token_slices(&[]).is_empty());
    }

    #[test]
    fn merges_adjacent_slices_of_the_same_owner() {
        assert_eq!(
            token_slices(&[token(1 << 60, 0), token(1 << 61, 0), token(1 << 62, 1)]).len(),
            2
        );
    }

    #[test]
    fn a_dense_ring_has_a_bounded_number_of_sectors() {
        let tokens = Vec::from_iter((0..1 << 16).map(|index| token(index << 48, index as usize)));
        let paths = bands_by_hue(&token_slices(&tokens), Point::default(), 80.0, 100.0);
        assert!((200..=315).contains(&paths.concat().matches('Z').count()));
    }
}
