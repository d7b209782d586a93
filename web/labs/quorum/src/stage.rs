//! The board on the stage, which follows one write and the read after it.
//!
//! Its columns are the write, the read and, unless later writes have replaced it, the present copy.
//! The cells of a request's set are filled, so an overlap of the two sets is a row with two filled
//! cells. As in a close-up, color means a value.
//!
//! Under traffic, nobody could read a new pair of requests several times a second, and finding them
//! means scanning the trace. A story is therefore held for about a second and a half, while the
//! machines' faults stay live.

use leptos::prelude::*;
use shardlab_lab_quorum::view::quorum_sets::{Participant, QuorumSet, ValueView, quorum_sets};
use shardlab_lab_quorum::view::view_model::backlog;
use shardlab_layout::picture::model::Tone;
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::player::playback::wall_clock_ms;
use shardlab_ui::player::session::{NodeId, Role, Time};
use shardlab_ui::replica_board::{Board, BoardContext, Card, Describe, Tile};

use crate::story::{Story, is_member};

/// The wall-clock time for which a story is held.
const HOLD_MS: f64 = 1_500.0;
/// A story is held more briefly after an edit, so that a change of R or W shows promptly.
const HOLD_AFTER_EDIT_MS: f64 = 300.0;
/// Of a larger cluster, only the machines that take part in the story have rows.
const MAX_IDLE_ROWS: usize = 9;

pub(crate) fn describer(player: Player, cluster: usize) -> Describe {
    let story = watch_story(player, cluster);
    Box::new(move |context| board(context, &story.read()))
}

/// The inputs from which a story was found, and the wall-clock time until which it is held.
#[derive(Default)]
struct Hold {
    text: String,
    key: String,
    until_ms: f64,
}

fn watch_story(player: Player, cluster: usize) -> Memo<Story> {
    let hold = StoredValue::new(Hold::default());
    Memo::new(move |shown: Option<&Story>| {
        player.coarse_revision.track();
        let (text, key, now_ms) = (player.text.get(), player.lookup_key.get(), wall_clock_ms());
        let is_edited = hold.with_value(|hold| hold.text != text || hold.key != key);
        let is_held = player.playing.get() && hold.with_value(|hold| now_ms < hold.until_ms);
        if let Some(shown) = shown.filter(|shown| shown.sets.is_busy && is_held && !is_edited) {
            return shown.clone();
        }
        let sets = player.read(|session| quorum_sets(session, cluster, &key)).unwrap_or_default();
        let story = Story::new(sets, !key.is_empty());
        let until_ms = now_ms + if is_edited { HOLD_AFTER_EDIT_MS } else { HOLD_MS };
        hold.set_value(Hold { text, key, until_ms });
        story
    })
}

fn board(context: BoardContext<'_>, story: &Story) -> Board {
    let sets = &story.sets;
    let machines = context
        .snapshot
        .nodes
        .iter()
        .filter(|node| node.cluster as usize == context.cluster && node.role != Role::Client);
    let mut machines = Vec::from_iter(machines.map(|node| node.id));
    let participant = |id: NodeId| sets.nodes.iter().find(|node| node.node == id);
    let mut board = Board::default();
    if machines.len() > MAX_IDLE_ROWS && !sets.nodes.is_empty() {
        board.footer.push(Tile::new(
            "",
            format!("{} of {} machines take part.", sets.nodes.len(), machines.len()),
        ));
        machines.retain(|id| participant(*id).is_some());
    }
    machines.truncate(MAX_IDLE_ROWS.max(sets.nodes.len()));
    board.rows = machines.into_iter().map(|id| card(context, id)).collect();
    let mut add_column = |heading: Tile, cell: &dyn Fn(&Participant) -> Option<Tile>| {
        board.headings.push(heading);
        for row in &mut board.rows {
            row.cells.push(
                participant(row.id).and_then(cell).unwrap_or_else(|| Tile::new("absent", "")),
            );
        }
    };
    if let Some(set) = &sets.write {
        add_column(write_heading(story, set), &|node| write_cell(story, set, node));
    }
    if let Some(set) = &sets.read {
        add_column(read_heading(story, set), &|node| read_cell(story, set, node));
    }
    if story.shows_present {
        let heading = Tile::new("set strong", format!("{} now", sets.key));
        add_column(heading, &|node| present_cell(story, node));
    }
    for set in sets.write.iter().chain(&sets.read) {
        board.contacts.entry(set.client).or_default().extend(&set.members);
    }
    let outcome = story.outcome();
    board.banner = vec![
        Tile::new(outcome.tone.class(), context.cluster_prefix() + &outcome.text),
        Tile::new("detail", format!("{}.", story.headline())),
        Tile::new("rule", story.rule()),
    ];
    board.footer.extend(story.moments().into_iter().flatten().map(|moment| {
        let look = if moment.note.tone == Tone::Fault { "fault" } else { "" };
        Tile::new(look, format!("{}: {}", story.elapsed(moment.at), moment.note.text))
    }));
    board
}

fn card(context: BoardContext<'_>, id: NodeId) -> Card {
    let backlog = backlog(context.session, context.cluster, id);
    let hints = (backlog.hints > 0).then(|| unit::quantity(backlog.hints as u64, "hints"));
    let remarks = hints.into_iter().chain(backlog.is_rebuilding.then(|| "rebuilding".to_owned()));
    let notes = remarks.map(|remark| Tile::new("moved", remark)).collect();
    Card { id, hue: None, is_in_charge: false, state: None, notes, timer: None, cells: Vec::new() }
}

/// The number of answers for which a request waits, such as `waits for W = 2`.
fn quorum(set: &QuorumSet, letter: char, size: u32) -> String {
    set.level
        .map_or_else(|| format!("waits for {letter} = {size}"), |level| format!("at level {level}"))
}

fn write_heading(story: &Story, set: &QuorumSet) -> Tile {
    let key = &story.sets.key;
    let heading = match &set.value {
        None => Tile::new("set waiting", format!("Write of {key} failed")),
        Some(ValueView::Deleted) => Tile::new("set strong", format!("Deleted {key}")),
        Some(value) => Tile::new("set strong", format!("Wrote {key} = {}", story.name(value))),
    };
    heading.caption(quorum(set, 'W', story.sets.write_quorum))
}

fn read_heading(story: &Story, set: &QuorumSet) -> Tile {
    let key = &story.sets.key;
    let heading = match set.value.as_ref().map(|value| story.name(value)) {
        None => Tile::new("set waiting", format!("Read of {key} failed")),
        Some(value) if story.has_missed_write() => {
            Tile::new("set fault", format!("Read {value}: stale"))
        }
        Some(value) => Tile::new("set strong", format!("Read {key} = {value}")),
    };
    heading.caption(quorum(set, 'R', story.sets.read_quorum))
}

/// A cell that is filled if the request waited for its machine, with the time of the arrival.
fn request_cell(
    story: &Story,
    is_counted: bool,
    text: String,
    value: Option<&ValueView>,
    at: Option<Time>,
) -> Tile {
    let tile = Tile::new(if is_counted { "value filled" } else { "value outline" }, text);
    Tile { hue: value.and_then(|value| story.hue(value)), ..tile }
        .caption(at.map_or_default(|at| story.elapsed(at)))
}

fn write_cell(story: &Story, set: &QuorumSet, node: &Participant) -> Option<Tile> {
    let value = set.value.as_ref().map_or_else(|| "it".to_owned(), |value| story.name(value));
    let (is_counted, arrival) = (is_member(Some(set), node), node.write_arrived_at);
    let text = match arrival {
        None if !is_counted && !node.is_replica => return None,
        None if !is_counted => return Some(Tile::new("empty", "not reached")),
        _ if !node.is_replica => "took a hint".to_owned(),
        _ if is_counted && set.value == Some(ValueView::Deleted) => "✓ deleted".to_owned(),
        _ if is_counted && story.is_write_superseded() => format!("✓ received {value}"),
        _ if is_counted => format!("✓ stored {value}"),
        _ if story.got_write_later(node) => format!("got {value} later"),
        _ => format!("{value}, not awaited"),
    };
    Some(request_cell(story, is_counted, text, set.value.as_ref(), arrival))
}

fn read_cell(story: &Story, set: &QuorumSet, node: &Participant) -> Option<Tile> {
    if !is_member(Some(set), node) {
        let text = if set.value.is_some() { "not awaited" } else { "no answer" };
        return node.is_replica.then(|| Tile::new("empty", text));
    }
    let answer = story.answer(node);
    let text = answer.map_or_else(
        || "✓ read own copy".to_owned(),
        |value| format!("✓ answered {}", story.name(value)),
    );
    Some(request_cell(story, /* is_counted */ true, text, answer, node.read_arrived_at))
}

fn present_cell(story: &Story, node: &Participant) -> Option<Tile> {
    let (look, note) = if node.has_lost_hint {
        ("fault", "hint lost")
    } else if !node.is_replica && node.stored == ValueView::Absent {
        return None;
    } else if !node.is_replica {
        ("value", "kept as a hint")
    } else if node.is_up_to_date && story.holds_stale_value(node) {
        // No replica has anything newer, so the acknowledged write is gone from all of them.
        ("value outline", "old value")
    } else if node.is_up_to_date && story.is_write_superseded() {
        ("value", "highest version")
    } else if node.is_up_to_date {
        ("value", "up to date")
    } else {
        ("value outline", "behind")
    };
    Some(
        Tile { hue: story.hue(&node.stored), ..Tile::new(look, story.name(&node.stored)) }
            .caption(note),
    )
}
