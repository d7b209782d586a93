//! Human-readable formatting of numbers, durations and sizes. Every view formats its values here,
//! so that a quantity looks the same throughout the page.

use super::point::format_fixed;

/// From this time on, a position in the run is easier to read in minutes than in seconds.
pub(crate) const CLOCK_FROM_MICROS: u64 = 120_000_000;

/// Rounds to about three significant digits, keeping the whole integer part and at most two
/// decimals.
#[must_use]
pub fn significant(value: f64) -> String {
    if !value.is_finite() {
        return "–".to_owned();
    }
    let decimals = match value.abs() {
        100.0.. => 0,
        10.0.. => 1,
        _ => 2,
    };
    format_fixed(value, decimals)
}

/// Groups the digits in thousands: `1,234,567`.
#[must_use]
pub fn with_commas(value: u64) -> String {
    let plain = value.to_string();
    let mut text = String::with_capacity(plain.len() + plain.len() / 3);
    for (index, digit) in plain.chars().enumerate() {
        if index > 0 && (plain.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// `1 row`, `2,000 rows`.
#[must_use]
pub fn rows(count: u64) -> String {
    quantity(count, "rows")
}

/// An exact count with a regular noun: `1 key`, `20,000 keys`.
#[must_use]
pub fn quantity(count: u64, plural: &str) -> String {
    match count {
        1 => format!("1 {}", singular(plural)),
        _ => format!("{} {plural}", with_commas(count)),
    }
}

/// `9,999`, `100 k`, `2.5 M`.
#[must_use]
pub fn count(value: f64) -> String {
    let magnitude = value.abs();
    if magnitude >= 1e9 {
        format!("{} G", significant(value / 1e9))
    } else if magnitude >= 1e6 {
        format!("{} M", significant(value / 1e6))
    } else if magnitude >= 1e4 {
        format!("{} k", significant(value / 1e3))
    } else if value == value.trunc() && value >= 0.0 {
        with_commas(value as u64)
    } else {
        significant(value)
    }
}

/// Formats a duration: `950 µs`, `1.25 ms`, `12.5 s`, `3 min 20 s`.
#[must_use]
pub fn time(micros: f64) -> String {
    let magnitude = micros.abs();
    if magnitude < 1e3 {
        format!("{} µs", significant(micros))
    } else if magnitude < 1e6 {
        format!("{} ms", significant(micros / 1e3))
    } else if magnitude < 120e6 {
        format!("{} s", significant(micros / 1e6))
    } else if magnitude < 7_200e6 {
        let seconds = (micros / 1e6).round() as i64;
        if seconds % 60 == 0 {
            format!("{} min", seconds / 60)
        } else {
            format!("{} min {} s", seconds / 60, seconds.abs() % 60)
        }
    } else {
        format!("{} h", significant(micros / 3_600e6))
    }
}

/// Formats a time since the start of the run with at most four digits: `1.502 s`, `12.35 s`,
/// `3 min 20 s`.
#[must_use]
pub fn timestamp(micros: u64) -> String {
    let seconds = |decimals| format!("{} s", format_fixed(micros as f64 / 1e6, decimals));
    match micros {
        0..10_000_000 => event_timestamp(micros),
        10_000_000..100_000_000 => seconds(2),
        100_000_000..CLOCK_FROM_MICROS => seconds(1),
        _ => timestamp_in_words(micros),
    }
}

/// Formats the time of a line in an event log, such as `1.502 s` or `3:20.041`. The milliseconds
/// are kept however long the run is, because they tell neighboring events apart.
#[must_use]
pub fn event_timestamp(micros: u64) -> String {
    let millis = micros / 1_000 % 1_000;
    match micros {
        0 => "0 s".to_owned(),
        1..1_000_000 => time(micros as f64),
        1_000_000..CLOCK_FROM_MICROS => format!("{} s", format_fixed(micros as f64 / 1e6, 3)),
        _ if millis == 0 => timestamp_in_words(micros),
        _ => format!("{}.{millis:03}", clock(micros)),
    }
}

/// Whole hours, minutes and seconds, without those that are zero: `1 h 30 min`.
pub(crate) fn timestamp_in_words(micros: u64) -> String {
    let seconds = micros / 1_000_000;
    let parts = [(seconds / 3_600, "h"), (seconds / 60 % 60, "min"), (seconds % 60, "s")];
    let nonzero = parts.into_iter().filter(|(count, _)| *count > 0);
    nonzero.map(|(count, unit)| format!("{count} {unit}")).collect::<Vec<_>>().join(" ")
}

/// Whole seconds as on a stopwatch: `20:03`, `1:20:03`.
pub(crate) fn clock(micros: u64) -> String {
    let total = micros / 1_000_000;
    let (hours, minutes, seconds) = (total / 3_600, total / 60 % 60, total % 60);
    if hours == 0 {
        format!("{minutes}:{seconds:02}")
    } else {
        format!("{hours}:{minutes:02}:{seconds:02}")
    }
}

/// The time on a running clock, whose trailing zeros keep its width steady: `2.50 s`, `41.0 s`,
/// `4:34`.
#[must_use]
pub fn playback_time(micros: u64) -> String {
    let rounded = micros.saturating_add(if micros < 10_000_000 { 5_000 } else { 50_000 });
    let (seconds, hundredths) = (rounded / 1_000_000, rounded / 10_000 % 100);
    match micros {
        0 => "0 s".to_owned(),
        1..1_000_000 => time(micros as f64),
        1_000_000..10_000_000 => format!("{seconds}.{hundredths:02} s"),
        10_000_000..CLOCK_FROM_MICROS => format!("{seconds}.{} s", hundredths / 10),
        _ => clock(micros),
    }
}

/// Keeps microsecond precision: `2.041 350 s`, `20:03.041 350`.
#[must_use]
pub fn precise_timestamp(micros: u64) -> String {
    let (seconds, rest) = (micros / 1_000_000, micros % 1_000_000);
    let fraction = format!("{:03} {:03}", rest / 1000, rest % 1000);
    if micros < CLOCK_FROM_MICROS {
        format!("{seconds}.{fraction} s")
    } else {
        format!("{}.{fraction}", clock(micros))
    }
}

/// `512 B`, `18.4 kB`, `1.02 GB`.
#[must_use]
pub fn bytes(value: f64) -> String {
    for (limit, unit) in [(1e12, "TB"), (1e9, "GB"), (1e6, "MB"), (1e3, "kB")] {
        if value.abs() >= limit {
            return format!("{} {unit}", significant(value / limit));
        }
    }
    format!("{} B", significant(value))
}

/// Formats a fraction of 1 as a percentage. It never rounds up to 100 %, which would hide a rare
/// failure.
#[must_use]
pub fn percent(fraction: f64) -> String {
    let value = fraction * 100.0;
    if value > 99.0 && value < 100.0 {
        format!("{} %", format_fixed(value.min(99.99), 2))
    } else {
        format!("{} %", significant(value))
    }
}

/// `unit` is `us`, `bytes`, `bytes/s`, `ms`, `MB`, `%`, `/s`, a plural noun, or empty for a plain
/// count. With `%`, the value is a fraction of 1.
#[must_use]
pub fn format_value(value: f64, unit: &str) -> String {
    match unit {
        "us" | "µs" => time(value),
        "B" | "bytes" => bytes(value),
        "B/s" | "bytes/s" => format!("{}/s", bytes(value)),
        "%" => percent(value),
        "/s" => format!("{}/s", count(value)),
        "" => count(value),
        "ms" | "MB" => format!("{} {unit}", count(value)),
        plural if value == 1.0 => format!("1 {}", singular(plural)),
        plural => format!("{} {plural}", count(value)),
    }
}

fn singular(plural: &str) -> String {
    match plural.strip_suffix("ies") {
        Some(stem) => format!("{stem}y"),
        None => plural.trim_suffix('s').to_owned(),
    }
}

/// Shortens `text` to `max_chars`, including an ellipsis. The limit is a float because callers
/// divide a width by a character's width.
#[must_use]
pub fn truncate(text: String, max_chars: f64) -> String {
    let max = max_chars.max(0.0) as usize;
    if text.chars().count() <= max {
        return text;
    }
    text.chars().take(max.saturating_sub(1)).chain(['…']).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_running_clock_keeps_its_trailing_zeros() {
        let times = [2_500_001, 41_000_000, 274_900_000].map(playback_time);
        assert_eq!(times, ["2.50 s", "41.0 s", "4:34"]);
    }

    #[test]
    fn durations_use_a_readable_unit() {
        assert_eq!(time(950.0), "950 µs");
        assert_eq!(time(1_250.0), "1.25 ms");
        assert_eq!(time(12_500_000.0), "12.5 s");
        assert_eq!(time(200_000_000.0), "3 min 20 s");
        assert_eq!(time(0.0), "0 µs");
    }

    #[test]
    fn negative_duration_has_one_sign() {
        assert_eq!(time(-200_000_000.0), "-3 min 20 s");
    }

    #[test]
    fn timestamp_precision_depends_on_magnitude() {
        let cases = [(0, "0 s"), (12_300, "12.3 ms"), (1_500_000, "1.5 s"), (1_502_400, "1.502 s")];
        for (micros, text) in cases {
            assert_eq!(timestamp(micros), text);
        }
        assert_eq!(
            (timestamp(12_000_000), timestamp(200_000_000)),
            ("12 s".into(), "3 min 20 s".into())
        );
        assert_eq!(event_timestamp(203_716_010), "3:23.716");
        let rounded = [12_346_000, 103_716_010, 203_716_010].map(timestamp);
        assert_eq!(rounded, ["12.35 s", "103.7 s", "3 min 23 s"]);
    }

    #[test]
    fn formats_counts_bytes_percentages_and_plurals() {
        assert_eq!(count(9_999.0), "9,999");
        assert_eq!(count(100_000.0), "100 k");
        assert_eq!(count(2_500_000.0), "2.5 M");
        assert_eq!(bytes(18_400.0), "18.4 kB");
        assert_eq!(bytes(0.0), "0 B");
        assert_eq!(percent(0.1987), "19.9 %");
        assert_eq!(percent(0.9912), "99.12 %");
        assert_eq!(percent(0.99996), "99.99 %");
        assert_eq!([1, 20_000].map(|count| quantity(count, "keys")), ["1 key", "20,000 keys"]);
        assert_eq!(format_value(1.0, "keys"), "1 key");
        assert_eq!(format_value(1.0, "entries"), "1 entry");
        assert_eq!(format_value(0.0, "entries"), "0 entries");
        assert_eq!(format_value(1.0, "ms"), "1 ms");
    }
}
