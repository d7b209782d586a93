//! Legend of the cluster diagram: the shapes of messages in flight and the nodes' load gauges.

use leptos::prelude::*;

use shardlab_ui::lab::LegendEntry;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::MessageClass;
use shardlab_ui::views::glyph::glyph_path;

#[component]
pub fn Legend(player: Player) -> impl IntoView {
    // A shape that several labs use lists all of its meanings.
    let entries = player.watch_text(move |session| {
        let mut entries: Vec<(MessageClass, Vec<&'static str>)> = Vec::new();
        for LegendEntry { class: message_class, label } in
            player.labs.used_by(session).flat_map(|lab_ui| lab_ui.legend)
        {
            match entries.iter_mut().find(|(existing, _)| existing == message_class) {
                Some((_, labels)) if labels.contains(label) => {}
                Some((_, labels)) => labels.push(label),
                None => entries.push((*message_class, vec![*label])),
            }
        }
        entries
    });
    // Only nodes that have a modelled CPU have gauges.
    let has_gauges = player
        .watch_snapshot(|snapshot| snapshot.nodes.iter().any(|node| node.cpu_queue_len.is_some()));
    let gauge = |class: &'static str, path: &'static str, label: &'static str| {
        view! {
            <li>
                <svg class="node-gauge" viewBox="-8 -8 16 16" width="14" height="14"
                    aria-hidden="true">
                    <path class=class d=path></path>
                </svg>
                {label}
            </li>
        }
    };
    let message_entry = |(message_class, labels): (MessageClass, Vec<&'static str>)| {
        let class = format!("message {}", message_class.css_class());
        let shape = glyph_path(message_class, /* radius */ 4.5);
        view! {
            <li>
                <svg class=class viewBox="-8 -8 16 16" width="14" height="14" aria-hidden="true">
                    <path class="message-shape" d=shape></path>
                </svg>
                {labels.join(" / ")}
            </li>
        }
    };
    view! {
        <ul class="legend" hidden=move || entries.with(Vec::is_empty) aria-label="Message types">
            {move || entries.get().into_iter().map(message_entry).collect_view()}
            <Show when=move || has_gauges.get()>
                {gauge("gauge-busy", "M-7 0h14", "busy")}
                {gauge("gauge-queue", "M-4-4h8m0 4h-8m0 4h8", "queue")}
            </Show>
        </ul>
    }
}
