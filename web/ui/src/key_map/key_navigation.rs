//! Lets the user step through a cluster's keys with the keyboard.
//!
//! A focusable rectangle covers the picture and acts as an ARIA slider over a sample of the keys.
//! Each step selects a key, which the diagrams highlight and a screen reader announces with its
//! position, owner and replicas. Here a `key` is always a data key, and `pressed` is the name of a
//! key on the keyboard.

use leptos::prelude::*;
use shardlab_layout::key_map::overview::Overview;
use shardlab_layout::key_map::{KeyMap, PlacedKey, Scheme};
use shardlab_layout::picture::shape::inset;
use shardlab_layout::point::{Rect, format_px};
use shardlab_layout::unit;
use web_sys::{FocusEvent, KeyboardEvent};

use crate::player::Player;

/// The sampled keys in navigation order: by position, and by name within a range or shard.
fn ordered_keys(map: &KeyMap) -> Vec<&PlacedKey> {
    let mut keys = Vec::from_iter(&map.keys);
    keys.sort_by_key(|key| key.position);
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
fn next_index(keys: &[&PlacedKey], from: Option<usize>, pressed: &str) -> Option<usize> {
    let last = keys.len().checked_sub(1)?;
    let navigation = Navigation::from_key_name(pressed)?;
    // Without a selection, any navigation starts at the first key.
    let Some(from) = from else { return Some(0) };
    let is_on_other_node = |index: &usize| keys[*index].primary() != keys[from].primary();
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
fn describe_key(map: &KeyMap, key: &PlacedKey) -> String {
    let mut text = key.name.clone();
    if matches!(map.scheme, Scheme::Ring(_)) {
        text +=
            &format!(", at {} of the ring", unit::percent(key.position as f64 / u64::MAX as f64));
    }
    let owners = Vec::from_iter(key.owners.iter().map(|owner| map.node_name(*owner)));
    if let [primary, others @ ..] = &owners[..] {
        text += &format!(", on {primary}");
        if !others.is_empty() {
            text += &format!(", replicas on {}", others.join(" and "));
        }
    }
    text
}

/// The slider of one cluster. It selects the first key when it gains focus, and Escape deselects.
pub(super) fn key_navigator(
    player: Player,
    overview: Memo<Overview>,
    followed: Memo<Option<PlacedKey>>,
    frame: Memo<Rect>,
) -> AnyView {
    let selected_index = Memo::new(move |_| {
        let name = followed.read().as_ref()?.name.clone();
        ordered_keys(&overview.read().map).iter().position(|key| key.name == name)
    });
    let description = move || match &*followed.read() {
        Some(key) => describe_key(&overview.read_untracked().map, key),
        None => "no key selected".to_owned(),
    };
    // Returns whether `pressed` was handled.
    let navigate = move |pressed: &str| {
        let from = selected_index.get_untracked();
        let next = overview.with_untracked(|overview| {
            let keys = ordered_keys(&overview.map);
            Some(keys[next_index(&keys, from, pressed)?].name.clone())
        });
        next.map(|name| player.lookup_key.set(name)).is_some()
    };
    let on_keydown = move |event: KeyboardEvent| {
        let pressed = event.key();
        if pressed == "Escape" {
            player.lookup_key.set(String::new());
        } else if !navigate(&pressed) {
            return;
        }
        event.prevent_default();
        event.stop_propagation();
    };
    let outline = move || inset(frame.get(), 4.0, 3.0);
    view! {
        <rect class="key-navigation" data-role="key-navigation" role="slider" tabindex="0"
            aria-label="Keys. Arrow keys select the adjacent key; Page Up and Page Down skip to another node."
            aria-valuemin="1" aria-valuemax=move || overview.read().map.keys.len()
            aria-valuenow=move || selected_index.get().map_or(1, |index| index + 1)
            aria-valuetext=description
            x=move || format_px(outline().x) y=move || format_px(outline().y) rx="6"
            width=move || format_px(outline().width) height=move || format_px(outline().height)
            on:focus=move |_: FocusEvent| if player.lookup_key.with_untracked(String::is_empty) {
                navigate("Home");
            }
            on:keydown=on_keydown
        ></rect>
    }
    .into_any()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::player::session::NodeId;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn navigates_by_key_and_by_node() {
        let sample = |node| PlacedKey { owners: vec![NodeId(node)], ..PlacedKey::default() };
        let samples = [0, 0, 1, 2].map(sample);
        let keys = samples.each_ref();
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
