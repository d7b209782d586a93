//! Draws the traffic of a cluster picture: messages in flight, recently used links and transfers.
//!
//! A busy cluster has too many messages to draw, so the picture samples one per link, and calls it
//! a *flight*. Links that delivered messages in the last simulated second are drawn as lines,
//! which shows where the rest went. A flight's glyph moves with the clock, but its label stays in
//! one place on the route, where it can be read.

use std::collections::{BTreeMap, BTreeSet};

use leptos::prelude::*;
use shardlab_layout::chord::{message_radius, transit_fraction};
use shardlab_layout::picture::model::Transfer;
use shardlab_layout::picture::route::{Port, Route};
use shardlab_layout::picture::scene::Scene;
use shardlab_layout::point::{Rect, format_px};

use super::faults::separates;
use super::shapes::{rect, text};
use super::{MessageLabel, Picture};
use crate::player::session::{
    Duration, InFlightMessageView, MessageClass, NetworkPartitionView, NodeId, Session,
};
use crate::player::{Player, SelectedItem};
use crate::views::glyph::glyph_path;
use crate::widgets::transient_list::transient_list;

// These limits keep a busy picture legible and cheap to redraw.
const MAX_FLIGHTS: usize = 16;
const MAX_LABELS: usize = 8;
const MAX_RECENT_LINKS: usize = 40;
/// A link is *recent* if it delivered a message within this much simulated time, counting only the
/// last `MAX_RECENT_EVENTS` events of the trace.
const RECENT_MICROS: u64 = 1_000_000;
const MAX_RECENT_EVENTS: u32 = 4_000;
/// The simulated time in which a transfer's dashes advance by one pixel.
const MICROS_PER_PIXEL: u64 = 8_000;
/// Must match the dash array of `.picture-flow`.
const DASH_PERIOD: u64 = 14;

/// The part of a scene that traffic depends on, which changes far less often than the labels.
#[derive(PartialEq)]
struct Network {
    width: f64,
    /// By node ID.
    ports: BTreeMap<u32, Port>,
    streams: Vec<Stream>,
}

/// A data transfer with its route.
#[derive(PartialEq)]
struct Stream {
    route: Route,
    label: String,
    /// False if the lab reports a stall, or if a crash or partition blocks the route.
    is_flowing: bool,
}

/// Path data of the links that recently delivered each kind of message.
#[derive(PartialEq)]
struct RecentLinks {
    requests: String,
    writes: String,
}

impl Network {
    fn new(scene: &Scene, transfers: &[Transfer], partitions: &[NetworkPartitionView]) -> Self {
        let find = |name: &str| scene.nodes.iter().find(|node_box| node_box.node.name == name);
        let stream = |transfer: &Transfer| {
            let (from, to) = (find(&transfer.from)?, find(&transfer.to)?);
            let ends = [from.node.id, to.node.id].map(NodeId);
            let is_partitioned = partitions.iter().any(|partition| separates(partition, ends));
            let is_blocked = from.node.is_down || to.node.is_down || is_partitioned;
            Some(Stream {
                route: Route::between(from.port, to.port),
                label: transfer.label.clone(),
                is_flowing: transfer.is_flowing && !is_blocked,
            })
        };
        Self {
            width: scene.width,
            ports: scene.nodes.iter().map(|node_box| (node_box.node.id, node_box.port)).collect(),
            streams: transfers.iter().filter_map(stream).collect(),
        }
    }

    /// `None` if a node sends to itself, or if either node ID belongs to another cluster.
    fn route(&self, from: u32, to: u32) -> Option<Route> {
        let (start, end) = (self.ports.get(&from)?, self.ports.get(&to)?);
        (from != to).then(|| Route::between(*start, *end))
    }

    /// The next message to arrive on each link, up to `MAX_FLIGHTS`.
    fn sample(&self, messages: &[InFlightMessageView], label: MessageLabel) -> Vec<Flight> {
        let mut links = BTreeSet::new();
        let flights = messages.iter().filter_map(|message| {
            let (route, label) = (self.route(message.from.0, message.to.0)?, label(message)?);
            let is_first_on_link = links.insert((message.from, message.to));
            is_first_on_link.then(|| Flight { route, label, message: message.clone() })
        });
        flights.take(MAX_FLIGHTS).collect()
    }

    /// At full speed, most messages arrive between two frames, and these links are all that shows
    /// of them.
    fn recent_links(&self, session: &Session) -> RecentLinks {
        let seqs = session.seqs_of_last(Duration(RECENT_MICROS), MAX_RECENT_EVENTS);
        let arrivals = session.arrivals(seqs.start, seqs.end - seqs.start);
        let path_of = |class: MessageClass| -> String {
            let matching = arrivals.iter().filter(|arrival| arrival.class == class);
            let links: BTreeSet<_> =
                matching.map(|arrival| (arrival.from.0, arrival.to.0)).collect();
            let routes = links.into_iter().filter_map(|(from, to)| self.route(from, to));
            routes.take(MAX_RECENT_LINKS).map(Route::path).collect()
        };
        RecentLinks {
            requests: path_of(MessageClass::Request),
            writes: path_of(MessageClass::Data),
        }
    }

    /// Places as many labels as find room, those of streams first.
    fn labels(&self, flights: &[Flight]) -> Vec<Label> {
        let mut occupied: Vec<_> = self.ports.values().map(|port| port.frame).collect();
        let streams =
            self.streams.iter().map(|stream| (stream.route, &stream.label, "centered moved"));
        let flights = flights.iter().map(|flight| (flight.route, &flight.label, "centered"));
        let labels = streams.chain(flights).filter(|(_, text, _)| !text.is_empty());
        let placed = labels.filter_map(|(route, text, class)| {
            let frame = route.place_label(text, self.width, &mut occupied)?;
            Some(Label { frame, class, content: text.clone() })
        });
        placed.take(MAX_LABELS).collect()
    }
}

/// A message that was sampled for drawing.
#[derive(Clone, PartialEq)]
struct Flight {
    route: Route,
    label: String,
    message: InFlightMessageView,
}

#[derive(Clone, PartialEq)]
struct Label {
    frame: Rect,
    class: &'static str,
    content: String,
}

/// The state behind the two layers of traffic, one behind the nodes and one in front of them.
#[derive(Clone, Copy)]
pub(super) struct Traffic {
    player: Player,
    network: Memo<Network>,
    flights: Memo<Vec<Flight>>,
}

impl Traffic {
    pub(super) fn new(
        Picture { player, model, .. }: Picture,
        scene: Memo<Scene>,
        label: MessageLabel,
    ) -> Self {
        let partitions = player.watch_snapshot(|snapshot| snapshot.partitions.clone());
        let network = Memo::new(move |_| {
            let partitions = partitions.get();
            let transfers = model.read().transfers.clone();
            Network::new(&scene.read(), &transfers, &partitions)
        });
        let flights = Memo::new(move |_| {
            let network = network.read();
            network.sample(&player.snapshot.read().in_flight, label)
        });
        Self { player, network, flights }
    }

    /// The lines, which pass behind the nodes.
    pub(super) fn wires(self) -> AnyView {
        let Self { player, network, flights } = self;
        let recent = Memo::new(move |_| {
            player.coarse_revision.track();
            network.with(|network| player.read(|session| network.recent_links(session)))
        });
        let all_streams = move || {
            network.read().streams.iter().map(|stream| stream.route.path()).collect::<String>()
        };
        let flowing_streams = move || {
            let network = network.read();
            let flowing = network.streams.iter().filter(|stream| stream.is_flowing);
            flowing.map(|stream| stream.route.path()).collect::<String>()
        };
        let active =
            move || flights.read().iter().map(|flight| flight.route.path()).collect::<String>();
        // Without streams, the clock is not read, so this does not rerun on every frame.
        let dash_offset = move || {
            let is_idle = network.read().streams.is_empty();
            (!is_idle).then(|| DASH_PERIOD - player.clock.get() / MICROS_PER_PIXEL % DASH_PERIOD)
        };
        view! {
            <g class="picture-wires">
                <path class="picture-writes" d=move || recent.read().writes.clone()></path>
                <path class="picture-requests" d=move || recent.read().requests.clone()></path>
                <path class="picture-active" d=active></path>
                <path class="picture-stream" d=all_streams></path>
                <path class="picture-flow" d=flowing_streams stroke-dashoffset=dash_offset></path>
            </g>
        }
        .into_any()
    }

    /// The glyphs and labels, which lie in front of the nodes. They are hidden from keyboards and
    /// screen readers, to which the space-time diagram offers the same messages.
    pub(super) fn marks(self) -> AnyView {
        let Self { player, network, flights } = self;
        let labels = Memo::new(move |_| flights.with(|flights| network.read().labels(flights)));
        let label = |Label { frame, class, content }| {
            [rect("", frame), text(class, frame.center().x, frame.center().y + 4.0, content)]
        };
        let placed_flights = move || {
            let place = |flight: Flight| {
                let (sent_at, due) = (flight.message.sent_at.0, flight.message.due.0);
                let fraction = transit_fraction(sent_at, due, player.render_time());
                PlacedFlight { flight, fraction }
            };
            flights.get().into_iter().map(place).collect::<Vec<_>>()
        };
        // An edit can give a sequence number to a message on another route.
        let key = |placed: &PlacedFlight| {
            let message = &placed.flight.message;
            (message.seq, message.due.0, message.from.0, message.to.0)
        };
        let glyphs = transient_list(placed_flights, key, move |placed| glyph(player, placed));
        view! {
            <g aria-hidden="true">
                {glyphs}
                <g class="picture-labels">
                    {move || labels.get().into_iter().flat_map(label).collect_view()}
                </g>
            </g>
        }
        .into_any()
    }
}

/// A flight with the part of its route that it has travelled at the playhead.
#[derive(Clone, PartialEq)]
struct PlacedFlight {
    flight: Flight,
    fraction: f64,
}

fn glyph(player: Player, placed: ReadSignal<PlacedFlight>) -> AnyView {
    let InFlightMessageView { seq, class, bytes, .. } = placed.get_untracked().flight.message;
    let transform = move || {
        let (route, t) = placed.with(|placed| (placed.flight.route, placed.fraction));
        // A request is an arrowhead, which points along the route.
        let angle = if class == MessageClass::Request { route.angle_degrees(t) } else { 0.0 };
        let position = route.at(t);
        let [x, y, angle] = [position.x, position.y, angle].map(format_px);
        format!("translate({x},{y}) rotate({angle})")
    };
    let select = move |_| {
        player.pause();
        player.toggle_selection(SelectedItem::Message(seq), /* extend */ false);
    };
    view! {
        <g class=format!("message {}", class.css_class()) data-message=seq
            transform=transform on:click=select>
            <circle class="message-hit-area" r="8"></circle>
            <path class="message-shape" d=glyph_path(class, message_radius(bytes.into()))></path>
        </g>
    }
    .into_any()
}
