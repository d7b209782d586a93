//! The stage on which the user plays the sessions of one database by hand.
//!
//! As in a textbook's schedule, each session is a column and time runs downward. The columns show
//! the latest round, which `round` defines. Beside them are the rows' versions and, after an
//! anomaly, the cycle of dependencies that proves it.

use leptos::prelude::*;
use shardlab_lab_transactions::inspect::{DatabaseView, SessionStepView};
use shardlab_lab_transactions::level::LEVELS;
use shardlab_lab_transactions::message::StepResult;
use shardlab_lab_transactions::step::SessionStep;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{Duration, PlannedStatement, Session};

use super::chart::hue;
use super::controls::{SessionControls, session_names};
use super::labels::{self, StyledText};
use super::{chains, cycle, lock_list, replica_list, round};

const MAX_SHOWN_STEPS: usize = 32;
const MAX_SHOWN_VERSIONS: usize = 2;
/// The pause between two repeated steps, which lets the user follow them.
const STEP_MILLIS: u64 = 500;
const RESET_STEP_MILLIS: u64 = 5;

#[component]
pub(crate) fn Sessions(player: Player, database: Memo<Option<DatabaseView>>) -> impl IntoView {
    // The switch follows the latest `begin`, which may come from a demonstration or a link.
    let level_in_use = Memo::new(move |_| database.read().as_ref().map_or("", latest_level));
    let level = RwSignal::new(level_in_use.get_untracked());
    Effect::new(move |_| level.set(level_in_use.get()));
    let summary = player.watch_text(Session::summary);
    let outcome = Memo::new(move |_| {
        let outcome = database.read().as_ref().and_then(round::outcome);
        outcome.unwrap_or_else(|| StyledText { class: "", text: summary.get() })
    });
    let column_count = move || session_names(database.read().as_ref()).len().to_string();
    view! {
        <section class="sheet sessions" data-sheet="database" style=("--sessions", column_count)>
            {toolbar(player, database, level)}
            <p class=move || format!("round-outcome {}", outcome.read().class) role="status"
                data-role="round-outcome"
            >
                {move || outcome.read().text.clone()}
            </p>
            <div class="session-columns">
                <SessionControls player database level />
                {move || database.read().as_ref().map(schedule)}
            </div>
            <div class="session-data">
                {move || database.read().as_ref().map(|db| data(player, db))}
            </div>
        </section>
    }
}

fn latest_level(db: &DatabaseView) -> &'static str {
    let named = db.steps.iter().rev().find_map(|step| match step.step {
        SessionStep::Begin(level) => level,
        _ => None,
    });
    named.unwrap_or(db.isolation.level)
}

/// For example, `Repeatable read` for `repeatable-read`.
fn level_label(keyword: &str) -> String {
    let (initial, rest) = keyword.split_at(1);
    format!("{}{}", initial.to_uppercase(), rest.replace('-', " "))
}

/// The choice of the next transactions' level, and the buttons that start another round.
fn toolbar(
    player: Player,
    database: Memo<Option<DatabaseView>>,
    level: RwSignal<&'static str>,
) -> impl IntoView {
    let levels = Memo::new(move |_| {
        let product = database.read().as_ref().map_or("", |db| db.isolation.product);
        let offered = LEVELS.iter().filter(|(owner, ..)| owner.keyword() == product);
        offered.map(|(_, _, doc)| doc.keyword).collect::<Vec<_>>()
    });
    let level_button = move |keyword: &'static str| {
        view! {
            <button type="button" data-level=keyword
                aria-pressed=move || (level.get() == keyword).to_string()
                on:click=move |_| level.set(keyword)
            >
                {level_label(keyword)}
            </button>
        }
    };
    let is_untouched = move || database.read().as_ref().is_none_or(|db| db.steps.is_empty());
    let start_round = move |repeats: bool| {
        let Some(db) = database.get_untracked() else { return };
        let mut statements = spaced(round::reset_statements(&db), RESET_STEP_MILLIS);
        if repeats {
            statements
                .extend(spaced(round::statements_at(&db, level.get_untracked()), STEP_MILLIS));
        }
        player.inject_statements(&statements);
    };
    view! {
        <div class="session-toolbar">
            <span aria-hidden="true">"New transactions use"</span>
            <div class="switch" role="group" aria-label="Isolation level of new transactions">
                <For each=move || levels.get() key=|keyword| *keyword children=level_button />
            </div>
            <button type="button" class="button small" data-role="txn-repeat"
                disabled=is_untouched on:click=move |_| start_round(true)
            >
                "Repeat these steps"
            </button>
            <button type="button" class="button small" data-role="txn-reset"
                disabled=is_untouched on:click=move |_| start_round(false)
            >
                "Reset the rows"
            </button>
        </div>
    }
}

fn spaced(statements: Vec<String>, gap_millis: u64) -> Vec<PlannedStatement> {
    let delays = (1..).map(|position| Duration::millis(position * gap_millis));
    delays
        .zip(statements)
        .map(|(delay, statement)| PlannedStatement::after(delay, statement))
        .collect()
}

fn schedule(db: &DatabaseView) -> AnyView {
    if db.steps.is_empty() {
        let advice = "Each button above runs one statement. They appear here in order.";
        return view! { <p class="schedule-empty">{advice}</p> }.into_any();
    }
    let columns = session_names(Some(db));
    let first = round::first_step(db).max(db.steps.len().saturating_sub(MAX_SHOWN_STEPS));
    let steps = db.steps.iter().skip(first).map(|step| schedule_step(db, step, &columns));
    view! { <ol class="schedule" data-role="schedule">{steps.collect_view()}</ol> }.into_any()
}

fn schedule_step(
    db: &DatabaseView,
    step: &SessionStepView,
    columns: &[String],
) -> impl IntoView + use<> {
    let session = db.sessions[step.session].to_string();
    let column = columns.iter().position(|name| *name == session).unwrap_or(0) + 1;
    let StyledText { class, text } = labels::step_result(step);
    let is_routine = matches!(step.result, StepResult::Begun | StepResult::RowsAffected(1));
    let result = (!is_routine || !step.blocked_by.is_empty()).then_some(text);
    view! {
        <li style=("--hue", hue(step.session))>
            <div class=class style:grid-column=column.to_string()>
                <span class="visually-hidden">{format!("{session}: ")}</span>
                <code>{step.step.text()}</code>
                <b>{result}</b>
            </div>
        </li>
    }
}

/// The rows, their locks, the proof of an anomaly and the verdict on the whole history.
fn data(player: Player, db: &DatabaseView) -> impl IntoView + use<> {
    let dependencies = round::cycle(db);
    let proof = (!dependencies.is_empty()).then(|| {
        let reasons = dependencies.iter().map(|dependency| {
            view! { <li>{labels::dependency(db, &dependency.edge)}</li> }
        });
        view! {
            <h3>"Each must come before the other"</h3>
            <div class="versions">{cycle::dependency_graph(db, &dependencies)}</div>
            <ul class="cycle-reasons">{reasons.collect_view()}</ul>
        }
    });
    view! {
        <h3>"Rows and their latest versions"</h3>
        {chains::chains(player, db, MAX_SHOWN_VERSIONS)}
        {lock_list(db)}
        {proof}
        {(!db.replicas.is_empty()).then(|| replica_list(player, &db.replicas))}
        <p class="muted" data-role="database-verdict">
            {format!("Since the start: {}", labels::verdict(db).text.to_lowercase())}
        </p>
    }
}
