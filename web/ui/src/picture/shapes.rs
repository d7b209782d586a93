//! Renders the zones, nodes and shard replicas of a `Scene` as SVG.
//!
//! The scene is rebuilt several times a second, and replacing an element would drop its keyboard
//! focus. Each node and tile is therefore created once, under a stable key, and receives its
//! current state through a signal.

use leptos::prelude::*;
use shardlab_layout::picture::CHAR_WIDTH;
use shardlab_layout::picture::grid::{HEADER_HEIGHT, LINE_HEIGHT, MARGIN};
use shardlab_layout::picture::model::{Note, Tone};
use shardlab_layout::picture::scene::{NodeBox, ReplicaStyle, Scene, Tile, TileKey, Zone};
use shardlab_layout::point::{Rect, format_px};
use shardlab_layout::unit;
use web_sys::{KeyboardEvent, MouseEvent};

use super::Picture;
use crate::player::SelectedItem;
use crate::subscriptions::unsubscribe_on_cleanup;
use crate::views::display::short_name;
use crate::widgets::keyboard::consume_press;
use crate::widgets::transient_list::transient_list;

const TEXT_INSET: f64 = 5.0;
/// The distance from the top of a tile to the baseline of its heading.
const BASELINE: f64 = 15.0;

pub(super) fn rect(class: &'static str, frame: Rect) -> AnyView {
    let [x, y, width, height] = [frame.x, frame.y, frame.width, frame.height].map(format_px);
    view! { <rect class=class x=x y=y width=width height=height rx="4"></rect> }.into_any()
}

pub(super) fn text(class: &str, x: f64, y: f64, content: String) -> AnyView {
    let class = class.to_owned();
    view! { <text class=class x=format_px(x) y=format_px(y)>{content}</text> }.into_any()
}

fn tooltip(content: String) -> AnyView {
    leptos::svg::title().child(content).into_any()
}

pub(super) fn zones(scene: Memo<Scene>) -> AnyView {
    let zones = Memo::new(move |_| scene.read().zones.clone());
    let zone = |Zone { name, frame }: Zone| {
        let name = unit::truncate(name, frame.width / CHAR_WIDTH);
        [
            rect("picture-zone", frame),
            text("centered", frame.center().x, frame.y + frame.height - 8.0, name),
        ]
    };
    (move || zones.get().into_iter().flat_map(zone).collect_view()).into_any()
}

pub(super) fn nodes(picture: Picture, scene: Memo<Scene>) -> AnyView {
    let key = |node_box: &NodeBox| node_box.node.name.clone();
    transient_list(move || scene.read().nodes.clone(), key, move |state| node(picture, state))
}

fn node(Picture { player, .. }: Picture, state: ReadSignal<NodeBox>) -> AnyView {
    let name = state.get_untracked().node.name;
    let item = move || SelectedItem::Node(state.read().node.name.clone());
    let aria_pressed = move || {
        unsubscribe_on_cleanup();
        player.is_selected(&item()).to_string()
    };
    let select = move |extend| player.toggle_selection(untrack(item), extend);
    let on_keydown = move |event: KeyboardEvent| {
        if consume_press(&event) {
            select(event.shift_key());
        }
    };
    view! {
        <g class="picture-node" class:down=move || state.read().node.is_down
            data-role=move || state.read().role data-node=name role="button" tabindex="0"
            aria-pressed=aria_pressed
            on:click=move |event: MouseEvent| select(event.shift_key())
            on:keydown=on_keydown>
            {move || state.with(node_shapes)}
        </g>
    }
    .into_any()
}

fn node_shapes(state: &NodeBox) -> Vec<AnyView> {
    let NodeBox { node, port, role, note: Note { text: note, .. }, .. } = state;
    let mut shapes =
        vec![tooltip(format!("{}, {role} {note}", node.name)), rect("picture-box", port.frame)];
    shapes.extend(if port.is_front { front_labels(state) } else { machine_labels(state) });
    if node.is_cut_off {
        let Rect { x, y, width, height } = port.frame;
        let (width, height) = (width + 2.0 * MARGIN, height + 2.0 * MARGIN);
        shapes.push(rect("picture-fence", Rect { x: x - MARGIN, y: y - MARGIN, width, height }));
    }
    shapes
}

/// The name of a client or service, centered above its note.
fn front_labels(state: &NodeBox) -> [AnyView; 2] {
    let NodeBox { node, port, is_leader, note: Note { tone, text: note }, .. } = state;
    let (center, max_chars) = (port.frame.center(), port.frame.width / CHAR_WIDTH);
    let name = unit::truncate(short_name(&node.name).to_owned(), max_chars);
    let note = if !*is_leader {
        note.clone()
    } else if note.is_empty() {
        "★ leader".to_owned()
    } else {
        format!("★{note}")
    };
    let name_y = center.y + if note.is_empty() { 4.0 } else { -3.0 };
    let class = format!("centered {}", tone.class());
    [
        text("centered strong", center.x, name_y, name),
        text(&class, center.x, center.y + 11.0, unit::truncate(note, max_chars)),
    ]
}

/// A machine's name and note, at the two ends of its header.
fn machine_labels(state: &NodeBox) -> [AnyView; 2] {
    let NodeBox { node, port, note: Note { tone, text: note }, .. } = state;
    let (Rect { x, y, width, .. }, name) = (port.frame, short_name(&node.name));
    let max_chars = (width - 3.0 * TEXT_INSET) / CHAR_WIDTH - name.len() as f64;
    // A note that does not fit is dropped, or shrinks to a symbol if it reports a problem.
    let note = match tone {
        _ if note.chars().count() as f64 <= max_chars => note.as_str(),
        Tone::Neutral => "",
        _ if node.is_down => "×",
        _ => "!",
    };
    let (class, y) = (format!("trailing {}", tone.class()), y + HEADER_HEIGHT - 8.0);
    [
        text("strong", x + TEXT_INSET, y, name.to_owned()),
        text(&class, x + width - TEXT_INSET, y, note.to_owned()),
    ]
}

fn replica_class(
    base: &str,
    ReplicaStyle { hue, role, tone, is_selected }: ReplicaStyle,
) -> String {
    let selected = if is_selected { " selected" } else { "" };
    format!("{base} picture-hue-{hue} {} {}{selected}", role.name(), tone.class())
}

pub(super) fn replicas(picture: Picture, scene: Memo<Scene>) -> AnyView {
    let key = |tile: &Tile| tile.key.clone();
    let tiles =
        transient_list(move || scene.read().tiles.clone(), key, move |state| tile(picture, state));
    let dots = Memo::new(move |_| scene.read().dots.clone());
    let dot_path = |(style, path): (ReplicaStyle, String)| {
        view! { <path class=replica_class("picture-dots", style) d=path></path> }
    };
    view! {
        {tiles}
        {move || dots.get().into_iter().map(dot_path).collect_view()}
        <path class="picture-load" d=move || scene.read().load_bars.clone()></path>
    }
    .into_any()
}

fn tile(picture: Picture, tile: ReadSignal<Tile>) -> AnyView {
    let TileKey { group, shard, .. } = tile.get_untracked().key;
    let toggle = move || {
        let Tile { key, style, .. } = tile.get_untracked();
        picture.chosen_shard.set((!style.is_selected).then_some(key.shard));
    };
    let on_keydown = move |event: KeyboardEvent| {
        if consume_press(&event) {
            toggle();
        }
    };
    view! {
        <g class=move || replica_class("picture-replica", tile.read().style) role="button"
            data-role=move || tile.read().is_representative.then_some("shard")
            data-shard=shard data-group=group
            tabindex=move || if tile.read().is_representative { "0" } else { "-1" }
            aria-pressed=move || tile.read().style.is_selected.to_string()
            on:click=move |_| toggle() on:keydown=on_keydown>
            {move || tile_shapes(tile.get())}
        </g>
    }
    .into_any()
}

fn tile_shapes(Tile { frame, heading, load, details, description, .. }: Tile) -> Vec<AnyView> {
    let (x, y) = (frame.x + TEXT_INSET, frame.y + BASELINE);
    let mut shapes = vec![
        tooltip(description),
        rect("", frame),
        text("strong", x, y, heading),
        text("trailing", frame.x + frame.width - TEXT_INSET, y, load),
    ];
    for (line, note) in (1..).zip(details) {
        shapes.push(text(note.tone.class(), x, y + f64::from(line) * LINE_HEIGHT, note.text));
    }
    shapes
}
