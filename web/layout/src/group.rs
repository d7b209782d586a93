//! Layout of a replica group: nodes on an ellipse, clients to the left, logs below.

use std::f64::consts::TAU;

use super::place::{Place, Spot, overlaps};
use super::point::{Frame, Point, short};

const ROW: f64 = 27.0;
/// Header, scroll bar and legend.
const ROWS_BESIDE: f64 = 54.0;
/// Includes the title.
const ROUND: f64 = 230.0;
/// The logs are dropped if they would leave the ring less than this.
const ROUND_LEAST: f64 = 130.0;
/// Space for the leader's crown in a thumbnail.
const CROWN: f64 = 8.0;

/// Returns the ring and log areas. Logs go below the ring, beside it in a wide and short frame, or
/// get zero height if they do not fit.
#[must_use]
pub fn parts(frame: Frame, rows: usize) -> (Frame, Frame) {
    let wanted = rows as f64 * ROW + ROWS_BESIDE;
    if frame.width >= 600.0 && frame.height < wanted + ROUND {
        let left = frame.width * 0.5;
        let low = wanted.min(frame.height);
        let y = frame.y + ((frame.height - low) / 2.0).min(40.0);
        let logs = Frame { x: frame.x + left, y, width: frame.width - left, height: low };
        return (Frame { width: left, ..frame }, logs);
    }
    // On a phone the legend wraps to a second line.
    let low = match frame.width < 480.0 {
        true => (wanted + 16.0).min((frame.height * 0.5).max(frame.height - 190.0)),
        false => wanted.min(frame.height * 0.5),
    };
    let low = if rows > 0 && frame.height - low < ROUND_LEAST { 0.0 } else { low };
    let high = frame.height - low;
    let logs = Frame { y: frame.y + high, height: low, ..frame };
    (Frame { height: high, ..frame }, logs)
}

/// Evenly spaced, clockwise from twelve o'clock.
#[must_use]
pub fn angles(count: usize) -> Vec<f64> {
    let part = TAU / count.max(1) as f64;
    (0..count).map(|index| part * index as f64).collect()
}

/// Fits `count` nodes on an ellipse, reserving `title` pixels on top and optionally space for
/// labels and clients. The result's `radius` and `band` hold the x and y radii.
#[must_use]
pub fn fit(frame: Frame, title: f64, count: usize, words: bool, clients: bool) -> Place {
    let aside = match clients {
        true if words && frame.width < 520.0 => 44.0_f64.min(frame.width * 0.3),
        true if words => 60.0,
        true => edge(frame) + 12.0,
        _ => 0.0,
    };
    let frame = Frame { x: frame.x + aside, width: frame.width - aside, ..frame };
    // A thumbnail has no title but still needs space for the crown.
    let title = if words { title } else { title + CROWN };
    let (width, height) = (frame.width, (frame.height - title).max(60.0));
    let part = TAU / count.max(1) as f64;
    let roomy = words && (width >= 520.0 || count <= 3 && width >= 300.0);
    let beside = if roomy { 92.0 } else { 8.0 };
    let wanted = (width.min(height) * 0.095).clamp(if words { 11.0 } else { 8.0 }, 24.0);
    // Leave space for the leader's crown and the timer arcs.
    let tall = (height / 2.0 - wanted - 12.0).clamp(12.0, 190.0);
    let wide = (width / 2.0 - wanted - beside).max(18.0).min((tall * 1.5).max(120.0));
    let (tall, wide) = if count == 1 { (0.0, 0.0) } else { (tall, wide) };
    let center = Point::new(frame.x + width / 2.0, frame.y + title + height / 2.0);
    let angles = angles(count);
    // Size nodes by the closest pair, so that their timer arcs do not touch.
    let apart = angles.windows(2).map(|pair| {
        let (one, two) = (on(center, (wide, tall), pair[0]), on(center, (wide, tall), pair[1]));
        one.distance(two)
    });
    let apart = apart.fold(wide.max(18.0) * part, f64::min);
    let node_radius = wanted.min((apart * 0.36).max(5.0));
    let nodes: Vec<Spot> = angles
        .into_iter()
        .map(|angle| {
            let at = on(center, (wide, tall), angle);
            let right = angle.sin() > -0.01;
            let reach = if right { node_radius + 13.0 } else { -(node_radius + 13.0) };
            let words = Point::new(at.x + reach, at.y - 3.0);
            Spot { at, angle, words, anchor: if right { "start" } else { "end" } }
        })
        .collect();
    let roomy = roomy && !overlaps(&nodes, node_radius);
    Place {
        center,
        radius: wide,
        band: tall,
        node_radius,
        apart,
        nodes,
        roomy,
        top: frame.y + title,
    }
}

fn edge(frame: Frame) -> f64 {
    (frame.width * 0.1).clamp(12.0, 30.0)
}

fn on(center: Point, (wide, tall): (f64, f64), angle: f64) -> Point {
    let round = Point::default().polar(angle, 1.0);
    Point::new(center.x + round.x * wide, center.y + round.y * tall)
}

#[must_use]
pub fn beside(frame: Frame, title: f64, count: usize) -> Vec<Point> {
    let height = frame.height - title;
    let part = height / (count + 1) as f64;
    (1..=count)
        .map(|index| Point::new(frame.x + edge(frame), frame.y + title + part * index as f64))
        .collect()
}

/// A fraction of a circle around the origin, starting at twelve o'clock.
#[must_use]
pub fn arc(radius: f64, share: f64) -> String {
    let turn = share.clamp(0.0, 0.999) * TAU;
    if turn < 0.01 {
        return String::new();
    }
    let (start, end) = (Point::default().polar(0.0, radius), Point::default().polar(turn, radius));
    let large = u8::from(turn > TAU / 2.0);
    let r = short(radius);
    format!(
        "M{} {}A{r} {r} 0 {large} 1 {} {}",
        short(start.x),
        short(start.y),
        short(end.x),
        short(end.y)
    )
}

/// Arcs along the member nodes; adjacent members are joined.
#[must_use]
pub fn bracket(center: Point, radii: (f64, f64), belongs: &[bool]) -> String {
    let part = TAU / belongs.len().max(1) as f64;
    let mut path = String::new();
    let radii = (radii.0.max(6.0), radii.1.max(6.0));
    for (index, _) in belongs.iter().enumerate().filter(|(_, belongs)| **belongs) {
        let next = belongs[(index + 1) % belongs.len()];
        let middle = part * index as f64;
        let start = on(center, radii, middle - part * 0.3);
        // Extend to the start of the next member's arc.
        let reach = if next && belongs.len() > 1 { 0.7 } else { 0.3 };
        let end = on(center, radii, middle + part * reach);
        let large = u8::from(part * (0.3 + reach) > TAU / 2.0);
        path.push_str(&format!(
            "M{} {}A{} {} 0 {large} 1 {} {}",
            short(start.x),
            short(start.y),
            short(radii.0),
            short(radii.1),
            short(end.x),
            short(end.y)
        ));
    }
    path
}

/// The inclusive index range of the log tail to display.
#[must_use]
pub fn window(least: u64, last: u64, most: u64) -> (u64, u64) {
    let last = last.max(1);
    let first = last.saturating_sub(most - 1).max(least.min(last)).max(1);
    (first, last)
}

/// Empty if all entries are visible.
#[must_use]
pub fn shown(first: u64, last: u64, longest: u64) -> String {
    match first == 1 && longest <= last {
        true => String::new(),
        false => format!("Entries {first} to {last} of {longest}."),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_logs_have_no_entries_to_count() {
        let (first, last) = window(0, 0, 12);
        assert_eq!(shown(first, last, 0), "");
        assert_eq!(shown(9, 20, 20), "Entries 9 to 20 of 20.");
    }

    const FRAME: Frame = Frame { x: 10.0, y: 20.0, width: 700.0, height: 420.0 };

    #[test]
    fn the_circle_stands_in_its_box_and_the_logs_below() {
        let (above, below) = parts(FRAME, 5);
        assert_eq!(above.height + below.height, FRAME.height);
        assert_eq!(below.y, above.y + above.height);
        let (left, right) = parts(Frame { height: 300.0, ..FRAME }, 5);
        assert_eq!((left.height, right.x), (300.0, left.x + left.width));
        let low = Frame { width: 180.0, height: 150.0, ..FRAME };
        assert_eq!((parts(low, 3).0, parts(low, 3).1.height), (low, 0.0));
        let place = fit(above, 46.0, 5, true, true);
        for spot in &place.nodes {
            assert!(spot.at.y - place.node_radius > above.y + 46.0, "{spot:?}");
            assert!(spot.at.y + place.node_radius < below.y, "{spot:?}");
            let end = if spot.anchor == "start" { 70.0 } else { -70.0 };
            assert!((FRAME.x..FRAME.x + FRAME.width).contains(&(spot.words.x + end)), "{spot:?}");
        }
    }

    #[test]
    fn twenty_five_nodes_do_not_touch() {
        let place = fit(FRAME, 46.0, 25, true, true);
        let gap = place.nodes[0].at.distance(place.nodes[1].at);
        assert!(gap > place.node_radius * 2.0, "{gap} {}", place.node_radius);
    }

    #[test]
    fn in_a_box_of_a_phone_three_nodes_do_not_touch() {
        let small = Frame { x: 0.0, y: 0.0, width: 128.0, height: 112.0 };
        let place = fit(small, 40.0, 3, true, true);
        for pair in [(0, 1), (1, 2), (2, 0)] {
            let gap = place.nodes[pair.0].at.distance(place.nodes[pair.1].at);
            assert!(gap > place.node_radius * 2.6, "{gap} {}", place.node_radius);
        }
    }

    #[test]
    fn a_countdown_shrinks_to_nothing() {
        assert!(arc(10.0, 0.0).is_empty());
        assert!(arc(10.0, 0.75).contains(" 1 1 "));
        assert!(arc(10.0, 2.0).starts_with("M0 -10"));
    }

    #[test]
    fn a_bracket_joins_neighbors_only() {
        let path = bracket(Point::default(), (50.0, 50.0), &[true, true, false, true, false]);
        assert_eq!(path.matches('M').count(), 3);
        assert!(bracket(Point::default(), (50.0, 50.0), &[false; 3]).is_empty());
        assert!(bracket(Point::default(), (50.0, 50.0), &[]).is_empty());
    }

    #[test]
    fn long_logs_show_their_end() {
        assert_eq!(window(1, 80, 32), (49, 80));
        assert_eq!(window(1, 5, 32), (1, 5));
        assert_eq!(window(60, 80, 32), (60, 80));
        assert_eq!(window(1, 0, 32), (1, 1));
    }
}
