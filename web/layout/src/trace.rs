//! Space-time diagram geometry: a lifeline per node and a segment per message.

use super::timeline::Scale;

/// Runs from the send to the delivery or loss.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Stroke {
    pub x1: f64,
    pub y1: f64,
    pub x2: f64,
    pub y2: f64,
}

#[must_use]
pub fn life(index: usize, count: usize, height: f64) -> f64 {
    (index as f64 + 0.5) * height / count.max(1) as f64
}

/// `sent` and `due` are (time, y). A lost message ends `shortfall` pixels before the receiver's
/// lifeline.
#[must_use]
pub fn stroke(scale: Scale, sent: (u64, f64), due: (u64, f64), short: f64) -> Stroke {
    let (x1, x2) = (scale.x(sent.0), scale.x(due.0));
    let rest = short / (due.1 - sent.1).abs().max(1.0);
    Stroke { x1, y1: sent.1, x2: x2 - (x2 - x1) * rest, y2: due.1 - (due.1 - sent.1) * rest }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_of_life_share_the_height() {
        assert_eq!(life(0, 2, 100.0), 25.0);
        assert_eq!(life(1, 2, 100.0), 75.0);
    }

    #[test]
    fn a_lost_message_ends_short_of_its_receiver() {
        let scale = Scale::new(0, 100, 100.0);
        let stroke = stroke(scale, (0, 10.0), (100, 50.0), 10.0);
        assert_eq!((stroke.x2, stroke.y2), (75.0, 40.0));
    }
}
