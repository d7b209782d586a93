//! Arranges machines in zones, at the highest level of detail that fits.
//!
//! The same picture must show three replicas on a desktop and hundreds on a phone. For each
//! [`Detail`], from most to least, [`Grid::fit`] tries every number of tile columns per machine and
//! keeps the shortest arrangement. The first level that fits the height wins. For example, twelve
//! machines with one replica each get full tiles at a width of 700 pixels, but only names at 330.
//!
//! The parent module defines *machine*, *tile*, *zone* and *front node*.

use super::CHAR_WIDTH;
use crate::point::{Rect, Size};

/// The strip at the top of a machine that shows its name.
pub const HEADER_HEIGHT: f64 = 24.0;
pub const LINE_HEIGHT: f64 = 14.0;
/// Room around a node for its selection outline and partition fence.
pub const MARGIN: f64 = 4.0;
const PADDING: f64 = 4.0;
const COLUMN_GAP: f64 = 8.0;
const ZONE_LABEL_HEIGHT: f64 = 16.0;
const MIN_MACHINE_WIDTH: f64 = 44.0;
/// The most that a machine grows beyond its minimum width to fill a row.
const MAX_STRETCH: f64 = 72.0;
const MAX_TILE_COLUMNS: usize = 24;
/// More replicas are drawn as combined paths, which bounds the number of DOM elements.
const MAX_LABELLED_TILES: usize = 128;
const FRONT_SIZE: Size = Size { width: 80.0, height: 34.0 };
/// Front nodes have only one larger width, so that they stay still while a status changes.
const WIDE_FRONT_SIZE: Size = Size { width: 104.0, ..FRONT_SIZE };
/// The widest gap between tiers, which are runs of front nodes with the same role.
const MAX_TIER_GAP: f64 = 128.0;

/// How much each tile shows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Detail {
    /// The shard's name, load and detail lines.
    #[default]
    Full,
    /// Only the shard's name.
    Names,
    /// A colored square without text.
    Dots,
}

/// The contents to arrange.
#[derive(Clone, Debug, Default)]
pub struct Demand {
    /// The number of machines in each zone.
    pub zones: Vec<usize>,
    pub has_zone_frames: bool,
    pub max_tiles_per_machine: usize,
    /// The number of tiles on all machines together.
    pub tile_count: usize,
    /// The lines of text below a shard's name, and the characters per line, at `Detail::Full`.
    pub detail_lines: usize,
    pub detail_chars: usize,
}

/// The frames of all zones and machines.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Grid {
    pub detail: Detail,
    pub zones: Vec<Rect>,
    /// The machines of the first zone, then those of the second, and so on.
    pub machines: Vec<Rect>,
    /// The y of the lowest edge.
    pub bottom: f64,
    tiles: Tiles,
}

/// The arrangement of tiles within a machine, which is the same for all machines.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
struct Tiles {
    columns: usize,
    min_width: f64,
    height: f64,
    gap: f64,
}

impl Tiles {
    fn new(demand: &Demand, detail: Detail, columns: usize) -> Self {
        let (min_width, height, gap) = match detail {
            Detail::Full => (
                demand.detail_chars as f64 * CHAR_WIDTH + 10.0,
                24.0 + demand.detail_lines as f64 * LINE_HEIGHT,
                4.0,
            ),
            Detail::Names => (40.0, 24.0, 3.0),
            Detail::Dots => (8.0, 8.0, 3.0),
        };
        Self { columns, min_width, height, gap }
    }

    fn min_machine_size(self, tile_count: usize) -> Size {
        let rows = tile_count.div_ceil(self.columns).max(1);
        let width = span(self.columns, self.min_width, self.gap) + 2.0 * PADDING;
        let height = HEADER_HEIGHT + span(rows, self.height, self.gap) + PADDING;
        Size { width: width.max(MIN_MACHINE_WIDTH), height }
    }
}

/// The length of `count` items with gaps between them.
fn span(count: usize, size: f64, gap: f64) -> f64 {
    count as f64 * (size + gap) - gap
}

/// The size of each of `count` items that fill `length`.
fn share(length: f64, count: usize, gap: f64) -> f64 {
    (length + gap) / count as f64 - gap
}

/// The items per row that need the fewest rows and fill them evenly.
fn balanced_columns(count: usize, length: f64, size: f64, gap: f64) -> usize {
    let capacity = (((length + gap) / (size + gap)) as usize).max(1);
    let rows = count.max(1).div_ceil(capacity);
    count.max(1).div_ceil(rows)
}

impl Grid {
    /// Never exceeds the width of `area`, and exceeds its height only at the lowest detail.
    #[must_use]
    pub fn fit(demand: &Demand, area: Rect) -> Self {
        let shortest = |detail| {
            let columns = 1..=demand.max_tiles_per_machine.clamp(1, MAX_TILE_COLUMNS);
            let grids = columns.filter_map(|columns| Self::arrange(demand, area, detail, columns));
            grids.min_by(|left, right| left.bottom.total_cmp(&right.bottom))
        };
        if demand.tile_count <= MAX_LABELLED_TILES {
            let mut labelled = [Detail::Full, Detail::Names].into_iter().filter_map(shortest);
            if let Some(grid) = labelled.find(|grid| grid.bottom <= area.y + area.height) {
                return grid;
            }
        }
        shortest(Detail::Dots).unwrap_or_default()
    }

    /// `None` if a machine with this many columns of tiles is too wide.
    fn arrange(demand: &Demand, area: Rect, detail: Detail, tile_columns: usize) -> Option<Self> {
        let tiles = Tiles::new(demand, detail, tile_columns);
        let Size { width: min_width, height } =
            tiles.min_machine_size(demand.max_tiles_per_machine);
        let (inset, label_height) =
            if demand.has_zone_frames { (COLUMN_GAP, ZONE_LABEL_HEIGHT) } else { (0.0, 0.0) };
        let row_gap = if detail == Detail::Full { 24.0 } else { 12.0 };
        // Put as many zones side by side as can each hold one machine.
        let zone_columns =
            balanced_columns(demand.zones.len(), area.width, min_width + 2.0 * inset, COLUMN_GAP);
        let room = share(area.width, zone_columns, COLUMN_GAP) - 2.0 * inset;
        if room < min_width {
            return None;
        }
        // All zones use the columns that suit the largest. Spare room goes first to the machines,
        // and then to the gaps between them.
        let largest = demand.zones.iter().copied().max()?;
        let columns = balanced_columns(largest, room, min_width, COLUMN_GAP);
        let width = share(room, columns, COLUMN_GAP).min(min_width + MAX_STRETCH).floor();
        let gap =
            ((room - width * columns as f64) / columns as f64).clamp(COLUMN_GAP, 40.0).floor();
        let zone_width = span(columns, width, gap) + 2.0 * inset;
        let left = (area.center().x - span(zone_columns, zone_width, COLUMN_GAP) / 2.0).floor();
        // Place the zones row by row, centered in the area.
        let mut grid = Self { detail, tiles, bottom: area.y - row_gap, ..Self::default() };
        for row in demand.zones.chunks(zone_columns) {
            let y = grid.bottom + row_gap;
            for (column, &count) in row.iter().enumerate() {
                let x = left + column as f64 * (zone_width + COLUMN_GAP);
                let zone_height =
                    span(count.div_ceil(columns), height, row_gap) + 2.0 * inset + label_height;
                grid.zones.push(Rect { x, y, width: zone_width, height: zone_height });
                grid.bottom = grid.bottom.max(y + zone_height);
                grid.machines.extend((0..count).map(|index| Rect {
                    x: x + inset + (index % columns) as f64 * (width + gap),
                    y: y + inset + (index / columns) as f64 * (height + row_gap),
                    width,
                    height,
                }));
            }
        }
        Some(grid)
    }

    /// The frame of the tile at `index` within the frame of a machine.
    #[must_use]
    pub fn tile(&self, machine: Rect, index: usize) -> Rect {
        let Tiles { columns, height, gap, .. } = self.tiles;
        let width = share(machine.width - 2.0 * PADDING, columns, gap);
        Rect {
            x: machine.x + PADDING + (index % columns) as f64 * (width + gap),
            y: machine.y + HEADER_HEIGHT + (index / columns) as f64 * (height + gap),
            width,
            height,
        }
    }
}

/// Centers the front nodes in rows, leaving room for message labels between different roles.
/// `status_chars` is the length of the longest status that a node shows.
#[must_use]
pub fn front_rows(roles: &[&str], status_chars: usize, picture_width: f64) -> Vec<Rect> {
    let status_fits = status_chars as f64 * CHAR_WIDTH <= FRONT_SIZE.width;
    let Size { width, height } = if status_fits { FRONT_SIZE } else { WIDE_FRONT_SIZE };
    let room = picture_width - 2.0 * MARGIN;
    let mut frames = Vec::new();
    let rows = roles.chunks(balanced_columns(roles.len(), room, width, PADDING));
    for (index, row) in rows.enumerate() {
        let boundaries = row.windows(2).filter(|pair| pair[0] != pair[1]).count() as f64;
        let spare = room - span(row.len(), width, PADDING);
        let tier_gap = (spare / boundaries.max(1.0)).min(MAX_TIER_GAP).floor();
        let mut x = MARGIN + ((spare - tier_gap * boundaries) / 2.0).floor();
        let y = MARGIN + index as f64 * (height + COLUMN_GAP);
        for tier in row.chunk_by(|left, right| left == right) {
            for _ in tier {
                frames.push(Rect { x, y, width, height });
                x += width + PADDING;
            }
            x += tier_gap;
        }
    }
    frames
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::picture::route::intersects;

    fn fit(zones: &[usize], tiles: usize, width: f64) -> Grid {
        let demand = Demand {
            zones: zones.to_vec(),
            has_zone_frames: zones.len() > 1,
            max_tiles_per_machine: tiles,
            tile_count: tiles * zones.iter().sum::<usize>(),
            detail_lines: 1,
            detail_chars: 11,
        };
        Grid::fit(&demand, Rect { x: 0.0, y: 0.0, width, height: 200.0 })
    }

    #[test]
    fn detail_drops_as_room_runs_out() {
        assert_eq!(fit(&[12], 1, 700.0).detail, Detail::Full);
        assert_eq!(fit(&[12], 1, 330.0).detail, Detail::Names);
        assert_eq!(fit(&[16], 48, 1400.0).detail, Detail::Dots);
    }

    #[test]
    fn machines_fit_the_width_and_contain_their_tiles() {
        for zones in [&[1][..], &[16], &[96], &[2, 5, 1], &[1; 9]] {
            for (tiles, width) in [(1, 260.0), (5, 550.0), (48, 330.0), (48, 1400.0)] {
                let grid = fit(zones, tiles, width);
                assert_eq!(grid.machines.len(), zones.iter().sum::<usize>());
                for (index, &machine) in grid.machines.iter().enumerate() {
                    assert!(machine.x >= 0.0 && machine.x + machine.width <= width);
                    assert!(
                        !grid.machines[..index].iter().any(|other| intersects(*other, machine))
                    );
                    let last = grid.tile(machine, tiles - 1);
                    assert!(last.y + last.height < machine.y + machine.height);
                }
            }
        }
    }
}
