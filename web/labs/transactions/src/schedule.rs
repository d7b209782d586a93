//! Draws a history as a textbook's schedule: each session is a column, and time runs downward.
//!
//! An anomaly is a cycle of dependencies, and each dependency joins two steps. The cycle is drawn
//! as arrows between those steps. In write skew they cross, because each read leads to the other
//! session's write:
//!
//! ```text
//! read all ────────╮ ╭─ read all
//!                   ╳
//! write alice = 0 ◀╯ ╰▶ write bob = 0
//! ```
//!
//! Everything is placed on one CSS grid, in which columns of sessions alternate with gutters for
//! the arrows. Its rows are equally high, so an arrow finds its ends without measuring the page.

use shardlab_layout::palette::hue_color;
use std::collections::BTreeMap;

use leptos::prelude::*;
use shardlab_lab_transactions::system::message::StepResult;
use shardlab_lab_transactions::system::step::SessionStep;
use shardlab_lab_transactions::view::explain::witnesses;
use shardlab_lab_transactions::view::inspect::DatabaseView;
use shardlab_lab_transactions::{DependencyEdge, DependencyKind};

use super::labels::{self, StyledText};
use super::{columns, round, story};

const MAX_SHOWN_STEPS: usize = 24;
/// Rows are reserved for the steps of write skew, so that the first steps keep their size.
const MIN_ROWS: usize = 6;

/// The steps of the latest round. `numbers` has the number of a step's mark on the timeline, by
/// step index. Any other step is numbered by its position in the history, unless the marks count
/// differently.
pub(crate) fn schedule(db: &DatabaseView, numbers: &BTreeMap<usize, u32>) -> AnyView {
    let shown = &latest_steps(db, MAX_SHOWN_STEPS);
    let anomaly = round::cycle(db);
    let is_anomalous = anomaly.is_some();
    let cycle = anomaly.or_else(|| round::prevented_cycle(db)).unwrap_or_default();
    let cards = shown.iter().enumerate().map(|(row, index)| {
        let number = step_number(numbers, *index);
        card(db, *index, row, number, &cycle)
    });
    let arrows = cycle.iter().filter_map(|edge| arrow(db, edge, shown));
    let row_count = shown.len().max(MIN_ROWS);
    grid(
        db,
        Grid { shown, row_count, is_anomalous, cards: cards.collect(), arrows: arrows.collect() },
    )
}

/// The indexes of the latest round's last steps, at most `limit` of them.
pub(crate) fn latest_steps(db: &DatabaseView, limit: usize) -> Vec<usize> {
    let mut steps: Vec<usize> = (round::first_step(db)..db.steps.len()).collect();
    steps.retain(|index| !is_preparation(db, *index));
    steps.split_off(steps.len().saturating_sub(limit))
}

/// The contents of a schedule. Cards and arrows carry their own positions.
pub(crate) struct Grid<'a> {
    /// The index of the step in each row.
    pub(crate) shown: &'a [usize],
    pub(crate) row_count: usize,
    pub(crate) is_anomalous: bool,
    pub(crate) cards: Vec<AnyView>,
    pub(crate) arrows: Vec<AnyView>,
}

pub(crate) fn grid(db: &DatabaseView, contents: Grid<'_>) -> AnyView {
    let Grid { shown, row_count, is_anomalous, cards, arrows } = contents;
    let column_count = columns::names(db).len();
    let lanes = (0..column_count).map(|session| {
        view! {
            <div class="schedule-lane" style=("--hue", hue_color(session))
                style:grid-column=grid_column(session).to_string()></div>
        }
    });
    let takes_turns = shown.len() <= MIN_ROWS
        && shown.windows(2).all(|pair| db.steps[pair[0]].session != db.steps[pair[1]].session);
    view! {
        <div class="schedule" data-role="schedule"
            class:anomalous=is_anomalous class:alternating=takes_turns
            style=("--gutters", column_count.saturating_sub(1).to_string())
            style=("--rows", row_count.to_string())
        >
            {lanes.collect_view()}
            <ol>{cards}</ol>
            {arrows}
        </div>
    }
    .into_any()
}

/// The heads of the columns, for a schedule without buttons.
pub(crate) fn heads(db: &DatabaseView) -> AnyView {
    let head = |(session, name): (usize, String)| {
        view! { <div class="session-card" style=("--hue", hue_color(session))><b>{name}</b></div> }
    };
    let heads = columns::names(db).into_iter().enumerate().map(head).collect_view();
    view! { <div class="schedule-heads" aria-hidden="true">{heads}</div> }.into_any()
}

/// Whether a button sent the step only to open a transaction for the next one.
fn is_preparation(db: &DatabaseView, index: usize) -> bool {
    let [step, next, ..] = &db.steps[index..] else { return false };
    matches!(step.step, SessionStep::Begin(_) | SessionStep::Abort)
        && next.session == step.session
        && next.at == step.at
}

pub(crate) fn grid_column(session: usize) -> usize {
    2 * session + 1
}

fn step_number(marks: &BTreeMap<usize, u32>, index: usize) -> Option<u32> {
    let follows_positions = marks.iter().all(|(step, number)| *step as u32 + 1 == *number);
    marks.get(&index).copied().or(follows_positions.then_some(index as u32 + 1))
}

fn card(
    db: &DatabaseView,
    index: usize,
    row: usize,
    number: Option<u32>,
    cycle: &[DependencyEdge],
) -> AnyView {
    let step = &db.steps[index];
    // A cycle starts at the transaction whose commit completed it.
    let closes_cycle = matches!(step.result, StepResult::Ended { committed: true })
        && cycle.first().is_some_and(|edge| step.transaction == Some(edge.from as usize));
    let StyledText { class, text } = labels::step_result(step);
    let is_story = story::is_about_doctors(db);
    let breaks_rule = closes_cycle && round::leaves_nobody(db, cycle, index);
    let note = if breaks_rule {
        Some("nobody on call".to_owned())
    } else if closes_cycle {
        Some("with an anomaly".to_owned())
    } else {
        unseen_note(db, index, cycle)
    };
    let note = note.map(|note| view! { <small class="schedule-note">{note}</small> });
    let result = match step.result {
        _ if !step.blocked_by.is_empty() => text,
        StepResult::Rows(_) if is_story && !step.reads.is_empty() => {
            story::versions(db, &step.reads)
        }
        StepResult::RowsAffected(1) if is_story => story::versions(db, &step.writes),
        StepResult::Begun | StepResult::RowsAffected(1) | StepResult::Savepoint => String::new(),
        _ => text,
    };
    view! {
        <li class=class style=("--hue", hue_color(step.session))
            style:grid-area=format!("{} / {}", row + 1, grid_column(step.session))
        >
            <i>{number.map_or_else(|| "·".to_owned(), |number| number.to_string())}</i>
            <span class="visually-hidden">{format!(" {}: ", db.sessions[step.session])}</span>
            <div><code>{step.step.text()}</code>" "<b>{result}</b>" "{note}</div>
        </li>
    }
    .into_any()
}

/// The meaning of the arrow that leads from a read to the write at step `index`, if there is one.
fn unseen_note(db: &DatabaseView, index: usize, cycle: &[DependencyEdge]) -> Option<String> {
    cycle.iter().filter(|edge| edge.kind == DependencyKind::ReadWrite).find_map(|edge| {
        let [read, write] = witnesses(db, edge)?;
        let reader = story::actor(db, db.steps[read.step].session);
        // In a non-repeatable read, the same transaction does see the write later.
        let is_seen_later = db.steps[read.step..].iter().any(|later| {
            later.transaction == db.steps[read.step].transaction
                && later.reads.iter().any(|version| db.steps[index].writes.contains(version))
        });
        let qualifier = if is_seen_later { " at first" } else { "" };
        (write.step == index).then(|| format!("unseen by {reader}{qualifier}"))
    })
}

/// An arrow between the two steps behind `edge`, if both are among the `shown` steps.
fn arrow(db: &DatabaseView, edge: &DependencyEdge, shown: &[usize]) -> Option<AnyView> {
    let ends = witnesses(db, edge)?.map(|witness| witness.step);
    arrow_between(db, ends, labels::dependency(db, edge), shown)
}

/// An arrow from the first step of `ends` to the second, if both are among the `shown` steps.
pub(crate) fn arrow_between(
    db: &DatabaseView,
    ends: [usize; 2],
    label: String,
    shown: &[usize],
) -> Option<AnyView> {
    let [from_row, to_row] = ends.map(|end| shown.iter().position(|index| *index == end));
    let (from_row, to_row) = (from_row?, to_row?);
    let [from, to] = ends.map(|end| grid_column(db.steps[end].session));
    if from == to {
        return None;
    }
    let (top, row_count) = (from_row.min(to_row) + 1, from_row.abs_diff(to_row) + 1);
    let area = format!("{top} / {} / span {row_count} / {}", from.min(to) + 1, from.max(to));
    // The curve runs down and to the right, and is mirrored for the other directions.
    let sign = |is_forward: bool| if is_forward { 1 } else { -1 };
    let mirror = format!("{} {}", sign(from < to), sign(from_row < to_row));
    let arrow = view! {
        <div class="schedule-arrow" role="img" aria-label=label style:grid-area=area
            style:scale=mirror style=("--rows", row_count.to_string())
        >
            <svg viewBox="0 0 1 1" preserveAspectRatio="none">
                <path d="M0 0C.7 0 .3 1 1 1"></path>
            </svg>
        </div>
    };
    Some(arrow.into_any())
}
