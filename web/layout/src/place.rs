//! Where everything of one ring stands in its box: the circle, the nodes, the clients, the words.

use std::f64::consts::TAU;

use super::point::{Frame, Point};
use super::ring;

/// The measures of one ring in its box.
#[derive(Clone, Debug, PartialEq)]
pub struct Place {
    /// The middle of the ring.
    pub center: Point,
    /// The middle line of the band of arcs.
    pub radius: f64,
    /// How wide the band is.
    pub band: f64,
    /// The radius of a node's mark.
    pub node_radius: f64,
    /// How far the marks of neighbors are apart at least, from middle to middle.
    pub apart: f64,
    /// The places of the nodes, in the order they were given.
    pub nodes: Vec<Spot>,
    /// Whether there is room for a line of figures at every node.
    pub roomy: bool,
    /// The line above which the title stands, close to the ring.
    pub top: f64,
}

impl Place {
    /// How large a name is written on a node's mark; none if it would reach into that of the next.
    #[must_use]
    pub fn name_size(&self, name: &str) -> Option<f64> {
        let size = (self.node_radius * 0.62).clamp(7.0, 14.0);
        (name.chars().count() as f64 * size * 0.62 < self.apart).then_some(size)
    }
}

/// The place of a node and of its words.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Spot {
    /// The middle of its mark.
    pub at: Point,
    /// Its angle around the ring.
    pub angle: f64,
    /// Where its words begin.
    pub words: Point,
    /// Which end of the words stands there: `start`, `middle` or `end`.
    pub anchor: &'static str,
}

/// How wide and how high the two lines at a node are.
const WORDS: (f64, f64) = (68.0, 27.0);

/// Fits a ring of nodes that want to stand at `wanted` angles into a box; `title` pixels at its top
/// are kept free. Words stand beside the nodes or stacked above and below them, whichever leaves more room; there are
/// none where they would lie over each other.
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

/// Whether the words at a node lie over those of another, or over its mark.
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

/// The same with words that are stacked, beside the nodes, or not there.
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
    // Stacked words need room between neighbors; words beside a node do not.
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

/// Words stand outside the circle: to the right on the right half, to the left on the left half,
/// above or below near the poles, and everywhere if they are stacked.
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

/// Places of things that share the middle of a ring, such as clients and a controller: one stands in
/// the middle, more stand on a small circle.
#[must_use]
pub fn inside(center: Point, radius: f64, count: usize) -> Vec<Point> {
    match count {
        0 => Vec::new(),
        1 => vec![center],
        _ => {
            let orbit = (radius * 0.34).clamp(11.0, 90.0);
            // A quarter turn off, so that two stand beside each other and their names do not touch.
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
        // Where there is room they are there.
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
