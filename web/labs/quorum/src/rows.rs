//! The rows that cross the machines' columns: the write, the read, and what is stored now.
//!
//! A row has a cell on each machine that took part. The cells of the request's set are filled, so an
//! overlap of the two sets is a column with two filled cells.

use shardlab_lab_quorum::view::quorum_sets::{Participant, QuorumSet, ValueView};
use shardlab_layout::picture::shape::{Shape, first_fitting, shortened};
use shardlab_layout::point::Rect;
use shardlab_ui::player::session::Time;

use crate::story::{Story, is_member};

/// A lower cell or label has room for only one line.
const TWO_LINE_HEIGHT: f64 = 32.0;

/// One row of the picture.
#[derive(Clone, Copy)]
pub(crate) enum Row<'s> {
    Write(&'s QuorumSet),
    Read(&'s QuorumSet),
    Present,
}

/// The part of one machine in one row. Each line has its wordings from the longest to the shortest.
pub(crate) struct Cell {
    /// A CSS class: `counted`, `uncounted`, `present`, `behind` or `lost`.
    state: &'static str,
    title: Vec<String>,
    detail: Vec<String>,
}

impl<'s> Row<'s> {
    pub(crate) fn all(story: &'s Story) -> Vec<Self> {
        let write = story.sets.write.as_ref().map(Self::Write);
        let read = story.sets.read.as_ref().map(Self::Read);
        [write, read, story.shows_present.then_some(Self::Present)].into_iter().flatten().collect()
    }

    /// The CSS class that gives the row its color.
    pub(crate) fn hue(self, story: &Story) -> &'static str {
        match self {
            Self::Write(set) | Self::Read(set) if set.value.is_none() => "quorum-failed",
            Self::Write(_) => "quorum-write",
            Self::Read(_) if story.has_missed_write() => "quorum-stale",
            Self::Read(_) if story.is_write_superseded() => "quorum-failed",
            Self::Read(_) => "quorum-read",
            Self::Present => "quorum-present",
        }
    }

    /// The row's band, with a label in its first `label_width` pixels.
    pub(crate) fn band(self, story: &Story, frame: Rect, label_width: f64) -> Vec<Shape> {
        let sets = &story.sets;
        let quorum = |set: &QuorumSet, letter: char, size: u32| match set.level {
            Some(level) => vec![format!("at level {level}"), level.to_owned()],
            None => vec![format!("waits for {letter} = {size}"), format!("{letter} = {size}")],
        };
        let (verb, detail) = match self {
            Self::Write(set) => ("Write", quorum(set, 'W', sets.write_quorum)),
            Self::Read(set) => ("Read", quorum(set, 'R', sets.read_quorum)),
            Self::Present => ("Now", vec![format!("copies of {}", sets.key), sets.key.clone()]),
        };
        let hue = self.hue(story);
        let mut shapes = vec![Shape::rect("picture-band quorum-band", frame, 8.0)];
        let (mut x, y) = (frame.x + 5.0, frame.center().y);
        if label_width >= 100.0 {
            let height = frame.height * 0.6;
            let swatch = Rect { x: frame.x + 8.0, y: y - height / 2.0, width: 4.0, height };
            shapes.push(Shape::rect(format!("picture-swatch {hue}"), swatch, 2.0));
            x += 16.0;
        }
        if frame.height < TWO_LINE_HEIGHT {
            shapes.push(Shape::text("strong", x, y, verb));
        } else {
            shapes.push(Shape::text("heading", x, y - 8.0, verb));
            shapes.push(Shape::text("", x, y + 9.0, fitting(&detail, frame.x + label_width - x)));
        }
        shapes
    }

    /// `None` if the machine has nothing to do with this row.
    pub(crate) fn cell(self, story: &Story, node: &Participant) -> Option<Cell> {
        match self {
            Self::Write(set) => write_cell(story, set, node),
            Self::Read(set) => read_cell(story, set, node),
            Self::Present => Some(present_cell(story, node)),
        }
    }
}

fn wordings<const N: usize>(texts: [&str; N]) -> Vec<String> {
    texts.map(str::to_owned).into()
}

fn time_wordings(story: &Story, at: Option<Time>) -> Vec<String> {
    at.into_iter().map(|at| story.elapsed(at)).collect()
}

fn write_cell(story: &Story, set: &QuorumSet, node: &Participant) -> Option<Cell> {
    let value = set.value.as_ref().map_or_else(|| "it".to_owned(), |value| story.name(value));
    let detail = time_wordings(story, node.write_arrived_at);
    let is_counted = is_member(Some(set), node);
    let title = if !node.is_replica {
        if !is_counted && node.write_arrived_at.is_none() {
            return None;
        }
        wordings(["took a hint", "hint"])
    } else if is_counted && set.value == Some(ValueView::Deleted) {
        wordings(["✓ deleted", "✓"])
    } else if is_counted {
        let verb = if story.is_write_superseded() { "received" } else { "stored" };
        wordings([&format!("✓ {verb} {value}"), &format!("✓ {value}"), &value, "✓"])
    } else if story.got_write_later(node) {
        wordings([&format!("got {value} later"), &format!("{value} later"), "later"])
    } else if node.write_arrived_at.is_some() {
        wordings([&format!("{value}, not awaited"), &format!("also {value}"), &value])
    } else {
        wordings(["not reached", "not yet", "–"])
    };
    Some(Cell { state: if is_counted { "counted" } else { "uncounted" }, title, detail })
}

fn read_cell(story: &Story, set: &QuorumSet, node: &Participant) -> Option<Cell> {
    if !is_member(Some(set), node) {
        let title = if set.value.is_some() {
            wordings(["not awaited", "unused", "–"])
        } else {
            wordings(["no answer", "silent", "–"])
        };
        return node.is_replica.then_some(Cell { state: "uncounted", title, detail: Vec::new() });
    }
    let title = match story.answer(node).map(|value| story.name(value)) {
        Some(value) => vec![format!("answered {value}"), format!("had {value}"), value],
        None => wordings(["read own copy", "own copy", "✓"]),
    };
    let detail = time_wordings(story, node.read_arrived_at);
    Some(Cell { state: "counted", title, detail })
}

fn present_cell(story: &Story, node: &Participant) -> Cell {
    let (state, note) = if node.has_lost_hint {
        ("lost", ["× hint lost", "lost"])
    } else if !node.is_replica && node.stored == ValueView::Absent {
        ("uncounted", ["not a replica", ""])
    } else if !node.is_replica {
        ("present", ["kept as a hint", "hint"])
    } else if node.is_up_to_date && story.holds_stale_value(node) {
        // No replica has anything newer, so the acknowledged write is gone from all of them.
        ("behind", ["old value", "old"])
    } else if node.is_up_to_date && story.is_write_superseded() {
        ("present", ["highest version", ""])
    } else if node.is_up_to_date {
        ("present", ["up to date", ""])
    } else {
        ("behind", ["behind", "old"])
    };
    let mut title = vec![story.name(&node.stored)];
    title.extend((node.stored == ValueView::Absent).then(|| "none".to_owned()));
    Cell { state, title, detail: wordings(note) }
}

/// The longest wording that fits, or else the shortest one with an ellipsis.
fn fitting(wordings: &[String], width: f64) -> String {
    let fallback = shortened(wordings.last().map_or("", String::as_str), width);
    let wordings: Vec<&str> = wordings.iter().chain([&fallback]).map(String::as_str).collect();
    first_fitting(&wordings, width)
}

impl Cell {
    /// The cell's full text, for the machine's tooltip.
    pub(crate) fn description(&self) -> String {
        let lines = self.title.first().into_iter().chain(self.detail.first());
        lines.map(String::as_str).collect::<Vec<_>>().join(" ")
    }

    pub(crate) fn shapes(&self, hue: &str, frame: Rect) -> Vec<Shape> {
        let [title_class, detail_class] = match self.state {
            "counted" => ["inverse", "inverse light"],
            "uncounted" => ["", "faint"],
            "lost" => ["fault", "fault"],
            "behind" => ["strong", "waiting"],
            _ => ["strong", "faint"],
        };
        let center = frame.center();
        let line = |class: &str, offset: f64, text: String| {
            Shape::text(format!("centered {class}"), center.x, center.y + offset, text)
        };
        let boldness = if title_class.is_empty() { 1.0 } else { 1.12 };
        let title = fitting(&self.title, frame.width * 0.92 / boldness);
        let detail = fitting(&self.detail, frame.width * 0.9);
        let outline = Shape::rect(format!("quorum-cell {} {hue}", self.state), frame, 7.0);
        if frame.height < TWO_LINE_HEIGHT || detail.is_empty() {
            return vec![outline, line(title_class, 0.0, title)];
        }
        vec![outline, line(title_class, -8.0, title), line(detail_class, 8.0, detail)]
    }
}
