//! The sorted keys of a range-sharded store in one line, with its cuts and each key's load.
//!
//! The cards of the groups show where a range is stored, but not why it was cut there. On the line,
//! a range is as wide as it has keys and a bar is as tall as its key has requests, so the reader
//! can see whether a cut halves the rows or the load.

use std::collections::BTreeSet;

use leptos::prelude::*;
use shardlab_lab_shards::view::closeup::{RangeView, StoreCloseup};
use shardlab_layout::unit;
use shardlab_ui::closeup::marks::highlights_part;
use shardlab_ui::closeup::{PictureInput, PictureInputs};
use shardlab_ui::player::{Player, Target};

use super::shard_color;
use super::style::Style;

/// Fewer requests than this say nothing about the distribution of the load.
pub(super) const MIN_REQUESTS: u64 = 10;

/// Formats `requests` as a rounded percentage of the store's, of which there must be some.
pub(super) fn share_of_requests(requests: u64, store: &StoreCloseup) -> String {
    format!("{}%", (requests * 100 + store.request_count / 2) / store.request_count)
}

/// Returns `None` under hash sharding.
pub(super) fn line(player: Player, store: &StoreCloseup, style: Style) -> Option<AnyView> {
    let sections = store.ranges.iter().map(|range| section(player, range, store, style));
    let has_load = store.request_count >= MIN_REQUESTS;
    (!store.ranges.is_empty()).then(|| {
        view! {
            <ol class="kv-line" class:kv-loaded=has_load aria-label="Key ranges"
                data-evidence=highlights_part(player, "key line")>{sections.collect_view()}</ol>
        }
        .into_any()
    })
}

/// The range's keys in order. Empty if the store is sampled, since a sample would hide hot keys.
fn keys_of<'s>(range: &RangeView, store: &'s StoreCloseup) -> BTreeSet<&'s str> {
    let copies = || store.groups.iter().flat_map(|group| &group.shards);
    if copies().any(|copy| copy.omitted_keys > 0) {
        return BTreeSet::new();
    }
    // A group adopts a split after the map does, so the bounds decide and not the group's shards.
    let mut later_starts = store.ranges.iter().map(|other| &other.start_key);
    let end = later_starts.find(|start| **start > range.start_key);
    let keys = copies().flat_map(|copy| &copy.rows).map(|row| &row.key);
    keys.filter(|key| **key >= range.start_key && end.is_none_or(|end| *key < end))
        .map(String::as_str)
        .collect()
}

/// A tile for each key below a bar for its requests, and a bracket that names the range.
fn section(player: Player, range: &RangeView, store: &StoreCloseup, style: Style) -> AnyView {
    let counts = store.ranges.iter().flat_map(|range| range.requests.values());
    let peak = counts.max().copied().unwrap_or(1);
    let keys = keys_of(range, store);
    let tile = |key: &&str| {
        let requests = range.requests.get(*key).copied().unwrap_or(0);
        view! {
            <div style=("--load", format!("{}%", requests * 100 / peak))>
                <i>{(store.request_count >= MIN_REQUESTS).then(|| view! { <b>{requests}</b> })}</i>
                <code data-evidence=player.is_highlighted(&Target::Row((*key).to_owned()))>{(*key).to_owned()}</code>
            </div>
        }
        .into_any()
    };
    let tiles = keys.iter().map(tile).collect_view();
    let size = keys.is_empty().then(|| unit::quantity(range.key_count, "keys"));
    let width = if keys.is_empty() { range.key_count.max(1) } else { keys.len() as u64 };
    let share = (store.request_count >= MIN_REQUESTS).then(|| {
        let requests: u64 = range.requests.values().sum();
        share_of_requests(requests, store)
    });
    let cut_mark = highlights_part(player, &format!("split {}", range.start_key));
    view! {
        <li style=("--hue", shard_color(range.shard)) style=("--keys", width.to_string())>
            <span class="kv-cut" title=format!("Split at {}", range.start_key) data-evidence=cut_mark></span>
            <div class="kv-tiles">{tiles}{size.map(|size| view! { <code>{size}</code> })}</div>
            <p data-evidence=highlights_part(player, "load")>
                <b>{style.words.shard(range.shard, store)}</b>
                {share.map(|share| view! { <span><b>{share}</b><small>" of requests"</small></span> })}
            </p>
        </li>
    }
    .into_any()
}

/// A slider for each split point that a task lets the learner choose.
pub(super) fn split_sliders() -> Option<AnyView> {
    let input = PictureInputs::from_context().find("splits")?.clone();
    let items = input.items;
    let indices = move || 0..items.read().len();
    let children = move |index| slider(&input, index);
    Some(view! { <For each=indices key=|index| *index children=children /> }.into_any())
}

/// A range input only takes numbers, so its value is a position in the list of allowed keys.
fn slider(input: &PictureInput, index: usize) -> AnyView {
    let PictureInput { items, set_items, .. } = *input;
    let allowed = StoredValue::new(input.allowed.clone());
    let key = move || items.read().get(index).cloned().unwrap_or_default();
    let position =
        move || allowed.read_value().iter().position(|other| *other == key()).unwrap_or(0);
    let moved_to = move |position: &str| {
        let mut keys = items.get_untracked();
        *keys.get_mut(index)? = allowed.read_value().get(position.parse::<usize>().ok()?)?.clone();
        Some(keys)
    };
    let on_input = move |event: leptos::ev::Event| {
        if let Some(keys) = moved_to(&event_target_value(&event)) {
            set_items.run(keys);
        }
    };
    view! {
        <label class="kv-split">
            {format!("Split {}", index + 1)}
            <input type="range" min="0" max=input.allowed.len().saturating_sub(1)
                prop:value=move || position().to_string() aria-valuetext=key on:input=on_input />
            <code aria-hidden="true">{key}</code>
        </label>
    }
    .into_any()
}
