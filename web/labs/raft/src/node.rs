//! The symbol, or *mark*, of a replica in the cluster drawing.
//!
//! Its shape shows the replica's role, its hue the term, an arc the election timer or lease, and an
//! arrow the vote. The `appearance` module decides what to show. The mark's elements are built once
//! and each attribute follows its own signal, so that the mark keeps the keyboard focus during
//! playback. Lengths are in pixels, relative to the mark's center.

use leptos::prelude::*;
use web_sys::{KeyboardEvent, MouseEvent};

use super::appearance::{
    Countdown, ReplicaAppearance, ReplicaState, accessible_label, appearance, outline, star,
};
use super::leader_or_most_recent_replica;
use super::replicas;
use shardlab_lab_raft::view_model::ReplicaView;
use shardlab_layout::point::{Circle, Point, format_px};
use shardlab_layout::replica_group::arc_path;
use shardlab_layout::unit;
use shardlab_ui::cluster::layout::ClusterLayout;
use shardlab_ui::player::session::NodeSnapshot;
use shardlab_ui::player::{Player, SelectedItem, Target};
use shardlab_ui::views::badge::Badge;
use shardlab_ui::views::display;
use shardlab_ui::views::gauge::Gauge;

/// The gap between the mark and the arc of its timer or lease.
const ARC_GAP: f64 = 5.0;
/// How far the halo that highlights a mark extends beyond it.
const HALO_WIDTH: f64 = 9.0;
/// A smaller clock error is not labelled.
const MIN_LABELLED_OFFSET_MICROS: u64 = 1_000;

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

impl ReplicaDisplay {
    /// `None` if replica `id` does not exist at the playback position.
    fn new(nodes: &[NodeSnapshot], replicas: &[ReplicaView], id: u32) -> Option<Self> {
        let node = nodes.iter().find(|node| node.id.0 == id)?;
        let replica = replicas.iter().find(|replica| replica.id.0 == id)?;
        let name = |peer_id: u32| {
            let peer = replicas.iter().find(|peer| peer.id.0 == peer_id);
            peer.map(|peer| peer.name.clone()).unwrap_or_default()
        };
        // A removed replica may not know it, so membership is read from this one.
        let membership_source = leader_or_most_recent_replica(replicas, replica.cluster as usize);
        let appearance = appearance(node, replica, membership_source);
        let accessible_label = accessible_label(&appearance, replica, name);
        Some(Self { appearance, accessible_label })
    }
}

/// Reads one part of a replica's appearance, with tracking; `None` if the replica does not exist.
fn read_appearance<T>(
    display: Memo<Option<ReplicaDisplay>>,
    part: impl FnOnce(&ReplicaAppearance) -> T,
) -> Option<T> {
    display.with(|display| display.as_ref().map(|display| part(&display.appearance)))
}

/// A triangle at the edge of `mark` that points toward `to`.
fn arrow_path(mark: Circle, to: Point) -> String {
    let Circle { center: from, radius } = mark;
    let distance = from.distance(to).max(1.0);
    let (unit_x, unit_y) = ((to.x - from.x) / distance, (to.y - from.y) / distance);
    let point = |along: f64, across: f64| {
        let (x, y) = (unit_x * along - unit_y * across, unit_y * along + unit_x * across);
        format!("{} {}", format_px(x), format_px(y))
    };
    let (base, length, half_width) = (radius + 2.0, 8.0, 4.5);
    let tip = point(base + length, 0.0);
    format!("M{}L{tip}L{}Z", point(base, -half_width), point(base, half_width))
}

/// A replica's name grows with its mark, within the sizes that are readable and fit.
fn name_font_size(radius: f64) -> f64 {
    (radius * 0.66).clamp(7.0, 14.0)
}

fn format_clock_offset(offset_micros: i64) -> Option<String> {
    (offset_micros.unsigned_abs() >= MIN_LABELLED_OFFSET_MICROS).then(|| {
        let sign = if offset_micros < 0 { "−" } else { "+" };
        format!("clock {sign}{}", unit::time(offset_micros.unsigned_abs() as f64))
    })
}

/// The mark of replica `id`. A click or the Enter key selects the replica.
#[component]
pub fn ReplicaMark(
    player: Player,
    layout: Memo<ClusterLayout>,
    id: u32,
    is_thumbnail: bool,
) -> impl IntoView {
    // What to show. The narrow memos keep an attribute from updating when only another changes.
    let display: Memo<Option<ReplicaDisplay>> = Memo::new(move |_| {
        player.snapshot.with(|snapshot| {
            replicas(player).with(|replicas| ReplicaDisplay::new(&snapshot.nodes, replicas, id))
        })
    });
    let state = Memo::new(move |_| {
        read_appearance(display, |replica| replica.state).unwrap_or(ReplicaState::NonMember)
    });
    let removed =
        Memo::new(move |_| read_appearance(display, |replica| replica.removed).unwrap_or(false));
    let name = Memo::new(move |_| {
        read_appearance(display, |replica| replica.name.clone()).unwrap_or_default()
    });
    let term = Memo::new(move |_| read_appearance(display, |replica| replica.term).unwrap_or(0));

    // Where to show it.
    let circle = Memo::new(move |_| {
        layout.with(|layout| layout.node_circles.get(&id).copied().unwrap_or_default())
    });
    let center = move || circle.get().center;
    let radius = Memo::new(move |_| circle.get().radius);
    let has_labels =
        Memo::new(move |_| !is_thumbnail && layout.with(|layout| layout.geometry.show_labels));

    // Selection.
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

    let title = move || {
        let display = display.read();
        display.as_ref().map(|display| display.accessible_label.clone()).unwrap_or_default()
    };
    let class = move || {
        let state = state.get();
        let selected = if is_selected.get() { " selected" } else { "" };
        let out = if removed.get() { " out" } else { "" };
        format!("node replica {} {}{selected}{out}", state.dom_name(), state.css_class())
    };
    view! {
        <g class=class data-node=move || name.get() data-role="replica"
            data-evidence=move || player.is_highlighted(&Target::Node(name.get()))
            data-state=move || state.get().dom_name() data-term=move || term.get().to_string()
            role=(!is_thumbnail).then_some("button") tabindex=(!is_thumbnail).then_some("0")
            aria-pressed=move || (!is_thumbnail).then(|| is_selected.get().to_string())
            style:transform=move || {
                format!("translate({}px,{}px)", format_px(center().x), format_px(center().y))
            }
            style=("--hue", move || term_color(term.get()))
            on:click=on_click on:keydown=on_keydown
        >
            <title>{title}</title>
            <circle class="node-halo" r=move || format_px(radius.get() + HALO_WIDTH)></circle>
            <path class="node-disk" d=move || outline(state.get(), radius.get())></path>
            {timers_and_vote(player, display, layout, circle, radius)}
            {move || (state.get() == ReplicaState::Leader).then(|| view! {
                <path class="replica-star" d=star(radius.get())></path>
            })}
            <text class="node-name" text-anchor="middle" dy="0.36em"
                style:font-size=move || format!("{}px", format_px(name_font_size(radius.get())))
            >
                {move || name.with(|name| display::short_name(name).to_owned())}
            </text>
            // The gauge shows the node's utilization and queue length.
            {(!is_thumbnail).then(|| view! { <Gauge player=player id=id radius=radius /> })}
            {badge(display, state, radius)}
            <Show when=move || has_labels.get()>
                {side_labels(display, term, layout, id)}
            </Show>
        </g>
    }
}

/// The badge shows the symbol of the state or, failing that, `!` for an active fault.
fn badge(
    display: Memo<Option<ReplicaDisplay>>,
    state: Memo<ReplicaState>,
    radius: Memo<f64>,
) -> impl IntoView {
    let has_faults = move || {
        read_appearance(display, |replica| !replica.fault_labels.is_empty()).unwrap_or(false)
    };
    let symbol = Memo::new(move |_| match state.get().badge() {
        "" if has_faults() => "!",
        sign => sign,
    });
    view! { <Badge radius=radius symbol=symbol /> }
}

/// The arcs of the election timer and the lease around a mark, and the arrow of its vote.
fn timers_and_vote(
    player: Player,
    display: Memo<Option<ReplicaDisplay>>,
    layout: Memo<ClusterLayout>,
    circle: Memo<Circle>,
    radius: Memo<f64>,
) -> impl IntoView {
    // An arc shows the fraction that remains at `render_time`, the simulated time being drawn.
    let countdown_arc = move |countdown_of: fn(&ReplicaAppearance) -> Option<Countdown>| {
        let arc_radius = radius.get() + ARC_GAP;
        let remaining = match read_appearance(display, countdown_of).flatten() {
            Some(countdown) => countdown.remaining_fraction(player.render_time()),
            None => 0.0,
        };
        arc_path(arc_radius, remaining)
    };
    let timer_arc = move || countdown_arc(|replica| replica.election_timer);
    let lease_arc = move || countdown_arc(|replica| replica.lease);
    // The arrow points at the candidate that this replica voted for.
    let vote_arrow = move || {
        let candidate = read_appearance(display, |replica| replica.voted_for_peer).flatten()?;
        let to = layout.with(|layout| layout.node_circles.get(&candidate).copied())?;
        Some(arrow_path(circle.get(), to.center))
    };
    view! {
        <path class="replica-election-timer" d=timer_arc></path>
        <path class="replica-lease" d=lease_arc></path>
        <path class="replica-vote" d=vote_arrow></path>
    }
}

/// The lines of text beside a mark: its term, status, clock error and faults.
fn side_labels(
    display: Memo<Option<ReplicaDisplay>>,
    term: Memo<u32>,
    layout: Memo<ClusterLayout>,
    id: u32,
) -> impl IntoView {
    // `storage_ids` lists the replicas in the order of `geometry.nodes`.
    let node_position = Memo::new(move |_| {
        layout.with(|layout| {
            let index = layout.storage_ids.iter().position(|other| *other == id)?;
            layout.geometry.nodes.get(index).copied()
        })
    });
    let label_offset = move || {
        node_position.get().map_or_else(Point::default, |node_position| {
            Point::new(
                node_position.label.x - node_position.center.x,
                node_position.label.y - node_position.center.y,
            )
        })
    };
    let status = move || read_appearance(display, |replica| replica.status.clone());
    let faults = move || read_appearance(display, |replica| replica.fault_labels.clone());
    let clock_offset_label = move || {
        read_appearance(display, |replica| replica.clock_offset).and_then(format_clock_offset)
    };
    view! {
        <text class="node-metric"
            text-anchor=move || {
                node_position.get().map_or("start", |node_position| node_position.anchor)
            }
            x=move || format_px(label_offset().x) y=move || format_px(label_offset().y)
        >
            <tspan>{move || format!("term {}", term.get())}</tspan>
            <tspan class="node-status" x=move || format_px(label_offset().x) dy="1.25em">
                {status}
            </tspan>
            <tspan class="node-status" x=move || format_px(label_offset().x)
                dy=move || clock_offset_label().map(|_| "1.25em")
            >
                {clock_offset_label}
            </tspan>
            <tspan class="node-degraded" x=move || format_px(label_offset().x) dy="1.25em">
                {faults}
            </tspan>
        </text>
    }
}
