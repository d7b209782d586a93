//! Draws a finished execution with the close-up's cards and grids, for the statements view.
//!
//! A shard's card has the first rows that it found, instead of all that it stores. The width of its link
//! shows how many rows crossed it, so a join that ships whole tables stands out from a lookup.

use std::cmp::Reverse;

use leptos::prelude::*;
use shardlab_lab_sql::view::inspect::closeup::{Execution, Grid, ShardWork};
use shardlab_layout::palette::hue_color;
use shardlab_layout::unit;
use shardlab_ui::player::Player;

use super::Closeup;
use super::grid::{grid, grids};

const MAX_SHARDS: usize = 6;
/// A shard is marked if it has sent nothing, or has read this many rows for each that it has sent.
const WASTE_FACTOR: u64 = 100;

/// A function that draws a grid of rows outside a close-up.
pub(crate) fn grid_drawer(player: Player) -> impl Fn(&Grid) -> AnyView + Copy {
    let closeup = Closeup::empty(player);
    move |rows| grid(closeup, rows)
}

pub(crate) fn execution(player: Player, execution: Memo<Execution>) -> AnyView {
    let closeup = Closeup::empty(player);
    let columns = move || {
        let execution = execution.read();
        // An aggregate needs all the rows that it reads, so only a shard without any result has wasted them.
        let marks_waste =
            execution.shards.iter().any(|shard| shard.is_asked && shard.rows_sent == 0);
        Vec::from_iter(
            drawn_shards(&execution).into_iter().map(|shard| column(closeup, shard, marks_waste)),
        )
    };
    let omitted = move || {
        let total = execution.read().shards.len();
        (total > MAX_SHARDS).then(|| format!("{MAX_SHARDS} of {total} shards are drawn."))
    };
    view! {
        <div class="rows-closeup rows-execution">
            <div class="rows-shards">{columns}</div>
            <div class="closeup-card rows-gateway">
                <div class="rows-card-title"><b data-pictogram="router">"Gateway"</b></div>
                <span>{move || execution.get().gateway_role}</span>
                <span class="closeup-label">{omitted}</span>
            </div>
        </div>
    }
    .into_any()
}

/// In a large cluster, the shards that matter most: the silent ones, and then the slowest.
fn drawn_shards(execution: &Execution) -> Vec<&ShardWork> {
    let mut shards = Vec::from_iter(&execution.shards);
    shards.sort_by_key(|shard| Reverse((shard.is_silent, shard.is_asked, shard.wait)));
    shards.truncate(MAX_SHARDS);
    shards.sort_by_key(|shard| shard.id);
    shards
}

fn column(closeup: Closeup, shard: &ShardWork, marks_waste: bool) -> AnyView {
    let status = match shard {
        ShardWork { is_asked: false, .. } => "not asked".into(),
        ShardWork { is_silent: true, .. } => "no reply".into(),
        ShardWork { has_committed: true, .. } => "commits".into(),
        ShardWork { rows_read: 0, rows_received: 0, .. } => "asked, but has none".into(),
        ShardWork { rows_read: 0, .. } => String::new(),
        ShardWork { rows_read, .. } => format!("reads {}", unit::with_commas(*rows_read)),
    };
    let found_little = shard.rows_sent * WASTE_FACTOR <= shard.rows_read && marks_waste;
    let is_wasted =
        shard.is_asked && shard.rows_received == 0 && !shard.has_committed && found_little;
    let tray = (!shard.received.is_empty()).then(|| {
        view! { <div class="rows-tray"><span class="closeup-label">"received"</span>{grids(closeup, &shard.received)}</div> }
    });
    let flows = [("↓", "sent", shard.rows_sent), ("↑", "received", shard.rows_received)];
    let flows = flows
        .into_iter()
        .filter(|(arrow, _, rows)| *rows > 0 || (*arrow == "↓" && shard.rows_received == 0));
    let flow = |(arrow, verb, rows): (&'static str, &'static str, u64)| {
        view! { <span><span aria-hidden="true">{arrow}</span><span class="visually-hidden">{verb}</span>" "{unit::rows(rows)}</span> }
    };
    let inbox = (shard.is_asked && !shard.is_silent)
        .then(|| view! { <div class="rows-inbox">{flows.map(flow).collect_view()}</div> });
    // Each tenfold number of rows widens the link by the same amount.
    let magnitude = ((shard.rows_sent + shard.rows_received + 1) as f64).log10();
    view! {
        <div class="rows-column" class:rows-asked=shard.is_asked class:rows-idle=!shard.is_asked
            style=("--shard-hue", hue_color(shard.id)) style=("--magnitude", format!("{magnitude:.2}"))>
            <div class="closeup-card rows-shard" class:down=shard.is_silent role="group"
                aria-label=format!("Shard {}", shard.id)>
                <div class="rows-card-title">
                    <b data-pictogram="database">{format!("Shard {}", shard.id)}</b>
                    <span class="closeup-label">{shard.wait.map(|wait| unit::time(wait.0 as f64))}</span>
                </div>
                <p class="closeup-label rows-status" class:waiting=is_wasted>{status}</p>
                {grids(closeup, &shard.found)}
                {tray}
            </div>
            <div class="rows-link">{inbox}</div>
        </div>
    }
    .into_any()
}
