//! Dates are days since 2000-01-01; timestamps are microseconds since then.

use alloc::format;
use alloc::string::String;
use core::ops::Range;
use jiff::civil::Date;
use jiff::{SignedDuration, Span};

pub(super) const MICROS_PER_DAY: i64 = 86_400_000_000;
pub(super) const MICROS_PER_SECOND: i64 = 1_000_000;
/// The days between 1970 and 2000.
pub(super) const UNIX_EPOCH_OFFSET_DAYS: i64 = 10_957;

/// Day zero, as in PostgreSQL.
const DAY_ZERO: Date = jiff::civil::date(2000, 1, 1);
/// The day numbers of the years 1 to 9999.
const DAYS: Range<i64> = -730_119..2_921_940;

/// The day number of a date, if that date exists in the years 1 to 9999.
#[must_use]
pub(super) fn day_of(year: i64, month: i64, day: i64) -> Option<i32> {
    let date = Date::new(year.try_into().ok()?, month.try_into().ok()?, day.try_into().ok()?);
    day_number(date.ok()?)
}

fn day_number(date: Date) -> Option<i32> {
    let day = date.duration_since(DAY_ZERO).as_hours() / 24;
    DAYS.contains(&day).then_some(day as i32)
}

#[must_use]
pub(super) fn civil(day: i32) -> Date {
    DAY_ZERO.saturating_add(SignedDuration::from_hours(24 * i64::from(day)))
}

/// The year, month and day of month of a day number.
#[must_use]
pub(super) fn date_of(day: i32) -> (i64, i64, i64) {
    let date = civil(day);
    (date.year().into(), date.month().into(), date.day().into())
}

/// Adds months to a day number, clamping to the last day of a shorter month.
#[must_use]
pub(super) fn add_months(day: i32, months: i32) -> Option<i32> {
    day_number(civil(day).checked_add(Span::new().try_months(months).ok()?).ok()?)
}

/// Whether a timestamp lies in the years 1 to 9999.
#[must_use]
pub(super) fn is_in_range(timestamp: i64) -> bool {
    DAYS.contains(&timestamp.div_euclid(MICROS_PER_DAY))
}

#[must_use]
pub(super) fn format_date(day: i32) -> String {
    let (year, month, day) = date_of(day);
    format!("{year:04}-{month:02}-{day:02}")
}

#[must_use]
pub(super) fn format_timestamp(timestamp: i64) -> String {
    let day = i32::try_from(timestamp.div_euclid(MICROS_PER_DAY)).unwrap_or(i32::MAX);
    format!("{} {}", format_date(day), format_time(timestamp.rem_euclid(MICROS_PER_DAY)))
}

#[must_use]
pub(super) fn format_time(micros: i64) -> String {
    let (seconds, rest) = (micros / MICROS_PER_SECOND, micros % MICROS_PER_SECOND);
    let (hours, minutes, seconds) = (seconds / 3_600, seconds / 60 % 60, seconds % 60);
    let text = format!("{hours:02}:{minutes:02}:{seconds:02}");
    if rest == 0 { text } else { text + format!(".{rest:06}").trim_end_matches('0') }
}

/// As in PostgreSQL, a type without a time zone ignores the offset.
#[must_use]
pub(super) fn parse_timestamp(text: &str, is_zoned: bool) -> Option<i64> {
    let (day, clock, offset) = parse_date_time(text)?;
    Some(i64::from(day) * MICROS_PER_DAY + clock - if is_zoned { offset } else { 0 })
        .filter(|it| is_in_range(*it))
}

/// Returns the day number, and the time of day and UTC offset in microseconds.
#[must_use]
pub(super) fn parse_date_time(text: &str) -> Option<(i32, i64, i64)> {
    let text = text.trim();
    let (date, time) = match text.find([' ', 'T']) {
        Some(pos) => (&text[..pos], text[pos + 1..].trim()),
        None => (text, ""),
    };
    let number = |text: &str| -> Option<i64> {
        let is_number = !text.is_empty() && text.bytes().all(|it| it.is_ascii_digit());
        if is_number { text.parse().ok() } else { None }
    };
    let sign = if date.contains('/') { '/' } else { '-' };
    let mut parts = date.split(sign);
    let (year, month, day) = match (parts.next()?, parts.next(), parts.next(), parts.next()) {
        (year, Some(month), Some(day), None) if year.len() == 4 => (year, month, day),
        (all, None, None, None) if all.len() == 8 && all.is_ascii() => {
            (&all[..4], &all[4..6], &all[6..])
        }
        _ => return None,
    };
    let day = day_of(number(year)?, number(month)?, number(day)?)?;
    let (time, zone) =
        time.split_at(time.bytes().take_while(|it| b"0123456789:.".contains(it)).count());
    let time =
        if time.is_empty() { 0 } else { parse_time(time).filter(|it| *it <= MICROS_PER_DAY)? };
    Some((day, time, parse_offset(zone.trim())?))
}

/// An offset from UTC in microseconds: `Z`, `+02`, `-0330` or `+05:45`.
fn parse_offset(zone: &str) -> Option<i64> {
    if ["", "z", "utc", "gmt"].iter().any(|it| zone.eq_ignore_ascii_case(it)) {
        return Some(0);
    }
    let digits = zone.strip_prefix('+').or(zone.strip_prefix('-'))?;
    let size = match digits.len() {
        _ if digits.contains(':') => parse_time(digits),
        0..3 => parse_time(&format!("{digits}:00")),
        length => {
            parse_time(&format!("{}:{}", digits.get(..length - 2)?, digits.get(length - 2..)?))
        }
    };
    size.filter(|it| *it < 16 * 3_600 * MICROS_PER_SECOND)
        .map(|it| if zone.starts_with('-') { -it } else { it })
}

/// Parses `HH:MM` with optional seconds into microseconds.
#[must_use]
pub(super) fn parse_time(text: &str) -> Option<i64> {
    let mut parts = text.split(':');
    let (hours, minutes) = (parts.next()?, parts.next()?);
    let (seconds, rest) = (parts.next().unwrap_or("0"), parts.next());
    let (whole, fraction) = seconds.split_once('.').unwrap_or((seconds, ""));
    let number = |text: &str| -> Option<i64> {
        let is_number = (1..=9).contains(&text.len()) && text.bytes().all(|it| it.is_ascii_digit());
        if is_number { text.parse().ok() } else { None }
    };
    let (hours, minutes, whole) = (number(hours)?, number(minutes)?, number(whole)?);
    if rest.is_some() || minutes > 59 || whole > 60 {
        return None;
    }
    Some((hours * 3_600 + minutes * 60 + whole) * MICROS_PER_SECOND + parse_fraction(fraction)?)
}

/// Parses fractional digits, rounded to millionths.
#[must_use]
pub(super) fn parse_fraction(digits: &str) -> Option<i64> {
    if !digits.bytes().all(|it| it.is_ascii_digit()) {
        return None;
    }
    let mut all = 0;
    for pos in 0..7 {
        all = all * 10 + digits.as_bytes().get(pos).map_or(0, |it| i64::from(it - b'0'));
    }
    Some((all + 5) / 10)
}

#[cfg(test)]
mod tests {
    use super::{DAYS, add_months, date_of, day_of};

    #[test]
    fn day_numbers_round_trip_within_the_supported_years() {
        let (first, last) = (DAYS.start as i32, DAYS.end as i32 - 1);
        assert_eq!((date_of(first), date_of(last)), ((1, 1, 1), (9_999, 12, 31)));
        for number in (first..last).step_by(97).chain([last]) {
            let (year, month, day) = date_of(number);
            assert_eq!(day_of(year, month, day), Some(number));
        }
        assert_eq!((day_of(0, 12, 31), day_of(10_000, 1, 1)), (None, None));
        assert_eq!((add_months(first, -1), add_months(last, 1)), (None, None));
        assert_eq!(add_months(30, 1), day_of(2_000, 2, 29));
        assert_eq!(day_of(2_000, 1, 1), Some(0));
        assert_eq!(day_of(2_023, 2, 29), None);
    }
}
