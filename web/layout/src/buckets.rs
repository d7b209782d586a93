//! Modulo hashing drawn as a row of buckets, one per remainder, that hold a sample of the keys.
//!
//! A ring would misrepresent `hash(key) mod N`, since a node's keys form no contiguous arc. Each
//! node instead stands above a bucket with one small square per sampled key. [`fit`] divides the
//! frame, and [`figure`] fills the buckets, using the largest squares that fit in all of them.

use std::fmt::Write as _;

use crate::figure::Figure;
use crate::point::{Point, Rect};
use crate::ring_layout::{NodePosition, RingGeometry};

/// The number of keys drawn in all buckets together, not counting their replicas.
pub const SAMPLED_KEYS: usize = 300;
/// Height of the formula and the legend.
pub const CAPTION_HEIGHT: f64 = 40.0;
/// Room for the remainder that is printed at the top of a bucket.
const REMAINDER_HEIGHT: f64 = 22.0;
const MIN_WIDTH_FOR_REMAINDER: f64 = 18.0;
const PADDING: f64 = 3.0;

/// One node's bucket, with the number of sampled keys that it holds.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Bucket {
    pub bounds: Rect,
    /// `None` if no key maps to the node, as before it has joined.
    pub remainder: Option<usize>,
    pub unmoved_keys: usize,
    /// Keys that the initial placement did not assign to this node.
    pub moved_keys: usize,
}

/// The positions of the parts that only a drawing with buckets has.
#[derive(Clone, Debug, PartialEq)]
pub struct BucketRow {
    /// One per node, from left to right.
    pub buckets: Vec<Rect>,
    /// The middle of the caption's upper edge; `None` if there is no room for a caption.
    pub caption: Option<Point>,
}

/// The whole drawing. From top to bottom, it has clients, nodes, their buckets and the caption.
#[derive(Clone, Debug, PartialEq)]
pub struct BucketLayout {
    /// The nodes, in the form that the components of the ring drawing expect. The geometry's center
    /// is the middle of the row of clients.
    pub geometry: RingGeometry,
    pub row: BucketRow,
}

/// Places `count` nodes in a row, reserving `title_height` pixels on top.
#[must_use]
pub fn fit(frame: Rect, title_height: f64, count: usize) -> BucketLayout {
    // Choose the overall size, and omit the text for which there is no room.
    let spacing = ((frame.width - 16.0) / count.max(1) as f64).min(120.0);
    let height = (frame.height - title_height).clamp(40.0, 520.0);
    let top = frame.y + title_height + (frame.height - title_height - height).max(0.0) / 2.0;
    let show_labels = height >= 280.0 && spacing >= 84.0;
    let has_caption = title_height > 0.0 && height >= 200.0;
    let node_radius = (spacing * 0.28).min(height * 0.07).clamp(3.0, 22.0);
    // Divide the height among clients, nodes, buckets, node labels and the caption.
    let center = Point::new(frame.center().x, top + node_radius + 4.0);
    let node_y = top + height * 0.36;
    let caption_y = top + height - if has_caption { CAPTION_HEIGHT } else { 0.0 };
    let bucket_top = node_y + node_radius + 10.0;
    let bucket_bottom = caption_y - if show_labels { 44.0 } else { 6.0 };
    // Give each node a column.
    let columns = (0..count).map(|index| center.x + offset(index, count) * spacing);
    let bucket = |x| Rect {
        x: x - spacing * 0.42,
        y: bucket_top,
        width: spacing * 0.84,
        height: bucket_bottom - bucket_top,
    };
    let node = |x| NodePosition {
        center: Point::new(x, node_y),
        angle: 0.0,
        label: Point::new(x, bucket_bottom + 17.0),
        anchor: "middle",
    };
    let (buckets, nodes) = columns.map(|x| (bucket(x), node(x))).unzip();
    // There is no ring, but its radius still scales the clients' symbols and their spacing.
    let radius = height.min(frame.width) * 0.35;
    let geometry = RingGeometry {
        center,
        radius,
        band_width: 0.0,
        node_radius,
        spacing,
        nodes,
        show_labels,
        top,
    };
    let caption = has_caption.then_some(Point::new(center.x, caption_y));
    BucketLayout { geometry, row: BucketRow { buckets, caption } }
}

/// Distance of an item from the middle of its row, in items.
fn offset(index: usize, count: usize) -> f64 {
    index as f64 - (count as f64 - 1.0) / 2.0
}

/// Draws the buckets with their keys. `caption` is [`BucketRow::caption`].
#[must_use]
pub fn figure(buckets: &[Bucket], caption: Option<Point>) -> Figure {
    let mut figure = Figure::default();
    // The pitch is the distance between adjacent key marks. All buckets share one, so that their
    // fill levels can be compared.
    let pitch = buckets.iter().map(max_pitch).fold(f64::MAX, f64::min);
    for bucket in buckets {
        let Rect { x, y, width, height } = bucket.bounds;
        figure.path("bucket", format!("M{x:.1} {y:.1}v{height:.1}h{width:.1}V{y:.1}"));
        if let Some(remainder) = bucket.remainder
            && width >= MIN_WIDTH_FOR_REMAINDER
        {
            figure.text("strong", x + width / 2.0, y + 10.0, remainder.to_string());
        }
        let total = bucket.unmoved_keys + bucket.moved_keys;
        figure.path("unmoved-keys", key_marks(bucket.bounds, pitch, 0..bucket.unmoved_keys));
        figure.path("moved-keys", key_marks(bucket.bounds, pitch, bucket.unmoved_keys..total));
    }
    if let Some(Point { x, y }) = caption {
        let modulus = buckets.iter().filter(|bucket| bucket.remainder.is_some()).count();
        figure.text("strong", x, y + 10.0, format!("bucket = hash(key) mod {modulus}"));
        figure.text("end", x - 6.0, y + 28.0, "□ key stayed");
        figure.text("start moved", x + 6.0, y + 28.0, "■ key moved");
    }
    figure
}

fn column_count(bounds: Rect, pitch: f64) -> usize {
    (((bounds.width - 2.0 * PADDING) / pitch) as usize).max(1)
}

/// The widest spacing of key marks at which all of a bucket's keys fit.
fn max_pitch(bucket: &Bucket) -> f64 {
    let fits = |pitch: &f64| {
        let rows =
            (bucket.unmoved_keys + bucket.moved_keys).div_ceil(column_count(bucket.bounds, *pitch));
        *pitch <= bucket.bounds.width
            && rows as f64 * pitch <= bucket.bounds.height - REMAINDER_HEIGHT - PADDING
    };
    (2..=18).rev().map(f64::from).find(fits).unwrap_or(1.0)
}

/// Squares that fill a bucket row by row from the bottom.
fn key_marks(bounds: Rect, pitch: f64, slots: std::ops::Range<usize>) -> String {
    let (columns, side) = (column_count(bounds, pitch), pitch * 0.62);
    let mut path = String::new();
    for slot in slots {
        let x = bounds.center().x + offset(slot % columns, columns) * pitch - side / 2.0;
        let y = bounds.y + bounds.height - PADDING - (slot / columns + 1) as f64 * pitch;
        let _ = write!(path, "M{x:.1} {y:.1}h{side:.1}v{side:.1}h-{side:.1}z");
    }
    path
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buckets_are_disjoint_and_inside_the_frame() {
        let row = fit(Rect { x: 0.0, y: 0.0, width: 390.0, height: 300.0 }, 46.0, 11).row;
        assert!(row.buckets.is_sorted_by(|left, right| left.x + left.width < right.x));
        assert!(row.buckets.iter().all(|bucket| bucket.x > 0.0
            && bucket.x + bucket.width < 390.0
            && bucket.y + bucket.height < 300.0));
    }
}
