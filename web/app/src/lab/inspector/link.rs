//! The inspector's panel for the directed network link between two nodes. It shows the traffic on
//! the link, and offers the faults that can be injected into it.

use leptos::prelude::*;

use shardlab_layout::unit;
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::views::action::{Actions, action};
use shardlab_ui::views::row::{Field, Rows};

/// `from` and `to` are node names.
#[component]
pub fn LinkPanel(player: Player, from: String, to: String) -> impl IntoView {
    let title = format!("{from} → {to}");
    let (from_name, to_name) = (from.clone(), to.clone());
    let rows = player.watch_snapshot(move |snapshot| {
        let id =
            |name: &str| snapshot.nodes.iter().find(|node| node.name == name).map(|node| node.id);
        let (Some(from), Some(to)) = (id(&from_name), id(&to_name)) else { return Vec::new() };
        let mut rows = Vec::new();
        // A stream is a bulk transfer of keys between the two nodes.
        if let Some(stream) =
            snapshot.streams.iter().find(|stream| stream.from == from && stream.to == to)
        {
            rows.push(Field::new("Keys transferred", unit::count(stream.keys as f64)));
            rows.push(Field::new("Keys remaining", unit::count(stream.unsent_keys as f64)));
            rows.push(Field::new("Bytes transferred", unit::bytes(stream.bytes as f64)));
            rows.push(Field::new(
                "Rate",
                format!("{}/s", unit::bytes(stream.bytes_per_second as f64)),
            ));
        }
        let in_flight = snapshot
            .in_flight
            .iter()
            .filter(|message| message.from == from && message.to == to)
            .count();
        rows.push(Field::new("Messages in flight", in_flight.to_string()));
        rows
    });
    // Each action has a button label, an icon name and the scenario statement that it runs.
    let actions = vec![
        action("Partition", "cut", format!("partition {from} | {to}")),
        action("Partition one way", "cut", format!("partition {from} -> {to}")),
        action("Slow down", "slow", format!("slow {from} -> {to} 10x")),
    ];
    let inspect_button = move |name: String| {
        let label = format!("Inspect {name}");
        let select = move |_| player.selection.set(vec![SelectedItem::Node(name.clone())]);
        view! { <button type="button" class="link" on:click=select>{label}</button> }
    };
    view! {
        <article class="panel-section" data-role="link-panel">
            <header class="panel-section-head"><h3>{title}</h3></header>
            <Actions player=player actions=actions />
            <Rows rows=rows />
            <div class="button-row">{[from, to].into_iter().map(inspect_button).collect_view()}</div>
        </article>
    }
}
