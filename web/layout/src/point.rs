//! Points, sizes, rectangles and circles, and the formatting of coordinates for SVG attributes.

use std::f64::consts::{FRAC_PI_2, TAU};

/// A position in pixels, with y pointing down.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Point {
    pub x: f64,
    pub y: f64,
}

impl Point {
    #[must_use]
    pub const fn new(x: f64, y: f64) -> Self {
        Self { x, y }
    }

    /// The point `radius` away from this one at `angle`, where zero is twelve o'clock and the
    /// angle grows clockwise.
    #[must_use]
    pub fn polar(self, angle: f64, radius: f64) -> Self {
        let rotated = angle - FRAC_PI_2;
        Self::new(self.x + rotated.cos() * radius, self.y + rotated.sin() * radius)
    }

    /// Interpolates linearly, from this point at `t = 0` to `other` at `t = 1`.
    #[must_use]
    pub fn lerp(self, other: Self, t: f64) -> Self {
        Self::new(self.x + (other.x - self.x) * t, self.y + (other.y - self.y) * t)
    }

    #[must_use]
    pub fn distance(self, other: Self) -> f64 {
        let (x, y) = (self.x - other.x, self.y - other.y);
        (x * x + y * y).sqrt()
    }
}

/// The extent of an element or area, in pixels.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Size {
    pub width: f64,
    pub height: f64,
}

/// A circle in pixels, such as the outline of a node's symbol.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Circle {
    pub center: Point,
    pub radius: f64,
}

/// An axis-aligned rectangle whose top left corner is at (`x`, `y`).
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Rect {
    pub x: f64,
    pub y: f64,
    pub width: f64,
    pub height: f64,
}

impl Rect {
    #[must_use]
    pub fn center(self) -> Point {
        Point::new(self.x + self.width / 2.0, self.y + self.height / 2.0)
    }
}

/// Splits an area into a grid of `count` cells, maximizing the shorter side of a cell.
#[must_use]
pub fn split_grid(width: f64, height: f64, count: usize) -> Vec<Rect> {
    if count == 0 {
        return Vec::new();
    }
    let side = |columns: &usize| min_cell_side(width, height, count, *columns);
    let columns = (1..=count).max_by(|left, right| side(left).total_cmp(&side(right))).unwrap_or(1);
    let rows = count.div_ceil(columns);
    let (cell_width, cell_height) = (width / columns as f64, height / rows as f64);
    (0..count)
        .map(|index| {
            let (row, column) = (index / columns, index % columns);
            let in_row = if row + 1 == rows { count - row * columns } else { columns };
            // An incomplete last row is centered.
            let indent = (columns - in_row) as f64 * cell_width / 2.0;
            Rect {
                x: indent + column as f64 * cell_width,
                y: row as f64 * cell_height,
                width: cell_width,
                height: cell_height,
            }
        })
        .collect()
}

fn min_cell_side(width: f64, height: f64, count: usize, columns: usize) -> f64 {
    (width / columns as f64).min(height / count.div_ceil(columns) as f64)
}

/// The part of a stage that its drawings get if it also shows sheets, which are clusters rendered as
/// HTML. It is the left half if there is room, and otherwise a band at the top.
///
/// The band's height must not depend on the stage's, because a narrow stage grows with its content.
#[must_use]
pub fn area_beside_sheets(width: f64, height: f64, is_thumbnail: bool) -> Rect {
    const MIN_SIDE_BY_SIDE_WIDTH: f64 = 800.0;
    const BAND_HEIGHT: f64 = 260.0;
    if is_thumbnail || width > MIN_SIDE_BY_SIDE_WIDTH {
        Rect { width: width / 2.0, height, ..Rect::default() }
    } else {
        Rect { width, height: BAND_HEIGHT, ..Rect::default() }
    }
}

/// Maps a position in the 64-bit hash space to radians.
#[must_use]
pub fn ring_angle(position: u64) -> f64 {
    position as f64 / u64::MAX as f64 * TAU
}

/// Rounds to a tenth of a pixel.
#[must_use]
pub fn format_px(value: f64) -> String {
    format_fixed(value, 1)
}

/// Formats without trailing zeros. The scaled value saturates at the range of `i64`.
#[must_use]
pub fn format_fixed(value: f64, decimals: u32) -> String {
    let mut text = String::with_capacity(8);
    push_fixed(&mut text, value, decimals);
    text
}

/// Appends like `format_fixed`. Paths contain thousands of numbers, for which `format!` is too
/// slow.
pub fn push_fixed(text: &mut String, value: f64, decimals: u32) {
    let scaled = (value * 10_i64.pow(decimals) as f64).round() as i64;
    let mut remaining = scaled.unsigned_abs();
    let mut decimals = decimals as usize;
    // Drop the trailing zeros of the fraction.
    while decimals > 0 && remaining.is_multiple_of(10) {
        remaining /= 10;
        decimals -= 1;
    }
    // Extract the digits, least significant first, with at least one before the decimal point.
    // A `u64` has at most 20.
    let mut digits = [0; 20];
    let mut count = 0;
    while remaining > 0 || count <= decimals {
        digits[count] = b'0' + (remaining % 10) as u8;
        remaining /= 10;
        count += 1;
    }
    if scaled < 0 {
        text.push('-');
    }
    for index in (0..count).rev() {
        if index + 1 == decimals {
            text.push('.');
        }
        text.push(char::from(digits[index]));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trims_trailing_zeros() {
        let text = [0.0, -0.004, 0.05, -0.5, 12.0, 100.1, 3.256, f64::NAN]
            .map(|value| format_fixed(value, 2));
        assert_eq!(text, ["0", "0", "0.05", "-0.5", "12", "100.1", "3.26", "0"]);
        assert_eq!(format_fixed(f64::NEG_INFINITY, 0), i64::MIN.to_string());
    }

    #[test]
    fn angles_run_clockwise_from_the_top() {
        let center = Point::new(100.0, 100.0);
        let top = center.polar(0.0, 50.0);
        let right = center.polar(TAU / 4.0, 50.0);
        assert!(top.distance(Point::new(100.0, 50.0)) < 1e-9);
        assert!(right.distance(Point::new(150.0, 100.0)) < 1e-9);
    }

    #[test]
    fn grid_follows_aspect_ratio() {
        let wide = split_grid(1000.0, 500.0, 2);
        assert_eq!((wide[0].y, wide[1].y), (0.0, 0.0));
        let tall = split_grid(360.0, 600.0, 2);
        assert_eq!((tall[0].x, tall[1].x), (0.0, 0.0));
        assert!(split_grid(10.0, 10.0, 0).is_empty());
    }

    #[test]
    fn drawings_leave_room_for_sheets() {
        let area = |width, height| area_beside_sheets(width, height, /* is_thumbnail */ false);
        assert_eq!(area(1000.0, 600.0), Rect { width: 500.0, height: 600.0, ..Rect::default() });
        assert!(area(400.0, 600.0).height < 300.0);
        assert_eq!(area(400.0, 600.0), area(400.0, 2000.0));
    }

    #[test]
    fn a_last_row_that_is_not_full_is_centered() {
        let cells = split_grid(800.0, 800.0, 3);
        assert_eq!(cells.len(), 3);
        assert!(cells[2].x > 0.0);
    }

    #[test]
    fn rounds_to_fixed_precision() {
        assert_eq!(format_px(12.0), "12");
        assert_eq!(format_px(12.345), "12.3");
        assert_eq!(format_px(-0.04), "0");
        assert_eq!(format_px(-0.25), "-0.3");
        assert_eq!(format_fixed(1.5, 3), "1.5");
        assert_eq!(format_fixed(1.005, 3), "1.005");
        assert_eq!(format_fixed(f64::NAN, 1), "0");
    }
}
