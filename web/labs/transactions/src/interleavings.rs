//! Runs every order in which a scenario's database sessions could take turns, and tallies the
//! outcomes. If there are more than `MAX_INTERLEAVINGS` orders, a random sample is run instead.
//!
//! One schedule shows that an anomaly is possible, but not how often it happens. An *interleaving*
//! keeps each session's steps in order and mixes the sessions; two sessions of three steps have 20.
//! Each interleaving is a scenario of its own, which is simulated from the start and can be opened
//! through a link. The work is spread over animation frames to keep the page responsive.

use leptos::prelude::*;
use shardlab_lab_transactions::view::outcome::{InterleavingOutcome, OutcomeTally, TallyEntry};
use shardlab_lab_transactions::view::view_model;
use shardlab_runtime::lab::Registry;
use shardlab_ui::player::session::{Interleavings, Session};
use shardlab_ui::player::{EXECUTION_BUDGET, Player, encode_link};
use shardlab_ui::views::chart::Tables;

/// Above this count, interleavings are sampled at random.
const MAX_INTERLEAVINGS: u64 = 1_000;
/// No further interleaving starts once a frame has spent this long on them.
const FRAME_BUDGET_MS: f64 = 8.0;
/// The events that one call of `Session::compute` may simulate. A run may take several calls.
const EVENTS_PER_STEP: u32 = 10_000;

/// The three ways in which an interleaving can end.
#[derive(Clone, Copy)]
pub(super) enum OutcomeKind {
    AllCommitted,
    /// There was no anomaly, but some transaction did not commit.
    NotAllCommitted,
    Anomaly,
}

impl OutcomeKind {
    pub(super) fn new(outcome: &InterleavingOutcome) -> Self {
        if outcome.is_clean() {
            Self::AllCommitted
        } else if outcome.anomalies.is_empty() {
            Self::NotAllCommitted
        } else {
            Self::Anomaly
        }
    }

    pub(super) fn css_class(self) -> &'static str {
        match self {
            Self::AllCommitted => "good",
            Self::NotAllCommitted => "waiting",
            Self::Anomaly => "fault",
        }
    }
}

struct DatabaseTally {
    title: String,
    tally: OutcomeTally,
}

/// One interleaving that has been simulated.
struct FinishedRun {
    href: String,
    /// Its outcome in each database.
    outcomes: Vec<OutcomeKind>,
}

/// The progress and results of running one scenario's interleavings.
#[derive(Default)]
struct Exploration {
    /// The source text of the scenario being explored.
    scenario: String,
    planned_runs: u64,
    /// Whether the runs are a random sample, because there are too many interleavings.
    is_sampled: bool,
    /// The link to the run that exceeded a budget and thereby ended the exploration.
    halted_href: Option<String>,
    /// One for each database that the scenario declares.
    databases: Vec<DatabaseTally>,
    /// The tallies refer to a run by its position here.
    runs: Vec<FinishedRun>,
}

impl Exploration {
    fn completed_runs(&self) -> u64 {
        self.runs.len() as u64
    }

    fn is_complete(&self) -> bool {
        self.completed_runs() == self.planned_runs
    }

    fn is_running(&self) -> bool {
        self.halted_href.is_none() && !self.is_complete()
    }

    fn run_next(&mut self, labs: Registry, interleavings: &Interleavings) {
        let run_number = self.completed_runs();
        let text = interleavings.text(run_number, self.is_sampled);
        let href = format!("#{}", encode_link(&text));
        let mut simulation = Session::open_with_budget(labs, &text, &EXECUTION_BUDGET);
        // `seek` only sets the target time; `compute` simulates, and returns true when finished.
        simulation.seek(simulation.end());
        while !simulation.compute(EVENTS_PER_STEP) {}
        // A simulation halts if one event exceeds the wall-clock limit `EXECUTION_BUDGET`.
        // It is truncated if it has too many events. Neither has an outcome to count.
        // Further runs would probably stall the page as well, so the exploration ends here.
        if simulation.halted_at().is_some() || simulation.truncation().is_some() {
            self.halted_href = Some(href);
            return;
        }
        let mut outcomes = Vec::new();
        for (index, db) in view_model::databases(&simulation).iter().enumerate() {
            // The first run creates the tallies.
            if self.databases.len() == index {
                let title = super::labels::title(db);
                self.databases.push(DatabaseTally { title, tally: OutcomeTally::default() });
            }
            let outcome = InterleavingOutcome::new(db);
            outcomes.push(OutcomeKind::new(&outcome));
            self.databases[index].tally.add(outcome, run_number);
        }
        self.runs.push(FinishedRun { href, outcomes });
    }
}

fn now_ms() -> f64 {
    window().performance().map_or(0.0, |performance| performance.now())
}

/// Runs a batch of interleavings per frame, until the view is unmounted or the scenario is edited.
/// A run is never divided between frames, so a long one can exceed `FRAME_BUDGET_MS`.
fn explore(
    labs: Registry,
    current_scenario: Memo<String>,
    interleavings: Interleavings,
    results: RwSignal<Exploration>,
) {
    let Some(scenario) = current_scenario.try_get_untracked() else { return };
    let deadline = now_ms() + FRAME_BUDGET_MS;
    let has_more = results.try_update(|exploration| {
        if exploration.scenario != scenario {
            *exploration = Exploration::default();
        }
        while exploration.is_running() && now_ms() < deadline {
            exploration.run_next(labs, &interleavings);
        }
        exploration.is_running()
    });
    if has_more == Some(true) {
        request_animation_frame(move || explore(labs, current_scenario, interleavings, results));
    }
}

/// The button that starts an exploration, and its results until the scenario is edited.
#[component]
pub(crate) fn InterleavingExplorer(player: Player) -> impl IntoView {
    let labs = player.labs.simulation_registry;
    let results = RwSignal::new(Exploration::default());
    let scenario = player.watch_text(|session| session.text().to_owned());
    let start = move |_| {
        let text = scenario.get_untracked();
        // Only one frame loop may add to the results. After an edit, it ends within a frame.
        if results.with_untracked(Exploration::is_running) {
            return;
        }
        let Some(interleavings) = Interleavings::from_source(labs, &text) else { return };
        let total = interleavings.total();
        results.set(Exploration {
            scenario: text,
            planned_runs: total.min(MAX_INTERLEAVINGS),
            is_sampled: total > MAX_INTERLEAVINGS,
            ..Exploration::default()
        });
        explore(labs, scenario, interleavings, results);
    };
    let total = Memo::new(move |_| {
        scenario.with(|text| {
            Interleavings::from_source(labs, text).map(|interleavings| interleavings.total())
        })
    });
    let label = move || match total.get() {
        Some(total) if total <= MAX_INTERLEAVINGS => format!("Run all {total} interleavings"),
        _ => format!("Run {MAX_INTERLEAVINGS} random interleavings"),
    };
    let has_results = move || {
        results.with(|exploration| {
            exploration.planned_runs > 0 && scenario.with(|text| *text == exploration.scenario)
        })
    };
    view! {
        <section class="sheet interleaving" data-sheet="interleavings">
            <Show when=move || total.get().is_some()>
                <button type="button" class="button small" data-role="interleavings-start"
                    on:click=start
                >
                    {label}
                </button>
            </Show>
            <Show when=has_results>
                <progress
                    aria-label="Interleavings run"
                    max=move || results.with(|exploration| exploration.planned_runs.to_string())
                    value=move || results.with(Exploration::completed_runs).to_string()
                ></progress>
                {move || results.read().halted_href.clone().map(halt_notice)}
                <Tables title="Interleavings">
                    <table class="metrics" data-role="interleavings">
                        <tbody>{move || outcome_rows(&results.read())}</tbody>
                    </table>
                </Tables>
            </Show>
        </section>
    }
}

/// Explains why the exploration ended early, and links to the run that was halted.
fn halt_notice(href: String) -> impl IntoView {
    view! {
        <p class="state fault" role="alert">
            "The results are incomplete, because "
            <a href=href target="_blank">"one interleaving"</a>
            " took too long to simulate."
        </p>
    }
}

/// For each database, a heading, one row per outcome and, once all runs have ended, their grid.
fn outcome_rows(exploration: &Exploration) -> impl IntoView + use<> {
    let sections = exploration.databases.iter().enumerate().map(|(index, database)| {
        let title = database.title.clone();
        let entries = database.tally.entries.iter();
        let rows = entries.map(|entry| outcome_row(entry, &exploration.runs)).collect_view();
        let grid = exploration.is_complete().then(|| outcome_grid(exploration, index));
        view! {
            <tr><th scope="rowgroup" colspan="2">{title}</th></tr>
            {rows}
            {grid}
        }
    });
    sections.collect_view()
}

/// An outcome and its count, linked to the first interleaving that produced it.
fn outcome_row(entry: &TallyEntry, runs: &[FinishedRun]) -> impl IntoView + use<> {
    let href = runs[entry.first_interleaving as usize].href.clone();
    let class = OutcomeKind::new(&entry.outcome).css_class();
    let label = entry.outcome.text();
    let count = entry.count.to_string();
    view! {
        <tr>
            <td class=class><a href=href target="_blank">{label}</a></td>
            <td>{count}</td>
        </tr>
    }
}

/// One cell per interleaving. Collapsed, so that keyboard users can skip the links.
fn outcome_grid(exploration: &Exploration, database: usize) -> impl IntoView + use<> {
    let cells = (1_u32..).zip(&exploration.runs).map(|(number, FinishedRun { href, outcomes })| {
        let kind = outcomes.get(database).copied();
        let class = kind.map_or("", OutcomeKind::css_class);
        let (symbol, outcome) = match kind {
            Some(OutcomeKind::AllCommitted) => ("✓", "all committed"),
            Some(OutcomeKind::Anomaly) => ("✕", "anomaly"),
            Some(OutcomeKind::NotAllCommitted) | None => ("·", "not all committed"),
        };
        view! {
            <a class=class href=href.clone() target="_blank"
                aria-label=format!("Interleaving {number}: {outcome}")
            >
                {symbol}
            </a>
        }
    });
    view! {
        <tr><td colspan="2"><details>
            <summary>"Outcome of each interleaving"</summary>
            <div class="interleaving-map" data-role="interleaving-map">{cells.collect_view()}</div>
        </details></td></tr>
    }
}
