//! One card for each node, with its share of the data and the keys that it stores.
//!
//! A share counts stored copies, and never the key space: a third of the ranges may well hold two
//! thirds of the data.
//!
//! A card of a small cluster lists its keys as chips, each with a note such as `moved from n2`.
//! With many keys it has a bar instead. All bars share one scale, and the part of a bar that the
//! latest change brought to the node is marked. A node's limit is a line across its bar, or an empty
//! slot for each key that would still fit.

use shardlab_placement_view::{KeyMap, PlacedKey, Scheme};

use super::{Action, CHIP_HEIGHT, Mark, Scene, Subject};
use crate::picture::model::{Note, Tone};
use crate::picture::shape::{inset, text_width};
use crate::point::{Point, Rect, Size};
use crate::unit;

const GAP: f64 = 8.0;
const CHIP_GAP: f64 = 4.0;
const LINE_HEIGHT: f64 = 20.0;
const MIN_COLUMN_PITCH: f64 = 76.0;
const PICTOGRAM_SIZE: f64 = 40.0;
/// A narrower card needs all its room for text.
const MIN_WIDTH_FOR_PICTOGRAM: f64 = 116.0;
/// A card that is at least this wide and at most this high has its name and amount in one line.
const FLAT_CARD: Size = Size { width: 280.0, height: 110.0 };
/// The height of a card that has a bar instead of chips.
const BARE_CARD_HEIGHT: f64 = 62.0;
/// Three columns of six cards. Further nodes are only counted.
const MAX_STACKED_CARDS: usize = 18;
/// The close-up's font is this much wider than the one that `text_width` assumes.
const TEXT_SCALE: f64 = 1.25;
/// The average width of a character in an amount such as `12 keys`.
const AMOUNT_CHAR_WIDTH: f64 = 8.2;

/// The frames of a card's parts.
struct CardParts {
    pictogram: Option<Rect>,
    name: Rect,
    amount: Rect,
    amount_class: &'static str,
    /// The room for chips, boxes or a bar.
    contents: Rect,
}

impl CardParts {
    /// Divides the inside of a card. A flat card has its pictogram to the left of everything else,
    /// whereas an upright one has it above the contents, beside two lines of text.
    fn new(inner: Rect) -> Self {
        const NAME_WIDTH: f64 = 110.0;
        let indented =
            |area: Rect, by: f64| Rect { x: area.x + by, width: area.width - by, ..area };
        let lowered =
            |area: Rect, by: f64| Rect { y: area.y + by, height: area.height - by, ..area };
        let corner = Rect { width: PICTOGRAM_SIZE, height: PICTOGRAM_SIZE, ..inner };
        if inner.width >= FLAT_CARD.width && inner.height <= FLAT_CARD.height {
            let beside = indented(inner, PICTOGRAM_SIZE + 12.0);
            let name = Rect { height: LINE_HEIGHT, ..beside };
            return Self {
                pictogram: Some(Rect { height: inner.height.min(BARE_CARD_HEIGHT), ..corner }),
                name,
                amount: indented(name, NAME_WIDTH),
                amount_class: "amount trailing",
                contents: lowered(beside, LINE_HEIGHT + GAP),
            };
        }
        let pictogram = (inner.width >= MIN_WIDTH_FOR_PICTOGRAM).then_some(corner);
        let indent = pictogram.map_or(0.0, |frame| frame.width + CHIP_GAP);
        let name = Rect { height: LINE_HEIGHT, ..indented(inner, indent) };
        Self {
            pictogram,
            name,
            amount: Rect { y: name.y + LINE_HEIGHT, ..name },
            amount_class: "amount",
            contents: lowered(inner, 2.0 * LINE_HEIGHT + GAP),
        }
    }
}

/// Divides `area` into `count` equal cells, row by row.
pub(super) fn grid(area: Rect, count: usize, columns: usize) -> Vec<Rect> {
    let columns = columns.max(1);
    let column_pitch = (area.width + GAP) / columns as f64;
    let row_pitch = (area.height + GAP) / count.div_ceil(columns).max(1) as f64;
    let cell = |index: usize| Rect {
        x: area.x + column_pitch * (index % columns) as f64,
        y: area.y + row_pitch * (index / columns) as f64,
        width: column_pitch - GAP,
        height: row_pitch - GAP,
    };
    (0..count).map(cell).collect()
}

/// Frames for cards that lie above one another.
pub(super) fn as_rows(map: &KeyMap, area: Rect) -> Vec<Rect> {
    let count = map.nodes.len().min(MAX_STACKED_CARDS);
    let max_in_one_column = if map.has_named_keys() { 5 } else { 8 };
    let columns = if count <= max_in_one_column { 1 } else { count.div_ceil(6).max(2) };
    let max_pitch = if map.has_named_keys() { 124.0 } else { BARE_CARD_HEIGHT + GAP };
    let spare = area.height - max_pitch * count.div_ceil(columns) as f64;
    grid(inset(area, 0.0, spare.max(0.0) / 2.0), count, columns)
}

/// The number of rows that side-by-side cards need in `width`, which is never more than two.
fn row_count(map: &KeyMap, width: f64) -> usize {
    if map.nodes.len() as f64 * MIN_COLUMN_PITCH <= width { 1 } else { 2 }
}

/// The height of side-by-side cards that have only bars.
pub(super) fn height_without_chips(map: &KeyMap, width: f64) -> f64 {
    row_count(map, width) as f64 * (BARE_CARD_HEIGHT + GAP)
}

/// Frames for cards that stand side by side, in at most two rows.
pub(super) fn as_columns(map: &KeyMap, area: Rect) -> Vec<Rect> {
    let rows = row_count(map, area.width);
    let count = map.nodes.len().min(rows * (area.width / MIN_COLUMN_PITCH) as usize);
    grid(area, count, count.div_ceil(rows))
}

/// Frames for columns that fill `area`, in one row unless they would be too narrow for a name.
pub(super) fn as_tall_columns(map: &KeyMap, area: Rect) -> Vec<Rect> {
    let count = map.nodes.len();
    if count as f64 * 44.0 <= area.width { grid(area, count, count) } else { as_columns(map, area) }
}

/// Draws a card without contents, and returns the room for them. The card states the first of
/// `amounts` that fits.
pub(super) fn draw_column(
    scene: &mut Scene,
    subject: Subject<'_>,
    index: usize,
    frame: Rect,
    amounts: &[String],
) -> Rect {
    let inner =
        if frame.width >= 170.0 { inset(frame, 14.0, 12.0) } else { inset(frame, 6.0, 8.0) };
    draw_card(scene, subject, index, frame, inner);
    let CardParts { amount: line, amount_class: class, contents, .. } = CardParts::new(inner);
    // Counting every digit as wide as the others makes similar nodes choose the same form.
    let fits = |text: &&String| text.chars().count() as f64 * AMOUNT_CHAR_WIDTH <= line.width;
    let text = amounts.iter().find(fits).or(amounts.last()).map_or("", String::as_str);
    let amount = Mark::new(format!("node {index:02} amount"), class, line, text);
    scene.marks.push(Mark { is_highlighted: subject.is_highlighted("shares"), ..amount });
    Rect { height: contents.height.max(1.0), ..contents }
}

/// The number of keys that fills a bar. It is a round number, so that a small change in the
/// fullest node does not rescale all bars.
pub(super) fn full_scale(map: &KeyMap) -> u64 {
    round_up(map.nodes.iter().map(|node| node.copies).max().unwrap_or(0))
}

/// The number of keys that fills a bar on a card.
fn card_scale(subject: Subject<'_>) -> u64 {
    let map = subject.map;
    let least = match subject.largest_key_limit() {
        // A limit must fit on the card even if every node is below it.
        Some(limit) => limit + limit / 10,
        // The shares of a ring are often uneven. Room for two and a half times the average lets
        // the bars keep their scale while the shares even out.
        None if matches!(map.scheme, Scheme::Ring(_)) => {
            // A crash must not rescale the bars either, so lost copies count too.
            let total = map.key_count * map.replicas as u64;
            round_up(total.min(total * 5 / (2 * map.nodes.len() as u64)))
        }
        None => 0,
    };
    full_scale(map).max(least)
}

/// The first of 15, 20, 30, 50, 75, 100, 150 and so on that holds `count`.
fn round_up(count: u64) -> u64 {
    let count = count.max(10);
    let tenth = 10_u64.pow(count.ilog10() - 1);
    let mut scales = [15, 20, 30, 50, 75].into_iter().map(|tenths| tenths * tenth);
    scales.find(|scale| *scale >= count).unwrap_or(100 * tenth)
}

/// Adds a node's bar, and on top of it the part that the latest change brought.
pub(super) fn push_bars(scene: &mut Scene, index: usize, whole: Rect, received: Rect) {
    for (class, frame) in [("bar", whole), ("bar received", received)] {
        let bar = Mark::new(format!("node {index:02} {class}"), class, frame, "");
        scene.marks.push(Mark { hue: Some(index), ..bar });
    }
}

/// The part of a card that its contents may use. A small card has narrower margins.
fn padded(frame: Rect) -> Rect {
    let is_roomy = frame.width >= 200.0 && frame.height >= 88.0;
    if is_roomy { inset(frame, 16.0, 12.0) } else { inset(frame, 8.0, 5.0) }
}

/// Draws a card in each frame, in the order of the nodes, and counts the nodes that have no frame.
pub(super) fn draw(scene: &mut Scene, subject: Subject<'_>, frames: &[Rect]) {
    // The cards keep their places, but are only as tall as the fullest one needs to be.
    let mut needed_height: f64 = 0.0;
    for (index, frame) in frames.iter().enumerate() {
        let contents = draw_amount(scene, subject, index, padded(*frame));
        let bottom = if subject.map.has_named_keys() {
            draw_chips(scene, subject, index, contents, frames) + 12.0
        } else {
            frame.y + frame.height
        };
        needed_height = needed_height.max(bottom - frame.y);
    }
    for (index, frame) in frames.iter().enumerate() {
        let card = Rect { height: needed_height.min(frame.height), ..*frame };
        draw_card(scene, subject, index, card, padded(*frame));
    }
    count_hidden(scene, subject.map, frames.len());
}

/// Says in a corner how many nodes have no card.
pub(super) fn count_hidden(scene: &mut Scene, map: &KeyMap, drawn: usize) {
    let hidden = map.nodes.len() - drawn;
    if hidden > 0 {
        let Size { width, height } = scene.size;
        let corner = Rect { x: width - 96.0, y: height - 46.0, width: 96.0, height: LINE_HEIGHT };
        scene.label("more nodes", corner, &format!("+ {hidden} more"));
    }
}

/// The note beside a node's name.
pub(super) struct Status {
    pub tone: Tone,
    pub text: String,
    /// Replaces the text on a narrow card.
    brief: String,
}

/// Modulo hashing numbers the members in the order of their IDs, so a member's remainder is the
/// number of members before it.
pub(super) fn status(subject: Subject<'_>, index: usize) -> Status {
    let (nodes, node) = (&subject.map.nodes, &subject.map.nodes[index]);
    let status =
        |tone, text: &str, brief: &str| Status { tone, text: text.into(), brief: brief.into() };
    if let Some(Note { tone, text }) = subject.statuses.get(&node.full_name) {
        status(*tone, text, text)
    } else if let Some(limit) = subject.key_limit(index).filter(|limit| node.copies > *limit) {
        let excess = unit::with_commas(node.copies - limit);
        status(Tone::Fault, &format!("{excess} too many"), &format!("{excess} over"))
    } else if subject.is_in_marked_rack(index) {
        status(Tone::Waiting, "in rack", "rack")
    } else if !node.is_member {
        status(Tone::Neutral, "not in use", "idle")
    } else if subject.map.scheme == Scheme::Modulo && subject.number_after("steps ").is_none() {
        let remainder = nodes[..index].iter().filter(|node| node.is_member).count();
        status(Tone::Neutral, &format!("remainder {remainder}"), &format!("rem. {remainder}"))
    } else {
        status(Tone::Neutral, "", "")
    }
}

/// Draws a card's background, pictogram, name and status. `inner` is `frame` without its margins.
fn draw_card(scene: &mut Scene, subject: Subject<'_>, index: usize, frame: Rect, inner: Rect) {
    let (node, status) = (&subject.map.nodes[index], status(subject, index));
    let class = match status.tone {
        Tone::Fault if !subject.statuses.contains_key(&node.full_name) => "node overfull",
        Tone::Fault => "node fault",
        Tone::Waiting => "node waiting",
        _ if !node.is_member => "node pending",
        _ => "node",
    };
    let card = Mark {
        hue: Some(index),
        description: format!(
            "{} {}: {}",
            node.name,
            status.text,
            unit::quantity(node.copies, "keys")
        ),
        is_highlighted: subject.is_node_highlighted(index),
        action: Some(Action::Select(node.full_name.clone())),
        ..Mark::new(format!("node {index:02}"), class, frame, "")
    };
    let parts = CardParts::new(inner);
    scene.marks.extend(parts.pictogram.map(|frame| machine(subject, index, frame)));
    let line = Rect { width: parts.name.width + 6.0, ..parts.name };
    let heading = Mark {
        hue: Some(index),
        note: match line.width {
            ..58.0 => String::new(),
            ..128.0 => status.brief,
            _ => status.text,
        },
        ..Mark::new(format!("node {index:02} (heading)"), "heading", line, &node.name)
    };
    scene.marks.extend([card, heading]);
}

/// A node's pictogram: a server in its color, or a bolt while it is down or cut off.
fn machine(subject: Subject<'_>, index: usize, frame: Rect) -> Mark {
    let status = subject.statuses.get(&subject.map.nodes[index].full_name);
    let has_failed = status.is_some_and(|status| status.tone == Tone::Fault);
    Mark {
        hue: Some(index),
        pictogram: Some(if has_failed { "bolt" } else { "server" }),
        ..Mark::new(format!("node {index:02} pictogram"), "machine", frame, "")
    }
}

/// The ways to state a node's amount, longest first. A limit replaces the share, because a
/// percentage beside it would read as the part of the limit that is used.
fn amount_texts(subject: Subject<'_>, index: usize, total: u64) -> [String; 4] {
    let copies = subject.map.nodes[index].copies;
    if let Some(limit) = subject.key_limit(index) {
        let [copies, limit] = [copies, limit].map(unit::with_commas);
        return [
            format!("holds {copies}, room for {limit}"),
            format!("{copies}, room for {limit}"),
            format!("{copies} of {limit}"),
            copies,
        ];
    }
    let share = format!("{:.0}%", 100.0 * copies as f64 / total.max(1) as f64);
    let count = unit::quantity(copies, if subject.map.replicas > 1 { "copies" } else { "keys" });
    let both = format!("{count} · {share}");
    let full = match subject.new_key_count(index) {
        0 => both.clone(),
        received => format!("{count} ({} new) · {share}", unit::with_commas(received)),
    };
    [full, both, count, share]
}

/// Uses the longest form that fits on every card, so that the cards can be compared.
fn amount_text(subject: Subject<'_>, index: usize, width: f64) -> String {
    let map = subject.map;
    if map.has_named_keys() && subject.key_limit(index).is_none() {
        return unit::quantity(map.nodes[index].copies, "keys");
    }
    let total = map.nodes.iter().map(|node| node.copies).sum();
    let fits_everywhere = |form: usize| {
        let mut drawn = 0..map.nodes.len().min(MAX_STACKED_CARDS);
        drawn.all(|other| {
            text_width(&amount_texts(subject, other, total)[form]) * TEXT_SCALE <= width
        })
    };
    let [longer @ .., shortest] = amount_texts(subject, index, total);
    let fitting = longer.into_iter().enumerate().find(|(form, _)| fits_everywhere(*form));
    fitting.map_or(shortest, |(_, text)| text)
}

/// Draws a node's count, with a bar if its keys have no chips, and returns the room left below.
fn draw_amount(scene: &mut Scene, subject: Subject<'_>, index: usize, inner: Rect) -> Rect {
    let (map, node) = (subject.map, &subject.map.nodes[index]);
    let CardParts { name, amount: line, amount_class: class, contents, .. } = CardParts::new(inner);
    // On a flat card, the amount shares its line with the name and the status.
    let heading_width = |other: usize| {
        text_width(&format!("{}  {}", map.nodes[other].name, status(subject, other).text))
    };
    let drawn = 0..map.nodes.len().min(MAX_STACKED_CARDS);
    let widest_heading = drawn.map(heading_width).fold(0.0, f64::max) * TEXT_SCALE;
    let room = if line.y == name.y { name.width - widest_heading } else { line.width };
    let amount = Mark::new(
        format!("node {index:02} amount"),
        class,
        line,
        &amount_text(subject, index, room.min(line.width)),
    );
    scene.marks.push(Mark { is_highlighted: subject.is_highlighted("shares"), ..amount });

    if map.has_named_keys() {
        return contents;
    }
    // A bar stands closer to the text than chips do.
    let (top, height) = (contents.y - 5.0, (contents.height + 3.0).clamp(4.0, 20.0));
    let full_scale = card_scale(subject);
    let length = |copies: u64| contents.width * copies as f64 / full_scale as f64;
    if let Some(limit) = subject.key_limit(index) {
        let room = Rect { x: contents.x, y: top, width: length(limit), height };
        scene.marks.push(Mark::new(format!("node {index:02} limit"), "limit", room, ""));
    }
    let whole = Rect { x: contents.x, y: top, width: length(node.copies), height };
    let received = length(subject.new_key_count(index).min(node.copies));
    let new_part = Rect { x: whole.x + whole.width - received, width: received, ..whole };
    push_bars(scene, index, whole, new_part);
    contents
}

/// A key on a card, before the room for its note is known.
pub(super) struct Chip {
    mark: Mark,
    /// Replaces the mark's note if the chips do not fit, as `from n2` replaces `moved from n2`.
    pub short_note: String,
    /// The index of the node from which the key came.
    pub source: Option<usize>,
    /// The index of the node on whose card the chip is.
    holder: usize,
}

impl Chip {
    /// The chip's mark at `frame`. A key that has moved enters from the card of its former node.
    /// It starts at the same place on that card, so that keys that move together do not overlap.
    pub(super) fn placed(self, frame: Rect, cards: &[Rect]) -> Mark {
        let source = self.source.and_then(|source| cards.get(source));
        let entry_offset = match source.zip(cards.get(self.holder)) {
            Some((from, to)) => Point::new(from.x - to.x, from.y - to.y),
            None => Point::default(),
        };
        Mark { frame, entry_offset, ..self.mark }
    }
}

/// The chip for a node's copy of `key`, or for the gap that a lost key has left on its owner.
pub(super) fn chip(subject: Subject<'_>, index: usize, key: &PlacedKey) -> Option<Chip> {
    let (map, node) = (subject.map, subject.map.nodes[index].id);
    let copy = key.copies.iter().find(|copy| copy.node == node);
    if copy.is_none() && !(key.is_lost && key.primary() == Some(node)) {
        return None;
    }
    let source = copy.and_then(|copy| copy.source);
    let (class, part, note) = if key.is_lost {
        ("chip lost", "lost", "lost".to_owned())
    } else if let Some(source) = source {
        let is_still_there = key.copies.iter().any(|copy| copy.node == source);
        let verb = if is_still_there || map.replicas > 1 { "copied" } else { "moved" };
        ("chip moved", "moved", format!("{verb} from {}", map.node_name(source)))
    } else if key.primary() == Some(node) {
        ("chip", "primaries", String::new())
    } else if key.owners.contains(&node) && subject.hides("diagram") {
        // Without the diagram, nothing explains why one replica would differ from the others.
        ("chip", "copies", String::new())
    } else if key.owners.contains(&node) {
        ("chip replica", "copies", "copy".to_owned())
    } else {
        ("chip replica", "copies", "old".to_owned())
    };
    let text = match copy.and_then(|copy| copy.value.as_ref()) {
        Some(value) => format!("{}={value}", key.name),
        None => key.name.clone(),
    };
    let short_note =
        source.map_or_else(|| note.clone(), |source| format!("from {}", map.node_name(source)));
    let mark = Mark {
        hue: subject.key_hue(key),
        description: format!("{text} {note}"),
        note,
        is_highlighted: subject.is_key_highlighted(key) || subject.is_highlighted(part),
        ..Mark::new(format!("node {index:02} key {}", key.name), class, Rect::default(), &text)
    };
    let source = source.and_then(|source| map.node_index(source));
    Some(Chip { mark, short_note, source, holder: index })
}

/// Marks the chips beyond a node's limit, or adds an empty slot for each key that would still fit.
fn show_limit(chips: &mut Vec<Chip>, subject: Subject<'_>, index: usize) {
    let Some(limit) = subject.key_limit(index) else { return };
    // No node can hold more keys than there are.
    let room = (limit as usize).min(subject.map.keys.len());
    for chip in chips.iter_mut().skip(room) {
        chip.mark.class = "chip excess";
    }
    let longest = subject.map.keys.iter().map(|key| key.name.chars().count()).max();
    let blank = " ".repeat(longest.unwrap_or(0));
    for slot in chips.len()..room {
        let id = format!("node {index:02} vacancy {slot:02}");
        let mark = Mark { hue: Some(index), ..Mark::new(id, "vacancy", Rect::default(), &blank) };
        chips.push(Chip { mark, short_note: String::new(), source: None, holder: index });
    }
}

/// Places chips like words in a paragraph, and returns the frames of those that fit.
fn flow(chips: &[Chip], area: Rect, height: f64) -> Vec<Rect> {
    // Large chips stand far enough apart for the outlines of highlights.
    let gap = if height > CHIP_HEIGHT { GAP } else { CHIP_GAP };
    let (mut x, mut y) = (area.x, area.y);
    let frames = chips.iter().map_while(|Chip { mark, .. }| {
        let note =
            if mark.note.is_empty() { 0.0 } else { text_width(&mark.note) * TEXT_SCALE + 8.0 };
        let text = mark.text.chars().count() as f64 * super::MONOSPACE_CHAR_WIDTH;
        let width = text + note + height - 16.0;
        if x > area.x && x + width > area.x + area.width {
            (x, y) = (area.x, y + height + gap);
        }
        let frame = Rect { x, y, width: width.min(area.width), height };
        x += width + gap;
        let is_note_cut = note > 0.0 && width > area.width;
        (y + height <= area.y + area.height && !is_note_cut).then_some(frame)
    });
    frames.collect()
}

/// Shrinks the chips, then shortens their notes and finally drops them, until all chips fit.
fn fit(chips: &mut [Chip], area: Rect) -> Vec<Rect> {
    const SHORTENINGS: usize = 2;
    for _ in 0..=SHORTENINGS {
        for height in [CHIP_HEIGHT + 8.0, CHIP_HEIGHT] {
            let frames = flow(chips, area, height);
            if frames.len() == chips.len() {
                return frames;
            }
        }
        for chip in chips.iter_mut() {
            // Taking the short note leaves an empty one, so the next round drops the note.
            chip.mark.note = std::mem::take(&mut chip.short_note);
        }
    }
    flow(chips, area, LINE_HEIGHT)
}

/// Returns the lower edge of the chips.
fn draw_chips(
    scene: &mut Scene,
    subject: Subject<'_>,
    index: usize,
    area: Rect,
    cards: &[Rect],
) -> f64 {
    let mut chips =
        Vec::from_iter(subject.map.keys.iter().filter_map(|key| chip(subject, index, key)));
    let key_count = chips.len();
    show_limit(&mut chips, subject, index);
    let mut frames = fit(&mut chips, area);
    let bottom = frames.last().map_or(area.y, |last| last.y + last.height);
    // The last chip that fits gives up its place to the count of the keys that are hidden.
    if frames.len() < key_count
        && let Some(last) = frames.pop()
    {
        scene.label(
            format!("node {index:02} more"),
            last,
            &format!("+{}", key_count - frames.len()),
        );
    }
    for (chip, frame) in chips.into_iter().zip(frames) {
        scene.marks.push(chip.placed(frame, cards));
    }
    bottom
}
