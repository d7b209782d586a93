//! The gap between the two rows of cards, in which messages travel.
//!
//! The cards of a row have equal widths, so a message's route follows from their number and needs
//! no measurement. Coordinates are percentages of the gap.

use leptos::prelude::*;
use shardlab_lab_shards::view::closeup::{Endpoint, StoreCloseup, TravellingMessage};
use shardlab_layout::chord::transit_fraction;
use shardlab_layout::point::Point;
use shardlab_ui::closeup::marks::highlights_part;
use shardlab_ui::player::session::{MessageClass, Snapshot};
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::widgets::transient_list::transient_list;

use super::style::{Cards, MapStyle, Style};
use super::{groups, shard_color};

/// The height of both control points, which keeps a route within one row near that row.
const BEND_Y: f64 = 50.0;
/// The share of a link's length at which a cut is marked. Messages between groups pass below it.
const CUT_POSITION: f64 = 0.3;

/// A cubic Bézier curve that meets both cards at a right angle.
#[derive(Clone, Copy, PartialEq)]
struct Route {
    from: Point,
    to: Point,
}

impl Route {
    fn path(self) -> String {
        let Self { from, to } = self;
        format!("M{0} {1}C{0} {BEND_Y} {2} {BEND_Y} {2} {3}", from.x, from.y, to.x, to.y)
    }

    /// The point at `progress`, from 0 to 1. This is the Bézier formula, simplified because each
    /// control point has the x of its end and both have the same y.
    fn at(self, progress: f64) -> Point {
        let Self { from, to } = self;
        let rest = 1.0 - progress;
        Point {
            x: from.x + (to.x - from.x) * progress.powi(2) * (3.0 - 2.0 * progress),
            y: from.y * rest.powi(3) + BEND_Y * 3.0 * rest * progress + to.y * progress.powi(3),
        }
    }
}

/// The middle of the edge at which a card faces the gap.
fn anchor(endpoint: Endpoint, store: &StoreCloseup, style: Style) -> Point {
    let center = |index: usize, count: usize| (index as f64 + 0.5) * 100.0 / count as f64;
    let controller_cards = usize::from(style.maps != MapStyle::Hidden);
    let upper_cards = store.clients.len() + controller_cards;
    match endpoint {
        Endpoint::Controller => Point { x: center(0, upper_cards), y: 0.0 },
        Endpoint::Client(index) => {
            Point { x: center(index + controller_cards, upper_cards), y: 0.0 }
        }
        Endpoint::Group(index) if groups::arrangement(store, style) == Cards::Machines => {
            let machines = groups::machines(store);
            let leader = store.groups[index].leader.as_ref();
            let column = machines.iter().position(|machine| Some(*machine) == leader);
            Point { x: column.map_or(50.0, |column| center(column, machines.len())), y: 100.0 }
        }
        Endpoint::Group(index) => Point { x: center(index, store.groups.len()), y: 100.0 },
    }
}

/// Only two groups leave room for a lane. With more, their messages arch through the gap.
fn has_lane(store: &StoreCloseup, style: Style) -> bool {
    store.groups.len() == 2 && groups::arrangement(store, style) == Cards::Groups
}

fn uses_lane(message: &TravellingMessage, store: &StoreCloseup, style: Style) -> bool {
    has_lane(store, style)
        && matches!((message.from, message.to), (Endpoint::Group(_), Endpoint::Group(_)))
}

/// A message at its present position.
#[derive(Clone, PartialEq)]
struct Flight {
    message: TravellingMessage,
    route: Route,
    position: Point,
}

impl Flight {
    fn new(
        message: &TravellingMessage,
        store: &StoreCloseup,
        style: Style,
        now_micros: u64,
    ) -> Self {
        let place = |endpoint| match endpoint {
            Endpoint::Group(index) if uses_lane(message, store, style) => {
                Point { x: index as f64 * 100.0, y: BEND_Y }
            }
            _ => anchor(endpoint, store, style),
        };
        let route = Route { from: place(message.from), to: place(message.to) };
        let progress = if message.is_lost {
            0.5
        } else {
            transit_fraction(message.sent_at.0, message.due.0, now_micros)
        };
        Self { message: message.clone(), route, position: route.at(progress) }
    }
}

/// The messages of either the lane or the gap, keyed so that each keeps its element as it moves.
fn chips(player: Player, store: Memo<StoreCloseup>, style: Style, is_lane: bool) -> AnyView {
    let flights = move || {
        let (now, store) = (player.render_time(), store.read());
        let messages =
            store.messages.iter().filter(|message| uses_lane(message, &store, style) == is_lane);
        messages.map(|message| Flight::new(message, &store, style, now)).collect()
    };
    transient_list(
        flights,
        |flight: &Flight| flight.message.send_seq,
        move |flight| (move || chip(player, flight.get())).into_any(),
    )
}

/// A line from each client to each group that its cached map names. The lines stand in for hidden
/// maps, and swing to a shard's new owner when the client learns of a move.
fn cached_routes(player: Player, store: &StoreCloseup, style: Style) -> AnyView {
    let mut lines = Vec::new();
    for (client_index, client) in store.clients.iter().enumerate() {
        let from = anchor(Endpoint::Client(client_index), store, style);
        for entry in client.map.iter().flat_map(|map| &map.entries) {
            let Some(owner) = store.groups.iter().position(|group| group.label == entry.owner)
            else {
                continue;
            };
            let path = Route { from, to: anchor(Endpoint::Group(owner), store, style) }.path();
            let color = shard_color(entry.shard);
            lines.push(view! { <path d=path style=("--hue", color)></path> }.into_any());
        }
    }
    let is_highlighted = highlights_part(player, "routes");
    view! {
        <div class="kv-routes" class:kv-emphasized=is_highlighted>
            <svg viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true">{lines}</svg>
        </div>
    }
    .into_any()
}

/// Whether a partition separates each of the `machines` from every machine of the controller.
fn is_cut_off(snapshot: &Snapshot, machines: &[String], controllers: &[String]) -> bool {
    let ids = |names: &[String]| {
        let nodes = snapshot.nodes.iter().filter(|node| names.contains(&node.name));
        Vec::from_iter(nodes.map(|node| node.id))
    };
    let controllers = ids(controllers);
    ids(machines).into_iter().all(|machine| {
        controllers.iter().all(|&controller| {
            snapshot.partitions.iter().any(|partition| partition.separates([machine, controller]))
        })
    })
}

/// The links over which the groups learn of new maps. A partition may cut such a link although the
/// groups still reach each other, which a mark on the machine alone would not show.
fn controller_links(player: Player, store: &StoreCloseup, style: Style) -> AnyView {
    let from = anchor(Endpoint::Controller, store, style);
    let links = store.groups.iter().enumerate().map(|(index, group)| {
        let route = Route { from, to: anchor(Endpoint::Group(index), store, style) };
        let is_cut = player
            .snapshot
            .with(|snapshot| is_cut_off(snapshot, &group.machines, &store.controllers));
        let Point { x, y } = route.at(CUT_POSITION);
        let mark = is_cut.then(|| {
            view! { <b style:left=format!("{x:.2}%") style:top=format!("{y:.2}%")>"✕ link cut"</b> }
        });
        view! {
            <div class="kv-link" class:kv-link-cut=is_cut>
                <svg viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true">
                    <path d=route.path()></path>
                </svg>
                {mark}
            </div>
        }
        .into_any()
    });
    links.collect_view().into_any()
}

/// The gap between the rows, with its messages.
pub(super) fn band(player: Player, store: Memo<StoreCloseup>, style: Style) -> AnyView {
    let chips = chips(player, store, style, /* is_lane */ false);
    let routes = move || match style.maps {
        MapStyle::Hidden => Some(cached_routes(player, &store.read(), style)),
        MapStyle::History => Some(controller_links(player, &store.read(), style)),
        MapStyle::Small | MapStyle::Large => None,
    };
    view! { <div class="kv-network">{routes}{chips}</div> }.into_any()
}

/// The space between two groups, with their messages and a broad arrow while a shard moves.
pub(super) fn lane(player: Player, store: Memo<StoreCloseup>, style: Style) -> AnyView {
    let arrow = move || {
        let store = store.read();
        let migration = store.migration.as_ref().filter(|migration| !migration.has_ended)?;
        let is_leftward = migration.to == store.groups.first()?.label;
        let color = shard_color(migration.shard);
        has_lane(&store, style).then(|| {
            view! { <div class="kv-move-arrow" class:kv-leftward=is_leftward style=("--hue", color)></div> }
        })
    };
    let chips = chips(player, store, style, /* is_lane */ true);
    view! { <div class="kv-network kv-lane">{arrow}{chips}</div> }.into_any()
}

/// A message's route and its label, which a task lets the learner select and drop.
fn chip(player: Player, Flight { message, route, position }: Flight) -> AnyView {
    let color = match message.shard {
        _ if message.is_lost => "var(--fault)".to_owned(),
        _ if message.class == MessageClass::Reject => "var(--waiting)".to_owned(),
        Some(shard) => shard_color(shard),
        None => "var(--line-strong)".to_owned(),
    };
    let (send_seq, is_lost) = (message.send_seq, message.is_lost);
    let text = if is_lost { format!("✕ lost: {}", message.text) } else { message.text };
    // A route meets a card at a right angle, so the edge decides the direction of the arrowhead.
    let direction = match route.to {
        Point { y, .. } if y < BEND_Y => "up",
        Point { y, .. } if y > BEND_Y => "down",
        Point { x, .. } if x > route.from.x => "right",
        _ => "left",
    };
    view! {
        <div class:kv-lost=is_lost style=("--hue", color)>
            <svg viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true">
                <path d=route.path()></path>
            </svg>
            <i class="kv-arrowhead" data-direction=direction
                style:left=format!("{:.2}%", route.to.x) style:top=format!("{:.2}%", route.to.y)></i>
            <button type="button" class="closeup-chip" data-evidence=highlights_part(player, "messages")
                style=("--x", format!("{:.2}%", position.x)) style=("--y", format!("{:.2}%", position.y))
                on:click=move |_| player.toggle_selection(SelectedItem::Message(send_seq), false)>
                {text}
            </button>
        </div>
    }
    .into_any()
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn route_between_groups_arches_through_the_gap() {
        let route = Route { from: Point { x: 25.0, y: 100.0 }, to: Point { x: 75.0, y: 100.0 } };
        assert_eq!((route.at(0.0), route.at(1.0)), (route.from, route.to));
        assert_eq!(route.at(0.5), Point { x: 50.0, y: 62.5 });
    }
}
