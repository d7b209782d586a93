//! Inspector panel for an in-flight message.

use leptos::prelude::*;

use shardlab_layout::unit;
use shardlab_runtime::lab::Forgery;
use shardlab_ui::player::Player;
use shardlab_ui::views::action::{Actions, action, kills};
use shardlab_ui::views::event::Why;
use shardlab_ui::views::row::Rows;

#[component]
pub fn FlightPanel(
    player: Player,
    /// Sequence number of the send event.
    seq: u32,
) -> impl IntoView {
    let fact = player.see(move |scene| {
        let flight = scene.flights.iter().find(|flight| flight.seq == seq)?.clone();
        let name = |id| {
            scene
                .nodes
                .iter()
                .find(|node| node.id == id)
                .map(|node| node.name.clone())
                .unwrap_or_default()
        };
        Some((name(flight.from), name(flight.to), flight))
    });
    let rows = Memo::new(move |_| {
        fact.get().map_or_else(Vec::new, |(from, to, flight)| {
            vec![
                ("From".to_owned(), from),
                ("To".to_owned(), to),
                ("Size".to_owned(), unit::bytes(f64::from(flight.bytes))),
                ("Left at".to_owned(), unit::clock(flight.left.0)),
                ("Arrives at".to_owned(), unit::clock(flight.due.0)),
            ]
        })
    });
    let actions = Memo::new(move |_| {
        fact.get().map_or_else(Vec::new, |(from, to, flight)| {
            let way = format!("{from} -> {to} {}", flight.number);
            let mut actions = vec![
                action("Drop", "cross", format!("drop {way}")),
                action("Delay", "slow", format!("delay {way} by 10ms")),
                action("Duplicate", "plus", format!("duplicate {way}")),
            ];
            let can = |forgery| player.read(|session| session.can_forge(seq, &forgery));
            if can(Forgery::Term(99)) {
                actions.push(action("Forge a later term", "wipe", format!("edit {way} term 99")));
            }
            if can(Forgery::Value("forged".into())) {
                actions.push(action("Forge the value", "wipe", format!("edit {way} value forged")));
            }
            actions
        })
    });
    let ends = Memo::new(move |_| {
        fact.with(|fact| {
            fact.as_ref().map(|(from, to, it)| (from.clone(), to.clone(), it.left.0, it.due.0))
        })
    });
    let kills = move || {
        let (from, to, left, due) = ends.get()?;
        Some(
            view! { {kills(player, &from, left, "it leaves")}{kills(player, &to, due, "it arrives")} },
        )
    };
    let says = move || {
        fact.with(|fact| {
            fact.as_ref().map_or_else(
                || "It is no longer on its way.".to_owned(),
                |fact| fact.2.text.clone(),
            )
        })
    };
    view! {
        <article class="panel-part" data-role="flight-panel">
            <header class="panel-part-head">
                <h3>{move || fact.with(|fact| fact.as_ref().map_or_else(|| format!("Message {seq}"), |fact| fact.2.kind.to_owned()))}</h3>
            </header>
            <p class="mono flight-says">{says}</p>
            <Actions player=player actions=actions />
            {kills}
            <Rows rows=rows />
            <Why player=player seq=seq />
        </article>
    }
}
