//! Renders the `Scene` of a Raft group into the stage's SVG element.
//!
//! While playback is paused or slow, the scene is rebuilt after every event. At full speed it is
//! only sampled, because any change makes the browser lay out and paint the whole SVG element.
//! Each layer has a memo of its own, so that only changed layers are redrawn, and a cell keeps its
//! element, and with it the keyboard focus, as it scrolls.

use leptos::prelude::*;
use shardlab_lab_raft::view::view_model;
use shardlab_layout::picture::shape::Shape;
use shardlab_layout::point::{Point, Rect, Size, format_px};
use shardlab_ui::lab::StageContext;
use shardlab_ui::picture::{changing_elements, elements, message_layer, node_boxes, watch_nodes};
use shardlab_ui::player::session::NodeId;
use shardlab_ui::player::speed::REAL_TIME_INDEX;
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::views::display::short_name;
use shardlab_ui::widgets::keyboard::consume_press;
use shardlab_ui::widgets::transient_list::transient_list;
use wasm_bindgen::JsCast;
use web_sys::{Element, KeyboardEvent, MouseEvent, SvgElement};

use crate::log_row::{Cell, LogRow};
use crate::scene::{Group, Scene};
use crate::{banner, majority, newest_leader, replicas};

/// The simulated time between two samples at full speed. An election timeout spans several.
const SAMPLE_INTERVAL_MICROS: u64 = 70_000;

pub(crate) fn group_picture(context: StageContext, cluster: usize) -> AnyView {
    let (player, frame) = (context.player, context.frame(cluster));
    let crashed_leader = watch_crashed_leader(player, cluster);
    let sample = watch_sample(player);
    let scene = watch_scene(player, cluster, frame, crashed_leader, sample);
    let transform = Memo::new(move |_| {
        let Rect { x, y, .. } = frame.get();
        format!("translate({x:.1} {y:.1}) scale({:.3})", scene.read().scale)
    });
    let rows = if context.thumbnail {
        (move || scene.with(still_rows)).into_any()
    } else {
        interactive_rows(player, scene, sample)
    };
    view! {
        <g class="picture raft" data-role="group" transform=move || transform.get()>
            {majority_banner(player, cluster, scene, crashed_leader)}
            <g>{changing_elements(move || scene.read().backdrop.clone())}</g>
            <g data-role="client-trouble">{changing_elements(move || scene.read().client_trouble.clone())}</g>
            {rows}
        </g>
    }
    .into_any()
}

/// The leader before the present one, if it went down in its own term and is still down. A crash
/// erases a replica's role, so only the record of terms can tell.
fn watch_crashed_leader(player: Player, cluster: usize) -> Memo<Option<NodeId>> {
    let replicas = replicas(player);
    Memo::new(move |_| {
        let now = player.snapshot.read().now;
        let (lanes, replicas) = (player.timeline_lanes.read(), replicas.read());
        let present = newest_leader(&replicas, cluster).map_or(u32::MAX, |leader| leader.term);
        let earlier = lanes.terms.iter().filter(|term| {
            term.cluster as usize == cluster && term.from.0 <= now.0 && term.term < present
        });
        let previous = earlier.max_by_key(|term| term.term)?;
        let replica = replicas.iter().find(|replica| replica.id == previous.leader)?;
        (replica.role.is_none() && replica.term == previous.term).then_some(replica.id)
    })
}

/// The number of the current sample, or `None` if the picture follows every revision. Throttled
/// rendering needs no sampling, because it already limits the rate of revisions.
fn watch_sample(player: Player) -> Memo<Option<u64>> {
    Memo::new(move |_| {
        let is_sampled = player.playing.get()
            && !player.auto_speed.get()
            && player.speed_index.get() >= REAL_TIME_INDEX
            && !player.rendering_throttled.get();
        is_sampled.then(|| player.clock.get() / SAMPLE_INTERVAL_MICROS)
    })
}

fn watch_scene(
    player: Player,
    cluster: usize,
    frame: Memo<Rect>,
    crashed_leader: Memo<Option<NodeId>>,
    sample: Memo<Option<u64>>,
) -> Memo<Scene> {
    let (replicas, clients) = (replicas(player), player.watch(view_model::clients));
    let nodes = watch_nodes(player, cluster);
    Memo::new(move |_| {
        if sample.get().is_none() {
            player.revision.track();
        }
        let Rect { width, height, .. } = frame.get();
        let crashed_leader = crashed_leader.get();
        let nodes = nodes.read();
        let (clients, replicas) = (clients.read_untracked(), replicas.read_untracked());
        let group = Group {
            cluster,
            snapshot: &player.snapshot.read_untracked(),
            replicas: &replicas,
            clients: &clients,
            nodes: &nodes,
            crashed_leader,
            highlights: &player.highlights.get().unwrap_or_default(),
            selection: &player.selection.get(),
        };
        Scene::new(&group, Size { width, height })
    })
}

fn majority_banner(
    player: Player,
    cluster: usize,
    scene: Memo<Scene>,
    crashed_leader: Memo<Option<NodeId>>,
) -> AnyView {
    let explanation = player.watch_snapshot(move |snapshot| {
        // The snapshot does not change with a link's loss rate.
        player.revision.track();
        let crashed_leader = crashed_leader.get();
        let replicas = replicas(player).read();
        let mut explanation =
            player.read(|session| majority::explain(session, snapshot, &replicas, cluster));
        if explanation.class == "good"
            && let Some(crashed) =
                replicas.iter().find(|replica| Some(replica.id) == crashed_leader)
            && let Some(leader) = newest_leader(&replicas, cluster)
        {
            let (old, new) = (short_name(&crashed.name), short_name(&leader.name));
            explanation.headline = format!("Leader {old} crashed; {new} was elected");
        }
        explanation
    });
    let name = player.watch_snapshot(move |snapshot| {
        snapshot.clusters.get(cluster).map_or_default(|group| group.name.clone())
    });
    let frame = Memo::new(move |_| scene.read().banner);
    view! {
        <g class="majority" data-role="majority" data-status=move || explanation.read().class>
            {changing_elements(move || banner::shapes(&explanation.get(), &name.get(), frame.get()))}
        </g>
    }
    .into_any()
}

fn interactive_rows(player: Player, scene: Memo<Scene>, sample: Memo<Option<u64>>) -> AnyView {
    let nodes = Memo::new(move |_| scene.read().nodes.clone());
    let logs = transient_list(
        move || scene.read().logs.clone(),
        |log: &LogRow| log.node.clone(),
        move |log| log_row(player, log),
    );
    let countdowns = move || {
        let is_sampled = sample.get().is_some();
        let now = if is_sampled { player.clock.get_untracked() } else { player.render_time() };
        scene.read().countdowns.iter().map(|countdown| countdown.path(now)).collect::<String>()
    };
    view! {
        // A click that reaches the stage clears the selection.
        <g on:click=|event: MouseEvent| event.stop_propagation()>
            <g>{node_boxes(player, move || nodes.get())}</g>
            <path class="raft-countdown" d=countdowns></path>
            <g data-role="logs" role="group" aria-label="Logs">{logs}</g>
            {message_layer(player, nodes, |message| Some(message_label(&message.kind)))}
        </g>
    }
    .into_any()
}

/// Heartbeats have no label, which would cover the arrows most of the time.
fn message_label(kind: &str) -> String {
    if kind.starts_with("heartbeat") { String::new() } else { kind.to_owned() }
}

/// The rows of a thumbnail, which is an image and must not contain buttons.
fn still_rows(scene: &Scene) -> Vec<AnyView> {
    let cards = scene.nodes.iter().map(|card| {
        let class = if card.node.is_down { "picture-node down" } else { "picture-node" };
        view! { <g class=class>{elements(&card.shapes)}</g> }.into_any()
    });
    let logs = scene.logs.iter().map(|log| {
        let cells = Vec::from_iter(log.cells.iter().map(|cell| {
            view! { <g class=cell_class(cell) transform=translate(cell.origin)>{elements(&cell.shapes)}</g> }
        }));
        view! { <g class="log-row">{cells}{elements(&log.shapes)}</g> }.into_any()
    });
    cards.chain(logs).collect()
}

fn cell_class(cell: &Cell) -> String {
    format!("cell {}", cell.state.class())
}

fn translate(origin: Point) -> String {
    format!("translate({} {})", format_px(origin.x), format_px(origin.y))
}

fn log_row(player: Player, log: ReadSignal<LogRow>) -> AnyView {
    let select = move |index: u64| {
        let node = log.with_untracked(|log| log.node.clone());
        player.toggle_selection(SelectedItem::LogEntry { node, index }, /* extend */ false);
    };
    let cells = transient_list(
        move || log.read().cells.clone(),
        |cell: &Cell| cell.index,
        move |cell| log_cell(cell, select),
    );
    let evidence = move || {
        let outline = Shape::rect("log-evidence", log.read().evidence?, 6.0);
        Some(view! { <g data-evidence="">{elements(&[outline])}</g> })
    };
    let name = log.with_untracked(|log| short_name(&log.node).to_owned());
    view! {
        <g class="log-row" data-log=name>
            <g>{changing_elements(move || log.read().shapes.clone())}</g>
            <g>{cells}</g>
            {evidence}
        </g>
    }
    .into_any()
}

fn log_cell(cell: ReadSignal<Cell>, select: impl Fn(u64) + Copy + Send + 'static) -> AnyView {
    let index = cell.with_untracked(|cell| cell.index);
    let is_tab_stop = Memo::new(move |_| cell.read().is_tab_stop);
    let tooltip = leptos::svg::title().child(move || cell.read().description.clone());
    let on_keydown = move |event: KeyboardEvent| {
        if consume_press(&event) {
            select(index);
        } else {
            focus_neighbor(&event, index);
        }
    };
    view! {
        <g class=move || cell.with(cell_class) transform=move || translate(cell.read().origin)
            role="button" tabindex=move || if is_tab_stop.get() { "0" } else { "-1" }
            aria-pressed=move || cell.read().is_selected.to_string() data-index=index
            on:click=move |_| select(index) on:keydown=on_keydown>
            {tooltip}
            {changing_elements(move || cell.read().shapes.clone())}
        </g>
    }
    .into_any()
}

/// Moves the focus from the cell of entry `index` in the direction of an arrow key. In a log that
/// lacks the entry, the last cell takes the focus.
fn focus_neighbor(event: &KeyboardEvent, index: u64) {
    let focused = event_target::<Element>(event);
    let in_other_row = |next_row: fn(&Element) -> Option<Element>| {
        let own_row = focused.closest(".log-row").ok()??;
        let selector = format!("[data-index='{index}'], .cell:last-child");
        let mut rows = std::iter::successors(next_row(&own_row), next_row);
        rows.find_map(|row| row.query_selector(&selector).ok()?)
    };
    let neighbor = match event.key().as_str() {
        "ArrowLeft" => focused.previous_element_sibling(),
        "ArrowRight" => focused.next_element_sibling(),
        "ArrowUp" => in_other_row(Element::previous_element_sibling),
        "ArrowDown" => in_other_row(Element::next_element_sibling),
        _ => return,
    };
    event.prevent_default();
    event.stop_propagation();
    if let Some(neighbor) = neighbor {
        let _ = neighbor.unchecked_into::<SvgElement>().focus();
    }
}
