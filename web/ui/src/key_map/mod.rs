//! The picture of key placement, which the placement and ring labs share.
//!
//! `shardlab_layout::key_map` positions everything. This module collects what the layout of the
//! [close-up](crate::closeup) needs from the player, and `elements` and `slider` turn the resulting
//! scene into HTML. `overview` draws the same diagram on the stage, where the user can `zoom`, step
//! through the keys (`key_navigation`) and select `links`.

mod elements;
mod key_navigation;
mod links;
mod overview;
mod slider;
mod zoom;

pub use overview::stage;

use shardlab_layout::palette::hue_color;
use shardlab_runtime::scenario::{Assertion, Comparison, Expectation, Expected};
use std::collections::BTreeMap;

use leptos::html;
use leptos::prelude::*;
use shardlab_layout::key_map::{
    Choice, Input, KeyMap, OPTIONAL_PARTS, Scene, Subject, key_hue, lay_out,
};
use shardlab_layout::picture::model::{Note, Tone};
use shardlab_runtime::scenario::evidence::Target;

use crate::closeup::{CloseupOptions, PictureInputs, publish_name_colors};
use crate::player::Player;
use crate::player::session::{MemberStatus, PowerState, Role, Session, Snapshot};
use crate::views::display::status_label;
use crate::widgets::measure::use_element_size;
use crate::widgets::transient_list::transient_list;

/// A lab's function that describes the cluster with the given index.
pub type ReadKeyMap = fn(&Session, usize) -> Option<KeyMap>;

/// The handles through which the picture's elements act on the page.
#[derive(Clone, Copy)]
struct Controls {
    player: Player,
    inputs: StoredValue<PictureInputs>,
    canvas: NodeRef<html::Div>,
    scene: Memo<Scene>,
}

impl Controls {
    /// Sets one item of an input. An unchanged value is ignored, because setting it would rerun the
    /// scenario.
    fn choose(self, choice: Choice) {
        let input = self.inputs.with_value(|inputs| inputs.find(&choice.binding).cloned());
        let Some(input) = input else { return };
        let mut items = input.items.get_untracked();
        if let Some(item) = items.get_mut(choice.item).filter(|item| **item != choice.value) {
            *item = choice.value;
            input.set_items.run(items);
        }
    }
}

/// Draws the cluster that `read` describes, with a handle for each of the page's inputs.
#[must_use]
pub fn closeup(player: Player, cluster: usize, read: ReadKeyMap) -> AnyView {
    let map = watch_key_map(player, cluster, read);
    publish_name_colors(move || {
        let hides_diagram = CloseupOptions::parse(&player.text.read()).hides("diagram");
        name_colors(&map.read(), hides_diagram)
    });
    let inputs = StoredValue::new(PictureInputs::from_context());
    let statuses = player.watch_snapshot(statuses);
    let (container, canvas) = (NodeRef::<html::Div>::new(), NodeRef::<html::Div>::new());
    let size = use_element_size(container);
    let scene = Memo::new(move |_| {
        let (size, inputs) = (size.get(), inputs.with_value(current_inputs));
        let targets = player.highlights.get().unwrap_or_default();
        let mut highlights = Vec::from_iter(targets.iter().filter_map(highlight_name));
        highlights.extend(player.read(lasting_highlights));
        let (statuses, map) = (statuses.get(), map.read());
        let total_moved = if inputs.is_empty() { 0 } else { player.read(moved_key_count) };
        let subject = Subject {
            map: &map,
            statuses: &statuses,
            highlights: &highlights,
            inputs: &inputs,
            total_moved,
            focus: None,
        };
        if size.width > 0.0 && !map.nodes.is_empty() {
            lay_out(subject, size)
        } else {
            Scene::default()
        }
    });
    let controls = Controls { player, inputs, canvas, scene };
    let strokes = transient_list(
        move || scene.read().strokes.clone(),
        |stroke| stroke.id.clone(),
        elements::stroke,
    );
    let marks = transient_list(
        move || scene.read().marks.clone(),
        |mark| (mark.id.clone(), mark.action.is_some()),
        move |mark| elements::mark(controls, mark),
    );
    let sliders = transient_list(
        move || scene.read().sliders.clone(),
        |slider| slider.mark.id.clone(),
        move |state| slider::handle(controls, state),
    );
    let view_box =
        move || scene.with(|scene| format!("0 0 {} {}", scene.size.width, scene.size.height));
    view! {
        <div class="key-map" data-role="key-map" node_ref=container
            class:picking=move || player.node_picker.read().is_some()>
            <div class="key-map-canvas" node_ref=canvas
                style=("--unit", move || format!("{}px", scene.read().zoom))
                style:width=move || elements::length(scene.read().size.width)
                style:height=move || elements::length(scene.read().size.height)>
                <svg viewBox=view_box aria-hidden="true">
                    {elements::hatching()}
                    {strokes}
                </svg>
                {sliders}
                {marks}
            </div>
        </div>
    }
    .into_any()
}

/// Follows every event of a small cluster, but reads a large one only a few times a second. While
/// an edited scenario starts up, the previous state stays, so that a handle keeps the focus.
fn watch_key_map(player: Player, cluster: usize, read: ReadKeyMap) -> Memo<KeyMap> {
    const MAX_NODES_FOLLOWED_CLOSELY: usize = 12;
    Memo::new(move |previous: Option<&KeyMap>| {
        player.text.track();
        player.coarse_revision.track();
        let current = player.read(|session| read(session, cluster));
        let map = current.or_else(|| previous.cloned()).unwrap_or_default();
        if map.has_named_keys() && map.nodes.len() <= MAX_NODES_FOLLOWED_CLOSELY {
            player.revision.track();
        }
        map
    })
}

fn current_inputs(inputs: &PictureInputs) -> Vec<Input> {
    let current = inputs.0.iter().map(|input| Input {
        binding: input.binding.clone(),
        allowed: input.allowed.clone(),
        items: input.items.get(),
    });
    current.collect()
}

/// The highlights for the scenario's `rack`, `limit` and `hide` options. They last the whole run,
/// because a task needs them before anything fails.
fn lasting_highlights(session: &Session) -> Vec<String> {
    // The layout searches all highlights for each node that it draws.
    const MAX_EXPECTED_LIMITS: usize = 64;
    let options = CloseupOptions::parse(session.text());
    let racks = options.racks.iter().map(|nodes| format!("rack {}", nodes.join(" ")));
    let limit = options.key_limit.map(|limit| format!("limit {limit}"));
    let hidden = OPTIONAL_PARTS.into_iter().filter(|part| options.hides(part));
    let expected_limits = session.scenario().expectations.iter().filter_map(expected_limit);
    let limits = expected_limits.take(MAX_EXPECTED_LIMITS).chain(limit);
    racks.chain(limits).chain(hidden.map(|part| format!("hide {part}"))).collect()
}

/// The highlight `limit n1 5` for the line `expect keys(n1) <= 5`. A task's goals become such
/// lines, so the picture draws the very limits by which the answer is graded.
fn expected_limit(expectation: &Expectation) -> Option<String> {
    let Assertion::Metric {
        metric,
        comparison: Comparison::AtMost,
        expected: Expected::Number(millionths),
    } = &expectation.assertion
    else {
        return None;
    };
    let node =
        metric.subject.as_ref().filter(|_| metric.keyword == "keys" && !expectation.negated)?;
    Some(format!("limit {node} {}", millionths / 1_000_000))
}

fn moved_key_count(session: &Session) -> u64 {
    let moved = session.metric("moved-keys", None);
    moved.map_or(0, |count| count.millionths.unsigned_abs() / 1_000_000)
}

/// The words by which the layout recognizes a highlight; `None` if this picture cannot show it.
fn highlight_name(target: &Target) -> Option<String> {
    match target {
        Target::Node(name) => Some(format!("node {name}")),
        Target::Row(key) => Some(format!("row {key}")),
        Target::Shard(index) => Some(format!("shard {index}")),
        Target::Part(name) => Some(name.clone()),
        _ => None,
    }
}

/// A node has its own color, and a key the one that it has in the picture. A tenant has a color only if a
/// single node owns all of its keys.
fn name_colors(map: &KeyMap, hides_diagram: bool) -> BTreeMap<String, String> {
    let mut colors = BTreeMap::new();
    for key in map.keys.iter().filter(|_| map.has_named_keys()) {
        let hue = key_hue(map, key, hides_diagram);
        colors.extend(hue.map(|index| (key.name.clone(), hue_color(index))));
    }
    for tenant in map.keys.chunk_by(|left, right| left.tenant() == right.tenant()) {
        let owner = tenant[0].primary();
        if tenant[0].name.contains(':') && tenant.iter().all(|key| key.primary() == owner) {
            let index = owner.and_then(|owner| map.node_index(owner));
            colors.extend(index.map(|index| (tenant[0].tenant().to_owned(), hue_color(index))));
        }
    }
    for (index, node) in map.nodes.iter().enumerate() {
        colors.extend([&node.name, &node.full_name].map(|name| (name.clone(), hue_color(index))));
    }
    colors
}

/// The state of each storage node that is in trouble or in transition.
fn statuses(snapshot: &Snapshot) -> BTreeMap<String, Note> {
    let storage_nodes = snapshot.nodes.iter().filter(|node| node.role == Role::Storage);
    let statuses = storage_nodes.filter_map(|node| {
        let is_cut_off =
            snapshot.partitions.iter().any(|partition| partition.smaller_side().contains(&node.id));
        let (tone, text) = match (node.power, node.member_status) {
            (PowerState::Down, _) => (Tone::Fault, "down"),
            _ if is_cut_off => (Tone::Fault, "cut off"),
            (PowerState::Up, MemberStatus::Serving | MemberStatus::NonMember) => return None,
            (PowerState::Up, MemberStatus::Joining | MemberStatus::Leaving) => {
                (Tone::Moved, status_label(node))
            }
            _ => (Tone::Waiting, status_label(node)),
        };
        Some((node.name.clone(), Note::new(tone, text.to_owned())))
    });
    statuses.collect()
}
