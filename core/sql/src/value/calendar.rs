//! Days and moments of the calendar: dates as days since 2000, moments as microseconds since then, both without a zone.

use alloc::format;
use alloc::string::String;

/// How many microseconds a day has.
pub(super) const DAY: i64 = 86_400_000_000;
/// How many microseconds a second has.
pub(super) const SECOND: i64 = 1_000_000;
/// The days between 1970 and 2000.
pub(super) const EPOCH: i64 = 10_957;

/// The day of a year, a month and a day of it, if there is one; years go from 1 to 9999.
#[must_use]
pub(super) fn day_of(year: i64, month: i64, day: i64) -> Option<i32> {
    let is_there = (1..=9_999).contains(&year) && (1..=12).contains(&month);
    if !is_there || day < 1 || day > length(year, month) {
        return None;
    }
    // Years that begin in March have the odd day at their end (Hinnant).
    let year = year - i64::from(month <= 2);
    let (era, month) = (year.div_euclid(400), (month + 9) % 12);
    let of_era = year - era * 400;
    let of_year = (153 * month + 2) / 5 + day - 1;
    let days = era * 146_097 + of_era * 365 + of_era / 4 - of_era / 100 + of_year;
    i32::try_from(days - 719_468 - EPOCH).ok()
}

/// The year, the month and the day of it.
#[must_use]
pub(super) fn date_of(day: i32) -> (i64, i64, i64) {
    let days = i64::from(day) + EPOCH + 719_468;
    let (era, day) = (days.div_euclid(146_097), days.rem_euclid(146_097));
    let year = (day - day / 1_460 + day / 36_524 - day / 146_096) / 365;
    let of_year = day - (365 * year + year / 4 - year / 100);
    let month = (5 * of_year + 2) / 153;
    let day = of_year - (153 * month + 2) / 5 + 1;
    let month = if month < 10 { month + 3 } else { month - 9 };
    (year + era * 400 + i64::from(month <= 2), month, day)
}

/// How many days a month has.
#[must_use]
pub(super) fn length(year: i64, month: i64) -> i64 {
    match month {
        2 if year % 4 == 0 && (year % 100 != 0 || year % 400 == 0) => 29,
        2 => 28,
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    }
}

/// Whether a moment lies in the years that there are.
#[must_use]
pub(super) fn is_known(moment: i64) -> bool {
    let day = |year, month, day| day_of(year, month, day).map_or(0, i64::from);
    (day(1, 1, 1) * DAY..(day(9_999, 12, 31) + 1) * DAY).contains(&moment)
}

/// A date as a text.
#[must_use]
pub(super) fn date_text(day: i32) -> String {
    let (year, month, day) = date_of(day);
    format!("{year:04}-{month:02}-{day:02}")
}

/// A moment as a text.
#[must_use]
pub(super) fn moment_text(moment: i64) -> String {
    let day = i32::try_from(moment.div_euclid(DAY)).unwrap_or(i32::MAX);
    format!("{} {}", date_text(day), clock_text(moment.rem_euclid(DAY)))
}

/// Hours, minutes and seconds; these have a fraction if they need one.
#[must_use]
pub(super) fn clock_text(micros: i64) -> String {
    let (seconds, rest) = (micros / SECOND, micros % SECOND);
    let (hours, minutes, seconds) = (seconds / 3_600, seconds / 60 % 60, seconds % 60);
    let text = format!("{hours:02}:{minutes:02}:{seconds:02}");
    if rest == 0 { text } else { text + format!(".{rest:06}").trim_end_matches('0') }
}

/// The moment that a text means: a date, perhaps with a time behind it. As in PostgreSQL, a type without a zone ignores an
/// offset.
#[must_use]
pub(super) fn moment(text: &str, is_zoned: bool) -> Option<i64> {
    let (day, clock, offset) = day_and_clock(text)?;
    Some(i64::from(day) * DAY + clock - if is_zoned { offset } else { 0 })
        .filter(|it| is_known(*it))
}

/// The day that a text means, the time of it, and how far that is ahead of UTC.
#[must_use]
pub(super) fn day_and_clock(text: &str) -> Option<(i32, i64, i64)> {
    let text = text.trim();
    let (date, time) = match text.find([' ', 'T']) {
        Some(at) => (&text[..at], text[at + 1..].trim()),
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
    let time = if time.is_empty() { 0 } else { clock(time).filter(|it| *it <= DAY)? };
    Some((day, time, offset(zone.trim())?))
}

/// An offset from UTC in microseconds: `Z`, `+02`, `-0330` or `+05:45`.
fn offset(zone: &str) -> Option<i64> {
    if ["", "z", "utc", "gmt"].iter().any(|it| zone.eq_ignore_ascii_case(it)) {
        return Some(0);
    }
    let digits = zone.strip_prefix('+').or(zone.strip_prefix('-'))?;
    let size = match digits.len() {
        _ if digits.contains(':') => clock(digits),
        0..3 => clock(&format!("{digits}:00")),
        length => clock(&format!("{}:{}", digits.get(..length - 2)?, digits.get(length - 2..)?)),
    };
    size.filter(|it| *it < 16 * 3_600 * SECOND)
        .map(|it| if zone.starts_with('-') { -it } else { it })
}

/// Hours, minutes and perhaps seconds, in microseconds.
#[must_use]
pub(super) fn clock(text: &str) -> Option<i64> {
    let mut parts = text.split(':');
    let (hours, minutes) = (parts.next()?, parts.next()?);
    let (seconds, rest) = (parts.next().unwrap_or("0"), parts.next());
    let (whole, part) = seconds.split_once('.').unwrap_or((seconds, ""));
    let number = |text: &str| -> Option<i64> {
        let is_number = (1..=9).contains(&text.len()) && text.bytes().all(|it| it.is_ascii_digit());
        if is_number { text.parse().ok() } else { None }
    };
    let (hours, minutes, whole) = (number(hours)?, number(minutes)?, number(whole)?);
    if rest.is_some() || minutes > 59 || whole > 60 {
        return None;
    }
    Some((hours * 3_600 + minutes * 60 + whole) * SECOND + millionths(part)?)
}

/// The digits behind a point as millionths, the seventh rounded.
#[must_use]
pub(super) fn millionths(digits: &str) -> Option<i64> {
    if !digits.bytes().all(|it| it.is_ascii_digit()) {
        return None;
    }
    let mut all = 0;
    for at in 0..7 {
        all = all * 10 + digits.as_bytes().get(at).map_or(0, |it| i64::from(it - b'0'));
    }
    Some((all + 5) / 10)
}

#[cfg(test)]
mod tests {
    use super::{date_of, day_of, length};

    #[test]
    fn every_day_has_its_date() {
        let mut day = day_of(1, 1, 1).expect("the first day");
        for year in 1..=9_999 {
            for month in 1..=12 {
                for at in 1..=length(year, month) {
                    assert_eq!(
                        (day_of(year, month, at), date_of(day)),
                        (Some(day), (year, month, at))
                    );
                    day += 1;
                }
            }
        }
        assert_eq!(day_of(2_000, 1, 1), Some(0));
        assert_eq!(day_of(2_023, 2, 29), None);
    }
}
