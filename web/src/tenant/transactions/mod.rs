//! Databases and their sessions: each as a sheet with its transactions over the versions of its rows, and all of them side
//! by side.

pub mod chart;
pub mod contention;
pub mod cycle;
pub mod levels;
pub mod orders;
pub mod table;
pub mod word;
mod yardstick;

use shardlab_view::prelude::*;

use crate::player::fact::Session;
use crate::player::{Chosen, Player};
use crate::tenant::Bench;
use shardlab::labs::transactions;
use shardlab::labs::transactions::fact::{DatabaseFact, MachineFact, Role, database};

/// What databases bring to the page.
pub const BENCH: Bench = Bench {
    parties: Session::of::<transactions::Process>,
    sheet: Some(sheet),
    until: &["blocked", "aborted", "committed"],
    runs_on: true,
    yardstick: Some(&yardstick::COMMITS),
    first: "database a: repeatable-read, x = 10, y = 20",
    ..Bench::PLAIN
};

/// All databases of a run, as far as they have come.
fn databases(session: &Session) -> Vec<DatabaseFact> {
    session.views::<transactions::Process>().filter_map(database).collect()
}

/// One database; before the first one stands what each step came to in all of them.
fn sheet(player: Player, party: usize, small: bool) -> View {
    let at = player
        .read(|session| session.of::<transactions::Process>().iter().position(|it| *it == party))
        .unwrap_or_default();
    let is_last = player.read(|session| session.of::<transactions::Process>().len() == at + 1);
    let busy = player.read(|session| databases(session).iter().any(|it| it.clients.is_some()));
    let fact = player.watch(move |session| databases(session).into_iter().nth(at));
    view! {
        {(at == 0 && !small && !busy).then(|| table::table(player, player.watch(databases)))}
        {(at == 0 && !small && !busy).then(|| orders::orders(player))}
        {(at == 0 && !small && busy).then(|| contention::sliders(player))}
        <section class="sheet database" data-sheet="database">
            {move || fact.with(|fact| fact.as_ref().map(|fact| one(player, fact, small)))}
        </section>
        {(is_last && !small && !busy).then(levels::levels)}
    }
}

fn one(player: Player, fact: &DatabaseFact, small: bool) -> View {
    let (class, said) = word::verdict(fact);
    view! {
        <h3>{word::title(fact)}</h3>
        <p class=format!("state {class}") data-role="database-verdict">{said}</p>
        {(!small && !fact.not.is_empty()).then(|| view! { <p data-role="ruled-out"><small>{format!("Not {}, nor any level above.", fact.not.join(", not "))}</small></p> })}
        {fact.conflict.as_ref().filter(|_| !small).map(|it| view! { <p class="conflict" data-role="conflict"><small>{format!("Last refused, {it}")}</small></p> })}
        {(!fact.machines.is_empty()).then(|| machines(player, &fact.machines))}
        {fact.clients.is_none().then(|| chart::chart(fact))}
        {(!small && fact.clients.is_none()).then(|| held(fact))}
        {(!small).then(|| cycle::graphs(fact))}
        {(!small).then(|| fact.findings.iter().map(|finding| cycle::finding(fact, finding)).collect_view())}
    }
}

/// The machines that hold a database, each with its part and how far it has come with their log.
fn machines(player: Player, all: &[MachineFact]) -> View {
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
fn held(fact: &DatabaseFact) -> View {
    let locks = fact.locks.iter().map(|lock| {
let (class, verb) = if lock.granted { ("", "holds") } else { ("waiting", "waits for") };
view! { <li class=class>{format!("{} {verb} {}", lock.session, lock.on)}<small>{lock.mode}</small></li> }
});
    let watermark = fact.watermark.as_ref().map(|(session, _)| {
view! { <li>{format!("{session} holds the watermark")}<small>"versions that end before the line can go"</small></li> }
});
    view! { <ul class="machines" aria-label="Locks and watermark" data-role="locks">{locks.collect_view()}{watermark}</ul> }
}
