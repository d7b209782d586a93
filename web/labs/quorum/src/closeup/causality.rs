//! Draws a space-time diagram in place of the board, for lessons about the order of events.
//!
//! Each client has a lane with its reads and writes. An arrow leads from each event to its client's
//! next one, and from a write to each read that returned it. Happens-before is then a path that the
//! eye can follow. A last lane shows what the store kept after each write.
//!
//! Events are evenly spaced, because only their order matters. This module assigns each a slot and
//! a lane, and the style sheet turns those into positions, so that time can run downwards on a
//! narrow stage.

use shardlab_layout::palette::hue_color;
use std::collections::BTreeSet;

use leptos::prelude::*;
use shardlab_lab_quorum::view::closeup::{
    self as model, CausalHistory, CausalOperation, ClearedBy, VersionedValue,
};
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{NodeId, Role};
use shardlab_ui::replica_board::{
    BoardContext, MAX_CLIENTS, SETUP_END_MICROS, Tile, client_hue, tiles, watch_board,
};
use shardlab_ui::widgets::transient_list::positional_list;

/// Room is reserved for this many events, so that a short story never shifts.
const MIN_SLOTS: usize = 5;

/// A place in the diagram. Slots count along the direction of time, and lanes across it.
#[derive(Clone, Copy, PartialEq)]
struct Position {
    slot: usize,
    lane: usize,
}

/// The card of an event, or of the store's contents after a write.
#[derive(Clone, PartialEq)]
struct EventCard {
    position: Position,
    tile: Tile,
    /// The event lies outside the highlighted past.
    is_dimmed: bool,
}

/// A line between two cards.
#[derive(Clone, Copy, PartialEq)]
struct Link {
    from: Position,
    to: Position,
    /// The word that the style sheet matches in the attribute `data-link`.
    look: &'static str,
}

#[derive(Clone, Default, PartialEq)]
struct Diagram {
    slot_count: usize,
    lanes: Vec<Tile>,
    cards: Vec<EventCard>,
    links: Vec<Link>,
}

/// The kind of clock whose times the events carry.
#[derive(Clone, Copy, PartialEq)]
enum Clock {
    Wall,
    Lamport,
    Vector,
}

/// Turns a history into a [`Diagram`].
struct Layout<'a> {
    context: BoardContext<'a>,
    /// A client beyond the first few, such as one that audits a task, is not drawn.
    clients: Vec<NodeId>,
    history: CausalHistory,
    clock: Option<Clock>,
    /// The position of a value in this list decides its color.
    written_values: Vec<String>,
}

impl<'a> Layout<'a> {
    fn new(context: BoardContext<'a>) -> Option<Self> {
        let BoardContext { session, snapshot, cluster, .. } = context;
        let closeup = model::cluster(session, cluster, &[], ClearedBy::AnyClient)?;
        let own_nodes = snapshot.nodes.iter().filter(|node| node.cluster as usize == cluster);
        let clients = own_nodes.filter(|node| node.role == Role::Client).map(|node| node.id);
        let clients = Vec::from_iter(clients.take(MAX_CLIENTS));
        let clock = if context.always_shows("lamport") {
            Some(Clock::Lamport)
        } else if closeup.is_last_write_wins {
            Some(Clock::Wall)
        } else {
            context.always_shows("versions").then_some(Clock::Vector)
        };
        let history = CausalHistory::scan(session, cluster, &clients, SETUP_END_MICROS);
        let written_values = super::color_order(context, &closeup.written_values);
        Some(Self { context, clients, history, clock, written_values })
    }

    /// The store has a lane only if it decides by the times that are shown.
    fn has_store_lane(&self) -> bool {
        matches!(self.clock, Some(Clock::Wall | Clock::Vector))
    }

    fn diagram(&self) -> Diagram {
        let past: BTreeSet<usize> =
            self.highlighted("past").flat_map(|index| self.history.past(index)).collect();
        let slot_count = self.history.operations.len().max(MIN_SLOTS);
        let mut diagram = Diagram { slot_count, lanes: self.lanes(), ..Diagram::default() };
        for (index, operation) in self.history.operations.iter().enumerate() {
            let position = self.position(index);
            let is_dimmed = !past.is_empty() && !past.contains(&index);
            let tile = self.event(index, operation);
            diagram.cards.push(EventCard { position, tile, is_dimmed });
            let look = if past.contains(&index) || self.is_highlighted("causes", index) {
                "arrow highlighted"
            } else if is_dimmed {
                "arrow dimmed"
            } else {
                "arrow"
            };
            for cause in &operation.causes {
                diagram.links.push(Link { from: self.position(*cause), to: position, look });
            }
            if let Some(written) = operation.written.as_ref().filter(|_| self.has_store_lane()) {
                let in_store = Position { slot: index, lane: self.clients.len() };
                let mut tile = self.kept(written, operation.result.as_deref());
                if self.clock == Some(Clock::Vector) {
                    tile.parts.push(self.comparison(index, written));
                }
                let tile = tile.highlight(self.is_highlighted("kept", index));
                diagram.cards.push(EventCard { position: in_store, tile, is_dimmed });
                diagram.links.push(Link { from: position, to: in_store, look: "guide" });
            }
        }
        diagram
    }

    /// Whether a part such as `event 3` names this operation. Lessons number events from 1.
    fn is_highlighted(&self, part: &str, index: usize) -> bool {
        self.context.has_part(&format!("{part} {}", index + 1))
    }

    fn highlighted(&self, part: &'static str) -> impl Iterator<Item = usize> {
        (0..self.history.operations.len()).filter(move |index| self.is_highlighted(part, *index))
    }

    fn position(&self, index: usize) -> Position {
        let client = self.history.operations[index].client;
        let lane = self.clients.iter().position(|id| *id == client).unwrap_or(0);
        Position { slot: index, lane }
    }

    fn in_client_hue(&self, client: NodeId, tile: Tile) -> Tile {
        Tile { hue: Some(client_hue(self.context.name(client)).to_owned()), ..tile }
    }

    fn lanes(&self) -> Vec<Tile> {
        let people = self.clients.iter().map(|client| {
            let name = Tile::new("person", self.context.display_name(*client));
            let parts = Vec::from_iter(self.wall_clock(*client));
            self.in_client_hue(*client, Tile { parts, ..name })
        });
        people.chain(self.has_store_lane().then(|| Tile::new("store", "Store"))).collect()
    }

    /// The present reading of a client's wall clock, if the store goes by it.
    fn wall_clock(&self, client: NodeId) -> Option<Tile> {
        let node = self.context.node(client).filter(|_| self.clock == Some(Clock::Wall))?;
        let micros = self.context.snapshot.now.0 as f64 + node.clock_error_micros as f64;
        // A running clock shows whole seconds, because tenths would flicker.
        let reading = Tile::new("wall-time", format!("{:.0} s", micros / 1e6));
        Some(reading.highlight(self.context.has_part_on("clock", client)))
    }

    /// A chip for each value. `None` stands for an answer that has not arrived.
    fn chips(&self, values: Option<&[VersionedValue]>) -> Tile {
        let chip = |value: &VersionedValue| {
            let order = self.written_values.iter().position(|text| *text == value.value);
            Tile { hue: order.map(hue_color), ..Tile::new("chip", &value.value) }
        };
        let parts = match values {
            None => vec![Tile::new("unknown", "?")],
            Some([]) => vec![Tile::new("unknown", "nothing")],
            Some(values) => values.iter().map(chip).collect(),
        };
        Tile { parts, ..Tile::new("chips", "") }
    }

    fn event(&self, index: usize, operation: &CausalOperation) -> Tile {
        let (look, verb) =
            if operation.written.is_some() { ("write", "writes") } else { ("read", "reads") };
        let stamp = match self.clock {
            Some(Clock::Wall) => {
                operation.written.as_ref().map(|value| wall_time(value.timestamp as f64))
            }
            Some(Clock::Lamport) => Some(self.lamport_time(index, operation)),
            Some(Clock::Vector) => operation.values().map(|_| self.vector(index, operation)),
            None => None,
        };
        let mut parts = vec![self.chips(operation.values())];
        parts.extend(stamp);
        // The lane tells the eye whose event this is, and the caption tells a screen reader.
        let tile = Tile::new(look, verb).caption(self.context.display_name(operation.client));
        self.in_client_hue(operation.client, Tile { parts, ..tile })
            .highlight(self.is_highlighted("event", index))
    }

    /// A Lamport time with its calculation, such as `max(1, 3) + 1`, in which the client's own
    /// counter comes first. A read has no time until its answer arrives.
    fn lamport_time(&self, index: usize, operation: &CausalOperation) -> Tile {
        if operation.values().is_none() {
            return Tile::new("lamport", "?");
        }
        let latest_cause = |is_own: bool| {
            let causes = operation.causes.iter().filter(|cause| {
                (self.history.operations[**cause].client == operation.client) == is_own
            });
            causes.map(|cause| self.history.lamport_time(*cause)).max()
        };
        let own = latest_cause(/* is_own */ true).unwrap_or(0);
        let calculation = match latest_cause(/* is_own */ false) {
            Some(received) => format!("max({own}, {received}) + 1"),
            None => format!("{own} + 1"),
        };
        Tile::new("lamport", self.history.lamport_time(index).to_string()).caption(calculation)
    }

    /// Among highlighted events, a counter is marked if it exceeds that of another one.
    fn vector(&self, index: usize, operation: &CausalOperation) -> Tile {
        let is_compared = self.is_highlighted("event", index);
        let counters = self.clients.iter().map(|writer| {
            let count = operation.counter(*writer);
            let mut rivals = self.highlighted("event").map(|rival| &self.history.operations[rival]);
            let is_ahead = is_compared && rivals.any(|rival| rival.counter(*writer) < count);
            let look = if is_ahead { "count leading" } else { "count" };
            let name = self.context.display_name(*writer);
            self.in_client_hue(*writer, Tile::new(look, count.to_string()).caption(name))
        });
        Tile { parts: counters.collect(), ..Tile::new("vector", "") }
    }

    /// The vectors that the store compares at a write: the new one above those that it held. Once it
    /// has decided, the replaced values and the highest counter of each writer are marked.
    fn comparison(&self, index: usize, written: &VersionedValue) -> Tile {
        let operations = &self.history.operations;
        let previous_write = operations[..index].iter().rfind(|other| {
            other.key == operations[index].key && other.written.is_some() && other.result.is_some()
        });
        let held = previous_write.and_then(|write| write.result.as_deref()).unwrap_or_default();
        let values = Vec::from_iter(std::iter::once(written).chain(held));
        let kept = operations[index].result.as_deref();
        let rows = values.iter().map(|&value| {
            let counters = self.clients.iter().map(|writer| {
                let count_of = |version: &VersionedValue| version.counter(*writer).unwrap_or(0);
                let count = count_of(value);
                let lower_count = values.iter().filter(|rival| count_of(rival) < count).count();
                let is_ahead = kept.is_some() && !held.is_empty() && lower_count == held.len();
                let look = if is_ahead { "count leading" } else { "count" };
                let name = self.context.display_name(*writer);
                self.in_client_hue(*writer, Tile::new(look, count.to_string()).caption(name))
            });
            let chip = self.chips(Some(std::slice::from_ref(value)));
            let is_replaced = kept.is_some_and(|kept| !kept.contains(value));
            let look = if is_replaced { "version replaced" } else { "version" };
            Tile { parts: std::iter::once(chip).chain(counters).collect(), ..Tile::new(look, "") }
        });
        Tile { parts: rows.collect(), ..Tile::new("comparison", "") }
    }

    /// The contents of the store after a write, with a warning unless the write replaced them all.
    fn kept(&self, written: &VersionedValue, kept: Option<&[VersionedValue]>) -> Tile {
        let mut parts = vec![self.chips(kept)];
        if let Some([only]) = kept.filter(|_| self.clock == Some(Clock::Wall)) {
            parts.push(wall_time(only.timestamp as f64));
        }
        let tile = match kept {
            Some(kept) if !kept.contains(written) => {
                Tile::new("kept warning", format!("{} is lost", written.value))
            }
            Some([_, _, ..]) => Tile::new("kept warning", "conflict"),
            _ => Tile::new("kept", "keeps"),
        };
        Tile { parts, ..tile.caption("Store") }
    }
}

/// A write's timestamp, such as `6 s` or `0.6 s`.
fn wall_time(micros: f64) -> Tile {
    let rounded = format!("{:.1}", micros / 1e6);
    let seconds = rounded.trim_suffix(".0");
    Tile::new("wall-time", format!("{seconds} s"))
}

/// The diagram, if the scenario asks for it with `# closeup: show causality`.
pub(super) fn causality_inset(player: Player, cluster: usize) -> AnyView {
    let diagram = watch_board(player, cluster, |context| {
        let layout = context.always_shows("causality").then_some(context).and_then(Layout::new);
        layout.map_or_default(|layout| layout.diagram())
    });
    let is_shown = Memo::new(move |_| diagram.read().slot_count > 0);
    (move || is_shown.get().then(|| figure(diagram))).into_any()
}

fn figure(diagram: Memo<Diagram>) -> AnyView {
    let lanes = tiles(move || diagram.read().lanes.clone());
    let links = positional_list(move || diagram.read().links.clone(), link);
    let cards = positional_list(move || diagram.read().cards.clone(), card);
    view! {
        <figure class="causality" aria-label="Reads and writes in the order of time"
            style=("--slots", move || diagram.read().slot_count.to_string())
            style=("--lanes", move || diagram.read().lanes.len().max(1).to_string())>
            <div class="causality-axis" aria-hidden="true">"time"</div>
            <div class="causality-lanes">{lanes}</div>
            <div class="causality-events">{links}{cards}</div>
        </figure>
    }
    .into_any()
}

fn link(link: ReadSignal<Link>) -> AnyView {
    view! {
        <i data-link=move || link.read().look
            style=("--slot", move || link.read().from.slot.to_string())
            style=("--lane", move || link.read().from.lane.to_string())
            style=("--to-slot", move || link.read().to.slot.to_string())
            style=("--to-lane", move || link.read().to.lane.to_string())></i>
    }
    .into_any()
}

fn card(card: ReadSignal<EventCard>) -> AnyView {
    let content = tiles(move || vec![card.read().tile.clone()]);
    view! {
        <div class="causality-card" class:causality-dimmed=move || card.read().is_dimmed
            style=("--slot", move || card.read().position.slot.to_string())
            style=("--lane", move || card.read().position.lane.to_string())>
            {content}
        </div>
    }
    .into_any()
}
