//! Draws a step's diagram of a real product over the picture of its run.
//!
//! A whole architecture is too much to take in at once, so each part stays faint until the first
//! beat that highlights it.

use leptos::prelude::*;
use shardlab_course::diagram::{DiagramArrow, DiagramBox};
use shardlab_course::{Beat, Section};
use shardlab_layout::palette::hue_color;

/// `None` unless the beat with this index is told on a diagram.
pub(super) fn view(section: &'static Section, beat: usize) -> Option<AnyView> {
    let beats = section.beats();
    let current = *beats.get(beat)?;
    let diagram = section.diagram.as_ref().filter(|diagram| diagram.illustrates(current))?;
    let boxes = diagram
        .boxes
        .iter()
        .map(|component| draw_box(component, emphasis(&component.name, &beats, beat)));
    let arrows =
        diagram.arrows.iter().map(|arrow| draw_arrow(arrow, emphasis(&arrow.part, &beats, beat)));
    let figure = view! {
        <div class="product-diagram" data-role="diagram">
            <figure>
                {boxes.collect_view()}
                {arrows.collect_view()}
                <figcaption>"Diagram"</figcaption>
            </figure>
        </div>
    };
    Some(figure.into_any())
}

/// A part that no beat highlights is plain from the start.
fn emphasis(part: &str, beats: &[Beat<'_>], current: usize) -> &'static str {
    let introduction = beats.iter().position(|beat| beat.highlights(part));
    if beats[current].highlights(part) {
        "highlighted"
    } else if introduction.is_some_and(|introduction| introduction > current) {
        "faint"
    } else {
        "plain"
    }
}

fn percent(value: u8) -> String {
    format!("{value}%")
}

/// A component as a pictogram with its name, or a frame as a card around other components.
fn draw_box(component: &'static DiagramBox, emphasis: &'static str) -> AnyView {
    let [left, top, width, height] = component.at.map(percent);
    let hue = component.shard.map(|shard| hue_color(shard.into()));
    view! {
        <div class="product-box" class:product-frame=component.frame data-emphasis=emphasis
            data-pictogram=component.pictogram.as_deref()
            style:left=left style:top=top style:width=width style:height=height style=("--hue", hue)>
            <b>{component.name.as_str()}</b>
            {component.note.as_deref().map(|note| view! { <small>{note}</small> })}
        </div>
    }
    .into_any()
}

/// The line uses percentages instead of a `viewBox`, which would distort its head.
fn draw_arrow(arrow: &'static DiagramArrow, emphasis: &'static str) -> AnyView {
    let ([x1, y1], [x2, y2]) = (arrow.from.map(percent), arrow.to.map(percent));
    let [left, top] =
        [0, 1].map(|axis| format!("calc({}% / 2 + {}% / 2)", arrow.from[axis], arrow.to[axis]));
    let label = arrow
        .label
        .as_deref()
        .map(|label| view! { <small style:left=left style:top=top>{label}</small> });
    // Arrows of one emphasis have equal heads, so it does not matter whose marker an ID finds.
    let head = format!("arrowhead-{emphasis}");
    let head_url = format!("url(#{head})");
    view! {
        <div class="product-arrow" data-emphasis=emphasis>
            <svg aria-hidden="true">
                <marker id=head markerWidth="5" markerHeight="5" refX="4.5" refY="2.5" orient="auto">
                    <path d="M0 0L5 2.5L0 5Z"></path>
                </marker>
                <line x1=x1 y1=y1 x2=x2 y2=y2 marker-end=head_url></line>
            </svg>
            {label}
        </div>
    }
    .into_any()
}
