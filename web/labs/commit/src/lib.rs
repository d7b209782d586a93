//! Views of the atomic commit lab: accounts, locks and recent transfers.

pub mod lanes;
pub mod results;
mod yardstick;

use leptos::prelude::*;
use shardlab_lab_commit::fact::{AccountFact, BankFact, NodeFact, ShardFact};
use shardlab_lab_commit::{Process, view_model};
use shardlab_layout::unit;
use shardlab_ui::lab::Bench;
use shardlab_ui::player::fact::{Form, Session};
use shardlab_ui::player::{Chosen, Player};
use shardlab_ui::views::word::short_name;

pub const BENCH: Bench = Bench {
    parties: Session::of::<Process>,
    sheet: Some(|player, cluster, small| view! { <Sheet player cluster small /> }.into_any()),
    legend: &LEGEND,
    charts: |player| view! { <results::Charts player /> }.into_any(),
    courses: &["latency", "throughput", "failed"],
    until: &["in-doubt", "prepared", "decided", "applied", "undone", "audited"],
    runs_on: true,
    yardstick: Some(&yardstick::TRANSFERS),
    first: "transfers a: 3 shards, 12 accounts = 100, 4 clients, two-phase",
    ..Bench::PLAIN
};

const LEGEND: [(Form, &str); 5] = [
    (Form::Ask, "request"),
    (Form::Data, "a shard's part"),
    (Form::Yes, "yes"),
    (Form::No, "no, or abort"),
    (Form::Rule, "commit"),
];

/// A shard with more accounts shows only their count and the locked ones.
const SHOWN: usize = 24;

#[component]
fn Sheet(player: Player, cluster: usize, small: bool) -> impl IntoView {
    let bank = player.watch(move |session| view_model::bank(session, cluster));
    view! {
        <section class="sheet transfers" data-sheet="transfers">
            {move || bank.read().as_ref().map(|bank| overview(player, bank, small))}
            {(!small).then(|| view! { <lanes::Transfers bank /> })}
        </section>
    }
}

fn overview(player: Player, fact: &BankFact, small: bool) -> impl IntoView + use<> {
    let title = match fact.name.as_str() {
        "" => fact.protocol.to_owned(),
        name if name == fact.protocol => name.to_owned(),
        name => format!("{name}: {}", fact.protocol),
    };
    let title = fact.clock.iter().fold(title, |title, clock| format!("{title}, {clock}"));
    let accounts = || fact.shards.iter().flat_map(|shard| &shard.accounts);
    let class = match () {
        () if accounts().any(|account| account.in_doubt) || fact.seen != fact.total => "fault",
        () if fact.deadlock.is_some() || fact.stock.is_some_and(|(left, _)| left < 0) => "fault",
        () if accounts().any(|account| account.held.is_some()) => "waiting",
        () => "good",
    };
    // Single nodes share a row; a group has its own.
    let in_row = if fact.others.iter().any(|group| group.len() > 1) { 1 } else { 2 };
    let others = fact.others.chunks(in_row).map(|row| {
        view! { <li>{row.iter().flatten().map(|it| node(player, it)).collect_view()}</li> }
    });
    let audit = fact.audited().map(|(said, is_right)| {
        let class = if is_right { "quiet" } else { "state fault" };
        view! { <p class=class data-role="audit">{said}</p> }
    });
    let shards = fact.shards.iter().map(|it| shard(player, it, small));
    view! {
        <h3>{title}</h3>
        <p class=format!("state {class}") data-role="transfers-state">{fact.said()}</p>
        <ul class="bank" aria-label="Nodes with their accounts">
            {others.collect_view()}
            {shards.collect_view()}
        </ul>
        {audit}
    }
}

fn node(player: Player, fact: &NodeFact) -> impl IntoView + use<> {
    let (name, is_on) = (fact.name.as_str(), fact.is_on);
    // The heading already shows the cluster name.
    let short = short_name(name).to_owned();
    let chosen = name.to_owned();
    let choose = move |event: web_sys::MouseEvent| {
        event.stop_propagation();
        player.choose(Chosen::Node(chosen.clone()), false);
    };
    view! {
        <button type="button" class="machine" class:off=!is_on data-role="bank-node" data-node=name.to_owned() on:click=choose>
            <b>{short}</b>{(!is_on).then(|| view! { <small>"off"</small> })}
            {fact.leads.then(|| view! { <small class="leads">"leads"</small> })}
        </button>
    }
}

fn shard(player: Player, fact: &ShardFact, small: bool) -> impl IntoView + use<> {
    let many = fact.accounts.len() > SHOWN || small;
    let tiles = fact.accounts.iter().filter(|account| !many || account.held.is_some()).take(SHOWN);
    let rest = many.then(|| {
        let words = format!("{} accounts", fact.accounts.len());
        view! { <small>{words}</small> }
    });
    let queued = (fact.queued > 0).then(|| {
        let words = format!("{} in line", fact.queued);
        view! { <small>{words}</small> }
    });
    // An operator can force a heuristic decision on an in-doubt shard, which may break atomicity.
    let is_in_doubt = !small && fact.accounts.iter().any(|it| it.in_doubt);
    let runs = fact.nodes.iter().find(|it| it.leads || it.is_on && fact.nodes.len() == 1);
    let ends = runs.filter(|_| is_in_doubt).into_iter().flat_map(|node| {
        ["commit", "abort"].map(|end| {
            let order = format!("resolve {} {end}", node.name);
            let said = format!("Force {end} on {}", node.name);
            view! { <button type="button" class="button small" data-role="resolve" aria-label=said on:click=move |_| player.act(&order)>{format!("Force {end}")}</button> }
        })
    });
    view! {
        <li>
            {fact.nodes.iter().map(|it| node(player, it)).collect_view()}
            <span class="tiles">{rest}{tiles.map(tile).collect_view()}{queued}{ends.collect_view()}</span>
        </li>
    }
}

fn tile(fact: &AccountFact) -> impl IntoView + use<> {
    let held = fact.held.map(|held| unit::time(held.0 as f64));
    let (class, said) = match (&held, fact.in_doubt) {
        (Some(held), true) => ("tile doubt", format!("in doubt, locked for {held}")),
        (Some(held), false) => ("tile awaited", format!("locked for {held}")),
        (None, _) => ("tile", String::new()),
    };
    let title = format!("Account {}: {} {said}", fact.number, fact.balance);
    view! {
        <span class=class data-role="account" title=title>
            <small>{fact.number.to_string()}</small>
            <b>{fact.balance.to_string()}</b>
            {(!said.is_empty()).then(|| view! { <small>{said}</small> })}
        </span>
    }
}
