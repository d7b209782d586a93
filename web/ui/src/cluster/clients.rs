//! Draws the clients and the controller inside the ring of data nodes. With
//! `layout.is_replica_group`, those nodes are replicas of one log instead of a hash ring.

use leptos::either::Either;
use leptos::prelude::*;
use web_sys::{KeyboardEvent, MouseEvent};

use super::layout::ClusterLayout;
use crate::player::session::Role;
use crate::player::{Player, SelectedItem};
use crate::views::display;
use shardlab_layout::point::{Point, format_px};

/// A ring up to this radius, in pixels, has no room for labels inside.
const MAX_UNLABELLED_RING_RADIUS: f64 = 96.0;

/// With `thumbnail`, the symbols are unlabelled and cannot be focused.
#[component]
pub fn InnerNodes(player: Player, layout: Memo<ClusterLayout>, thumbnail: bool) -> impl IntoView {
    // The first ID and the count of the clients that are drawn as one symbol.
    let client_group = Memo::new(move |_| {
        layout.with(|layout| layout.client_group.as_ref().map(|(ids, _)| (ids[0], ids.len())))
    });
    view! {
        <g class="clients">
            <For
                each=move || layout.with(|layout| layout.inner_nodes.iter().map(|(id, _)| *id).collect::<Vec<_>>())
                key=|id| *id
                let:id
            >
                <InnerMark player=player layout=layout id=id count=1 thumbnail=thumbnail />
            </For>
            {move || client_group.get().map(|(id, count)| view! { <InnerMark player=player layout=layout id=id count=count thumbnail=thumbnail /> })}
        </g>
    }
}

/// The symbol of a controller (a diamond), or of `count` clients (a square).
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
    let center_and_radius = Memo::new(move |_| {
        layout.with(|layout| {
            layout.node_circles.get(&id).map_or((Point::default(), 8.0), |mark| *mark)
        })
    });
    let center = move || center_and_radius.with(|(center, _)| *center);
    let radius = move || center_and_radius.with(|(_, radius)| *radius);
    let selected =
        Memo::new(move |_| name.with(|name| player.is_selected(&SelectedItem::Node(name.clone()))));
    let description = move || {
        if count > 1 {
            format!("{count} clients; the first is {}", name.get())
        } else {
            state.with(|state| state.as_ref().map(display::describe_node).unwrap_or_default())
        }
    };
    let label = move || {
        if count > 1 {
            format!("{count} clients")
        } else {
            display::short_name(&name.get()).to_owned()
        }
    };
    let on_click = move |event: MouseEvent| {
        event.stop_propagation();
        player.toggle_selection(
            SelectedItem::Node(name.get_untracked()),
            event.shift_key() || event.ctrl_key() || event.meta_key(),
        );
    };
    let on_keydown = move |event: KeyboardEvent| {
        if matches!(event.key().as_str(), "Enter" | " ") {
            event.prevent_default();
            event.stop_propagation();
            player.toggle_selection(SelectedItem::Node(name.get_untracked()), event.shift_key());
        }
    };
    view! {
        <g
            class=move || {
                let status = state.with(|state| state.as_ref().map_or("", display::status_class));
                format!("client {status}{}", if selected.get() { " selected" } else { "" })
            }
            data-node=move || name.get()
            data-role=move || if is_controller.get() { "controller" } else { "client" }
            role=(!thumbnail).then_some("button")
            tabindex=(!thumbnail).then_some("0")
            aria-label=move || (!thumbnail).then(description)
            aria-pressed=move || (!thumbnail).then(|| selected.get().to_string())
            style:transform=move || format!("translate({}px,{}px)", format_px(center().x), format_px(center().y))
            on:click=on_click
            on:keydown=on_keydown
        >
            <title>{description}</title>
            <circle class="node-halo" r=move || format_px(radius() + 7.0)></circle>
            {move || {
                let r = radius();
                if is_controller.get() {
                    let (shape_extent, glyph_extent) = (format_px(r), format_px(r * 0.62));
                    Either::Left(view! { <path class="client-shape" d=format!("M0 -{shape_extent}L{shape_extent} 0L0 {shape_extent}L-{shape_extent} 0Z")></path><path class="client-mark" d=format!("M-{glyph_extent} 0H{glyph_extent}")></path> })
                } else {
                    let (shape_extent, glyph_extent) = (format_px(r * 0.86), format_px(r * 0.36));
                    Either::Right(view! {
                        <rect class="client-shape" x=format!("-{shape_extent}") y=format!("-{shape_extent}") width=format_px(r * 1.72) height=format_px(r * 1.72) rx="3"></rect>
                        <path class="client-mark" d=format!("M-{glyph_extent} -{glyph_extent}L{glyph_extent} 0L-{glyph_extent} {glyph_extent}")></path>
                    })
                }
            }}
            <Show when=move || !thumbnail && layout.with(|layout| layout.geometry.show_labels && (layout.is_replica_group || layout.geometry.radius > MAX_UNLABELLED_RING_RADIUS))>
                <text class="client-name" text-anchor="middle" y=move || format_px(radius() + 14.0)>{label}</text>
            </Show>
        </g>
    }
}
