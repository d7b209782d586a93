//! Ranges on a line, with their split points above it and their keys below.
//!
//! Strings have an order but no distance, so the line is divided evenly among *groups* of keys. A
//! group is one named key, or all keys with one prefix, such as `ada:`. A split point lies between
//! the keys that it separates. The keys therefore stay in place while a split point moves.

use shardlab_base::NodeId;
use shardlab_placement_view::{KeyMap, KeyRequest, MAX_NAMED_KEYS, Partition, PlacedKey};

use super::scene::{below, dot, polyline};
use super::{
    CHIP_HEIGHT, Choice, Input, MIN_WIDE_WIDTH, MONOSPACE_CHAR_WIDTH, Mark, Scene, Slider, Stop,
    Subject, client,
};
use crate::figure::centered;
use crate::picture::shape::inset;
use crate::point::{Point, Rect};

/// A narrower group of keys is labelled with a bare count.
const MIN_WIDTH_FOR_UNIT: f64 = 84.0;
const BAND_HEIGHT: f64 = 44.0;
/// The distance from the middle of a split point's label to the band.
const LABEL_RISE: f64 = 26.0;

/// The geometry of the line. Its `band` is the strip that shows the ranges.
struct Line<'a> {
    subject: Subject<'a>,
    band: Rect,
    /// The room for the keys.
    below: Rect,
    groups: Vec<&'a [PlacedKey]>,
    /// The horizontal position of each key.
    key_xs: Vec<f64>,
    /// The present and the allowed split points, sorted.
    candidates: Vec<&'a str>,
}

/// The tinted area that contains the keys of one range.
struct Zone {
    owner: NodeId,
    frame: Rect,
}

/// Draws the line with its ranges, split points and keys, and below it the latest requests.
pub(super) fn draw(scene: &mut Scene, subject: Subject<'_>, ranges: &[Partition], area: Rect) {
    let input = subject.input("splits");
    let mut candidates = Vec::from_iter(ranges.iter().skip(1).map(|range| range.label.as_str()));
    candidates.extend(input.iter().flat_map(|input| &input.allowed).map(String::as_str));
    candidates.sort_unstable();
    candidates.dedup();
    let line = Line::new(subject, candidates, area);
    let zones = line.draw_ranges(scene, ranges);
    line.draw_split_points(scene, ranges);
    if subject.map.has_named_keys() {
        line.draw_named_keys(scene);
    } else {
        line.draw_bars(scene);
    }
    if subject.hides("cards") {
        line.draw_client(scene, &zones);
    } else {
        line.draw_newest_writes(scene);
    }
    if let Some(input) = input {
        scene.sliders.extend((0..input.items.len()).map(|item| line.slider(input, item)));
    }
}

/// The sorted keys in groups. If there are too many prefixes to label, all keys form one group.
fn groups(map: &KeyMap) -> Vec<&[PlacedKey]> {
    if map.has_named_keys() {
        return map.keys.chunks(1).collect();
    }
    let by_prefix =
        Vec::from_iter(map.keys.chunk_by(|left, right| left.tenant() == right.tenant()));
    if by_prefix.len() <= MAX_NAMED_KEYS { by_prefix } else { vec![&map.keys[..]] }
}

impl<'a> Line<'a> {
    /// Gives each group of keys an equal part of the line, and spreads its keys evenly over the
    /// middle of that part.
    fn new(subject: Subject<'a>, candidates: Vec<&'a str>, area: Rect) -> Self {
        let is_alone = subject.hides("cards");
        let max_height = if subject.map.has_named_keys() && !is_alone { 210.0 } else { 300.0 };
        // Without cards, the room below the line is for a client and its arrows.
        let area = Rect { height: area.height - if is_alone { 70.0 } else { 0.0 }, ..area };
        let area = inset(area, 12.0, (area.height - max_height).max(0.0) / 2.0);
        let band = Rect { y: area.y + 48.0, height: BAND_HEIGHT, ..area };
        let top = band.y + BAND_HEIGHT + 14.0;
        let below = Rect { y: top, height: area.y + area.height - top - 34.0, ..area };
        let groups = groups(subject.map);
        let pitch = area.width / groups.len().max(1) as f64;
        let width = if groups.len() == 1 { pitch * 0.96 } else { pitch * 0.5 };
        let mut key_xs = Vec::new();
        for (index, group) in groups.iter().enumerate() {
            let left = area.x + pitch * (index as f64 + 0.5) - width / 2.0;
            key_xs.extend(
                (0..group.len())
                    .map(|rank| left + width * (rank as f64 + 0.5) / group.len() as f64),
            );
        }
        Self { subject, band, below, groups, key_xs, candidates }
    }

    fn right(&self) -> f64 {
        self.band.x + self.band.width
    }

    /// The number of sampled keys that sort before `key`. The map's keys are sorted by name.
    fn keys_before(&self, key: &str) -> usize {
        self.subject.map.keys.partition_point(|other| other.name.as_str() < key)
    }

    /// The position of a key, or of the next one if the sample lacks it.
    fn key_x(&self, key: &str) -> f64 {
        self.key_xs
            .get(self.keys_before(key))
            .or(self.key_xs.last())
            .copied()
            .unwrap_or(self.band.x)
    }

    /// Split points that fall between the same two keys share that gap evenly.
    fn split_x(&self, split: &str) -> f64 {
        let gap = self.keys_before(split);
        let left = gap.checked_sub(1).map_or(self.band.x, |previous| self.key_xs[previous]);
        let right = self.key_xs.get(gap).copied().unwrap_or(self.right());
        let first = self.candidates.partition_point(|other| self.keys_before(other) < gap);
        let end = self.candidates.partition_point(|other| self.keys_before(other) <= gap);
        let rank = self.candidates[first..end].partition_point(|other| *other < split);
        left + (right - left) * (rank + 1) as f64 / (end - first + 1) as f64
    }

    /// Draws each range as a box in the band, above a tinted zone that contains its keys.
    fn draw_ranges(&self, scene: &mut Scene, ranges: &[Partition]) -> Vec<Zone> {
        let mut zones = Vec::new();
        let mut left = self.band.x;
        for (index, range) in ranges.iter().enumerate() {
            let right =
                ranges.get(index + 1).map_or(self.right(), |next| self.split_x(&next.label));
            // A range too thin to see is covered by the next one.
            if right - left < 3.0 {
                continue;
            }
            let frame = Rect { x: left + 1.0, width: right - left - 2.0, ..self.band };
            let mut mark =
                self.subject.partition_box(index, range.owner, &format!("Range {index}"), frame);
            if frame.width < 24.0 {
                mark.text.clear();
            }
            mark.pictogram = (frame.width >= 72.0).then_some("server");
            let height = self.below.y + self.below.height - frame.y;
            let zone = Mark::new(format!("zone {index:05}"), "zone", Rect { height, ..frame }, "");
            zones.push(Zone { owner: range.owner, frame: zone.frame });
            scene.marks.extend([Mark { hue: mark.hue, ..zone }, mark]);
            left = right;
        }
        zones
    }

    /// Draws the client below the line, and tags each range with the requests that it received.
    fn draw_client(&self, scene: &mut Scene, zones: &[Zone]) {
        // A node may own several ranges. A request concerns the first that ends after its key.
        let zone_of = |request: &KeyRequest, node: NodeId| {
            let x = self.key_x(&request.key);
            zones.iter().position(|zone| zone.owner == node && zone.frame.x + zone.frame.width > x)
        };
        let y = (self.below.y + self.below.height + 130.0).min(scene.size.height - 32.0);
        client::draw(scene, self.subject, Point::new(self.band.center().x, y), |request, node| {
            let end = below(zones[zone_of(request, node)?].frame);
            Some(if request.is_write { Point::new(self.key_x(&request.key), end.y) } else { end })
        });
        let requests = client::shown_requests(self.subject);
        let Some(latest) = requests.first() else { return };
        for (index, zone) in zones.iter().enumerate() {
            let received = requests.iter().filter(|request| {
                request.contacts.iter().any(|contact| zone_of(request, contact.node) == Some(index))
            });
            let (class, text) = match (latest.is_write, received.count()) {
                (false, 0) => ("tag", "skipped".to_owned()),
                (false, _) => ("tag busy", "asked".to_owned()),
                (true, 0) => ("tag", "idle".to_owned()),
                (true, count) if count > 1 && count == requests.len() => {
                    ("tag hot", format!("hot: all {count} writes"))
                }
                (true, count) => ("tag busy", crate::unit::quantity(count as u64, "writes")),
            };
            let width = (9.0 * text.len() as f64 + 28.0).min(zone.frame.width - 4.0).max(1.0);
            let frame = centered(zone.frame.center().x, below(zone.frame).y - 28.0, width, 30.0);
            let tag = Mark::new(format!("zone {index:05} tag"), class, frame, &text);
            scene.marks.push(Mark { hue: self.subject.map.node_index(zone.owner), ..tag });
        }
    }

    /// The frame of a split point's label, which is shifted if it would leave the picture.
    fn split_frame(&self, split: &str) -> Rect {
        let width = split.chars().count().min(16) as f64 * MONOSPACE_CHAR_WIDTH + 24.0;
        let frame = centered(self.split_x(split), self.band.y - LABEL_RISE, width, 34.0);
        Rect { x: frame.x.min(self.right() + 16.0 - width).max(0.0), ..frame }
    }

    /// Labels the split points from left to right, and omits one that would overlap its
    /// predecessor. A point that the user can move gets only its line, because its handle is the
    /// label.
    fn draw_split_points(&self, scene: &mut Scene, ranges: &[Partition]) {
        let mut free_from = 0.0;
        for Partition { label, .. } in ranges.iter().skip(1) {
            let (frame, id) = (self.split_frame(label), format!("split {label}"));
            let has_handle =
                self.subject.input("splits").is_some_and(|input| input.items.contains(label));
            if frame.x < free_from && !has_handle {
                continue;
            }
            free_from = frame.x + frame.width;
            let ends = [frame.center().y, self.below.y + self.below.height];
            scene.stroke(
                &id,
                "leader",
                None,
                polyline(&ends.map(|y| Point::new(self.split_x(label), y))),
            );
            if !has_handle {
                let is_highlighted =
                    self.subject.is_highlighted(&id) || self.subject.is_highlighted("splits");
                scene.marks.push(Mark { is_highlighted, ..Mark::new(id, "split", frame, label) });
            }
        }
    }

    /// Chips that are wider than their part of the line take turns in up to three lanes.
    fn draw_named_keys(&self, scene: &mut Scene) {
        let pitch = self.band.width / self.groups.len().max(1) as f64;
        // A line without cards has room for larger chips, above the tags of its ranges.
        let is_alone = self.subject.hides("cards");
        let padding = if is_alone && self.band.width >= MIN_WIDE_WIDTH { 10.0 } else { 0.0 };
        let rise = if is_alone { 26.0 } else { 5.0 };
        let width = (self.subject.chip_width() + padding).min(3.0 * pitch - 4.0);
        let height = CHIP_HEIGHT + padding;
        let lanes = ((width + 3.0) / pitch).ceil().max(1.0) as usize;
        for (index, (key, &x)) in self.subject.map.keys.iter().zip(&self.key_xs).enumerate() {
            let lane_from_middle = (index % lanes) as f64 - (lanes - 1) as f64 / 2.0;
            let y = self.below.center().y - rise + lane_from_middle * (height + 3.0);
            let leader = polyline(&[Point::new(x, self.band.y + BAND_HEIGHT), Point::new(x, y)]);
            scene.stroke(&key.name, "leader", self.subject.key_hue(key), leader);
            scene.marks.push(self.subject.key_chip(key, centered(x, y, width, height)));
        }
    }

    /// The area of a bar is proportional to its number of keys.
    fn draw_bars(&self, scene: &mut Scene) {
        let largest = self.groups.iter().map(|group| group.len()).max().unwrap_or(1);
        for group in &self.groups {
            let height =
                ((self.below.height - 44.0) * group.len() as f64 / largest as f64).max(2.0);
            // The bars stand on a common line, below which are their names.
            let y = self.below.y + self.below.height - 44.0 - height;
            let frame = |keys: &[PlacedKey]| {
                let [left, right] = [0, keys.len() - 1].map(|index| self.key_x(&keys[index].name));
                Rect { x: left, y, width: (right - left).max(2.0), height }
            };
            for run in group.chunk_by(|left, right| left.primary() == right.primary()) {
                let Rect { x, y, width, height } = frame(run);
                let data = format!("M{x:.1} {y:.1}h{width:.1}v{height:.1}H{x:.1}z");
                scene.stroke(&run[0].name, "area keys", self.subject.key_hue(&run[0]), data);
            }
            self.label_group(scene, group, frame(group));
        }
    }

    /// Names a bar by its prefix or, if it is the only one, by its first and last key.
    fn label_group(&self, scene: &mut Scene, group: &[PlacedKey], bar: Rect) {
        let [first, last] = [&group[0], &group[group.len() - 1]];
        let text = match self.groups.len() {
            1 => format!("{} … {}", first.name, last.name),
            _ => first.tenant().to_owned(),
        };
        let width = self.band.width / self.groups.len() as f64;
        let frame = centered(bar.center().x, bar.y + bar.height + 23.0, width - 4.0, 42.0);
        let mut label = Mark::new(format!("group {}", first.tenant()), "center", frame, &text);
        label.is_highlighted = self.subject.is_highlighted(&format!("row {}", first.tenant()));
        if !self.subject.map.is_sampled() {
            let count = group.len() as u64;
            // A clipped "15 keys" would read as "15 k". Limits have no unit, since a task may
            // call its keys photos or days, and the counts that add up to them match.
            let has_unit =
                width >= MIN_WIDTH_FOR_UNIT && self.subject.largest_key_limit().is_none();
            label.note = if has_unit {
                crate::unit::quantity(count, "keys")
            } else {
                crate::unit::with_commas(count)
            };
        }
        scene.marks.push(label);
    }

    /// Puts a dot below the key of each recent write. With ascending keys, all dots gather in the
    /// last range, which makes the hot spot visible.
    fn draw_newest_writes(&self, scene: &mut Scene) {
        let writes = self.subject.map.requests.iter().filter(|request| request.is_write);
        let xs = Vec::from_iter(writes.map(|request| self.key_x(&request.key)));
        if xs.is_empty() {
            return;
        }
        let y = self.below.y + self.below.height + 6.0;
        scene.stroke("newest", "writes", None, xs.iter().map(|x| dot(Point::new(*x, y))).collect());
        let mean = xs.iter().sum::<f64>() / xs.len() as f64;
        let frame =
            centered(mean.clamp(self.band.x + 60.0, self.right() - 60.0), y + 17.0, 130.0, 20.0);
        let label = Mark::new("writes", "label", frame, "newest writes");
        scene.marks.push(Mark { is_highlighted: self.subject.is_highlighted("writes"), ..label });
    }

    /// A split point cannot reach or pass another, so the items stay distinct and keep their order.
    fn slider(&self, input: &Input, item: usize) -> Slider {
        let value = &input.items[item];
        let is_reachable = |target: &&String| {
            let mut others = input.items.iter().filter(|other| *other != value);
            others.all(|other| other.cmp(target) == other.cmp(value))
        };
        let stop = |value: &String| Stop {
            value: value.clone(),
            center: self.split_frame(value).center(),
        };
        let mark = Mark::new(format!("split {item}"), "split handle", self.split_frame(value), "");
        Slider {
            mark: Mark { description: format!("Split point {}", item + 1), ..mark },
            choice: Choice { binding: input.binding.clone(), item, value: value.clone() },
            stops: input.allowed.iter().filter(is_reachable).map(stop).collect(),
            is_circular: false,
        }
    }
}
