//! The timeline of a database: one lane for each session, above one for each row.
//!
//! The x axis counts steps rather than time, so every statement has a column of its own. In a
//! session's lane, a rounded bar spans each transaction and a symbol marks each step. In a row's
//! lane, a box spans the life of each version. A vertical line joins a step to the versions that it
//! read or wrote:
//!
//! ```text
//! t1   ( ·  R          ✓ )
//! t2        │ ( W  ✓ )
//! x   [ 10         ][ 12    ]
//! ```
//!
//! Lengths are in pixels. The crate root defines the terms.

use shardlab_layout::palette::hue_color;
use std::fmt::Write as _;

use leptos::prelude::*;
use shardlab_lab_transactions::check::history::TransactionStatus;
use shardlab_lab_transactions::system::message::StepResult;
use shardlab_lab_transactions::system::step::SessionStep;
use shardlab_lab_transactions::view::inspect::{
    DatabaseView, RowVersionView, SessionStepView, TxnSpanView, VersionChainView,
};
use shardlab_layout::unit;

const STEP_WIDTH: u32 = 34;
/// The space between the labels and the first step, where each row's initial value is drawn.
const INITIAL_VALUE_WIDTH: u32 = 32;
const LANE_HEIGHT: u32 = 30;
const LABEL_WIDTH: u32 = 64;
const MAX_LABEL_CHARS: f64 = 8.0;
const MIN_STEPS_SHOWN: u32 = 4;
/// How far a transaction's bar extends beyond its first and last step.
const SPAN_OVERHANG: u32 = 12;
const SPAN_HEIGHT: u32 = 22;
/// The distance from the middle of a row's lane up to the top of a committed version's box.
const VERSION_RISE: u32 = 10;
/// Other versions are drawn this much lower, because they overlap a committed one.
const UNCOMMITTED_DROP: u32 = 3;
const MIN_VERSION_WIDTH: u32 = 4;
/// The distance from the middle of a session's lane down to where a step's lines begin.
const STEP_LINE_DROP: u32 = 9;

fn step_x(step: u32) -> u32 {
    LABEL_WIDTH + INITIAL_VALUE_WIDTH + step * STEP_WIDTH
}

/// The middle of a lane.
fn lane_y(lane: usize) -> u32 {
    lane as u32 * LANE_HEIGHT + LANE_HEIGHT / 2
}

pub fn chart(db: &DatabaseView) -> impl IntoView + use<> {
    let (session_count, step_count) = (db.sessions.len(), db.steps.len() as u32);
    let width = step_x(step_count.max(MIN_STEPS_SHOWN));
    let height = (session_count + db.rows.len()) as u32 * LANE_HEIGHT;
    let transactions = unit::format_value(db.transactions.len() as f64, "transactions");
    let label = format!("{transactions} on {}", unit::rows(db.rows.len() as u64));
    let names = db.sessions.iter().chain(db.rows.iter().map(|row| &row.name));
    let names = names.enumerate().map(|(lane, name)| {
        view! {
            <text x="0" y=lane_y(lane) + 4>
                {unit::truncate(name.to_string(), MAX_LABEL_CHARS)}
            </text>
        }
    });
    let spans = db.transactions.iter().map(|span| span_view(span, step_count));
    let chains = db.rows.iter().enumerate();
    let chains =
        chains.map(|(index, row)| version_chain(db, row, session_count + index, step_count));
    let steps = db
        .steps
        .iter()
        .enumerate()
        .map(|(index, step)| step_mark(db, step, index as u32, step_count));
    // The garbage-collection watermark: no snapshot needs versions superseded before this step.
    let watermark = db.watermark.as_ref().map(|watermark| {
        let line = format!(
            "M{} {}V{height}",
            step_x(watermark.first_invisible_step) - STEP_WIDTH / 2,
            session_count as u32 * LANE_HEIGHT
        );
        view! { <path class="watermark" data-role="watermark" d=line></path> }
    });
    view! {
        <svg width=width height=height role="img" aria-label=label data-role="versions">
            {names.collect_view()}
            {spans.collect_view()}
            {chains.collect_view()}
            {watermark}
            {steps.collect_view()}
        </svg>
    }
}

/// A scrollable, focusable container. It outlives redraws of its content, so focus is not lost.
#[component]
pub(crate) fn Diagram(label: &'static str, children: Children) -> impl IntoView {
    view! { <div class="versions" tabindex="0" role="group" aria-label=label>{children()}</div> }
}

pub(super) fn status_class(txn_status: TransactionStatus) -> &'static str {
    match txn_status {
        TransactionStatus::Open => "open",
        TransactionStatus::Committed => "kept",
        TransactionStatus::Aborted => "removed",
    }
}

/// Draws a transaction as a rounded bar from its first step to its last.
fn span_view(span: &TxnSpanView, step_count: u32) -> impl IntoView + use<> {
    // An open transaction extends to the latest step.
    let last_step = span.end_step.unwrap_or(step_count.saturating_sub(1));
    let left = step_x(span.start_step) - SPAN_OVERHANG;
    let width = step_x(last_step) + SPAN_OVERHANG - left;
    let corner_radius = SPAN_HEIGHT / 2;
    let top = lane_y(span.session) - SPAN_HEIGHT / 2;
    let class = format!("span {}", status_class(span.status));
    view! {
        <rect class=class style=("--hue", hue_color(span.session)) x=left y=top width=width
            height=SPAN_HEIGHT rx=corner_radius
        ></rect>
    }
}

/// Draws a row's versions as boxes, each in the color of the session that wrote it.
fn version_chain(
    db: &DatabaseView,
    row: &VersionChainView,
    lane: usize,
    step_count: u32,
) -> impl IntoView + use<> {
    // A version that has not ended extends half a step past the latest step.
    let end_x = |until: Option<u32>| until.map_or(step_x(step_count) - STEP_WIDTH / 2, step_x);
    let versions = row.versions.iter().map(|version| {
        let color = version.writer.map(|writer| hue_color(db.transactions[writer].session));
        let VersionExtent { left, right, class } = version_extent(version, end_x);
        let value = version.value.map_or_else(|| "∅".to_owned(), |value| value.to_string());
        let is_committed = version.status == TransactionStatus::Committed;
        let top = lane_y(lane) - VERSION_RISE + if is_committed { 0 } else { UNCOMMITTED_DROP };
        let width = right.saturating_sub(left).max(MIN_VERSION_WIDTH);
        view! {
            <rect class=format!("version {class}") style=("--hue", color) x=left y=top
                width=width height="18" rx="3"
            ></rect>
            <text class="value" x=left + 4 y=top + 13>{value}</text>
        }
    });
    versions.collect_view()
}

/// The horizontal edges and the CSS class of a version's box.
struct VersionExtent {
    left: u32,
    right: u32,
    class: &'static str,
}

/// A committed version lasts from its commit until a newer one commits. Any other lasts from its
/// write until its rollback. `end_x` locates the step at which a version ends, if it has ended.
fn version_extent(version: &RowVersionView, end_x: impl Fn(Option<u32>) -> u32) -> VersionExtent {
    let committed_from =
        |left: u32| VersionExtent { left, right: end_x(version.superseded_at_step), class: "kept" };
    let is_initial = version.writer.is_none();
    if is_initial {
        return committed_from(LABEL_WIDTH);
    }
    if version.status == TransactionStatus::Committed
        && let Some(commit_step) = version.resolved_at_step
    {
        return committed_from(step_x(commit_step));
    }
    VersionExtent {
        left: step_x(version.written_at_step),
        right: end_x(version.resolved_at_step),
        class: status_class(version.status),
    }
}

/// Draws a step's symbol, its lock wait, and a line to each version it read or wrote.
fn step_mark(
    db: &DatabaseView,
    step: &SessionStepView,
    index: u32,
    step_count: u32,
) -> impl IntoView + use<> {
    let (center_x, center_y) = (step_x(index), lane_y(step.session));
    let symbol = match (&step.result, &step.step) {
        (StepResult::Blocked(_), _) => "…",
        (StepResult::Failed(_), _) | (StepResult::Ended { committed: false }, _) => "✕",
        (StepResult::Ended { committed: true }, _) => "✓",
        (StepResult::Begun, _) => "·",
        (StepResult::Rows(_), _) => "R",
        (StepResult::RowsAffected(_), SessionStep::Insert { .. }) => "+",
        (StepResult::RowsAffected(_), SessionStep::Remove(_)) => "−",
        (StepResult::RowsAffected(_), _) => "W",
        (StepResult::Savepoint, _) => "S",
    };
    let line_y = center_y + STEP_LINE_DROP;
    // A step that is still blocked waits until the latest step.
    let wait_line = (!step.blocked_by.is_empty()).then(|| {
        let last_step = step.completed_during_step.unwrap_or(step_count.saturating_sub(1));
        let until = step_x(last_step.max(index));
        view! { <path class="wait" d=format!("M{center_x} {line_y}H{}", until + 8)></path> }
    });
    // A step that had to wait touches its rows only when it completes.
    let completed_x = step_x(step.completed_during_step.unwrap_or(index).max(index));
    let mut lines = String::new();
    for position in step.reads.iter().chain(&step.writes) {
        let row_top = lane_y(db.sessions.len() + position.row) - VERSION_RISE;
        let _ = write!(lines, "M{completed_x} {line_y}V{row_top}");
    }
    let line_class = if step.writes.is_empty() { "line" } else { "line writes" };
    let class = match &step.result {
        StepResult::Blocked(_) => "symbol waiting",
        StepResult::Failed(_) | StepResult::Ended { committed: false } => "symbol fault",
        _ => "symbol",
    };
    view! {
        {wait_line}
        <path class=line_class style=("--hue", hue_color(step.session)) d=lines></path>
        <text class=class x=center_x y=center_y + 4>{symbol}</text>
    }
}
