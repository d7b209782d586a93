//! Draws the sessions on the grid of the `schedule`, with a brief result for each statement.
//!
//! An anomaly is a matter of order, so time runs downward and each statement has a line of its own,
//! in the column of the person who sent it. Frames, dependencies and lock waits are placed on the
//! same grid, and therefore need no measuring.
//!
//! For example, if Ann's write in step 2 waits until Bob commits in step 3, her statement stays on
//! the second line of her column, and its result appears on the third, beside his commit.

use leptos::prelude::*;
use shardlab_lab_transactions::check::history::TransactionStatus;
use shardlab_lab_transactions::system::message::{StepError, StepResult};
use shardlab_lab_transactions::system::step::{RowPredicate, SessionStep};
use shardlab_lab_transactions::view::inspect::{DatabaseView, SessionStepView};
use shardlab_layout::palette::hue_color;
use shardlab_layout::wording::capitalize;
use shardlab_ui::closeup::is_hidden;
use shardlab_ui::closeup::marks::highlights_part;
use shardlab_ui::player::Player;

use super::arrows::{Arrow, missed_and_seen_writes, missed_writes};
use super::frames::frames;
use super::verdict;
use super::waits::{Wait, WaitState, waits};
use crate::schedule::{self, Grid};
use crate::{columns, labels, story};

const MIN_ROWS: usize = 6;
pub(super) const MAX_ROWS: usize = 10;

/// Rows are reserved for all `scripted_steps`, so that a statement stays put when others follow.
pub(super) fn sessions(player: Player, db: &DatabaseView, scripted_steps: usize) -> AnyView {
    let shown = &schedule::latest_steps(db, MAX_ROWS);
    let row_count = scripted_steps.max(shown.len()).clamp(MIN_ROWS, MAX_ROWS);
    let anomaly = verdict::anomaly(db);
    let hides_arrows = anomaly.is_none() && is_hidden(&player.text.read(), "dependencies");
    let dependencies = if hides_arrows {
        Vec::new()
    } else if super::shows(player, "graph") {
        // Every edge of the graph needs an arrow that shows where it comes from.
        let mut arrows = missed_and_seen_writes(db, shown);
        // The cycle of an anomaly may also contain write-write dependencies.
        let cycle = if anomaly.is_some() { dependencies(db, shown) } else { Vec::new() };
        for arrow in cycle {
            if arrows.iter().all(|drawn| drawn.ends != arrow.ends) {
                arrows.push(arrow);
            }
        }
        arrows
    } else {
        dependencies(db, shown)
    };
    let cards = shown.iter().enumerate().map(|(row, index)| {
        let incoming = dependencies.iter().find(|arrow| arrow.ends[1] == *index);
        card(player, db, shown, row, incoming)
    });
    let arrows = dependencies.iter().filter_map(|arrow| dependency_arrow(db, arrow, shown));
    // The arrows of an anomaly often join the same statements as a wait, and would tangle with it.
    let waits = if anomaly.is_some() { Vec::new() } else { waits(db, shown) };
    let wait_arrows = waits.iter().filter_map(|wait| wait_arrow(db, wait, shown));
    let contents = Grid {
        shown,
        row_count,
        is_anomalous: anomaly.is_some(),
        cards: cards.chain(frames(player, db, shown)).collect(),
        arrows: arrows.chain(wait_arrows).collect(),
    };
    let heads = (0..columns::names(db).len()).map(|session| head(player, db, session));
    let is_dense = row_count > MIN_ROWS + 1;
    view! {
        <div class="txn-sessions" class:dense=is_dense class:stress-arrows=highlights_part(player, "arrows")>
            <div class="schedule-heads">{heads.collect_view()}</div>
            {schedule::grid(db, contents)}
        </div>
    }
    .into_any()
}

/// Once there is an anomaly, the arrows show its cycle. Until then, they show the writes that
/// reads have missed, from which a cycle may form.
fn dependencies(db: &DatabaseView, shown: &[usize]) -> Vec<Arrow> {
    match verdict::anomaly(db) {
        Some(finding) => finding.edges.iter().filter_map(|edge| Arrow::of_edge(db, edge)).collect(),
        None => missed_writes(db, shown),
    }
}

/// The person at the top of a column, with the state of their latest transaction.
fn head(player: Player, db: &DatabaseView, session: usize) -> AnyView {
    let name = db.sessions[session].to_string();
    let is_highlighted = highlights_part(player, &format!("session {name}"));
    let last_step = db.steps.iter().rfind(|step| step.session == session);
    let is_blocked = last_step.is_some_and(|step| matches!(step.result, StepResult::Blocked(_)));
    let latest = db.transactions.iter().rfind(|txn| txn.session == session);
    let (class, status) = match latest.map(|txn| txn.status) {
        None => ("", "not started"),
        Some(TransactionStatus::Open) if is_blocked => ("waiting", "waiting"),
        Some(TransactionStatus::Open) => ("", "in progress"),
        Some(TransactionStatus::Committed) => ("good", "✓ committed"),
        Some(TransactionStatus::Aborted) => ("fault", "✕ rolled back"),
    };
    view! {
        <div class="txn-head" data-pictogram="person" style=("--hue", hue_color(session))
            data-evidence=is_highlighted
        >
            <b>{capitalize(&name)}</b>" "<span class=class>{status}</span>
        </div>
    }
    .into_any()
}

fn dependency_arrow(db: &DatabaseView, arrow: &Arrow, shown: &[usize]) -> Option<AnyView> {
    let label = format!("Step {}: {}", arrow.ends[1] + 1, arrow.note(db));
    let line = schedule::arrow_between(db, arrow.ends, label, shown)?;
    let is_seen = arrow.is_seen_write();
    // A rollback does not excuse an anomaly: it is the very cause of a dirty read.
    let is_void = verdict::anomaly(db).is_none() && arrow.is_void(db);
    Some(
        view! { <div class="txn-dependency" class:seen=is_seen class:void=is_void>{line}</div> }
            .into_any(),
    )
}

fn wait_arrow(db: &DatabaseView, wait: &Wait, shown: &[usize]) -> Option<AnyView> {
    let [waiter, holder] = wait.ends;
    let label = format!("Step {} needs the lock of step {}", waiter + 1, holder + 1);
    let arrow = schedule::arrow_between(db, wait.ends, label, shown)?;
    let class = match wait.state {
        WaitState::Blocked => "txn-wait waiting",
        WaitState::Finished => "txn-wait waiting finished",
        WaitState::Deadlocked => "txn-wait fault",
    };
    Some(view! { <div class=class>{arrow}</div> }.into_any())
}

/// The row of the other session's statement that ended the wait of `step`.
fn resuming_row(db: &DatabaseView, step: &SessionStepView, shown: &[usize]) -> Option<usize> {
    let resumed_at = step.completed_during_step? as usize;
    let has_waited =
        !step.blocked_by.is_empty() && db.steps.get(resumed_at)?.session != step.session;
    shown.iter().position(|index| has_waited && *index == resumed_at)
}

/// A statement that waited stays where it was sent, and its result appears where the wait ended.
fn card(
    player: Player,
    db: &DatabaseView,
    shown: &[usize],
    row: usize,
    incoming: Option<&Arrow>,
) -> AnyView {
    let index = shown[row];
    let step = &db.steps[index];
    let column = schedule::grid_column(step.session);
    let is_highlighted = highlights_part(player, &format!("step {}", index + 1));
    let note = incoming.map(|arrow| arrow.note(db));
    let result_class = labels::step_result(step).class;
    let end_row = resuming_row(db, step, shown);
    // Grid lines are numbered from 1, and an area ends at the line after its last row.
    let resumption = end_row.map(|end_row| {
        view! {
            <li class="txn-pause" aria-hidden="true"
                style:grid-area=format!("{} / {column} / {}", row + 1, end_row + 2)
                style=("--span", (end_row.abs_diff(row) + 1).to_string())
            ></li>
            <li class=format!("txn-resumed {result_class}") style=("--hue", hue_color(step.session))
                style:grid-area=format!("{} / {column}", end_row + 1) data-evidence=is_highlighted
            >
                <i>{index + 1}</i>
                <div><span>"the wait ends"</span>" "<b>{brief_result(db, step)}</b></div>
            </li>
        }
    });
    let (class, result) = if end_row.is_some() {
        ("waiting", format!("waited for {}", capitalize(&step.blocked_by.join(", "))))
    } else {
        (result_class, brief_result(db, step))
    };
    view! {
        <li class=class style=("--hue", hue_color(step.session))
            style:grid-area=format!("{} / {column}", row + 1) data-evidence=is_highlighted
        >
            <i>{index + 1}</i>
            <span class="visually-hidden">{format!(" {}: ", db.sessions[step.session])}</span>
            <div>
                {statement(db, step)}" "<b>{result}</b>" "
                {note.map(|note| view! { <small class="schedule-note">{note}</small> })}
            </div>
        </li>
        {resumption}
    }
    .into_any()
}

/// The statement in the words of the story. Narrow columns hide the details.
fn statement(db: &DatabaseView, step: &SessionStepView) -> AnyView {
    let text = step.step.text();
    let (detail, essence) = match &step.step {
        SessionStep::Abort => ("", "roll back".to_owned()),
        SessionStep::Read(RowPredicate::Named(names), None)
            if names.len() == 2
                && db.rows.len() == 2
                && db.rows.iter().all(|row| names.contains(&row.name)) =>
        {
            ("", "read both".to_owned())
        }
        SessionStep::Write(..) if story::is_roster(db) && !step.writes.is_empty() => {
            ("set ", story::versions(db, &step.writes))
        }
        SessionStep::Write(RowPredicate::Named(names), _) => {
            // `write x = x + 1` shortens to `x + 1`, and `write x = 1` to `x = 1`.
            let start = text.rfind(&format!(" {} ", names.join(" "))).map_or(0, |space| space + 1);
            (&text[..start], text[start..].to_owned())
        }
        _ => ("", text.clone()),
    };
    let detail = detail.to_owned();
    view! { <code><span class="txn-detail">{detail}</span><span class="txn-essence">{essence}</span></code> }.into_any()
}

/// Whether a read returned exactly the rows that it names, in the same order.
fn returns_named_rows(step: &SessionStepView) -> bool {
    let StepResult::Rows(rows) = &step.result else { return false };
    let names = Vec::from_iter(rows.iter().map(|row| &*row.name));
    step.step.text() == format!("read {}", names.join(" "))
}

/// The verdict gives the reason for an abort, and the rows show the effect of a write.
fn brief_result(db: &DatabaseView, step: &SessionStepView) -> String {
    match &step.result {
        StepResult::Rows(rows)
            if story::is_roster(db)
                && columns::names(db).len() > 2
                && rows.len() == 1
                && returns_named_rows(step) =>
        {
            format!("→ {}", story::value(db, Some(rows[0].value)))
        }
        StepResult::Rows(_) if story::is_roster(db) && !step.reads.is_empty() => {
            format!("→ {}", story::versions(db, &step.reads))
        }
        // Three columns have no room to repeat the names that the statement lists.
        StepResult::Rows(rows) if columns::names(db).len() > 2 && returns_named_rows(step) => {
            format!("→ {}", Vec::from_iter(rows.iter().map(|row| row.value.to_string())).join(", "))
        }
        StepResult::Rows(rows) => format!("→ {}", labels::format_rows(rows, &step.step)),
        StepResult::Blocked(holder) => format!("waits for {}", capitalize(holder)),
        StepResult::Ended { committed: true } => "✓".to_owned(),
        StepResult::Ended { .. } if step.step == SessionStep::Abort => "↩".to_owned(),
        StepResult::Begun | StepResult::RowsAffected(1) | StepResult::Savepoint => String::new(),
        StepResult::Failed(StepError::Deadlock) => "✕ deadlock".to_owned(),
        StepResult::Failed(StepError::AlreadyAborted) => "ignored".to_owned(),
        StepResult::Failed(_) if verdict::abort_reason(db, step).is_some() => {
            "✕ aborted".to_owned()
        }
        StepResult::Failed(error) => labels::format_error(error),
        _ => labels::step_result(step).text,
    }
}
