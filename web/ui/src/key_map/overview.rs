//! Draws the [overview](shardlab_layout::key_map::overview) of each cluster on the stage.

use std::collections::BTreeMap;

use leptos::prelude::*;
use shardlab_layout::key_map::overview::{Areas, Diagram, Focus, MAX_SEPARATE_MACHINES, Overview};
use shardlab_layout::key_map::zoom::{circle_fraction, nearest};
use shardlab_layout::key_map::{KeyMap, PlacedKey};
use shardlab_layout::picture::model::ClusterModel;
use shardlab_layout::picture::shape::inset;
use shardlab_layout::point::{Rect, format_px};
use web_sys::{KeyboardEvent, MouseEvent, PointerEvent, WheelEvent};

use super::key_navigation::key_navigator;
use super::links::link_targets;
use super::zoom::{TouchPhase, Zoom, track_pinch, zoom_controls, zoom_on_wheel};
use super::{elements, statuses};
use crate::cluster::pointer_position;
use crate::lab::{StageContext, StageLayers};
use crate::picture::{Picture, changing_elements, delivered_flows, draw_thumbnail};
use crate::player::{Player, SelectedItem};
use crate::views::display::short_name;
use crate::widgets::keyboard::navigate_index;
use crate::widgets::transient_list::transient_list;

/// The zoom buttons would cover too much of a smaller ring.
const MIN_WIDTH_FOR_ZOOM_BUTTONS: f64 = 140.0;

/// The state that the pictures of one stage share.
#[derive(Clone, Copy)]
struct Stage {
    context: StageContext,
    zoom: Zoom,
    /// The area of each cluster's ring. The first one has the zoom buttons.
    rings: RwSignal<BTreeMap<usize, Rect>>,
}

/// The stage of a lab whose function `watch` describes the cluster with a given index.
pub fn stage(context: StageContext, watch: fn(Player, usize) -> Memo<Overview>) -> StageLayers {
    let stage = Stage { context, zoom: Zoom::default(), rings: RwSignal::default() };
    let first_ring = Memo::new(move |_| {
        let rings = stage.rings.read();
        context.clusters.read().iter().find_map(|cluster| rings.get(cluster).copied())
    });
    let drawing = view! {
        <For each=move || context.clusters.get() key=|cluster| *cluster
            children=move |cluster| picture(stage, cluster, watch(context.player, cluster)) />
    };
    let overlay = view! {
        <Show when=move || !context.thumbnail && first_ring.read().is_some()>
            {zoom_controls(stage.zoom.level, first_ring)}
        </Show>
    };
    StageLayers { drawing: drawing.into_any(), overlay: overlay.into_any() }
}

fn picture(stage: Stage, cluster: usize, overview: Memo<Overview>) -> AnyView {
    let StageContext { player, thumbnail, .. } = stage.context;
    let frame = stage.context.frame(cluster);
    let areas = Memo::new(move |_| {
        let (frame, overview) = (frame.get(), overview.read());
        if thumbnail {
            Areas::thumbnail(inset(frame, 8.0, 8.0), &overview)
        } else {
            Areas::new(frame, &overview)
        }
    });
    let followed = Memo::new(move |_| {
        let name = player.lookup_key.get();
        (!thumbnail && !name.is_empty())
            .then(|| locate(player, cluster, &overview.read().map, name))?
    });
    let is_simulated = Memo::new(move |_| overview.read().is_simulated);
    let traffic = Memo::new(move |_| {
        player.coarse_revision.track();
        let flows = if thumbnail { Vec::new() } else { player.read(delivered_flows) };
        ClusterModel { flows, ..ClusterModel::default() }
    });
    let picture = Picture::new(player, cluster, traffic);
    let scene = Memo::new(move |_| {
        let (zoom, key, areas) = (stage.zoom.level.get(), followed.get(), areas.get());
        let (nodes, flows) = (picture.nodes().get(), traffic.get().flows);
        overview.read().scene(&nodes, &flows, Focus { zoom, key: key.as_ref() }, &areas)
    });
    let diagram = diagram(stage, cluster, overview, areas, followed);
    if thumbnail {
        return view! { <g class="picture key-overview">{diagram}{draw_thumbnail(scene)}</g> }
            .into_any();
    }
    let owner = move || {
        let owner = followed.read().as_ref()?.primary()?;
        Some(overview.read_untracked().map.node_name(owner).to_owned())
    };
    view! {
        <g class="picture key-overview" data-role="key-overview" data-cluster=cluster data-owner=owner>
            {diagram}
            <Show when=move || !overview.read().map.keys.is_empty()>
                {key_navigator(player, overview, followed, frame)}
            </Show>
            <g>{link_targets(player, scene)}</g>
            {picture.draw(scene, is_simulated.into())}
            <Show when=move || { overview.read().machines.len() > MAX_SEPARATE_MACHINES }>
                {machine_slider(player, overview, areas)}
            </Show>
        </g>
    }
    .into_any()
}

/// Looks a key up in the cluster itself, because the map has only a sample of the keys.
fn locate(player: Player, cluster: usize, map: &KeyMap, name: String) -> Option<PlacedKey> {
    let lookups = player.read(|session| session.locate_key(&name));
    let mut locations = lookups.into_iter().filter_map(|lookup| lookup.location);
    let location = locations.find(|location| location.cluster == cluster)?;
    let owners =
        location.owner.iter().chain(&location.other_replicas).filter_map(|owner| {
            Some(map.nodes.iter().find(|node| node.name == short_name(owner))?.id)
        });
    Some(PlacedKey {
        name,
        position: location.position,
        owners: owners.collect(),
        ..PlacedKey::default()
    })
}

/// The indexes in `map.nodes` of the selected machines.
fn selected_nodes(player: Player, map: &KeyMap) -> Vec<usize> {
    let selection = player.selection.read();
    let indexes = selection.iter().filter_map(|item| match item {
        SelectedItem::Node(name) => map.nodes.iter().position(|node| node.full_name == *name),
        _ => None,
    });
    indexes.collect()
}

/// The strategy's diagram. A ring can be zoomed, and pointing at it follows the nearest key.
fn diagram(
    stage: Stage,
    cluster: usize,
    overview: Memo<Overview>,
    areas: Memo<Areas>,
    followed: Memo<Option<PlacedKey>>,
) -> AnyView {
    let Stage { context: StageContext { player, thumbnail, .. }, zoom, rings } = stage;
    let statuses = player.watch_snapshot(statuses);
    let area = Memo::new(move |_| areas.get().diagram);
    let diagram: Memo<Diagram> = Memo::new(move |_| {
        let (key, area, overview) = (followed.get(), area.get(), overview.read());
        let focus = Focus { zoom: zoom.level.get(), key: key.as_ref() };
        overview.diagram(&statuses.read(), &selected_nodes(player, &overview.map), focus, area)
    });
    let center = Memo::new(move |_| diagram.read().ring.map(|ring| ring.center));
    Effect::new(move || {
        let (has_ring, area) = (center.get().is_some(), area.get());
        if has_ring && area.width >= MIN_WIDTH_FOR_ZOOM_BUTTONS {
            rings.write().insert(cluster, area);
        } else {
            rings.write().remove(&cluster);
        }
    });
    let on_touch = move |event: &PointerEvent, phase| {
        if let Some(center) = center.get_untracked() {
            track_pinch(zoom, center, event, phase);
        }
    };
    let on_release = move |event: PointerEvent| on_touch(&event, TouchPhase::Released);
    let on_move = move |event: PointerEvent| {
        on_touch(&event, TouchPhase::Pressed);
        let Some((center, pointer)) = center.get_untracked().zip(pointer_position(&event)) else {
            return;
        };
        let position = (circle_fraction(pointer, center) * u64::MAX as f64) as u64;
        let name = overview.with_untracked(|Overview { map, .. }| {
            Some(map.keys[nearest(map.keys.iter().map(|key| key.position), position)?].name.clone())
        });
        if let Some(name) = name.filter(|name| *player.lookup_key.read_untracked() != *name) {
            player.lookup_key.set(name);
        }
    };
    let on_wheel = move |event: WheelEvent| {
        if let Some(center) = center.get_untracked() {
            zoom_on_wheel(zoom, center, &event);
        }
    };
    let strokes = transient_list(
        move || diagram.read().strokes.clone(),
        |stroke| stroke.id.clone(),
        elements::stroke,
    );
    let px = move |length: fn(Rect) -> f64| move || format_px(length(area.get()));
    // A nested drawing clips a zoomed ring to its area.
    let view_box = move || {
        area.with(|Rect { x, y, width, height }| format!("{x:.1} {y:.1} {width:.1} {height:.1}"))
    };
    view! {
        <svg class="key-diagram" class:zoomed=move || !zoom.level.get().is_whole() viewBox=view_box aria-hidden="true"
            x=px(|area| area.x) y=px(|area| area.y) width=px(|area| area.width) height=px(|area| area.height)>
            <g class="key-map"><g class="key-map-canvas">{elements::hatching()}{strokes}</g></g>
            <g>{changing_elements(move || diagram.read().shapes.clone())}</g>
            <Show when=move || !thumbnail && center.read().is_some()>
                <rect class="picture-hit-area" data-role="ring"
                    x=px(|area| area.x) y=px(|area| area.y) width=px(|area| area.width) height=px(|area| area.height)
                    on:pointerdown=move |event| on_touch(&event, TouchPhase::Pressed) on:pointermove=on_move
                    on:pointerup=on_release on:pointercancel=on_release on:pointerleave=on_release on:wheel=on_wheel
                ></rect>
            </Show>
        </svg>
    }
    .into_any()
}

/// Merged bars have no elements that could take a click or the focus, so one rectangle takes both.
fn machine_slider(player: Player, overview: Memo<Overview>, areas: Memo<Areas>) -> AnyView {
    let count = move || overview.read().machines.len();
    let selected = Memo::new(move |_| {
        let overview = overview.read();
        let index = *selected_nodes(player, &overview.map).first()?;
        overview.machines.iter().position(|machine| machine.index == index)
    });
    let name_at = move |position: usize| {
        overview.with_untracked(|Overview { map, machines, .. }| {
            Some(map.nodes[machines.get(position)?.index].full_name.clone())
        })
    };
    let select = move |position: Option<usize>, extend: bool| {
        if let Some(name) = position.and_then(name_at) {
            player.toggle_selection(SelectedItem::Node(name), extend);
        }
    };
    let on_click = move |event: MouseEvent| {
        event.stop_propagation();
        let Rect { x, width, .. } = areas.get_untracked().machines;
        let share = pointer_position(&event).map(|pointer| (pointer.x - x) / width);
        select(share.map(|share| (share * untrack(count) as f64) as usize), event.shift_key());
    };
    let on_keydown = move |event: KeyboardEvent| {
        select(
            navigate_index(&event, selected.get_untracked(), untrack(count)),
            /* extend */ false,
        );
    };
    let marker = move || {
        let Rect { x, y, width, height } = areas.get().machines;
        Some(format!(
            "M{:.1} {y:.1}v{height:.1}",
            x + width * (selected.get()? as f64 + 0.5) / count() as f64
        ))
    };
    let px = move |length: fn(Rect) -> f64| move || format_px(length(areas.get().machines));
    view! {
        <path class="key-owner" d=marker></path>
        <rect class="picture-hit-area key-machines" data-role="machines" role="slider" tabindex="0"
            aria-label="Machines" aria-valuemin="1" aria-valuemax=count
            aria-valuenow=move || selected.get().map_or(1, |position| position + 1)
            aria-valuetext=move || selected.get().and_then(name_at).unwrap_or_else(|| "no machine selected".to_owned())
            x=px(|area| area.x) y=px(|area| area.y) width=px(|area| area.width) height=px(|area| area.height)
            on:click=on_click on:keydown=on_keydown
        ></rect>
    }
    .into_any()
}
