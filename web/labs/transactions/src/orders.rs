//! Explores the interleavings of the sessions' steps, a few per frame, and tallies their outcomes.

use leptos::prelude::*;
use shardlab_lab_transactions::outcome::{Outcome, Tally};
use shardlab_lab_transactions::view_model;
use shardlab_runtime::lab::Registry;
use shardlab_ui::player::fact::{Interleavings, Session};
use shardlab_ui::player::{PATIENCE, Player, link_of};
use shardlab_ui::views::chart::Tables;

/// Above this count, interleavings are sampled at random.
const MOST: u64 = 1_000;
const SLICE_MS: f64 = 8.0;

#[derive(Default)]
struct Found {
    /// The scenario being explored.
    text: String,
    run: u64,
    most: u64,
    total: u64,
    /// Outcome counts by database title.
    databases: Vec<(String, Tally)>,
    /// Each interleaving's link, and its outcome's CSS class in each database.
    map: Vec<(String, Vec<&'static str>)>,
}

impl Found {
    fn next(&mut self, labs: Registry, all: &Interleavings) {
        let (text, mut inks) = (all.text(self.run, self.most < self.total), Vec::new());
        let mut session = Session::open_for(labs, &text, &PATIENCE);
        session.seek(session.end());
        while !session.compute(10_000) {}
        // Another cluster in the scenario is too slow to run; the stage already reports that.
        if session.halted().is_some() {
            return self.most = self.run;
        }
        for (at, fact) in view_model::databases(&session).iter().enumerate() {
            if self.databases.len() == at {
                self.databases.push((super::word::title(fact), Tally::default()));
            }
            let outcome = Outcome::of(fact);
            inks.push(ink(&outcome));
            self.databases[at].1.add(outcome, self.run);
        }
        self.map.push((format!("#{}", link_of(&text)), inks));
        self.run += 1;
    }
}

fn clock() -> f64 {
    window().performance().map_or(0.0, |performance| performance.now())
}

/// Runs a slice of the interleavings of `text` per frame. Stops when unmounted or restarted with another scenario.
fn explore(labs: Registry, text: String, all: Interleavings, results: RwSignal<Found>) {
    let deadline = clock() + SLICE_MS;
    let is_pending = |found: &Found| found.run < found.most && found.text == text;
    let has_more = results.try_update(|found| {
        while is_pending(found) && clock() < deadline {
            found.next(labs, &all);
        }
        is_pending(found)
    });
    if has_more == Some(true) {
        request_animation_frame(move || explore(labs, text, all, results));
    }
}

#[component]
pub(crate) fn Orders(player: Player) -> impl IntoView {
    let labs = player.labs.engines;
    let shown = RwSignal::new(Found::default());
    let text = player.watch_text(|session| session.text().to_owned());
    let start = move |_| {
        let text = text.get_untracked();
        let Some(all) = Interleavings::of(labs, &text) else { return };
        let total = all.total();
        shown.set(Found { text: text.clone(), most: total.min(MOST), total, ..Found::default() });
        explore(labs, text, all, shown);
    };
    let total =
        Memo::new(move |_| text.with(|text| Interleavings::of(labs, text).map(|all| all.total())));
    let label = move || match total.get() {
        Some(total) if total <= MOST => format!("Run all {total} orders of the steps"),
        _ => format!("Run {MOST} orders of the steps"),
    };
    let is_there =
        move || shown.with(|found| found.most > 0 && text.with(|text| *text == found.text));
    view! {
        <section class="sheet interleaving" data-sheet="orders">
            <Show when=move || total.get().is_some()>
                <button type="button" class="button small" data-role="orders-start" on:click=start>{label}</button>
            </Show>
            <Show when=is_there>
                <progress
                    aria-label="Orders run"
                    max=move || shown.with(|found| found.most.to_string())
                    value=move || shown.with(|found| found.run.to_string())
                ></progress>
                <Tables title="Orders">
                    <table class="metrics" data-role="orders">
                        <tbody>{move || lines(labs, &shown.read())}</tbody>
                    </table>
                </Tables>
            </Show>
        </section>
    }
}

/// One row per outcome, linked to the first interleaving that produced it.
fn lines(labs: Registry, found: &Found) -> impl IntoView + use<> {
    let all = Interleavings::of(labs, &found.text);
    let each = found.databases.iter().enumerate().map(|(at, (name, tally))| {
        let line = |(outcome, count, first): &(Outcome, u64, u64)| {
            let text = all.as_ref().map(|all| all.text(*first, found.most < found.total));
            let href = format!("#{}", link_of(&text.unwrap_or_default()));
            let class = ink(outcome);
            let (said, count) = (outcome.text(), count.to_string());
            view! { <tr><td class=class><a href=href target="_blank">{said}</a></td><td>{count}</td></tr> }
        };
        let name = name.clone();
        view! {
            <tr><th scope="rowgroup" colspan="2">{name}</th></tr>
            {tally.lines.iter().map(line).collect_view()}
            {(found.run == found.most).then(|| map(found, at))}
        }
    });
    each.collect_view()
}

pub(super) fn ink(outcome: &Outcome) -> &'static str {
    match (outcome.is_plain(), outcome.anomalies.is_empty()) {
        (true, _) => "good",
        (false, true) => "waiting",
        (false, false) => "fault",
    }
}

/// One cell per interleaving. Collapsed, so that keyboard users can skip the links.
fn map(found: &Found, database: usize) -> impl IntoView + use<> {
    let cells = (1_u32..).zip(&found.map).map(|(number, (href, classes))| {
        let class = classes.get(database).copied().unwrap_or_default();
        let (sign, outcome) = match class {
            "good" => ("✓", "all committed"),
            "fault" => ("✕", "an anomaly"),
            _ => ("·", "not all committed"),
        };
        view! { <a class=class href=href.clone() target="_blank" aria-label=format!("Order {number}: {outcome}")>{sign}</a> }
    });
    view! {
        <tr><td colspan="2"><details>
            <summary>"Map of the orders"</summary>
            <div class="order-map" data-role="order-map">{cells.collect_view()}</div>
        </details></td></tr>
    }
}
