//! Space-time diagram geometry: a lifeline per node and a segment per message.

use super::timeline::TimeScale;

/// Runs from the send to the delivery or loss.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct MessageSegment {
    pub x1: f64,
    pub y1: f64,
    pub x2: f64,
    pub y2: f64,
}

#[must_use]
pub fn lifeline_y(index: usize, count: usize, height: f64) -> f64 {
    (index as f64 + 0.5) * height / count.max(1) as f64
}

/// The segment ends a vertical distance of `shortfall` pixels before the receiver's lifeline. A
/// nonzero shortfall marks a lost message.
#[must_use]
pub fn message_segment(
    scale: TimeScale,
    (sent_at, sender_y): (u64, f64),
    (arrived_at, receiver_y): (u64, f64),
    shortfall: f64,
) -> MessageSegment {
    let (x1, x2) = (scale.x(sent_at), scale.x(arrived_at));
    let fraction = shortfall / (receiver_y - sender_y).abs().max(1.0);
    MessageSegment {
        x1,
        y1: sender_y,
        x2: x2 - (x2 - x1) * fraction,
        y2: receiver_y - (receiver_y - sender_y) * fraction,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lifelines_are_evenly_spaced() {
        assert_eq!(lifeline_y(0, 2, 100.0), 25.0);
        assert_eq!(lifeline_y(1, 2, 100.0), 75.0);
    }

    #[test]
    fn a_lost_message_ends_short_of_its_receiver() {
        let scale = TimeScale::new(/* start */ 0, /* end */ 100, /* width */ 100.0);
        let segment = message_segment(scale, (0, 10.0), (100, 50.0), 10.0);
        assert_eq!((segment.x2, segment.y2), (75.0, 40.0));
    }
}
