//! Inspector panel for an in-flight message.

use leptos::prelude::*;

use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::views::action::{Actions, action, crash_buttons};
use shardlab_ui::views::event::CausalChain;
use shardlab_ui::views::row::Rows;

#[component]
pub fn MessagePanel(
    player: Player,
    /// Sequence number of the send event.
    seq: u32,
) -> impl IntoView {
    let message = player.watch_snapshot(move |snapshot| {
        let in_flight = snapshot.in_flight.iter().find(|in_flight| in_flight.seq == seq)?.clone();
        let name = |id| {
            snapshot
                .nodes
                .iter()
                .find(|node| node.id == id)
                .map(|node| node.name.clone())
                .unwrap_or_default()
        };
        Some((name(in_flight.from), name(in_flight.to), in_flight))
    });
    let rows = Memo::new(move |_| {
        message.get().map_or_else(Vec::new, |(from, to, in_flight)| {
            vec![
                ("From".to_owned(), from),
                ("To".to_owned(), to),
                ("Size".to_owned(), unit::bytes(f64::from(in_flight.bytes))),
                ("Sent at".to_owned(), unit::precise_timestamp(in_flight.sent_at.0)),
                ("Arrives at".to_owned(), unit::precise_timestamp(in_flight.due.0)),
            ]
        })
    });
    let actions = Memo::new(move |_| {
        message.get().map_or_else(Vec::new, |(from, to, in_flight)| {
            // A scenario names a message by its link and its one-based arrival order on that link.
            let target = format!("{from} -> {to} {}", in_flight.arrival_rank);
            // Each action has a label, an icon name and the scenario statement that it adds.
            let mut actions = vec![
                action("Drop", "cross", format!("drop {target}")),
                action("Delay", "slow", format!("delay {target} by 10ms")),
                action("Duplicate", "plus", format!("duplicate {target}")),
            ];
            // Offer to forge only the fields that this message has. 99 is an arbitrary high Raft
            // term.
            for (label, edit) in
                [("Forge a later term", "term 99"), ("Forge the value", "value forged")]
            {
                let statement = format!("edit {target} {edit}");
                if player.read(|session| session.can_edit_message(seq, &statement)) {
                    actions.push(action(label, "wipe", statement));
                }
            }
            actions
        })
    });
    let endpoints = Memo::new(move |_| {
        message.with(|message| {
            message.as_ref().map(|(from, to, in_flight)| {
                (from.clone(), to.clone(), in_flight.sent_at.0, in_flight.due.0)
            })
        })
    });
    // Buttons that crash the sender just before or after sending, or the receiver around delivery.
    let crash_controls = move || {
        let (from, to, sent_at, arrives_at) = endpoints.get()?;
        Some(
            view! { {crash_buttons(player, &from, sent_at, "sending")}{crash_buttons(player, &to, arrives_at, "delivery")} },
        )
    };
    let description = move || {
        message.with(|message| {
            message.as_ref().map_or_else(
                || "The message is no longer in flight.".to_owned(),
                |(_, _, in_flight)| in_flight.text.clone(),
            )
        })
    };
    view! {
        <article class="panel-section" data-role="message-panel">
            <header class="panel-section-head">
                <h3>{move || message.with(|message| message.as_ref().map_or_else(|| format!("Message {seq}"), |(_, _, in_flight)| in_flight.kind.to_owned()))}</h3>
            </header>
            <p class="mono message-payload">{description}</p>
            <Actions player=player actions=actions />
            {crash_controls}
            <Rows rows=rows />
            <CausalChain player=player seq=seq />
        </article>
    }
}
