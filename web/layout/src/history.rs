//! Layout of an operation history: one bar per operation, grouped by client, with linearization
//! points.

use serde::{Deserialize, Serialize};

use super::timeline::Scale;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bar {
    pub client: String,
    /// Request and response.
    pub told: String,
    pub answer: String,
    /// Invocation time.
    pub from: u64,
    /// Completion time; `None` if the operation never returned.
    pub to: Option<u64>,
    pub called: u32,
    pub returned: u32,
    /// Position in the linearization.
    pub number: Option<u32>,
    /// The key's value after the operation.
    pub state: String,
    /// The operation cannot be linearized.
    pub culprit: bool,
    pub proves: bool,
    pub reads: bool,
}

/// The checker's verdict and the displayed part of the history.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Story {
    /// `linearizable`, `not linearizable`, `unknown`, or an isolation level for transactions.
    pub verdict: String,
    /// Whether the history is linearizable or strictly serializable, if known.
    pub holds: Option<bool>,
    pub reason: String,
    /// Total over all keys.
    pub operations: u32,
    pub keys: u32,
    /// Selectable keys with their operation counts.
    pub busiest: Vec<(String, u32)>,
    /// The displayed key, or the set of keys connected by batches.
    pub key: String,
    /// Number of keys in `key`.
    pub joined: u32,
    pub of_key: u32,
    pub smallest: u32,
    pub bars: Vec<Bar>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Place {
    pub x: f64,
    pub width: f64,
    pub y: f64,
    /// Label length that fits before the next bar in the lane.
    pub letters: usize,
    /// Right-aligns the label, for bars near the right edge.
    pub ends: bool,
    /// The x of the linearization point, if there is one and it fits.
    pub point: Option<f64>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Row {
    pub client: String,
    /// Center of the bars in the first lane.
    pub y: f64,
    pub top: f64,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Picture {
    pub scale: Scale,
    pub rows: Vec<Row>,
    /// In the order of the input bars.
    pub places: Vec<Place>,
    pub height: f64,
}

pub const LANE: f64 = 40.0;
pub const BAR: f64 = 16.0;
pub const RADIUS: f64 = 9.0;
const WORDS: f64 = 18.0;
/// Keeps bars clickable, unless the client's next bar starts sooner.
const WIDTH_MIN: f64 = 22.0;
/// Minimum distance between the starts of consecutive bars.
const STEP: f64 = 4.0;
const LETTER: f64 = 6.4;
const BOLD: f64 = 7.2;

/// Reserves `top` pixels for the axis.
#[must_use]
pub fn lay(bars: &[Bar], width: f64, top: f64) -> Picture {
    let start = bars.iter().map(|bar| bar.from).min().unwrap_or(0);
    let last = bars.iter().map(|bar| bar.to.unwrap_or(bar.from)).max().unwrap_or(start + 1);
    let margin = ((last - start) / 24).max(1);
    let scale = Scale::new(start.saturating_sub(margin), last + margin, width);
    let edges = |bar: &Bar| {
        // Keep bars at the right edge fully visible.
        let x = scale.x(bar.from).min(scale.width - WIDTH_MIN - 2.0).max(0.0);
        let end = bar.to.map_or(scale.width, |to| scale.x(to));
        (x, end.max(x + WIDTH_MIN))
    };
    let mut clients: Vec<&str> = bars.iter().map(|bar| bar.client.as_str()).collect();
    clients.sort_by_key(|name| natural(name));
    clients.dedup();
    let mut places = vec![
        Place { x: 0.0, width: 0.0, y: 0.0, letters: 0, ends: false, point: None };
        bars.len()
    ];
    let mut rows = Vec::new();
    let mut lanes = 0;
    for client in clients {
        // End time and index of each lane's last bar. A call that never returned overlaps later
        // ones.
        let mut ends: Vec<(u64, usize)> = Vec::new();
        let head = top + lanes as f64 * LANE;
        rows.push(Row { client: client.to_owned(), y: head + WORDS + BAR / 2.0, top: head });
        for (at, bar) in bars.iter().enumerate().filter(|(_, bar)| bar.client == client) {
            let (mut x, mut end) = edges(bar);
            // Compare times, not pixels, or widened short operations would look concurrent.
            let free = ends.iter().position(|(before, _)| *before <= bar.from);
            let until = bar.to.unwrap_or(u64::MAX);
            let lane = free.unwrap_or(ends.len());
            match free {
                Some(lane) => {
                    // Clip the previous bar and its label.
                    let before: &mut Place = &mut places[ends[lane].1];
                    x = x.max(before.x + STEP);
                    end = end.max(x + STEP);
                    before.width = before.width.min(x - before.x - 1.0);
                    before.letters = ((x - before.x - STEP) / LETTER) as usize;
                    ends[lane] = (until, at);
                }
                None => ends.push((until, at)),
            }
            let y = head + lane as f64 * LANE + WORDS;
            let right = ((scale.width - x) / LETTER) as usize;
            // A right-aligned label may extend back to the previous bar.
            let before = places
                .iter()
                .zip(bars)
                .filter(|(place, one)| one.client == *client && place.y == y)
                .map(|(place, _)| place.x + place.width + place.letters.min(12) as f64 * LETTER)
                .fold(0.0, f64::max);
            let left = ((end - before).max(0.0) / BOLD) as usize;
            let wanted = bar.told.chars().count() + 2;
            let ends = right < wanted && left > right;
            let letters = if ends { left } else { right };
            places[at] = Place { x, width: end - x, y, letters, ends, point: None };
        }
        lanes += ends.len();
    }
    let mut ordered: Vec<usize> = (0..bars.len()).filter(|at| bars[*at].number.is_some()).collect();
    ordered.sort_by_key(|at| bars[*at].number);
    let mut moment = 0;
    for at in ordered {
        // Use the earliest linearization point that the order allows; it is never after the return.
        moment = bars[at].from.max(moment).min(bars[at].to.unwrap_or(u64::MAX));
        let place = &mut places[at];
        let edge = (place.width / 2.0).min(RADIUS);
        place.point = Some(scale.x(moment).clamp(place.x + edge, place.x + place.width - edge));
    }
    // Shift overlapping points left, and hide those that no longer touch their bar.
    let mut next = vec![f64::INFINITY; lanes];
    for place in places.iter_mut().rev() {
        let next = &mut next[((place.y - top) / LANE) as usize];
        let point = place.point.map(|point| point.min(*next - 2.0 * RADIUS));
        place.point = point.filter(|point| point + RADIUS > place.x);
        *next = place.point.unwrap_or(*next);
    }
    Picture { scale, rows, places, height: top + lanes as f64 * LANE + 8.0 }
}

/// Sorts `c2` before `c10`.
fn natural(name: &str) -> (String, u64) {
    let letters = name.trim_end_matches(|letter: char| letter.is_ascii_digit());
    (letters.to_owned(), name[letters.len()..].parse().unwrap_or(0))
}

/// Truncates with an ellipsis, or to nothing if fewer than three characters fit.
#[must_use]
pub fn cut(words: &str, letters: usize) -> String {
    let count = words.chars().count();
    match letters {
        _ if count <= letters => words.to_owned(),
        0..=2 => String::new(),
        _ => words.chars().take(letters - 1).chain(['…']).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bar(client: &str, from: u64, to: Option<u64>, number: Option<u32>) -> Bar {
        Bar { client: client.into(), from, to, number, told: "put 1".into(), ..Bar::default() }
    }

    #[test]
    fn clients_have_rows_and_what_overlaps_lies_in_lanes() {
        let bars = [
            bar("c10", 0, Some(100), Some(1)),
            bar("c2", 50, Some(150), Some(2)),
            bar("c2", 100, None, None),
            bar("c2", 160, Some(200), Some(3)),
        ];
        let picture = lay(&bars, 600.0, 30.0);
        let names: Vec<&str> = picture.rows.iter().map(|row| row.client.as_str()).collect();
        assert_eq!(names, ["c2", "c10"]);
        let [first, second, open, third] = picture.places[..] else { panic!("four places") };
        assert!((second.y - third.y).abs() < 0.1 && (open.y - second.y - LANE).abs() < 0.1);
        assert!(first.y > open.y && picture.height > first.y + BAR);
        assert!((open.x + open.width - 600.0).abs() < 0.1, "what stays open reaches the edge");
        // Labels extend to the next bar or to the edge.
        assert_eq!(second.letters, ((third.x - second.x - STEP) / LETTER) as usize);
        assert_eq!(third.letters, ((600.0 - third.x) / LETTER) as usize);
    }

    #[test]
    fn what_a_client_does_one_after_the_other_lies_in_one_lane() {
        let mut bars: Vec<Bar> =
            (0..60).map(|at| bar("c", at * 20, Some(at * 20 + 9), Some(at as u32))).collect();
        bars.push(bar("c", 90_000, Some(99_000), None));
        let places = lay(&bars, 600.0, 0.0).places;
        assert!(places.iter().all(|place| place.y == places[0].y));
        for pair in places.windows(2) {
            assert!(pair[0].width > 0.0 && pair[0].x + pair[0].width < pair[1].x);
        }
        let overlap = [bar("c", 0, Some(30), None), bar("c", 10, Some(20), None)];
        let [one, other] = lay(&overlap, 600.0, 0.0).places[..] else { panic!("two places") };
        assert!(one.y < other.y, "two things at once lie in two lanes");
    }

    #[test]
    fn points_lie_in_their_bars_and_keep_the_order() {
        let bars = [
            bar("a", 0, Some(1_000), Some(2)),
            bar("b", 400, Some(600), Some(1)),
            bar("c", 500, None, Some(3)),
        ];
        let picture = lay(&bars, 500.0, 0.0);
        let points: Vec<f64> = picture.places.iter().filter_map(|place| place.point).collect();
        for (place, point) in picture.places.iter().zip(&points) {
            assert!(place.x < *point && *point < place.x + place.width);
        }
        assert!(points[1] <= points[0] + 9.1 && points[0] <= points[2] + 9.1);
    }

    #[test]
    fn circles_of_a_lane_never_lie_over_each_other() {
        let numbered = |count: u32| {
            let close = (0..count).map(|at| u64::from(at) * 20 + 40_000);
            let mut bars = vec![bar("c", 0, Some(9), Some(0))];
            bars.extend(
                close.zip(1..).map(|(at, number)| bar("c", at, Some(at + 9), Some(number))),
            );
            bars.push(bar("c", 90_000, Some(99_000), None));
            let points: Vec<f64> =
                lay(&bars, 600.0, 28.0).places.iter().filter_map(|it| it.point).collect();
            assert!(
                points.windows(2).all(|two| two[1] - two[0] > 2.0 * RADIUS - 0.01),
                "{points:?}"
            );
            points.len()
        };
        assert_eq!(numbered(2), 3, "two that are close both have theirs");
        assert!((5..20).contains(&numbered(30)));
    }

    #[test]
    fn an_empty_history_and_one_moment_are_laid_out() {
        assert!(lay(&[], 300.0, 20.0).places.is_empty());
        let one = lay(&[bar("a", 7, Some(7), None)], 300.0, 20.0);
        assert!(one.places[0].width >= WIDTH_MIN);
    }

    #[test]
    fn words_are_cut_where_they_do_not_fit() {
        assert_eq!(cut("put 12345", 20), "put 12345");
        assert_eq!(cut("put 12345", 6), "put 1…");
        assert_eq!(cut("put 12345", 2), "");
    }
}
