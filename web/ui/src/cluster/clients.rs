//! Draws the clients and the controller. They lie inside a hash ring, to the left of a Raft group,
//! or above a row of buckets. Many clients share one symbol.

use leptos::either::Either;
use leptos::prelude::*;
use web_sys::{KeyboardEvent, MouseEvent};

use super::layout::ClusterLayout;
use crate::player::session::{Role, TroubleCounts};
use crate::player::{Player, SelectedItem};
use crate::views::display;
use crate::widgets::keyboard::consume_press;
use shardlab_layout::point::{Circle, Point, format_px};

/// A ring up to this radius, in pixels, has no room for labels inside.
const MAX_UNLABELLED_RING_RADIUS: f64 = 96.0;

/// With `thumbnail`, the symbols are unlabelled and cannot be focused.
#[component]
pub fn InnerNodes(player: Player, layout: Memo<ClusterLayout>, thumbnail: bool) -> impl IntoView {
    // The first ID and the count of the clients that are drawn as one symbol.
    let client_group = Memo::new(move |_| {
        layout.with(|layout| {
            layout.client_group.as_ref().map(|group| (group.ids[0], group.ids.len()))
        })
    });
    let ungrouped_ids = move || {
        layout.with(|layout| layout.inner_nodes.iter().map(|node| node.id).collect::<Vec<_>>())
    };
    let group_mark = move || {
        let (id, count) = client_group.get()?;
        Some(view! { <InnerMark player layout id count thumbnail /> })
    };
    view! {
        <g class="clients">
            <For each=ungrouped_ids key=|id| *id let:id>
                <InnerMark player=player layout=layout id=id count=1 thumbnail=thumbnail />
            </For>
            {group_mark}
        </g>
    }
}

/// The symbol of a controller (a diamond), or of `count` clients (a square). The symbol of a
/// group shows and selects its first client, whose ID is `id`.
#[component]
fn InnerMark(
    player: Player,
    layout: Memo<ClusterLayout>,
    id: u32,
    count: usize,
    thumbnail: bool,
) -> impl IntoView {
    let state = player.watch_snapshot(move |snapshot| {
        snapshot.nodes.iter().find(|node| node.id.0 == id).cloned()
    });
    let name = Memo::new(move |_| {
        state.with(|state| state.as_ref().map(|node| node.name.clone()).unwrap_or_default())
    });
    let is_controller = Memo::new(move |_| {
        state.with(|state| state.as_ref().is_some_and(|node| node.role == Role::Controller))
    });
    let circle = Memo::new(move |_| {
        let placeholder = Circle { center: Point::default(), radius: 8.0 };
        layout.with(|layout| layout.node_circles.get(&id).copied().unwrap_or(placeholder))
    });
    let selected =
        Memo::new(move |_| name.with(|name| player.is_selected(&SelectedItem::Node(name.clone()))));
    let trouble = recent_trouble(player, id, count > 1);
    let description = move || {
        let identity = if count > 1 {
            format!("{count} clients; the first is {}", name.get())
        } else {
            state.with(|state| state.as_ref().map(display::describe_node).unwrap_or_default())
        };
        [vec![identity], trouble.get()].concat().join(", ")
    };
    // Visible text names the button. A different `aria-label` would defeat voice control.
    let has_visible_text = move || layout.with(has_room_for_labels) || !trouble.read().is_empty();
    let on_click = move |event: MouseEvent| {
        event.stop_propagation();
        let extend = event.shift_key() || event.ctrl_key() || event.meta_key();
        player.toggle_selection(SelectedItem::Node(name.get_untracked()), extend);
    };
    let on_keydown = move |event: KeyboardEvent| {
        if consume_press(&event) {
            player.toggle_selection(SelectedItem::Node(name.get_untracked()), event.shift_key());
        }
    };
    let class = move || {
        let status = state.with(|state| state.as_ref().map_or("", display::status_class));
        format!("client {status}{}", if selected.get() { " selected" } else { "" })
    };
    view! {
        <g
            class=class
            data-node=move || name.get()
            data-role=move || if is_controller.get() { "controller" } else { "client" }
            role=(!thumbnail).then_some("button")
            tabindex=(!thumbnail).then_some("0")
            aria-label=move || (!thumbnail && !has_visible_text()).then(description)
            data-troubled=move || !trouble.read().is_empty()
            aria-pressed=move || (!thumbnail).then(|| selected.get().to_string())
            style:transform=move || super::css_translation(circle.get().center)
            on:click=on_click
            on:keydown=on_keydown
        >
            <title>{description}</title>
            <circle class="node-halo" r=move || format_px(circle.get().radius + 7.0)></circle>
            {move || shape(circle.get().radius, is_controller.get())}
            <Show when=move || !thumbnail && layout.with(has_room_for_labels)>
                {label(name, count, circle)}
            </Show>
            {(!thumbnail).then(|| trouble_lines(trouble, circle, layout))}
        </g>
    }
}

/// The recent retries and timeouts of client `id` or, for a group, of all its cluster's clients.
fn recent_trouble(player: Player, id: u32, is_group: bool) -> Memo<Vec<String>> {
    player.watch_snapshot(move |snapshot| {
        let cluster = snapshot.nodes.iter().find(|node| node.id.0 == id).map(|node| node.cluster);
        let mut counts = TroubleCounts::default();
        for node in &snapshot.nodes {
            if node.id.0 == id || (is_group && Some(node.cluster) == cluster) {
                counts += node.client_trouble.recent;
            }
        }
        display::trouble_phrases(counts)
    })
}

/// One line for each phrase, below the symbol and its label.
fn trouble_lines(
    phrases: Memo<Vec<String>>,
    circle: Memo<Circle>,
    layout: Memo<ClusterLayout>,
) -> impl IntoView {
    let top = move || {
        let label_height = if layout.with(has_room_for_labels) { 15.0 } else { 2.0 };
        format_px(circle.get().radius + label_height)
    };
    let line = |phrase: String| view! { <tspan x="0" dy="1.2em">{phrase}</tspan> };
    view! {
        <text class="client-name client-trouble" data-role="client-trouble" text-anchor="middle"
            y=top
        >
            {move || phrases.get().into_iter().map(line).collect_view()}
        </text>
    }
}

/// The text below a symbol: the node's name, or the size of a group of clients.
fn label(name: Memo<String>, count: usize, circle: Memo<Circle>) -> impl IntoView {
    let content = move || {
        if count > 1 {
            format!("{count} clients")
        } else {
            display::short_name(&name.get()).to_owned()
        }
    };
    let baseline = move || format_px(circle.get().radius + 14.0);
    view! { <text class="client-name" text-anchor="middle" y=baseline>{content}</text> }
}

fn has_room_for_labels(layout: &ClusterLayout) -> bool {
    let is_inside_small_ring =
        !layout.is_replica_group && layout.geometry.radius <= MAX_UNLABELLED_RING_RADIUS;
    layout.geometry.show_labels && !is_inside_small_ring
}

fn shape(radius: f64, is_controller: bool) -> impl IntoView {
    if is_controller {
        Either::Left(controller_shape(radius))
    } else {
        Either::Right(client_shape(radius))
    }
}

/// A diamond with a dash.
fn controller_shape(radius: f64) -> impl IntoView {
    let (outer, inner) = (format_px(radius), format_px(radius * 0.62));
    view! {
        <path class="client-shape" d=format!("M0 -{outer}L{outer} 0L0 {outer}L-{outer} 0Z")></path>
        <path class="client-mark" d=format!("M-{inner} 0H{inner}")></path>
    }
}

/// A square with a prompt sign.
fn client_shape(radius: f64) -> impl IntoView {
    let (outer, inner) = (format_px(radius * 0.86), format_px(radius * 0.36));
    view! {
        <rect class="client-shape" x=format!("-{outer}") y=format!("-{outer}")
            width=format_px(radius * 1.72) height=format_px(radius * 1.72) rx="3"></rect>
        <path class="client-mark" d=format!("M-{inner} -{inner}L{inner} 0L-{inner} {inner}")></path>
    }
}
