//! The symbol ("mark") of a replica in the cluster drawing. Shape shows its role, hue its term, an
//! arc its election timer and an arrow its vote.
//!
//! `Player` holds the playback state, and its `snapshot` is the simulation at the displayed time.
//! `layout.storage_ids` lists the replicas in the order of `layout.geometry.nodes`. A `Gauge` shows
//! the node's utilization and queue length. A `Badge` shows the symbol of its state or, failing
//! that, `!` for an active fault. A thumbnail is a small, non-interactive preview.

use leptos::prelude::*;
use web_sys::{KeyboardEvent, MouseEvent};

use super::appearance::{
    ReplicaAppearance, ReplicaState, accessible_label, appearance, crown, outline,
};
use super::leader_or_most_recent_replica;
use super::replicas;
use shardlab_layout::point::{Circle, Point, format_px};
use shardlab_layout::replica_group::arc_path;
use shardlab_layout::unit;
use shardlab_ui::cluster::layout::ClusterLayout;
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::views::badge::Badge;
use shardlab_ui::views::display;
use shardlab_ui::views::gauge::Gauge;

/// Cycles through the stylesheet's eight node colors.
#[must_use]
pub fn term_color(term: u32) -> String {
    format!("var(--node-{})", term.saturating_sub(1) % 8 + 1)
}

#[derive(PartialEq)]
struct ReplicaDisplay {
    appearance: ReplicaAppearance,
    accessible_label: String,
}

#[component]
pub fn ReplicaMark(
    player: Player,
    layout: Memo<ClusterLayout>,
    id: u32,
    is_thumbnail: bool,
) -> impl IntoView {
    let display: Memo<Option<ReplicaDisplay>> = Memo::new(move |_| {
        player.snapshot.with(|snapshot| {
            replicas(player).with(|replicas| {
                let node = snapshot.nodes.iter().find(|node| node.id.0 == id)?;
                let replica = replicas.iter().find(|replica| replica.id.0 == id)?;
                let name = |other: u32| {
                    let peer = replicas.iter().find(|replica| replica.id.0 == other);
                    peer.map(|replica| replica.name.clone()).unwrap_or_default()
                };
                let replica_appearance = appearance(
                    node,
                    replica,
                    // A removed replica may not know it, so membership is read from this one.
                    leader_or_most_recent_replica(replicas, replica.cluster as usize),
                );
                let label = accessible_label(&replica_appearance, replica, name);
                Some(ReplicaDisplay { appearance: replica_appearance, accessible_label: label })
            })
        })
    });
    let state = Memo::new(move |_| {
        display.with(|display| {
            display.as_ref().map_or(ReplicaState::NonMember, |display| display.appearance.state)
        })
    });
    // Whether the replica has been removed from the Raft group.
    let removed = Memo::new(move |_| {
        display.with(|display| display.as_ref().is_some_and(|display| display.appearance.removed))
    });
    let name = Memo::new(move |_| {
        display.with(|display| {
            display.as_ref().map(|display| display.appearance.name.clone()).unwrap_or_default()
        })
    });
    let term = Memo::new(move |_| {
        display.with(|display| display.as_ref().map_or(0, |display| display.appearance.term))
    });
    let circle = Memo::new(move |_| {
        layout.with(|layout| layout.node_circles.get(&id).copied().unwrap_or_default())
    });
    let center = move || circle.get().center;
    let radius = Memo::new(move |_| circle.get().radius);
    let node_position = Memo::new(move |_| {
        layout.with(|layout| {
            let index = layout.storage_ids.iter().position(|other| *other == id)?;
            layout.geometry.nodes.get(index).copied()
        })
    });
    let has_labels =
        Memo::new(move |_| !is_thumbnail && layout.with(|layout| layout.geometry.show_labels));
    let is_selected =
        Memo::new(move |_| name.with(|name| player.is_selected(&SelectedItem::Node(name.clone()))));
    let select_node = move |extend_selection: bool| {
        player.toggle_selection(SelectedItem::Node(name.get_untracked()), extend_selection);
    };
    let on_click = move |event: MouseEvent| {
        event.stop_propagation();
        select_node(event.shift_key() || event.ctrl_key() || event.meta_key());
    };
    let on_keydown = move |event: KeyboardEvent| {
        if matches!(event.key().as_str(), "Enter" | " ") {
            event.prevent_default();
            event.stop_propagation();
            select_node(event.shift_key());
        }
    };
    // Arcs show the remaining fraction of the election timeout or lease.
    // An interval is a start and an end time; `render_time` is the simulated time being drawn.
    let remaining_fraction = move |interval_of: fn(&ReplicaAppearance) -> Option<(u64, u64)>| {
        let interval = display
            .with(|display| display.as_ref().and_then(|display| interval_of(&display.appearance)));
        interval.map_or(0.0, |(since, until)| {
            let now = player.render_time();
            until.saturating_sub(now) as f64 / until.saturating_sub(since).max(1) as f64
        })
    };
    let timer_arc = move || {
        arc_path(
            radius.get() + 5.0,
            remaining_fraction(|replica_appearance| replica_appearance.election_timer),
        )
    };
    let lease_arc = move || {
        arc_path(
            radius.get() + 5.0,
            remaining_fraction(|replica_appearance| replica_appearance.lease),
        )
    };
    // The arrow points at the candidate that this replica voted for.
    let vote_arrow = move || {
        let to = display.with(|display| {
            display.as_ref().and_then(|display| display.appearance.voted_for_peer)
        })?;
        let to = layout.with(|layout| layout.node_circles.get(&to).copied())?.center;
        let Circle { center: from, radius } = circle.get();
        let length = from.distance(to).max(1.0);
        let (x, y) = ((to.x - from.x) / length, (to.y - from.y) / length);
        let point = |along: f64, across: f64| {
            format!("{} {}", format_px(x * along - y * across), format_px(y * along + x * across))
        };
        let base = radius + 2.0;
        Some(format!("M{}L{}L{}Z", point(base, -4.5), point(base + 8.0, 0.0), point(base, 4.5)))
    };
    let label_offset = move || {
        node_position.get().map_or_else(Point::default, |node_position| {
            Point::new(
                node_position.label.x - node_position.center.x,
                node_position.label.y - node_position.center.y,
            )
        })
    };
    let status = move || {
        display.with(|display| display.as_ref().map(|display| display.appearance.status.clone()))
    };
    let faults = move || {
        display
            .with(|display| display.as_ref().map(|display| display.appearance.fault_labels.clone()))
    };
    let clock_offset_label = move || {
        let offset_micros = display
            .with(|display| display.as_ref().map_or(0, |display| display.appearance.clock_offset));
        (offset_micros.unsigned_abs() >= 1_000).then(|| {
            let sign = if offset_micros < 0 { "−" } else { "+" };
            format!("clock {sign}{}", unit::time(offset_micros.unsigned_abs() as f64))
        })
    };
    view! {
        <g
            class=move || format!("node replica {} {}{}", state.get().dom_name(), state.get().css_class(), if is_selected.get() { " selected" } else { "" }) + if removed.get() { " out" } else { "" }
            data-node=move || name.get()
            data-role="replica"
            data-state=move || state.get().dom_name()
            data-term=move || term.get().to_string()
            role=(!is_thumbnail).then_some("button")
            tabindex=(!is_thumbnail).then_some("0")
            aria-pressed=move || (!is_thumbnail).then(|| is_selected.get().to_string())
            style:transform=move || format!("translate({}px,{}px)", format_px(center().x), format_px(center().y))
            style=("--hue", move || term_color(term.get()))
            on:click=on_click
            on:keydown=on_keydown
        >
            <title>{move || display.with(|display| display.as_ref().map(|display| display.accessible_label.clone()).unwrap_or_default())}</title>
            <circle class="node-halo" r=move || format_px(radius.get() + 9.0)></circle>
            <path class="node-disk" d=move || outline(state.get(), radius.get())></path>
            <path class="replica-election-timer" d=timer_arc></path>
            <path class="replica-lease" d=lease_arc></path>
            <path class="replica-vote" d=vote_arrow></path>
            <Show when=move || state.get() == ReplicaState::Leader><path class="replica-crown" d=move || crown(radius.get())></path></Show>
            <text class="node-name" text-anchor="middle" dy="0.36em" style:font-size=move || format!("{}px", format_px((radius.get() * 0.66).clamp(7.0, 14.0)))>
                {move || name.with(|name| display::short_name(name).to_owned())}
            </text>
            {(!is_thumbnail).then(|| view! { <Gauge player=player id=id radius=radius /> })}
            <Badge radius=radius symbol=Memo::new(move |_| match state.get().badge() {
                "" if display.with(|display| display.as_ref().is_some_and(|display| !display.appearance.fault_labels.is_empty())) => "!",
                sign => sign,
            }) />
            <Show when=move || has_labels.get()>
                <text
                    class="node-metric"
                    text-anchor=move || node_position.get().map_or("start", |node_position| node_position.anchor)
                    x=move || format_px(label_offset().x)
                    y=move || format_px(label_offset().y)
                >
                    <tspan>{move || format!("term {}", term.get())}</tspan>
                    <tspan class="node-status" x=move || format_px(label_offset().x) dy="1.25em">{status}</tspan>
                    <tspan class="node-status" x=move || format_px(label_offset().x) dy=move || clock_offset_label().map(|_| "1.25em")>{clock_offset_label}</tspan>
                    <tspan class="node-degraded" x=move || format_px(label_offset().x) dy="1.25em">{faults}</tspan>
                </text>
            </Show>
        </g>
    }
}
