//! All orders in which the steps of the sessions can come: which anomaly, who is refused, how often. They are run a few at
//! a time between frames, once somebody asks.

use std::cell::RefCell;
use std::rc::Rc;

use shardlab::LABS;
use shardlab_view::prelude::*;

use super::databases;
use crate::player::fact::{Interleavings, Session};
use crate::player::{PATIENCE, Player, link_of};
use crate::views::chart::tables;
use shardlab::labs::transactions::outcome::{Outcome, Tally};

/// So many orders are run at most; if there are more, so many are drawn by chance.
const MOST: u64 = 1_000;
/// Milliseconds of a frame for them.
const SLICE_MS: f64 = 8.0;

/// What is known of the orders of a text.
#[derive(Clone, Default)]
struct Found {
    /// The text that they are of.
    text: String,
    /// How many were run, are to be run, and are there.
    run: u64,
    most: u64,
    total: u64,
    /// What became of them in each database, by its name.
    databases: Vec<(String, Tally)>,
    /// The link to each order, and the ink of its outcome in each database.
    map: Vec<Rc<(String, Vec<&'static str>)>>,
}

impl Found {
    /// Runs the next order.
    fn next(&mut self, all: &Interleavings) {
        let (text, mut inks) = (all.text(self.run, self.most < self.total), Vec::new());
        let mut session = Session::open_for(LABS, &text, &PATIENCE);
        session.seek(session.end());
        while !session.compute(10_000) {}
        // The text has something beside its database that takes long, and the stage says so.
        if session.halted().is_some() {
            return self.most = self.run;
        }
        for (at, fact) in databases(&session).iter().enumerate() {
            if self.databases.len() == at {
                self.databases.push((super::word::title(fact), Tally::default()));
            }
            let outcome = Outcome::of(fact);
            inks.push(ink(&outcome));
            self.databases[at].1.add(outcome, self.run);
        }
        self.map.push(Rc::new((format!("#{}", link_of(&text)), inks)));
        self.run += 1;
    }
}

fn clock() -> f64 {
    window().performance().map_or(0.0, |performance| performance.now())
}

/// Runs orders for a part of a frame, and goes on in the next one.
fn go_on(all: Rc<Interleavings>, work: Rc<RefCell<Found>>, shown: RwSignal<Found>) {
    let known = shown.try_get_untracked();
    // Somebody has left the page, or asks for those of another text.
    if known.is_none_or(|known| known.text != work.borrow().text) {
        return;
    }
    let until = clock() + SLICE_MS;
    while clock() < until && work.borrow().run < work.borrow().most {
        work.borrow_mut().next(&all);
    }
    shown.set(work.borrow().clone());
    if work.borrow().run < work.borrow().most {
        request_animation_frame(move || go_on(all, work, shown));
    }
}

/// A button that runs them, and the table of what became of them.
pub fn orders(player: Player) -> View {
    let shown = RwSignal::new(Found::default());
    let text = player.watch_text(|session| session.text().to_owned());
    let start = move |_| {
        let text = text.get_untracked();
        let Some(all) = Interleavings::of(LABS, &text) else { return };
        let total = all.total();
        let found = Found { text, most: total.min(MOST), total, ..Found::default() };
        shown.set(found.clone());
        go_on(Rc::new(all), Rc::new(RefCell::new(found)), shown);
    };
    let total = Signal::memo(move || {
        text.with(|text| Interleavings::of(LABS, text).map(|all| all.total()))
    });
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
                    prop:value=move || shown.with(|found| found.run.to_string())
                ></progress>
                {tables(Signal::from("Orders"), view! { <table class="metrics" data-role="orders">
                    <tbody>{move || shown.with(lines)}</tbody>
                </table> })}
            </Show>
        </section>
    }
}

/// What became of them, each with a link to the first order of its kind.
fn lines(found: &Found) -> View {
    let all = Interleavings::of(LABS, &found.text);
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

/// The class of an outcome's ink.
pub(super) fn ink(outcome: &Outcome) -> &'static str {
    match (outcome.is_plain(), outcome.anomalies.is_empty()) {
        (true, _) => "good",
        (false, true) => "waiting",
        (false, false) => "fault",
    }
}

/// A cell for each order in one database. It is folded, so that the keyboard can pass it.
fn map(found: &Found, database: usize) -> View {
    let cells = (1..).zip(&found.map).map(|(number, order): (u32, _)| {
let (href, inks) = &**order;
let class = inks.get(database).copied().unwrap_or_default();
let (sign, said) = match class { "good" => ("✓", "all committed"), "fault" => ("✕", "an anomaly"), _ => ("·", "not all committed") };
view! { <a class=class href=href.clone() target="_blank" aria-label=format!("Order {number}: {said}")>{sign}</a> }
});
    view! {
        <tr><td colspan="2"><details>
            <summary>"Map of the orders"</summary>
            <div class="order-map" data-role="order-map">{cells.collect_view()}</div>
        </details></td></tr>
    }
}
