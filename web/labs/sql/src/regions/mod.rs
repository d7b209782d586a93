//! A schematic map of a cluster's regions, beside a table of the routes between them.
//!
//! A *route* is the link from one region to another. On the map, a box shows each region's nodes
//! and shards, and a line joins each pair of regions, labelled with the round-trip time. The boxes
//! have fixed positions in a view box 360 units wide, so the map is omitted beyond six regions.

pub(crate) mod matrix;

use leptos::prelude::*;
use shardlab_lab_sql::view::inspect::{RegionMapView, RegionView, RouteView};
use shardlab_lab_sql::view::view_model;
use shardlab_layout::unit;

use crate::cluster::Cluster;

#[derive(Clone, Copy)]
struct Point {
    x: i32,
    y: i32,
}

const fn at(x: i32, y: i32) -> Point {
    Point { x, y }
}

/// The centers of two to six regions. A route's label goes at its midpoint, so the larger layouts
/// are irregular to keep the labels clear of each other and of the boxes.
const LAYOUTS: [&[Point]; 5] = [
    &[at(68, 40), at(292, 40)],
    &[at(68, 40), at(292, 40), at(180, 172)],
    &[at(68, 40), at(292, 40), at(292, 280), at(68, 200)],
    &[at(180, 40), at(292, 140), at(292, 380), at(68, 340), at(68, 140)],
    &[at(180, 40), at(292, 140), at(292, 460), at(180, 560), at(68, 420), at(68, 180)],
];
/// The room below the center of the lowest box.
const BOTTOM_MARGIN: i32 = 40;
/// The baselines of the lines below a region's name, relative to the center of its box.
const DETAIL_BASELINES: [i32; 3] = [-2, 12, 26];
/// What a line gains in width if it carries all the traffic between regions.
const MAX_EXTRA_LINE_WIDTH: u64 = 8;
const MAX_NAME_CHARS: f64 = 8.0;
/// Enough for the routes between eight regions.
const MAX_ROUTES: usize = 56;

/// The map and the table; nothing if the cluster is in a single region.
pub(crate) fn map(cluster: Cluster) -> AnyView {
    let Cluster { player, index, .. } = cluster;
    let latest = Memo::new(move |_| {
        player.text.track();
        player.coarse_revision.track();
        player.read(|session| view_model::region_map(session, index))
    });
    let draw = |map: RegionMapView| {
        view! {
            <div class="region-map" data-role="region-map">{picture(&map)}{route_table(&map)}</div>
        }
    };
    (move || latest.get().map(draw)).into_any()
}

fn picture(map: &RegionMapView) -> Option<AnyView> {
    let centers = *LAYOUTS.iter().find(|layout| layout.len() == map.regions.len())?;
    let height = centers.iter().map(|center| center.y + BOTTOM_MARGIN).max()?;
    // One line stands for both directions.
    let pairs = || map.routes.iter().filter(|route| route.from < route.to);
    let lines = pairs().map(|route| route_line(map, route, centers)).collect_view();
    let labels = pairs().map(|route| route_label(route, centers)).collect_view();
    let placed_regions = map.regions.iter().zip(centers);
    let boxes = placed_regions
        .map(|(region, center)| region_box(region, map.is_pinned, *center))
        .collect_view();
    let summaries = map
        .regions
        .iter()
        .map(|region| format!("{}: {}", region.name, describe(region, map.is_pinned).join(", ")));
    let label = format!("Map of regions. {}.", Vec::from_iter(summaries).join(". "));
    Some(
        view! {
            <svg viewBox=format!("0 0 360 {height}") role="img" aria-label=label>
                {lines}
                {labels}
                {boxes}
            </svg>
        }
        .into_any(),
    )
}

/// The width shows the pair's share of all traffic between regions.
fn route_line(map: &RegionMapView, route: &RouteView, centers: &[Point]) -> AnyView {
    let ends = [route.from, route.to];
    let both_ways = map
        .routes
        .iter()
        .filter(|other| [other.from, other.to] == ends || [other.to, other.from] == ends);
    let pair_bytes: u64 = both_ways.map(|other| other.bytes).sum();
    let total_bytes: u64 = map.routes.iter().map(|other| other.bytes).sum();
    let width = 1 + MAX_EXTRA_LINE_WIDTH * pair_bytes / total_bytes.max(1);
    let (Point { x: x1, y: y1 }, Point { x: x2, y: y2 }) = (centers[route.from], centers[route.to]);
    view! {
        <line class:is-broken=route.is_partitioned x1=x1 y1=y1 x2=x2 y2=y2 stroke-width=width />
    }
    .into_any()
}

fn round_trip(route: &RouteView) -> String {
    if route.is_partitioned { "blocked".to_owned() } else { unit::time(route.round_trip.0 as f64) }
}

fn route_label(route: &RouteView, centers: &[Point]) -> AnyView {
    let (from, to) = (centers[route.from], centers[route.to]);
    view! {
        <g transform=format!("translate({} {})", from.x.midpoint(to.x), from.y.midpoint(to.y))>
            <rect x="-28" y="-10" width="56" height="20" rx="10" />
            <text y="4">{round_trip(route)}</text>
        </g>
    }
    .into_any()
}

/// The lines below a region's name. If `is_pinned`, shards may not leave their regions, and the
/// distinction between leading and storing them is dropped.
fn describe(region: &RegionView, is_pinned: bool) -> Vec<String> {
    let list = |verb: &str, shards: &[usize]| match shards.len() {
        0 => None,
        1 => Some(format!("{verb} Shard {}", shards[0])),
        count => Some(format!("{verb} {count} shards")),
    };
    let up = region.nodes.iter().filter(|node| node.is_up).count();
    let mut lines = vec![format!("{up} of {} nodes up", region.nodes.len())];
    if is_pinned {
        let all_shards = [&region.led_shards[..], &region.replicated_shards].concat();
        lines.extend(list("pinned:", &all_shards));
    } else {
        lines.extend(list("leads", &region.led_shards));
        lines.extend(list("stores", &region.replicated_shards));
    }
    lines
}

fn region_box(region: &RegionView, is_pinned: bool, Point { x, y }: Point) -> AnyView {
    // The oracle is the node that issues all timestamps.
    let title = unit::truncate(region.name.clone(), MAX_NAME_CHARS)
        + if region.has_oracle { " · oracle" } else { "" };
    let is_down = region.nodes.iter().all(|node| !node.is_up);
    let line = |(text, y): (String, i32)| view! { <text y=y>{text}</text> };
    view! {
        <g class:is-broken=is_down data-region=region.name.clone()
            transform=format!("translate({x} {y})")
        >
            <rect x="-64" y="-36" width="128" height="72" rx="16" />
            <text class="region-name" y="-18">{title}</text>
            {describe(region, is_pinned).into_iter().zip(DETAIL_BASELINES).map(line).collect_view()}
        </g>
    }
    .into_any()
}

fn route_table(map: &RegionMapView) -> AnyView {
    let row = |route: &RouteView| {
        let name = format!("{} to {}", map.regions[route.from].name, map.regions[route.to].name);
        view! {
            <tr>
                <th scope="row">{name}</th>
                <td>{round_trip(route)}</td>
                <td>{format!("${}", route.price)}</td>
                <td>{unit::bytes(route.bytes as f64)}</td>
            </tr>
        }
    };
    let cost = map.transfer_cost.as_ref().map(|dollars| {
        format!("Transfer costs ${dollars} per billion requests, without heartbeats.")
    });
    let footer = (map.routes.len() > MAX_ROUTES).then(|| {
        let text = format!("The first {MAX_ROUTES} of {} routes are shown.", map.routes.len());
        view! { <tfoot><tr><td colspan="4">{text}</td></tr></tfoot> }
    });
    view! {
        <table>
            {cost.map(|text| view! { <caption>{text}</caption> })}
            <thead>
                <tr>
                    {["Route", "Round trip", "Per GB", "Sent"]
                        .map(|heading| view! { <th scope="col">{heading}</th> })}
                </tr>
            </thead>
            <tbody>{map.routes.iter().take(MAX_ROUTES).map(row).collect_view()}</tbody>
            {footer}
        </table>
    }
    .into_any()
}
