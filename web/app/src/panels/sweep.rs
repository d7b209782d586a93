//! The seed sweep, which runs the scenario with many seeds to find failures that depend on timing.
//!
//! The seeds run in a web worker, and each fills one cell of a grid that links to its run. Like a
//! verdict, a seed can be untested or undecided (`SeedStatus::Unknown`). Afterwards, the first
//! failing seed is *shrunk* to a minimal scenario that still fails. The `Nemesis` control selects
//! the random faults to inject.
//!
//! The crate root defines *untested* and *undecided*.

use std::rc::Rc;

use leptos::either::Either;
use leptos::prelude::*;
use wasm_bindgen::JsCast;
use web_sys::{Element, HtmlElement, HtmlInputElement};

use super::nemesis::Nemesis;
use super::shrink::{Shrink, ShrinkPanel};
use super::worker_boundary::WorkerBoundary;
use shardlab_layout::seed_grid::{
    FailureCount, MAX_CELLS, SeedStatus, count_failures, visible_indices,
};
use shardlab_layout::unit;
use shardlab_ui::player::session::key_source::Files;
use shardlab_ui::player::session::{Session, with_seed};
use shardlab_ui::player::{Player, encode_link};
use shardlab_worker::shrink::ShrinkJob;
use shardlab_worker::sweep::{SeedReport, SweepJob, SweepResponse};
use shardlab_worker::{Attachments, Worker};

const DEFAULT_SEEDS: u64 = 100;
const MAX_SEEDS: u64 = 10_000;
const MAX_LISTED_FAILURES: usize = 50;

/// The state of a sweep.
#[derive(Clone, Copy)]
struct Sweep {
    /// The scenario and its files as they were when the sweep started.
    scenario: StoredValue<String>,
    files: StoredValue<Rc<Files>, LocalStorage>,
    reports: RwSignal<Vec<SeedReport>>,
    requested_seed_count: RwSignal<u64>,
    worker: Worker,
    shrink: Shrink,
}

impl Sweep {
    fn new() -> Self {
        Self {
            scenario: StoredValue::default(),
            files: StoredValue::new_local(Rc::default()),
            reports: RwSignal::default(),
            requested_seed_count: RwSignal::new(0),
            worker: Worker::default(),
            shrink: Shrink::default(),
        }
    }

    /// Runs seeds 1 to `count`, then shrinks the first one that failed.
    fn start(self, player: Player, count: u64) {
        self.shrink.clear();
        self.reports.set(Vec::new());
        self.requested_seed_count.set(count);
        self.scenario.set_value(player.read(Session::finite_text));
        self.files.set_value(player.read(Session::files));
        let job = SweepJob {
            scenario: self.scenario.get_value(),
            files: self.attachments(),
            seeds: 1..count + 1,
        };
        self.worker.start(job, move |response| match response {
            SweepResponse::Batch(batch) => self.reports.update(|seeds| seeds.extend(batch)),
            SweepResponse::Done => {
                self.worker.stop();
                let seeds = self.reports.read_untracked();
                if let Some(report) =
                    seeds.iter().find(|report| outcome(report) == SeedStatus::Failed)
                {
                    self.start_shrink(report);
                }
            }
        });
    }

    /// Shrinks a seed with respect to its first failed expectation.
    fn start_shrink(self, report: &SeedReport) {
        let Some(expectation) = report.failed_expectations.first().cloned() else { return };
        let (scenario, files) = (self.scenario_with(report.seed), self.attachments());
        self.shrink.start(report.seed, ShrinkJob { scenario, files, expectation });
    }

    fn scenario_with(self, seed: u64) -> String {
        with_seed(&self.scenario.read_value(), seed)
    }

    fn attachments(self) -> Attachments {
        Attachments::new(&self.files.read_value())
    }
}

/// A failure takes precedence over expectations that are untested or undecided.
fn outcome(report: &SeedReport) -> SeedStatus {
    if report.holds {
        return SeedStatus::Passed;
    }
    if !report.failure_details.is_empty() {
        return SeedStatus::Failed;
    }
    // An invariant counts as untested only in a run that was otherwise conclusive. A truncated run,
    // for example, might have exercised it later.
    let is_conclusive =
        report.undecided == 0 && report.truncated.is_none() && report.error.is_none();
    if is_conclusive && !report.untested.is_empty() {
        SeedStatus::Untested
    } else {
        SeedStatus::Unknown
    }
}

/// A sentence describing the scenario error or truncation that left a run undecided.
fn undecided_reason(report: &SeedReport) -> Option<String> {
    report.error.as_deref().or(report.truncated.as_deref()).map(crate::format_as_sentence)
}

fn describe_seed(report: &SeedReport) -> String {
    let seed = report.seed;
    match outcome(report) {
        SeedStatus::Failed => format!("Seed {seed}: {}", report.failure_details.join("; ")),
        SeedStatus::Unknown => {
            let reason = undecided_reason(report).unwrap_or_default();
            format!("Seed {seed}: {} undecided. {reason}", report.undecided)
        }
        SeedStatus::Untested => {
            format!("Seed {seed}: untested: {}", report.untested.join("; "))
        }
        SeedStatus::Passed | SeedStatus::Pending => format!("Seed {seed}: all expectations hold"),
    }
}

#[component]
pub fn SweepPanel(player: Player) -> impl IntoView {
    let sweep = Sweep::new();
    let count = RwSignal::new(DEFAULT_SEEDS);
    let start_or_cancel = move |_| {
        if sweep.worker.is_running() {
            sweep.worker.stop();
        } else {
            sweep.start(player, count.get());
        }
    };
    view! {
        <div class="sweep" data-role="sweep">
            <p class="muted">
                "Run the scenario with many seeds to find failures that depend on timing."
            </p>
            <Nemesis player=player />
            <div class="button-row">
                <SeedCountField count />
                <button type="button" class="button small" data-role="sweep-start"
                    on:click=start_or_cancel>
                    {move || if sweep.worker.is_running() { "Cancel" } else { "Run" }}
                </button>
            </div>
            <Show when=move || { sweep.requested_seed_count.get() > 0 }>
                <progress
                    aria-label="Seeds run"
                    max=move || sweep.requested_seed_count.get().to_string()
                    prop:value=move || sweep.reports.with(Vec::len).to_string()
                ></progress>
                <p data-role="sweep-summary" role="status">{move || summary(sweep)}</p>
            </Show>
            <WorkerBoundary worker=sweep.worker />
            <SeedGrid sweep=sweep />
            <Failures sweep=sweep />
            <ShrinkPanel shrink=sweep.shrink />
        </div>
    }
}

/// The field for the number of seeds, which keeps `count` between 1 and `MAX_SEEDS`.
#[component]
fn SeedCountField(count: RwSignal<u64>) -> impl IntoView {
    let on_input = move |event: web_sys::Event| {
        if let Ok(number) = event_target_value(&event).parse::<u64>() {
            count.set(number.clamp(1, MAX_SEEDS));
        }
    };
    // Replace invalid input with the value in effect.
    let on_change = move |event: web_sys::Event| {
        event_target::<HtmlInputElement>(&event).set_value(&count.get_untracked().to_string());
    };
    view! {
        <label class="sweep-count">
            "Seeds"
            <input class="field" type="number" min="1" max=MAX_SEEDS.to_string()
                prop:value=move || count.get().to_string()
                on:input=on_input on:change=on_change
                on:keydown=|event| event.stop_propagation() />
        </label>
    }
}

/// A line such as "40 of 100 seeds, 2 failed".
fn summary(sweep: Sweep) -> String {
    sweep.reports.with(|seeds| {
        let count =
            |wanted: SeedStatus| seeds.iter().filter(|seed| outcome(seed) == wanted).count();
        let mut text = format!(
            "{} of {} seeds, {} failed",
            unit::with_commas(seeds.len() as u64),
            unit::with_commas(sweep.requested_seed_count.get()),
            unit::with_commas(count(SeedStatus::Failed) as u64),
        );
        let untested = count(SeedStatus::Untested);
        if untested > 0 {
            text.push_str(&format!(", {untested} with untested invariants"));
        }
        text.push_str(&undecided_summary(seeds));
        text
    })
}

/// The end of the summary, such as ", 3 undecided (2 truncated)" followed by the first reason.
/// Empty if every seed is decided.
fn undecided_summary(reports: &[SeedReport]) -> String {
    let undecided: Vec<&SeedReport> =
        reports.iter().filter(|report| outcome(report) == SeedStatus::Unknown).collect();
    let Some(first) = undecided.first() else { return String::new() };
    let mut text = format!(", {} undecided", undecided.len());
    let truncated = undecided.iter().filter(|report| report.truncated.is_some()).count();
    if truncated > 0 {
        text.push_str(&format!(" ({truncated} truncated)"));
    }
    if let Some(reason) = undecided_reason(first) {
        text.push_str(&format!(". {reason}"));
    }
    text
}

/// One cell of the grid.
#[derive(Clone, Copy, PartialEq)]
struct SeedCell {
    /// The index that the seed's report has, or will have, in `Sweep::reports`.
    index: usize,
    status: SeedStatus,
}

/// A cell per seed, with placeholders for pending seeds.
#[component]
fn SeedGrid(sweep: Sweep) -> impl IntoView {
    let cells = Memo::new(move |_| {
        let total = usize::try_from(sweep.requested_seed_count.get()).unwrap_or_default();
        sweep.reports.with(|seeds| {
            let mut outcomes: Vec<SeedStatus> = seeds.iter().map(outcome).collect();
            // The grid shows the first `MAX_CELLS` seeds, and beyond those only some failed ones.
            outcomes.resize(outcomes.len().max(total.min(MAX_CELLS)), SeedStatus::Pending);
            let cells = visible_indices(&outcomes).into_iter();
            cells.map(|index| SeedCell { index, status: outcomes[index] }).collect::<Vec<_>>()
        })
    });
    let cell_view = move |SeedCell { index, status }: SeedCell| {
        let (class, symbol) = (status.class(), status.symbol());
        let report = sweep.reports.with_untracked(|seeds| seeds.get(index).cloned());
        match report {
            None => {
                Either::Left(view! { <li class=format!("seed {class}") aria-hidden="true"></li> })
            }
            Some(report) => {
                let text = describe_seed(&report);
                Either::Right(view! {
                    <li class=format!("seed {class}")>
                        <a role="link" tabindex=if index == 0 { "0" } else { "-1" }
                            data-seed=report.seed.to_string()
                            title=text.clone() aria-label=text>{symbol}</a>
                    </li>
                })
            }
        }
    };
    let overflow_note = move || {
        let completed = sweep.reports.with(Vec::len);
        let hidden = completed.saturating_sub(cells.with(Vec::len));
        (hidden > 0).then(|| {
            let text = format!(
                "Seeds that are counted but not shown: {}.",
                unit::with_commas(hidden as u64)
            );
            view! { <p class="muted" data-role="sweep-rest">{text}</p> }
        })
    };
    view! {
        <ul
            class="seeds"
            data-role="seeds"
            aria-label="Seeds"
            on:focusin=move |event: web_sys::FocusEvent| ensure_link(sweep, &event)
            on:pointerover=move |event: web_sys::PointerEvent| ensure_link(sweep, &event)
            on:click=move |event: web_sys::MouseEvent| ensure_link(sweep, &event)
            on:keydown=move |event: web_sys::KeyboardEvent| move_focus(sweep, &event)
        >
            <For each=move || cells.get() key=|cell| (cell.index, cell.status as u8) let:cell>
                {cell_view(cell)}
            </For>
        </ul>
        {overflow_note}
        <Show when=move || sweep.reports.with(|seeds| !seeds.is_empty())>
            <p class="muted seeds-legend" aria-hidden="true">
                <span><span class="seed good"></span>"passed"</span>
                <span><span class="seed fault">"×"</span>"failed"</span>
                <span><span class="seed waiting">"?"</span>"undecided"</span>
                <span><span class="seed waiting">"–"</span>"untested"</span>
                <span><span class="seed upcoming"></span>"pending"</span>
            </p>
        </Show>
    }
}

/// The grid cell on which an event occurred.
fn cell_of(event: &web_sys::Event) -> Option<Element> {
    let target = event.target()?.dyn_into::<Element>().ok()?;
    target.closest("[data-seed]").ok()?
}

/// Sets a cell's link on first interaction: encoding a thousand scenarios up front is too slow.
fn ensure_link(sweep: Sweep, event: &web_sys::Event) {
    let Some(cell) = cell_of(event).filter(|cell| !cell.has_attribute("href")) else { return };
    let seed = cell.get_attribute("data-seed").and_then(|seed| seed.parse().ok());
    if let Some(seed) = seed {
        let text = sweep.scenario_with(seed);
        let _ = cell.set_attribute("href", &format!("#{}", encode_link(&text)));
    }
}

/// Moves the focus with the arrow keys. Only the focused cell is a tab stop, so that Tab leaves the
/// grid in one step.
fn move_focus(sweep: Sweep, event: &web_sys::KeyboardEvent) {
    let Some(current) = cell_of(event) else { return };
    let Ok(Some(grid)) = current.closest(".seeds") else { return };
    let Ok(cells) = grid.query_selector_all("[data-seed]") else { return };
    let cells: Vec<HtmlElement> =
        (0..cells.length()).filter_map(|index| cells.get(index)?.dyn_into().ok()).collect();
    let Some(index) = cells.iter().position(|cell| **cell == current) else { return };
    // The row length is the number of cells level with the first, to within 2 px.
    let top = |cell: &HtmlElement| cell.get_bounding_client_rect().top();
    let first = cells.first().map_or(0.0, top);
    let row_len = cells.iter().take_while(|cell| (top(cell) - first).abs() < 2.0).count();
    let last = cells.len() - 1;
    let next = match event.key().as_str() {
        "ArrowRight" => index + 1,
        "ArrowLeft" => index.saturating_sub(1),
        "ArrowDown" => index + row_len,
        "ArrowUp" => index.checked_sub(row_len).unwrap_or(index),
        "Home" => 0,
        "End" => last,
        "Enter" => {
            // Let the browser follow the link without triggering the page's keyboard shortcuts.
            event.stop_propagation();
            return ensure_link(sweep, event);
        }
        _ => return,
    };
    event.prevent_default();
    event.stop_propagation();
    if let Some(next) = cells.get(next.min(last)) {
        let _ = current.set_attribute("tabindex", "-1");
        let _ = next.set_attribute("tabindex", "0");
        let _ = next.focus();
    }
}

/// Failure counts per expectation, and the failing seeds.
#[component]
fn Failures(sweep: Sweep) -> impl IntoView {
    let failing = Memo::new(move |_| {
        sweep.reports.with(|seeds| {
            let failing = seeds.iter().filter(|seed| outcome(seed) == SeedStatus::Failed);
            failing.take(MAX_LISTED_FAILURES).cloned().collect::<Vec<_>>()
        })
    });
    let counts = Memo::new(move |_| {
        sweep
            .reports
            .with(|seeds| count_failures(seeds.iter().flat_map(|seed| &seed.failed_expectations)))
    });
    let row = move |report: SeedReport| {
        let text = sweep.scenario_with(report.seed);
        let seed = report.seed;
        let details = report.failure_details.join("; ");
        view! {
            <li class="failing-seed">
                <a href=format!("#{}", encode_link(&text))>{format!("Seed {seed}")}</a>
                <span class="muted">{details}</span>
                <button type="button" class="button small" data-role="shrink-start"
                    aria-label=format!("Shrink seed {seed}")
                    on:click=move |_| sweep.start_shrink(&report)>"Shrink"</button>
            </li>
        }
    };
    let tally_row = |FailureCount { expectation, count }: FailureCount| {
        let text = format!(" failing seeds: {}", unit::with_commas(count as u64));
        view! { <li><code>{expectation}</code>{text}</li> }
    };
    view! {
        <Show when=move || counts.with(|counts| !counts.is_empty())>
            <ul class="tally" aria-label="Failures per expectation" data-role="sweep-tally">
                {move || counts.get().into_iter().map(tally_row).collect_view()}
            </ul>
            <ul class="failing" aria-label="Failing seeds">
                <For each=move || failing.get() key=|report| report.seed let:report>
                    {row(report)}
                </For>
            </ul>
        </Show>
    }
}
