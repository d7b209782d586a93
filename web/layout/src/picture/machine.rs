//! The order of the machines, their headers with CPU bar and queue, and the zones around them.

use super::grid::{Grid, WIDE_COLUMN, ZONE_LABEL_HEIGHT};
use super::model::{ClusterModel, Load, Node, Note, Shard, Tone};
use super::route::Port;
use super::scene::NodeBox;
use super::shape::{Shape, first_fitting, inset, push_rect, shortened, text_width};
use crate::point::Rect;
use crate::unit;

/// Short queues come and go on a healthy machine, and showing them would only flicker.
const MIN_SHOWN_QUEUE: u32 = 10;
const QUEUE_MARK_PITCH: f64 = 7.0;

/// Sorts by zone. If groups have machines of their own, each group's members become adjacent. No
/// order can do that for groups that overlap, whose machines therefore stay in numerical order.
pub(super) fn sort(machines: &mut [&Node], model: &ClusterModel) {
    let mut disjoint_groups: Vec<&[String]> = Vec::new();
    for group in model.groups.iter().filter(|group| group.members.len() > 1) {
        if disjoint_groups.iter().copied().flatten().any(|name| group.members.contains(name)) {
            break;
        }
        disjoint_groups.push(&group.members);
    }
    // Reordering the machines for only a few of the groups would look arbitrary.
    if disjoint_groups.len() == 1 || 2 * disjoint_groups.len() < model.groups.len() {
        disjoint_groups.clear();
    }
    let unsorted = machines.to_vec();
    machines.sort_by_cached_key(|machine| {
        let zone = unsorted.iter().position(|other| other.zone == machine.zone);
        let group = disjoint_groups.iter().position(|members| members.contains(&machine.name));
        (zone, group.unwrap_or(usize::MAX))
    });
}

/// A label below the columns of each zone, where no ribbon crosses it.
pub(super) fn zones(machines: &[&Node], grid: &Grid) -> Vec<Shape> {
    let (mut shapes, mut index) = (Vec::new(), 0);
    for zone in machines.chunk_by(|left, right| left.zone == right.zone) {
        let (first, last) = (grid.column(index), grid.column(index + zone.len() - 1));
        index += zone.len();
        let name = zone[0].zone.title();
        if name.is_empty() {
            continue;
        }
        let (width, height) = (last.x + last.width - first.x, ZONE_LABEL_HEIGHT - 3.0);
        let frame = Rect { x: first.x, y: first.y + first.height + 4.0, width, height };
        let brief = shortened(&zone[0].zone.names(), width);
        let label = first_fitting(&[&name, &brief], width);
        shapes.push(Shape::rect("picture-zone", frame, 5.0));
        shapes.push(Shape::text("centered strong", frame.center().x, frame.center().y, label));
    }
    shapes
}

/// A machine for a lab that draws its own mechanism. It has the header of a column, and `caption`
/// on the line below. That takes 48 px of height, or 66 px if the node has a load. The lab may add
/// its own shapes in the rest of `frame`.
#[must_use]
pub fn machine_card(node: &Node, frame: Rect, caption: &Note) -> NodeBox {
    let mut card =
        outline_with_header(&ClusterModel::default(), node, frame, /* has_caption */ true);
    card.describe(&caption.text);
    let is_wide = frame.width >= WIDE_COLUMN;
    let inner = inset(frame, if is_wide { (frame.width * 0.07).min(11.0) } else { 1.0 }, 0.0);
    let offset = match (node.load, node.fault()) {
        (Some(_), _) => 53.0,
        _ if is_wide => 35.0,
        (None, Some(_)) => 42.0,
        (None, None) => 30.0,
    };
    if offset + 6.0 <= frame.height {
        let (x, alignment) = if is_wide { (inner.x, "") } else { (inner.center().x, "centered") };
        let first_clause = caption.text.split(", ").next().unwrap_or_default();
        let brief = shortened(first_clause, inner.width);
        let text = first_fitting(&[&caption.text, &brief], inner.width);
        let weight = if text.starts_with('★') { "strong" } else { "" };
        let class = format!("{alignment} {weight} {}", caption.tone.class());
        card.shapes.push(Shape::text(class, x, frame.y + offset, text));
    }
    card
}

/// A machine's column, without its cards.
pub(super) fn column(model: &ClusterModel, node: &Node, frame: Rect) -> NodeBox {
    outline_with_header(model, node, frame, /* has_caption */ false)
}

fn outline_with_header(
    model: &ClusterModel,
    node: &Node,
    frame: Rect,
    has_caption: bool,
) -> NodeBox {
    let radius = (frame.width / 6.0).min(10.0);
    let mut column = NodeBox::new(node, "machine", Port { frame, is_front: false }, radius);
    column.led_shards = model.shards_led_by(node).map(Shard::name).collect();
    let is_draining = model.draining_nodes.contains(&node.name);
    let draining = is_draining.then(|| Note::new(Tone::Waiting, "draining".to_owned()));
    let header = Header {
        node,
        frame: inset(frame, (frame.width * 0.07).min(11.0), 0.0),
        state: node.fault().or(draining),
        load: node.load.filter(|_| !node.is_down),
        has_caption,
    };
    if let Some(state) = &header.state {
        column.describe(&state.text);
    }
    if let Some(Load { cpu_percent, queued }) = header.load {
        column.describe(&format!("CPU {cpu_percent} %, {queued} queued"));
    }
    column.shapes.extend(if frame.width >= WIDE_COLUMN { header.wide() } else { header.narrow() });
    column.shapes.extend(header.speedup());
    column
}

/// The top of a column.
struct Header<'m> {
    node: &'m Node,
    frame: Rect,
    /// A fault, or that the machine is draining.
    state: Option<Note>,
    load: Option<Load>,
    /// Whether a lab's caption takes the line that would show the queue or the speedup.
    has_caption: bool,
}

impl Header<'_> {
    fn wide(&self) -> Vec<Shape> {
        let (Rect { x, y, width, .. }, name) = (self.frame, self.node.label());
        let status = self.status(width - text_width(name) * 1.42 - 2.0);
        let mut shapes = vec![
            Shape::text("heading", x, y + 18.0, name),
            Shape::text(
                format!("trailing faint {}", status.tone.class()),
                x + width,
                y + 18.0,
                status.text,
            ),
        ];
        shapes.extend(self.cpu_bar(y + 32.0));
        if let Some(queued) = self.queue() {
            let label = format!("{} queued", unit::count(queued.into()));
            let capacity = ((width - text_width(&label) - 8.0) / QUEUE_MARK_PITCH) as u32;
            let mut data = String::new();
            for mark in 0..queued.min(capacity) {
                let x = x + f64::from(mark) * QUEUE_MARK_PITCH;
                push_rect(&mut data, Rect { x, y: y + 46.0, width: 4.5, height: 9.0 });
            }
            shapes.push(Shape::Path { class: "picture-queue".to_owned(), data });
            shapes.push(Shape::text("trailing waiting", x + width, y + 50.0, label));
        }
        shapes
    }

    fn narrow(&self) -> Vec<Shape> {
        let (x, y, room) = (self.frame.center().x, self.frame.y, self.frame.width * 1.12);
        let name = self.node.label();
        let name = match name.trim_start_matches(char::is_alphabetic) {
            "" => shortened(name, room),
            // Only the first nine numbers would fit, and they would run together.
            _ if room < 13.0 => String::new(),
            number => first_fitting(&[name, number], room),
        };
        let status = self.status(room);
        let mut shapes = vec![
            Shape::text("centered strong", x, y + 13.0, name),
            Shape::text(
                format!("centered faint {}", status.tone.class()),
                x,
                y + 28.0,
                status.text,
            ),
        ];
        shapes.extend(self.cpu_bar(y + 38.0));
        if let Some(queued) = self.queue() {
            let queued = unit::count(queued.into());
            let label =
                first_fitting(&[&format!("{queued} queued"), &format!("+{queued}")], room - 8.0);
            shapes.push(Shape::text("centered waiting", x, y + 54.0, label));
        }
        shapes
    }

    /// The machine's state, or else its utilization.
    fn status(&self, room: f64) -> Note {
        if let Some(Note { tone, text }) = &self.state {
            let symbol = if self.node.is_down { "×" } else { "!" };
            let marked = if self.node.is_down { format!("× {text}") } else { text.clone() };
            let first_word = text.split(' ').next().unwrap_or_default();
            return Note::new(*tone, first_fitting(&[&marked, first_word, symbol], room));
        }
        let Some(load) = self.load else { return Note::default() };
        // The wording stays the same as the value changes, unless a third digit does not fit.
        let has_prefix = room >= if load.cpu_percent < 100 { 62.0 } else { 72.0 };
        let wording =
            if has_prefix { "CPU 00 %".to_owned() } else { first_fitting(&["00 %"], room - 10.0) };
        Note::new(load.tone(), wording.replace("00", &load.cpu_percent.to_string()))
    }

    /// Marks an upgraded machine, on the line that a queue would take.
    fn speedup(&self) -> Option<Shape> {
        let is_line_free = !self.has_caption && self.load.is_some() && self.queue().is_none();
        let factor = self.node.speedup.as_ref().filter(|_| is_line_free)?;
        let label = first_fitting(&[&format!("{factor} as fast"), factor], self.frame.width);
        Some(Shape::text("faint", self.frame.x, self.frame.y + 53.0, label))
    }

    fn queue(&self) -> Option<u32> {
        let load = self
            .load
            .filter(|load| load.tone() != Tone::Neutral || load.queued >= MIN_SHOWN_QUEUE)?;
        (load.queued > 0 && !self.has_caption).then_some(load.queued)
    }

    fn cpu_bar(&self, y: f64) -> Vec<Shape> {
        let Some(load) = self.load else { return Vec::new() };
        let track = Rect { y, height: 7.0, ..self.frame };
        let width = track.width * f64::from(load.cpu_percent.min(100)) / 100.0;
        vec![
            Shape::rect("picture-track", track, 3.5),
            Shape::rect(
                format!("picture-cpu {}", load.tone().class()),
                Rect { width, ..track },
                3.5,
            ),
        ]
    }
}
