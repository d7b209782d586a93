//! Makes the lines of moved data selectable, which opens their network link in the inspector.

use crate::player::session::NodeId;
use crate::player::{Player, SelectedItem};
use crate::widgets::keyboard::consume_press;
use crate::widgets::transient_list::transient_list;
use leptos::prelude::*;
use shardlab_layout::picture::scene::{Scene, Stream};
use web_sys::{KeyboardEvent, MouseEvent};

pub(super) fn link_targets(player: Player, scene: Memo<Scene>) -> AnyView {
    let streams = move || scene.read().streams.clone();
    transient_list(streams, |stream: &Stream| stream.ends, move |stream| target(player, stream))
}

/// An invisible, wide copy of a line. It is a tab stop only while data flows along it.
fn target(player: Player, stream: ReadSignal<Stream>) -> AnyView {
    let names = move || {
        let ends = stream.read().ends;
        ends.map(|id| player.read(|session| session.node_name(NodeId(id))))
    };
    let select = move |extend: bool| {
        let [from, to] = untrack(names);
        player.toggle_selection(SelectedItem::Link { from, to }, extend);
    };
    let on_click = move |event: MouseEvent| {
        event.stop_propagation();
        select(event.shift_key());
    };
    let on_keydown = move |event: KeyboardEvent| {
        if consume_press(&event) {
            select(event.shift_key());
        }
    };
    let tooltip = leptos::svg::title().child(move || format!("Data from {}", names().join(" to ")));
    view! {
        <g class="key-link" data-role="stream"
            role=move || stream.read().is_flowing.then_some("button")
            tabindex=move || stream.read().is_flowing.then_some("0")
            on:click=on_click on:keydown=on_keydown>
            {tooltip}
            <path class="link-hit-area" d=move || stream.read().route.path()></path>
        </g>
    }
    .into_any()
}
