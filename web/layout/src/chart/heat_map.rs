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

/// The rule by which values become shades.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Shading {
    /// The largest value gets the strongest shade, and the others are proportional to it.
    #[default]
    Linear,
    /// The largest value gets the strongest shade, and each halving one shade less.
    Logarithmic,
    /// The values are percentages, and only one near 100 gets the strongest shade.
    Percent,
}

/// Converts request counts to percentages of capacity, so that light load looks calm.
///
/// Shards share machines, so a shard has no capacity of its own. In each column, the busiest shard
/// therefore gets the CPU utilization of the busiest machine, and the others are proportional to
/// it. For example, counts of 80 and 10 at a utilization of 0.96 become 96 % and 12 %. Where
/// `utilization` returns `None` because CPU time is not modelled, a cell gets its share of its
/// column instead.
#[must_use]
pub fn percent_of_capacity(
    rows: &[Vec<u64>],
    utilization: impl Fn(usize) -> Option<f64>,
) -> Vec<Vec<u64>> {
    let columns = rows.iter().map(Vec::len).max().unwrap_or(0);
    let percent_per_request = |column: usize| {
        let counts = rows.iter().filter_map(|row| row.get(column)).copied();
        match utilization(column) {
            Some(busy) => 100.0 * busy.min(1.0) / counts.fold(1, u64::max) as f64,
            None => 100.0 / counts.sum::<u64>().max(1) as f64,
        }
    };
    let factors: Vec<f64> = (0..columns).map(percent_per_request).collect();
    // Any load gets at least 1 %, which keeps it apart from none.
    let percent =
        |count: u64, factor: f64| ((count as f64 * factor).round() as u64).max(count.min(1));
    let convert = |row: &Vec<u64>| {
        row.iter().zip(&factors).map(|(count, factor)| percent(*count, *factor)).collect()
    };
    rows.iter().map(convert).collect()
}

/// One SVG path per shade, lightest first, for a grid of `columns` columns that fills the size.
#[must_use]
pub fn heat_map_paths(
    rows: &[&[u64]],
    columns: usize,
    Size { width, height }: Size,
    shading: Shading,
) -> [String; SHADES] {
    let least_max = if shading == Shading::Percent { 100 } else { 1 };
    let max = rows.iter().flat_map(|row| row.iter()).copied().fold(least_max, u64::max);
    let log = shading == Shading::Logarithmic;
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn even_load_is_calm_until_a_machine_is_busy() {
        let rows = [vec![50, 80, 30], vec![50, 10, 10]];
        let percents = percent_of_capacity(&rows, |column| [Some(0.15), Some(0.96), None][column]);
        assert_eq!(percents, [[15, 96, 75], [15, 12, 25]]);

        let size = Size { width: 10.0, height: 20.0 };
        let [lightest, others @ ..] = heat_map_paths(&[&[15], &[15]], 1, size, Shading::Percent);
        assert!(!lightest.is_empty() && others.iter().all(String::is_empty));
    }
}
