//! The transaction timeline: one lane per session and one per row's version chain.
//!
//! The x axis counts steps (statements executed by the sessions), and all times are step indexes.

use std::fmt::Write as _;

use leptos::prelude::*;
use shardlab_lab_transactions::history::TransactionStatus;
use shardlab_lab_transactions::inspect::{
    DatabaseView, RowVersionView, SessionStepView, TxnSpanView, VersionChainView,
};
use shardlab_lab_transactions::message::StepResult;
use shardlab_lab_transactions::step::SessionStep;
use shardlab_layout::unit;

const STEP_WIDTH: u32 = 34;
/// The space between the labels and the first step, where each row's initial value is drawn.
const INITIAL_VALUE_WIDTH: u32 = 32;
const LANE_HEIGHT: u32 = 30;
const LABEL_WIDTH: u32 = 64;
const MAX_LABEL_CHARS: f64 = 8.0;
const PALETTE_SIZE: usize = 8;

fn step_x(step: u32) -> u32 {
    LABEL_WIDTH + INITIAL_VALUE_WIDTH + step * STEP_WIDTH
}

/// The middle of a lane.
fn lane_y(lane: usize) -> u32 {
    lane as u32 * LANE_HEIGHT + LANE_HEIGHT / 2
}

pub fn chart(db: &DatabaseView) -> impl IntoView + use<> {
    let (session_count, step_count) = (db.sessions.len(), db.steps.len() as u32);
    // The chart is always at least four steps wide.
    let (width, height) =
        (step_x(step_count.max(4)), (session_count + db.rows.len()) as u32 * LANE_HEIGHT);
    let label = format!("{} transactions on {} rows", db.transactions.len(), db.rows.len());
    let names = db.sessions.iter().chain(db.rows.iter().map(|row| &row.name));
    let names = names.enumerate().map(|(lane, name)| {
        view! { <text x="0" y=lane_y(lane) + 4>{unit::truncate(name.to_string(), MAX_LABEL_CHARS)}</text> }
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
    let watermark = db.watermark.as_ref().map(|(_oldest_session, step)| {
        let line = format!(
            "M{} {}V{height}",
            step_x(*step) - STEP_WIDTH / 2,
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

pub(super) fn hue(session: usize) -> String {
    format!("var(--node-{})", session % PALETTE_SIZE + 1)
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
    let (from, until) =
        (step_x(span.start_step), step_x(span.end_step.unwrap_or(step_count.saturating_sub(1))));
    let class = format!("span {}", status_class(span.status));
    view! {
        <rect class=class style=("--hue", hue(span.session)) x=from - 12 y=lane_y(span.session) - 11 width=until - from + 24 height="22" rx="11"></rect>
    }
}

/// Uncommitted versions are drawn slightly below committed ones.
fn version_chain(
    db: &DatabaseView,
    row: &VersionChainView,
    lane: usize,
    step_count: u32,
) -> impl IntoView + use<> {
    let end_x = |until: Option<u32>| until.map_or(step_x(step_count) - STEP_WIDTH / 2, step_x);
    let versions = row.versions.iter().map(|version| {
        let color = version.writer.map(|writer| hue(db.transactions[writer].session));
        let (from, until, class) = version_extent(version, end_x);
        let value = version.value.map_or_else(|| "∅".to_owned(), |value| value.to_string());
        let top = lane_y(lane) + if version.status == TransactionStatus::Committed { 0 } else { 3 } - 10;
        view! {
            <rect class=format!("version {class}") style=("--hue", color) x=from y=top width=until.saturating_sub(from).max(4) height="18" rx="3"></rect>
            <text class="value" x=from + 4 y=top + 13>{value}</text>
        }
    });
    versions.collect_view()
}

/// The start x, end x and CSS class of a version.
fn version_extent(
    version: &RowVersionView,
    end_x: impl Fn(Option<u32>) -> u32,
) -> (u32, u32, &'static str) {
    // An initial version has no writer. Others are resolved when their writer commits or aborts.
    match (version.writer, version.resolved_at_step) {
        (None, _) => (LABEL_WIDTH, end_x(version.superseded_at_step), "kept"),
        (Some(_), Some(resolved_at)) if version.status == TransactionStatus::Committed => {
            (step_x(resolved_at), end_x(version.superseded_at_step), "kept")
        }
        (Some(_), resolved_at) => {
            (step_x(version.written_at_step), end_x(resolved_at), status_class(version.status))
        }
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
    let wait_line = (!step.blocked_by.is_empty()).then(|| {
        let until =
            step_x(step.completed_during_step.unwrap_or(step_count.saturating_sub(1)).max(index));
        view! { <path class="wait" d=format!("M{center_x} {}H{}", center_y + 9, until + 8)></path> }
    });
    let completed_x = step_x(step.completed_during_step.unwrap_or(index).max(index));
    let mut lines = String::new();
    for position in step.reads.iter().chain(&step.writes) {
        let to = lane_y(db.sessions.len() + position.row) - 10;
        let _ = write!(lines, "M{completed_x} {}V{to}", center_y + 9);
    }
    let line_class = if step.writes.is_empty() { "line" } else { "line writes" };
    let class = match &step.result {
        StepResult::Blocked(_) => "symbol waiting",
        StepResult::Failed(_) | StepResult::Ended { committed: false } => "symbol fault",
        _ => "symbol",
    };
    view! {
        {wait_line}
        <path class=line_class style=("--hue", hue(step.session)) d=lines></path>
        <text class=class x=center_x y=center_y + 4>{symbol}</text>
    }
}
