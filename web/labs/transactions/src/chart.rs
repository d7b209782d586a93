//! The transaction timeline: one lane per session and one per row's version chain.

use std::fmt::Write as _;

use leptos::prelude::*;
use shardlab_lab_transactions::fact::{ChainFact, DatabaseFact, SpanFact, StepFact, VersionFact};
use shardlab_lab_transactions::history::Fate;
use shardlab_lab_transactions::message::Came;
use shardlab_lab_transactions::step::Step;
use shardlab_layout::unit;

const STEP: u32 = 34;
const FIRST: u32 = 32;
const LANE: u32 = 30;
const NAMES: u32 = 64;

fn x(step: u32) -> u32 {
    NAMES + FIRST + step * STEP
}

/// The middle of a lane.
fn y(lane: usize) -> u32 {
    lane as u32 * LANE + LANE / 2
}

pub fn chart(fact: &DatabaseFact) -> impl IntoView + use<> {
    let (sessions, now) = (fact.sessions.len(), fact.steps.len() as u32);
    let (width, height) = (x(now.max(4)), (sessions + fact.rows.len()) as u32 * LANE);
    let label = format!("{} transactions on {} rows", fact.transactions.len(), fact.rows.len());
    let names = fact.sessions.iter().chain(fact.rows.iter().map(|row| &row.name));
    let names = names.enumerate().map(|(lane, name)| {
        view! { <text x="0" y=y(lane) + 4>{unit::cut(name.to_string(), 8.0)}</text> }
    });
    let spans = fact.transactions.iter().map(|span| span_view(span, now));
    let chains = fact.rows.iter().enumerate();
    let chains = chains.map(|(at, row)| chain(fact, row, sessions + at, now));
    let steps = fact.steps.iter().enumerate().map(|(at, step)| mark(fact, step, at as u32, now));
    let watermark = fact.watermark.as_ref().map(|(_, step)| {
        let line = format!("M{} {}V{height}", x(*step) - STEP / 2, sessions as u32 * LANE);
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

fn fate(fate: Fate) -> &'static str {
    match fate {
        Fate::Open => "open",
        Fate::Committed => "kept",
        Fate::Aborted => "gone",
    }
}

fn span_view(span: &SpanFact, now: u32) -> impl IntoView + use<> {
    let (from, until) = (x(span.from), x(span.until.unwrap_or(now.saturating_sub(1))));
    let class = format!("span {}", fate(span.fate));
    view! {
        <rect class=class style=("--hue", hue(span.session)) x=from - 12 y=y(span.session) - 11 width=until - from + 24 height="22" rx="11"></rect>
    }
}

/// Uncommitted versions are drawn slightly below committed ones.
fn chain(fact: &DatabaseFact, row: &ChainFact, lane: usize, now: u32) -> impl IntoView + use<> {
    let end = |until: Option<u32>| until.map_or(x(now) - STEP / 2, x);
    let versions = row.versions.iter().map(|version| {
        let color = version.by.map(|by| hue(fact.transactions[by].session));
        let (from, until, class) = place(version, end);
        let value = version.value.map_or_else(|| "∅".to_owned(), |value| value.to_string());
        let top = y(lane) + if version.fate == Fate::Committed { 0 } else { 3 } - 10;
        view! {
            <rect class=format!("version {class}") style=("--hue", color) x=from y=top width=until.saturating_sub(from).max(4) height="18" rx="3"></rect>
            <text class="value" x=from + 4 y=top + 13>{value}</text>
        }
    });
    versions.collect_view()
}

/// The start x, end x and CSS class of a version.
fn place(version: &VersionFact, end: impl Fn(Option<u32>) -> u32) -> (u32, u32, &'static str) {
    match (version.by, version.settled) {
        (None, _) => (NAMES, end(version.until), "kept"),
        (Some(_), Some(settled)) if version.fate == Fate::Committed => {
            (x(settled), end(version.until), "kept")
        }
        (Some(_), settled) => (x(version.from), end(settled), fate(version.fate)),
    }
}

/// Draws a step's symbol, its lock wait, and a line to each version it read or wrote.
fn mark(fact: &DatabaseFact, step: &StepFact, at: u32, now: u32) -> impl IntoView + use<> {
    let (left, lane) = (x(at), y(step.session));
    let sign = match (&step.came, &step.step) {
        (Came::Waits(_), _) => "…",
        (Came::Failed(_), _) | (Came::Ended(false), _) => "✕",
        (Came::Ended(true), _) => "✓",
        (Came::Begun, _) => "·",
        (Came::Rows(_), _) => "R",
        (Came::Changed(_), Step::Insert(..)) => "+",
        (Came::Changed(_), Step::Remove(_)) => "−",
        (Came::Changed(_), _) => "W",
        (Came::Marked, _) => "S",
    };
    let waited = (!step.waited.is_empty()).then(|| {
        let until = x(step.until.unwrap_or(now.saturating_sub(1)).max(at));
        view! { <path class="wait" d=format!("M{left} {}H{}", lane + 9, until + 8)></path> }
    });
    let when = x(step.until.unwrap_or(at).max(at));
    let mut lines = String::new();
    for (row, _) in step.read.iter().chain(&step.wrote) {
        let to = y(fact.sessions.len() + row) - 10;
        let _ = write!(lines, "M{when} {}V{to}", lane + 9);
    }
    let kind = if step.wrote.is_empty() { "line" } else { "line writes" };
    let class = match &step.came {
        Came::Waits(_) => "sign waiting",
        Came::Failed(_) | Came::Ended(false) => "sign fault",
        _ => "sign",
    };
    view! {
        {waited}
        <path class=kind style=("--hue", hue(step.session)) d=lines></path>
        <text class=class x=left y=lane + 4>{sign}</text>
    }
}
