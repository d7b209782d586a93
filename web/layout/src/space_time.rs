//! Geometry of the space-time (Lamport) diagram. Time runs to the right along one horizontal
//! *lifeline* per node, and each message is a segment from its sender's lifeline to its receiver's.

use super::timeline::TimeScale;

/// The sending or arrival of a message: its time, and the y of the node's lifeline.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Endpoint {
    pub time: u64,
    pub y: f64,
}

/// A message's line in pixels, from the send to the delivery or loss.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct MessageSegment {
    pub x1: f64,
    pub y1: f64,
    pub x2: f64,
    pub y2: f64,
}

/// The y of lifeline `index`, when `count` of them share `height` evenly.
#[must_use]
pub fn lifeline_y(index: usize, count: usize, height: f64) -> f64 {
    (index as f64 + 0.5) * height / count.max(1) as f64
}

/// The segment ends a vertical distance of `shortfall` pixels before the receiver's lifeline. A
/// nonzero shortfall marks a lost message.
#[must_use]
pub fn message_segment(
    scale: TimeScale,
    send: Endpoint,
    arrival: Endpoint,
    shortfall: f64,
) -> MessageSegment {
    let (x1, x2) = (scale.x(send.time), scale.x(arrival.time));
    // If the lifelines are closer than `shortfall`, omit the whole segment instead of reversing it.
    let omitted_fraction = (shortfall / (arrival.y - send.y).abs().max(1.0)).min(1.0);
    MessageSegment {
        x1,
        y1: send.y,
        x2: x2 - (x2 - x1) * omitted_fraction,
        y2: arrival.y - (arrival.y - send.y) * omitted_fraction,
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
    fn a_lost_message_never_runs_backward_in_time() {
        let scale = TimeScale::new(/* start */ 0, /* end */ 100, /* width */ 100.0);
        let (send, arrival) = (Endpoint { time: 50, y: 10.0 }, Endpoint { time: 100, y: 15.0 });
        let segment = message_segment(scale, send, arrival, /* shortfall */ 10.0);
        assert_eq!((segment.x2, segment.y2), (segment.x1, segment.y1));
    }

    #[test]
    fn a_lost_message_ends_short_of_its_receiver() {
        let scale = TimeScale::new(/* start */ 0, /* end */ 100, /* width */ 100.0);
        let (send, arrival) = (Endpoint { time: 0, y: 10.0 }, Endpoint { time: 100, y: 50.0 });
        let segment = message_segment(scale, send, arrival, /* shortfall */ 10.0);
        assert_eq!((segment.x2, segment.y2), (75.0, 40.0));
    }
}
