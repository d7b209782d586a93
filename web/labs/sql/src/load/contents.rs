//! The things that a machine of the load picture holds: tokens, cache entries, rows or connections.
//!
//! Each is drawn as objects that can be counted, so that the reader sees a bucket drain or a
//! working set outgrow the memory. The objects are empty `<i>` elements, which `learn-load.css`
//! shapes. They are hidden from screen readers, and a caption gives their number.

use leptos::prelude::*;
use shardlab_lab_sql::view::inspect::load::{Bucket, Contents, Expiry, RowResidence, Tile};
use shardlab_layout::unit;
use shardlab_ui::closeup::marks::highlights_part;
use shardlab_ui::player::{Player, Target};

/// In a larger bucket, each dot stands for several tokens.
const MAX_TOKEN_DOTS: u64 = 60;
const BUCKET_ROWS: u64 = 4;
const MIN_BUCKET_COLUMNS: u64 = 5;

/// `part` as a fraction of `whole`, for the CSS property `--share`.
pub(super) fn share(part: u64, whole: u64) -> String {
    format!("{:.2}", (part as f64 / whole.max(1) as f64).min(1.0))
}

pub(super) fn draw(player: Player, contents: &Contents) -> AnyView {
    match contents {
        Contents::Buckets { shown, omitted } => {
            let buckets = Vec::from_iter(shown.iter().map(|level| bucket(player, level)));
            let more =
                (*omitted > 0).then(|| view! { <small>{format!("+ {omitted} more")}</small> });
            view! { <div class="load-buckets">{buckets}{more}</div> }.into_any()
        }
        Contents::Cache { entries, is_leased } => cache(player, entries, *is_leased),
        Contents::Row(row) => tile(player, row),
        Contents::Memory(rows) => memory(player, rows),
        Contents::Connections { pools, total } => connections(player, pools, *total),
    }
}

/// A token bucket, with its refill rate above it. Empty places are drawn too, to show its capacity.
pub(super) fn bucket(player: Player, bucket: &Bucket) -> AnyView {
    let places = bucket.capacity.min(MAX_TOKEN_DOTS);
    let filled = bucket.tokens * places / bucket.capacity.max(1);
    let columns = places.div_ceil(BUCKET_ROWS).max(MIN_BUCKET_COLUMNS);
    let dots =
        Vec::from_iter((0..places).map(|place| view! { <i class:token={place < filled}></i> }));
    let is_highlighted = highlights_part(player, "bucket")
        || player.is_highlighted(&Target::Row(bucket.title.clone()));
    view! {
        <figure class="load-bucket" style=("--columns", columns.to_string()) data-evidence=is_highlighted>
            <p>"↓ "{bucket.refill.clone()}</p>
            <div aria-hidden="true">{dots}</div>
            <figcaption>{bucket.title.clone()}": "<b>{bucket.tokens}</b></figcaption>
        </figure>
    }
    .into_any()
}

/// A cache's entries. An empty cache gets a placeholder, so that its card keeps its size.
fn cache(player: Player, entries: &[Tile], is_leased: bool) -> AnyView {
    if !entries.is_empty() {
        return Vec::from_iter(entries.iter().map(|entry| tile(player, entry))).into_any();
    }
    let text = if is_leased { "Lease: one reader is fetching" } else { "Empty" };
    view! {
        <p class="load-tile vacant" class:leased=is_leased data-evidence=highlights_part(player, "cache")>{text}</p>
    }
    .into_any()
}

/// A stored row or a cache entry. Only an entry expires, so only it has a bar for its time to live.
fn tile(player: Player, tile: &Tile) -> AnyView {
    let is_highlighted = if tile.expiry.is_some() {
        highlights_part(player, "cache")
    } else {
        tile.title.split(' ').any(|cell| player.is_highlighted(&Target::Row(cell.to_owned())))
    };
    let countdown = |expiry: Expiry| {
        let text = format!("expires in {}", unit::time(expiry.remaining.0 as f64));
        view! { <small style=("--share", share(expiry.remaining.0, expiry.ttl.0))>{text}</small> }
    };
    view! {
        <p class="load-tile" data-evidence=is_highlighted>
            <span>{tile.title.clone()}</span>
            <span><b>{tile.value.clone()}</b>" "{tile.column.clone()}</span>
            {tile.expiry.map(countdown)}
        </p>
    }
    .into_any()
}

/// The rows in memory beside all rows on disk. The working set is colored in both.
fn memory(player: Player, rows: &[RowResidence]) -> AnyView {
    let cell = |row: &RowResidence| {
        let state = match (row.is_in_working_set, row.is_in_memory) {
            (false, _) => "unused",
            (true, true) => "resident",
            (true, false) => "absent",
        };
        view! { <i data-state=state></i> }
    };
    let mut in_memory = Vec::from_iter(rows.iter().filter(|row| row.is_in_memory));
    in_memory.sort_by_key(|row| !row.is_in_working_set);
    let memory_rows = format!(" {} rows", in_memory.len());
    let disk_rows = format!(" {} rows", rows.len());
    let memory_cells = Vec::from_iter(in_memory.into_iter().map(cell));
    let disk_cells = Vec::from_iter(rows.iter().map(cell));
    let has_absent = rows.iter().any(|row| row.is_in_working_set && !row.is_in_memory);
    view! {
        <div class="load-memory">
            <figure data-evidence=highlights_part(player, "memory")>
                <figcaption><b data-pictogram="memory">"Memory"</b>{memory_rows}</figcaption>
                <div aria-hidden="true">{memory_cells}</div>
            </figure>
            <figure data-evidence=highlights_part(player, "disk")>
                <figcaption><b data-pictogram="disk">"Disk"</b>{disk_rows}</figcaption>
                <div aria-hidden="true">{disk_cells}</div>
            </figure>
            <p>
                "Recently read: "<i data-state="resident"></i>" in memory "
                {has_absent.then(|| view! { <i data-state="absent"></i>" only on disk" })}
            </p>
        </div>
    }
    .into_any()
}

/// One group of plugs for each gateway's pool. A plug is filled while its connection is in use.
fn connections(player: Player, pools: &[Vec<bool>], total: usize) -> AnyView {
    let pool = |connections: &Vec<bool>| {
        let plugs = Vec::from_iter(
            connections.iter().copied().map(|is_busy| view! { <i class:busy=is_busy></i> }),
        );
        view! { <span aria-hidden="true">{plugs}</span> }
    };
    let pools = Vec::from_iter(pools.iter().map(pool));
    view! {
        <div class="load-pools" data-evidence=highlights_part(player, "connections")>
            {pools}
            <p><b>{total}</b>{if total == 1 { " connection" } else { " connections" }}</p>
        </div>
    }
    .into_any()
}
