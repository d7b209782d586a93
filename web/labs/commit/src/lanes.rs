//! Recent transfers, and a per-shard lock timeline for the selected one.

use leptos::prelude::*;
use shardlab_lab_commit::fact::BankFact;
use shardlab_lab_commit::show::{LaneFact, State, TransferFact};
use shardlab_layout::unit;
use shardlab_ui::player::fact::Span;
use shardlab_ui::views::word::short_name;

const LISTED: usize = 5;

/// Lists recent transfers. The selection defaults to one in doubt, else the newest committed one.
#[component]
pub(crate) fn Transfers(bank: Memo<Option<BankFact>>) -> impl IntoView {
    let chosen = RwSignal::new(None::<String>);
    let all = Memo::new(move |_| {
        bank.read().as_ref().map(|bank| bank.transfers.clone()).unwrap_or_default()
    });
    let at = move || {
        let chosen = chosen.get();
        all.with(|all| {
            let by_name = all.iter().position(|it| Some(&it.name) == chosen.as_ref());
            let doubted = || all.iter().position(|it| it.lanes.iter().any(|lane| lane.doubted));
            let ended = || all.iter().position(|it| it.state == State::Committed);
            by_name.or_else(doubted).or_else(ended).unwrap_or(0)
        })
    };
    view! {
        <ol class="sql-list" reversed=true aria-label="Transfers, the newest first" data-role="transfers-list">
            {move || {
                let at = at();
                all.with(|all| {
                    let shown = all.iter().enumerate();
                    let shown = shown.filter(|(place, _)| *place < LISTED || *place == at);
                    shown.map(|(place, it)| line(chosen, it, place == at)).collect_view()
                })
            }}
        </ol>
        {move || {
            let at = at();
            all.with(|all| all.get(at).map(one))
        }}
    }
}

fn class(state: State) -> &'static str {
    match state {
        State::Committed => "good",
        State::Open => "quiet",
        State::Aborted => "waiting",
        State::Unknown => "fault",
    }
}

fn line(
    chosen: RwSignal<Option<String>>,
    fact: &TransferFact,
    is_shown: bool,
) -> impl IntoView + use<> {
    let name = fact.name.clone();
    let choose = move |_| chosen.set(Some(name.clone()));
    view! {
        <li>
            <button type="button" class="link" aria-pressed=is_shown.to_string() on:click=choose>
                <b>{fact.name.clone()}</b><code>{fact.what.clone()}</code><span class=class(fact.state)>{fact.said.clone()}</span>
            </button>
        </li>
    }
}

/// One transfer: a lane for each shard, all on the same scale.
fn one(fact: &TransferFact) -> impl IntoView + use<> {
    let decided = fact.decided.map(|at| format!("; decided after {}", unit::time(at.0 as f64)));
    let words = format!("{}: {}{}", fact.name, fact.said, decided.unwrap_or_default());
    let lanes = fact.lanes.iter().map(|it| lane(it, fact));
    view! {
        <p class="quiet" data-role="transfer-said">{words}</p>
        <ul class="bank-lanes" aria-label="Shards of the transfer" data-role="transfer-lanes">{lanes.collect_view()}</ul>
    }
}

fn lane(fact: &LaneFact, of: &TransferFact) -> impl IntoView + use<> {
    let part = |at: Span| at.0 as f64 * 100.0 / of.took.0.max(1) as f64;
    let bar = fact.locked.map(|(from, until)| {
        let (left, right) = (part(from), part(until));
        let width = (right - left).max(0.5);
        view! { <i class:doubt=fact.doubted style:left=format!("{left:.1}%") style:width=format!("{width:.1}%")></i> }
    });
    let mark = |at: Option<Span>, class: &'static str| {
        at.map(|at| view! { <i class=class style:left=format!("{:.1}%", part(at).min(99.0))></i> })
    };
    view! {
        <li>
            <b>{short_name(&fact.name).to_owned()}</b>
            <span class="track">{bar}{mark(of.decided, "decided")}{mark(fact.done, "done")}</span>
            <span>{fact.said.clone()}</span>
        </li>
    }
}
