//! Views of the transactions lab: timelines, version chains and isolation level comparisons.

pub mod chart;
pub mod contention;
pub mod cycle;
pub mod levels;
pub mod orders;
pub mod table;
pub mod word;
mod yardstick;

use leptos::prelude::*;
use shardlab_lab_transactions::fact::{DatabaseFact, MachineFact, Role};
use shardlab_lab_transactions::{Process, view_model};
use shardlab_ui::lab::Bench;
use shardlab_ui::player::fact::Session;
use shardlab_ui::player::{Chosen, Player};

pub const BENCH: Bench = Bench {
    parties: Session::of::<Process>,
    sheet: Some(|player, cluster, small| view! { <Sheet player cluster small /> }.into_any()),
    until: &["blocked", "aborted", "committed"],
    runs_on: true,
    yardstick: Some(&yardstick::COMMITS),
    first: "database a: repeatable-read, x = 10, y = 20",
    ..Bench::PLAIN
};

/// One database. Views that compare all databases precede the first sheet or follow the last.
#[component]
fn Sheet(player: Player, cluster: usize, small: bool) -> impl IntoView {
    let database = player.watch(move |session| view_model::database(session, cluster));
    let clusters = player.watch_text(Session::of::<Process>);
    let has_workload = player.watch_text(view_model::has_workload);
    let is_scripted = move || database.read().as_ref().is_some_and(|it| it.clients.is_none());
    view! {
        <Show when=move || !small && clusters.read().first() == Some(&cluster)>
            <Show when=move || !has_workload.get() fallback=move || view! { <contention::Sliders player /> }>
                <table::StepTable player />
                <orders::Orders player />
            </Show>
        </Show>
        <section class="sheet database" data-sheet="database">
            {move || database.read().as_ref().map(|database| overview(player, database, small))}
            <Show when=is_scripted>
                <chart::Diagram label="Transactions and versions">
                    {move || database.read().as_ref().map(chart::chart)}
                </chart::Diagram>
                {(!small).then_some(move || database.read().as_ref().map(held))}
            </Show>
            {(!small).then(|| view! { <cycle::Analysis database /> })}
        </section>
        <Show when=move || !small && !has_workload.get() && clusters.read().last() == Some(&cluster)>
            <levels::Levels labs=player.labs.engines />
        </Show>
    }
}

fn overview(player: Player, fact: &DatabaseFact, small: bool) -> impl IntoView + use<> {
    let (class, said) = word::verdict(fact);
    view! {
        <h3>{word::title(fact)}</h3>
        <p class=format!("state {class}") data-role="database-verdict">{said}</p>
        {(!small && !fact.not.is_empty()).then(|| view! { <p data-role="ruled-out"><small>{format!("Not {}, nor any level above.", fact.not.join(", not "))}</small></p> })}
        {fact.conflict.as_ref().filter(|_| !small).map(|it| view! { <p class="conflict" data-role="conflict"><small>{format!("Last refused, {it}")}</small></p> })}
        {(!fact.machines.is_empty()).then(|| machines(player, &fact.machines))}
    }
}

/// The database's replicas, with their Raft role and applied index.
fn machines(player: Player, all: &[MachineFact]) -> impl IntoView + use<> {
    let one = |machine: &MachineFact| {
        let (class, part) = match machine.role {
            Some(Role::Leader) => ("leads", "leads"),
            Some(Role::Follower) => ("", "follows"),
            Some(Role::Candidate | Role::PreCandidate) => ("waiting", "stands for election"),
            None => ("off", "is off"),
        };
        let (name, words) = (machine.name.clone(), format!("{} {part}", machine.name));
        let log =
            machine.role.map(|_| view! { <small>{format!("log to {}", machine.applied)}</small> });
        view! {
            <li class=class data-node=machine.name.clone()>
                <button type="button" class="link" on:click=move |_| player.choose(Chosen::Node(name.clone()), false)>{words}</button>
                {log}
            </li>
        }
    };
    view! { <ul class="machines" aria-label="Machines">{all.iter().map(one).collect_view()}</ul> }
}

/// The locks that sessions hold and wait for, and who holds the watermark.
fn held(fact: &DatabaseFact) -> impl IntoView + use<> {
    let locks = fact.locks.iter().map(|lock| {
        let (class, verb) = if lock.granted { ("", "holds") } else { ("waiting", "waits for") };
        view! { <li class=class>{format!("{} {verb} {}", lock.session, lock.on)}<small>{lock.mode}</small></li> }
    });
    let watermark = fact.watermark.as_ref().map(|(session, _)| {
        view! { <li>{format!("{session} holds the watermark")}<small>"versions that end before the line can go"</small></li> }
    });
    view! { <ul class="machines" aria-label="Locks and watermark" data-role="locks">{locks.collect_view()}{watermark}</ul> }
}
