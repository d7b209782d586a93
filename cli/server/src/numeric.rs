//! Converts NUMERIC values between text and PostgreSQL's binary format.
//!
//! The format is a sequence of 16-bit words: a header, then digits in base 10,000. The header has
//! the digit count, the weight, the sign and the scale. The weight is the power of 10,000 by which
//! the first digit is multiplied, and the scale is the number of decimal places to display.
//!
//! For example, 12345.678 is grouped from the decimal point as `0001 2345 . 6780`. Its digits are
//! 1, 2345 and 6780, its weight is 1 and its scale is 3.

use crate::binary::{invalid, take};
use bytes::{BufMut, BytesMut};
use shardlab_sql::SqlResult;

/// The sign words of finite numbers. Zero counts as positive.
const POSITIVE: u16 = 0;
const NEGATIVE: u16 = 0x4000;
/// The values that have no digits and are identified by their sign word alone.
const SPECIAL_SIGNS: [(&str, u16); 3] =
    [("NaN", 0xc000), ("Infinity", 0xd000), ("-Infinity", 0xf000)];

/// Appends the binary form of `text`, which must be a decimal number without an exponent or one of
/// the special values.
pub(crate) fn encode(output: &mut BytesMut, text: &str) {
    let special = SPECIAL_SIGNS.iter().find(|(name, _)| *name == text);
    let (sign, magnitude) = match (special, text.strip_prefix('-')) {
        (Some((_, sign)), _) => (*sign, ""),
        (None, Some(magnitude)) => (NEGATIVE, magnitude),
        (None, None) => (POSITIVE, text),
    };
    let (whole, fraction) = magnitude.split_once('.').unwrap_or((magnitude, ""));
    // Pad both sides of the point with zeros, so that every four characters form one digit.
    let whole_width = whole.len().next_multiple_of(4);
    let fraction_width = fraction.len().next_multiple_of(4);
    let padded = format!("{whole:0>whole_width$}{fraction:0<fraction_width$}");
    let to_digit =
        |chunk: &[u8]| chunk.iter().fold(0, |sum, byte| sum * 10 + u16::from(byte - b'0'));
    let mut digits: Vec<u16> =
        padded.as_bytes().chunks(4).map(to_digit).skip_while(|digit| *digit == 0).collect();
    // Without its leading zeros, a number with `n` digits before the point has the weight `n - 1`.
    // For 0.00005, which is `0000 5000` after the point, `n` is -1.
    let digits_before_point = digits.len() as i16 - fraction_width as i16 / 4;
    let weight = if digits.is_empty() { 0 } else { digits_before_point - 1 };
    // Trailing zeros are implied by the weight.
    while digits.pop_if(|digit| *digit == 0).is_some() {}
    let header = [digits.len() as u16, weight as u16, sign, fraction.len() as u16];
    header.into_iter().chain(digits).for_each(|word| output.put_u16(word));
}

/// Consumes one binary NUMERIC from `input` and returns it as text, possibly with leading zeros.
pub(crate) fn decode(input: &mut &[u8]) -> SqlResult<String> {
    let mut next = || take(input).map(u16::from_be_bytes);
    let count = next()?;
    let weight = i32::from(next()? as i16);
    let sign = next()?;
    let scale = next()?;
    let digits = (0..count).map(|_| next()).collect::<SqlResult<Vec<u16>>>()?;
    if let Some((text, _)) = SPECIAL_SIGNS.iter().find(|(_, special)| *special == sign) {
        return Ok((*text).into());
    }
    if !matches!(sign, POSITIVE | NEGATIVE) || digits.iter().any(|digit| *digit > 9_999) {
        return Err(invalid());
    }
    // A few bytes can claim a huge weight or scale, so bound the text before building it.
    let max_digits = shardlab_sql::limits::MAX_NUMERIC_DIGITS as i32;
    if (4 * weight).max(scale.into()) > max_digits {
        return Err(crate::response::unsupported(format_args!(
            "a numeric of over {max_digits} digits"
        )));
    }
    // Formats the digit for a given power of 10,000. Digits that were not sent are zero.
    let digit = |exponent: i32| {
        let digit = usize::try_from(weight - exponent).ok().and_then(|index| digits.get(index));
        format!("{:04}", digit.unwrap_or(&0))
    };
    let whole: String = (0..=weight.max(0)).rev().map(digit).collect();
    let fraction: String = (1..=scale.div_ceil(4)).map(|place| digit(-i32::from(place))).collect();
    let sign = if sign == NEGATIVE { "-" } else { "" };
    Ok(format!("{sign}{whole}.{}", &fraction[..scale.into()]))
}
