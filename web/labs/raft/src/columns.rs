//! Chooses the log indexes that the picture shows. All rows share them, so that entries which must
//! agree lie above one another.
//!
//! Only about a dozen entries fit, and normally those are the newest. But the place where a log
//! stops or diverges, the *focus*, explains a fault and would scroll away within seconds. It keeps a
//! few columns, and a gap stands for the entries between. For example, if n2 crashed after entry 32:
//!
//! ```text
//! n1  30 31 32 33 34 … 97 98 99
//! n2  30 31 32
//! ```

use std::ops::RangeInclusive;

use shardlab_layout::point::Rect;

const MIN_COLUMNS: u64 = 5;
const MAX_COLUMNS: u64 = 13;
/// The narrowest column for which a wide log still adds one, in pixels.
const WIDE_PITCH: f64 = 58.0;
/// A log of less than `NARROW_WIDTH` gives up the entries' commands for more columns.
const NARROW_PITCH: f64 = 34.0;
const NARROW_WIDTH: f64 = 330.0;

/// The log indexes from which the columns are chosen.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Extent {
    pub first: u64,
    pub last: u64,
    pub focus: u64,
}

/// The columns of a group's logs.
pub(crate) struct Columns {
    /// The log index of each column, or `None` for the gap.
    pub indexes: Vec<Option<u64>>,
    left: f64,
    pitch: f64,
}

impl Columns {
    pub(crate) fn new(extent: Extent, left: f64, width: f64) -> Self {
        let min_pitch = if width < NARROW_WIDTH { NARROW_PITCH } else { WIDE_PITCH };
        // Long indexes need wider cells.
        let min_pitch = min_pitch.max(extent.last.to_string().len() as f64 * 8.5 + 10.0);
        let capacity = ((width / min_pitch) as u64).clamp(MIN_COLUMNS, MAX_COLUMNS);
        let indexes = choose_indexes(extent, capacity);
        // A short log gets wider cells, which show its commands in full.
        let mut roomy_counts = [capacity.div_ceil(3), capacity * 2 / 3].into_iter();
        let count = roomy_counts.find(|count| *count >= indexes.len() as u64).unwrap_or(capacity);
        Self { indexes, left, pitch: width / count as f64 }
    }

    /// The space between two cells, in which the commit point is drawn.
    fn gap(&self) -> f64 {
        if self.pitch < WIDE_PITCH { 7.0 } else { 12.0 }
    }

    /// The cell in `column`, with the vertical extent of `row`.
    pub(crate) fn cell(&self, column: usize, row: Rect) -> Rect {
        Rect { x: self.left + column as f64 * self.pitch, width: self.pitch - self.gap(), ..row }
    }

    /// The box around the visible cells of `indexes`, if there are any.
    pub(crate) fn span(&self, indexes: &RangeInclusive<u64>, row: Rect) -> Option<Rect> {
        let is_included = |index: &Option<u64>| index.is_some_and(|index| indexes.contains(&index));
        let first = self.cell(self.indexes.iter().position(is_included)?, row);
        let last = self.cell(self.indexes.iter().rposition(is_included)?, row);
        Some(Rect { width: last.x + last.width - first.x, ..first })
    }

    /// The horizontal position just after the entry `index`, if that entry is visible.
    pub(crate) fn boundary_after(&self, index: u64) -> Option<f64> {
        let cell = self.span(&(index..=index), Rect::default())?;
        Some(cell.x + cell.width + self.gap() / 2.0)
    }
}

fn choose_indexes(Extent { first, last, focus }: Extent, capacity: u64) -> Vec<Option<u64>> {
    let newest = |count: u64| last.saturating_sub(count - 1).max(first)..=last;
    let focus_count = capacity.div_ceil(2);
    let focus_start = focus.saturating_sub((focus_count / 2).max(2)).max(first);
    if focus_start >= *newest(capacity).start() {
        return newest(capacity).map(Some).collect();
    }
    let around_focus = (focus_start..focus_start + focus_count).map(Some);
    around_focus.chain([None]).chain(newest(capacity - focus_count - 1).map(Some)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn focus_and_newest_entry_are_always_shown_in_order() {
        for capacity in MIN_COLUMNS..=MAX_COLUMNS {
            for focus in 1..=40 {
                let indexes = choose_indexes(Extent { first: 1, last: 40, focus }, capacity);
                assert_eq!(indexes.len() as u64, capacity);
                assert!(indexes.contains(&Some(focus)) && indexes.contains(&Some(40)));
                assert!(indexes.iter().flatten().is_sorted_by(|left, right| left < right));
            }
        }
    }
}
