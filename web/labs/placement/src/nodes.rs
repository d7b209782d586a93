//! The interactive nodes of a placement: one mark each, or a single control if there are too many.

use leptos::either::Either;
use leptos::prelude::*;
use shardlab_lab_placement::view_model::SurveyFact;
use shardlab_layout::{ring, unit};
use shardlab_ui::cluster::pointer;
use shardlab_ui::player::Chosen;
use shardlab_ui::widgets::keys::walk;
use web_sys::{KeyboardEvent, MouseEvent};

use crate::picture::{self, boxes, by_hue};
use crate::plan::{Plan, hue};
use crate::{Desk, Layout, full_name, redraw, select};

#[component]
pub fn Nodes(desk: Desk, layout: Memo<Option<Layout>>) -> impl IntoView {
    let crowded = select(layout, move |fact, _| desk.is_crowded(fact));
    let count = select(layout, |_, plan| if plan.zoom > 1.0 { 0 } else { plan.marks.len() });
    let marks = Memo::new(move |_| if crowded.get() { 0 } else { count.get() });
    let static_crowd = move || view! { <g class="survey-crowd">{redraw(layout, crowd_bars)}</g> };
    view! {
        <Show when=move || crowded.get()>
            <Show when=move || !desk.small && count.get() != 0 fallback=static_crowd>
                <Crowd desk=desk layout=layout />
            </Show>
        </Show>
        <For each=move || 0..marks.get() key=|index| *index let:index>
            <NodeMark desk=desk layout=layout index=index />
        </For>
    }
}

#[derive(Default, PartialEq)]
struct Mark {
    name: String,
    full_name: String,
    hue: String,
    summary: String,
    /// The node gained keys in the last change and is large enough to show it.
    highlighted: bool,
}

impl Mark {
    fn new(fact: &SurveyFact, plan: &Plan, index: usize) -> Option<Self> {
        let (node, frame) = (fact.nodes.get(index)?, plan.marks.get(index)?);
        let keys = unit::grouped(u64::from(node.keys));
        let share = unit::percent(f64::from(node.share) / 1e6);
        Some(Self {
            name: node.name.clone(),
            full_name: full_name(fact, &node.name),
            hue: hue(node.node),
            summary: format!("{keys} keys, {share} of all places"),
            highlighted: frame.width > 14.0 && fact.pairs.iter().any(|pair| pair.1 == node.name),
        })
    }

    fn selection(&self) -> Chosen {
        Chosen::Node(self.full_name.clone())
    }
}

/// A node that can be selected, or dragged off the picture to remove it.
#[component]
fn NodeMark(desk: Desk, layout: Memo<Option<Layout>>, index: usize) -> impl IntoView {
    let Desk { player, hand, small, .. } = desk;
    let mark = select(layout, move |fact, plan| Mark::new(fact, plan, index).unwrap_or_default());
    let selected = Memo::new(move |_| player.is_chosen(&mark.with(Mark::selection)));
    let class = move || {
        let chosen = if selected.get() { " chosen" } else { "" };
        let moved = if mark.read().highlighted { " moved" } else { "" };
        format!("node survey-node{chosen}{moved}")
    };
    let hue = move || mark.read().hue.clone();
    let shape = redraw(layout, move |fact, plan| {
        plan.marks.get(index).map(|frame| picture::node(fact, plan, index, *frame))
    });
    if small {
        return Either::Left(view! { <g class=class style=("--hue", hue)>{shape}</g> });
    }
    let name = move || mark.with(Mark::selection).write();
    let choose = move |extend| player.choose(mark.with_untracked(Mark::selection), extend);
    let on_click = move |event: MouseEvent| {
        event.stop_propagation();
        if !hand.was_drag() {
            choose(event.shift_key() || event.ctrl_key() || event.meta_key());
        }
    };
    let on_keydown = move |event: KeyboardEvent| {
        if matches!(event.key().as_str(), "Enter" | " ") {
            event.prevent_default();
            event.stop_propagation();
            choose(event.shift_key());
        }
    };
    Either::Right(view! {
        <g
            class=class
            data-role="survey-node"
            data-node=name
            role="button"
            tabindex="0"
            aria-pressed=move || selected.get().to_string()
            style=("--hue", hue)
            on:click=on_click
            on:keydown=on_keydown
            on:pointerdown=move |event| hand.take(&event, format!("leave {}", mark.read_untracked().name), true)
            on:pointermove=move |event| hand.follow(&event)
            on:pointerup=move |_| hand.drop(player)
        >
            <title>{move || format!("{}, {}", name(), mark.read().summary)}</title>
            {shape}
        </g>
    })
}

/// The bars of all nodes, merged into one path per hue.
fn crowd_bars(fact: &SurveyFact, plan: &Plan) -> impl IntoView + use<> {
    let hue_of = |index: usize| fact.nodes[index].node.0 as usize % ring::HUES;
    by_hue("survey-bar", &|hue| boxes(&plan.marks, |index| hue_of(index) == hue))
}

/// Many nodes as a single tab stop, in which the arrow keys move the selection.
#[component]
fn Crowd(desk: Desk, layout: Memo<Option<Layout>>) -> impl IntoView {
    let player = desk.player;
    let names = select(layout, |fact, _| {
        fact.nodes.iter().map(|node| full_name(fact, &node.name)).collect::<Vec<_>>()
    });
    let selected = Memo::new(move |_| {
        names.read().iter().position(|name| player.is_chosen(&Chosen::Node(name.clone())))
    });
    let label = select(layout, |fact, _| format!("Nodes {}", fact.name));
    let description = select(layout, move |fact, _| {
        let node = fact.nodes.get(selected.get()?)?;
        let keys = unit::grouped(u64::from(node.keys));
        Some(format!("{}, {keys} keys", full_name(fact, &node.name)))
    });
    let outline = redraw(layout, move |_, plan| {
        let bar = *plan.marks.get(selected.get()?)?;
        Some(view! { <path class="crowd-chosen" d=boxes(&[bar], |_| true)></path> })
    });
    let choose = move |index: Option<usize>, extend| {
        if let Some(name) = names.with_untracked(|names| names.get(index?).cloned()) {
            player.choose(Chosen::Node(name), extend);
        }
    };
    let on_click = move |event: MouseEvent| {
        event.stop_propagation();
        let nearest = layout.with_untracked(|layout| {
            let (marks, at) = (&layout.as_ref()?.plan.marks, pointer(&event)?);
            let distances = marks.iter().map(|frame| frame.center().distance(at)).enumerate();
            distances.min_by(|a, b| a.1.total_cmp(&b.1)).map(|(index, _)| index)
        });
        choose(nearest, event.shift_key());
    };
    let on_keydown = move |event: KeyboardEvent| {
        choose(walk(&event, selected.get_untracked(), names.with_untracked(Vec::len)), false);
    };
    view! {
        <g
            class="survey-crowd"
            data-role="survey-crowd"
            role="slider"
            tabindex="0"
            aria-label=label
            aria-valuemin="1"
            aria-valuemax=move || names.with(Vec::len)
            aria-valuenow=move || selected.get().map_or(0, |index| index + 1)
            aria-valuetext=move || description.get().unwrap_or_else(|| "none is chosen".to_owned())
            on:click=on_click
            on:keydown=on_keydown
        >
            {redraw(layout, crowd_bars)}
            {outline}
        </g>
    }
}
