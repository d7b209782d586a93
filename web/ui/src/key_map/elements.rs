//! Renders the paths and boxes of a scene. Their classes become the attribute `data-kind`, because
//! short names such as `chip` have other styles elsewhere on the page.

use leptos::prelude::*;
use shardlab_layout::key_map::{Action, Mark, Stroke};
use shardlab_layout::palette::hue_color;

use super::Controls;
use crate::player::SelectedItem;

/// A length of the scene in CSS, where `--unit` applies the zoom.
pub(super) fn length(value: f64) -> String {
    format!("calc({value:.1} * var(--unit))")
}

fn color(hue: Option<usize>) -> String {
    hue.map_or_else(|| "var(--text-muted)".to_owned(), hue_color)
}

/// The pattern that fills the arcs whose keys are lost.
pub(super) fn hatching() -> AnyView {
    view! {
        <pattern id="key-map-hatch" width="7" height="7" patternUnits="userSpaceOnUse"
            patternTransform="rotate(45)">
            <rect width="2.5" height="7"></rect>
        </pattern>
    }
    .into_any()
}

pub(super) fn stroke(stroke: ReadSignal<Stroke>) -> AnyView {
    view! {
        <path data-kind=move || stroke.read().class d=move || stroke.read().data.clone() pathLength="1"
            style=("--hue", move || color(stroke.read().hue))></path>
    }
    .into_any()
}

pub(super) fn mark(controls: Controls, mark: ReadSignal<Mark>) -> AnyView {
    let has_action = mark.read_untracked().action.is_some();
    positioned(mark.into(), has_action.then(|| button(controls, mark)))
}

/// Draws a mark. Its `control`, if any, is a transparent element that covers it.
pub(super) fn positioned(mark: Signal<Mark>, control: Option<AnyView>) -> AnyView {
    let offset = mark.read_untracked().entry_offset;
    let entry_offset = format!("{} {}", length(offset.x), length(offset.y));
    view! {
        <div data-kind=move || mark.read().class data-evidence=move || mark.read().is_highlighted
            data-pictogram=move || mark.read().pictogram
            title=move || mark.read().description.clone()
            style=("--hue", move || color(mark.read().hue))
            style=("--entry-offset", entry_offset)
            style:left=move || length(mark.read().frame.x)
            style:top=move || length(mark.read().frame.y)
            style:width=move || length(mark.read().frame.width)
            style:height=move || length(mark.read().frame.height)>
            <span hidden=move || mark.read().text.is_empty()>{move || mark.read().text.clone()}</span>
            <small hidden=move || mark.read().note.is_empty()>{move || mark.read().note.clone()}</small>
            {control}
        </div>
    }
    .into_any()
}

/// The transparent button that performs a mark's action.
fn button(controls: Controls, mark: ReadSignal<Mark>) -> AnyView {
    let node = move || match mark.get().action {
        Some(Action::Select(name)) => Some(name),
        _ => None,
    };
    let press = move |_| match mark.get_untracked().action {
        Some(Action::Select(name)) => {
            controls.player.toggle_selection(SelectedItem::Node(name), false);
        }
        Some(Action::Choose(choice)) => controls.choose(choice),
        None => {}
    };
    view! {
        <button type="button" class="key-map-control" data-node=node on:click=press
            aria-label=move || mark.read().description.clone()></button>
    }
    .into_any()
}
