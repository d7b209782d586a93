//! Draws the cells of a heat map.
//!
//! One SVG element per cell would be too slow. Values are therefore reduced to a few shades, and
//! all cells of one shade share a path, in which neighbors in a row merge into one rectangle.

use std::fmt::Write as _;

use crate::point::{Size, format_px};

/// The number of color intensities in a heat map.
pub const SHADES: usize = 5;

/// The shade of a cell, from 0 for the lightest; `None` for zero, which is not drawn.
///
/// Each shade covers an equal part of `1..=max`. With `log`, a cell is instead one shade lighter
/// for each halving from `max`: below a maximum of 1,000, 900 gets shade 4 and 240 gets shade 2.
fn shade(value: u64, max: u64, log: bool) -> Option<usize> {
    if value == 0 {
        None
    } else if log {
        let halvings = (max / value).ilog2() as usize;
        Some((SHADES - 1).saturating_sub(halvings))
    } else {
        let parts_reached = (u128::from(value) * SHADES as u128).div_ceil(u128::from(max));
        Some(parts_reached as usize - 1)
    }
}

/// One SVG path per shade, lightest first, for a grid of `columns` columns that fills the size.
/// The largest value gets the strongest shade, and `log` selects a logarithmic scale below it.
#[must_use]
pub fn heat_map_paths(
    rows: &[&[u64]],
    columns: usize,
    Size { width, height }: Size,
    log: bool,
) -> [String; SHADES] {
    let max = rows.iter().flat_map(|row| row.iter()).max().copied().unwrap_or(0).max(1);
    let (cell_width, cell_height) =
        (width / columns.max(1) as f64, height / rows.len().max(1) as f64);
    let mut paths: [String; SHADES] = Default::default();
    // Leave a 1 px gap between rows.
    let run_height = format_px((cell_height - 1.0).max(0.5));
    for (row, cells) in rows.iter().enumerate() {
        let mut column = 0;
        for run in cells.chunk_by(|left, right| shade(*left, max, log) == shade(*right, max, log)) {
            if let Some(shade) = shade(run[0], max, log) {
                let x = format_px(column as f64 * cell_width);
                let y = format_px(row as f64 * cell_height);
                let run_width = format_px(run.len() as f64 * cell_width);
                let _ = write!(paths[shade], "M{x} {y}h{run_width}v{run_height}h-{run_width}z");
            }
            column += run.len();
        }
    }
    paths
}
