//! Completes a lab's board with its clients, and with the crashes, partitions and clock errors.
//!
//! A partition is drawn as a line between two neighboring rows, and each client moves to the side
//! that it can reach. For example, with `n1 c1 | n2 n3 c2`, the line runs below n1, c1 stands
//! beside n1, and c2 beside the other two. A lesson never reorders its rows, so a side whose nodes
//! are not neighbors leaves the clients where they are. The stage moves the smaller side to the top.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use shardlab_layout::picture::model::Node;
use shardlab_layout::unit;
use shardlab_layout::wording::capitalize;
use shardlab_runtime::client::display::LatestRequest;

use super::contacts::{answered_at, contact};
use super::{Board, BoardContext, Card, MAX_ROWS, Tile, TimeAxis, answer_tile, request_period};
use crate::picture::{cluster_nodes, describe_partition};
use crate::player::Target;
use crate::player::session::{NodeId, NodeSnapshot, PowerState, Role};
use crate::views::display::clock_error_label;

/// Further clients are not drawn.
pub const MAX_CLIENTS: usize = 3;
/// Terms and values take the first colors of the palette, so clients take later ones.
const CLIENT_HUES: [&str; MAX_CLIENTS] = ["var(--node-5)", "var(--node-6)", "var(--node-4)"];
const CUT_OFF: &str = "cut off";
/// The stage mentions a machine's load only from this utilization on.
const BUSY_CPU_PERCENT: u32 = 75;

/// Everything that the board draws, apart from the positions of messages.
#[derive(Clone, PartialEq)]
pub(super) struct Scene {
    /// The lab's board, whose rows have been moved to `rows`.
    pub board: Board,
    pub rows: Vec<NodeCard>,
    pub clients: Vec<NodeCard>,
    /// Every client stands beside the rows that it can reach, so a partition's line can pass them.
    pub are_clients_divided: bool,
    /// A scale, and a track with each client's latest operation. Empty unless it is highlighted.
    pub history: Vec<Tile>,
    /// A lesson rests at a beat, and wants only the messages that it highlights.
    pub hides_traffic: bool,
}

/// A card together with the condition of its machine.
#[derive(Clone, PartialEq)]
pub(super) struct NodeCard {
    pub card: Card,
    pub full_name: String,
    /// The name on screen, such as `Ann` or `4 clients`.
    pub title: String,
    /// The node's own ID, and those of the other clients that the card stands for.
    pub ids: Vec<NodeId>,
    pub power: PowerState,
    pub is_cut_off: bool,
    /// A partition separates this row from the one above it. For a client, the rows that it reaches
    /// lie below the lowest line.
    pub is_below_partition: bool,
    /// The top and bottom of the card's slot, as percentages of the height of all rows.
    pub slot: Range<f64>,
    /// For a client, the nodes that served its latest request.
    pub contacts: Vec<NodeId>,
    pub is_highlighted: bool,
}

impl Scene {
    pub(super) fn new(context: BoardContext<'_>, mut board: Board) -> Self {
        let nodes = cluster_nodes(context.session, context.snapshot, context.cluster);
        let own_nodes =
            context.snapshot.nodes.iter().filter(|node| node.cluster as usize == context.cluster);
        board.requests.retain(|id, latest| {
            !context.is_finished_setup(latest)
                || ["request", "answer"].iter().any(|part| context.has_part_on(part, *id))
        });
        let clients =
            own_nodes.filter(|node| node.role == Role::Client && !context.hides("clients"));
        let mut clients = Vec::from_iter(clients.map(|node| node.id));
        let are_folded =
            context.is_busy() || (context.on_stage.is_some() && clients.len() > MAX_CLIENTS);
        if are_folded {
            board.requests.clear();
            board.client_notes.clear();
            clients.retain(|id| nodes.iter().any(|node| node.id == id.0));
        }
        let mut clients =
            Vec::from_iter(clients.into_iter().map(|id| client_card(context, &board, id)));
        let mut rows = std::mem::take(&mut board.rows);
        if context.on_stage.is_some() {
            rows.sort_by_key(|row| {
                !nodes.iter().any(|node| node.id == row.id.0 && node.is_cut_off)
            });
        } else {
            board.footer.extend(truncate(&mut rows, MAX_ROWS, "nodes"));
        }
        board.footer.extend(truncate(&mut clients, MAX_CLIENTS, "clients"));
        board.footer.extend(partition_sentences(context, &nodes, &rows, &clients));
        let mut rows: Vec<_> = rows
            .into_iter()
            .filter_map(|card| with_faults(context, &nodes, &board.clock_drift_ppm, card))
            .collect();
        for lower in 1..rows.len() {
            let pair = [rows[lower - 1].card.id, rows[lower].card.id];
            rows[lower].is_below_partition = !context.are_connected(pair);
        }
        // The stage has little room for notes, and its line already shows who is cut off.
        if context.on_stage.is_some() && rows.iter().any(|row| row.is_below_partition) {
            rows.iter_mut().for_each(|row| row.card.notes.retain(|note| note.text != CUT_OFF));
        }
        let mut clients: Vec<_> = clients
            .into_iter()
            .filter_map(|card| with_faults(context, &nodes, &board.clock_drift_ppm, card))
            .collect();
        for client in &mut clients {
            let id = client.card.id;
            if let Some(node) = nodes.iter().find(|node| are_folded && node.id == id.0) {
                (client.title, client.ids) = (node.title(), node.ids().map(NodeId).collect());
            }
            client.contacts = match board.requests.get(&id) {
                Some(latest) => Vec::from_iter(contact(context, id, latest)),
                None => {
                    let listed =
                        client.ids.iter().filter_map(|id| board.contacts.get(id)).flatten();
                    let reachable =
                        listed.copied().filter(|node| context.are_connected([id, *node]));
                    BTreeSet::from_iter(reachable).into_iter().collect()
                }
            };
        }
        share_evenly(rows.iter_mut().collect(), &(0.0..100.0));
        share_evenly(clients.iter_mut().collect(), &(0.0..100.0));
        let are_clients_divided = place_beside_reachable_rows(context, &rows, &mut clients);
        let history = if context.has_part("history") {
            history(context, &board, &clients)
        } else {
            Vec::new()
        };
        let hides_traffic = !context.highlights.is_empty() && context.hides("traffic");
        Self { board, rows, clients, are_clients_divided, history, hides_traffic }
    }
}

/// Describes the partitions in words. A lesson relies on the line instead, unless there is none or
/// the partition is highlighted.
fn partition_sentences(
    context: BoardContext<'_>,
    nodes: &[Node],
    rows: &[Card],
    clients: &[Card],
) -> Vec<Tile> {
    let is_highlighted = context.has_part("partition");
    let described = context.snapshot.partitions.iter().filter(|partition| {
        let has_line = rows.windows(2).any(|pair| partition.separates([pair[0].id, pair[1].id]));
        is_highlighted || !has_line || !context.is_in_course
    });
    let sentences = described.filter_map(|partition| describe_partition(partition, nodes));
    let tiles =
        sentences.map(|text| Tile::new("waiting", with_display_names(context, clients, &text)));
    tiles.map(|tile| tile.highlight(is_highlighted)).collect()
}

/// Divides the range `percent` into equal slots, one for each card from top to bottom.
fn share_evenly(cards: Vec<&mut NodeCard>, percent: &Range<f64>) {
    let height = (percent.end - percent.start) / cards.len().max(1) as f64;
    for (position, card) in cards.into_iter().enumerate() {
        let top = percent.start + height * position as f64;
        card.slot = top..top + height;
    }
}

/// Moves each client to its side of a partition. Returns false, and moves none, unless every client
/// reaches exactly one side.
fn place_beside_reachable_rows(
    context: BoardContext<'_>,
    rows: &[NodeCard],
    clients: &mut [NodeCard],
) -> bool {
    let reaches =
        |client: &NodeCard, row: &NodeCard| context.are_connected([client.card.id, row.card.id]);
    let sides: Vec<_> = rows.chunk_by(|_, lower| !lower.is_below_partition).collect();
    let side_of = |client: &NodeCard| {
        let reachable = rows.iter().filter(|row| reaches(client, row)).count();
        sides
            .iter()
            .position(|side| side.len() == reachable && side.iter().all(|row| reaches(client, row)))
    };
    if sides.len() < 2 || clients.iter().any(|client| side_of(client).is_none()) {
        return false;
    }
    for (index, side) in sides.iter().enumerate() {
        let (Some(first), Some(last)) = (side.first(), side.last()) else { continue };
        let names = Vec::from_iter(side.iter().map(|row| context.name(row.card.id))).join(", ");
        let mut members: Vec<_> =
            clients.iter_mut().filter(|client| side_of(client) == Some(index)).collect();
        for client in &mut members {
            client.card.notes.retain(|note| note.text != CUT_OFF);
            client.is_below_partition = index + 1 == sides.len();
            // A narrow board has room for clients only above and below the rows.
            let is_outer_side = index == 0 || client.is_below_partition;
            let look = if is_outer_side { "waiting side" } else { "waiting" };
            client.card.notes.push(Tile::new(look, format!("with {names}")));
        }
        share_evenly(members, &(first.slot.start..last.slot.end));
    }
    true
}

/// Puts the clients' latest operations on one time axis. Consistency depends on whether one
/// operation ended before another began, which the bars show. On request, a dot marks the instant at
/// which a node answered.
fn history(context: BoardContext<'_>, board: &Board, clients: &[NodeCard]) -> Vec<Tile> {
    let now = context.snapshot.now.0;
    let operations: Vec<_> = clients
        .iter()
        .filter_map(|client| Some((client.card.id, board.requests.get(&client.card.id)?)))
        .collect();
    let axis =
        TimeAxis::covering(now, operations.iter().map(|(_, latest)| request_period(latest, now)));
    let tracks = operations.iter().map(|(id, latest)| {
        let answer = answer_tile(context, latest);
        let mut bars = vec![axis.bar(answer.look, "", &request_period(latest, now))];
        if context.has_part("instants") {
            let instant = answered_at(context, *id, latest);
            bars.extend(instant.map(|time| axis.bar("instant", "", &(time..time))));
        }
        let track = axis.track(bars);
        let text = format!("{}: {}", context.display_name(*id), latest.request);
        let hue = Some(client_hue(context.name(*id)).to_owned());
        Tile { text, caption: answer.text, hue, ..track }
    });
    std::iter::once(axis.scale()).chain(tracks).collect()
}

/// A clock that drifts is described by its speed. A clock that is merely offset shows its reading,
/// and so do those of the other nodes of its role, for comparison.
fn clock_note(
    context: BoardContext<'_>,
    drift_ppm: &BTreeMap<NodeId, i32>,
    node: &NodeSnapshot,
) -> Option<Tile> {
    let drift_ppm = |id: NodeId| drift_ppm.get(&id).copied().unwrap_or(0);
    let drift = drift_ppm(node.id);
    if drift != 0 {
        let direction = if drift < 0 { "slow" } else { "fast" };
        let percent = f64::from(drift.abs()) / 10_000.0;
        return Some(Tile::new("clock waiting", format!("runs {percent}% {direction}")));
    }
    let is_offset =
        |other: &NodeSnapshot| clock_error_label(other).is_some() && drift_ppm(other.id) == 0;
    let mut peers = context.snapshot.nodes.iter();
    if !peers.any(|peer| peer.cluster == node.cluster && peer.role == node.role && is_offset(peer))
    {
        return None;
    }
    let seconds = (context.snapshot.now.0 as f64 + node.clock_error_micros as f64) / 1e6;
    let reading = format!("{seconds:.2} s");
    if !is_offset(node) {
        return Some(Tile::new("clock", reading));
    }
    let direction = if node.clock_error_micros < 0 { "behind" } else { "ahead" };
    let error = unit::time(node.clock_error_micros.unsigned_abs() as f64);
    Some(Tile::new("clock waiting", reading).caption(format!("{error} {direction}")))
}

/// Capitalizes a person's name, such as `ann`, as the narration does. A machine's name has a digit.
pub(super) fn display_name(name: &str) -> String {
    let is_person = name.chars().all(char::is_alphabetic);
    if is_person { capitalize(name) } else { name.to_owned() }
}

/// Spells the clients' names in `sentence` as their cards do.
fn with_display_names(context: BoardContext<'_>, clients: &[Card], sentence: &str) -> String {
    let words = sentence.split_inclusive([' ', ',', '.']).map(|word| {
        let name = word.trim_end_matches([' ', ',', '.']);
        if clients.iter().any(|client| context.name(client.id) == name) {
            word.replacen(name, &display_name(name), 1)
        } else {
            word.to_owned()
        }
    });
    words.collect()
}

/// Returns a note about the cards that were left out, if any.
fn truncate(cards: &mut Vec<Card>, limit: usize, plural: &str) -> Option<Tile> {
    let total = cards.len();
    cards.truncate(limit);
    (total > limit).then(|| Tile::new("", format!("{limit} of {total} {plural} are shown.")))
}

/// In the course, a success turns gray once another client has made a request, so that it is not
/// taken for a part of the present scene.
fn client_answer(
    context: BoardContext<'_>,
    board: &Board,
    id: NodeId,
    latest: &LatestRequest,
) -> Tile {
    let tile = answer_tile(context, latest).highlight(context.has_part_on("answer", id));
    let is_past = latest
        .completed_at
        .is_some_and(|end| board.requests.values().any(|other| other.invoked_at > end));
    let has_succeeded = !latest.has_failed && !latest.is_stale;
    if context.is_in_course && is_past && has_succeeded && !tile.is_highlighted {
        Tile { look: "line past", ..tile }
    } else {
        tile
    }
}

/// The color follows from a person's initial or a client's number, so Bob keeps his from one step to
/// the next, whoever else takes part.
#[must_use]
pub fn client_hue(name: &str) -> &'static str {
    let last_digit = name.bytes().rfind(u8::is_ascii_digit);
    let distinctive_byte = last_digit.or_else(|| name.bytes().next()).unwrap_or(0);
    CLIENT_HUES[usize::from(distinctive_byte) % CLIENT_HUES.len()]
}

/// The notes form the client's speech bubble, which an idle client does not have.
fn client_card(context: BoardContext<'_>, board: &Board, id: NodeId) -> Card {
    let mut notes = match board.requests.get(&id) {
        None => Vec::new(),
        Some(latest) => vec![
            Tile::new("line strong", &latest.request).highlight(context.has_part_on("request", id)),
            client_answer(context, board, id, latest),
        ],
    };
    if let Some(note) = board.client_notes.get(&id) {
        notes.insert(notes.len().min(1), note.clone());
    }
    let hue = Some(client_hue(context.name(id)).to_owned());
    Card { id, hue, is_in_charge: false, state: None, notes, timer: None, cells: Vec::new() }
}

/// A machine that has lost only one of its links to its peers is not isolated, so its note names
/// that link.
fn cut_off_note(context: BoardContext<'_>, node: &NodeSnapshot) -> String {
    let peers = context.snapshot.nodes.iter().filter(|peer| {
        peer.id != node.id && peer.cluster == node.cluster && peer.role == node.role
    });
    let (reachable, lost): (Vec<&NodeSnapshot>, Vec<&NodeSnapshot>) =
        peers.partition(|peer| context.are_connected([node.id, peer.id]));
    match lost.as_slice() {
        [peer] if node.role != Role::Client && !reachable.is_empty() => {
            format!("no link to {}", context.name(peer.id))
        }
        _ => CUT_OFF.to_owned(),
    }
}

/// A lesser fault, a client's recent retries, or else an overload.
fn trouble_note(node: &Node) -> Option<Tile> {
    let overload = node.load.filter(|load| load.cpu_percent >= BUSY_CPU_PERCENT);
    let text =
        node.warning.clone().or(overload.map(|load| format!("CPU {} %", load.cpu_percent)))?;
    Some(Tile::new(if node.lost_requests > 0 { "fault" } else { "waiting" }, text))
}

/// Adds notes about the machine's power, reachability and clock. The caller assigns the slot.
fn with_faults(
    context: BoardContext<'_>,
    nodes: &[Node],
    drift_ppm: &BTreeMap<NodeId, i32>,
    mut card: Card,
) -> Option<NodeCard> {
    let id = card.id;
    let state = context.node(id)?;
    let node = nodes.iter().find(|node| node.ids().any(|member| member == id.0));
    let is_cut_off = node.is_some_and(|node| node.is_cut_off);
    match state.power {
        PowerState::Down => card.notes.insert(0, Tile::new("fault", "crashed")),
        PowerState::Paused => card.notes.push(Tile::new("waiting", "paused")),
        PowerState::Up if is_cut_off => {
            card.notes.push(Tile::new("waiting", cut_off_note(context, state)));
        }
        PowerState::Up => {}
    }
    if context.on_stage.is_some() && state.power == PowerState::Up {
        card.notes.extend(node.and_then(trouble_note));
    }
    let clock = clock_note(context, drift_ppm, state);
    card.notes.extend(clock.map(|tile| tile.highlight(context.has_part_on("clock", id))));
    let is_highlighted = context
        .highlights
        .iter()
        .any(|target| matches!(target, Target::Node(name) if context.is_name_of(name, id)));
    Some(NodeCard {
        card,
        full_name: state.name.clone(),
        title: context.display_name(id),
        ids: vec![id],
        power: state.power,
        is_cut_off,
        is_below_partition: false,
        slot: 0.0..100.0,
        contacts: Vec::new(),
        is_highlighted,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn clients_that_appear_together_differ_in_color() {
        for names in [["ann", "bob", "cyd"], ["c1", "c2", "c3"]] {
            let hues = names.map(client_hue);
            assert!(CLIENT_HUES.iter().all(|hue| hues.contains(hue)), "{names:?}");
        }
    }
}
