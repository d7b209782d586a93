//! The positioned elements of the close-up. Each has an ID that lasts from one moment to the next,
//! so that the browser can animate its changes.
//!
//! A *stroke* is an SVG path, and a *mark* is an HTML box on top of the strokes. Both have a
//! class, which names their kind and state, as in `chip lost`. The style sheet decides how each
//! class looks.

use crate::point::{Point, Rect, Size};

/// The whole picture.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Scene {
    /// The size before zooming.
    pub size: Size,
    /// Screen pixels per unit of length.
    pub zoom: f64,
    pub strokes: Vec<Stroke>,
    pub marks: Vec<Mark>,
    pub sliders: Vec<Slider>,
}

impl Scene {
    /// Adds a path. Its `name` must be unique among the paths of its class.
    pub(super) fn stroke(
        &mut self,
        name: &str,
        class: &'static str,
        hue: Option<usize>,
        data: String,
    ) {
        self.strokes.push(Stroke { id: format!("{class} {name}"), class, hue, data });
    }

    /// An S-shaped arrow that leaves and arrives vertically.
    pub(super) fn curved_arrow(
        &mut self,
        name: &str,
        class: &'static str,
        hue: Option<usize>,
        start: Point,
        end: Point,
    ) {
        // The curve ends before the head, which would look bent on a flat curve.
        let neck = Point::new(end.x, end.y - 10.0_f64.copysign(end.y - start.y));
        let middle = start.y.midpoint(neck.y);
        let data = format!(
            "M{0:.1} {1:.1}C{0:.1} {middle:.1} {2:.1} {middle:.1} {2:.1} {3:.1}V{4:.1}{5}",
            start.x,
            start.y,
            neck.x,
            neck.y,
            end.y,
            arrowhead(end, neck),
        );
        self.stroke(name, class, hue, data);
    }

    pub(super) fn arrow_right(&mut self, name: &str, start: Point, end_x: f64) {
        let end = Point::new(end_x, start.y);
        self.stroke(name, "arrow", None, polyline(&[start, end]) + &arrowhead(end, start));
    }

    pub(super) fn label(&mut self, id: impl Into<String>, frame: Rect, text: &str) {
        self.marks.push(Mark::new(id, "label", frame, text));
    }
}

/// An SVG path behind the marks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stroke {
    pub id: String,
    pub class: &'static str,
    /// The index of the node whose color the path has.
    pub hue: Option<usize>,
    /// The path's commands, as in the SVG attribute `d`.
    pub data: String,
}

/// A box with text.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Mark {
    /// Unique within a scene. The marks are sorted by ID, which decides their order in the
    /// document.
    pub id: String,
    pub class: &'static str,
    pub frame: Rect,
    /// The index of the node whose color the box has.
    pub hue: Option<usize>,
    /// The name of a pictogram that precedes the text, such as `server`.
    pub pictogram: Option<&'static str>,
    pub text: String,
    /// Secondary text, such as `moved from n2`.
    pub note: String,
    /// The tooltip, which is also the accessible name of a button.
    pub description: String,
    pub is_highlighted: bool,
    /// The displacement from which the box slides in when it appears.
    pub entry_offset: Point,
    pub action: Option<Action>,
}

impl Mark {
    pub(super) fn new(id: impl Into<String>, class: &'static str, frame: Rect, text: &str) -> Self {
        Self { id: id.into(), class, frame, text: text.to_owned(), ..Self::default() }
    }
}

/// The effect of pressing a mark.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Selects the node with this full name.
    Select(String),
    /// Changes the learner's answer to a task.
    Choose(Choice),
}

/// A value for one item of an input.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Choice {
    /// Identifies the [`Input`](super::Input).
    pub binding: String,
    /// An index into the input's items.
    pub item: usize,
    pub value: String,
}

/// A handle that moves between fixed stops, which may lie on a line or on a circle.
#[derive(Clone, Debug, PartialEq)]
pub struct Slider {
    /// The handle at its present value.
    pub mark: Mark,
    pub choice: Choice,
    pub stops: Vec<Stop>,
    /// Whether the first stop follows the last.
    pub is_circular: bool,
}

/// A value that a slider may take, and the center of its handle at that value.
#[derive(Clone, Debug, PartialEq)]
pub struct Stop {
    pub value: String,
    pub center: Point,
}

impl Slider {
    /// The index of the stop that is closest to `point`.
    #[must_use]
    pub fn nearest_stop(&self, point: Point) -> usize {
        let distance = |index: &usize| self.stops[*index].center.distance(point);
        (0..self.stops.len())
            .min_by(|left, right| distance(left).total_cmp(&distance(right)))
            .unwrap_or(0)
    }

    /// The index of the stop with the present value or, if no stop has it, of the nearest one.
    #[must_use]
    pub fn current_stop(&self) -> usize {
        let exact = self.stops.iter().position(|stop| stop.value == self.choice.value);
        exact.unwrap_or_else(|| self.nearest_stop(self.mark.frame.center()))
    }

    /// The stop to which a keyboard key leads; `None` if a slider ignores that key.
    #[must_use]
    pub fn stop_after_key(&self, key: &str) -> Option<usize> {
        let last = self.stops.len().checked_sub(1)? as isize;
        let current = self.current_stop() as isize;
        let target = match key {
            "ArrowRight" | "ArrowUp" => current + 1,
            "ArrowLeft" | "ArrowDown" => current - 1,
            "PageUp" => current + 5,
            "PageDown" => current - 5,
            "Home" => 0,
            "End" => last,
            _ => return None,
        };
        let stop =
            if self.is_circular { target.rem_euclid(last + 1) } else { target.clamp(0, last) };
        Some(stop as usize)
    }
}

/// The path of straight lines through `points`.
pub(super) fn polyline(points: &[Point]) -> String {
    let pairs = Vec::from_iter(points.iter().map(|Point { x, y }| format!("{x:.1} {y:.1}")));
    format!("M{}", pairs.join("L"))
}

/// The path of the head of an arrow that arrives at `tip` from the direction of `origin`.
pub(super) fn arrowhead(tip: Point, origin: Point) -> String {
    let base = tip.lerp(origin, 8.0 / tip.distance(origin).max(1.0));
    let (across_x, across_y) = ((tip.y - base.y) * 0.7, (base.x - tip.x) * 0.7);
    let corner = |side: f64| Point::new(base.x + side * across_x, base.y + side * across_y);
    polyline(&[corner(-1.0), tip, corner(1.0)])
}

/// The point at which an arrow meets the top of a box.
pub(super) fn above(frame: Rect) -> Point {
    Point::new(frame.center().x, frame.y - 4.0)
}

/// The point at which an arrow meets the bottom of a box.
pub(super) fn below(frame: Rect) -> Point {
    Point::new(frame.center().x, frame.y + frame.height + 4.0)
}

/// A path of almost no length, which a round line cap turns into a dot.
pub(super) fn dot(Point { x, y }: Point) -> String {
    format!("M{x:.1} {y:.1}h0.01")
}
