//! The transaction timeline: one lane per session and one per row's version chain.

use std::fmt::Write as _;

use leptos::prelude::*;
use shardlab_lab_transactions::fact::{
    DatabaseView, RowVersionView, SessionStepView, TxnSpanView, VersionChainView,
};
use shardlab_lab_transactions::history::TransactionStatus;
use shardlab_lab_transactions::message::StepResult;
use shardlab_lab_transactions::step::SessionStep;
use shardlab_layout::unit;

const STEP_WIDTH: u32 = 34;
const INITIAL_VALUE_WIDTH: u32 = 32;
const LANE_HEIGHT: u32 = 30;
const LABEL_WIDTH: u32 = 64;

fn x(step: u32) -> u32 {
    LABEL_WIDTH + INITIAL_VALUE_WIDTH + step * STEP_WIDTH
}

/// The middle of a lane.
fn y(lane: usize) -> u32 {
    lane as u32 * LANE_HEIGHT + LANE_HEIGHT / 2
}

pub fn chart(db: &DatabaseView) -> impl IntoView + use<> {
    let (sessions, now) = (db.sessions.len(), db.steps.len() as u32);
    let (width, height) = (x(now.max(4)), (sessions + db.rows.len()) as u32 * LANE_HEIGHT);
    let label = format!("{} transactions on {} rows", db.transactions.len(), db.rows.len());
    let names = db.sessions.iter().chain(db.rows.iter().map(|row| &row.name));
    let names = names.enumerate().map(|(lane, name)| {
        view! { <text x="0" y=y(lane) + 4>{unit::truncate(name.to_string(), 8.0)}</text> }
    });
    let spans = db.transactions.iter().map(|span| span_view(span, now));
    let chains = db.rows.iter().enumerate();
    let chains = chains.map(|(at, row)| version_chain(db, row, sessions + at, now));
    let steps = db.steps.iter().enumerate().map(|(at, step)| step_mark(db, step, at as u32, now));
    let watermark = db.watermark.as_ref().map(|(_, step)| {
        let line =
            format!("M{} {}V{height}", x(*step) - STEP_WIDTH / 2, sessions as u32 * LANE_HEIGHT);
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

/// A scrollable container that keeps focus while the drawing in it changes.
#[component]
pub(crate) fn Diagram(label: &'static str, children: Children) -> impl IntoView {
    view! { <div class="versions" tabindex="0" role="group" aria-label=label>{children()}</div> }
}

pub(super) fn hue(session: usize) -> String {
    format!("var(--node-{})", session % 8 + 1)
}

fn status(txn_status: TransactionStatus) -> &'static str {
    match txn_status {
        TransactionStatus::Open => "open",
        TransactionStatus::Committed => "kept",
        TransactionStatus::Aborted => "gone",
    }
}

fn span_view(span: &TxnSpanView, now: u32) -> impl IntoView + use<> {
    let (from, until) = (x(span.from), x(span.until.unwrap_or(now.saturating_sub(1))));
    let class = format!("span {}", status(span.status));
    view! {
        <rect class=class style=("--hue", hue(span.session)) x=from - 12 y=y(span.session) - 11 width=until - from + 24 height="22" rx="11"></rect>
    }
}

/// Uncommitted versions are drawn slightly below committed ones.
fn version_chain(
    db: &DatabaseView,
    row: &VersionChainView,
    lane: usize,
    now: u32,
) -> impl IntoView + use<> {
    let end = |until: Option<u32>| until.map_or(x(now) - STEP_WIDTH / 2, x);
    let versions = row.versions.iter().map(|version| {
        let color = version.writer.map(|by| hue(db.transactions[by].session));
        let (from, until, class) = version_extent(version, end);
        let value = version.value.map_or_else(|| "∅".to_owned(), |value| value.to_string());
        let top = y(lane) + if version.status == TransactionStatus::Committed { 0 } else { 3 } - 10;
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
    end: impl Fn(Option<u32>) -> u32,
) -> (u32, u32, &'static str) {
    match (version.writer, version.resolved_at) {
        (None, _) => (LABEL_WIDTH, end(version.until), "kept"),
        (Some(_), Some(settled)) if version.status == TransactionStatus::Committed => {
            (x(settled), end(version.until), "kept")
        }
        (Some(_), settled) => (x(version.from), end(settled), status(version.status)),
    }
}

/// Draws a step's symbol, its lock wait, and a line to each version it read or wrote.
fn step_mark(
    db: &DatabaseView,
    step: &SessionStepView,
    at: u32,
    now: u32,
) -> impl IntoView + use<> {
    let (left, lane) = (x(at), y(step.session));
    let sign = match (&step.result, &step.step) {
        (StepResult::Blocked(_), _) => "…",
        (StepResult::Failed(_), _) | (StepResult::Ended(false), _) => "✕",
        (StepResult::Ended(true), _) => "✓",
        (StepResult::Begun, _) => "·",
        (StepResult::Rows(_), _) => "R",
        (StepResult::Changed(_), SessionStep::Insert(..)) => "+",
        (StepResult::Changed(_), SessionStep::Remove(_)) => "−",
        (StepResult::Changed(_), _) => "W",
        (StepResult::Savepoint, _) => "S",
    };
    let waited = (!step.blocked_by.is_empty()).then(|| {
        let until = x(step.until.unwrap_or(now.saturating_sub(1)).max(at));
        view! { <path class="wait" d=format!("M{left} {}H{}", lane + 9, until + 8)></path> }
    });
    let when = x(step.until.unwrap_or(at).max(at));
    let mut lines = String::new();
    for (row, _) in step.read.iter().chain(&step.writes) {
        let to = y(db.sessions.len() + row) - 10;
        let _ = write!(lines, "M{when} {}V{to}", lane + 9);
    }
    let kind = if step.writes.is_empty() { "line" } else { "line writes" };
    let class = match &step.result {
        StepResult::Blocked(_) => "sign waiting",
        StepResult::Failed(_) | StepResult::Ended(false) => "sign fault",
        _ => "sign",
    };
    view! {
        {waited}
        <path class=kind style=("--hue", hue(step.session)) d=lines></path>
        <text class=class x=left y=lane + 4>{sign}</text>
    }
}
