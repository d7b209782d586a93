//! Draws the messages in the board's gutter. All coordinates are percentages of the gutter.
//!
//! Cards fill known slots, so their positions need no measuring. A message between two rows follows
//! an arc, which reaches further into the gutter the further apart they are.
//!
//! The clients are at x = 0 and the rows at x = 100. In each frame, a message is placed on its
//! route according to the elapsed share of its transit time. Labels that do not fit then become
//! dots, and the remaining ones are moved apart vertically.
//!
//! Beneath the messages, a band joins each client to its [contact](super::contacts).

use leptos::prelude::*;
use shardlab_layout::chord::transit_fraction;
use shardlab_layout::point::{Point, Size};
use web_sys::MouseEvent;

use super::LostMessage;
use super::scene::{NodeCard, Scene, display_name};
use crate::player::session::{InFlightMessageView, NodeId};
use crate::player::{Player, SelectedItem, Target};
use crate::views::display::short_name;
use crate::widgets::measure::use_element_size;
use crate::widgets::transient_list::{positional_list, transient_list};

const MAX_MESSAGES: usize = 16;
/// This many labels are drawn even before the gutter has been measured.
const MIN_LABELS: usize = 4;
const ARROWHEAD_PX: f64 = 12.0;
/// The room for a label of two lines, or of three smaller ones on a phone.
const LABEL_HEIGHT_PX: f64 = 46.0;
/// More equal labels than this would hide their arrows, so only one of them is kept.
const MAX_EQUAL_LABELS: usize = 2;
/// With more labels than this, the messages on one link share a label.
const MAX_UNCROWDED_LABELS: usize = 3;
/// Messages leave a row this far below its middle and arrive as far above it, so that a message and
/// its reply have separate arrows.
const PORT_OFFSET: f64 = 2.5;
/// The share of its route at which a lost message's arrow breaks off.
const BREAK_FRACTION: f64 = 0.6;
/// A message stays this share of its route away from both ends, so that a broadcast fans out.
const END_MARGIN: f64 = 0.14;

/// A quadratic Bézier curve.
#[derive(Clone, Copy, PartialEq)]
struct Route {
    start: Point,
    control: Point,
    end: Point,
}

impl Route {
    /// Two ends on the same side are joined by an arc that bulges to the left. A route between a
    /// client and a row meets the row horizontally.
    fn between(start: Point, end: Point) -> Self {
        let control = if start.x == end.x {
            let depth = (2.2 * (start.y - end.y).abs()).clamp(45.0, 150.0);
            Point::new(start.x - depth, f64::midpoint(start.y, end.y))
        } else {
            let row = if start.x > end.x { start } else { end };
            Point::new(25.0, row.y)
        };
        Self { start, control, end }
    }

    /// The point at `fraction` of the curve, by de Casteljau's algorithm.
    fn at(self, fraction: f64) -> Point {
        self.start
            .lerp(self.control, fraction)
            .lerp(self.control.lerp(self.end, fraction), fraction)
    }

    /// The part of the curve before `fraction`.
    fn until(self, fraction: f64) -> Self {
        Self { control: self.start.lerp(self.control, fraction), end: self.at(fraction), ..self }
    }

    fn height(self) -> f64 {
        (self.start.y - self.end.y).abs()
    }

    fn path(self) -> String {
        let [start, control, end] = [self.start, self.control, self.end]
            .map(|point| format!("{:.1} {:.1}", point.x, point.y));
        format!("M{start}Q{control} {end}")
    }

    /// A triangle at the end. Its shape is computed in pixels, since the gutter is not square.
    fn arrowhead(self, gutter: Size) -> String {
        let scale = Point::new(gutter.width.max(1.0) / 100.0, gutter.height.max(1.0) / 100.0);
        let backwards = f64::atan2(
            (self.control.y - self.end.y) * scale.y,
            (self.control.x - self.end.x) * scale.x,
        );
        let [left, right] = [backwards - 0.4, backwards + 0.4].map(|angle| {
            let x = self.end.x + ARROWHEAD_PX * angle.cos() / scale.x;
            let y = self.end.y + ARROWHEAD_PX * angle.sin() / scale.y;
            format!("{x:.1} {y:.1}")
        });
        format!("M{left}L{:.1} {:.1}L{right}Z", self.end.x, self.end.y)
    }
}

/// How a message's arrow is drawn.
#[derive(Clone, Copy, PartialEq)]
enum Stroke {
    /// A faint line without a head, for a heartbeat.
    Routine,
    Arrow,
    Broken,
}

/// A message at its present position.
#[derive(Clone, PartialEq)]
struct Flight {
    seq: u32,
    /// Empty if the message is drawn as a dot.
    label: String,
    direction: String,
    /// For screen readers.
    description: String,
    route: Route,
    stroke: Stroke,
    /// The color of the value that the message carries, or else that of its client.
    hue: Option<String>,
    position: Point,
    is_highlighted: bool,
}

/// The point at which a node's messages enter and leave the gutter.
struct Port<'a> {
    name: &'a str,
    position: Point,
}

/// Returns `None` if the node is not drawn. On a narrow board, clients share one port just above
/// the gutter, and those beyond a partition share one just below it.
fn port(scene: &Scene, id: NodeId, has_clients_on_top: bool) -> Option<Port<'_>> {
    fn within(cards: &[NodeCard], id: NodeId, x: f64) -> Option<Port<'_>> {
        let node = cards.iter().find(|node| node.ids.contains(&id))?;
        let y = f64::midpoint(node.slot.start, node.slot.end);
        Some(Port { name: short_name(&node.full_name), position: Point::new(x, y) })
    }
    match within(&scene.clients, id, 0.0) {
        Some(client) if has_clients_on_top => {
            let is_below =
                scene.clients.iter().any(|node| node.card.id == id && node.is_below_partition);
            let y = if is_below { 100.0 + PORT_OFFSET } else { -6.0 };
            Some(Port { position: Point::new(25.0, y), ..client })
        }
        Some(client) => Some(client),
        None => within(&scene.rows, id, 100.0),
    }
}

fn route(from: &Port<'_>, to: &Port<'_>) -> Route {
    let (start, end) = (from.position, to.position);
    Route::between(
        Point::new(start.x, start.y + PORT_OFFSET),
        Point::new(end.x, end.y - PORT_OFFSET),
    )
}

/// The connection between a client and its contact.
#[derive(Clone, PartialEq)]
struct Band {
    route: Route,
    hue: String,
    /// For screen readers.
    description: String,
}

/// The bands end side by side, so that two clients of one node can be told apart.
fn bands(scene: &Scene) -> Vec<Band> {
    let middle_index = (scene.clients.len() as f64 - 1.0) / 2.0;
    let clients = scene.clients.iter().enumerate();
    let pairs = clients.flat_map(|(index, client)| {
        client.contacts.iter().map(move |contact| (index, client, *contact))
    });
    let bands = pairs.filter_map(|(index, client, contact)| {
        // A narrow board draws only the end of a band, so the client's place does not matter there.
        let from = port(scene, client.card.id, /* has_clients_on_top */ false)?;
        let to = port(scene, contact, /* has_clients_on_top */ false)?;
        let offset = 2.0 * PORT_OFFSET * (index as f64 - middle_index);
        Some(Band {
            route: Route::between(from.position, Point::new(to.position.x, to.position.y + offset)),
            hue: client.card.hue.clone()?,
            description: format!("{} talked to {}", client.title, to.name),
        })
    });
    bands.collect()
}

fn band(band: ReadSignal<Band>) -> AnyView {
    view! {
        <div class="board-band" role="img" aria-label=move || band.read().description.clone()
            style=("--hue", move || band.read().hue.clone())>
            <svg viewBox="0 0 100 100" preserveAspectRatio="none">
                <path d=move || band.read().route.path()></path>
            </svg>
            <i style:top=move || format!("{:.1}%", band.read().route.end.y)></i>
        </div>
    }
    .into_any()
}

fn direction(from: &Port<'_>, to: &Port<'_>) -> String {
    format!("{} → {}", display_name(from.name), display_name(to.name))
}

/// The color of the name with which `label` ends, as in `x = milk`.
fn label_hue(scene: &Scene, label: &str) -> Option<String> {
    let ends_with = |name: &str| {
        label.strip_suffix(name).is_some_and(|rest| {
            rest.is_empty() || rest.ends_with("= ") || rest.ends_with('\n') || rest == "I have "
        })
    };
    scene.board.colors.iter().find(|(name, _)| ends_with(name)).map(|(_, hue)| hue.clone())
}

/// Returns `None` unless both ends of the message are drawn.
fn broken_flight(scene: &Scene, lost: &LostMessage, has_clients_on_top: bool) -> Option<Flight> {
    let from = port(scene, lost.from, has_clients_on_top)?;
    let to = port(scene, lost.to, has_clients_on_top)?;
    let route = route(&from, &to);
    Some(Flight {
        seq: lost.seq,
        label: format!("✕ lost\n{}", lost.label),
        direction: direction(&from, &to),
        description: format!("Lost: {} to {}, from {}", lost.label, to.name, from.name),
        route,
        stroke: Stroke::Broken,
        hue: None,
        position: route.at(BREAK_FRACTION),
        is_highlighted: lost.is_highlighted,
    })
}

/// Returns `None` unless the lab has labelled the message and both of its ends are drawn.
fn flight(
    player: Player,
    scene: &Scene,
    message: &InFlightMessageView,
    has_clients_on_top: bool,
) -> Option<Flight> {
    let label = scene.board.message_labels.get(&message.seq)?.clone();
    let from = port(scene, message.from, has_clients_on_top)?;
    let to = port(scene, message.to, has_clients_on_top)?;
    let route = route(&from, &to);
    // With reduced motion, a message rests in the middle of its route.
    let fraction = if player.reduced_motion.get() {
        0.5
    } else {
        transit_fraction(message.sent_at.0, message.due.0, player.render_time())
    };
    let parts = ["messages".to_owned(), format!("message {} {}", from.name, to.name)];
    let content = if label.is_empty() { &message.kind } else { &label };
    let client =
        scene.clients.iter().find(|node| [message.from, message.to].contains(&node.card.id));
    Some(Flight {
        seq: message.seq,
        direction: direction(&from, &to),
        description: format!("{content} to {}, from {}", to.name, from.name),
        stroke: if label.is_empty() { Stroke::Routine } else { Stroke::Arrow },
        hue: label_hue(scene, &label).or_else(|| client?.card.hue.clone()),
        label,
        route,
        position: route.at(END_MARGIN + fraction * (1.0 - 2.0 * END_MARGIN)),
        is_highlighted: parts.into_iter().any(|part| player.is_highlighted(&Target::Part(part))),
    })
}

/// Moves labels at least `gap` apart, keeping their order. They are pushed down, and then back up
/// if they have left the gutter.
fn spread(mut heights: Vec<&mut f64>, gap: f64) {
    heights.sort_by(|upper, lower| upper.total_cmp(lower));
    let gap = gap.min(100.0 / heights.len().max(1) as f64);
    let mut highest_free = gap / 2.0;
    for y in &mut heights {
        **y = y.max(highest_free);
        highest_free = **y + gap;
    }
    let mut lowest_free = 100.0 - gap / 2.0;
    for y in heights.into_iter().rev() {
        *y = y.min(lowest_free);
        lowest_free = *y - gap;
    }
}

/// Turns a message into a dot if an earlier one on the same route has the same label, as a
/// retransmission does. The search is quadratic, but `MAX_MESSAGES` bounds the number of flights.
fn merge_repetitions(flights: &mut [Flight]) {
    for index in 1..flights.len() {
        let flight = &flights[index];
        let repeats = |earlier: &Flight| {
            let is_as_prominent = earlier.is_highlighted || !flight.is_highlighted;
            earlier.route == flight.route && earlier.label == flight.label && is_as_prominent
        };
        if flights[..index].iter().any(repeats) {
            flights[index].label.clear();
        }
    }
}

/// In a crowded gutter, the first message on a link stands for those that follow it. A highlighted
/// or lost message keeps its own label.
fn merge_links(flights: &mut [Flight]) {
    if flights.iter().filter(|flight| !flight.label.is_empty()).count() <= MAX_UNCROWDED_LABELS {
        return;
    }
    let can_merge = |flight: &Flight| {
        flight.stroke == Stroke::Arrow && !flight.is_highlighted && !flight.label.is_empty()
    };
    let mut remaining = flights;
    while let Some((first, later)) = remaining.split_first_mut() {
        let mut merged = 0;
        for flight in later.iter_mut() {
            if can_merge(first) && can_merge(flight) && flight.direction == first.direction {
                flight.label.clear();
                merged += 1;
            }
        }
        if merged > 0 {
            first.label = format!("{}\nand {merged} more", first.label);
        }
        remaining = later;
    }
}

/// Labels a broadcast, or the equal replies to it, only once: on the outermost arrow.
fn merge_equal_labels(flights: &mut [Flight]) {
    for index in 0..flights.len() {
        let label = flights[index].label.clone();
        let mut equal = Vec::from_iter(flights.iter_mut().filter(|other| other.label == label));
        if equal.len() > MAX_EQUAL_LABELS {
            equal.sort_by(|left, right| {
                let by_highlight = right.is_highlighted.cmp(&left.is_highlighted);
                by_highlight.then(right.route.height().total_cmp(&left.route.height()))
            });
            for flight in equal.into_iter().skip(1) {
                flight.label.clear();
            }
        }
    }
}

/// Turns messages into dots until the remaining labels fit. Messages that are not highlighted go
/// first, and among equals those whose label another message repeats.
fn drop_surplus_labels(flights: &mut [Flight], capacity: usize) {
    let labelled = flights.iter().filter(|flight| !flight.label.is_empty()).count();
    for _ in capacity..labelled {
        let copies = |label: &str| flights.iter().filter(|other| other.label == label).count();
        let least_needed = (0..flights.len())
            .filter(|index| !flights[*index].label.is_empty())
            .max_by_key(|index| (!flights[*index].is_highlighted, copies(&flights[*index].label)));
        if let Some(index) = least_needed {
            flights[index].label.clear();
        }
    }
}

/// The lost and travelling messages of this frame, with labels that do not cover each other.
fn flights(player: Player, scene: &Scene, gutter: Size, has_clients_on_top: bool) -> Vec<Flight> {
    let snapshot = player.snapshot.read();
    let flights = snapshot
        .in_flight
        .iter()
        .filter_map(|message| flight(player, scene, message, has_clients_on_top));
    let lost = scene.board.lost_messages.iter();
    let broken = lost.filter_map(|lost| broken_flight(scene, lost, has_clients_on_top));
    let shown =
        broken.chain(flights).filter(|flight| flight.is_highlighted || !scene.hides_traffic);
    let mut flights: Vec<_> = shown.take(MAX_MESSAGES).collect();
    merge_repetitions(&mut flights);
    merge_links(&mut flights);
    merge_equal_labels(&mut flights);
    drop_surplus_labels(&mut flights, ((gutter.height / LABEL_HEIGHT_PX) as usize).max(MIN_LABELS));
    let labelled = flights.iter_mut().filter(|flight| !flight.label.is_empty());
    spread(
        labelled.map(|flight| &mut flight.position.y).collect(),
        100.0 * LABEL_HEIGHT_PX / gutter.height.max(1.0),
    );
    flights
}

/// Draws all arrows of one kind as a single path, and each label as a button that tasks can target.
pub(super) fn gutter(
    player: Player,
    scene: Memo<Scene>,
    has_clients_on_top: Memo<bool>,
) -> AnyView {
    let element = NodeRef::<leptos::html::Div>::new();
    let size = use_element_size(element);
    let flights = Memo::new(move |_| {
        player.snapshot.track();
        flights(player, &scene.read(), size.get(), has_clients_on_top.get())
    });
    let paths = move |stroke: Stroke, draw: fn(Route, Size) -> String| {
        let flights = flights.read();
        let matching = flights.iter().filter(|flight| flight.stroke == stroke);
        matching.map(|flight| draw(flight.route, size.get())).collect::<String>()
    };
    let routes = move |stroke: Stroke| paths(stroke, |route, _| route.path());
    let arrowheads = move || paths(Stroke::Arrow, Route::arrowhead);
    let stubs = move || paths(Stroke::Broken, |route, _| route.until(BREAK_FRACTION).path());
    let messages = transient_list(
        move || flights.get(),
        |flight: &Flight| flight.seq,
        move |flight| message_button(player, flight),
    );
    view! {
        <div class="board-gutter" node_ref=element role="group" aria-label="Messages in flight">
            {positional_list(move || bands(&scene.read()), band)}
            <svg viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true">
                <path class="board-routine" d=move || routes(Stroke::Routine)></path>
                <path class="board-untravelled" d=move || routes(Stroke::Broken)></path>
                <path class="board-lost" d=stubs></path>
                <path d=move || routes(Stroke::Arrow)></path>
                <path class="board-arrowheads" d=arrowheads></path>
            </svg>
            {messages}
        </div>
    }
    .into_any()
}

fn message_button(player: Player, flight: ReadSignal<Flight>) -> AnyView {
    let seq = flight.read_untracked().seq;
    let select = move |event: MouseEvent| {
        event.stop_propagation();
        player.pause();
        player.toggle_selection(SelectedItem::Message(seq), /* extend */ false);
    };
    view! {
        <button type="button" class="board-message" data-message=seq on:click=select
            class:board-dot=move || flight.read().label.is_empty()
            class:board-routine=move || flight.read().stroke == Stroke::Routine
            class:board-lost=move || flight.read().stroke == Stroke::Broken
            disabled=move || flight.read().stroke == Stroke::Broken
            style=("--hue", move || flight.read().hue.clone().unwrap_or_else(|| "initial".to_owned()))
            data-evidence=move || flight.read().is_highlighted
            aria-label=move || flight.read().description.clone()
            style=("--x", move || format!("{:.1}%", flight.read().position.x))
            style:top=move || format!("{:.1}%", flight.read().position.y)>
            <span>{move || flight.read().label.clone()}</span>" "
            <small>{move || flight.read().direction.clone()}</small>
        </button>
    }
    .into_any()
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn crowded_labels_move_apart_within_the_gutter() {
        let mut heights = [92.0, 20.0, 90.0, 91.0];
        spread(heights.iter_mut().collect(), 10.0);
        assert_eq!(heights, [95.0, 20.0, 75.0, 85.0]);
    }
}
