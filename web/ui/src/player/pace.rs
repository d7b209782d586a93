//! Playback speeds and the threshold for throttled rendering.

/// Simulated seconds per wall-clock second.
pub const SPEEDS: [f64; 19] = [
    0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 2.0, 5.0, 10.0, 20.0, 50.0, 100.0,
    200.0, 500.0, 1000.0,
];

/// Index of 1× in `SPEEDS`.
pub const NORMAL: usize = 9;

/// Formats a speed: `1/50×`, `1×`, `200×`.
#[must_use]
pub fn words(place: usize) -> String {
    let speed = SPEEDS[place.min(SPEEDS.len() - 1)];
    if speed < 1.0 {
        format!("1/{}×", (1.0 / speed).round() as u32)
    } else {
        format!("{}×", speed as u32)
    }
}

/// Index of the speed that plays `micros` of simulated time in about `seconds`.
#[must_use]
pub fn for_length(micros: u64, seconds: f64) -> usize {
    let wanted = micros as f64 / 1e6 / seconds;
    SPEEDS
        .iter()
        .enumerate()
        .min_by(|one, other| apart(*one.1, wanted).total_cmp(&apart(*other.1, wanted)))
        .map_or(NORMAL, |(place, _)| place)
}

/// The larger value divided by the smaller.
fn apart(one: f64, other: f64) -> f64 {
    (one / other).max(other / one)
}

/// `rate` is in events per wall-clock second. Throttling ends at half the rate at which it starts;
/// the hysteresis prevents flicker.
#[must_use]
pub fn is_rush(was: bool, rate: f64, nodes: usize) -> bool {
    const CROWD: usize = 150;
    const RATE: f64 = 2_400.0;
    nodes > CROWD || rate > if was { RATE / 2.0 } else { RATE }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn speeds_are_said_as_fractions_and_multiples() {
        assert_eq!(words(0), "1/1000×");
        assert_eq!(words(NORMAL), "1×");
        assert_eq!(words(99), "1000×");
    }

    #[test]
    fn a_long_run_plays_faster() {
        assert_eq!(SPEEDS[for_length(20_000_000, 20.0)], 1.0);
        assert_eq!(SPEEDS[for_length(2_000_000, 20.0)], 0.1);
    }
}
