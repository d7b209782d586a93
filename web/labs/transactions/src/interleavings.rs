//! Runs the interleavings of a scenario's transactions, a few per frame, and tallies their
//! outcomes. Each interleaving is a scenario of its own, simulated in a new `Session`.

use leptos::prelude::*;
use shardlab_lab_transactions::outcome::{InterleavingOutcome, OutcomeTally, TallyEntry};
use shardlab_lab_transactions::view_model;
use shardlab_runtime::lab::Registry;
use shardlab_ui::player::session::{Interleavings, Session};
use shardlab_ui::player::{EXECUTION_BUDGET, Player, encode_link};
use shardlab_ui::views::chart::Tables;

/// Above this count, interleavings are sampled at random.
const MAX_INTERLEAVINGS: u64 = 1_000;
const FRAME_BUDGET_MS: f64 = 8.0;
const EVENTS_PER_STEP: u32 = 10_000;

#[derive(Default)]
struct Exploration {
    /// The scenario being explored.
    text: String,
    completed: u64,
    /// Number of interleavings to run. If less than `total`, they are a random sample.
    planned_runs: u64,
    total: u64,
    /// The title and outcome counts of each database that the scenario declares.
    databases: Vec<(String, OutcomeTally)>,
    /// Each interleaving's link, and its outcome's CSS class in each database.
    runs: Vec<(String, Vec<&'static str>)>,
}

impl Exploration {
    fn run_next(&mut self, labs: Registry, interleavings: &Interleavings) {
        let is_sampled = self.planned_runs < self.total;
        let (text, mut classes) = (interleavings.text(self.completed, is_sampled), Vec::new());
        let mut session = Session::open_with_budget(labs, &text, &EXECUTION_BUDGET);
        // `seek` only sets the target time; `compute` simulates, and returns true when finished.
        session.seek(session.end());
        while !session.compute(EVENTS_PER_STEP) {}
        // A session halts if one event takes longer than the wall-clock limit `EXECUTION_BUDGET`.
        // Stop exploring; the page's main view reports the halt.
        if session.halted_at().is_some() {
            self.planned_runs = self.completed;
            return;
        }
        for (index, db) in view_model::databases(&session).iter().enumerate() {
            if self.databases.len() == index {
                self.databases.push((super::labels::title(db), OutcomeTally::default()));
            }
            let outcome = InterleavingOutcome::new(db);
            classes.push(outcome_class(&outcome));
            let (_, tally) = &mut self.databases[index];
            tally.add(outcome, self.completed);
        }
        self.runs.push((format!("#{}", encode_link(&text)), classes));
        self.completed += 1;
    }
}

fn now_ms() -> f64 {
    window().performance().map_or(0.0, |performance| performance.now())
}

/// Runs a batch of the interleavings of `text` per frame. Stops when unmounted or restarted with
/// another scenario.
fn explore(
    labs: Registry,
    text: String,
    interleavings: Interleavings,
    results: RwSignal<Exploration>,
) {
    let deadline = now_ms() + FRAME_BUDGET_MS;
    let is_pending = |exploration: &Exploration| {
        exploration.completed < exploration.planned_runs && exploration.text == text
    };
    let has_more = results.try_update(|exploration| {
        while is_pending(exploration) && now_ms() < deadline {
            exploration.run_next(labs, &interleavings);
        }
        is_pending(exploration)
    });
    if has_more == Some(true) {
        request_animation_frame(move || explore(labs, text, interleavings, results));
    }
}

#[component]
pub(crate) fn InterleavingExplorer(player: Player) -> impl IntoView {
    let labs = player.labs.simulation_registry;
    let results = RwSignal::new(Exploration::default());
    let text = player.watch_text(|session| session.text().to_owned());
    let start = move |_| {
        let text = text.get_untracked();
        let Some(interleavings) = Interleavings::from_source(labs, &text) else { return };
        let total = interleavings.total();
        results.set(Exploration {
            text: text.clone(),
            planned_runs: total.min(MAX_INTERLEAVINGS),
            total,
            ..Exploration::default()
        });
        explore(labs, text, interleavings, results);
    };
    let total = Memo::new(move |_| {
        text.with(|text| {
            Interleavings::from_source(labs, text).map(|interleavings| interleavings.total())
        })
    });
    let label = move || match total.get() {
        Some(total) if total <= MAX_INTERLEAVINGS => format!("Run all {total} interleavings"),
        _ => format!("Run {MAX_INTERLEAVINGS} interleavings"),
    };
    let has_results = move || {
        results.with(|exploration| {
            exploration.planned_runs > 0 && text.with(|text| *text == exploration.text)
        })
    };
    view! {
        <section class="sheet interleaving" data-sheet="interleavings">
            <Show when=move || total.get().is_some()>
                <button type="button" class="button small" data-role="interleavings-start" on:click=start>{label}</button>
            </Show>
            <Show when=has_results>
                <progress
                    aria-label="Interleavings run"
                    max=move || results.with(|exploration| exploration.planned_runs.to_string())
                    value=move || results.with(|exploration| exploration.completed.to_string())
                ></progress>
                <Tables title="Interleavings">
                    <table class="metrics" data-role="interleavings">
                        <tbody>{move || outcome_rows(labs, &results.read())}</tbody>
                    </table>
                </Tables>
            </Show>
        </section>
    }
}

/// One row per outcome, linked to the first interleaving that produced it.
fn outcome_rows(labs: Registry, exploration: &Exploration) -> impl IntoView + use<> {
    let interleavings = Interleavings::from_source(labs, &exploration.text);
    let is_sampled = exploration.planned_runs < exploration.total;
    let sections = exploration.databases.iter().enumerate().map(|(index, (name, tally))| {
        let outcome_row = |TallyEntry { outcome, count, first_interleaving }: &TallyEntry| {
            let text = interleavings.as_ref().map(|interleavings| interleavings.text(*first_interleaving, is_sampled));
            let href = format!("#{}", encode_link(&text.unwrap_or_default()));
            let class = outcome_class(outcome);
            let (label, count) = (outcome.text(), count.to_string());
            view! { <tr><td class=class><a href=href target="_blank">{label}</a></td><td>{count}</td></tr> }
        };
        let name = name.clone();
        view! {
            <tr><th scope="rowgroup" colspan="2">{name}</th></tr>
            {tally.entries.iter().map(outcome_row).collect_view()}
            {(exploration.completed == exploration.planned_runs).then(|| outcome_grid(exploration, index))}
        }
    });
    sections.collect_view()
}

/// The CSS class of an outcome: `good` if all transactions committed without an anomaly, `fault`
/// for an anomaly, and `waiting` if some did not commit.
pub(super) fn outcome_class(outcome: &InterleavingOutcome) -> &'static str {
    match (outcome.is_clean(), outcome.anomalies.is_empty()) {
        (true, _) => "good",
        (false, true) => "waiting",
        (false, false) => "fault",
    }
}

/// One cell per interleaving. Collapsed, so that keyboard users can skip the links.
fn outcome_grid(exploration: &Exploration, database: usize) -> impl IntoView + use<> {
    let cells = (1_u32..).zip(&exploration.runs).map(|(number, (href, classes))| {
        let class = classes.get(database).copied().unwrap_or_default();
        let (symbol, outcome) = match class {
            "good" => ("✓", "all committed"),
            "fault" => ("✕", "anomaly"),
            _ => ("·", "not all committed"),
        };
        view! { <a class=class href=href.clone() target="_blank" aria-label=format!("Interleaving {number}: {outcome}")>{symbol}</a> }
    });
    view! {
        <tr><td colspan="2"><details>
            <summary>"Outcome of each interleaving"</summary>
            <div class="interleaving-map" data-role="interleaving-map">{cells.collect_view()}</div>
        </details></td></tr>
    }
}
