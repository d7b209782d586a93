//! The lines below the groups: the steps of a move, the harm done, and what the picture omits.
//!
//! The cards show only the present, whereas strategies differ in the order of their steps and in
//! their cost. The downtime is a bar on a fixed scale, so that successive runs can be compared.

use leptos::prelude::*;
use shardlab_lab_shards::view::closeup::{MoveStep, MoveView, StoreCloseup};
use shardlab_layout::unit;
use shardlab_ui::closeup::marks::highlights_part;
use shardlab_ui::player::Player;

use super::style::Style;
use crate::labels;

pub(super) fn footer(player: Player, store: &StoreCloseup, style: Style) -> AnyView {
    let migration = store.migration.as_ref().filter(|_| style.has_move_steps);
    let violation = violations(store).map(|text| {
        view! { <p class="kv-violation" data-evidence=highlights_part(player, "lost")>{text}</p> }
    });
    view! {
        <div class="kv-footer">
            {migration.map(|migration| move_steps(player, migration))}
            {violation}
            {omissions(store).map(|text| view! { <p class="closeup-label">{text}</p> })}
        </div>
    }
    .into_any()
}

/// The steps of a migration, with a tick on those before the current one, and its downtime so far.
fn move_steps(player: Player, migration: &MoveView) -> AnyView {
    let MoveView { shard, from, to, steps, current, has_ended, is_cancelled, downtime } = migration;
    let current_index = steps.iter().position(|step| Some(*step) == *current);
    let (verb, finished_steps) = if *is_cancelled {
        ("Cancelled moving", 0)
    } else if *has_ended {
        ("Moved", steps.len())
    } else {
        ("Moving", current_index.unwrap_or(0))
    };
    let steps = steps.iter().enumerate().map(|(index, step)| {
        let name = match step {
            MoveStep::Copy => "copy",
            MoveStep::CatchUp => "catch up",
            MoveStep::Freeze => "freeze",
            MoveStep::Switch => "cut-over",
        };
        let label = if index < finished_steps { format!("✓ {name}") } else { name.to_owned() };
        let current = (Some(index) == current_index).then_some("step");
        view! { <li aria-current=current data-evidence=highlights_part(player, name)>{label}</li> }
    });
    let downtime_millis = (downtime.0 / 1_000).to_string();
    let downtime =
        (downtime.0 > 0).then(|| format!("unavailable for {}", unit::time(downtime.0 as f64)));
    view! {
        <div class="kv-move" data-evidence=highlights_part(player, "move")>
            <b>{format!("{verb} shard {shard} from {from} to {to}")}</b>
            <ol>{steps.collect_view()}</ol>
            <span data-tone="waiting" style=("--millis", downtime_millis)
                data-evidence=highlights_part(player, "downtime")>{downtime}</span>
        </div>
    }
    .into_any()
}

/// Reports lost writes and stale reads. The writes are named only if the sample has all that were
/// ever lost, since a partial list would understate the harm.
fn violations(store: &StoreCloseup) -> Option<String> {
    let mut sentences = Vec::new();
    if store.lost_writes.len() as u64 != store.peak_lost_keys {
        sentences.push(labels::lost_writes(store.peak_lost_keys));
    } else if !store.lost_writes.is_empty() {
        sentences.push(format!("Acknowledged, then lost: {}.", store.lost_writes.join(", ")));
    }
    if store.stale_reads > 0 {
        let reads = unit::quantity(store.stale_reads, "reads");
        sentences.push(format!("{reads} returned an old value."));
    }
    (!sentences.is_empty()).then(|| sentences.join(" "))
}

fn omissions(store: &StoreCloseup) -> Option<String> {
    let counts = [
        (store.omitted_clients, "clients"),
        (store.omitted_groups, "groups"),
        (store.omitted_shards, "shards"),
    ];
    let omitted = counts.into_iter().filter(|(count, _)| *count > 0);
    let parts: Vec<String> =
        omitted.map(|(count, noun)| unit::quantity(count as u64, noun)).collect();
    (!parts.is_empty()).then(|| format!("Not shown: {}", parts.join(", ")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn loss_stays_visible_after_the_key_is_written_again() {
        assert_eq!(violations(&StoreCloseup::default()), None);
        let store = StoreCloseup { peak_lost_keys: 2, ..StoreCloseup::default() };
        assert_eq!(violations(&store).unwrap(), "The store lost at least 2 acknowledged writes.");
    }
}
