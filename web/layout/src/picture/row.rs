//! The tinted band and the label of each shard.
//!
//! A label has one to three lines, which is often too few for all that is known about a shard. The
//! name comes first, then a passing state, and then the contents. For example, a row of two lines
//! says `250 rows` below `Shard 2`, and `no leader` in its place during an outage. A grid of cells
//! has no room even for the names, so it labels stripes of rows instead.

use super::LINE_HEIGHT;
use super::grid::Grid;
use super::model::{ClusterModel, Node, Note, Shard, Tone};
use super::scene::Row;
use super::shape::{Shape, first_fitting, inset, text_width};
use crate::palette::hue_class;
use crate::point::Rect;

/// The room for a name such as `Shard 12`, if the label has only one line.
const NAME_WIDTH: f64 = 68.0;
/// The least distance between the labels of a grid of cells.
const AXIS_LABEL_PITCH: f64 = 28.0;

/// The state to show for a shard. Having no leader outweighs whatever the lab reports.
pub(super) fn status(model: &ClusterModel, shard: &Shard, machines: &[&Node]) -> Option<Note> {
    let Some(group) = model.owner(shard) else { return shard.status.clone() };
    let mut members = machines.iter().filter(|node| group.members.contains(&node.name));
    let (tone, text) = match &group.leader {
        Some(leader) if members.clone().any(|node| node.name == *leader && node.is_cut_off) => {
            (Tone::Fault, "leader cut off")
        }
        Some(_) => return shard.status.clone(),
        None if members.clone().all(|node| node.is_down) => (Tone::Fault, "offline"),
        None if members.any(|node| node.fault().is_some()) => (Tone::Fault, "no leader"),
        // Every run begins with an election, which is no fault.
        None => (Tone::Waiting, "electing"),
    };
    Some(Note::new(tone, text.to_owned()))
}

/// The room for text in a row's label.
struct LabelArea {
    frame: Rect,
    lines: usize,
}

impl LabelArea {
    fn new(grid: &Grid, index: usize) -> Self {
        let band = grid.row(index);
        let indent = if grid.label_width < 100.0 { 10.0 } else { 22.0 };
        let frame = Rect { x: band.x + indent, width: grid.label_width - indent, ..band };
        let lines = match band.height {
            62.0.. => 3,
            29.0.. => 2,
            _ => 1,
        };
        Self { frame, lines }
    }

    fn note_width(&self) -> f64 {
        self.frame.width - if self.lines == 1 { NAME_WIDTH } else { 0.0 }
    }

    /// The text or its main part, or else a count without its noun. Words are never cut.
    fn fit(&self, text: &str) -> String {
        let count = ["rows", "keys", "accounts"].iter().find_map(|noun| text.strip_suffix(noun));
        first_fitting(&[text, main_part(text), count.unwrap_or_default().trim()], self.note_width())
    }

    /// The lines below or beside the shard's name. A note that does not fit makes way for the next.
    fn notes(&self, shard: &Shard, status: Option<&Note>) -> Vec<Note> {
        let joined = [shard.contents.join(" · ")];
        let shares_line = self.lines < 3 && text_width(&joined[0]) <= self.note_width();
        let texts = if shares_line { &joined[..] } else { &shard.contents[..] };
        let contents = texts.iter().map(|text| Note::new(Tone::Neutral, self.fit(text)));
        let status = status.map(|Note { tone, text }| {
            // `leader cut off` still makes sense as `cut off`, and `copying 63 %` as `63 %`.
            let ending = text.split_once(' ').map_or("", |(_, rest)| rest);
            let ending = if ending.contains(' ') { ending } else { "" };
            let fitting = self.fit(text);
            Note::new(*tone, if fitting.is_empty() { self.fit(ending) } else { fitting })
        });
        let notes = status.into_iter().chain(contents).filter(|note| !note.text.is_empty());
        notes.take((self.lines - 1).max(1)).collect()
    }

    fn shapes(&self, shard: &Shard, status: Option<&Note>) -> Vec<Shape> {
        let notes = self.notes(shard, status);
        let (indent, step) = if self.lines == 1 {
            (NAME_WIDTH, 0.0)
        } else {
            (0.0, (self.frame.height * 0.84 / self.lines as f64).min(LINE_HEIGHT + 1.0))
        };
        let mut y = self.frame.center().y - notes.len() as f64 * step / 2.0;
        let class =
            if self.frame.height > 40.0 && self.frame.width > 80.0 { "heading" } else { "strong" };
        let mut shapes = vec![Shape::text(class, self.frame.x, y, format!("Shard {}", shard.id))];
        for Note { tone, text } in notes {
            y += step;
            shapes.push(Shape::text(tone.class(), self.frame.x + indent, y, text));
        }
        shapes
    }
}

/// The first clause of a note. A list, as in `country (de, fr)`, is kept whole and loses its name.
fn main_part(text: &str) -> &str {
    let first_clause = text.split(", ").next().unwrap_or_default();
    match first_clause.find('(') {
        Some(start) if !first_clause.contains(')') => text.split_at(start).1,
        _ => first_clause,
    }
}

/// The end of a status for which the label has no room, and which the leader's card shows instead.
pub(super) fn overflow<'s>(status: &'s Note, grid: &Grid) -> Option<&'s str> {
    let (_, rest) = status.text.split_once(", ")?;
    (text_width(&status.text) > LabelArea::new(grid, 0).note_width()).then_some(rest)
}

pub(super) fn row(model: &ClusterModel, index: usize, status: Option<&Note>, grid: &Grid) -> Row {
    let (shard, band, label) = (&model.shards[index], grid.row(index), LabelArea::new(grid, index));
    let swatch = Rect { x: (band.x + label.frame.x) / 2.0 - 2.5, width: 4.0, ..band };
    let mut shapes = vec![
        Shape::rect("picture-band", band, (band.height / 5.0).min(8.0)),
        Shape::rect("picture-swatch", inset(swatch, 0.0, band.height * 0.2), 2.0),
    ];
    shapes.extend(label.shapes(shard, status));
    Row {
        shard: shard.name(),
        group: model.owner(shard).map_or_default(|group| group.name.clone()),
        class: format!("{} {}", hue_class(shard.id), status.map_or("", |note| note.tone.class())),
        description: Shard { status: status.cloned(), ..shard.clone() }.summary(),
        shapes,
    }
}

/// Stripes for a grid of cells, each labelled with the shards in its rows.
pub(super) fn axis(shards: &[Shard], grid: &Grid) -> Vec<Shape> {
    let per_stripe = (AXIS_LABEL_PITCH / grid.row_pitch).ceil() as usize * grid.shards_per_row;
    let mut shapes = Vec::new();
    for (index, stripe) in shards.chunks(per_stripe.max(1)).enumerate() {
        let height = stripe.len().div_ceil(grid.shards_per_row) as f64 * grid.row_pitch;
        let band = Rect { height, ..grid.row(index * per_stripe) };
        if index % 2 == 0 {
            shapes.push(Shape::rect("picture-stripe", band, 4.0));
        }
        let label = match stripe {
            [only] => format!("Shard {}", only.id),
            [first, .., last] if stripe.windows(2).all(|pair| pair[0].id + 1 == pair[1].id) => {
                let noun = if index == 0 && grid.label_width > 90.0 { "Shards " } else { "" };
                format!("{noun}{}–{}", first.id, last.id)
            }
            _ => format!("{} shards", stripe.len()),
        };
        shapes.push(Shape::text(
            "trailing",
            band.x + grid.label_width - 6.0,
            band.center().y,
            label,
        ));
    }
    shapes
}

#[cfg(test)]
mod tests {
    use super::main_part;

    #[test]
    fn a_list_is_not_cut_at_its_comma() {
        assert_eq!(main_part("country (de, fr)"), "(de, fr)");
        assert_eq!(main_part("moved, 2 ms outage"), "moved");
    }
}
