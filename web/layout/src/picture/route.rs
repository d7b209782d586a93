//! Curves between nodes, and labels that cover neither a node nor each other.
//!
//! Front nodes are above the machines, so a route leaves a front node downward and a machine
//! upward, and bends in the space between. Labels are placed greedily: each takes the first free
//! position on its route, starting from the middle, and is dropped if there is none.
//!
//! For example, if two routes cross at their middles, the first label takes the crossing, and the
//! second moves along its own route until it is clear of the first.

use super::CHAR_WIDTH;
use crate::point::{Point, Rect, format_px};

const LABEL_HEIGHT: f64 = 16.0;
/// Positions along a route at which a label may sit, best first.
const LABEL_POSITIONS: [f64; 9] = [0.5, 0.65, 0.35, 0.78, 0.22, 0.86, 0.14, 0.93, 0.07];

/// A node as the end of a route.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Port {
    pub frame: Rect,
    /// Whether the node is a client or service, as opposed to a machine.
    pub is_front: bool,
}

impl Port {
    /// The end point of a route at this node, and the control point `reach` pixels away from it.
    fn handle(self, reach: f64) -> [Point; 2] {
        let Rect { y, height, .. } = self.frame;
        let (y, reach) = if self.is_front { (y + height, reach) } else { (y, -reach) };
        [y, y + reach].map(|y| Point::new(self.frame.center().x, y))
    }
}

/// A cubic Bézier curve: its start, two control points and its end.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Route([Point; 4]);

impl Route {
    #[must_use]
    pub fn between(from: Port, to: Port) -> Self {
        if from.is_front && to.is_front {
            return Self::between_front_nodes(from.frame, to.frame);
        }
        let distance = (to.frame.center().x - from.frame.center().x).abs();
        let reach = if from.is_front == to.is_front {
            // Longer routes arch more.
            (16.0 + distance / 24.0).min(36.0)
        } else {
            (to.handle(0.0)[0].y - from.handle(0.0)[0].y).abs() * 0.7
        };
        let ([start, first], [end, second]) = (from.handle(reach), to.handle(reach));
        Self([start, first, second, end])
    }

    /// Joins neighbors by a straight line, and others by an arch over the nodes between them.
    fn between_front_nodes(from: Rect, to: Rect) -> Self {
        let (source, target) = (from.center(), to.center());
        let distance = (target.x - source.x).abs();
        if source.y == target.y && distance > 0.0 && distance < 2.0 * from.width {
            let start = source.lerp(target, from.width / 2.0 / distance);
            let end = target.lerp(source, to.width / 2.0 / distance);
            return Self([0.0, 1.0, 2.0, 3.0].map(|third| start.lerp(end, third / 3.0)));
        }
        let reach = from.y.min(to.y).min(22.0);
        Self::arch(Point::new(source.x, from.y), Point::new(target.x, to.y), -reach)
    }

    /// Moves the middle of a route that runs downward, by a share of its height.
    pub(super) fn lowered(mut self, share: f64) -> Self {
        let shift = (self.0[3].y - self.0[0].y) * share;
        self.0[1].y += shift;
        self.0[2].y += shift;
        self
    }

    /// A curve that leaves and arrives vertically. It hangs down if `reach` is positive.
    pub(super) fn arch(start: Point, end: Point, reach: f64) -> Self {
        Self([start, Point::new(start.x, start.y + reach), Point::new(end.x, end.y + reach), end])
    }

    /// The point at `t`, from 0 at the start to 1 at the end, by de Casteljau's algorithm.
    #[must_use]
    pub fn at(self, t: f64) -> Point {
        let [a, b, c] = [0, 1, 2].map(|index| self.0[index].lerp(self.0[index + 1], t));
        a.lerp(b, t).lerp(b.lerp(c, t), t)
    }

    /// The direction of travel at `t`, as an argument for SVG's `rotate`.
    #[must_use]
    pub fn angle_degrees(self, t: f64) -> f64 {
        let (before, after) = (self.at(t - 0.01), self.at(t + 0.01));
        f64::atan2(after.y - before.y, after.x - before.x).to_degrees()
    }

    #[must_use]
    pub fn path(self) -> String {
        let [start, first, second, end] =
            self.0.map(|point| format!("{} {}", format_px(point.x), format_px(point.y)));
        format!("M{start}C{first} {second} {end}")
    }

    /// Finds free room on the route for `text`, and adds it to `occupied`.
    pub fn place_label(self, text: &str, max_x: f64, occupied: &mut Vec<Rect>) -> Option<Rect> {
        let width = text.chars().count() as f64 * CHAR_WIDTH + 10.0;
        let mut candidates =
            LABEL_POSITIONS.into_iter().map(|fraction| self.at(fraction)).map(|center| Rect {
                x: (center.x - width / 2.0).min(max_x - width).max(6.0),
                y: center.y - LABEL_HEIGHT / 2.0,
                width,
                height: LABEL_HEIGHT,
            });
        let free =
            candidates.find(|label| !occupied.iter().any(|other| intersects(*other, *label)))?;
        occupied.push(free);
        Some(free)
    }
}

pub(super) fn intersects(a: Rect, b: Rect) -> bool {
    a.x < b.x + b.width && b.x < a.x + a.width && a.y < b.y + b.height && b.y < a.y + a.height
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_are_dropped_once_a_route_is_full() {
        let port =
            |y, is_front| Port { frame: Rect { x: 0.0, y, width: 80.0, height: 30.0 }, is_front };
        let (gateway, machine) = (port(0.0, true), port(60.0, false));
        let route = Route::between(gateway, machine);
        assert_eq!([route.at(0.0).y, route.at(1.0).y], [30.0, 60.0]);
        let mut occupied = vec![gateway.frame, machine.frame];
        assert!(route.place_label("prepare", 300.0, &mut occupied).is_some());
        assert_eq!(route.place_label("commit", 300.0, &mut occupied), None);
    }
}
