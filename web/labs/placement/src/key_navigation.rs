//! Lets the user step through a placement's keys with the keyboard.
//!
//! A focusable rectangle covers the diagram and acts as an ARIA slider over a sample of the keys.
//! Each step selects a key, which the diagrams highlight and a screen reader announces with its
//! position, owner and replicas. Here a `key` is always a data key, and `pressed` is the name of a
//! key on the keyboard. The crate root defines the other terms.

use leptos::prelude::*;
use web_sys::{FocusEvent, KeyboardEvent};

use super::geometry::{DiagramKind, Geometry};
use super::key::{HASH_SPACE_SIZE, locate};
use super::{PlacementLayout, derive_from_layout, display_name};
use shardlab_lab_placement::view::view_model::{self, AnalysisView, SampledKey};
use shardlab_layout::point::format_px;
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;

const MAX_SAMPLED_KEYS: usize = 300;
/// Pixels between the frame's edges and the rectangle, whose outline shows the focus.
const INSET_X: f64 = 6.0;
const INSET_Y: f64 = 3.0;

/// Sampled keys in navigation order: by key for range partitioning, otherwise by hash position.
fn ordered_keys(session: &Session, cluster: usize, placement: &AnalysisView) -> Vec<SampledKey> {
    let mut keys = view_model::sample_keys(session, cluster, MAX_SAMPLED_KEYS);
    if placement.ranges.is_empty() {
        keys.sort_by_key(|sample| sample.position);
    } else {
        keys.sort_by(|left, right| left.key.cmp(&right.key));
    }
    keys
}

/// Where a key press moves the selection.
#[derive(Clone, Copy)]
enum Navigation {
    NextKey,
    PreviousKey,
    NextNode,
    PreviousNode,
    First,
    Last,
}

impl Navigation {
    fn from_key_name(pressed: &str) -> Option<Self> {
        match pressed {
            "ArrowRight" | "ArrowUp" => Some(Self::NextKey),
            "ArrowLeft" | "ArrowDown" => Some(Self::PreviousKey),
            "PageUp" => Some(Self::NextNode),
            "PageDown" => Some(Self::PreviousNode),
            "Home" => Some(Self::First),
            "End" => Some(Self::Last),
            _ => None,
        }
    }
}

/// Arrows move to the adjacent key, and Page Up and Page Down to the nearest key on another node.
/// Both wrap around. Returns `None` if `pressed` does not navigate or there are no keys.
fn next_index(keys: &[SampledKey], from: Option<usize>, pressed: &str) -> Option<usize> {
    let last = keys.len().checked_sub(1)?;
    let navigation = Navigation::from_key_name(pressed)?;
    // Without a selection, any navigation starts at the first key.
    let Some(from) = from else { return Some(0) };
    let is_on_other_node = |index: &usize| keys[*index].node != keys[from].node;
    // All other keys, starting after `from` and wrapping around.
    let mut others = (from + 1..keys.len()).chain(0..from);
    Some(match navigation {
        Navigation::NextKey => others.next().unwrap_or(from),
        Navigation::PreviousKey => others.next_back().unwrap_or(from),
        Navigation::NextNode => others.find(is_on_other_node).unwrap_or(from),
        Navigation::PreviousNode => others.rfind(is_on_other_node).unwrap_or(from),
        Navigation::First => 0,
        Navigation::Last => last,
    })
}

/// The text that a screen reader announces for the selected key.
fn describe_key(player: Player, cluster: usize, key: &str, geometry: &Geometry) -> String {
    let Some(location) = locate(player, cluster, key) else {
        return "no key selected".to_owned();
    };
    let is_ring = matches!(geometry.diagram, DiagramKind::Ring(_));
    let fraction = location.position as f64 / HASH_SPACE_SIZE;
    let ring_position = if is_ring {
        format!(", at {} of the ring", unit::percent(fraction))
    } else {
        String::new()
    };
    let replicas = if location.other_replicas.is_empty() {
        String::new()
    } else {
        format!(", replicas on {}", location.other_replicas.join(" and "))
    };
    let owner = location.owner.unwrap_or_default();
    format!("{key}{ring_position}, on {owner}{replicas}")
}

/// The slider of one placement. It selects the first key when it gains focus, and Escape deselects.
#[component]
pub fn KeyNavigator(
    player: Player,
    cluster: usize,
    layout: Memo<Option<PlacementLayout>>,
) -> impl IntoView {
    // Recomputed when the scenario text changes.
    let keys = player.watch_text(move |session| {
        layout
            .read()
            .as_ref()
            .map_or_else(Vec::new, |layout| ordered_keys(session, cluster, &layout.placement))
    });
    let selected_index = Memo::new(move |_| {
        player.lookup_key.with(|key| keys.read().iter().position(|sample| sample.key == *key))
    });
    let description = derive_from_layout(layout, move |_, geometry| {
        describe_key(player, cluster, &player.lookup_key.get(), geometry)
    });
    // Returns whether `pressed` was handled.
    let navigate = move |pressed: &str| {
        let from = selected_index.get_untracked();
        let next =
            keys.with_untracked(|keys| Some(keys[next_index(keys, from, pressed)?].key.clone()));
        let Some(key) = next else { return false };
        player.lookup_key.set(key);
        true
    };
    let label = derive_from_layout(layout, |placement, _| {
        let name = display_name(placement);
        format!(
            "Keys of {name}. Arrow keys select the adjacent key; Page Up and Page Down skip \
             to another node."
        )
    });
    let frame = derive_from_layout(layout, |_, geometry| geometry.frame);
    view! {
        <rect
            class="placement-key-navigation"
            data-role="placement-key-navigation"
            role="slider"
            tabindex="0"
            aria-label=label
            aria-valuemin="1"
            aria-valuemax=move || keys.with(Vec::len)
            aria-valuenow=move || selected_index.get().map_or(1, |index| index + 1).to_string()
            aria-valuetext=description
            x=move || format_px(frame.get().x + INSET_X)
            y=move || format_px(frame.get().y + INSET_Y)
            width=move || format_px((frame.get().width - 2.0 * INSET_X).max(0.0))
            height=move || format_px((frame.get().height - 2.0 * INSET_Y).max(0.0))
            rx="6"
            on:focus=move |_: FocusEvent| if player.lookup_key.with_untracked(String::is_empty) {
                navigate("Home");
            }
            on:keydown=move |event: KeyboardEvent| {
                let pressed = event.key();
                if pressed == "Escape" {
                    player.lookup_key.set(String::new());
                } else if !navigate(&pressed) {
                    return;
                }
                event.prevent_default();
                event.stop_propagation();
            }
        ></rect>
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_ui::player::session::NodeId;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn navigates_by_key_and_by_node() {
        let sample = |(index, node): (u64, u32)| SampledKey {
            key: index.to_string(),
            position: index,
            node: NodeId(node),
            previous_node: NodeId(node),
        };
        // Each pair is a key's hash position and its node.
        let keys: Vec<SampledKey> =
            [(1, 0), (2, 0), (3, 1), (4, 2)].into_iter().map(sample).collect();
        let press = |from, pressed| next_index(&keys, Some(from), pressed);
        assert_eq!((press(3, "ArrowRight"), press(0, "ArrowLeft")), (Some(0), Some(3)));
        assert_eq!(
            (press(0, "PageUp"), press(3, "PageUp"), press(2, "PageDown")),
            (Some(2), Some(0), Some(1))
        );
        assert_eq!((press(1, "Home"), press(1, "End"), press(1, "a")), (Some(0), Some(3), None));
        assert_eq!((next_index(&keys, None, "End"), next_index(&[], None, "End")), (Some(0), None));
    }
}
