//! Dry runs of slow statements, with progress and cancellation.
//!
//! The simulation runs on the browser's main thread, where a statement cannot be interrupted, so a
//! web worker executes a slow statement first, on a copy. The user sees its cost and then decides
//! whether to run it for real. If the statement is already in the scenario (the simulation's
//! script), the simulation halts before it and the worker runs the whole scenario.

use leptos::either::Either;
use leptos::prelude::*;

use shardlab_lab_sql::view::dry_run::DEFAULT_WORK_LIMIT;
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;
use shardlab_worker::dry_run::{DryRunJob, DryRunResponse, Outcome, Statement};
use shardlab_worker::{Attachments, Worker};

/// SQL that the user has entered but that is not yet in the scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SqlSubmission {
    pub client: String,
    pub text: String,
    /// The number of statements in `text`.
    pub statement_count: usize,
}

/// The user's answer to the question whether to run a slow statement on the main thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decision {
    Run,
    /// Discard the statement or, if it is already in the scenario, undo the last edit.
    Withdraw,
}

const DRY_RUN_UNAVAILABLE: &str = "This statement is slow, and the dry run could not be started.";
const BLOCKS_PAGE: &str = "Running it here will block the page";
const MAX_SUMMARY_CHARS: f64 = 200.0;

/// `None` if the response only reports progress.
fn describe_outcome(response: DryRunResponse) -> Option<String> {
    let time = unit::time(response.elapsed_ms * 1000.0);
    let cost = format!("{time} and {} rows", unit::count(response.rows as f64));
    let truncate = |text: String| unit::truncate(text, MAX_SUMMARY_CHARS);
    Some(match response.outcome? {
        Outcome::NotRun => format!("{DRY_RUN_UNAVAILABLE} {BLOCKS_PAGE}."),
        Outcome::Succeeded(summary) => format!(
            "Dry run succeeded after {cost}: {}. {BLOCKS_PAGE} for several times as long.",
            truncate(summary)
        ),
        Outcome::Failed(error) => {
            format!("Dry run failed after {cost}: {}.", truncate(error))
        }
        Outcome::Scenario { summary, passed, total } => {
            let summary = summary.map_or_default(|text| format!("{}. ", truncate(text)));
            let expectation_note = match total {
                0 => String::new(),
                _ => format!("; {passed} of {total} expectations passed"),
            };
            format!(
                "{summary}A dry run of the whole scenario took {cost}{expectation_note}. \
                 {BLOCKS_PAGE} for about as long."
            )
        }
    })
}

fn job(session: &Session, statement: Option<&SqlSubmission>) -> DryRunJob {
    // A new statement runs at the playback position; a scenario's own runs where it halted.
    let time = match (statement, session.halted_at()) {
        (None, Some(halted_at)) => halted_at,
        _ => session.seek_target(),
    };
    DryRunJob {
        scenario: session.text().to_owned(),
        files: Attachments::new(&session.files()),
        at_micros: time.0,
        statement: statement.map(|statement| Statement {
            client: statement.client.clone(),
            sql: statement.text.clone(),
        }),
    }
}

fn progress(response: Option<&DryRunResponse>) -> impl IntoView + use<> {
    let Some(&DryRunResponse { rows, elapsed_ms, .. }) = response else {
        return Either::Left(view! { <progress aria-label="Starting dry run"></progress> });
    };
    let [done, limit] = [rows as f64, DEFAULT_WORK_LIMIT as f64].map(unit::count);
    let time = unit::time(elapsed_ms * 1000.0);
    // The final row count is unknown, so the bar is scaled to `DEFAULT_WORK_LIMIT`, the most rows
    // that one node may process. Several nodes together can exceed it; the bar then starts over.
    Either::Right(view! {
        <progress aria-label="Rows processed" max=DEFAULT_WORK_LIMIT
            value=rows % DEFAULT_WORK_LIMIT
        ></progress>
        <p class="muted" data-role="sql-rows-processed">
            {format!("{done} rows processed in {time}. The limit is {limit} per node.")}
        </p>
    })
}

/// Says how the dry run ended, given its `latest` response; `None` while it is running.
fn describe_ending(worker: Worker, latest: RwSignal<Option<DryRunResponse>>) -> Option<String> {
    if worker.is_running() {
        None
    } else if let Some(error) = worker.error() {
        Some(format!("{BLOCKS_PAGE}, and the dry run did not finish. {error}"))
    } else {
        let cancelled = || format!("Cancelled. {BLOCKS_PAGE} until it finishes.");
        Some(latest.get().and_then(describe_outcome).unwrap_or_else(cancelled))
    }
}

/// Starts a dry run of `statement`, or else of the one before which the simulation has halted, and
/// shows its progress and outcome.
pub fn panel(
    player: Player,
    statement: Option<&SqlSubmission>,
    on_decision: Callback<Decision>,
) -> impl IntoView + use<> {
    let worker = Worker::default();
    let latest = RwSignal::new(None);
    worker.start(player.read(|session| job(session, statement)), move |response| {
        if response.outcome.is_some() {
            worker.stop();
        }
        latest.set(Some(response));
    });
    let final_message = Memo::new(move |_| describe_ending(worker, latest));
    // Whether the slow statement is the scenario's own, before which the simulation has halted.
    let is_in_scenario = statement.is_none() && player.halted_at.get_untracked().is_some();
    let (running_text, confirm_label) = if is_in_scenario {
        (
            "A dry run of the scenario is in progress. Running it here will block the page until \
             it finishes.",
            "Run anyway",
        )
    } else {
        (
            "This statement is slow. A dry run on a copy of the shards is in progress.",
            "Add to scenario",
        )
    };
    // For a halted scenario, `Withdraw` undoes the last edit. That has its own button, so
    // Cancel only stops the worker.
    let cancel = move |_| {
        if is_in_scenario {
            worker.stop();
        } else {
            on_decision.run(Decision::Withdraw);
        }
    };
    let cancel_tooltip = (!is_in_scenario).then_some("Cancel (Escape)");
    let can_undo = is_in_scenario && player.read(Session::can_undo);
    view! {
        <div class="sql-long-running" data-role="sql-long-running">
            <p role="status">
                {move || final_message.get().unwrap_or_else(|| running_text.to_owned())}
            </p>
            {move || worker.is_running().then(|| progress(latest.read().as_ref()))}
            <div class="button-row">
                <button type="button" class="button small" title=cancel_tooltip
                    data-role="sql-cancel"
                    aria-disabled=move || {
                        (is_in_scenario && final_message.with(Option::is_some)).then_some("true")
                    }
                    on:click=cancel
                >
                    "Cancel"
                </button>
                {can_undo.then(|| {
                    view! {
                        <button type="button" class="button small" data-role="sql-undo"
                            on:click=move |_| on_decision.run(Decision::Withdraw)
                        >
                            "Undo the last edit"
                        </button>
                    }
                })}
                <button type="button" class="button small" data-role="sql-run-anyway"
                    on:click=move |_| on_decision.run(Decision::Run)
                >
                    {confirm_label}
                </button>
            </div>
        </div>
    }
}
