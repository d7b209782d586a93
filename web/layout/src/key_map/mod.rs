//! Lays out the picture of key placement, as a lesson's close-up or as the stage's [`overview`].
//!
//! The picture answers two questions. Its *diagram* shows how a key leads to a node, and differs by
//! strategy: a ring, a line of ranges, a calculation or a map. Its *cards* show what each node stores
//! as a result. A *chip* is a small box with the name of a key. With too many keys for chips, bars
//! and dots take their place.
//!
//! For example, under consistent hashing, the diagram has a chip for `ann` on an arc of n2, and n2's
//! card has another. When n4 joins and takes that arc, the second chip moves to n4's card.
//!
//! Lengths assume a font of 16 pixels. The view scales the whole scene by [`Scene::zoom`].
//!
//! Layout is a pure function from a [`Subject`] to a [`Scene`], so it can be tested without a
//! browser. [`lay_out`] divides the container between the diagram and the cards, and each submodule
//! adds its marks and strokes to the scene.

mod arcs;
mod boxes;
mod cards;
mod client;
mod copies;
mod hash_line;
mod hash_ring;
mod lookup;
pub mod overview;
mod ranges;
mod remainders;
mod scene;
mod scores;
mod shards;
mod short_hash;
mod tables;
#[cfg(test)]
mod tests;
mod wording;
pub mod zoom;

use std::collections::BTreeMap;

use shardlab_base::NodeId;
pub use shardlab_placement_view::{KeyMap, PlacedKey, Scheme};

use crate::picture::model::Note;
use crate::point::{Rect, Size};
pub use scene::{Action, Choice, Mark, Scene, Slider, Stop, Stroke};
pub use wording::rule;

/// The parts that a highlight such as `hide cards` leaves out.
pub const OPTIONAL_PARTS: [&str; 7] =
    ["diagram", "cards", "lookup", "map", "new", "request", "summary"];

const CHIP_HEIGHT: f64 = 26.0;
const MONOSPACE_CHAR_WIDTH: f64 = 9.7;
const HEADER_HEIGHT: f64 = 34.0;
const FOOTER_HEIGHT: f64 = 48.0;
/// A narrower scene has its cards below the diagram.
const MIN_WIDE_WIDTH: f64 = 780.0;
/// From this width on, a ring takes the scene's whole height, and the captions stand by the cards.
const MIN_TALL_RING_WIDTH: f64 = 940.0;
const RING_SIDEBAR_WIDTH: f64 = 420.0;
/// A container that is smaller even at the lowest zoom scrolls.
const MIN_SIZE: Size = Size { width: 420.0, height: 440.0 };

/// A decision that the user can make on the picture.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Input {
    /// The subject of the decision: `owners`, `splits`, or `tokens` with a node's name.
    pub binding: String,
    /// The values that each item may take.
    pub allowed: Vec<String>,
    /// The present choice, with one value for each partition, split point or token.
    pub items: Vec<String>,
}

/// Everything that the picture shows.
#[derive(Clone, Copy)]
pub struct Subject<'a> {
    pub map: &'a KeyMap,
    /// The states other than serving, such as `crashed`, by the node's full name.
    pub statuses: &'a BTreeMap<String, Note>,
    /// The highlighted things, such as `node n1`, `row ann`, `shard 3` or `moved`.
    pub highlights: &'a [String],
    pub inputs: &'a [Input],
    /// The number of keys that all changes so far have moved.
    pub total_moved: u64,
    /// Set if the diagram is part of an overview, whose user and not a lesson directs the attention.
    pub focus: Option<overview::Focus<'a>>,
}

impl<'a> Subject<'a> {
    fn is_highlighted(&self, name: &str) -> bool {
        self.highlights.iter().any(|highlight| highlight.eq_ignore_ascii_case(name))
    }

    fn is_key_highlighted(&self, key: &PlacedKey) -> bool {
        !self.highlights.is_empty() && self.is_highlighted(&format!("row {}", key.name))
    }

    fn is_node_highlighted(&self, index: usize) -> bool {
        let node = &self.map.nodes[index];
        [&node.name, &node.full_name]
            .iter()
            .any(|name| self.is_highlighted(&format!("node {name}")))
    }

    /// Whether a highlight such as `rack n1 n2` names the node. The `rack` statement cannot serve a
    /// lesson on shared failures, because it also makes the ring keep copies in different racks.
    fn is_in_marked_rack(&self, index: usize) -> bool {
        let racks = self.highlights.iter().filter_map(|highlight| highlight.strip_prefix("rack "));
        racks.flat_map(str::split_whitespace).any(|name| name == self.map.nodes[index].name)
    }

    /// The number of keys for which a node has room, from a highlight such as `limit n1 5`, or
    /// `limit 105` for all nodes.
    fn key_limit(&self, index: usize) -> Option<u64> {
        let own = self.number_after(&format!("limit {} ", self.map.nodes[index].name));
        own.or_else(|| self.number_after("limit ")).map(|limit| limit as u64)
    }

    fn largest_key_limit(&self) -> Option<u64> {
        (0..self.map.nodes.len()).filter_map(|index| self.key_limit(index)).max()
    }

    /// The number of a node's keys to mark as new. A step that sets up a ring in several changes
    /// hides them, because only the last of those changes would be marked.
    fn new_key_count(&self, index: usize) -> u64 {
        if self.hides("new") { 0 } else { self.map.nodes[index].received }
    }

    /// The number in a highlight such as `steps 1`, whose `prefix` includes the space.
    fn number_after(&self, prefix: &str) -> Option<usize> {
        self.highlights.iter().find_map(|highlight| highlight.strip_prefix(prefix)?.parse().ok())
    }

    /// Whether the scenario leaves out one of the [`OPTIONAL_PARTS`].
    fn hides(&self, part: &str) -> bool {
        self.is_highlighted(&format!("hide {part}"))
    }

    /// The key that is highlighted first.
    fn followed_key(&self) -> Option<&'a PlacedKey> {
        let mut names = self.highlights.iter().filter_map(|name| name.strip_prefix("row "));
        names.find_map(|name| self.map.keys.iter().find(|key| key.name == name))
    }

    /// Whether a ring is drawn without its nodes, which a lesson has yet to introduce.
    fn shows_only_hashes(&self) -> bool {
        matches!(self.map.scheme, Scheme::Ring(_))
            && (self.is_highlighted("hashes") || self.is_highlighted("line"))
    }

    /// Whether a ring is gray and has no cards, because a lesson has yet to say who owns what.
    fn hides_owners(&self) -> bool {
        self.shows_only_hashes()
            || (matches!(self.map.scheme, Scheme::Ring(_)) && self.is_highlighted("no owners"))
    }

    /// Whether a key's walk is drawn. On a gray ring only the first highlighted key walks, so that
    /// a question can point at another without answering itself.
    fn shows_walk(&self, key: &PlacedKey) -> bool {
        if self.hides_owners() {
            !self.shows_only_hashes() && self.followed_key() == Some(key)
        } else {
            self.is_key_highlighted(key)
        }
    }

    fn input(&self, binding: &str) -> Option<&Input> {
        self.inputs.iter().find(|input| input.binding == binding)
    }

    fn key_hue(&self, key: &PlacedKey) -> Option<usize> {
        key_hue(self.map, key, self.hides("diagram"))
            .filter(|_| !self.hides_owners() || self.shows_walk(key))
    }

    /// The common width of the diagram's chips, which fits the longest name up to 14 characters.
    fn chip_width(&self) -> f64 {
        let longest = self.map.keys.iter().map(|key| key.name.chars().count()).max();
        longest.unwrap_or(0).clamp(2, 14) as f64 * MONOSPACE_CHAR_WIDTH + 16.0
    }

    /// A key's chip in the diagram.
    fn key_chip(&self, key: &PlacedKey, frame: Rect) -> Mark {
        let has_moved = key.copies.iter().any(|copy| copy.source.is_some());
        let class = if key.is_lost {
            "chip lost"
        } else if has_moved {
            "chip moved"
        } else if self.shows_only_hashes() {
            "chip numbered"
        } else {
            "chip"
        };
        let is_highlighted = self.is_key_highlighted(key)
            || (has_moved && self.is_highlighted("moved"))
            || (key.is_lost && self.is_highlighted("lost"));
        let chip = Mark::new(format!("key {}", key.name), class, frame, &key.name);
        let note = self.shows_only_hashes().then(|| short_hash::on_ring(key.position));
        Mark { hue: self.key_hue(key), note: note.unwrap_or_default(), is_highlighted, ..chip }
    }

    /// The box of a range, shard or tenant, which names its owner. With an `owners` input, it is a
    /// button that shows the chosen owner, dashed until the run has made that choice real.
    fn partition_box(&self, index: usize, owner: NodeId, name: &str, frame: Rect) -> Mark {
        let mut mark = Mark::new(
            format!("partition {index:05}"),
            "partition",
            frame,
            self.map.node_name(owner),
        );
        mark.hue = self.map.node_index(owner);
        mark.is_highlighted = self.is_highlighted(&format!("shard {index}"));
        let Some(input) = self.input("owners") else { return mark };
        let Some(chosen) = input.items.get(index) else { return mark };
        if *chosen != mark.text {
            mark.class = "partition pending";
            mark.hue = self.map.nodes.iter().position(|node| node.name == *chosen);
            mark.text.clone_from(chosen);
        }
        // A click chooses the next allowed node, and wraps around after the last.
        let following = input.allowed.iter().skip_while(|node| *node != chosen).nth(1);
        if let Some(next) = following.or(input.allowed.first()) {
            mark.description = format!("{name} is assigned to {chosen}. Assign it to {next}.");
            let choice =
                Choice { binding: input.binding.clone(), item: index, value: next.clone() };
            mark.action = Some(Action::Choose(choice));
        }
        mark
    }
}

/// The index of a key's color, which is normally that of its primary owner.
#[must_use]
pub fn key_hue(map: &KeyMap, key: &PlacedKey, hides_diagram: bool) -> Option<usize> {
    // Without the diagram, only the color identifies a range, so a new owner must not change it.
    if hides_diagram && matches!(map.scheme, Scheme::Ranges(_)) {
        return usize::try_from(key.position).ok();
    }
    map.node_index(key.primary()?)
}

/// The picture of `subject` for a container of the given size.
#[must_use]
pub fn lay_out(subject: Subject<'_>, container: Size) -> Scene {
    // The text keeps its size in a container of 620 by 490 pixels. It shrinks or grows only within
    // limits, beyond which the layout itself adapts.
    let zoom = (container.width / 620.0).min(container.height / 490.0).clamp(0.75, 1.15);
    let width = (container.width / zoom).clamp(MIN_SIZE.width, 1_160.0).floor();
    let height = (container.height / zoom).clamp(MIN_SIZE.height, 620.0).floor();
    let mut scene = Scene { zoom, size: Size { width, height }, ..Scene::default() };
    let body = Rect {
        x: 6.0,
        y: HEADER_HEIGHT,
        width: width - 12.0,
        height: height - HEADER_HEIGHT - FOOTER_HEIGHT,
    };
    let map = subject.map;
    // A picture that shows its own rule needs no caption, and takes the header's room too.
    let uncaptioned = Rect { y: 8.0, height: body.height + HEADER_HEIGHT - 8.0, ..body };
    let mut captioned = body;
    if subject.hides("diagram") {
        copies::draw(&mut scene, subject, uncaptioned);
    } else if map.scheme == Scheme::Modulo {
        remainders::draw(&mut scene, subject, uncaptioned);
    } else if let Some(partitions) = boxes::partitions(map) {
        boxes::draw(&mut scene, subject, &partitions, uncaptioned);
    } else if scores::can_explain(map) {
        scores::draw(&mut scene, subject, uncaptioned);
    } else if let Scheme::Ranges(partitions) = &map.scheme
        && subject.hides("cards")
    {
        ranges::draw(&mut scene, subject, partitions, uncaptioned);
    } else {
        captioned = draw_diagram_and_cards(&mut scene, subject, body);
    }
    if !subject.hides_owners() {
        wording::draw_summaries(&mut scene, subject, captioned);
    }
    // An element that changes its place in the document loses its focus and its transition.
    scene.marks.sort_by(|left, right| left.id.cmp(&right.id));
    scene
}

/// Returns the area below which the summaries stand.
fn draw_diagram_and_cards(scene: &mut Scene, subject: Subject<'_>, body: Rect) -> Rect {
    let Areas { diagram, cards, captioned } = if subject.hides_owners() {
        // Without captions, the ring can take the whole height.
        let diagram = Rect { y: 0.0, height: scene.size.height, ..body };
        Areas { diagram, cards: Vec::new(), captioned: body }
    } else {
        Areas::new(subject.map, body)
    };
    match &subject.map.scheme {
        Scheme::Ring(_) if subject.is_highlighted("line") => {
            hash_line::draw(scene, subject, diagram);
        }
        Scheme::Ring(tokens) => hash_ring::draw(scene, subject, tokens, diagram),
        Scheme::Directory(tenants) => tables::draw_directory(scene, subject, tenants, diagram),
        Scheme::Ranges(partitions) => ranges::draw(scene, subject, partitions, diagram),
        Scheme::Shards(owners) => shards::draw(scene, subject, owners, diagram),
        Scheme::Modulo | Scheme::Buckets => {}
    }
    if !subject.hides_owners() {
        cards::draw(scene, subject, &cards);
        wording::draw_rule(scene, subject.map, captioned);
    }
    captioned
}

/// The frames of the diagram and of the first nodes' cards.
struct Areas {
    diagram: Rect,
    cards: Vec<Rect>,
    /// The area above and below which the captions stand.
    captioned: Rect,
}

impl Areas {
    /// Puts the cards beside the diagram if there is room, and below it otherwise. Ranges and
    /// shards need the full width, and buckets have no diagram.
    fn new(map: &KeyMap, body: Rect) -> Self {
        let needs_full_width = matches!(map.scheme, Scheme::Ranges(_) | Scheme::Shards(_));
        if map.scheme == Scheme::Buckets {
            return Self {
                diagram: Rect::default(),
                cards: cards::as_rows(map, body),
                captioned: body,
            };
        }
        if matches!(map.scheme, Scheme::Ring(_)) && body.width >= MIN_TALL_RING_WIDTH {
            let width = body.width - RING_SIDEBAR_WIDTH;
            let height = HEADER_HEIGHT + body.height + FOOTER_HEIGHT;
            let diagram = Rect { x: body.x, y: 0.0, width: width - 16.0, height };
            let sidebar = Rect { x: body.x + width, width: RING_SIDEBAR_WIDTH, ..body };
            return Self { diagram, cards: cards::as_rows(map, sidebar), captioned: sidebar };
        }
        if body.width >= MIN_WIDE_WIDTH && !needs_full_width {
            let width = body.width * 0.52;
            let beside =
                Rect { x: body.x + width + 16.0, width: body.width - width - 16.0, ..body };
            return Self {
                diagram: Rect { width, ..body },
                cards: cards::as_rows(map, beside),
                captioned: body,
            };
        }
        let height = match map.scheme {
            _ if !map.has_named_keys() => cards::height_without_chips(map, body.width),
            Scheme::Ring(_) => body.height * 0.36,
            _ => body.height * 0.44,
        };
        let below = Rect { y: body.y + body.height - height, height, ..body };
        let diagram = Rect { height: body.height - height - 6.0, ..body };
        Self { diagram, cards: cards::as_columns(map, below), captioned: body }
    }
}
