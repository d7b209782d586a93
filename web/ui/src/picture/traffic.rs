//! Draws the moving parts of a cluster picture: copied data, and single messages.
//!
//! At full speed most messages arrive between two frames, so only the ribbons show them. Once the
//! user pauses, slows down or selects a message, the picture samples one message per link, and calls
//! it a *flight*. A flight's glyph moves with the clock, but its label stays in one place on the
//! route, where it can be read.

use std::collections::{BTreeMap, BTreeSet};

use leptos::prelude::*;
use shardlab_layout::chord::{message_radius, transit_fraction};
use shardlab_layout::picture::route::{Port, Route};
use shardlab_layout::picture::scene::{NodeBox, Scene, Stream};
use shardlab_layout::picture::shape::Shape;
use shardlab_layout::point::format_px;

use super::shapes::elements;
use super::{MessageLabel, Picture};
use crate::player::session::{
    InFlightMessageView, MessageClass, NetworkPartitionView, NodeId, Session,
};
use crate::player::speed::REAL_TIME_INDEX;
use crate::player::{Player, SelectedItem};
use crate::views::glyph::glyph_path;
use crate::widgets::transient_list::transient_list;

// These limits keep a busy picture legible and cheap to redraw.
const MAX_FLIGHTS: usize = 16;
const MAX_LABELS: usize = 5;
/// Automatic speed slows down for single messages only up to this many requests per second.
const MAX_PACED_RATE: u64 = 100;
/// From this many requests per second to shards, a pause alone does not reveal single messages.
const MIN_BUSY_RATE: u64 = 20;
/// The simulated time in which a transfer's dashes advance by one pixel.
const MICROS_PER_PIXEL: u64 = 16_000;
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

impl Network {
    fn new(scene: &Scene, partitions: &[NetworkPartitionView]) -> Self {
        let mut streams = scene.streams.clone();
        for stream in &mut streams {
            let ends = stream.ends.map(NodeId);
            stream.is_flowing &= !partitions.iter().any(|partition| partition.separates(ends));
        }
        Self { width: scene.width, ports: ports(&scene.nodes), streams }
    }

    /// `None` if a node sends to itself, or if either node ID belongs to another cluster.
    fn route(&self, from: u32, to: u32) -> Option<Route> {
        let (start, end) = (self.ports.get(&from)?, self.ports.get(&to)?);
        (start != end).then(|| Route::between(*start, *end))
    }

    /// The next message to arrive on each link, up to `MAX_FLIGHTS`.
    fn sample(
        &self,
        session: &Session,
        messages: &[InFlightMessageView],
        label: MessageLabel,
    ) -> Vec<Flight> {
        let mut links = BTreeSet::new();
        let flights = messages.iter().filter_map(|message| {
            let (route, label) =
                (self.route(message.from.0, message.to.0)?, label(session, message)?);
            let is_first_on_link = links.insert((message.from, message.to));
            is_first_on_link.then(|| Flight { route, label, message: message.clone() })
        });
        flights.take(MAX_FLIGHTS).collect()
    }

    /// Places as many labels as find room, those of streams first.
    fn labels(&self, flights: &[Flight]) -> Vec<Shape> {
        let mut occupied: Vec<_> = self.ports.values().map(|port| port.frame).collect();
        let streams =
            self.streams.iter().map(|stream| (stream.route, &stream.label, "centered moved"));
        // The copies of a broadcast need only one label.
        let mut labelled = BTreeSet::new();
        let flights = flights.iter().filter(|flight| labelled.insert(flight.label.clone()));
        let flights = flights.map(|flight| (flight.route, &flight.label, "centered"));
        let labels = streams.chain(flights).filter(|(_, text, _)| !text.is_empty());
        let placed = labels.filter_map(|(route, text, class)| {
            let frame = route.place_label(text, self.width, &mut occupied)?;
            let center = frame.center();
            Some([Shape::rect("", frame, 8.0), Shape::text(class, center.x, center.y, text)])
        });
        placed.take(MAX_LABELS).flatten().collect()
    }
}

fn ports(nodes: &[NodeBox]) -> BTreeMap<u32, Port> {
    let mut ports = BTreeMap::new();
    for node_box in nodes {
        ports.extend(node_box.node.ids().map(|id| (id, node_box.port)));
    }
    ports
}

/// A message that was sampled for drawing.
#[derive(Clone, PartialEq)]
struct Flight {
    route: Route,
    label: String,
    message: InFlightMessageView,
}

/// Whether playback is slow enough to follow single messages, or the user has selected one.
/// `is_paced` says whether automatic speed slows down for the messages of this cluster.
fn shows_messages(player: Player, is_paced: impl Fn() -> bool) -> bool {
    let is_message =
        |item: &SelectedItem| matches!(item, SelectedItem::Message(_) | SelectedItem::Event(_));
    if !player.playing.get() || player.selection.read().iter().any(is_message) {
        return true;
    }
    if player.auto_speed.get() {
        return is_paced();
    }
    player.speed_index.get() < REAL_TIME_INDEX
}

/// The state behind the layers of streams and messages.
#[derive(Clone, Copy)]
pub(super) struct Traffic {
    player: Player,
    network: Memo<Network>,
    flights: Memo<Vec<Flight>>,
}

impl Traffic {
    pub(super) fn new(picture: Picture, scene: Memo<Scene>, label: MessageLabel) -> Self {
        let player = picture.player;
        let partitions = player.watch_snapshot(|snapshot| snapshot.partitions.clone());
        let network = Memo::new(move |_| {
            let partitions = partitions.get();
            Network::new(&scene.read(), &partitions)
        });
        let is_paced = move || {
            let model = picture.model.read();
            model.flows.iter().map(|flow| flow.requests_per_second).sum::<u64>() <= MAX_PACED_RATE
        };
        let is_busy = move || {
            let model = picture.model.read();
            model.shards.iter().map(|shard| shard.requests_per_second).sum::<u64>() >= MIN_BUSY_RATE
        };
        let is_shown = Memo::new(move |_| {
            // A mere pause would scatter arbitrary messages over the ribbons of busy shards.
            let is_overview = !player.auto_speed.get()
                && player.speed_index.get() >= REAL_TIME_INDEX
                && player.selection.with(Vec::is_empty)
                && is_busy();
            !is_overview && shows_messages(player, is_paced)
        });
        let flights = Memo::new(move |_| {
            if !is_shown.get() {
                return Vec::new();
            }
            let network = network.read();
            let snapshot = player.snapshot.read();
            player.read(|session| network.sample(session, &snapshot.in_flight, label))
        });
        Self { player, network, flights }
    }

    /// Dots that travel from the source of each copy to its target.
    pub(super) fn streams(self) -> AnyView {
        let Self { player, network, .. } = self;
        let all_streams = move || {
            network.read().streams.iter().map(|stream| stream.route.path()).collect::<String>()
        };
        let flowing_streams = move || {
            let network = network.read();
            let flowing = network.streams.iter().filter(|stream| stream.is_flowing);
            flowing.map(|stream| stream.route.path()).collect::<String>()
        };
        // Without streams, the clock is not read, so this does not rerun on every frame.
        let dash_offset = move || {
            let is_idle = network.read().streams.is_empty() || player.reduced_motion.get();
            (!is_idle).then(|| DASH_PERIOD - player.clock.get() / MICROS_PER_PIXEL % DASH_PERIOD)
        };
        view! {
            <g class="picture-layer">
                <path class="picture-stream" d=all_streams></path>
                <path class="picture-flow" d=flowing_streams stroke-dashoffset=dash_offset></path>
            </g>
        }
        .into_any()
    }

    /// The glyphs and labels, which lie in front of the nodes. They are hidden from keyboards and
    /// screen readers, to which the space-time diagram offers the same messages.
    pub(super) fn messages(self) -> AnyView {
        let Self { player, network, flights } = self;
        let labels = Memo::new(move |_| flights.with(|flights| network.read().labels(flights)));
        let routes =
            move || flights.read().iter().map(|flight| flight.route.path()).collect::<String>();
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
                <path class="picture-active" d=routes></path>
                {glyphs}
                <g class="picture-labels">
                    {move || elements(&labels.read())}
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
