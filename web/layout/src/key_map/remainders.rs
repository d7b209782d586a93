//! Modulo hashing. Each node is a column that lists its keys with their hashes, or that has a bar
//! if the keys are many. The space above the columns shows one thing at a time: a client, the moves
//! of the latest change, a comparison of remainders, or the lookup of one key.
//!
//! A key belongs to the node numbered `hash % nodes`. For example, hash 777 picks node 1 of four,
//! but node 2 of five. The tiles show short hashes so that a reader can check such a move by hand.

use std::collections::BTreeMap;

use shardlab_placement_view::{KeyMap, PlacedKey};

use super::lookup::{self, Step};
use super::scene::{above, arrowhead};
use super::{Mark, Scene, Subject, cards, client, short_hash};
use crate::figure::centered;
use crate::point::{Point, Rect};
use crate::unit;

const TOP_HEIGHT: f64 = 150.0;
/// A narrower tile has no room to say where its key came from.
const MIN_WIDTH_FOR_SOURCE: f64 = 160.0;
const SOURCE_TAG_WIDTH: f64 = 76.0;
/// With more nodes, the hashes to compare do not fit in one row.
const MAX_COMPARED_MODULUS: u64 = 5;

/// The divisor, which is the number of members.
fn modulus(map: &KeyMap) -> u64 {
    map.nodes.iter().filter(|node| node.is_member).count().max(1) as u64
}

pub(super) fn draw(scene: &mut Scene, subject: Subject<'_>, area: Rect) {
    let map = subject.map;
    let top_height = if subject.hides("lookup") { 0.0 } else { TOP_HEIGHT };
    let below = Rect { y: area.y + top_height, height: area.height - top_height, ..area };
    let columns = cards::as_tall_columns(map, below);
    for (index, frame) in columns.iter().enumerate() {
        let copies = map.nodes[index].copies;
        let amounts = [unit::quantity(copies, "keys"), unit::with_commas(copies)];
        let contents = cards::draw_column(scene, subject, index, *frame, &amounts);
        if map.has_named_keys() {
            draw_tiles(scene, subject, index, contents, &columns);
        } else {
            draw_bar(scene, map, index, contents);
        }
    }
    cards::count_hidden(scene, map, columns.len());
    if subject.hides("lookup") {
        return;
    }
    let top_of = |node| Some(above(*columns.get(map.node_index(node)?)?));
    if !client::shown_requests(subject).is_empty() {
        let center = Point::new(area.center().x, area.y + client::HEIGHT / 2.0);
        client::draw(scene, subject, center, |_, node| top_of(node));
    } else if subject.is_highlighted("moves") {
        draw_moves(scene, subject, &columns);
    } else if subject.is_highlighted("remainders") {
        compare_remainders(scene, modulus(map), area);
    } else if let Some(key) = subject.followed_key().or(map.keys.first())
        && let Some(start) = lookup::draw(scene, subject, key, &steps(map, key), area)
        && let Some(end) = key.primary().and_then(top_of)
    {
        scene.curved_arrow(&key.name, "arrow", subject.key_hue(key), start, end);
    }
}

/// The two steps from a key to the number of its node.
fn steps(map: &KeyMap, key: &PlacedKey) -> [Step; 2] {
    let modulus = modulus(map);
    [
        Step {
            operation: "hash function".to_owned(),
            result: short_hash::for_modulus(key.position, modulus),
            noun: "short hash",
        },
        Step {
            operation: format!("divide by {modulus}"),
            result: (key.position % modulus).to_string(),
            noun: "remainder",
        },
    ]
}

/// Lists the remainders of the first hashes before and after one node has joined, and fills those
/// that agree. The pattern repeats after the product of the two divisors.
fn compare_remainders(scene: &mut Scene, modulus: u64, area: Rect) {
    const HEADING_WIDTH: f64 = 64.0;
    if !(2..=MAX_COMPARED_MODULUS).contains(&modulus) {
        return;
    }
    let former = modulus - 1;
    let pitch = (area.width - HEADING_WIDTH) / (former * modulus) as f64;
    for (row, divisor) in [None, Some(former), Some(modulus)].into_iter().enumerate() {
        let line = Rect { y: area.y + 42.0 * row as f64, height: 36.0, ..area };
        let heading = divisor.map_or_else(|| "hash".to_owned(), |divisor| format!("mod {divisor}"));
        scene.label(format!("comparison {row}"), Rect { width: HEADING_WIDTH, ..line }, &heading);
        for hash in 0..former * modulus {
            let x = line.x + HEADING_WIDTH + pitch * hash as f64;
            let class = match divisor {
                None => "cell plain",
                Some(_) if hash % former == hash % modulus => "cell agreeing",
                Some(_) => "cell",
            };
            let text = divisor.map_or(hash, |divisor| hash % divisor).to_string();
            let frame = Rect { x, width: pitch * 0.92, ..line };
            scene.marks.push(Mark::new(format!("comparison {row} {hash:02}"), class, frame, &text));
        }
    }
}

/// Draws a node's keys as tiles of equal size, in as many columns as fit.
fn draw_tiles(scene: &mut Scene, subject: Subject<'_>, index: usize, area: Rect, cards: &[Rect]) {
    let map = subject.map;
    let chips = map.keys.iter().filter_map(|key| Some((key, cards::chip(subject, index, key)?)));
    let chips = Vec::from_iter(chips);
    let columns = ((area.width / 165.0) as usize).max(1);
    // The fullest node sets the height of all tiles.
    let fullest = map.nodes.iter().map(|node| node.copies as usize).max().unwrap_or(0);
    let rows = fullest.max(chips.len()).div_ceil(columns).max(1);
    let height = area.height.min(58.0 * rows as f64);
    let frames = cards::grid(Rect { height, ..area }, rows * columns, columns);
    for ((key, chip), frame) in chips.into_iter().zip(frames) {
        let mut note = short_hash::for_modulus(key.position, modulus(map));
        if subject.is_highlighted("steps 0") {
            note.clear();
        } else if chip.source.is_none() && !chip.short_note.is_empty() {
            note.clone_from(&chip.short_note);
        }
        // A key that has moved gives part of its tile to a tag in the color of its former node.
        let mut tile = frame;
        if chip.source.is_some() && frame.width >= MIN_WIDTH_FOR_SOURCE {
            tile.width -= SOURCE_TAG_WIDTH + 4.0;
            let x = frame.x + frame.width - SOURCE_TAG_WIDTH / 2.0;
            let tag = centered(x, frame.center().y, SOURCE_TAG_WIDTH, frame.height.min(26.0));
            let id = format!("node {index:02} source of {}", key.name);
            let tag = Mark::new(id, "tag source", tag, &chip.short_note);
            scene.marks.push(Mark { hue: chip.source, ..tag });
        }
        scene.marks.push(Mark { note, text: key.name.clone(), ..chip.placed(tile, cards) });
    }
}

/// Draws an upright bar whose upper part, the keys that have just arrived, is striped.
fn draw_bar(scene: &mut Scene, map: &KeyMap, index: usize, area: Rect) {
    let node = &map.nodes[index];
    let length = |copies: u64| area.height * copies as f64 / cards::full_scale(map) as f64;
    let height = length(node.copies);
    let whole = Rect { y: area.y + area.height - height, height, ..area };
    let received = Rect { height: length(node.received.min(node.copies)), ..whole };
    cards::push_bars(scene, index, whole, received);
}

/// Draws an arc for each pair of nodes between which the latest change moved keys. If a node is
/// highlighted, the arcs that lead elsewhere are faint.
fn draw_moves(scene: &mut Scene, subject: Subject<'_>, columns: &[Rect]) {
    let map = subject.map;
    let copies = map.keys.iter().flat_map(|key| &key.copies);
    let routes = copies.filter_map(|copy| {
        let source = map.node_index(copy.source?)?;
        let destination = map.node_index(copy.node)?;
        Some((source, destination))
    });
    let mut keys_by_route: BTreeMap<(usize, usize), u64> = BTreeMap::new();
    for route in routes {
        *keys_by_route.entry(route).or_default() += 1;
    }
    let focus = (0..columns.len()).find(|index| subject.is_node_highlighted(*index));
    for ((source, destination), keys) in keys_by_route {
        let (Some(from), Some(to)) = (columns.get(source), columns.get(destination)) else {
            continue;
        };
        // Arcs leave from the left half of a column and arrive on the right half. Within each
        // half, they are ordered by their other end.
        let reach = (destination as f64 - source as f64) / columns.len() as f64;
        let start = Point::new(from.x + from.width * (0.27 + 0.22 * reach), from.y);
        let end = Point::new(to.x + to.width * (0.73 - 0.22 * reach), to.y - 4.0);
        let peak = start.y.min(end.y) - TOP_HEIGHT * (0.4 + reach.abs());
        let data = format!(
            "M{0:.1} {1:.1}C{0:.1} {peak:.1} {2:.1} {peak:.1} {2:.1} {3:.1}{4}",
            start.x,
            start.y,
            end.x,
            end.y,
            arrowhead(end, Point::new(end.x - reach * 30.0, end.y - 40.0)),
        );
        let class = if focus.is_some_and(|focus| focus != destination) {
            "arrow faint"
        } else if map.has_named_keys() {
            "arrow"
        } else {
            "arrow thin"
        };
        let id = format!("{source} to {destination}");
        scene.stroke(&id, class, Some(source), data);
        if focus == Some(destination) && map.has_named_keys() {
            // A cubic curve rises three quarters of the way to its control points.
            let apex_y = start.y + 0.75 * (peak - start.y);
            let frame = centered(start.x.midpoint(end.x), apex_y, 66.0, 22.0);
            let tag = Mark::new(id, "tag source", frame, &unit::quantity(keys, "keys"));
            scene.marks.push(Mark { hue: Some(source), ..tag });
        }
    }
}
