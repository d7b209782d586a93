//! The keys on a straight line of hashes, before a lesson bends that line into a ring.
//!
//! The marks and strokes have the IDs of their counterparts on the ring, so the browser moves each
//! key from one picture to the other.

use super::hash_ring::{HASH_CHIP, SCALE_SEGMENTS};
use super::scene::{dot, polyline};
use super::{Scene, Subject, short_hash};
use crate::figure::centered;
use crate::point::{Point, Rect};

/// The distance from the line to the middle of a key's chip.
const CHIP_DISTANCE: f64 = 62.0;

pub(super) fn draw(scene: &mut Scene, subject: Subject<'_>, area: Rect) {
    let (left, length) = (area.x + 24.0, area.width - 48.0);
    let y = area.center().y;
    let at = |fraction: f64| Point::new(left + length * fraction, y);
    let line = (0..=SCALE_SEGMENTS).map(|step| at(f64::from(step) / f64::from(SCALE_SEGMENTS)));
    scene.stroke("hashes", "scale", None, polyline(&Vec::from_iter(line)));
    for (end, hash) in [(0.0, 0), (1.0, short_hash::RANGE - 1)] {
        let frame = centered(at(end).x, y + 24.0, 48.0, 18.0);
        scene.label(format!("line end {hash}"), frame, &hash.to_string());
    }

    let mut keys = Vec::from_iter(&subject.map.keys);
    keys.sort_by_key(|key| key.position);
    // The chips take turns above and below the line, and each avoids its predecessor on that side.
    let mut leftmost_free = [area.x; 2];
    for (rank, key) in keys.into_iter().enumerate() {
        let place = at(key.position as f64 / u64::MAX as f64);
        let side = rank % 2;
        let x = place.x.max(leftmost_free[side]);
        leftmost_free[side] = x + HASH_CHIP.width + 4.0;
        let center = Point::new(x, y + [-CHIP_DISTANCE, CHIP_DISTANCE][side]);
        let leader = polyline(&[place, place.lerp(center, 0.5), center]);
        scene.stroke(&key.name, "leader", None, leader);
        scene.stroke(&key.name, "hash", None, dot(place));
        let frame = centered(center.x, center.y, HASH_CHIP.width, HASH_CHIP.height);
        scene.marks.push(subject.key_chip(key, frame));
    }
}
