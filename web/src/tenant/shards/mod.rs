//! A sharded store: its groups with their shards, its machines with their replicas, and what became of every
//! configuration.

mod choice;
pub mod heat;
pub mod history;
pub mod monitor;
pub mod wires;
pub mod word;

use shardlab_view::prelude::*;

use crate::layout::yardstick::{ANSWERS, Yardstick};
use crate::player::fact::{Form, Session};
use crate::player::{Chosen, Player};
use crate::tenant::{Bench, Panel};
use shardlab::labs::shards;
use shardlab::labs::shards::fact::{GroupFact, MachineFact, StoreFact, Tile, store};

/// What sharded stores bring to the page.
pub const BENCH: Bench = Bench {
    parties: Session::of::<shards::Process>,
    sheet: Some(sheet),
    legend: &LEGEND,
    charts: heat::charts,
    courses: &["latency", "throughput", "failed"],
    panels: &[
        Panel {
            name: "configurations",
            title: "Configurations and moves",
            open: true,
            view: |player, _| history::history(player),
        },
        Panel {
            name: "heat",
            title: "Busy shards and keys over time",
            open: true,
            view: |player, _| heat::heat(player),
        },
        Panel {
            name: "monitor",
            title: "Monitoring and alerts",
            open: true,
            view: |player, _| monitor::monitor(player),
        },
    ],
    until: &[
        "configured",
        "shard-sent",
        "shard-installed",
        "shard-deleted",
        "region-cut",
        "region-joined",
        "move-cancelled",
        "adopted",
        "leader",
    ],
    roles: &["leader", "candidate", "follower", "members"],
    runs_on: true,
    yardstick: Some(&MOVES),
    first: "shards 5 machines, 3 groups, 10 shards, 3 replicas",
    ..Bench::PLAIN
};

/// How their shards move.
const MOVES: Yardstick = Yardstick {
    heads: &[
        ("dark-time", "dark shard"),
        ("key-dark", "dark key"),
        ("p99", "p99"),
        ("throughput", "answers"),
        ("shard-bytes", "copied"),
        ("turned-away", "refused"),
    ],
    always: true,
    ..ANSWERS
};

/// What messages of a sharded store carry.
const LEGEND: [(Form, &str); 5] = [
    (Form::Ask, "request"),
    (Form::Tell, "response"),
    (Form::Data, "entries"),
    (Form::Rule, "configuration"),
    (Form::Block, "a shard"),
];

/// One store.
fn sheet(player: Player, party: usize, small: bool) -> View {
    let fact = player.watch(move |session| {
        let at = session.of::<shards::Process>().iter().position(|it| *it == party)?;
        session.views::<shards::Process>().nth(at).and_then(store)
    });
    let picked = RwSignal::new(None::<String>);
    view! {
        <section class="sheet sharded" data-sheet="shards">
            {move || fact.with(|fact| fact.as_ref().map(|fact| one(player, party, fact, picked, small)))}
            {(!small).then(|| wires::wires(player, party))}
        </section>
    }
}

fn one(player: Player, party: usize, fact: &StoreFact, picked: Picked, small: bool) -> View {
    let (class, said) = word::state(fact);
    let move_to = |shard: &str, group: &str| {
        let order = word::to_store(&fact.name, &format!("move {shard} to {group}"));
        move |_| {
            picked.set(None);
            player.act(&order);
        }
    };
    let groups = fact.groups.iter().map(|group| {
        let shard = picked.get().filter(|shard| {
            let has = group.tiles.iter().any(|tile| tile.shard == *shard);
            !small && group.takes_part && !has
        });
        let button = shard.map(|shard| {
            let order = move_to(&shard, &group.name);
            view! { <button type="button" class="button small" data-role="move-shard" on:click=order>{format!("Move {shard} here")}</button> }
        });
        let leave = (!small && button.is_none() && word::may_leave(fact, group)).then(|| {
            let order = format!("leave {}", word::of_store(fact, &group.name));
            let said = format!("Let {} leave", group.name);
            view! { <button type="button" class="button small" data-role="group-leave" aria-label=said on:click=move |_| player.act(&order)>"Leave"</button> }
        });
        group_view(group, picked, button.or(leave), small)
    });
    let machines = fact.machines.iter().map(|it| machine(player, it));
    view! {
        <h3>{word::title(fact)}</h3>
        <p class=format!("state {class}") data-role="shards-state">{said}</p>
        {(!small).then(|| tools(player, party, fact))}
        {(!small && !fact.reasons.is_empty()).then(|| view! {
            <ul class="reasons" aria-label="Why the controller leaves things as they are" data-role="shards-reasons">
                {fact.reasons.iter().map(|it| view! { <li>{it.clone()}</li> }).collect_view()}
            </ul>
        })}
        {(!small).then(|| view! { <h4>{format!("Groups of replicas, each with the {}s that it serves", word::shard(fact))}</h4> })}
        <ul class="shard-groups" aria-label="Groups with their shards">{groups.collect_view()}</ul>
        {(!small).then(|| view! {
            <h4>"Machines, each with its replicas of groups"</h4>
            <ul class="hosts" aria-label="Machines with their replicas">{machines.collect_view()}</ul>
            <p class="quiet">{format!("A filled mark leads its group. Choose a {} to move it.", word::shard(fact))}</p>
        })}
    }
}

/// What can be done with a store as a whole.
fn tools(player: Player, party: usize, fact: &StoreFact) -> View {
    let add = move |_| {
        let name = player.read(|session| session.next_name(Some(party)));
        player.act(&format!("join {name}"));
    };
    let (order, label) = word::throttle(fact);
    view! {
        <div class="button-row">
            <button type="button" class="button small" data-role="add-machine" on:click=add>"Add a machine with a group"</button>
            <button type="button" class="button small" data-role="throttle" on:click=move |_| player.act(&order)>{label}</button>
        </div>
    }
}

/// The shard that is to be moved.
type Picked = RwSignal<Option<String>>;

/// A group with its shards, and a button: one that moves another shard here, or that lets the group leave.
fn group_view(fact: &GroupFact, picked: Picked, button: Option<View>, small: bool) -> View {
    let tiles = fact.tiles.iter().map(|it| tile(it, picked, small));
    view! {
        <li data-role="shard-group" data-group=fact.name.clone() class:gone=!fact.takes_part>
            <b>{fact.name.clone()}</b>
            {(!small).then(|| view! { <small>{word::group(fact)}</small> })}
            <span class="tiles">{tiles.collect_view()}{button}</span>
        </li>
    }
}

fn tile(fact: &Tile, picked: Picked, small: bool) -> View {
    let (class, said) = word::tile(fact);
    let class = format!("tile {class}");
    let shard = fact.shard.clone();
    let words = view! {
        {shard.clone()}
        {word::way(fact).map(|way| view! { <small>{way}</small> })}
        {fact.region.as_ref().filter(|_| !small).map(word::region).map(|(keys, weight)| view! {
            <small data-role="region">{keys}<br/>{weight}</small>
        })}
        {word::locks(fact).map(|locks| view! { <small class="locks" data-role="locks">{locks}</small> })}
        <span class="hidden-words">{said.clone()}</span>
    };
    if small {
        return view! { <span class=class title=said>{words}</span> };
    }
    let is_picked = picked.with(|it| it.as_ref() == Some(&shard));
    let pick = {
        let shard = shard.clone();
        move |event: web_sys::MouseEvent| {
            event.stop_propagation();
            picked.set((!is_picked).then(|| shard.clone()));
        }
    };
    view! {
        <button type="button" class=class data-role="shard" data-shard=shard title=said aria-pressed=is_picked.to_string() on:click=pick>{words}</button>
    }
}

/// A machine with its replicas: to be chosen, and then crashed, or cut off.
fn machine(player: Player, fact: &MachineFact) -> View {
    let name = fact.name.clone();
    let choose = move |event: web_sys::MouseEvent| {
        event.stop_propagation();
        player.choose(Chosen::Node(name.clone()), false);
    };
    let replicas = fact.replicas.iter().map(|it| {
        let group = if fact.controls { "controller".to_owned() } else { it.group.clone() };
        view! { <span class="replica" class:leads=it.leads>{group}{it.leads.then(|| view! { <span class="hidden-words">" leads"</span> })}</span> }
    });
    let drain = fact.is_drained.map(|is_drained| {
        let (order, label) = if is_drained { ("undrain", "Undrain") } else { ("drain", "Drain") };
        let (order, said) = (format!("{order} {}", fact.name), format!("{label} {}", fact.name));
        view! { <button type="button" class="button small" data-role="drain" aria-label=said on:click=move |_| player.act(&order)>{label}</button> }
    });
    view! {
        <li>
            <button type="button" class="machine" class:off=!fact.is_up data-role="machine" data-node=fact.name.clone()
                title=word::machine(fact) on:click=choose>
                <b>{fact.name.clone()}</b>
                {(!fact.is_up).then(|| view! { <small>"off"</small> })}
                {(fact.is_drained == Some(true)).then(|| view! { <small>"drained"</small> })}
                {replicas.collect_view()}
            </button>
            {drain}
        </li>
    }
}
