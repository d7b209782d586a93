//! Parses the options and values that the `disk`, `node` and `link` commands have in common.
//!
//! Every value may be `none`, which switches its effect off: no delay, no loss or no limit.

use super::MILLIONTHS_PER_HUNDREDTH;
use crate::scenario::aliases;
use alloc::format;
use alloc::vec::Vec;
use shardlab_base::text::quantity::{Unit, parse_quantity};
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::{DelayDistribution, Duration};

/// A slowdown of 10,000 times.
const MAX_SLOWDOWN_PERCENT: i64 = 1_000_000;

/// The next token, with `disk` and `node` option aliases resolved.
pub(super) fn peek_option<'t>(reader: &Reader<'_, 't>) -> &'t str {
    aliases::resolve(aliases::HARDWARE_OPTIONS, reader.peek_text())
}

/// Parses an option, rejecting it if the statement already set the same property.
pub(super) fn parse_unique_option<'t>(
    reader: &mut Reader<'_, 't>,
    options: &[&str],
    seen: &mut Vec<&'t str>,
) -> ParseResult<&'t str> {
    let word = match peek_option(reader) {
        option if options.contains(&option) => {
            reader.next_token();
            option
        }
        _ => reader.one_of(options)?,
    };
    // These options set the same property as another one, so the two conflict.
    let property = match word {
        "single" => "group-commit",
        "honest" => "lie",
        "full" => "size",
        other => other,
    };
    if seen.contains(&property) {
        return reader.fail(format!("option `{word}` repeats or conflicts with an earlier option"));
    }
    seen.push(property);
    Ok(word)
}

pub(super) fn parse_delay(
    reader: &mut Reader<'_, '_>,
    expected: &str,
) -> ParseResult<DelayDistribution> {
    if reader.accept("none") {
        Ok(DelayDistribution::Constant(Duration::ZERO))
    } else {
        reader.distribution(expected)
    }
}

pub(super) fn parse_fraction_ppm(reader: &mut Reader<'_, '_>, expected: &str) -> ParseResult<u32> {
    if reader.accept("none") { Ok(0) } else { reader.fraction(expected) }
}

/// Parses a rate in bytes per second. `none` yields 0, which means unlimited.
pub(super) fn parse_bandwidth(reader: &mut Reader<'_, '_>, expected: &str) -> ParseResult<u64> {
    if reader.accept("none") { Ok(0) } else { reader.byte_rate(expected) }
}

/// Parses a slowdown as a percentage of the normal time: `5x` is 500 and `none` is 100.
pub(super) fn parse_slowdown_percent(reader: &mut Reader<'_, '_>) -> ParseResult<u32> {
    if reader.accept("none") {
        return Ok(100);
    }
    let word = reader.word("a slowdown factor, such as `5x`")?;
    let factor = parse_quantity(word.trim_suffix('x'));
    match factor.map(|factor| (factor.unit, factor.millionths / MILLIONTHS_PER_HUNDREDTH as i64)) {
        Some((Unit::Unitless, hundredths @ 1..=MAX_SLOWDOWN_PERCENT)) => Ok(hundredths as u32),
        _ => reader.expected("a slowdown factor, such as `5x`"),
    }
}
