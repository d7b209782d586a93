//! Draws the shares of the routes as one bar, with a label for each segment.
//!
//! A segment may be far narrower than its label. Each label therefore starts below its segment if
//! there is room, and otherwise moves aside, with a line that leads to it. For example, with shares
//! of 95, 3 and 2 %, the labels start at 0, 72 and 86 % of the width.

use super::{element, term, text_element};
use crate::report::percent;
use crate::report::routes::{self, RouteShare};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_advisor_model::Route;

/// Positions are percentages of the width, and the labels are cells of a table with 100 columns.
const COLUMNS: usize = 100;
/// The least width of a label. It leaves room for a label on every route.
const LABEL_COLUMNS: usize = COLUMNS / Route::ALL.len();
/// A rare route keeps this share of the bar, so that it stays visible.
const MIN_DRAWN_SHARE: f64 = 0.006;
// The heights of the bar alone and with the lines below it, in pixels.
const BAR_HEIGHT: usize = 22;
const DRAWING_HEIGHT: usize = 36;

/// The horizontal extent of a route in the bar.
struct Segment {
    start: f64,
    width: f64,
}

/// The attributes by which the style sheet gives a route its color and its symbol.
pub(super) fn attributes(route: Route) -> String {
    format!("data-route='{}' data-tone='{}'", route.keyword(), routes::tone(route))
}

pub(super) fn render(shares: &[RouteShare]) -> String {
    let segments = segments(shares);
    let columns = label_columns(&segments);
    let (mut shapes, mut labels) = (String::new(), String::new());
    for (position, &RouteShare { route, share }) in shares.iter().enumerate() {
        let (Segment { start, width }, column) = (&segments[position], columns[position]);
        let attributes = attributes(route);
        // The line is vertical if the label starts below the segment.
        let line_start = (column as f64).clamp(*start, start + width);
        shapes += &format!(
            "<g {attributes}><rect x='{start:.2}%' width='{width:.2}%' height='{BAR_HEIGHT}'/>\
             <line x1='{line_start:.2}%' y1='{BAR_HEIGHT}' \
             x2='{column}%' y2='{DRAWING_HEIGHT}'/></g>"
        );
        let span = columns.get(position + 1).unwrap_or(&COLUMNS) - column;
        let label = [text_element("b", &percent(share)), " ".into(), term(routes::term(route))];
        labels += &element(&format!("td colspan='{span}' {attributes}"), label);
    }
    format!(
        "<div class='advice-routes'><svg height='{DRAWING_HEIGHT}' aria-hidden='true'>\
         {shapes}</svg>\
         <table role='presentation'><colgroup span='{COLUMNS}'></colgroup><tr>{labels}</tr></table>\
         </div>"
    )
}

fn segments(shares: &[RouteShare]) -> Vec<Segment> {
    let drawn = || shares.iter().map(|route| route.share.max(MIN_DRAWN_SHARE));
    let scale = COLUMNS as f64 / drawn().sum::<f64>();
    let mut segments = Vec::new();
    let mut start = 0.0;
    for width in drawn().map(|share| share * scale) {
        segments.push(Segment { start, width });
        start += width;
    }
    segments
}

/// The column in which each label starts. A label must come after the previous one, and leave room
/// for those that follow.
fn label_columns(segments: &[Segment]) -> Vec<usize> {
    let mut columns = Vec::new();
    let mut earliest = 0;
    for (position, segment) in segments.iter().enumerate() {
        let latest = COLUMNS - (segments.len() - position) * LABEL_COLUMNS;
        // The start is rounded up by hand, because `f64::ceil` needs the standard library.
        let truncated = segment.start as usize;
        let first_below = truncated + usize::from((truncated as f64) < segment.start);
        let column = first_below.clamp(earliest, latest);
        columns.push(column);
        earliest = column + LABEL_COLUMNS;
    }
    columns
}
