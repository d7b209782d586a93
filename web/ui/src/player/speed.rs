//! Playback speeds and the threshold for throttled rendering, in which views refresh less often
//! because there are too many events to animate individually.

/// Simulated seconds per wall-clock second.
pub const SPEEDS: [f64; 19] = [
    0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 2.0, 5.0, 10.0, 20.0, 50.0, 100.0,
    200.0, 500.0, 1000.0,
];

/// Index of 1× in `SPEEDS`.
pub const REAL_TIME_INDEX: usize = 9;

/// Formats a speed: `1/50×`, `1×`, `200×`.
#[must_use]
pub fn label(index: usize) -> String {
    let speed = SPEEDS[index.min(SPEEDS.len() - 1)];
    if speed < 1.0 {
        format!("1/{}×", (1.0 / speed).round() as u32)
    } else {
        format!("{}×", speed as u32)
    }
}

/// Index of the speed that plays `micros` of simulated time in about `seconds`.
#[must_use]
pub fn for_duration(micros: u64, seconds: f64) -> usize {
    let target = micros as f64 / 1e6 / seconds;
    let mismatch = |index: &usize| ratio(SPEEDS[*index], target);
    let closest =
        (0..SPEEDS.len()).min_by(|left, right| mismatch(left).total_cmp(&mismatch(right)));
    closest.unwrap_or(REAL_TIME_INDEX)
}

/// The larger value divided by the smaller.
fn ratio(a: f64, b: f64) -> f64 {
    (a / b).max(b / a)
}

/// `rate` is in events per wall-clock second. Throttling ends at half the rate at which it starts;
/// the hysteresis prevents flicker.
#[must_use]
pub fn should_throttle(was_throttled: bool, rate: f64, nodes: usize) -> bool {
    /// A larger cluster is slow to redraw however few events it has.
    const MAX_NODES: usize = 150;
    const MAX_EVENT_RATE: f64 = 2_400.0;
    let max_rate = if was_throttled { MAX_EVENT_RATE / 2.0 } else { MAX_EVENT_RATE };
    nodes > MAX_NODES || rate > max_rate
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn formats_fractions_and_multiples() {
        assert_eq!(label(0), "1/1000×");
        assert_eq!(label(REAL_TIME_INDEX), "1×");
        assert_eq!(label(99), "1000×");
    }

    #[wasm_bindgen_test]
    fn a_long_run_plays_faster() {
        assert_eq!(SPEEDS[for_duration(20_000_000, 20.0)], 1.0);
        assert_eq!(SPEEDS[for_duration(2_000_000, 20.0)], 0.1);
    }
}
