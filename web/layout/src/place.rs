//! Fits a ring, its nodes and their labels into a rectangle.

use std::f64::consts::TAU;

use super::point::{Frame, Point};
use super::ring;

#[derive(Clone, Debug, PartialEq)]
pub struct Place {
    pub center: Point,
    /// Radius of the ownership band's center line.
    pub radius: f64,
    /// Width of the ownership band.
    pub band: f64,
    pub node_radius: f64,
    /// Minimum distance between node centers.
    pub apart: f64,
    /// In input order.
    pub nodes: Vec<Spot>,
    pub roomy: bool,
    /// The y above which the title is drawn.
    pub top: f64,
}

impl Place {
    /// `None` if the name would overlap its neighbor's.
    #[must_use]
    pub fn name_size(&self, name: &str) -> Option<f64> {
        let size = (self.node_radius * 0.62).clamp(7.0, 14.0);
        (name.chars().count() as f64 * size * 0.62 < self.apart).then_some(size)
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Spot {
    pub at: Point,
    pub angle: f64,
    pub words: Point,
    /// The label's SVG `text-anchor`.
    pub anchor: &'static str,
}

/// Width and height of a two-line node label.
const WORDS: (f64, f64) = (68.0, 27.0);

/// Places nodes near `angles`, reserving `title` pixels on top. Labels go beside the nodes or above
/// and below them, whichever leaves the larger ring, and are omitted if they would overlap.
#[must_use]
pub fn fit(frame: Frame, title: f64, wanted: &[f64]) -> Place {
    let side = frame.width.min(frame.height - title);
    if side >= 300.0 && wanted.len() <= 16 {
        let [beside, stacked] =
            [false, true].map(|stacked| laid(frame, title, wanted, Some(stacked)));
        let is_larger = stacked.radius > beside.radius + 6.0;
        let ways = if is_larger { [stacked, beside] } else { [beside, stacked] };
        if let Some(place) = ways.into_iter().find(|it| !overlaps(&it.nodes, it.node_radius)) {
            return place;
        }
    }
    laid(frame, title, wanted, None)
}

/// Whether any label overlaps another label or node.
#[must_use]
pub fn overlaps(nodes: &[Spot], radius: f64) -> bool {
    let (width, height) = WORDS;
    let corner = |spot: &Spot| {
        let before = match spot.anchor {
            "start" => 0.0,
            "end" => width,
            _ => width / 2.0,
        };
        Point::new(spot.words.x - before, spot.words.y - 10.0)
    };
    let meets = |one: &Spot, other: &Spot| {
        let (here, there) = (corner(one), corner(other));
        let words = (here.x - there.x).abs() < width && (here.y - there.y).abs() < height;
        let (x, y) = (other.at.x - here.x, other.at.y - here.y);
        let mark =
            (-radius..width + radius).contains(&x) && (-radius..height + radius).contains(&y);
        words || mark
    };
    let mut places = nodes.iter().enumerate();
    places
        .any(|(at, one)| nodes.iter().enumerate().any(|(to, other)| to != at && meets(one, other)))
}

/// `stacked` is `None` for a layout without labels.
fn laid(frame: Frame, title: f64, wanted: &[f64], stacked: Option<bool>) -> Place {
    let count = wanted.len().max(1) as f64;
    let (width, height) = (frame.width, (frame.height - title).max(80.0));
    let side = width.min(height);
    let roomy = stacked.is_some();
    let by_size = (side * 0.052).clamp(9.0, 24.0);
    let node_radius = by_size.min(side * 0.36 * TAU / count * 0.38).max(5.0);
    let aside = match stacked {
        Some(true) => node_radius.max(44.0) + 2.0,
        Some(false) => node_radius + 90.0,
        None => node_radius + 8.0,
    };
    let above = if roomy { node_radius + 44.0 } else { node_radius + 8.0 };
    let orbit = (height / 2.0 - above).min(width / 2.0 - aside);
    let band = (side * 0.036).clamp(7.0, 20.0);
    let radius = (orbit - node_radius - band * 0.5 - (side * 0.016).max(4.0)).max(16.0);
    let orbit = orbit.max(radius + band);
    let center = Point::new(frame.x + width / 2.0, frame.y + title + height / 2.0);
    // Only stacked labels need space between neighbors.
    let words_between = if stacked == Some(true) { 44.0 } else { 8.0 };
    let gap = (node_radius * 2.0 + words_between) / orbit;
    let reach = orbit + node_radius + if roomy { 36.0 } else { 8.0 };
    let top = (center.y - reach).max(frame.y + title);
    let nodes = ring::spread(wanted, gap)
        .into_iter()
        .map(|angle| {
            let at = center.polar(angle, orbit);
            let (words, anchor) = beside(at, angle, node_radius, stacked == Some(true));
            Spot { at, angle, words, anchor }
        })
        .collect();
    let apart = gap.min(TAU / count) * orbit;
    Place { center, radius, band, node_radius, apart, nodes, roomy, top }
}

/// Labels go outside the ring: to the side, or above or below when stacked or near the poles.
fn beside(at: Point, angle: f64, node_radius: f64, stacked: bool) -> (Point, &'static str) {
    let (sin, cos) = (angle.sin(), angle.cos());
    if stacked || sin.abs() < 0.3 {
        let drop = if cos > 0.05 { -(node_radius + 24.0) } else { node_radius + 22.0 };
        return (Point::new(at.x, at.y + drop), "middle");
    }
    let reach = node_radius + 15.0;
    let anchor = if sin > 0.0 { "start" } else { "end" };
    (Point::new(at.x + reach * sin.signum(), at.y - cos * 2.0 - 3.0), anchor)
}

/// Positions for clients and controllers: the center for one, a small circle for more.
#[must_use]
pub fn inside(center: Point, radius: f64, count: usize) -> Vec<Point> {
    match count {
        0 => Vec::new(),
        1 => vec![center],
        _ => {
            let orbit = (radius * 0.34).clamp(11.0, 90.0);
            // Two nodes end up side by side, so that their names do not touch.
            ring::evenly(count).into_iter().map(|angle| center.polar(angle, orbit)).collect()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn inside_frame(place: &Place, frame: Frame) {
        for spot in &place.nodes {
            assert!(
                spot.at.x - place.node_radius >= frame.x
                    && spot.at.x + place.node_radius <= frame.x + frame.width
            );
            assert!(
                spot.at.y - place.node_radius >= frame.y
                    && spot.at.y + place.node_radius <= frame.y + frame.height
            );
        }
    }

    #[test]
    fn nodes_stay_in_their_box_and_outside_the_ring() {
        for (width, height) in [(900.0, 560.0), (360.0, 320.0), (280.0, 180.0), (1600.0, 1000.0)] {
            for count in [1, 2, 4, 5, 12, 50] {
                let frame = Frame { x: 10.0, y: 20.0, width, height };
                let place = fit(frame, 28.0, &ring::evenly(count));
                inside_frame(&place, frame);
                for spot in &place.nodes {
                    assert!(place.center.distance(spot.at) > place.radius);
                }
            }
        }
    }

    #[test]
    fn words_at_nodes_lie_over_nothing() {
        let mut worded = 0;
        for (width, height) in [(390.0, 460.0), (460.0, 700.0), (740.0, 560.0), (1600.0, 900.0)] {
            for count in 1..=16 {
                let place =
                    fit(Frame { x: 0.0, y: 0.0, width, height }, 46.0, &ring::evenly(count));
                let clash = place.roomy && overlaps(&place.nodes, place.node_radius);
                assert!(!clash, "{count} nodes in {width} × {height}");
                worded += usize::from(place.roomy);
            }
        }
        // Guards against passing by omitting all labels.
        assert!(worded > 30, "{worded} of 64 have words");
    }

    #[test]
    fn nodes_do_not_overlap() {
        let place =
            fit(Frame { x: 0.0, y: 0.0, width: 900.0, height: 600.0 }, 28.0, &ring::evenly(50));
        for (index, one) in place.nodes.iter().enumerate() {
            for other in &place.nodes[index + 1..] {
                assert!(one.at.distance(other.at) > place.node_radius * 1.9);
            }
        }
    }

    #[test]
    fn words_stand_away_from_the_ring() {
        let place =
            fit(Frame { x: 0.0, y: 0.0, width: 900.0, height: 600.0 }, 28.0, &ring::evenly(4));
        for spot in &place.nodes {
            assert!(place.center.distance(spot.words) > place.center.distance(spot.at) - 4.0);
        }
    }

    #[test]
    fn one_thing_inside_stands_in_the_middle() {
        let center = Point::new(5.0, 5.0);
        assert_eq!(inside(center, 100.0, 1), [center]);
        assert_eq!(inside(center, 100.0, 3).len(), 3);
    }
}
