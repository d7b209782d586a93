//! Client metrics before and after a split time: a fault, the middle of a fault-free run, or the
//! playhead.

use leptos::html;
use leptos::prelude::*;

use shardlab_layout::halves::{Half, Row, rows};
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::player::fact::{HalfFact, HalvesFact, Lanes, Time};
use shardlab_ui::views::chart::Tables;
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::measure::in_sight;

const FAULTS: usize = 4;

/// The times and labels of the first faults. Simultaneous faults count once.
fn faults(lanes: &Lanes) -> Vec<(u64, String)> {
    let mut found: Vec<(u64, String)> = Vec::new();
    for fault in lanes.faults.iter().filter(|fault| fault.at.0 > 0) {
        match found.last_mut() {
            Some((at, _)) if *at == fault.at.0 => {}
            _ => found.push((fault.at.0, fault.text.clone())),
        }
    }
    found.truncate(FAULTS);
    found
}

fn half(it: &HalfFact) -> Half {
    Half {
        span: it.span.0 as f64,
        answered: it.answered as f64,
        failed: it.failed as f64,
        mean: it.mean.0 as f64,
        times: it.times.map(|times| times.map(|it| it.0 as f64)),
    }
}

#[component]
pub fn Halves(
    player: Player,
    /// Incremented whenever more of the trace has been aggregated.
    read: RwSignal<u64>,
) -> impl IntoView {
    let faults = Memo::new(move |_| {
        let mut found = player.lanes.with(faults);
        if found.is_empty() {
            found.push((player.read(|session| session.end().0) / 2, "the middle".to_owned()));
        }
        found
    });
    // `None` defaults to the first fault; `Some(None)` follows the playhead.
    let chosen = RwSignal::new(None::<Option<u64>>);
    let fault = Memo::new(move |_| {
        let first = || faults.with(|faults| faults.first().map(|fault| fault.0));
        chosen.get().unwrap_or_else(first)
    });
    let node = NodeRef::<html::Section>::new();
    let seen = in_sight(node);
    let moment = Memo::new(move |_| {
        fault.get().unwrap_or_else(|| {
            player.track_beat(seen);
            player.clock.get_untracked()
        })
    });
    let parties = Memo::new(move |_| {
        read.track();
        // Skip the warm-up: the initial election would make any fault look like an improvement.
        player.read(|session| session.halves(Time(moment.get() / 2), Time(moment.get())))
    });
    let title = Memo::new(move |_| {
        format!(
            "Before and after {}, without the first {}",
            unit::moment(moment.get()),
            unit::moment(moment.get() / 2)
        )
    });
    let button = move |(at, label): (Option<u64>, String)| {
        view! {
            <Button label=label class="small" pressed=Memo::new(move |_| fault.get() == at) on_press=move |()| chosen.set(Some(at)) />
        }
    };
    let buttons = move || {
        let faults = faults.get().into_iter();
        let faults = faults.map(|(at, text)| (Some(at), format!("{}: {text}", unit::moment(at))));
        faults.chain([(None, "The moment shown".to_owned())]).map(button).collect_view()
    };
    view! {
        <section class="halves" node_ref=node data-role="halves" aria-label="Before and after">
            <Tables title=title>
                <div class="button-row" role="group" aria-label="Where the run is split">{buttons}</div>
                <div class="bars">{move || parties.with(|parties| parties.iter().map(|it| table(it, parties.len() > 1)).collect_view())}</div>
            </Tables>
        </section>
    }
}

fn table(fact: &HalvesFact, several: bool) -> impl IntoView + use<> {
    let line = |row: Row| {
        let (class, said) = match row.worse {
            Some(true) => ("worse", " worse"),
            Some(false) => ("better", " better"),
            None => ("", ""),
        };
        view! {
            <tr>
                <th scope="row">{row.name}</th>
                <td>{row.before}</td>
                <td>{row.after}</td>
                <td class=class>{row.change}{said}</td>
            </tr>
        }
    };
    view! {
        <table class="metrics" data-cluster=fact.name.clone()>
            {several.then(|| view! { <caption>{fact.name.clone()}</caption> })}
            <thead><tr><td></td><th scope="col">"before"</th><th scope="col">"after"</th><th scope="col">"change"</th></tr></thead>
            <tbody>{rows(&half(&fact.before), &half(&fact.after)).into_iter().map(line).collect_view()}</tbody>
        </table>
    }
}
