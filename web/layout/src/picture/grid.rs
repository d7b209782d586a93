//! The geometry of the matrix: a column for each machine and a row for each shard.
//!
//! The same picture must show three replicas on a desktop and hundreds on a phone. Columns and rows
//! share the room evenly, and their contents choose wordings that fit. Once a row is too low for a
//! line of text, the grid *folds*: several shards share a row, side by side within each column. For
//! example, 256 shards may take 43 rows of six. A shard's replicas then still line up.

use super::shape::inset;
use super::{LINE_HEIGHT, MARGIN};
use crate::point::Rect;

/// A narrower column stacks the texts of its header, instead of putting them side by side.
pub(super) const WIDE_COLUMN: f64 = 96.0;
/// The room for one detail on a card, such as `#100 in doubt`.
pub(super) const DETAIL_WIDTH: f64 = 80.0;
pub(super) const ZONE_LABEL_HEIGHT: f64 = 22.0;
const MAX_COLUMN_PITCH: f64 = 240.0;
const MIN_LABELLED_ROW_PITCH: f64 = 13.0;
/// More replicas are drawn as combined paths, which bounds the number of DOM elements.
const MAX_CARDS: usize = 128;
/// This many shards never fold. The picture exceeds its height instead, and is scaled down.
const ALWAYS_LABELLED_SHARDS: usize = 12;
const BOTTOM_PADDING: f64 = 6.0;

/// The contents to arrange.
pub(super) struct Demand {
    pub machines: usize,
    pub shards: usize,
    pub replicas: usize,
    /// The most details that any shard lists on its cards.
    pub details: usize,
    pub has_load: bool,
    pub has_zones: bool,
    /// Whether rows grow beyond their natural height to fill the area.
    pub fills_height: bool,
}

/// The positions of all columns and rows. A *pitch* is a size including the gap to the next item.
pub(super) struct Grid {
    /// Includes the row labels and the headers, but not the zone labels.
    pub frame: Rect,
    pub label_width: f64,
    pub header_height: f64,
    pub row_pitch: f64,
    pub shards_per_row: usize,
    /// Whether replicas are cards, as opposed to cells.
    pub has_cards: bool,
    column_pitch: f64,
}

impl Grid {
    pub(super) fn fit(demand: &Demand, area: Rect) -> Self {
        let machines = demand.machines.max(1) as f64;
        let shards = demand.shards.max(1);
        let label_width = label_width(demand, area);
        let column_pitch = ((area.width - label_width) / machines).min(MAX_COLUMN_PITCH);
        let is_wide = column_pitch - column_gap(column_pitch) >= WIDE_COLUMN;
        let header_height = if demand.has_load {
            60.0
        } else if is_wide {
            34.0
        } else {
            40.0
        };
        let footer_height = if demand.has_zones { ZONE_LABEL_HEIGHT } else { 0.0 };
        let room = area.height - header_height - footer_height - BOTTOM_PADDING - MARGIN;
        let min_rows = if shards <= ALWAYS_LABELLED_SHARDS { shards.max(4) } else { 4 };
        let room = room.max(min_rows as f64 * (MIN_LABELLED_ROW_PITCH + 2.0));

        // Fold until the rows can be labelled, or the cells are about square.
        let pitch_with = |per_row: usize| room / shards.div_ceil(per_row) as f64;
        let is_high_enough = |per_row: &usize| {
            pitch_with(*per_row) >= MIN_LABELLED_ROW_PITCH.min(0.8 * column_pitch / *per_row as f64)
        };
        let shards_per_row = (1..shards).find(is_high_enough).unwrap_or(shards);
        let row_pitch = pitch_with(shards_per_row).min(max_row_pitch(demand, column_pitch));

        let width = label_width + machines * column_pitch;
        let rows_height = shards.div_ceil(shards_per_row) as f64 * row_pitch;
        let height = header_height + rows_height + BOTTOM_PADDING;
        let frame = Rect { x: area.center().x - width / 2.0, y: area.y, width, height };
        let has_cards = shards_per_row == 1
            && row_pitch >= MIN_LABELLED_ROW_PITCH
            && demand.replicas <= MAX_CARDS;
        Self {
            frame,
            label_width,
            header_height,
            row_pitch,
            shards_per_row,
            has_cards,
            column_pitch,
        }
    }

    /// The frame of the machine at `index`, including its header.
    pub(super) fn column(&self, index: usize) -> Rect {
        let x = self.frame.x + self.label_width + index as f64 * self.column_pitch;
        let slot = Rect { x, width: self.column_pitch, ..self.frame };
        inset(slot, column_gap(self.column_pitch) / 2.0, 0.0)
    }

    /// The tinted band of the shard at `index`, including its label.
    pub(super) fn row(&self, index: usize) -> Rect {
        let offset = (index / self.shards_per_row) as f64 * self.row_pitch;
        let y = self.frame.y + self.header_height + offset;
        inset(Rect { y, height: self.row_pitch, ..self.frame }, 0.0, self.row_pitch * 0.05)
    }

    /// The card or cell of a replica, given the indexes of its machine and its shard.
    pub(super) fn replica(&self, machine: usize, shard: usize) -> Rect {
        let (column, row) = (self.column(machine), self.row(shard));
        let crossing = Rect { y: row.y, height: row.height, ..column };
        let padding = ((row.height - 12.0) * 0.11).clamp(0.0, 8.0);
        let card = inset(crossing, (column.width * 0.06).min(10.0), padding);
        if self.has_cards {
            return card;
        }
        let width = card.width / self.shards_per_row as f64;
        let x = card.x + (shard % self.shards_per_row) as f64 * width;
        inset(Rect { x, width, ..card }, (width * 0.08).min(1.0), 0.2)
    }
}

fn column_gap(pitch: f64) -> f64 {
    (pitch * 0.08).min(14.0)
}

fn label_width(demand: &Demand, Rect { width, height, .. }: Rect) -> f64 {
    // Low rows put the shard's name and its state on one line, which needs a wider label.
    let has_low_rows = demand.shards <= 32 && height - 70.0 < demand.shards as f64 * 33.0;
    let preferred =
        if has_low_rows { (width * 0.25).min(260.0) } else { (width * 0.17).min(160.0) };
    let spare = width - demand.machines as f64 * 64.0;
    preferred.min(spare).max(if width < 500.0 { 74.0 } else { 92.0 }).floor()
}

fn max_row_pitch(demand: &Demand, column_pitch: f64) -> f64 {
    let details_per_line = (((column_pitch - 54.0) / DETAIL_WIDTH) as usize).max(1);
    let lines = 1 + demand.details.div_ceil(details_per_line).max(1);
    let natural = (lines as f64 * LINE_HEIGHT + 12.0) * 1.28;
    if demand.fills_height { natural.max(88.0) } else { natural }
}
