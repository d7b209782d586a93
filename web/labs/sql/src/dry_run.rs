//! Dry runs of slow statements, with progress and cancellation.
//!
//! A statement in the page's own run cannot be interrupted, so a worker tries it first. If the
//! statement is already in the scenario, the run halts before it and the worker runs the scenario.

use leptos::either::Either;
use leptos::prelude::*;

use shardlab_lab_sql::dry_run::DEFAULT_WORK_LIMIT;
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::player::fact::Session;
use shardlab_worker::Worker;
use shardlab_worker::dry_run::{DryRunJob, DryRunResponse, Outcome, Statement};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SlowStatement {
    pub client: String,
    pub text: String,
    /// The number of statements in `text`.
    pub statements: usize,
}

const NOT_RUN: &str = "This statement takes long, and it could not be tried in a worker.";
const BLOCKS_PAGE: &str = "In the run on this page, it holds the page";

fn describe(response: DryRunResponse) -> Option<String> {
    let time = unit::time(response.elapsed_ms * 1000.0);
    let cost = format!("{time} and {} rows", unit::count(response.rows as f64));
    let truncate = |text: String| unit::truncate(text, 200.0);
    Some(match response.outcome? {
        Outcome::NotRun => format!("{NOT_RUN} {BLOCKS_PAGE}."),
        Outcome::Succeeded(summary) => format!(
            "A copy of the shards answers: {}. That took {cost}. {BLOCKS_PAGE} several times as long.",
            truncate(summary)
        ),
        Outcome::Failed(error) => {
            format!("On a copy of the shards it fails after {cost}: {}.", truncate(error))
        }
        Outcome::Scenario { summary, held, total } => {
            let summary = summary.map(|text| format!("{}. ", truncate(text))).unwrap_or_default();
            let held = match total {
                0 => String::new(),
                _ => format!(", and {held} of {total} expectations hold"),
            };
            format!(
                "{summary}In a worker the whole text took {cost}{held}. {BLOCKS_PAGE} about as long."
            )
        }
    })
}

fn job(session: &Session, slow: Option<&SlowStatement>) -> DryRunJob {
    DryRunJob {
        scenario: session.text().to_owned(),
        at_micros: session.halted().filter(|_| slow.is_none()).unwrap_or(session.seek_target()).0,
        statement: slow
            .map(|slow| Statement { client: slow.client.clone(), sql: slow.text.clone() }),
    }
}

fn progress(response: Option<&DryRunResponse>) -> impl IntoView + use<> {
    let Some(&DryRunResponse { rows, elapsed_ms, .. }) = response else {
        return Either::Left(view! { <progress aria-label="A worker begins"></progress> });
    };
    let [done, limit] = [rows as f64, DEFAULT_WORK_LIMIT as f64].map(unit::count);
    let time = unit::time(elapsed_ms * 1000.0);
    // The total is unknown, so the bar fills up to the per-node limit and then starts over.
    Either::Right(view! {
        <progress aria-label="Rows of the limit" max=DEFAULT_WORK_LIMIT value=rows % DEFAULT_WORK_LIMIT></progress>
        <p class="quiet" data-role="sql-gone">{format!("{done} rows in {time}. A node is stopped at {limit}.")}</p>
    })
}

/// Starts a dry run of `slow`, or else of the statement before which the run has halted. `decide`
/// receives whether the user wants the statement in the page's run.
pub fn panel(
    player: Player,
    slow: Option<&SlowStatement>,
    decide: Callback<bool>,
) -> impl IntoView + use<> {
    let worker = Worker::default();
    let latest = RwSignal::new(None);
    worker.start(player.read(|session| job(session, slow)), move |response| {
        if response.outcome.is_some() {
            worker.stop();
        }
        latest.set(Some(response));
    });
    let ended = Memo::new(move |_| {
        if worker.is_running() {
            None
        } else if worker.error().is_some() {
            Some(format!("{NOT_RUN} {BLOCKS_PAGE}."))
        } else {
            let cancelled = || format!("Cancelled. {BLOCKS_PAGE} for as long as it takes.");
            Some(latest.get().and_then(describe).unwrap_or_else(cancelled))
        }
    });
    let halt = player.halted.get_untracked().filter(|_| slow.is_none());
    let (running_text, confirm_label) = match halt {
        Some(_) => (
            "A worker runs the text meanwhile. Run here, it holds the page until it is done.",
            "Run it here",
        ),
        None => (
            "This statement takes long. It is tried on a copy of the shards first.",
            "Add it to the run",
        ),
    };
    let cancel = move |_| match halt {
        Some(_) => worker.stop(),
        None => decide.run(false),
    };
    let can_undo = halt.is_some() && player.read(Session::can_undo);
    view! {
        <div class="sql-long" data-role="sql-long">
            <p role="status">{move || ended.get().unwrap_or_else(|| running_text.to_owned())}</p>
            {move || worker.is_running().then(|| progress(latest.read().as_ref()))}
            <div class="button-row">
                <button type="button" class="button small" title=halt.is_none().then_some("Cancel (Escape)") data-role="sql-cancel"
                    aria-disabled=move || (halt.is_some() && ended.with(Option::is_some)).then_some("true") on:click=cancel>"Cancel"</button>
                {can_undo.then(|| view! { <button type="button" class="button small" data-role="sql-undo" on:click=move |_| decide.run(false)>"Undo the last edit"</button> })}
                <button type="button" class="button small" data-role="sql-anyway" on:click=move |_| decide.run(true)>{confirm_label}</button>
            </div>
        </div>
    }
}
