//! Renders the rows, nodes and replicas of a `Scene` as SVG.
//!
//! The scene is rebuilt several times a second, and replacing an element would drop its keyboard
//! focus. Each row and node is therefore created once, under a stable key, and receives its current
//! state through a signal.

use leptos::prelude::*;
use shardlab_layout::picture::scene::{Card, NodeBox, Row, Scene};
use shardlab_layout::picture::shape::Shape;
use shardlab_layout::point::format_px;
use wasm_bindgen::JsCast;
use web_sys::{Element, KeyboardEvent, MouseEvent, SvgElement};

use super::Picture;
use crate::player::{Player, SelectedItem, Target};
use crate::subscriptions::unsubscribe_on_cleanup;
use crate::widgets::keyboard::consume_press;
use crate::widgets::transient_list::{positional_list, transient_list};

fn element(shape: Shape) -> AnyView {
    match shape {
        Shape::Rect { class, frame, radius } => {
            let [x, y, width, height, rx] =
                [frame.x, frame.y, frame.width, frame.height, radius].map(format_px);
            view! { <rect class=class x=x y=y width=width height=height rx=rx></rect> }.into_any()
        }
        Shape::Text { class, baseline, content } => {
            let [x, y] = [baseline.x, baseline.y].map(format_px);
            view! { <text class=class x=x y=y>{content}</text> }.into_any()
        }
        Shape::Path { class, data } => view! { <path class=class d=data></path> }.into_any(),
        Shape::Line { class, data, width } => {
            view! { <path class=class d=data stroke-width=format_px(width)></path> }.into_any()
        }
    }
}

/// The SVG elements for shapes. Their styles apply inside an element of class `picture`.
#[must_use]
pub fn elements(shapes: &[Shape]) -> Vec<AnyView> {
    shapes.iter().cloned().map(element).collect()
}

/// Like [`elements`], for shapes that change during playback.
///
/// Rerendering an element sets all of its attributes again, and the browser then restyles it and
/// lays out its text. Usually only a few figures of a picture have changed, so each position in the
/// list has its own signal, and the other elements are left alone.
pub fn changing_elements(shapes: impl Fn() -> Vec<Shape> + Send + 'static) -> AnyView {
    positional_list(shapes, |shape| (move || element(shape.get())).into_any())
}

fn tooltip(description: impl Fn() -> String + Send + 'static) -> AnyView {
    leptos::svg::title().child(description).into_any()
}

/// Shapes that take no input. They are redrawn only if they have changed.
pub(super) fn layer(scene: Memo<Scene>, select: fn(&Scene) -> Vec<Shape>) -> AnyView {
    let shapes = Memo::new(move |_| scene.with(select));
    view! { <g class="picture-layer">{changing_elements(move || shapes.get())}</g> }.into_any()
}

pub(super) fn cells(scene: &Scene) -> Vec<Shape> {
    scene.cells.clone().into_iter().map(|(class, data)| Shape::Path { class, data }).collect()
}

/// A row with its state as a control.
#[derive(Clone, PartialEq)]
struct RowControl {
    row: Row,
    is_selected: bool,
    /// A low row still takes clicks, but the shard menu replaces it for touch and keyboard.
    is_button: bool,
}

pub(super) fn rows(picture: Picture, scene: Memo<Scene>) -> AnyView {
    let controls = move || {
        let (chosen, scene) = (picture.chosen_shard.get(), scene.read());
        let control = |row: &Row| RowControl {
            row: row.clone(),
            is_selected: chosen.as_ref() == Some(&row.shard),
            is_button: !scene.is_dense,
        };
        scene.rows.iter().map(control).collect::<Vec<_>>()
    };
    let key = |control: &RowControl| control.row.shard.clone();
    transient_list(controls, key, move |state| row(picture, state))
}

fn row(picture: Picture, state: ReadSignal<RowControl>) -> AnyView {
    let toggle = move || {
        let RowControl { row, is_selected, .. } = state.get_untracked();
        picture.chosen_shard.set((!is_selected).then_some(row.shard));
    };
    let on_keydown = move |event: KeyboardEvent| {
        if consume_press(&event) {
            toggle();
        }
    };
    let class = move || {
        let state = state.read();
        format!(
            "picture-row {}{}",
            state.row.class,
            if state.is_selected { " selected" } else { "" }
        )
    };
    let aria_pressed =
        move || state.with(|state| state.is_button.then(|| state.is_selected.to_string()));
    let number = state.get_untracked().row.shard.trim_start_matches('s').parse().ok();
    let is_highlighted =
        move || number.is_some_and(|number| picture.player.is_highlighted(&Target::Shard(number)));
    view! {
        <g class=class data-role="shard" data-shard=state.get_untracked().row.shard
            data-evidence=is_highlighted
            data-group=move || state.read().row.group.clone()
            role=move || state.read().is_button.then_some("button")
            tabindex=move || state.read().is_button.then_some("0")
            aria-pressed=aria_pressed on:click=move |_| toggle() on:keydown=on_keydown>
            {tooltip(move || state.read().row.description.clone())}
            {changing_elements(move || state.read().row.shapes.clone())}
        </g>
    }
    .into_any()
}

/// Draws machines and clients as buttons that select their node, which is also how the fault bar
/// receives its target.
pub fn node_boxes(
    player: Player,
    boxes: impl Fn() -> Vec<NodeBox> + Send + Sync + 'static,
) -> AnyView {
    let key = |node_box: &NodeBox| node_box.node.name.clone();
    transient_list(boxes, key, move |state| node(player, state))
}

fn node(player: Player, state: ReadSignal<NodeBox>) -> AnyView {
    let name = state.get_untracked().node.name;
    let target = Target::Node(name.clone());
    let item = move || SelectedItem::Node(state.read().node.name.clone());
    let aria_pressed = move || {
        unsubscribe_on_cleanup();
        player.is_selected(&item()).to_string()
    };
    let select = move |extend| player.toggle_selection(untrack(item), extend);
    let on_keydown = move |event: KeyboardEvent| {
        if consume_press(&event) {
            select(event.shift_key());
        } else {
            focus_neighbor(&event);
        }
    };
    let cards = positional_list(
        move || state.read().cards.clone(),
        move |replica| card(replica, state.read_untracked().node.name.clone()),
    );
    view! {
        <g class="picture-node" class:down=move || state.read().node.is_down
            data-role=move || state.read().role data-node=name role="button"
            data-evidence=move || player.is_highlighted(&target)
            data-state=move || state.read().state
            data-leads=move || state.read().led_shards.join(" ")
            tabindex=move || if state.read().is_tab_stop { "0" } else { "-1" }
            aria-pressed=aria_pressed
            on:click=move |event: MouseEvent| select(event.shift_key())
            on:keydown=on_keydown>
            {tooltip(move || state.read().description.clone())}
            {changing_elements(move || state.read().shapes.clone())}
            {cards}
        </g>
    }
    .into_any()
}

/// Moves the focus to the previous or next node if the key is a horizontal arrow.
fn focus_neighbor(event: &KeyboardEvent) {
    let focused = event_target::<Element>(event);
    let neighbor = match event.key().as_str() {
        "ArrowLeft" => focused.previous_element_sibling(),
        "ArrowRight" => focused.next_element_sibling(),
        _ => return,
    };
    event.prevent_default();
    event.stop_propagation();
    if let Some(neighbor) = neighbor {
        let _ = neighbor.unchecked_into::<SvgElement>().focus();
    }
}

fn card(card: ReadSignal<Card>, machine: String) -> AnyView {
    view! {
        <g class=move || format!("picture-replica {}", card.read().class)
            data-replica=move || card.read().shard.clone() data-machine=machine>
            {tooltip(move || card.read().description.clone())}
            {changing_elements(move || card.read().shapes.clone())}
        </g>
    }
    .into_any()
}
