//! Lays out the picture of a write and a read, in which a value travels from top to bottom.
//!
//! ```text
//!                (clients wrote v2)
//!                  ↓
//!          | n1         | n2           | n3           |
//!   Write  | stored v2  | got v2 later | got v2 later |
//!   Read   |            | answered v1  |              |
//!                           ↓
//!                    (read v1: stale)
//! ```
//!
//! The machines keep their places from one request to the next, so that the user can point at them.
//! A low frame does without the time axis, the read's result, the rule and the CPU bars.

use std::collections::BTreeMap;

use shardlab_lab_quorum::view::quorum_sets::{Participant, QuorumSet, ValueView};
use shardlab_layout::figure::centered;
use shardlab_layout::picture::columns::{
    MIN_PITCH, PILL_HEIGHT, arrowhead, client_row, columns, fan, plain_caption, wrap,
};
use shardlab_layout::picture::model::{Node, Note, Tone};
use shardlab_layout::picture::scene::{NodeBox, Scene};
use shardlab_layout::picture::shape::{Shape, first_fitting, inset, shortened, text_width};
use shardlab_layout::picture::{client_pill, machine_card};
use shardlab_layout::point::{Point, Rect};

use crate::rows::Row;
use crate::story::{Moment, Story};

const LINE_HEIGHT: f64 = 17.0;
const RESULT_HEIGHT: f64 = 30.0;
const AXIS_HEIGHT: f64 = 46.0;
const ARROW_LENGTH: f64 = 8.0;
/// The straight end of an arrow, including its head.
const ARROW_END: f64 = 16.0;
const MAX_WIDTH: f64 = 1300.0;
const MAX_HEIGHT: f64 = 600.0;

/// The division of a cluster's frame. It does not depend on the requests shown.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Areas {
    frame: Rect,
    is_wide: bool,
    has_rule: bool,
    clients: Option<Rect>,
    /// The machines' columns together with the rows' labels.
    matrix: Rect,
    label_width: f64,
    /// The vertical middle of the read's result.
    result_y: Option<f64>,
    axis_y: Option<f64>,
}

impl Areas {
    pub(crate) fn new(frame: Rect, is_thumbnail: bool) -> Self {
        let is_wide = frame.width >= 660.0;
        let margin = if frame.width >= 440.0 { 16.0 } else { 6.0 };
        let excess = [frame.width - MAX_WIDTH, frame.height - MAX_HEIGHT];
        let frame = inset(frame, (excess[0] / 2.0).max(margin), (excess[1] / 2.0).max(6.0));
        let label_width = if frame.width >= 800.0 { 134.0 } else { 54.0 };
        if is_thumbnail {
            return Self { frame, matrix: inset(frame, 4.0, 10.0), label_width, ..Self::default() };
        }
        let (has_rule, has_result) = (frame.height >= 280.0, frame.height >= 330.0);
        let gap = ((frame.height - 200.0) * 0.11).clamp(22.0, 40.0);
        let heading_height = gap * 0.2 + if has_rule && !is_wide { 68.0 } else { 52.0 };
        let clients = Rect { y: frame.y + heading_height, height: PILL_HEIGHT, ..frame };
        let top = clients.y + PILL_HEIGHT + gap;
        let has_axis = frame.height >= 400.0;
        let lower_edge = frame.y + frame.height - if has_axis { AXIS_HEIGHT } else { 6.0 };
        let bottom = lower_edge - if has_result { RESULT_HEIGHT + gap } else { 0.0 };
        Self {
            frame,
            is_wide,
            has_rule,
            clients: Some(clients),
            matrix: Rect { y: top, height: (bottom - top).max(0.0), ..frame },
            label_width,
            result_y: has_result.then_some(lower_edge - RESULT_HEIGHT / 2.0),
            axis_y: has_axis.then_some(lower_edge + 16.0),
        }
    }

    /// The promise and the rule, below the outcome. `name` tells the cluster from others on the stage.
    pub(crate) fn heading(&self, story: &Story, name: &str) -> Vec<Shape> {
        let Rect { x, y, width, .. } = self.frame;
        let prefix = if name.is_empty() { String::new() } else { format!("{name} · ") };
        let (promise, rule) = (prefix + &story.headline(), story.rule());
        let line = |offset: f64, text: &str| Shape::text("", x, y + offset, shortened(text, width));
        if self.is_wide {
            let chip_width = text_width(&rule) * 1.1 + 32.0;
            let chip =
                Rect { x: x + width - chip_width, y: y + 28.0, width: chip_width, height: 20.0 };
            return vec![
                Shape::text("", x, y + 38.0, shortened(&promise, width - chip_width - 8.0)),
                Shape::rect("quorum-cell", chip, 10.0),
                Shape::text("centered", chip.center().x, y + 38.0, rule),
            ];
        }
        let mut shapes = vec![line(43.0, &promise)];
        shapes.extend(self.has_rule.then(|| line(59.0, &rule)));
        shapes
    }

    /// The sentence at the top. It has one line in a wide frame, and two in a narrow one.
    pub(crate) fn outcome(&self, story: &Story) -> Vec<Shape> {
        let Rect { x, y, width, .. } = self.frame;
        let Note { tone, text } = story.outcome();
        let color = tone.class();
        if self.is_wide {
            let size = match width / text_width(&text) {
                1.7.. => "heading large",
                1.35.. => "heading",
                _ => "strong",
            };
            return vec![Shape::text(
                format!("{size} {color}"),
                x,
                y + 16.0,
                shortened(&text, width / 1.15),
            )];
        }
        let is_short = wrap(&text, width / 1.5).len() <= 2;
        let size = if is_short { "heading medium" } else { "strong" };
        let lines = wrap(&text, width / if is_short { 1.5 } else { 1.15 });
        let top = y + 25.0 - (lines.len() as f64 - 1.0) * LINE_HEIGHT;
        let line = |(index, line): (usize, String)| {
            Shape::text(format!("{size} {color}"), x, top + index as f64 * LINE_HEIGHT, line)
        };
        lines.into_iter().enumerate().map(line).collect()
    }
}

/// A row with the rectangle of its band.
struct PlacedRow<'s> {
    row: Row<'s>,
    band: Rect,
}

/// `captions` holds, by node ID, the notes that replace a machine's zone, such as "3 hints".
pub(crate) fn lay_out(
    story: &Story,
    nodes: &[Node],
    captions: &BTreeMap<u32, Note>,
    areas: &Areas,
) -> Scene {
    let Areas { matrix, label_width, .. } = *areas;
    let columns_area =
        Rect { x: matrix.x + label_width, width: matrix.width - label_width, ..matrix };
    let machines = shown_machines(story, nodes, (columns_area.width / MIN_PITCH) as usize);
    let shows_load = matrix.height >= 190.0 && machines.iter().any(|node| node.load.is_some());
    let rows = place_rows(story, matrix, if shows_load { 64.0 } else { 46.0 });

    let mut scene = Scene { width: matrix.x + matrix.width, ..Scene::default() };
    for PlacedRow { row, band } in &rows {
        scene.backdrop.extend(row.band(story, *band, label_width));
    }
    if let Some(area) = areas.clients {
        scene.nodes = client_row(nodes, area, |client| client_caption(story, client));
        // A lone pill spans the columns, so that it stays in place and its arrows are straight.
        if let [pill] = &mut scene.nodes[..]
            && let [first, .., last] = columns(columns_area, machines.len())[..]
        {
            let span = Rect { x: first.x, width: last.x + last.width - first.x, ..area };
            let frame = inset(span, first.width * 0.15, 0.0);
            *pill = client_pill(&pill.node, frame, &client_caption(story, &pill.node));
        }
    }
    for (node, frame) in machines.iter().copied().zip(columns(columns_area, machines.len())) {
        let caption = captions.get(&node.id).cloned().unwrap_or_else(|| plain_caption(node));
        let node = Node { load: node.load.filter(|_| shows_load), ..node.clone() };
        let mut card = machine_card(&node, frame, &caption);
        add_cells(&mut card, story, &rows);
        scene.nodes.push(card);
    }
    scene.ribbons = write_arrows(story, &scene.nodes).unwrap_or_default();
    scene.ribbons.extend(read_result(story, &scene.nodes, areas).unwrap_or_default());
    scene.backdrop.extend(time_axis(story, areas).unwrap_or_default());
    scene
}

/// The story's moments from left to right, evenly spaced.
fn time_axis(story: &Story, areas: &Areas) -> Option<Vec<Shape>> {
    let (y, moments) = (areas.axis_y?, story.moments()?);
    let (left, width) = (areas.frame.x + areas.label_width, areas.frame.width - areas.label_width);
    let pitch = width / moments.len() as f64;
    let data = format!("M{left:.1} {y:.1}h{width:.1}m-6 -4l6 4l-6 4");
    let mut shapes = vec![
        Shape::text("trailing faint", left - 10.0, y, "Time"),
        Shape::Path { class: "quorum-axis".to_owned(), data },
    ];
    for (index, Moment { at, note }) in moments.into_iter().enumerate() {
        let (x, time) = (left + (index as f64 + 0.5) * pitch, story.elapsed(at));
        let class = format!("centered {}", note.tone.class());
        shapes.push(Shape::rect(
            "quorum-cell",
            centered(x, y, text_width(&time) + 24.0, 18.0),
            9.0,
        ));
        shapes.push(Shape::text("centered strong", x, y, time));
        shapes.push(Shape::text(class, x, y + 19.0, shortened(&note.text, pitch)));
    }
    Some(shapes)
}

fn participant<'s>(story: &'s Story, node: &Node) -> Option<&'s Participant> {
    story.sets.nodes.iter().find(|participant| participant.node.0 == node.id)
}

/// All machines if they fit. Otherwise, those in the story and those with a fault come first.
fn shown_machines<'n>(story: &Story, nodes: &'n [Node], capacity: usize) -> Vec<&'n Node> {
    let mut machines: Vec<&Node> = nodes.iter().filter(|node| !node.is_client).collect();
    machines.sort_by_key(|node| (participant(story, node).is_none(), node.fault().is_none()));
    machines.truncate(capacity);
    machines.sort_by_key(|node| node.id);
    machines
}

fn place_rows(story: &Story, matrix: Rect, header_height: f64) -> Vec<PlacedRow<'_>> {
    let rows = Row::all(story);
    let pitch = (matrix.height - header_height - 4.0).max(0.0) / rows.len().max(2) as f64;
    let place = |(index, row)| {
        let y = matrix.y + header_height + index as f64 * pitch;
        PlacedRow { row, band: Rect { y, height: pitch * 0.92, ..matrix } }
    };
    rows.into_iter().enumerate().map(place).collect()
}

fn add_cells(card: &mut NodeBox, story: &Story, rows: &[PlacedRow<'_>]) {
    let column = card.port.frame;
    let frame_in = |band: Rect| {
        let crossing = Rect { x: column.x, width: column.width, ..band };
        inset(crossing, (column.width * 0.05).min(10.0), band.height * 0.1)
    };
    let Some(node) = participant(story, &card.node) else {
        if let Some(first) = rows.first() {
            // Fading the bands here leaves the key's replicas as the subject.
            let height = column.y + column.height - first.band.y;
            let body = inset(Rect { y: first.band.y - 3.0, height, ..column }, 1.5, 0.0);
            if card.node.fault().is_none() {
                card.shapes.push(Shape::rect("quorum-veil", body, 6.0));
            }
            let Point { x, y } = body.center();
            let full = format!("no copy of {}", story.sets.key);
            let text = first_fitting(&[full.as_str(), "no copy"], column.width - 6.0);
            card.shapes.push(Shape::text("centered faint", x, y, text));
        }
        return;
    };
    for PlacedRow { row, band } in rows {
        if let Some(cell) = row.cell(story, node) {
            card.shapes.extend(cell.shapes(row.hue(story), frame_in(*band)));
            card.description += &format!(", {}", cell.description());
        }
    }
    if let [write, read, ..] = rows
        && story.is_in_both_sets(node)
        && write.band.height >= 56.0
        && column.width >= 70.0
    {
        let x = column.center().x;
        let y = write.band.center().lerp(read.band.center(), 0.5).y;
        card.shapes.push(Shape::rect("quorum-overlap", centered(x, y, 68.0, 22.0), 11.0));
        card.shapes.push(Shape::text("centered strong", x, y, "overlap"));
    }
}

fn client_caption(story: &Story, client: &Node) -> Note {
    let key = &story.sets.key;
    let write = story.sets.write.as_ref().filter(|set| client.ids().any(|id| id == set.client.0));
    match write.map(|set| &set.value) {
        None => Note::default(),
        Some(None) => Note::new(Tone::Waiting, format!("failed to write {key}")),
        Some(Some(ValueView::Deleted)) => Note::new(Tone::Moved, format!("deleted {key}")),
        Some(Some(ValueView::Text(_))) => Note::new(Tone::Moved, format!("wrote {key}")),
        Some(Some(value)) => Note::new(Tone::Moved, format!("wrote {key} = {}", story.name(value))),
    }
}

fn member_frames(set: &QuorumSet, nodes: &[NodeBox]) -> Vec<Rect> {
    let members = nodes.iter().filter(|card| set.members.iter().any(|id| id.0 == card.node.id));
    members.map(|card| card.port.frame).collect()
}

/// Arrows that point down, between `hub` and each of the `members`.
fn arrows(hub: Rect, members: &[Rect], hue: &str) -> Vec<Shape> {
    // Raising the upper edge of each box leaves room for the arrowhead.
    let raised =
        |frame: Rect| Rect { y: frame.y - ARROW_END, height: frame.height + ARROW_END, ..frame };
    let members: Vec<Rect> = members.iter().copied().map(raised).collect();
    let mut shapes = Vec::new();
    let is_spanned = |member: &Rect| (hub.x..hub.x + hub.width).contains(&member.center().x);
    let straight =
        |member: &Rect| fan(Rect { x: member.x, width: member.width, ..raised(hub) }, &[*member]);
    let routes: Vec<_> = if members.iter().all(is_spanned) {
        members.iter().flat_map(straight).collect()
    } else {
        fan(raised(hub), &members)
    };
    for route in routes {
        let (start, end) = (route.at(0.0), route.at(1.0));
        let base = if start.y > end.y { start } else { end };
        let tip = Point::new(base.x, base.y + ARROW_END);
        let stem = ARROW_END - ARROW_LENGTH;
        let data = format!("{}M{:.1} {:.1}v{stem}", route.path(), base.x, base.y);
        shapes.push(Shape::Path { class: format!("quorum-arrow {hue}"), data });
        shapes.push(arrowhead(&format!("picture-swatch {hue}"), tip, ARROW_LENGTH));
    }
    shapes
}

fn write_arrows(story: &Story, nodes: &[NodeBox]) -> Option<Vec<Shape>> {
    let write = story.sets.write.as_ref()?;
    let client = nodes.iter().find(|pill| pill.node.ids().any(|id| id == write.client.0))?;
    Some(arrows(client.port.frame, &member_frames(write, nodes), Row::Write(write).hue(story)))
}

/// A pill with the value that the read returned, and arrows to it from the read set.
fn read_result(story: &Story, nodes: &[NodeBox], areas: &Areas) -> Option<Vec<Shape>> {
    let (read, key) = (story.sets.read.as_ref()?, &story.sets.key);
    let mut text = match &read.value {
        Some(ValueView::Absent | ValueView::Deleted) => format!("read no value of {key}"),
        Some(value) => format!("read {key} = {}", story.name(value)),
        None => format!("failed to read {key}"),
    };
    if story.sets.is_stale() {
        text = format!("× {text}: stale");
    }
    let text = shortened(&text, areas.frame.width / 1.2 - 30.0);
    let (members, frame, y) = (member_frames(read, nodes), areas.frame, areas.result_y?);
    let [left, right] =
        [members.first(), members.last()].map(|member| member.unwrap_or(&frame).center().x);
    let width = (text_width(&text) * 1.2 + 30.0).max(right - left + 40.0);
    let x = f64::midpoint(left, right)
        .min(frame.x + frame.width - width / 2.0)
        .max(frame.x + width / 2.0);
    let pill = centered(x, y, width, RESULT_HEIGHT);
    let hue = Row::Read(read).hue(story);
    let mut shapes = arrows(pill, &members, hue);
    shapes.push(Shape::rect(format!("quorum-cell counted {hue}"), pill, RESULT_HEIGHT));
    shapes.push(Shape::text("centered inverse", x, y, text));
    Some(shapes)
}
