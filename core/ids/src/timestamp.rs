//! Formats the timestamps embedded in IDs.

use alloc::format;
use alloc::string::String;
use core::time::Duration;

/// The Gregorian calendar repeats every 400 years.
const CYCLE_MILLIS: u64 = 146_097 * 86_400_000;

/// Formats milliseconds since the Unix epoch as `2022-06-28T16:07:40.105Z`.
#[must_use]
pub fn format_timestamp(millis: u64) -> String {
    // jiff ends at the year 9999, but ULID and UUIDv7 timestamps reach 10889. Convert only the
    // offset within a calendar cycle, and add the whole cycles to the year.
    let epoch = jiff::civil::datetime(1970, 1, 1, 0, 0, 0, 0);
    let time = epoch + Duration::from_millis(millis % CYCLE_MILLIS);
    let year = millis / CYCLE_MILLIS * 400 + time.year() as u64;
    format!("{year}-{:02}-{:02}T{:.3}Z", time.month(), time.day(), time.time())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_known_timestamps() {
        for (millis, expected) in [
            (0, "1970-01-01T00:00:00.000Z"),
            (951_782_399_999, "2000-02-28T23:59:59.999Z"),
            (951_782_400_000, "2000-02-29T00:00:00.000Z"),
            (951_868_800_000, "2000-03-01T00:00:00.000Z"),
            (1_656_432_460_105, "2022-06-28T16:07:40.105Z"),
            (1_645_557_742_000, "2022-02-22T19:22:22.000Z"),
            (4_107_542_400_000, "2100-03-01T00:00:00.000Z"),
            (4_102_444_799_999, "2099-12-31T23:59:59.999Z"),
            ((1 << 48) - 1, "10889-08-02T05:31:50.655Z"),
        ] {
            assert_eq!(format_timestamp(millis), expected);
        }
    }

    #[test]
    fn years_continue_across_calendar_cycles() {
        assert_eq!(format_timestamp(CYCLE_MILLIS - 1), "2369-12-31T23:59:59.999Z");
        assert_eq!(format_timestamp(CYCLE_MILLIS), "2370-01-01T00:00:00.000Z");
        assert!(format_timestamp(u64::MAX).starts_with("584556019-"));
    }
}
