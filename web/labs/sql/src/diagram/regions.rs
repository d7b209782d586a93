//! Two regions with an ocean between them, each with its shard above its gateway and its client.
//!
//! Latency and data residency both depend on what crosses the ocean. The diagram is therefore a
//! map, on which the latest statement's messages travel as envelopes, together with the rows that
//! they return. Bars below the map compare how long the clients waited. For example, if a crossing
//! takes 40 ms, a read of the other region's shard takes at least 80 ms longer than a local one.
//!
//! Shard 0 is on the left and shard 1 on the right. A client such as `ann-eu` uses the gateway of
//! the region that its suffix names. Under a `residency` rule, a row that names one region and is
//! stored in the other is marked.

use std::cmp::Ordering;

use leptos::prelude::*;
use shardlab_lab_sql::view::inspect::closeup::{CloseupView, Grid, GridRow};
use shardlab_lab_sql::view::inspect::journal::{Cells, Exchange, Journal};
use shardlab_layout::wording::capitalize;

use super::clients::{self, Request};
use super::{Scene, column_names, describe_state, grids, millis, percent};

const SIDES: [usize; 2] = [0, 1];
/// The latency of a full bar, unless somebody waited longer. A fixed scale lets beats be compared.
const FULL_BAR_MICROS: u64 = 100_000;
pub(super) const MAX_BARS: usize = 4;

/// One table with at most one index, on two shards in different regions.
pub(super) fn fits(journal: &Journal, stored: &CloseupView) -> bool {
    let [left, right] = &stored.shards[..] else { return false };
    let is_apart = left.region.is_some() && right.region.is_some() && left.region != right.region;
    is_apart && journal.table_count == 1 && grids(stored, 0).len() <= 2
}

/// `latency` is that of one crossing, in microseconds.
pub(super) fn draw(scene: Scene<'_>, latency: Option<u64>) -> AnyView {
    let requests = clients::requests(scene, MAX_BARS);
    let current = requests.last();
    let lands = Vec::from(SIDES.map(|side| land(scene, side, current)));
    let latency = latency.filter(|_| !scene.hides("distance"));
    let distance = latency.map(|latency| format!("{} each way", millis(latency)));
    let has_index = scene.journal.has_index || scene.grids(0).len() > 1;
    view! {
        <div class="diagram world" data-indexed=has_index>
            <div class="world-ocean">
                <div data-evidence=scene.highlights("ocean")><i>"Ocean"</i><b>{distance}</b></div>
            </div>
            {lands}
            {current.map(|request| routes(scene, request))}
            {waits(scene, &requests)}
        </div>
    }
    .into_any()
}

fn region(scene: Scene<'_>, side: usize) -> &str {
    scene.stored.shards.get(side).and_then(|card| card.region.as_deref()).unwrap_or_default()
}

/// The name of a region on the map.
pub(super) fn title(region: &str) -> &str {
    match region {
        "us" => "America",
        "eu" => "Europe",
        "ap" => "Asia",
        other => other,
    }
}

/// The side on which a client stands. A name without a region's suffix is on the left.
fn side_of(scene: Scene<'_>, request: &Request<'_>) -> usize {
    usize::from(request.latest.client.ends_with(&format!("-{}", region(scene, 1))))
}

/// Whether a row that is on this side belongs to the other, and a rule forbids that.
fn is_abroad(scene: Scene<'_>, cells: &[String], side: usize) -> bool {
    let address_suffix = format!("@{}", region(scene, 1 - side));
    scene.journal.has_residency_rule && cells.iter().any(|cell| cell.ends_with(&address_suffix))
}

/// One region, with its shard, its gateway, and the current client if that client is here.
fn land(scene: Scene<'_>, side: usize, current: Option<&Request<'_>>) -> AnyView {
    let title = title(region(scene, side));
    let row = |row: &GridRow| {
        let look = describe_state(&row.state).look;
        if is_abroad(scene, &row.cells, side) {
            scene.row(&row.cells, "fault", "abroad")
        } else {
            scene.row(&row.cells, look, "")
        }
    };
    let table = |(position, grid): (usize, &Grid)| {
        let is_index = position > 0;
        let omitted = (grid.omitted_rows > 0).then(|| format!(", + {} more", grid.omitted_rows));
        let (kind, pictogram) = if is_index { ("Index", "key") } else { ("Table", "database") };
        let heading =
            if scene.journal.has_index { kind.to_owned() } else { format!("Shard {side}") };
        view! {
            <div class="world-table" data-evidence=scene.highlights(&kind.to_lowercase())>
                <div class="diagram-title">
                    <b data-pictogram=pictogram>{heading}</b><small>{grid.title.clone()}{omitted}</small>
                </div>
                {column_names(Some(grid))}
                {grid.rows.iter().map(&row).collect::<Vec<_>>()}
            </div>
        }
    };
    let tables: Vec<_> = scene.grids(side).iter().enumerate().take(2).map(table).collect();
    let caller = current.filter(|request| side_of(scene, request) == side);
    view! {
        <div class="world-land" data-side=side.to_string()>
            <h4>{title.to_owned()}</h4>
            <div class="diagram-card world-shard" data-evidence=scene.highlights(&title.to_lowercase())>{tables}</div>
            {gateway_and_caller(scene, caller)}
        </div>
    }
    .into_any()
}

pub(super) fn gateway_and_caller(scene: Scene<'_>, caller: Option<&Request<'_>>) -> AnyView {
    view! {
        <div class="world-gateway" data-pictogram="router">"Gateway"</div>
        <div class="world-caller">{caller.map(|request| request.card(scene, "waiting…", ""))}</div>
    }
    .into_any()
}

/// A line from the client's gateway to each shard that it has asked, with any message in flight.
fn routes(scene: Scene<'_>, request: &Request<'_>) -> AnyView {
    let home = side_of(scene, request);
    let calls = clients::exchanges(scene, request.latest, request.latest.started_at);
    let calls: Vec<_> = calls.filter(|call| call.sent_at <= scene.now).collect();
    let route_to = |side: usize| {
        let latest = calls.iter().rfind(|call| call.shard == side)?;
        let look = |cells: &Cells| {
            let has_home_region = SIDES.iter().any(|other| is_abroad(scene, cells, *other));
            let is_leaking = side != home && has_home_region;
            if is_leaking { "fault" } else { "flying" }
        };
        let crossing = Crossing { from: home as f64, to: side as f64 };
        Some(route(scene, latest, latest.served_at, crossing, look))
    };
    let routes: Vec<_> = SIDES.into_iter().filter_map(route_to).collect();
    view! { <div class="world-routes">{routes}</div> }.into_any()
}

/// The two ends of a message's way, from 0 for the leftmost region to 1 for the rightmost.
#[derive(Clone, Copy)]
pub(super) struct Crossing {
    pub(super) from: f64,
    pub(super) to: f64,
}

impl Crossing {
    /// The text with an arrow in the direction of travel, unless the message stays in its region.
    pub(super) fn label(self, text: &str) -> String {
        match self.to.total_cmp(&self.from) {
            Ordering::Less => format!("← {text}"),
            Ordering::Equal => text.to_owned(),
            Ordering::Greater => format!("{text} →"),
        }
    }
}

/// The line from a gateway to a shard, with the message of `call` that is in flight. The request
/// reaches the shard at `arrives_at`, and `look` styles the rows of the reply.
pub(super) fn route(
    scene: Scene<'_>,
    call: &Exchange,
    arrives_at: Option<u64>,
    crossing: Crossing,
    look: impl Fn(&Cells) -> &'static str,
) -> AnyView {
    let Crossing { from, to } = crossing;
    let line = format!("M{0} 100C{0} 0 {1} 100 {1} 0", 100.0 * from, 100.0 * to);
    let packet = in_flight(scene, call, arrives_at).map(|Packet { rows, position }| {
        let across = cubic_bezier([from, from, to, to], position);
        let height = cubic_bezier([0.0, 1.0, 0.0, 1.0], position);
        let label = if scene.has_passed(call.served_at) {
            Crossing { from: to, to: from }.label("answer")
        } else {
            crossing.label("request")
        };
        let rows: Vec<_> = rows.iter().map(|cells| scene.row(cells, look(cells), "")).collect();
        view! {
            <div class="world-packet" style=("--across", format!("{across:.3}")) style=("--up", format!("{height:.3}"))>
                <small data-pictogram="envelope">{label}</small>{rows}
            </div>
        }
    });
    view! {
        <svg viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true">
            <path d=line></path>
        </svg>
        {packet}
    }
    .into_any()
}

/// One coordinate of the point that lies at `progress` on an SVG `C` curve with these control points.
fn cubic_bezier(controls: [f64; 4], progress: f64) -> f64 {
    let rest = 1.0 - progress;
    let weights = [
        rest.powi(3),
        3.0 * rest.powi(2) * progress,
        3.0 * rest * progress.powi(2),
        progress.powi(3),
    ];
    controls.into_iter().zip(weights).map(|(control, weight)| control * weight).sum()
}

/// A request or a reply on its way between a gateway and a shard.
struct Packet<'e> {
    /// Only a reply shows its rows.
    rows: &'e [Cells],
    /// From 0 at the gateway to 1 at the shard.
    position: f64,
}

/// The message of `call` that is travelling at the playhead, if any.
fn in_flight<'e>(
    scene: Scene<'_>,
    call: &'e Exchange,
    arrives_at: Option<u64>,
) -> Option<Packet<'e>> {
    if let Some(progress) = scene.progress(call.sent_at, arrives_at) {
        return Some(Packet { rows: &[], position: progress });
    }
    let progress = scene.progress(call.served_at?, call.answered_at)?;
    Some(Packet { rows: &call.reply_rows, position: 1.0 - progress })
}

/// A bar for each client's latest statement, which grows while the client waits.
pub(super) fn waits(scene: Scene<'_>, requests: &[Request<'_>]) -> AnyView {
    if scene.hides("waits") {
        return ().into_any();
    }
    let waited = |request: &Request<'_>| {
        request.latest.ended_at.unwrap_or(u64::MAX).min(scene.now) - request.latest.started_at
    };
    let full = requests.iter().map(waited).fold(FULL_BAR_MICROS, u64::max);
    let bar = |request: &Request<'_>| {
        view! {
            <div style=("--hue", request.color(scene))>
                <span>{bar_label(&request.latest.client)}</span>
                <span><i style:width=percent(waited(request), 0, full)></i><b>{millis(waited(request))}</b></span>
            </div>
        }
    };
    let bars: Vec<_> = requests.iter().filter(|request| waited(request) > 0).map(bar).collect();
    view! { <div class="world-waits" data-evidence=scene.highlights("waits")>{bars}</div> }
        .into_any()
}

/// A client's name without its region. A remark after `_` tells apart several bars of one person.
fn bar_label(client: &str) -> String {
    let words = client.split_once('-').map_or(client, |(words, _region)| words);
    capitalize(&words.replace('_', " "))
}

#[cfg(test)]
mod tests {
    use super::{Crossing, bar_label};
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn a_bar_omits_only_the_region() {
        assert_eq!(bar_label("you"), "You");
        assert_eq!(bar_label("ann-eu"), "Ann");
        assert_eq!(bar_label("ann_before-eu"), "Ann before");
    }

    #[wasm_bindgen_test]
    fn a_label_points_in_the_direction_of_travel() {
        assert_eq!(Crossing { from: 1.0, to: 0.5 }.label("request"), "← request");
        assert_eq!(Crossing { from: 0.5, to: 1.0 }.label("answer"), "answer →");
        assert_eq!(Crossing { from: 1.0, to: 1.0 }.label("answer"), "answer");
    }
}
