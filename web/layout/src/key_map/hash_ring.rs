//! The ring: nodes at their tokens, keys at their hashes, and a key's clockwise walk to its owners.
//!
//! In consistent hashing, a key belongs to the node of the first token at or after its hash. Each
//! arc therefore has the color of the token at its clockwise end. For example, with n1 at 25% and
//! n2 at 75%, a key at 80% walks past the top and belongs to n1.
//!
//! A key's dot is always at its exact position. Chips and discs move aside when they would overlap,
//! and a line then leads back to the position.

use crate::palette::HUES;
use std::collections::BTreeMap;
use std::f64::consts::TAU;

use shardlab_placement_view::{PlacedKey, RingToken};

use super::scene::{dot, polyline};
use super::{
    Action, CHIP_HEIGHT, Choice, Input, Mark, Scene, Slider, Stop, Subject, arcs, short_hash,
};
use crate::figure::centered;
use crate::picture::model::Tone;
use crate::point::{Circle, Point, Rect, Size, ring_angle};
use crate::ring::{self, RingSlice, Token, spread_angles};

/// Half the thickness of the colored band.
const HALF_BAND: f64 = 9.0;
/// The share of the radius that the sectors leave free for the caption.
const HUB_SHARE: f64 = 0.42;
/// An overview has its summary there, which needs more room.
const OVERVIEW_HUB_SHARE: f64 = 0.74;
/// In a smaller area, an overview's ring has only its arcs and tokens.
const MIN_SIDE_FOR_KEYS: f64 = 220.0;
/// A smaller ring of an overview has no room for labels beside its summary.
const MIN_LABELLED_RADIUS: f64 = 150.0;
const MAX_NAMED_ARCS: usize = 24;
/// More tokens than this are not labelled with their positions.
const MAX_LABELLED_TOKENS: usize = 8;
const MAX_KEY_DOTS: usize = 300;
/// The thickness of the inner band, which has the colors of the second copies.
const SECOND_BAND: f64 = 11.0;
const HANDLE_DIAMETER: f64 = 42.0;
/// The size of a chip that has the key's short hash below its name.
pub(super) const HASH_CHIP: Size = Size { width: 54.0, height: 44.0 };
/// The bare circle and the line of hashes have equally many segments, so one can bend into the other.
pub(super) const SCALE_SEGMENTS: u32 = 180;

/// The geometry of the ring. Angles are in radians, clockwise from position 0 at the top.
#[derive(Clone, Copy)]
struct Ring<'a> {
    subject: Subject<'a>,
    tokens: &'a [RingToken],
    center: Point,
    radius: f64,
    /// The part of the scene that is visible, which a zoomed ring exceeds.
    area: Rect,
}

/// Draws the ring of an overview, whose keys are dots, and returns its circle after zooming.
pub(super) fn draw_overview(
    scene: &mut Scene,
    subject: Subject<'_>,
    tokens: &[RingToken],
    area: Rect,
) -> Circle {
    let (focus, side) = (subject.focus.unwrap_or_default(), area.width.min(area.height));
    let has_keys = side >= MIN_SIDE_FOR_KEYS;
    let margin = if has_keys { 30.0 } else { 14.0 };
    let circle = focus.zoom.apply(area.center(), (side / 2.0 - margin).max(HALF_BAND));
    let ring = Ring { subject, tokens, center: circle.center, radius: circle.radius, area };
    ring.draw_arcs(scene, /* has_sectors */ has_keys && focus.zoom.is_whole());
    if has_keys {
        ring.draw_copies_and_losses(scene);
        ring.draw_key_dots(scene);
    }
    if !ring.draw_tokens(scene) && ring.has_labels() {
        ring.name_longest_arcs(scene);
    }
    if let Some(key) = focus.key {
        scene.stroke("followed", "writes", None, dot(ring.at(ring_angle(key.position), 0.0)));
        if has_keys {
            ring.draw_walk(scene, key);
        }
    }
    circle
}

/// Draws the largest ring that leaves room in `area` for the keys around it.
pub(super) fn draw(scene: &mut Scene, subject: Subject<'_>, tokens: &[RingToken], area: Rect) {
    let radius = if subject.map.has_named_keys() {
        // A gray ring keeps its size when its chips lose their numbers.
        let chip = if subject.hides_owners() {
            Size { width: HASH_CHIP.width + 4.0, height: HASH_CHIP.height + 4.0 }
        } else {
            Size { width: subject.chip_width(), height: CHIP_HEIGHT }
        };
        (area.height / 2.0 - chip.height).min(area.width / 2.0 - chip.width) - 22.0
    } else {
        area.height.min(area.width) / 2.0 - 32.0
    };
    let ring = Ring { subject, tokens, center: area.center(), radius: radius.max(60.0), area };
    if subject.shows_only_hashes() {
        ring.draw_circle(scene);
        ring.draw_scale(scene);
    } else if subject.hides_owners() {
        ring.draw_circle(scene);
        ring.draw_zero(scene);
        ring.draw_tokens(scene);
    } else {
        ring.draw_arcs(scene, /* has_sectors */ true);
        ring.draw_copies_and_losses(scene);
        ring.draw_zero(scene);
        ring.draw_tokens(scene);
    }
    if subject.map.has_named_keys() {
        ring.draw_named_keys(scene);
    } else {
        ring.draw_key_dots(scene);
    }
    let walkers = subject.map.keys.iter().filter(|key| subject.shows_walk(key));
    let walkers = Vec::from_iter(walkers.map(|key| ring.walker(key)));
    for key in &walkers {
        ring.draw_walk(scene, key);
    }
    scene.marks.push(ring.center_caption(walkers.first()));
    for input in subject.inputs {
        scene.sliders.extend((0..input.items.len()).filter_map(|item| ring.slider(input, item)));
    }
}

/// A position as a share of the full turn, such as `25%` or `33.3%`.
fn percent(position: u64) -> String {
    let number = format!("{:.1}", 100.0 * ring_angle(position) / TAU);
    format!("{}%", number.trim_end_matches(".0"))
}

/// The angle of a position such as `25%` or `25`.
fn parse_angle(value: &str) -> Option<f64> {
    let percent: f64 = value.trim_end_matches('%').trim().parse().ok()?;
    (0.0..=100.0).contains(&percent).then_some(percent / 100.0 * TAU)
}

/// The clockwise angle from a key to the token at which it has met all of its owners.
pub(super) fn walk_angle(key: &PlacedKey, tokens: &[RingToken]) -> f64 {
    // Positions wrap around, so the wrapping difference is the clockwise distance.
    let distances = key.owners.iter().filter_map(|owner| {
        let owned = tokens.iter().filter(|token| token.owner == *owner);
        owned.map(|token| token.position.wrapping_sub(key.position)).min()
    });
    ring_angle(distances.max().unwrap_or(0))
}

impl Ring<'_> {
    /// The point at `angle` that lies `offset` outside the ring.
    fn at(self, angle: f64, offset: f64) -> Point {
        self.center.polar(angle, self.radius + offset)
    }

    fn has_labels(self) -> bool {
        self.subject.focus.is_none() || self.radius >= MIN_LABELLED_RADIUS
    }

    /// The radius of the free middle. A zoomed ring has nothing but its band.
    fn hub(self) -> f64 {
        match self.subject.focus {
            None => self.radius * HUB_SHARE,
            Some(focus) if focus.zoom.is_whole() => self.radius * OVERVIEW_HUB_SHARE,
            Some(_) => self.radius - HALF_BAND,
        }
    }

    fn is_visible(self, position: u64) -> bool {
        let Point { x, y } = self.at(ring_angle(position), 0.0);
        let Rect { x: left, y: top, width, height } = self.area;
        self.subject.focus.is_none()
            || ((left..left + width).contains(&x) && (top..top + height).contains(&y))
    }

    fn slices(self) -> Vec<RingSlice> {
        let tokens = self.tokens.iter().filter_map(|token| {
            Some(Token {
                position: token.position,
                owner: self.subject.map.node_index(token.owner)?,
            })
        });
        ring::token_slices(&Vec::from_iter(tokens))
    }

    /// Names each node beside its longest arc, so that color is not the only link to its machine.
    fn name_longest_arcs(self, scene: &mut Scene) {
        const NAME_WIDTH: f64 = 26.0;
        let (slices, nodes) = (self.slices(), &self.subject.map.nodes);
        let length = |slice: &&RingSlice| (slice.end - slice.start) * self.radius;
        for (index, node) in nodes.iter().enumerate().take(MAX_NAMED_ARCS) {
            let owned = slices.iter().filter(|slice| slice.owner == index);
            let longest = owned.max_by(|left, right| length(left).total_cmp(&length(right)));
            if let Some(slice) = longest.filter(|slice| length(slice) >= NAME_WIDTH) {
                let Point { x, y } = self.at(slice.start.midpoint(slice.end), -34.0);
                scene.label(format!("arc {index}"), centered(x, y, NAME_WIDTH, 18.0), &node.name);
            }
        }
    }

    /// The tokens of the members, followed by those of the nodes that are joining.
    fn all_tokens(self) -> Vec<RingToken> {
        [self.tokens, &self.subject.map.pending_tokens].concat()
    }

    /// The key with the owners at which its walk ends. Under `new walk`, that is the first token
    /// even if its node is still joining, which shows the reason for a move before the move.
    fn walker(self, key: &PlacedKey) -> PlacedKey {
        if !self.subject.is_highlighted("new walk") {
            return key.clone();
        }
        let distance = |token: &RingToken| token.position.wrapping_sub(key.position);
        let first = self.all_tokens().into_iter().min_by_key(distance);
        PlacedKey { owners: Vec::from_iter(first.map(|token| token.owner)), ..key.clone() }
    }

    /// Draws the bare circle of hashes.
    fn draw_circle(self, scene: &mut Scene) {
        let angles =
            (0..=SCALE_SEGMENTS).map(|step| TAU * f64::from(step) / f64::from(SCALE_SEGMENTS));
        let circle = Vec::from_iter(angles.map(|angle| self.at(angle, 0.0)));
        scene.stroke("hashes", "scale", None, polyline(&circle));
    }

    /// Labels each quarter of the circle.
    fn draw_scale(self, scene: &mut Scene) {
        for percent in [0, 25, 50, 75] {
            let angle = f64::from(percent) / 100.0 * TAU;
            let tick = polyline(&[self.at(angle, -13.0), self.at(angle, 13.0)]);
            scene.stroke(&format!("tick {percent}"), "leader", None, tick);
            let Point { x, y } = self.at(angle, -28.0 - 10.0 * angle.sin().abs());
            scene.label(
                format!("tick {percent}"),
                centered(x, y, 44.0, 18.0),
                &format!("{percent}%"),
            );
        }
    }

    /// Colors each arc by its owner. A pale sector inside each arc shows the owner's share as an
    /// area, and is stronger if the owner is highlighted. The arcs of a failed node fade.
    fn draw_arcs(self, scene: &mut Scene, has_sectors: bool) {
        let (map, slices) = (self.subject.map, self.slices());
        let (inner, outer) = (self.radius - HALF_BAND, self.radius + HALF_BAND);
        for (hue, data) in
            ring::bands_by_hue(&slices, self.center, inner, outer).into_iter().enumerate()
        {
            scene.stroke(&hue.to_string(), "area", Some(hue), data);
        }
        let hub = self.hub().min(inner);
        let sectors = has_sectors.then(|| ring::bands_by_hue(&slices, self.center, hub, inner));
        for (hue, data) in sectors.into_iter().flatten().enumerate() {
            scene.stroke(&hue.to_string(), "area sector", Some(hue), data);
        }
        for (index, node) in map.nodes.iter().enumerate() {
            if self.subject.is_node_highlighted(index)
                || self.subject.is_highlighted(&format!("arc {}", node.name))
            {
                let data = ring::band_path(&slices, index, self.center, hub, inner);
                scene.stroke(&node.name, "area halo", Some(index), data);
            }
            if self.has_failed(index) {
                let data = ring::band_path(&slices, index, self.center, hub, outer + 0.5);
                scene.stroke(&node.name, "area veil", None, data);
            }
        }
    }

    fn has_failed(self, index: usize) -> bool {
        let status = self.subject.statuses.get(&self.subject.map.nodes[index].full_name);
        status.is_some_and(|status| status.tone == Tone::Fault)
    }

    /// Draws an inner band in the colors of the second copies, and hatches the arcs that are lost.
    fn draw_copies_and_losses(self, scene: &mut Scene) {
        let map = self.subject.map;
        let band_edge = self.radius - HALF_BAND - 2.0;
        let mut bands_by_node: BTreeMap<usize, String> = BTreeMap::new();
        let mut lost = String::new();
        for arc in arcs::occupied(self.tokens, &map.keys) {
            if let Some(index) = arc.second_owner.and_then(|owner| map.node_index(owner)) {
                let (path, inner) =
                    (bands_by_node.entry(index).or_default(), band_edge - SECOND_BAND);
                ring::push_sector(path, self.center, inner, band_edge, arc.start, arc.end);
            }
            if arc.is_lost {
                let (hub, outer) = (self.hub(), self.radius + HALF_BAND);
                ring::push_sector(&mut lost, self.center, hub, outer, arc.start, arc.end);
            }
        }
        for (index, data) in bands_by_node {
            let class = if self.has_failed(index) { "area second faint" } else { "area second" };
            scene.stroke(&index.to_string(), class, Some(index), data);
        }
        if !lost.is_empty() {
            scene.stroke("arcs", "area hatched", None, lost);
        }
    }

    /// Marks position 0.
    fn draw_zero(self, scene: &mut Scene) {
        scene.stroke("zero", "leader", None, polyline(&[self.at(0.0, -13.0), self.at(0.0, 13.0)]));
        // The label of position 0 gives way to a token within about 23 degrees of it. With very
        // many tokens one is always near, so the label is drawn regardless. On a small ring, the
        // labels of the tokens reach further around.
        let min_cosine = if self.radius > 90.0 { 0.92 } else { 0.5 };
        let is_near_zero = |token: &RingToken| ring_angle(token.position).cos() > min_cosine;
        if self.tokens.len() > 4 * MAX_LABELLED_TOKENS || !self.tokens.iter().any(is_near_zero) {
            let Point { x, y } = self.at(0.0, -38.0);
            scene.label("ring zero", centered(x, y, 40.0, 18.0), "0%");
        }
    }

    /// Draws a disc for each token. Returns false, and draws none, if they would hide the ring.
    fn draw_tokens(self, scene: &mut Scene) -> bool {
        let map = self.subject.map;
        let mut tokens = self.all_tokens();
        let is_labelled = tokens.len() <= MAX_LABELLED_TOKENS && self.has_labels();
        let diameter = if is_labelled && self.radius > 120.0 { 44.0 } else { 28.0 };
        if tokens.len() as f64 * diameter > 0.7 * TAU * self.radius {
            return false;
        }
        tokens.retain(|token| self.is_visible(token.position));
        let exact = Vec::from_iter(tokens.iter().map(|token| ring_angle(token.position)));
        let spread = spread_angles(&exact, diameter / self.radius);
        for (token, angle) in tokens.iter().zip(spread) {
            let Some(index) = map.node_index(token.owner) else { continue };
            let id = format!("token {index:02} {}", token.position);
            // A crowded disc steps inside and points at its token, so that it cannot pass a key.
            let place = self.at(ring_angle(token.position), 0.0);
            let offset =
                if place.distance(self.at(angle, 0.0)) > 1.0 { -diameter * 0.8 } else { 0.0 };
            let center = self.at(angle, offset);
            if !self.has_slider(index) {
                scene.stroke(&id, "link", Some(index), polyline(&[place, center]));
                scene.marks.push(self.disc(
                    &id,
                    index,
                    token,
                    centered(center.x, center.y, diameter, diameter),
                ));
            }
            if is_labelled && offset == 0.0 && !self.has_slider(index) {
                // A bare percentage reads like a share, but a small ring has room for no more.
                let (prefix, width) = if self.radius > 140.0 { ("at ", 72.0) } else { ("", 52.0) };
                let clearance = 14.0 + (width / 2.0 - 14.0) * angle.sin().abs();
                let Point { x, y } = self.at(angle, -diameter / 2.0 - clearance);
                scene.label(
                    format!("{id} position"),
                    centered(x, y, width, 18.0),
                    &format!("{prefix}{}", percent(token.position)),
                );
            }
        }
        true
    }

    /// Whether the user positions this node's tokens, in which case handles replace its discs.
    fn has_slider(self, index: usize) -> bool {
        let node = &self.subject.map.nodes[index];
        [&node.name, &node.full_name]
            .iter()
            .any(|name| self.subject.input(&format!("tokens {name}")).is_some())
    }

    /// A token's disc, which selects its node when pressed.
    fn disc(self, id: &str, index: usize, token: &RingToken, frame: Rect) -> Mark {
        let node = &self.subject.map.nodes[index];
        let is_in_rack = self.subject.is_in_marked_rack(index);
        let class = if self.has_failed(index) {
            if is_in_rack { "token fault rack" } else { "token fault" }
        } else if !node.is_member {
            "token pending"
        } else if is_in_rack {
            "token rack"
        } else {
            "token"
        };
        Mark {
            hue: Some(index),
            description: format!("{} at {}", node.name, percent(token.position)),
            is_highlighted: self.subject.is_node_highlighted(index)
                || self.subject.is_highlighted("tokens"),
            action: Some(Action::Select(node.full_name.clone())),
            ..Mark::new(id, class, frame, &node.name)
        }
    }

    /// A key's dot is exactly at its hash. Its chip may move aside, so a line joins the two.
    fn draw_named_keys(self, scene: &mut Scene) {
        let keys = &self.subject.map.keys;
        let Size { width, height } = if self.subject.shows_only_hashes() {
            HASH_CHIP
        } else {
            Size { width: self.subject.chip_width(), height: CHIP_HEIGHT }
        };
        let exact = Vec::from_iter(keys.iter().map(|key| ring_angle(key.position)));
        let spread =
            spread_angles(&exact, (width + 8.0).max(width.hypot(height)) / (self.radius + 34.0));
        for (key, chip_angle) in keys.iter().zip(spread) {
            let (angle, hue) = (ring_angle(key.position), self.subject.key_hue(key));
            let center = Point::new(
                self.at(chip_angle, 24.0 + width / 2.0).x,
                self.at(chip_angle, 22.0 + height / 2.0).y,
            );
            scene.stroke(
                &key.name,
                "leader",
                hue,
                polyline(&[self.at(angle, 0.0), self.at(angle, 14.0), center]),
            );
            scene.stroke(&key.name, "hash", None, dot(self.at(angle, 0.0)));
            scene
                .marks
                .push(self.subject.key_chip(key, centered(center.x, center.y, width, height)));
        }
    }

    /// Draws a sample of the keys as dots, with one path for each color to keep the document small.
    fn draw_key_dots(self, scene: &mut Scene) {
        let keys = self.subject.map.keys.iter().filter(|key| self.is_visible(key.position));
        let keys = Vec::from_iter(keys);
        let mut paths: BTreeMap<Option<usize>, String> = BTreeMap::new();
        for key in keys.iter().step_by(keys.len().div_ceil(MAX_KEY_DOTS).max(1)) {
            let hue = self.subject.key_hue(key).filter(|_| !key.is_lost).map(|hue| hue % HUES);
            // The hash also scatters the dots outwards, so that neighbors stay distinct.
            let offset = 13.0 + (key.position % 15) as f64;
            paths.entry(hue).or_default().push_str(&dot(self.at(ring_angle(key.position), offset)));
        }
        for (hue, data) in paths {
            scene.stroke(
                &format!("{hue:?}"),
                if hue.is_some() { "dots" } else { "dots lost" },
                hue,
                data,
            );
        }
    }

    /// Draws an arrow inside the ring, from the key's hash to the token of its last owner.
    fn draw_walk(self, scene: &mut Scene, key: &PlacedKey) {
        const SEGMENTS: u32 = 48;
        let offset = if self.subject.map.replicas > 1 { -21.0 - SECOND_BAND } else { -21.0 };
        let (start, whole) = (ring_angle(key.position), walk_angle(key, &self.all_tokens()));
        // The arrow stops short of the token, whose disc would cover its head.
        let sweep = (whole - 20.0 / self.radius).max(whole / 2.0);
        let angles =
            (0..=SEGMENTS).map(|step| start + sweep * f64::from(step) / f64::from(SEGMENTS));
        let mut points = vec![self.at(start, 0.0)];
        points.extend(angles.map(|angle| self.at(angle, offset)));
        let (tip, base) = (start + sweep, start + sweep - 9.0 / self.radius);
        points.extend([
            self.at(base, offset - 6.0),
            self.at(tip, offset),
            self.at(base, offset + 6.0),
        ]);
        scene.stroke(&format!("{} {:?}", key.name, key.owners), "walk", None, polyline(&points));
    }

    /// The text inside the ring: the owners of the highlighted key, or else the number of tokens.
    fn center_caption(self, walker: Option<&PlacedKey>) -> Mark {
        let frame = centered(self.center.x, self.center.y, self.radius * 1.3, 44.0);
        let caption = |text: &str, note: String| Mark {
            note,
            ..Mark::new("ring center", "center", frame, text)
        };
        match walker {
            // In a small ring, the tokens' positions take up the middle.
            _ if self.radius < 115.0 => caption("↻", String::new()),
            Some(key) => {
                let owners =
                    Vec::from_iter(key.owners.iter().map(|id| self.subject.map.node_name(*id)));
                caption(
                    &format!("{} → {}", key.name, owners.join(", ")),
                    format!("hash {}", short_hash::on_ring(key.position)),
                )
            }
            None if self.subject.shows_only_hashes() => caption("hash ring", String::new()),
            None => caption("hash ring", crate::unit::quantity(self.tokens.len() as u64, "tokens")),
        }
    }

    /// A handle takes its position from the input, so it exists even before its node joins.
    fn slider(self, input: &Input, item: usize) -> Option<Slider> {
        let (name, value) = (input.binding.strip_prefix("tokens ")?, &input.items[item]);
        let nodes = &self.subject.map.nodes;
        // An input that names a cluster, as in `tokens a.n1`, belongs only on that cluster's ring.
        if let Some((cluster, _)) = name.split_once('.')
            && nodes.first()?.full_name.split('.').next() != Some(cluster)
        {
            return None;
        }
        let name = name.rsplit('.').next()?;
        let hue = nodes.iter().position(|node| node.name == name);
        let is_member = hue.is_some_and(|index| nodes[index].is_member);
        let class = if is_member { "token handle" } else { "token handle pending" };
        let stop = |value: &String| {
            Some(Stop { value: value.clone(), center: self.at(parse_angle(value)?, 0.0) })
        };
        let Point { x, y } = stop(value)?.center;
        let mark = Mark::new(
            format!("token {name} {item}"),
            class,
            centered(x, y, HANDLE_DIAMETER, HANDLE_DIAMETER),
            name,
        );
        Some(Slider {
            mark: Mark { hue, description: format!("Token {} of {name}", item + 1), ..mark },
            choice: Choice { binding: input.binding.clone(), item, value: value.clone() },
            stops: input.allowed.iter().filter_map(stop).collect(),
            is_circular: true,
        })
    }
}
