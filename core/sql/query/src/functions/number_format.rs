//! `to_char` for numbers, in the C locale (section 9.8 of the PostgreSQL manual).
//!
//! A template such as `9,990.00` is a sequence of *patterns* and literal characters. Formatting
//! takes three steps. The template is parsed, which counts its digits on each side of the point.
//! The number is rounded to that many decimals and printed. Then a `Writer` walks the template, and
//! fills each digit pattern with the corresponding digit, or with padding where the number is
//! shorter. For example, `to_char(-12.5, '9990.00')` is two spaces followed by `-12.50`.
//!
//! | Pattern | Output |
//! | --- | --- |
//! | `9` | a digit, or a space instead of a leading zero |
//! | `0` | a digit, even if it is a leading zero |
//! | `.` or `D` | the decimal point |
//! | `,` or `G` | a group separator, if a digit precedes it |
//! | `S` | `+` or `-`, next to the number |
//! | `MI`, `PL`, `SG` | a minus, a plus or either sign, at this place |
//! | `PR` | angle brackets around a negative number |
//! | `L` | the currency symbol, which is a space in the C locale |
//! | `FM` | nothing; it turns off padding and trailing zeros |

use super::args::Args;
use super::{BIGINT, Builtin, FLOAT8, INT, NUMERIC, Param, TEXT, text};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::limits::{MAX_NUMERIC_DIGITS, MAX_TEMPLATE_BYTES};
use shardlab_sql_value::{Dialect, RoundingMode, SqlError, SqlResult, SqlState, Type, Value, cast};

pub(super) static BUILTINS: &[Builtin] = &[
    Builtin::scalar("to_char", &[INT, TEXT], TEXT, format_exact),
    Builtin::scalar("to_char", &[BIGINT, TEXT], TEXT, format_exact),
    Builtin::scalar("to_char", &[NUMERIC, TEXT], TEXT, format_exact),
    Builtin::scalar("to_char", &[FLOAT8, TEXT], TEXT, |args| format_float(args, f64::DIGITS)),
    Builtin::scalar("to_char", &[Param::Of(Type::Float4), TEXT], TEXT, |args| {
        format_float(args, f32::DIGITS)
    }),
];

/// All of PostgreSQL's patterns, so that those we lack are refused instead of copied as literals.
/// The first match wins, so `S` must follow `SG` and `SP`.
const PATTERNS: [&str; 20] = [
    "9", "0", ".", ",", "D", "G", "L", "FM", "MI", "PL", "PR", "SG", "SP", "S", "B", "C", "EEEE",
    "RN", "TH", "V",
];

/// Written for a position that has no digit left, which happens when `format_float` drops decimals.
/// PostgreSQL copies the NUL that ends its C string there, so the result is cut off at this byte.
const END_MARKER: u8 = 0;

/// One element of a template. A pattern is one of `PATTERNS`.
enum Item {
    Pattern(&'static str),
    Literal(char),
}

/// A pattern that shows the sign. A template has at most one.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Sign {
    /// `S`, which moves next to the digits.
    Anchored,
    /// `MI`.
    Minus,
    /// `PL`.
    Plus,
    /// `SG`.
    Either,
    /// `PR`.
    Brackets,
}

impl Sign {
    fn from_pattern(pattern: &str) -> Option<Self> {
        match pattern {
            "S" => Some(Self::Anchored),
            "MI" => Some(Self::Minus),
            "PL" => Some(Self::Plus),
            "SG" => Some(Self::Either),
            "PR" => Some(Self::Brackets),
            _ => None,
        }
    }
}

/// A parsed template, with what the writer must know before it reaches the items.
#[derive(Default)]
struct Template {
    items: Vec<Item>,
    integer_digits: usize,
    fraction_digits: usize,
    has_point: bool,
    /// FM: omit padding and trailing zeros.
    is_compact: bool,
    /// The first integer position that shows a leading zero.
    first_zero: Option<usize>,
    /// The number of digit positions up to and including the last `0`.
    zeros_end: usize,
    /// Without a sign pattern, a minus or a space precedes the first digit.
    sign: Option<Sign>,
    /// The number of integer digits that precede the sign pattern.
    digits_before_sign: usize,
}

impl Template {
    /// Text in double quotes is literal, even if it looks like a pattern.
    fn parse(source: &str) -> SqlResult<Self> {
        if source.len() > MAX_TEMPLATE_BYTES {
            let message = format!("format is longer than {MAX_TEMPLATE_BYTES} bytes");
            return Err(SqlError::new(SqlState::OutOfMemory, message));
        }
        let mut template = Self::default();
        let mut chars = source.chars();
        let mut is_quoted = false;
        loop {
            let rest = chars.as_str();
            let is_next = |pattern: &&str| {
                rest.starts_with(pattern) || rest.starts_with(&pattern.to_lowercase())
            };
            if !is_quoted && let Some(pattern) = PATTERNS.into_iter().find(is_next) {
                template.add_pattern(pattern)?;
                chars = rest[pattern.len()..].chars();
                continue;
            }
            match chars.next() {
                None => return Ok(template),
                Some('"') => is_quoted = !is_quoted,
                Some('\\') if is_quoted || rest.starts_with("\\\"") => {
                    template.items.push(Item::Literal(chars.next().unwrap_or('\\')));
                }
                Some(ch) => template.items.push(Item::Literal(ch)),
            }
        }
    }

    fn add_pattern(&mut self, pattern: &'static str) -> SqlResult<()> {
        let error = |message| Err(SqlError::new(SqlState::SyntaxError, message));
        match pattern {
            "9" | "0" if self.sign == Some(Sign::Brackets) => {
                return error("digits must be ahead of \"PR\"");
            }
            "9" | "0" if self.has_point => self.fraction_digits += 1,
            "9" | "0" => self.integer_digits += 1,
            "." | "D" if self.has_point => return error("multiple decimal points"),
            "." | "D" => self.has_point = true,
            "FM" => self.is_compact = true,
            "S" | "MI" | "PL" | "SG" | "PR" if self.sign.is_none() => {
                self.sign = Sign::from_pattern(pattern);
                self.digits_before_sign = self.integer_digits;
            }
            "," | "G" | "L" => {}
            _ => return Err(unsupported(format_args!("\"{pattern}\" in this to_char format"))),
        }
        if self.integer_digits.max(self.fraction_digits) > MAX_NUMERIC_DIGITS {
            return Err(unsupported(format_args!("to_char with over {MAX_NUMERIC_DIGITS} digits")));
        }
        if pattern == "0" {
            self.zeros_end = self.integer_digits + self.fraction_digits;
            if self.first_zero.is_none() && !self.has_point {
                self.first_zero = Some(self.zeros_end - 1);
            }
        }
        self.items.push(Item::Pattern(pattern));
        Ok(())
    }
}

fn format_exact(args: &[Value]) -> SqlResult<Value> {
    let template = Template::parse(args.text(1)?)?;
    let number =
        args.decimal(0)?.rounded(template.fraction_digits as i64, RoundingMode::Nearest)?;
    Writer::new(&template, &number.to_string()).write()
}

/// Shows no more than `precision` significant digits, by dropping decimals from the template.
fn format_float(args: &[Value], precision: u32) -> SqlResult<Value> {
    let mut template = Template::parse(args.text(1)?)?;
    let number = [cast(&args[0], Type::Real, Dialect::Postgres)?].float(0)?;
    if !number.is_finite() {
        return Err(unsupported("to_char of NaN or infinity"));
    }
    let available = (precision as usize).saturating_sub(format!("{:.0}", number.abs()).len());
    template.fraction_digits = template.fraction_digits.min(available);
    Writer::new(&template, &format!("{number:.*}", template.fraction_digits)).write()
}

/// Writes one number by a template. A *position* is a digit or the decimal point of the template.
struct Writer<'t> {
    template: &'t Template,
    is_negative: bool,
    /// The magnitude, with its decimal point.
    digits: Vec<u8>,
    /// The number of positions before the first digit.
    padding: usize,
    /// With FM, the index in `digits` after which zeros are omitted.
    last_shown: Option<usize>,
    /// Whether the sign, or the space for it, is still to be written before the first digit.
    needs_leading_sign: bool,
    /// Whether the latest position showed a digit, so that a group separator is shown too.
    follows_digit: bool,
    /// The index of the next position.
    position: usize,
    output: String,
}

impl<'t> Writer<'t> {
    fn new(template: &'t Template, number: &str) -> Self {
        let mut digits = number.trim_start_matches('-').to_string();
        let integer_digits = digits.find('.').unwrap_or(digits.len());
        // A number that does not fit is shown as `###.##`.
        if integer_digits > template.integer_digits {
            digits =
                "#".repeat(template.integer_digits) + "." + &"#".repeat(template.fraction_digits);
        }
        let padding = template.integer_digits.saturating_sub(integer_digits);
        // FM drops the zeros at the end of the fraction, except those that a `0` pattern asks for.
        // For example, 1.5 is `1.5` under `FM9.999`, and `1.500` under `FM9.990`.
        let drops_zeros = template.is_compact && template.has_point && digits.contains('.');
        let last_shown = drops_zeros.then(|| {
            let last_nonzero = digits.trim_end_matches('0').len() - 1;
            // `zeros_end` is a count of digits. It serves as the index of the last of them, because
            // the point takes up an index too.
            let last_required = template.zeros_end.saturating_sub(padding);
            last_required.clamp(last_nonzero, digits.len() - 1)
        });
        let needs_leading_sign = match template.sign {
            // An `S` after all the integer digits follows the number instead.
            Some(Sign::Anchored) => template.digits_before_sign < template.integer_digits,
            // These show the minus at their own place.
            Some(Sign::Minus | Sign::Either) => false,
            Some(Sign::Plus | Sign::Brackets) | None => true,
        };
        Self {
            template,
            is_negative: number.starts_with('-'),
            digits: digits.into_bytes(),
            padding,
            last_shown,
            needs_leading_sign,
            follows_digit: false,
            position: 0,
            output: String::new(),
        }
    }

    fn write(mut self) -> SqlResult<Value> {
        for item in &self.template.items {
            match item {
                Item::Literal(ch) => self.output.push(*ch),
                Item::Pattern("FM" | "S" | "PR") => {}
                Item::Pattern("L") => self.output.push(' '),
                Item::Pattern("," | "G") => self.write_or_pad(self.follows_digit, ','),
                Item::Pattern("MI") => self.write_or_pad(self.is_negative, '-'),
                Item::Pattern("PL") => self.write_or_pad(!self.is_negative, '+'),
                Item::Pattern("SG") => self.write_sign(),
                Item::Pattern(pattern) => {
                    self.write_position(pattern);
                    self.position += 1;
                    self.write_trailing_sign();
                }
            }
        }
        text(self.output.split(char::from(END_MARKER)).next().unwrap_or_default())
    }

    /// Writes `ch` if it is shown, and otherwise a space, which FM omits.
    fn write_or_pad(&mut self, is_shown: bool, ch: char) {
        if is_shown {
            self.output.push(ch);
        } else if !self.template.is_compact {
            self.output.push(' ');
        }
    }

    fn write_sign(&mut self) {
        self.output.push(if self.is_negative { '-' } else { '+' });
    }

    /// Writes the digit or the decimal point at the current position, preceded by the sign if it is
    /// the first to be shown.
    fn write_position(&mut self, pattern: &str) {
        let template = self.template;
        // The index in `digits`, or `None` within the padding.
        let index = self.position.checked_sub(self.padding);
        let digit =
            index.map_or(b'0', |index| self.digits.get(index).copied().unwrap_or(END_MARKER));
        // This is the zero of `0.5`, in a template with decimals and no `0` before the point.
        let is_lone_zero = index == Some(0)
            && digit == b'0'
            && template.first_zero.is_none()
            && template.fraction_digits > 0;
        let is_shown = match index {
            // Padding shows as zeros from the first `0` pattern on.
            None => template.first_zero.is_some_and(|first_zero| first_zero <= self.position),
            // The lone zero is dropped, unless FM ends the number at the point, whose index is 1.
            Some(_) if is_lone_zero => self.last_shown == Some(1),
            // Any other digit is shown, unless it is a trailing zero that FM drops.
            Some(index) => pattern == "0" || self.last_shown.is_none_or(|last| index <= last),
        };
        if is_shown && core::mem::take(&mut self.needs_leading_sign) {
            match template.sign {
                Some(Sign::Anchored) => self.write_sign(),
                Some(Sign::Brackets) => self.write_or_pad(self.is_negative, '<'),
                _ => self.write_or_pad(self.is_negative, '-'),
            }
        }
        self.write_or_pad(is_shown, digit.into());
        self.follows_digit = is_shown && !is_lone_zero && digit != b'.';
    }

    /// After the last position, writes the sign if the template puts it there.
    fn write_trailing_sign(&mut self) {
        let template = self.template;
        let end =
            template.integer_digits + template.fraction_digits + usize::from(template.has_point);
        if self.position != end {
            return;
        }
        match template.sign {
            Some(Sign::Brackets) => self.write_or_pad(self.is_negative, '>'),
            Some(Sign::Anchored) if template.digits_before_sign == template.integer_digits => {
                self.write_sign();
            }
            _ => {}
        }
    }
}
