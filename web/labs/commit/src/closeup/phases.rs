//! Shades the two phases of two-phase commit behind the sequence diagram, and marks the commit
//! point between them. Percolator has a commit point too, but it lies on the primary's shard.

use shardlab_lab_commit::view::sequence::{RowKind, SequenceView, Subject};
use shardlab_layout::figure::Figure;
use shardlab_layout::point::{Point, Rect};

use crate::sequence::{Drawing, HEAD_HEIGHT};

/// The distance from a row to the edge of a band that begins with it, in pixels.
const BAND_MARGIN: f64 = 13.0;
/// The left edge of the captions, which is clear of the elapsed times.
const CAPTION_X: f64 = 58.0;

/// Empty unless the transfer has reached its first phase. A one-phase commit never does.
pub(super) fn bands(sequence: &SequenceView, drawing: &Drawing, width: f64) -> Figure {
    let mut figure = Figure::default();
    let y_of = |index: usize| drawing.row_ys.get(index).copied();
    let first = |subject| sequence.rows.iter().position(|row| row.subject == subject);
    let (Some(prepare), Some(&bottom)) =
        (first(Subject::Prepare).and_then(y_of), drawing.row_ys.last())
    else {
        return figure;
    };
    let is_logged =
        |index: &usize| matches!(sequence.rows[*index].kind, RowKind::Step { is_logged: true, .. });
    let commit_point = first(Subject::CommitDecided).filter(is_logged).and_then(y_of);
    let announcement = first(Subject::Decision).and_then(y_of);
    let first_end = commit_point.or(announcement).map_or(bottom, |y| y - BAND_MARGIN - 2.0);
    band(&mut figure, "phase 1", prepare - BAND_MARGIN, first_end, width);
    if let Some(y) = announcement {
        band(&mut figure, "phase 2", y - BAND_MARGIN, bottom, width);
    }
    if let Some(y) = commit_point {
        commit_line(&mut figure, y, width);
    }
    figure
}

/// Marks the write record of Percolator's primary, which is the first shard to get a prewrite.
pub(super) fn primary_commit(sequence: &SequenceView, drawing: &Drawing, width: f64) -> Figure {
    let primary = sequence.rows.iter().find_map(|row| match row.kind {
        RowKind::Message { to, .. } if row.subject == Subject::Prepare => Some(to),
        _ => None,
    });
    let mut rows = sequence.rows.iter();
    let commit = rows.position(|row| row.subject == Subject::Applied && Some(row.node) == primary);
    let mut figure = Figure::default();
    if let Some(&y) = commit.and_then(|index| drawing.row_ys.get(index)) {
        commit_line(&mut figure, y, width);
    }
    figure
}

/// A commit point that has scrolled out of the diagram is left out.
fn commit_line(figure: &mut Figure, y: f64, width: f64) {
    if y <= HEAD_HEIGHT {
        return;
    }
    figure.line("commit-point", Point::new(CAPTION_X, y), Point::new(width, y));
    figure.text("start strong halo good commit-caption", CAPTION_X + 2.0, y - 9.0, "commit point");
}

/// A band that has scrolled out of the diagram is left out.
fn band(figure: &mut Figure, caption: &str, top: f64, bottom: f64, width: f64) {
    let top = top.max(HEAD_HEIGHT + 4.0);
    if bottom - top < BAND_MARGIN {
        return;
    }
    let x = CAPTION_X - 6.0;
    figure.rect("phase", Rect { x, y: top, width: width - x, height: bottom - top }, 8.0);
    figure.text("start strong halo phase-caption", CAPTION_X + 2.0, top + 12.0, caption);
}
