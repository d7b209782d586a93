//! Draws a selectable storage node with its status and load.
//!
//! An arc around the node shows its key count relative to the fullest node, a `Gauge` shows its
//! utilization and queue depth, and a `Badge` its status symbol. If there is room, a label beside
//! it gives the key count and, on a second line, whatever is most notable about the node.

use leptos::prelude::*;
use web_sys::{KeyboardEvent, MouseEvent};

use super::css_translation;
use super::layout::ClusterLayout;
use crate::player::session::{MemberStatus, NodeSnapshot, Snapshot};
use crate::player::{Player, SelectedItem, Target};
use crate::views::badge::Badge;
use crate::views::display;
use crate::views::gauge::Gauge;
use crate::widgets::keyboard::consume_press;
use shardlab_layout::point::{Point, format_px};
use shardlab_layout::ring;
use shardlab_layout::ring_layout::NodePosition;
use shardlab_layout::unit;
use shardlab_layout::wording::readable;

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
    let max_keys =
        player.watch_snapshot(move |snapshot| peer_key_counts(snapshot, id).max().unwrap_or(0));
    let total_keys =
        player.watch_snapshot(move |snapshot| peer_key_counts(snapshot, id).sum::<u64>());
    let name = Memo::new(move |_| {
        state.with(|state| state.as_ref().map(|node| node.name.clone()).unwrap_or_default())
    });
    let node_text = move |describe: fn(&NodeSnapshot) -> &'static str| {
        state.with(|state| state.as_ref().map_or("", describe))
    };
    let description =
        move || state.with(|state| state.as_ref().map(display::describe_node).unwrap_or_default());
    let position = Memo::new(move |_| {
        layout.with(|layout| layout.geometry.nodes.get(layout.storage_index(id)?).copied())
    });
    let radius = Memo::new(move |_| layout.with(|layout| layout.geometry.node_radius));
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
        let is_selected = selected.get();
        state.with(|state| css_classes(state.as_ref(), is_selected))
    };
    let translation = move || {
        position.get().map_or_else(String::new, |position| css_translation(position.center))
    };
    view! {
        <g
            class=class
            data-node=move || name.get()
            data-evidence=move || player.is_highlighted(&Target::Node(name.get()))
            data-role="storage"
            data-state=move || node_text(display::status_label)
            role=(!thumbnail).then_some("button")
            tabindex=(!thumbnail).then_some("0")
            aria-pressed=move || (!thumbnail).then(|| selected.get().to_string())
            style:transform=translation
            style=("--hue", move || format!("var(--node-{})", palette_index.get().max(1)))
            on:click=on_click
            on:keydown=on_keydown
        >
            <title>{description}</title>
            <circle class="node-halo" r=move || format_px(radius.get() + 9.0)></circle>
            <circle class="node-disk" r=move || format_px(radius.get())></circle>
            {key_count_arc(state, max_keys, radius)}
            {name_text(layout, name)}
            {(!thumbnail).then(|| view! { <Gauge player=player id=id radius=radius /> })}
            <Badge radius=radius symbol=Memo::new(move |_| node_text(display::status_symbol)) />
            <Show when=move || show_labels.get()>{label(state, position, total_keys)}</Show>
        </g>
    }
}

/// The key counts of all nodes in the cluster to which node `id` belongs.
fn peer_key_counts(snapshot: &Snapshot, id: u32) -> impl Iterator<Item = u64> {
    let cluster = snapshot.nodes.iter().find(|node| node.id.0 == id).map(|node| node.cluster);
    let peers = snapshot.nodes.iter().filter(move |node| Some(node.cluster) == cluster);
    peers.map(|node| node.keys)
}

fn css_classes(node: Option<&NodeSnapshot>, is_selected: bool) -> String {
    let status = node.map_or("", display::status_class);
    let selected = if is_selected { " selected" } else { "" };
    let is_non_member = node.is_some_and(|node| node.member_status == MemberStatus::NonMember);
    let outside = if is_non_member { " outside" } else { "" };
    format!("node {status}{selected}{outside}")
}

/// An arc around the node, which is a full circle if the node holds `max_keys`.
fn key_count_arc(
    state: Memo<Option<NodeSnapshot>>,
    max_keys: Memo<u64>,
    radius: Memo<f64>,
) -> impl IntoView {
    let arc = move || {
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
    view! { <path class="node-load" d=arc></path> }
}

/// The name inside the node, which is omitted if it would overlap a neighbor's.
fn name_text(layout: Memo<ClusterLayout>, name: Memo<String>) -> impl IntoView {
    let font_size = Memo::new(move |_| {
        let size = |name: &String| {
            layout.with(|layout| layout.geometry.name_font_size(display::short_name(name)))
        };
        name.with(size)
    });
    let css_font_size = move || format!("{}px", format_px(font_size.get().unwrap_or_default()));
    let content =
        move || font_size.get().map(|_| name.with(|name| display::short_name(name).to_owned()));
    view! {
        <text class="node-name" text-anchor="middle" dy="0.36em" style:font-size=css_font_size>
            {content}
        </text>
    }
}

/// The two lines of text beside the node, positioned relative to its center.
fn label(
    state: Memo<Option<NodeSnapshot>>,
    position: Memo<Option<NodePosition>>,
    total_keys: Memo<u64>,
) -> impl IntoView {
    let offset = move || {
        position.get().map_or_else(Point::default, |position| {
            Point::new(position.label.x - position.center.x, position.label.y - position.center.y)
        })
    };
    let x = move || format_px(offset().x);
    let y = move || format_px(offset().y);
    let anchor = move || position.get().map_or("middle", |position| position.anchor);
    let key_count = move || {
        state.with(|state| state.as_ref().map(|node| unit::format_value(node.keys as f64, "keys")))
    };
    let status = move || {
        let total_keys = total_keys.get();
        state.with(|state| {
            state.as_ref().map(|node| status_line(node, total_keys)).unwrap_or_default()
        })
    };
    // "!" marks a running node that has an active fault.
    let is_degraded =
        move || state.with(|state| state.as_ref().map(display::status_symbol) == Some("!"));
    view! {
        <text class="node-metric" text-anchor=anchor x=x y=y>
            <tspan>{key_count}</tspan>
            <tspan class="node-status" class:node-degraded=is_degraded x=x dy="1.25em">
                {status}
            </tspan>
        </text>
    }
}

/// The label's second line: an abnormal status, or else faults and notes, or else the node's share
/// of the `total_keys` stored copies. In an empty cluster, it is the share of the key space.
fn status_line(node: &NodeSnapshot, total_keys: u64) -> String {
    if !display::is_serving(node) {
        return display::status_label(node).to_owned();
    }
    // The snapshot's `badges` are notes such as `2 hints`. A second one would run into the
    // neighboring label.
    let first_badge = &node.badges[..node.badges.len().min(1)];
    let notes = readable(&[&*node.fault_labels, first_badge].concat().join(", "));
    if notes.is_empty() {
        let share = match total_keys {
            0 => f64::from(node.key_space_ppm) / 1e6,
            total => node.keys as f64 / total as f64,
        };
        format!("{} share", unit::percent(share))
    } else {
        notes
    }
}
