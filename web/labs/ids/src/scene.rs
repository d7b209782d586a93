//! Lays out the picture of a cluster of ID generators.
//!
//! The question about an ID scheme is whether its IDs sort in the order of their creation. Below
//! the machines, the picture therefore lists the latest IDs twice, as issued and as sorted, and
//! joins the two places of each with a ribbon. The ribbons are parallel while the orders agree. If
//! n1's clock is ahead, its ribbons cross all others on their way to the right end. Machines
//! have no colors of their own here, so that color always means trouble.
//!
//! The bars at the bottom show the cost: an ID out of order splits a page of the index in half.
//! Lengths are in pixels, and unnamed offsets are purely visual.

use shardlab_lab_ids::view::view_model::{IdOrder, IdView, LeafView};
use shardlab_layout::picture::machine_card;
use shardlab_layout::picture::model::{Node, Note};
use shardlab_layout::picture::scene::NodeBox;
use shardlab_layout::picture::shape::{Shape, first_fitting, text_width};
use shardlab_layout::point::{Rect, Size, format_fixed, format_px};
use shardlab_layout::unit;

use crate::{Machine, Model, wording};

/// The picture is scaled down in a smaller container than the first, and up beyond the second.
const MIN_SIZE: Size = Size { width: 250.0, height: 290.0 };
const COMFORTABLE_SIZE: Size = Size { width: 1_000.0, height: 440.0 };
const THUMBNAIL_SIZE: Size = Size { width: 380.0, height: 190.0 };
/// The width of the labels at the left of the rows.
const GUTTER: f64 = 76.0;
const CARD_HEIGHT: f64 = 52.0;
const MIN_CARD_PITCH: f64 = 30.0;
const MIN_CAPTIONED_CARD_WIDTH: f64 = 80.0;
/// A young index grows from the left, instead of stretching its few pages over the whole width.
const MIN_BAR_SLOTS: usize = 12;
const MAX_TILES: usize = 9;
const MIN_WIDTH_FOR_INDEX: f64 = 480.0;
const MIN_HEIGHT_FOR_BRACKETS: f64 = 190.0;

/// The positioned contents of the picture.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Scene {
    pub(crate) size: Size,
    pub(crate) machines: Vec<NodeBox>,
    pub(crate) shapes: Vec<Shape>,
}

impl Scene {
    pub(crate) fn new(model: &Model, container: Size) -> Self {
        if container.width < 1.0 || container.height < 1.0 {
            return Self { size: MIN_SIZE, ..Self::default() };
        }
        let ratio_to =
            |size: Size| (container.width / size.width).min(container.height / size.height);
        let zoom = ratio_to(MIN_SIZE).min(1.0) * ratio_to(COMFORTABLE_SIZE).max(1.0);
        let size = Size { width: container.width / zoom, height: container.height / zoom };
        let row = |y: f64, height: f64| Rect { x: 2.0, y, width: size.width - 4.0, height };
        let spare = (size.height - MIN_SIZE.height).clamp(0.0, 220.0);
        let gap = 7.0 + spare * 0.06;
        let order = row(2.0 + CARD_HEIGHT + gap, 148.0 + spare * 0.66);
        let index = row(order.y + order.height + gap, 72.0 + spare * 0.22);
        // The index is the point of named clusters, which are compared, and of IDs without a time.
        let is_index_optional = model.ids.name.is_empty() && model.scheme.epoch().is_some();
        let shapes = if is_index_optional && size.width < MIN_WIDTH_FOR_INDEX {
            order_panel(model, row(order.y, order.height + gap + index.height))
        } else {
            [index_panel(model, index), order_panel(model, order)].concat()
        };
        Self { size, machines: machine_cards(model, row(2.0, CARD_HEIGHT)), shapes }
    }

    /// Only the two orders and the bars.
    pub(crate) fn thumbnail(model: &Model) -> Self {
        let order = Rect { x: 0.0, y: 0.0, width: THUMBNAIL_SIZE.width, height: 148.0 };
        let mut shapes = order_panel(model, order);
        shapes.extend(leaf_bars(&model.ids.leaves, Rect { y: 156.0, height: 34.0, ..order }));
        Self { size: THUMBNAIL_SIZE, machines: Vec::new(), shapes }
    }
}

/// The cell at `index` among `count` equal ones, which fill `row` except for the gaps.
fn cell(row: Rect, index: usize, count: usize, gap: f64) -> Rect {
    let pitch = (row.width + gap) / count.max(1) as f64;
    Rect { x: row.x + pitch * index as f64, width: pitch - gap, ..row }
}

/// Machines that do not fit have no card, but the fault bar still offers them.
fn machine_cards(model: &Model, row: Rect) -> Vec<NodeBox> {
    let count = model.machines.len().min((row.width / MIN_CARD_PITCH) as usize);
    let card = |(index, machine): (usize, &Machine)| {
        let frame = cell(row, index, count, row.width * 0.014);
        let badge = wording::clock_badge(machine);
        let is_skewed = badge.is_some() && !machine.node.is_down;
        let warning = badge.or_else(|| machine.node.warning.clone());
        let node = Node { warning, load: None, ..machine.node.clone() };
        let caption = if frame.width < MIN_CAPTIONED_CARD_WIDTH {
            Note::default()
        } else {
            wording::caption(model, machine)
        };
        let mut card = machine_card(&node, frame, &caption);
        if is_skewed {
            card.shapes.insert(1, Shape::rect("id-skewed", frame, (frame.width / 6.0).min(10.0)));
        }
        card
    };
    model.machines.iter().take(count).enumerate().map(card).collect()
}

/// The position that each ID takes when they are sorted. Duplicates keep their order.
pub(crate) fn sorted_positions(ids: &[IdView]) -> Vec<usize> {
    let keys = || ids.iter().enumerate().map(|(index, id)| (id.bytes, index));
    keys().map(|key| keys().filter(|other| *other < key).count()).collect()
}

/// The places of one ID in the two rows.
#[derive(Clone, Copy)]
struct Places {
    issued: Rect,
    sorted: Rect,
}

fn order_panel(model: &Model, frame: Rect) -> Vec<Shape> {
    let labels = wording::id_parts(model.scheme, /* id */ 0);
    let line_height = (frame.height * 0.09).clamp(15.0, 20.0);
    let padding = (frame.height * 0.05).min(12.0);
    let issued = Rect {
        x: frame.x + GUTTER,
        y: frame.y + padding + 18.0,
        width: frame.width - GUTTER - padding,
        height: 2.0 * line_height + 8.0,
    };
    let has_brackets = frame.height >= MIN_HEIGHT_FOR_BRACKETS;
    let footer = padding + if has_brackets { 22.0 } else { 0.0 };
    let sorted = Rect { y: frame.y + frame.height - footer - issued.height, ..issued };
    let left = frame.x + 10.0;
    let mut shapes = vec![
        Shape::rect("picture-stripe", frame, 10.0),
        Shape::text("strong", left, issued.y - 12.0, "Issued →"),
        Shape::text("strong", left, sorted.center().y, "Sorted →"),
    ];
    let leading_part = labels.first().map_or("", |part| part.name);
    for (line, label) in [leading_part, "issuer"].into_iter().enumerate() {
        shapes.push(Shape::text("faint", left, line_y(issued, line), label));
    }
    let count = ((issued.width / min_tile_pitch(model)) as usize).clamp(2, MAX_TILES);
    let ids = &model.ids.recent[model.ids.recent.len().saturating_sub(count)..];
    let gap = (issued.width * 0.008).max(3.0);
    let mut is_misplaced = vec![false; count];
    for (index, position) in sorted_positions(ids).into_iter().enumerate() {
        let places = Places {
            issued: cell(issued, index, count, gap),
            sorted: cell(sorted, position, count, gap),
        };
        shapes.extend(id_shapes(model, &ids[index], places));
        is_misplaced[position] = ids[index].order == IdOrder::OutOfOrder;
    }
    if has_brackets {
        shapes.extend(brackets(&is_misplaced, sorted, gap));
    }
    shapes
}

/// The room that a tile needs for the longer of its two lines.
fn min_tile_pitch(model: &Model) -> f64 {
    // Timestamps get longer as the run goes on.
    let timestamp_pitch = 46.0 + 8.0 * f64::from((model.now_millis / 1_000).max(10).ilog10());
    let issuer_pitch = |id: &IdView| {
        let parts = wording::id_parts(model.scheme, u128::from_be_bytes(id.bytes));
        let [_, line] = wording::tile_lines(&parts, "n1", f64::INFINITY);
        4.0 + 8.0 * line.chars().count() as f64
    };
    model.ids.recent.iter().map(issuer_pitch).fold(timestamp_pitch, f64::max)
}

/// Brackets each run of sorted tiles that count as out of order, and captions the first.
fn brackets(is_misplaced: &[bool], row: Rect, gap: f64) -> Vec<Shape> {
    let Some(first) = is_misplaced.iter().position(|is_set| *is_set) else { return Vec::new() };
    let left_of = |index: usize| cell(row, index, is_misplaced.len(), gap).x;
    let top = row.y + row.height + 4.0;
    let (mut data, mut start) = (String::new(), 0);
    for run in is_misplaced.chunk_by(|left, right| left == right) {
        if run[0] {
            let [from, to, y] =
                [left_of(start), left_of(start + run.len()) - gap, top].map(format_px);
            data.push_str(&format!("M{from} {y}v4H{to}v-4"));
        }
        start += run.len();
    }
    let wordings = ["Out of order: issued later, sorted earlier", "issued later, sorted earlier"];
    let caption = first_fitting(&wordings, row.width);
    let x = left_of(first).min(row.x + row.width - text_width(&caption));
    vec![
        Shape::Path { class: "id-bracket".to_owned(), data },
        Shape::text("", x, top + 15.0, caption),
    ]
}

/// The middle of one of the two lines of text in a tile.
fn line_y(frame: Rect, line: usize) -> f64 {
    frame.y + 4.0 + (frame.height - 8.0) * (line as f64 + 0.5) / 2.0
}

/// Whether a wrong clock explains why the latest IDs are out of order.
fn is_clock_to_blame(model: &Model) -> bool {
    model.scheme.epoch().is_some()
        && model.ids.recent.iter().any(|id| id.order == IdOrder::OutOfOrder)
        && model.ids.recent.iter().any(|id| issuer_skew(model, id).is_some())
}

/// Worker IDs count from 1.
pub(crate) fn issuing_machine<'m>(model: &'m Model, id: &IdView) -> Option<&'m Machine> {
    model.machines.get(id.worker_id.saturating_sub(1) as usize)
}

/// The error of the clock of the machine that issued `id`, such as `+500 ms`.
fn issuer_skew(model: &Model, id: &IdView) -> Option<String> {
    issuing_machine(model, id).and_then(wording::clock_badge)
}

/// A fast clock makes the *other* machines' IDs count as out of order. The marks and the thick
/// ribbons point at the cause instead.
fn id_shapes(model: &Model, id: &IdView, Places { issued, sorted }: Places) -> Vec<Shape> {
    let blames_clock = is_clock_to_blame(model);
    let skew = issuer_skew(model, id).filter(|_| blames_clock).unwrap_or_default();
    let (tone, marks) = match id.order {
        IdOrder::Duplicate => ("fault", ["× duplicate", "× twice", "×"]),
        _ if !skew.is_empty() => ("waiting", [skew.as_str(), "skew", "!"]),
        IdOrder::OutOfOrder if !blames_clock => ("waiting", ["▾ smaller", "smaller", "▾"]),
        IdOrder::Ascending | IdOrder::OutOfOrder => ("", ["", "", ""]),
    };
    let full_width = ((sorted.y - issued.y) * 0.035).clamp(3.0, 6.0);
    let (x, top) = (issued.center().x, issued.y + issued.height);
    let [from, to, top, middle, bottom] =
        [x, sorted.center().x, top, top.midpoint(sorted.y), sorted.y].map(format_px);
    let mut shapes = vec![
        Shape::Line {
            class: format!("id-ribbon {tone}"),
            data: format!("M{from} {top}C{from} {middle} {to} {middle} {to} {bottom}"),
            width: if tone.is_empty() { 1.5 } else { full_width },
        },
        Shape::rect(format!("id-tile {tone}"), issued, 6.0),
        Shape::rect(format!("id-tile {tone}"), sorted, 6.0),
        Shape::text(
            format!("centered {tone}"),
            x,
            issued.y - 12.0,
            first_fitting(&marks, issued.width),
        ),
    ];
    let parts = wording::id_parts(model.scheme, u128::from_be_bytes(id.bytes));
    let machine = issuing_machine(model, id);
    let issuer = machine.map_or("", |machine| machine.node.label());
    let [leading, rest] = wording::tile_lines(&parts, issuer, issued.width);
    for tile in [issued, sorted] {
        let x = tile.center().x;
        shapes.push(Shape::text("centered strong", x, line_y(tile, 0), leading.as_str()));
        shapes.push(Shape::text("centered", x, line_y(tile, 1), rest.as_str()));
    }
    shapes
}

fn index_panel(model: &Model, frame: Rect) -> Vec<Shape> {
    let bars = Rect {
        x: frame.x + GUTTER,
        y: frame.y + 29.0,
        width: frame.width - GUTTER - 10.0,
        height: frame.height - 37.0,
    };
    let leaves = &model.ids.leaves;
    let unfilled = leaves.iter().filter(|leaf| is_left_unfilled(**leaf)).count();
    // A large index has fewer bars than pages, so its bars cannot be counted as pages.
    let pages = if leaves.len() as u64 == model.ids.leaf_count {
        format!("{unfilled} of {}", unit::quantity(model.ids.leaf_count, "pages"))
    } else {
        "pages".to_owned()
    };
    let damage = format!("Out-of-order IDs left {pages} partly empty");
    let damage = if unfilled > 0 {
        first_fitting(&[damage.as_str()], bars.width * 0.7)
    } else {
        String::new()
    };
    let summaries = wording::index_summaries(&model.ids);
    let room = bars.width - text_width(&damage) * 1.1;
    let summary = first_fitting(&summaries.each_ref().map(String::as_str), room);
    let full_pages = vec![LeafView { fill_per_mille: 1_000, was_halved: false }; leaves.len()];
    let [mut outlines, _] = leaf_bars(&full_pages, bars);
    if let Shape::Path { class, .. } = &mut outlines {
        class.push_str(" outline");
    }
    let mut shapes = vec![
        Shape::rect("picture-stripe", frame, 10.0),
        Shape::text("strong", frame.x + 10.0, frame.y + 15.0, "Index"),
        Shape::text("waiting", bars.x, frame.y + 15.0, damage),
        Shape::text("trailing faint", bars.x + bars.width, frame.y + 15.0, summary),
        outlines,
    ];
    shapes.extend(leaf_bars(&model.ids.leaves, bars));
    shapes
}

/// Whether a split has left room in the page that later IDs have not used up.
fn is_left_unfilled(leaf: LeafView) -> bool {
    leaf.was_halved && leaf.fill_per_mille < 1_000
}

/// A bar for each leaf, as high as it is full. The whole and the halved pages have one path each.
fn leaf_bars(leaves: &[LeafView], frame: Rect) -> [Shape; 2] {
    let pitch = frame.width / leaves.len().max(MIN_BAR_SLOTS) as f64;
    // With hundreds of leaves, a bar is too thin to round to a tenth of a pixel.
    let width = format_fixed(pitch * 0.86, /* decimals */ 2);
    let bottom = format_px(frame.y + frame.height);
    let (mut whole, mut halved) = (String::new(), String::new());
    for (index, leaf) in leaves.iter().enumerate() {
        let x = format_px(frame.x + index as f64 * pitch);
        let height = format_px(frame.height * f64::from(leaf.fill_per_mille) / 1e3);
        let path = if is_left_unfilled(*leaf) { &mut halved } else { &mut whole };
        path.push_str(&format!("M{x} {bottom}v-{height}h{width}v{height}z"));
    }
    [
        Shape::Path { class: "id-pages".to_owned(), data: whole },
        Shape::Path { class: "id-pages halved".to_owned(), data: halved },
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn ids_sort_by_value_and_duplicates_become_neighbors() {
        let id = |value: u128| IdView {
            text: String::new(),
            bytes: value.to_be_bytes(),
            worker_id: 1,
            order: IdOrder::Ascending,
        };
        assert_eq!(sorted_positions(&[256, 9, 10, 9].map(id)), [3, 0, 2, 1]);
    }

    #[wasm_bindgen_test]
    fn bars_show_the_fill_and_set_halved_pages_apart() {
        let leaves = [
            LeafView { fill_per_mille: 1_000, was_halved: false },
            LeafView { fill_per_mille: 500, was_halved: true },
        ];
        let [whole, halved] =
            leaf_bars(&leaves, Rect { x: 0.0, y: 0.0, width: 240.0, height: 100.0 });
        assert!(matches!(whole, Shape::Path { data, .. } if data == "M0 100v-100h17.2v100z"));
        assert!(matches!(halved, Shape::Path { data, .. } if data == "M20 100v-50h17.2v50z"));
    }
}
