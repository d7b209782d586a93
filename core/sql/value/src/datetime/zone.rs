//! Parses time zones: abbreviations such as `cet`, IANA names such as `europe/paris`, and offsets.
//!
//! Offsets follow two opposite conventions. ISO 8601 counts eastward, so `+03` is three hours ahead
//! of UTC. POSIX counts westward, so `utc+3` is three hours behind. The results here are always in
//! microseconds east of UTC.

use super::InputError::{InvalidFormat, OffsetOverflow, Unsupported};
use super::calendar::{MICROS_PER_MINUTE, MICROS_PER_SECOND};
use super::lexer::{parse_integer, skip};
use super::{InputResult, Zone};
use crate::{SqlError, SqlResult, SqlState, Type};
use alloc::format;
use alloc::vec::Vec;

/// Offsets in minutes, with the common abbreviations that PostgreSQL gives that fixed meaning.
const ABBREVIATIONS: [(i64, &str); 22] = [
    (0, "utc z gmt ut uct zulu wet etc/utc etc/gmt universal"),
    (-600, "hst"),
    (-540, "akst"),
    (-480, "pst akdt"),
    (-420, "mst pdt"),
    (-360, "cst mdt"),
    (-300, "est cdt"),
    (-240, "ast edt"),
    (-210, "nst"),
    (-180, "adt brt"),
    (60, "cet bst met mez wat"),
    (120, "cest eet ist mest mesz sast"),
    (180, "eest eat idt"),
    (300, "pkt"),
    (420, "ict"),
    (480, "awst hkt myt pht"),
    (540, "jst kst"),
    (570, "acst"),
    (600, "aest"),
    (660, "aedt"),
    (720, "nzst"),
    (780, "nzdt"),
];

/// Parses the `h`, `hmm`, `h:m` or `h:m:s` that follows the sign of an ISO 8601 offset.
pub(super) fn parse_offset(text: &str) -> InputResult<i64> {
    let parts = text.split(':').map(parse_integer).collect::<InputResult<Vec<_>>>()?;
    let parts = match parts[..] {
        [digits] if text.len() > 2 => (digits / 100, digits % 100, 0),
        [hours] => (hours, 0, 0),
        [hours, minutes] => (hours, minutes, 0),
        [hours, minutes, seconds] => (hours, minutes, seconds),
        _ => return Err(InvalidFormat),
    };
    // PostgreSQL accepts offsets of less than 16 hours.
    let (hours @ 0..16, minutes @ 0..60, seconds @ 0..60) = parts else {
        return Err(OffsetOverflow);
    };
    Ok((hours * 3_600 + minutes * 60 + seconds) * MICROS_PER_SECOND)
}

/// Resolves a lower-case abbreviation, name or POSIX offset, which counts westward as in `utc+3`.
pub(super) fn parse_zone(name: &str) -> InputResult<Zone> {
    let known = ABBREVIATIONS.iter().find(|(_, names)| names.split(' ').any(|known| known == name));
    if let Some((minutes, _)) = known {
        return Ok(Zone::Fixed(minutes * MICROS_PER_MINUTE));
    }
    if let Some(zone) = Zone::from_database(name) {
        return Ok(zone);
    }

    // A POSIX offset is any letters, an optional sign, and hours of one or two digits.
    let offset = &name[skip(name, 0, u8::is_ascii_alphabetic, "")..];
    let digits = offset.trim_prefix(['+', '-']);
    match (skip(digits, 0, u8::is_ascii_digit, ""), parse_offset(digits)) {
        (1 | 2, Ok(micros)) => {
            Ok(Zone::Fixed(if offset.starts_with('-') { micros } else { -micros }))
        }
        _ => Err(Unsupported("time zones other than IANA names, offsets and common abbreviations")),
    }
}

/// Resolves the zone of `AT TIME ZONE` or a similar argument. A bare offset counts westward.
pub fn resolve_zone(name: &str) -> SqlResult<Zone> {
    parse_zone(&name.to_ascii_lowercase()).map_err(|error| error.describe(name, Type::TimestampTz))
}

/// Like `resolve_zone`, except that a bare offset needs a sign and counts eastward.
pub fn resolve_iso_zone(name: &str) -> SqlResult<Zone> {
    let offset = match name.split_at_checked(1) {
        Some(("+", digits)) => parse_offset(digits),
        Some(("-", digits)) => parse_offset(digits).map(|offset| -offset),
        _ if name.starts_with(char::is_numeric) => Err(InvalidFormat),
        _ => return resolve_zone(name),
    };
    offset.map(Zone::Fixed).map_err(|_| {
        SqlError::new(SqlState::InvalidParameterValue, format!("invalid time zone \"{name}\""))
    })
}
