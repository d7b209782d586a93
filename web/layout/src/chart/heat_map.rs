//! Draws the cells of a heat map.
//!
//! One SVG element per cell would be too slow. Values are therefore reduced to a few shades, and
//! all cells of one shade share a path, in which neighbors in a row merge into one rectangle.

use std::fmt::Write as _;

use crate::point::{Size, format_px};

/// The number of color intensities in a heat map.
pub const SHADES: usize = 5;

/// One SVG path per shade, lightest first; zero cells are omitted. Each shade covers an equal part
/// of `0..=max`. With `log`, a cell is instead one shade lighter for each halving from `max`.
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
    for (row, cells) in rows.iter().enumerate() {
        // Shades count from 1, and 0 stands for a cell that is not drawn.
        let shade = |cell: u64| match cell {
            0 => 0,
            _ if log => SHADES.saturating_sub((max / cell).ilog2() as usize).max(1),
            _ => (u128::from(cell) * SHADES as u128).div_ceil(u128::from(max)) as usize,
        };
        let mut from = 0;
        while from < cells.len() {
            // Merge adjacent cells of the same shade.
            let level = shade(cells[from]);
            let run_length = cells[from..].iter().take_while(|cell| shade(**cell) == level).count();
            if level > 0 {
                let (x, y) =
                    (format_px(from as f64 * cell_width), format_px(row as f64 * cell_height));
                // Leave a 1 px gap between rows.
                let (run_width, run_height) = (
                    format_px(run_length as f64 * cell_width),
                    format_px((cell_height - 1.0).max(0.5)),
                );
                let _ = write!(paths[level - 1], "M{x} {y}h{run_width}v{run_height}h-{run_width}z");
            }
            from += run_length;
        }
    }
    paths
}
