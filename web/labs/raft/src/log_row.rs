//! Lays out one replica's log: a cell for each entry, a label above each run of similar entries, and
//! a bar at the replica's commit index. The labels take the place of a legend.
//!
//! ```text
//!  term 1          term 2    awaits acks
//! [30] [31] [32]  [33]    ┃ [34]
//! ```

use shardlab_lab_raft::view::view_model::{EntryKind, LogEntryView, ReplicaView};
use shardlab_layout::picture::shape::{Shape, first_fitting, inset, shortened};
use shardlab_layout::point::{Point, Rect};
use shardlab_ui::views::display::short_name;

use crate::cell::EntryState;
use crate::columns::Columns;
use crate::scene::Group;

const LABEL_HEIGHT: f64 = 17.0;
const MAX_CELL_HEIGHT: f64 = 56.0;
/// A lower cell shows only its index.
const MIN_HEIGHT_FOR_COMMAND: f64 = 32.0;

/// The drawing of one log.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct LogRow {
    /// The replica's full name.
    pub node: String,
    pub cells: Vec<Cell>,
    /// Everything that takes no input.
    pub shapes: Vec<Shape>,
    /// The box around the entries that an example points at. They may be missing from the log.
    pub evidence: Option<Rect>,
}

/// The drawing of one entry.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Cell {
    pub index: u64,
    pub state: EntryState,
    pub description: String,
    pub origin: Point,
    /// Relative to `origin`, so that they stay the same while the log scrolls.
    pub shapes: Vec<Shape>,
    pub is_selected: bool,
    /// One cell of a picture is a tab stop, and the arrow keys reach the others.
    pub is_tab_stop: bool,
}

impl LogRow {
    /// `band` is the part of the replica's row to the right of its card.
    pub(crate) fn new(
        group: &Group<'_>,
        replica: &ReplicaView,
        columns: &Columns,
        band: Rect,
    ) -> Self {
        let height = (band.height - LABEL_HEIGHT - 5.0).min(MAX_CELL_HEIGHT);
        let y = band.y + LABEL_HEIGHT + (band.height - LABEL_HEIGHT - height) * 0.4;
        let log = Log { group, replica, columns, area: Rect { y, height, ..band } };
        let cells = log.cells();
        let mut shapes = log.run_labels(&cells);
        shapes.extend(log.omissions().chain(log.snapshot()).chain(log.end_note()));
        if let Some(x) = columns.boundary_after(replica.commit_index) {
            // The bar starts below the labels, which may extend past it.
            let bar = Rect { x: x - 1.25, y: y - 2.0, width: 2.5, height: height + 5.0 };
            shapes.push(Shape::rect("commit-point", bar, 1.0));
        }
        let evidence =
            group.highlighted_entries(replica).and_then(|indexes| columns.span(indexes, log.area));
        Self { node: replica.name.clone(), cells, shapes, evidence }
    }
}

/// A log that is being laid out.
struct Log<'g> {
    group: &'g Group<'g>,
    replica: &'g ReplicaView,
    columns: &'g Columns,
    /// The strip in which the cells lie.
    area: Rect,
}

impl Log<'_> {
    fn room_after(&self, x: f64) -> f64 {
        self.area.x + self.area.width - x
    }

    fn cells(&self) -> Vec<Cell> {
        let (replica, leader) = (self.replica, self.group.leader());
        let cells = self.columns.indexes.iter().enumerate().filter_map(|(column, index)| {
            let entry = replica.entry((*index)?)?;
            let frame = self.columns.cell(column, self.area);
            let state = EntryState::of(entry, replica, leader);
            Some(Cell {
                index: entry.index,
                state,
                description: state.describe(entry, replica),
                origin: Point::new(frame.x, frame.y),
                shapes: cell_shapes(entry, Rect { x: 0.0, y: 0.0, ..frame }),
                is_selected: self.group.is_selected(replica, entry.index),
                is_tab_stop: false,
            })
        });
        cells.collect()
    }

    /// A label may extend to the start of the next run.
    fn run_labels(&self, cells: &[Cell]) -> Vec<Shape> {
        let mut labels = Vec::new();
        let mut right = self.area.x + self.area.width;
        for run in cells.chunk_by(|cell, next| cell.state == next.state).rev() {
            let Cell { state, origin, index, .. } = &run[0];
            let begins_term =
                !cells.iter().any(|cell| cell.index < *index && cell.state.term == state.term);
            let mut wordings = state.wordings(begins_term).to_vec();
            if let Some(leader) = self.group.leader()
                && leader.term == state.term
                && begins_term
                && *index > cells[0].index
            {
                let election = format!("{} elected: {}", short_name(&leader.name), wordings[0]);
                wordings.insert(0, election);
            }
            let wordings: Vec<&str> = wordings.iter().map(String::as_str).collect();
            let text = first_fitting(&wordings, right - origin.x - 4.0);
            let class = format!("term-label {}", state.class());
            labels.push(Shape::text(class, origin.x + 2.0, origin.y - 10.0, text));
            right = origin.x;
        }
        labels
    }

    /// An ellipsis for each column whose entries the log holds, but the picture omits.
    fn omissions(&self) -> impl Iterator<Item = Shape> {
        let (replica, indexes) = (self.replica, &self.columns.indexes);
        (0..indexes.len()).filter_map(move |column| {
            let is_omitted = match indexes[column] {
                Some(index) => {
                    index > replica.snapshot_index
                        && index <= replica.last_index
                        && replica.entry(index).is_none()
                }
                // The gap is never the first or the last column.
                None => {
                    indexes[column - 1]? < replica.last_index
                        && indexes[column + 1]? > replica.snapshot_index
                }
            };
            let center = self.columns.cell(column, self.area).center();
            is_omitted.then(|| Shape::text("centered heading", center.x, center.y - 3.0, "…"))
        })
    }

    /// The compacted prefix of the log, if it reaches the visible columns.
    fn snapshot(&self) -> Vec<Shape> {
        let last = self.replica.snapshot_index;
        let Some(frame) = self.columns.span(&(1..=last), self.area) else { return Vec::new() };
        let wordings = [&format!("snapshot up to entry {last}"), "snapshot", &format!("≤{last}")];
        let (label, center) = (first_fitting(&wordings, frame.width), frame.center());
        vec![
            Shape::rect("log-snapshot", frame, 6.0),
            Shape::text("centered", center.x, center.y, label),
        ]
    }

    /// Explains the empty space after a log. A healthy follower often lacks an entry or two.
    fn end_note(&self) -> Option<Shape> {
        let (replica, y) = (self.replica, self.area.center().y);
        let last = replica.last_index;
        if let Some(indexes) =
            self.group.highlighted_entries(replica).filter(|indexes| *indexes.start() > last)
        {
            let frame = self.columns.span(indexes, self.area)?;
            let label = first_fitting(&["missing", "×"], frame.width);
            return Some(Shape::text("centered fault", frame.center().x, y, label));
        }
        if last == 0 {
            return Some(Shape::text("faint", self.area.x + 4.0, y, "The log is empty."));
        }
        let leader = self.group.leader()?;
        let behind = leader.last_index.checked_sub(last).filter(|behind| *behind > 2)?;
        let x = match self.columns.boundary_after(last) {
            Some(x) => x + 8.0,
            None => self.columns.span(&(last..=u64::MAX), self.area)?.x,
        };
        let brief =
            format!("← {} at {last}", if replica.role.is_none() { "stopped" } else { "ends" });
        let full = format!("{brief}, {behind} entries behind {}", short_name(&leader.name));
        Some(Shape::text("", x, y, first_fitting(&[&full, &brief], self.room_after(x))))
    }
}

/// A box with the entry's index, and as many words of its command as fit.
fn cell_shapes(entry: &LogEntryView, frame: Rect) -> Vec<Shape> {
    let command = match entry.kind {
        EntryKind::NoOp => "no-op",
        // A generated value has no text, only an ellipsis.
        EntryKind::Command | EntryKind::Members => entry.text.trim_end_matches(" …"),
    };
    let mut wordings = vec![command];
    wordings.extend(command.rmatch_indices(' ').map(|(offset, _)| &command[..offset]));
    let center = frame.center();
    let mut shapes = vec![Shape::rect("", inset(frame, 0.5, 0.5), 6.0)];
    let mut index_y = center.y;
    if frame.height >= MIN_HEIGHT_FOR_COMMAND {
        let offset = (frame.height * 0.2).min(9.0);
        index_y -= offset;
        // Without an ellipsis, the start of a batch would read as the whole batch.
        let command = if command.contains(" and ") {
            shortened(command, frame.width - 6.0)
        } else {
            first_fitting(&wordings, frame.width)
        };
        shapes.push(Shape::text("centered fine", center.x, center.y + offset, command));
    }
    let class = if frame.width >= 48.0 { "centered heading" } else { "centered strong" };
    shapes.push(Shape::text(class, center.x, index_y, entry.index.to_string()));
    shapes
}
