//! Layout of an operation history, as in a textbook diagram of linearizability.
//!
//! Each operation is a bar from its call to its return. A dot on the bar marks its *linearization
//! point*, the instant at which the checker's order lets it take effect:
//!
//! ```text
//! c1   [--o---- put 1 --------]
//! c2         [-o- get: 1 --]      [-o- get: 1 --]
//! ```
//!
//! Each client has a row, made of as many *lanes* as its overlapping operations need. A bar goes
//! into the first lane that is free at its call. The checker reports only an order, so each point
//! is then put at the earliest time that lies within its bar and not before the previous point.

use serde::{Deserialize, Serialize};

use super::timeline::TimeScale;

/// One operation of a history, as the checker's worker sends it to the page.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperationBar {
    pub client: String,
    /// The text above the bar, which describes both the request and its response.
    pub label: String,
    /// The response alone.
    pub response: String,
    /// Invocation time.
    pub from: u64,
    /// Completion time; `None` if the operation never returned.
    pub returned_at: Option<u64>,
    /// The call's trace event number or, for an imported history, its line number.
    pub call_id: u32,
    /// Like `call_id`, for the return. Equals `call_id` if the operation never returned.
    pub return_id: u32,
    /// Position in the linearization.
    pub linearization_position: Option<u32>,
    /// The value of the displayed key or keys after this operation in the linearization.
    pub state: String,
    /// The operation cannot be linearized.
    pub is_unlinearizable: bool,
    /// The operation is among those that together demonstrate the violation.
    pub in_counterexample: bool,
    pub is_read: bool,
}

/// The checker's verdict and the displayed part of the history.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryReport {
    /// `linearizable`, `not linearizable`, `unknown`, or an isolation level for transactions.
    pub verdict: String,
    /// Whether the history is linearizable or, if it consists of transactions, strictly
    /// serializable. `None` if unknown.
    pub holds: Option<bool>,
    pub reason: String,
    /// Number of operations in the whole history.
    pub operations: u32,
    /// Number of keys in the whole history.
    pub keys: u32,
    /// Selectable keys with their operation counts.
    pub busiest_keys: Vec<SelectableKey>,
    /// The displayed key, or several keys if atomic batches connect them: those are checked and
    /// displayed together.
    pub key: String,
    /// Number of keys that `key` stands for.
    pub displayed_key_count: u32,
    /// Number of operations on `key`.
    pub key_operations: u32,
    pub counterexample_len: u32,
    pub bars: Vec<OperationBar>,
}

/// A key, or several that atomic batches connect, which the user can choose to display.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SelectableKey {
    pub label: String,
    pub operation_count: u32,
}

/// The position of one bar and its label. `x` and `y` locate the bar's top left corner.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct BarLayout {
    pub x: f64,
    pub width: f64,
    pub y: f64,
    /// Label length that fits before the next bar in the lane.
    pub max_chars: usize,
    /// Right-aligns the label, for bars near the right edge.
    pub align_end: bool,
    /// The x of the linearization point, if there is one and it fits.
    pub linearization_x: Option<f64>,
}

/// The vertical position of one client's lanes.
#[derive(Clone, Debug, PartialEq)]
pub struct ClientRow {
    pub client: String,
    /// Center of the bars in the first lane.
    pub y: f64,
    pub top: f64,
}

/// The positions of everything in the diagram.
#[derive(Clone, Debug, PartialEq)]
pub struct HistoryLayout {
    pub scale: TimeScale,
    pub rows: Vec<ClientRow>,
    /// In the order of the input bars.
    pub positions: Vec<BarLayout>,
    pub height: f64,
}

pub const LANE_HEIGHT: f64 = 40.0;
pub const BAR_HEIGHT: f64 = 16.0;
pub const POINT_RADIUS: f64 = 9.0;
const LABEL_HEIGHT: f64 = 18.0;
/// Keeps bars clickable, unless the client's next bar starts sooner.
const MIN_BAR_WIDTH: f64 = 22.0;
/// Minimum distance between the starts of consecutive bars.
const MIN_BAR_OFFSET: f64 = 4.0;
const CHAR_WIDTH: f64 = 6.4;
const BOLD_CHAR_WIDTH: f64 = 7.2;
/// Characters of a bar's label that the next bar's right-aligned label must leave room for.
const RESERVED_LABEL_CHARS: usize = 12;

/// Lays out `bars`, which are in call order, below `top` pixels reserved for the axis.
#[must_use]
pub fn lay_out(bars: &[OperationBar], width: f64, top: f64) -> HistoryLayout {
    let scale = time_scale(bars, width);
    let mut clients: Vec<&str> = bars.iter().map(|bar| bar.client.as_str()).collect();
    clients.sort_by_key(|name| NaturalOrder::of(name));
    clients.dedup();
    let mut positions = vec![BarLayout::default(); bars.len()];
    let mut rows = Vec::new();
    let mut lane_count = 0;
    for client in clients {
        let row_top = top + lane_count as f64 * LANE_HEIGHT;
        let row = ClientRow {
            client: client.to_owned(),
            y: row_top + LABEL_HEIGHT + BAR_HEIGHT / 2.0,
            top: row_top,
        };
        lane_count += place_row(bars, &row, scale, &mut positions);
        rows.push(row);
    }
    place_linearization_points(bars, scale, &mut positions);
    separate_linearization_points(&mut positions, top, lane_count);
    HistoryLayout { scale, rows, positions, height: top + lane_count as f64 * LANE_HEIGHT + 8.0 }
}

/// A scale that covers all calls and returns, padded by about 4 % on each side.
fn time_scale(bars: &[OperationBar], width: f64) -> TimeScale {
    let start = bars.iter().map(|bar| bar.from).min().unwrap_or(0);
    let last = bars.iter().map(|bar| bar.returned_at.unwrap_or(bar.from)).max().unwrap_or(1);
    let margin = ((last - start) / 24).max(1);
    TimeScale::new(start.saturating_sub(margin), last.saturating_add(margin), width)
}

/// The last bar placed in a lane.
#[derive(Clone, Copy)]
struct LaneEnd {
    /// `u64::MAX` for a call that never returned, which overlaps all later ones.
    returned_at: u64,
    bar_index: usize,
}

/// Positions the bars of one client, and returns the number of lanes that they need.
fn place_row(
    bars: &[OperationBar],
    row: &ClientRow,
    scale: TimeScale,
    positions: &mut [BarLayout],
) -> usize {
    let mut lanes: Vec<LaneEnd> = Vec::new();
    for (bar_index, bar) in bars.iter().enumerate().filter(|(_, bar)| bar.client == row.client) {
        // Widen a short bar, and keep one at the right edge fully visible.
        let mut x = scale.x(bar.from).min(scale.width - MIN_BAR_WIDTH - 2.0).max(0.0);
        let return_x = bar.returned_at.map_or(scale.width, |time| scale.x(time));
        let mut end = return_x.max(x + MIN_BAR_WIDTH);

        // Compare times, not pixels, or widened short operations would look concurrent.
        let free_lane = lanes.iter().position(|lane| lane.returned_at <= bar.from);
        let lane = free_lane.unwrap_or(lanes.len());
        let lane_end = LaneEnd { returned_at: bar.returned_at.unwrap_or(u64::MAX), bar_index };
        if free_lane.is_some() {
            // Widened bars may overlap although their operations do not. Start this one late enough
            // to leave a sliver of the previous one, and then cut that one off here.
            let previous = &mut positions[lanes[lane].bar_index];
            x = x.max(previous.x + MIN_BAR_OFFSET);
            end = end.max(x + MIN_BAR_OFFSET);
            previous.clip_before(x);
            lanes[lane] = lane_end;
        } else {
            lanes.push(lane_end);
        }
        let y = row.top + lane as f64 * LANE_HEIGHT + LABEL_HEIGHT;

        let LabelRoom { max_chars, align_end } =
            label_room(&bar.label, scale.width - x, end - occupied_until(positions, y));
        positions[bar_index] =
            BarLayout { x, width: end - x, y, max_chars, align_end, linearization_x: None };
    }
    lanes.len()
}

impl BarLayout {
    /// Shortens the bar and its label to end before the lane's next bar, which starts at `next_x`.
    fn clip_before(&mut self, next_x: f64) {
        let room = next_x - self.x;
        self.width = self.width.min(room - 1.0);
        self.max_chars = ((room - MIN_BAR_OFFSET) / CHAR_WIDTH) as usize;
    }
}

/// The alignment of a bar's label, and the characters that fit with it.
struct LabelRoom {
    max_chars: usize,
    align_end: bool,
}

/// A label normally starts with its bar, and has `rightward_px` up to the diagram's edge. If that
/// is too little, it may instead end with its bar, and use the `leftward_px` that are free there.
fn label_room(label: &str, rightward_px: f64, leftward_px: f64) -> LabelRoom {
    let chars_to_right = (rightward_px / CHAR_WIDTH) as usize;
    // Assume the wider bold font, since an overflow to the left would cover another label.
    let chars_to_left = (leftward_px.max(0.0) / BOLD_CHAR_WIDTH) as usize;
    // Two extra characters allow for the "✗ " before an unlinearizable operation's label.
    let needed = label.chars().count() + 2;
    let align_end = chars_to_right < needed && chars_to_left > chars_to_right;
    LabelRoom { max_chars: if align_end { chars_to_left } else { chars_to_right }, align_end }
}

/// The x up to which the bars already placed in the lane at `y`, and their labels, need room.
fn occupied_until(positions: &[BarLayout], y: f64) -> f64 {
    let right_edge = |position: &BarLayout| {
        let label_width = position.max_chars.min(RESERVED_LABEL_CHARS) as f64 * CHAR_WIDTH;
        position.x + position.width + label_width
    };
    positions.iter().filter(|position| position.y == y).map(right_edge).fold(0.0, f64::max)
}

/// Gives each linearized operation the earliest point that the order allows.
fn place_linearization_points(
    bars: &[OperationBar],
    scale: TimeScale,
    positions: &mut [BarLayout],
) {
    let mut ordered: Vec<usize> =
        (0..bars.len()).filter(|index| bars[*index].linearization_position.is_some()).collect();
    ordered.sort_by_key(|index| bars[*index].linearization_position);
    let mut time = 0;
    for index in ordered {
        time = bars[index].from.max(time).min(bars[index].returned_at.unwrap_or(u64::MAX));
        let position = &mut positions[index];
        // Keep the whole dot inside the bar if the bar is wide enough.
        let inset = (position.width / 2.0).min(POINT_RADIUS);
        let leftmost = position.x + inset;
        // In a narrow bar both bounds are its center, and rounding must not put them out of order.
        let rightmost = (position.x + position.width - inset).max(leftmost);
        position.linearization_x = Some(scale.x(time).clamp(leftmost, rightmost));
    }
}

/// Going from right to left, shifts each point clear of the next one in its lane. A point that then
/// no longer touches its bar is hidden.
fn separate_linearization_points(positions: &mut [BarLayout], top: f64, lane_count: usize) {
    let mut next_point_x = vec![f64::INFINITY; lane_count];
    for position in positions.iter_mut().rev() {
        let Some(preferred_x) = position.linearization_x else { continue };
        let lane = ((position.y - top) / LANE_HEIGHT) as usize;
        let x = preferred_x.min(next_point_x[lane] - 2.0 * POINT_RADIUS);
        let touches_bar = x + POINT_RADIUS > position.x;
        position.linearization_x = touches_bar.then_some(x);
        if touches_bar {
            next_point_x[lane] = x;
        }
    }
}

/// A sort key that puts `c2` before `c10`.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct NaturalOrder {
    prefix: String,
    number: u64,
    /// Separates names with equal numbers, such as `c1` and `c01`, so that equal ones are adjacent.
    digits: String,
}

impl NaturalOrder {
    fn of(name: &str) -> Self {
        let prefix = name.trim_end_matches(|ch: char| ch.is_ascii_digit());
        let digits = &name[prefix.len()..];
        Self {
            prefix: prefix.to_owned(),
            number: digits.parse().unwrap_or(0),
            digits: digits.to_owned(),
        }
    }
}

/// Truncates with an ellipsis, or to nothing if fewer than three characters fit.
#[must_use]
pub fn truncate(text: &str, max_chars: usize) -> String {
    let count = text.chars().count();
    match max_chars {
        _ if count <= max_chars => text.to_owned(),
        0..=2 => String::new(),
        _ => text.chars().take(max_chars - 1).chain(['…']).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bar(
        client: &str,
        from: u64,
        returned_at: Option<u64>,
        linearization_position: Option<u32>,
    ) -> OperationBar {
        OperationBar {
            client: client.into(),
            from,
            returned_at,
            linearization_position,
            label: "put 1".into(),
            ..OperationBar::default()
        }
    }

    #[test]
    fn overlapping_operations_get_separate_lanes() {
        let bars = [
            bar("c10", 0, Some(100), Some(1)),
            bar("c2", 50, Some(150), Some(2)),
            bar("c2", 100, None, None),
            bar("c2", 160, Some(200), Some(3)),
        ];
        let layout = lay_out(&bars, 600.0, 30.0);
        let names: Vec<&str> = layout.rows.iter().map(|row| row.client.as_str()).collect();
        assert_eq!(names, ["c2", "c10"]);
        let [first, second, pending, third] = layout.positions[..] else {
            panic!("expected four bars")
        };
        assert!(
            (second.y - third.y).abs() < 0.1 && (pending.y - second.y - LANE_HEIGHT).abs() < 0.1
        );
        assert!(first.y > pending.y && layout.height > first.y + BAR_HEIGHT);
        assert!(
            (pending.x + pending.width - 600.0).abs() < 0.1,
            "a pending operation should extend to the right edge"
        );
        // Labels extend to the next bar or to the edge.
        assert_eq!(second.max_chars, ((third.x - second.x - MIN_BAR_OFFSET) / CHAR_WIDTH) as usize);
        assert_eq!(third.max_chars, ((600.0 - third.x) / CHAR_WIDTH) as usize);
    }

    #[test]
    fn clients_with_equal_numbers_get_one_row_each() {
        let bars = ["c", "c0", "c"].map(|client| bar(client, 0, Some(10), None));
        assert_eq!(lay_out(&bars, 600.0, 0.0).rows.len(), 2);
    }

    #[test]
    fn sequential_operations_share_a_lane() {
        let mut bars: Vec<OperationBar> = (0..60)
            .map(|index| bar("c", index * 20, Some(index * 20 + 9), Some(index as u32)))
            .collect();
        bars.push(bar("c", 90_000, Some(99_000), None));
        let positions = lay_out(&bars, 600.0, 0.0).positions;
        assert!(positions.iter().all(|position| position.y == positions[0].y));
        for pair in positions.windows(2) {
            assert!(pair[0].width > 0.0 && pair[0].x + pair[0].width < pair[1].x);
        }
        let overlap = [bar("c", 0, Some(30), None), bar("c", 10, Some(20), None)];
        let [first, second] = lay_out(&overlap, 600.0, 0.0).positions[..] else {
            panic!("expected two bars")
        };
        assert!(first.y < second.y, "concurrent operations should be in separate lanes");
    }

    #[test]
    fn linearization_points_lie_in_their_bars_and_keep_their_order() {
        let bars = [
            bar("a", 0, Some(1_000), Some(2)),
            bar("b", 400, Some(600), Some(1)),
            bar("c", 500, None, Some(3)),
        ];
        let layout = lay_out(&bars, 500.0, 0.0);
        let points: Vec<f64> =
            layout.positions.iter().filter_map(|position| position.linearization_x).collect();
        for (position, point) in layout.positions.iter().zip(&points) {
            assert!(position.x < *point && *point < position.x + position.width);
        }
        // Keeping a point inside its bar may shift it by up to its radius.
        let tolerance = POINT_RADIUS + 0.1;
        assert!(points[1] <= points[0] + tolerance && points[0] <= points[2] + tolerance);
    }

    #[test]
    fn rounding_in_a_narrow_bar_does_not_panic() {
        let bars = [
            bar("c", 2, Some(3), Some(0)),
            bar("c", 14, Some(15), Some(1)),
            bar("c", 990, Some(1_000), Some(2)),
        ];
        let positions = lay_out(&bars, 600.0, 0.0).positions;
        assert!(positions[0].width < 2.0 * POINT_RADIUS);
        assert!(positions[2].linearization_x.is_some());
    }

    #[test]
    fn points_in_a_lane_do_not_overlap() {
        let visible_point_count = |count: u32| {
            let call_times = (0..count).map(|index| u64::from(index) * 20 + 40_000);
            let mut bars = vec![bar("c", 0, Some(9), Some(0))];
            bars.extend(
                call_times
                    .zip(1..)
                    .map(|(time, order)| bar("c", time, Some(time + 9), Some(order))),
            );
            bars.push(bar("c", 90_000, Some(99_000), None));
            let points: Vec<f64> = lay_out(&bars, 600.0, 28.0)
                .positions
                .iter()
                .filter_map(|position| position.linearization_x)
                .collect();
            assert!(
                points.windows(2).all(|pair| pair[1] - pair[0] > 2.0 * POINT_RADIUS - 0.01),
                "{points:?}"
            );
            points.len()
        };
        // The count includes the point of the operation at time 0.
        assert_eq!(visible_point_count(2), 3, "two adjacent operations should both show a point");
        assert!((5..20).contains(&visible_point_count(30)));
    }

    #[test]
    fn handles_empty_and_instantaneous_histories() {
        assert!(lay_out(&[], 300.0, 20.0).positions.is_empty());
        let layout = lay_out(&[bar("a", 7, Some(7), None)], 300.0, 20.0);
        assert!(layout.positions[0].width >= MIN_BAR_WIDTH);
    }

    #[test]
    fn truncates_long_labels() {
        assert_eq!(truncate("put 12345", 20), "put 12345");
        assert_eq!(truncate("put 12345", 6), "put 1…");
        assert_eq!(truncate("put 12345", 2), "");
    }

    #[test]
    fn largest_timestamp_does_not_overflow() {
        let layout = lay_out(&[bar("a", 0, Some(u64::MAX), None)], 300.0, 20.0);
        assert!(layout.positions[0].width <= 300.0);
    }
}
