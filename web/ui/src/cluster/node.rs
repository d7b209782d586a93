//! Draws a selectable storage node with its status and load.
//!
//! An arc around the node shows its key count relative to the fullest node, a `Gauge` shows its
//! utilization and queue depth, and a `Badge` its status symbol. If there is room, a label beside
//! it gives the key count and, on a second line, whatever is most notable about the node.

use leptos::prelude::*;
use web_sys::{KeyboardEvent, MouseEvent};

use super::layout::ClusterLayout;
use crate::player::session::{MemberStatus, NodeSnapshot};
use crate::player::{Player, SelectedItem};
use crate::views::badge::Badge;
use crate::views::display;
use crate::views::gauge::Gauge;
use crate::widgets::keyboard::consume_press;
use shardlab_layout::point::{Point, format_px};
use shardlab_layout::ring;
use shardlab_layout::unit;

/// The mark of the storage node with this `id`.
#[component]
pub fn NodeMark(
    player: Player,
    layout: Memo<ClusterLayout>,
    id: u32,
    thumbnail: bool,
) -> impl IntoView {
    let state = player.watch_snapshot(move |snapshot| {
        snapshot.nodes.iter().find(|node| node.id.0 == id).cloned()
    });
    let max_keys = player.watch_snapshot(move |snapshot| {
        let cluster = snapshot.nodes.iter().find(|node| node.id.0 == id).map(|node| node.cluster);
        let peers = snapshot.nodes.iter().filter(|node| Some(node.cluster) == cluster);
        peers.map(|node| node.keys).max().unwrap_or(0)
    });
    let name = Memo::new(move |_| {
        state.with(|state| state.as_ref().map(|node| node.name.clone()).unwrap_or_default())
    });
    let format_node = move |format: fn(&NodeSnapshot) -> &'static str| {
        state.with(|state| state.as_ref().map_or("", format))
    };
    let description =
        move || state.with(|state| state.as_ref().map(display::describe_node).unwrap_or_default());
    let position = Memo::new(move |_| {
        layout.with(|layout| layout.geometry.nodes.get(layout.storage_index(id)?).copied())
    });
    let radius = Memo::new(move |_| layout.with(|layout| layout.geometry.node_radius));
    // `None` hides a name that would overlap its neighbor's.
    let font_size = Memo::new(move |_| {
        let size = |name: &String| {
            layout.with(|layout| layout.geometry.name_font_size(display::short_name(name)))
        };
        name.with(size)
    });
    let show_labels =
        Memo::new(move |_| !thumbnail && layout.with(|layout| layout.geometry.show_labels));
    // One-based, or 0 if the layout does not include the node.
    let palette_index = Memo::new(move |_| layout.with(|layout| layout.palette_index(id)));
    let selected =
        Memo::new(move |_| name.with(|name| player.is_selected(&SelectedItem::Node(name.clone()))));
    let select = move |add_to_selection: bool| {
        player.toggle_selection(SelectedItem::Node(name.get_untracked()), add_to_selection);
    };
    let on_click = move |event: MouseEvent| {
        event.stop_propagation();
        select(event.shift_key() || event.ctrl_key() || event.meta_key());
    };
    let on_keydown = move |event: KeyboardEvent| {
        if consume_press(&event) {
            select(event.shift_key());
        }
    };
    let class = move || {
        let is_non_member = state.with(|state| {
            state.as_ref().is_some_and(|node| node.member_status == MemberStatus::NonMember)
        });
        format!(
            "node {}{}{}",
            format_node(display::status_class),
            if selected.get() { " selected" } else { "" },
            if is_non_member { " outside" } else { "" }
        )
    };
    let key_count_arc = move || {
        let max = max_keys.get().max(1) as f64;
        let keys = state.with(|state| state.as_ref().map_or(0, |node| node.keys)) as f64;
        let mut path = String::new();
        let arc_angle = (keys / max).clamp(0.0, 1.0) * std::f64::consts::TAU;
        if arc_angle > 0.01 {
            ring::push_sector(
                &mut path,
                Point::default(),
                /* inner_radius */ radius.get() + 2.0,
                /* outer_radius */ radius.get() + 5.0,
                /* start */ 0.0,
                arc_angle,
            );
        }
        path
    };
    let label_offset = move || {
        position.get().map_or_else(Point::default, |position| {
            Point::new(position.label.x - position.center.x, position.label.y - position.center.y)
        })
    };
    let status_text =
        move || state.with(|state| state.as_ref().map(status_line).unwrap_or_default());
    // "!" marks a running node that has an active fault.
    let is_degraded = move || format_node(display::status_symbol) == "!";
    let label_text_anchor = move || position.get().map_or("middle", |position| position.anchor);
    view! {
        <g
            class=class
            data-node=move || name.get()
            data-role="storage"
            data-state=move || format_node(display::status_label)
            role=(!thumbnail).then_some("button")
            tabindex=(!thumbnail).then_some("0")
            aria-pressed=move || (!thumbnail).then(|| selected.get().to_string())
            style:transform=move || {
                position.get().map_or_else(String::new, |position| format!("translate({}px,{}px)", format_px(position.center.x), format_px(position.center.y)))
            }
            style=("--hue", move || format!("var(--node-{})", palette_index.get().max(1)))
            on:click=on_click
            on:keydown=on_keydown
        >
            <title>{description}</title>
            <circle class="node-halo" r=move || format_px(radius.get() + 9.0)></circle>
            <circle class="node-disk" r=move || format_px(radius.get())></circle>
            <path class="node-load" d=key_count_arc></path>
            <text class="node-name" text-anchor="middle" dy="0.36em" style:font-size=move || format!("{}px", format_px(font_size.get().unwrap_or_default()))>
                {move || font_size.get().map(|_| name.with(|name| display::short_name(name).to_owned()))}
            </text>
            {(!thumbnail).then(|| view! { <Gauge player=player id=id radius=radius /> })}
            <Badge radius=radius symbol=Memo::new(move |_| format_node(display::status_symbol)) />
            <Show when=move || show_labels.get()>
                <text
                    class="node-metric"
                    text-anchor=label_text_anchor
                    x=move || format_px(label_offset().x)
                    y=move || format_px(label_offset().y)
                >
                    <tspan>{move || state.with(|state| state.as_ref().map(|node| unit::format_value(node.keys as f64, "keys")))}</tspan>
                    <tspan class="node-status" class:node-degraded=is_degraded x=move || format_px(label_offset().x) dy="1.25em">
                        {status_text}
                    </tspan>
                </text>
            </Show>
        </g>
    }
}

/// The label's second line: an abnormal status, or else faults and notes, or else the node's share
/// of the key space.
fn status_line(node: &NodeSnapshot) -> String {
    if !display::is_serving(node) {
        return display::status_label(node).to_owned();
    }
    // The snapshot's `badges` are notes such as `2 hints`. A second one would run into the
    // neighboring label.
    let first_badge = &node.badges[..node.badges.len().min(1)];
    let notes = [&*node.fault_labels, first_badge].concat().join(", ");
    if notes.is_empty() {
        format!("{} share", unit::percent(f64::from(node.key_space_ppm) / 1e6))
    } else {
        notes
    }
}
