//! Logical shards and tenants as boxes inside their nodes, below the map that assigns them.
//!
//! A box keeps its ID when its owner changes, so it slides to the new node with its keys inside.
//! Both schemes rebalance by reassigning whole boxes, and never move a key to another box. For
//! example, if `ann` hashes to shard 2 and the map reassigns shard 2 to n3, the box slides to n3
//! while the lookup of `ann` still yields 2.

use std::collections::BTreeSet;

use shardlab_base::NodeId;
use shardlab_placement_view::{KeyMap, PlacedKey, Scheme};

use super::lookup::{self, Step};
use super::scene::{above, below};
use super::{CHIP_HEIGHT, Mark, Scene, Subject, cards, client};
use crate::figure::centered;
use crate::picture::shape::inset;
use crate::point::{Point, Rect};
use crate::unit;

const MAX_SHARDS: usize = 256;
/// The map is left out if it has more entries, and so are the boxes of a larger directory.
const MAX_MAP_ENTRIES: usize = 12;
const MAP_HEIGHT: f64 = 88.0;
/// The vertical room for an arrow between two tiers.
const ARROW_HEIGHT: f64 = 32.0;
const MIN_WIDTH_FOR_PICTOGRAM: f64 = 180.0;
const GAP: f64 = 6.0;

/// A logical shard or a tenant.
pub(super) struct Partition<'m> {
    index: usize,
    name: String,
    /// The name where there is little room, such as `2` for `shard 2`.
    short_name: String,
    owner: NodeId,
    keys: Vec<&'m PlacedKey>,
}

impl Partition<'_> {
    fn name_within(&self, width: f64) -> &str {
        if width >= 84.0 { &self.name } else { &self.short_name }
    }

    fn has_moved(&self) -> bool {
        self.keys.iter().flat_map(|key| &key.copies).any(|copy| copy.source.is_some())
    }

    fn is_highlighted(&self, subject: Subject<'_>) -> bool {
        subject.is_highlighted(&format!("shard {}", self.index))
            || subject.is_highlighted(&format!("row {}", self.name))
    }
}

/// The boxes to draw. `None` if the scheme has no partitions or too many, or if they have replicas.
/// Of very many shards, only those with a named key are drawn.
pub(super) fn partitions(map: &KeyMap) -> Option<Vec<Partition<'_>>> {
    match &map.scheme {
        _ if map.replicas > 1 => None,
        Scheme::Shards(owners) => {
            let shown: BTreeSet<usize> = if owners.len() <= MAX_SHARDS {
                (0..owners.len()).collect()
            } else if map.has_named_keys() && !map.keys.is_empty() {
                map.keys.iter().map(|key| key.position as usize).collect()
            } else {
                return None;
            };
            let shard = |index: usize| {
                Some(Partition {
                    index,
                    name: format!("shard {index}"),
                    short_name: index.to_string(),
                    owner: *owners.get(index)?,
                    keys: map.keys.iter().filter(|key| key.position == index as u64).collect(),
                })
            };
            Some(shown.into_iter().filter_map(shard).collect())
        }
        Scheme::Directory(tenants) if tenants.len() <= MAX_MAP_ENTRIES => {
            let partitions = tenants.iter().enumerate().map(|(index, tenant)| Partition {
                index,
                name: tenant.label.clone(),
                short_name: tenant.label.clone(),
                owner: tenant.owner,
                keys: map.keys.iter().filter(|key| key.tenant() == tenant.label).collect(),
            });
            Some(partitions.collect())
        }
        _ => None,
    }
}

/// The part of `area` that remains below its top `height`.
fn skip(area: Rect, height: f64) -> Rect {
    Rect { y: area.y + height, height: area.height - height, ..area }
}

fn is_directory(map: &KeyMap) -> bool {
    matches!(map.scheme, Scheme::Directory(_))
}

/// Draws up to four tiers: the lookup of a key's shard, the map, the nodes and a client.
pub(super) fn draw(
    scene: &mut Scene,
    subject: Subject<'_>,
    partitions: &[Partition<'_>],
    mut area: Rect,
) {
    let map = subject.map;
    let followed = subject.followed_key().and_then(|key| {
        Some((key, partitions.iter().position(|partition| partition.keys.contains(&key))?))
    });
    // The point from which an arrow leads to the followed key's entry in the map.
    let mut lookup_end = None;
    if map.has_named_keys() && !is_directory(map) && !subject.hides("lookup") {
        if let Some((key, place)) = followed {
            let result = partitions[place].short_name.clone();
            let step = Step { operation: "hash function".to_owned(), result, noun: "shard" };
            lookup_end = lookup::draw(scene, subject, key, &[step], area);
        }
        area = skip(area, lookup::HEIGHT + ARROW_HEIGHT);
    }
    let mut entries = Vec::new();
    if partitions.len() <= MAX_MAP_ENTRIES && !subject.hides("map") {
        entries = draw_map(scene, subject, partitions, Rect { height: MAP_HEIGHT, ..area });
        area = skip(area, MAP_HEIGHT + ARROW_HEIGHT);
    }
    if map.has_named_keys() && is_directory(map) {
        area.height -= client::HEIGHT + 16.0;
    }
    let columns = cards::as_tall_columns(map, area);
    draw_nodes(scene, subject, partitions, &columns);

    let column_of = |node| columns.get(map.node_index(node)?).copied();
    let center = Point::new(area.center().x, scene.size.height - client::HEIGHT / 2.0 - 2.0);
    client::draw(scene, subject, center, |_, node| column_of(node).map(below));
    let Some((key, place)) = followed else { return };
    let Some(entry) = entries.get(place) else { return };
    let hue = subject.key_hue(key);
    // Arrows pass behind the map's panel, so they end at its edge.
    let panel = Rect { y: area.y - ARROW_HEIGHT - MAP_HEIGHT, height: MAP_HEIGHT, ..*entry };
    if let Some(start) = lookup_end {
        scene.curved_arrow("to map", "arrow", hue, start, above(panel));
    }
    if let Some(column) = column_of(partitions[place].owner)
        && subject.number_after("steps ").is_none()
    {
        scene.curved_arrow("to node", "arrow", hue, below(panel), above(column));
    }
}

/// Draws a panel with one entry for each partition, and returns the entries' frames.
fn draw_map(
    scene: &mut Scene,
    subject: Subject<'_>,
    partitions: &[Partition<'_>],
    area: Rect,
) -> Vec<Rect> {
    let width = area.width.min(130.0 * partitions.len() as f64 + 24.0);
    let frame = centered(area.center().x, area.center().y, width, area.height);
    let title = if is_directory(subject.map) { "Directory" } else { "Shard map" };
    let is_highlighted = subject.is_highlighted("table");
    scene.marks.push(Mark {
        is_highlighted,
        pictogram: Some("map"),
        ..Mark::new("map", "panel", frame, title)
    });
    let row = skip(inset(frame, 12.0, 11.0), 22.0);
    let entries = cards::grid(row, partitions.len(), partitions.len());
    for (partition, entry) in partitions.iter().zip(&entries) {
        let mark = subject.partition_box(partition.index, partition.owner, &partition.name, *entry);
        let note = partition.name_within(entry.width).to_owned();
        scene.marks.push(Mark { note, is_highlighted: partition.is_highlighted(subject), ..mark });
    }
    entries
}

/// Stacks each node's boxes from the bottom up. Boxes have one height throughout a run, unless a
/// node is unusually full. A tenant with unnamed keys is as high as it is large.
fn draw_nodes(
    scene: &mut Scene,
    subject: Subject<'_>,
    partitions: &[Partition<'_>],
    columns: &[Rect],
) {
    let map = subject.map;
    let is_sized = is_directory(map) && !map.has_named_keys();
    let size = |partition: &Partition<'_>| if is_sized { partition.keys.len() } else { 1 };
    let owned_by = |index: usize| {
        partitions.iter().filter(move |partition| partition.owner == map.nodes[index].id)
    };
    let stack_size = |index: usize| owned_by(index).map(size).sum::<usize>();
    let fullest = (0..columns.len()).map(stack_size).max();
    let total: usize = partitions.iter().map(size).sum();
    // The scale comes from the total, which a move does not change, so that boxes keep their height.
    // It leaves room for the fullest node that lessons usually have: three fifths of all keys if
    // boxes are sized, and otherwise a third of the boxes, or two thirds of a handful.
    let usual = if is_sized { total * 3 / 5 } else { total.div_ceil(3).max(total.min(6) * 2 / 3) };
    let capacity = fullest.unwrap_or(0).max(usual).max(1);
    let per_row = if is_sized { 1 } else { capacity.div_ceil(6) };
    for (index, column) in columns.iter().enumerate() {
        let amounts = amounts(map, index, owned_by(index).count());
        let area = cards::draw_column(scene, subject, index, *column, &amounts);
        let row_pitch = (area.height + GAP) / capacity.div_ceil(per_row) as f64;
        let column_pitch = (area.width + GAP) / per_row as f64;
        let mut filled = 0;
        for partition in owned_by(index) {
            let top_row = filled / per_row + size(partition);
            let frame = Rect {
                x: area.x + column_pitch * (filled % per_row) as f64,
                y: area.y + area.height + GAP - row_pitch * top_row as f64,
                width: (column_pitch - GAP).max(1.0),
                height: (row_pitch * size(partition) as f64 - GAP).max(1.0),
            };
            draw_box(scene, subject, partition, frame);
            filled += size(partition);
        }
    }
    cards::count_hidden(scene, map, columns.len());
}

/// The ways to state what a node holds, longest first.
fn amounts(map: &KeyMap, index: usize, boxes: usize) -> Vec<String> {
    let keys = map.nodes[index].copies;
    match &map.scheme {
        Scheme::Shards(owners) if owners.len() <= MAX_SHARDS => {
            vec![unit::quantity(boxes as u64, "shards"), boxes.to_string()]
        }
        _ => vec![unit::quantity(keys, "keys"), unit::with_commas(keys)],
    }
}

/// Draws a shard or a tenant with as much as fits: its name, a pictogram, and its keys or their
/// number.
fn draw_box(scene: &mut Scene, subject: Subject<'_>, partition: &Partition<'_>, frame: Rect) {
    let map = subject.map;
    let has_chips = map.has_named_keys() && frame.width >= 100.0;
    let is_narrow = has_chips && frame.width < 300.0;
    let has_arrived = partition.has_moved() && subject.is_highlighted("moved");
    let class = if has_chips {
        "box open"
    } else if has_arrived {
        "box arrived"
    } else {
        "box"
    };
    let name =
        if is_narrow { partition.short_name.as_str() } else { partition.name_within(frame.width) };
    let text = if frame.width >= 22.0 && frame.height >= 14.0 { name } else { "" };
    let mut mark = Mark::new(format!("box {:05}", partition.index), class, frame, text);
    mark.hue = map.node_index(partition.owner);
    mark.is_highlighted = partition.is_highlighted(subject);
    if !map.has_named_keys() && !map.is_sampled() && frame.width >= 125.0 {
        mark.note = unit::quantity(partition.keys.len() as u64, "keys");
    }
    if frame.width >= MIN_WIDTH_FOR_PICTOGRAM && frame.height >= 22.0 && !is_narrow {
        mark.pictogram = Some(if is_directory(map) { "person" } else { "database" });
    }
    scene.marks.push(mark);
    if !has_chips {
        return;
    }
    // The chips share the room to the right of the name, in a second row if they must.
    let name_width = 10.0 * name.chars().count() as f64 + if is_narrow { 16.0 } else { 48.0 };
    let room = Rect { x: frame.x + name_width, width: frame.width - name_width - 4.0, ..frame };
    let width = subject.chip_width();
    let per_row = ((room.width / (width + 4.0)) as usize).max(1);
    let rows = partition.keys.len().div_ceil(per_row).max(1);
    let pitch = ((frame.height - 4.0) / rows as f64).min(CHIP_HEIGHT + 8.0);
    let top = frame.center().y - pitch * rows as f64 / 2.0;
    for (place, key) in partition.keys.iter().enumerate() {
        let x = room.x + (width + 4.0) * (place % per_row) as f64;
        let y = top + pitch * (place / per_row) as f64 + 1.0;
        let chip = Rect { x, y, width: width.min(room.width.max(1.0)), height: pitch - 2.0 };
        scene.marks.push(subject.key_chip(key, chip));
    }
}
