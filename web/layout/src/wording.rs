//! Rewrites the engine's sentences for the screen.
//!
//! The engine describes events and verdicts in the notation of a scenario: exact times such as
//! `2.758303s`, and short names such as `s0` and `g1`. That suits the command line, whose output is
//! pasted back into scenarios, but is hard to read. A view therefore passes each text that comes
//! from the engine through [`readable`], which replaces whole words:
//!
//! ```text
//! g2 held s0 for 2.758303s, 18432 B    becomes    Group 2 held Shard 0 for 2.76 s, 18.4 kB
//! ```
//!
//! Quoted text, objects in braces and parts of longer words, such as the key `user:s1`, are the
//! user's data and stay as they are. Scenario source and SQL are shown as code, and must not be
//! rewritten at all.

use crate::unit;

/// The letter that abbreviates a noun in a scenario, as `s` does in `s0`.
struct Abbreviation {
    letter: char,
    noun: &'static str,
}

const ABBREVIATIONS: [Abbreviation; 2] =
    [Abbreviation { letter: 's', noun: "Shard" }, Abbreviation { letter: 'g', noun: "Group" }];

/// Converts the first letter to upper case, as at the start of a sentence or a person's name.
#[must_use]
pub fn capitalize(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().into_iter().flat_map(char::to_uppercase).chain(letters).collect()
}

/// Rounds the times and sizes in a text, and spells out the names of shards and groups. Applying
/// the function to its own result changes nothing.
#[must_use]
pub fn readable(text: &str) -> String {
    let mut output = String::with_capacity(text.len());
    let mut rest = text;
    while !rest.is_empty() {
        let (token, after) = rest.split_at(token_length(rest));
        rest = after;
        if let Some(name) = full_name(token) {
            remove_repeated_noun(&mut output, &name);
            output += &name;
        } else if let Some(rounded) = rounded_quantity(token) {
            output += &rounded;
        } else if let Some((bytes, after_unit)) = parse_decimal(token).zip(strip_byte_unit(rest))
            && bytes >= 1e3
        {
            output += &unit::bytes(bytes);
            rest = after_unit;
        } else {
            output += token;
        }
    }
    output
}

/// Adds thousands separators to the integers in a text, all of which must be amounts and not IDs.
#[must_use]
pub fn group_digits(text: &str) -> String {
    let mut output = String::with_capacity(text.len());
    let mut rest = text;
    while !rest.is_empty() {
        let (token, after) = rest.split_at(token_length(rest));
        rest = after;
        match token.parse::<u64>() {
            Ok(amount) if !token.starts_with('0') => output += &unit::with_commas(amount),
            _ => output += token,
        }
    }
    output
}

/// The length in bytes of the quotation, object, word or other character with which `text` begins.
fn token_length(text: &str) -> usize {
    let Some(first) = text.chars().next() else { return 0 };
    let opening = first.len_utf8();
    let closing = match first {
        '"' | '\'' | '`' => first,
        '“' => '”',
        // Objects nest, and a long one may have been cut off before its end.
        '{' => return text.rfind('}').map_or(text.len(), |closing| closing + 1),
        _ if first.is_alphanumeric() => return word_length(text),
        _ => return opening,
    };
    text[opening..].find(closing).map_or(opening, |quoted| opening + quoted + closing.len_utf8())
}

/// Punctuation between two letters or digits belongs to the word, as in `2.5ms` and `user:17`.
fn word_length(text: &str) -> usize {
    let ends_word = |&(index, character): &(usize, char)| {
        let following = &text[index + character.len_utf8()..];
        let is_joiner =
            ".,:-–_/@#'".contains(character) && following.starts_with(char::is_alphanumeric);
        !character.is_alphanumeric() && !is_joiner
    };
    text.char_indices().find(ends_word).map_or(text.len(), |(index, _)| index)
}

/// Spells out `s0`, `g1's` or the range `s0–7`.
fn full_name(word: &str) -> Option<String> {
    let Abbreviation { letter, noun } =
        ABBREVIATIONS.iter().find(|abbreviation| word.starts_with(abbreviation.letter))?;
    let suffix = word.strip_prefix(*letter)?;
    let mut numbers = suffix.trim_end_matches("'s").split('–');
    let plural = if suffix.contains('–') { "s" } else { "" };
    numbers.all(|number| number.parse::<u32>().is_ok()).then(|| format!("{noun}{plural} {suffix}"))
}

/// Keeps "shard s0" from becoming "shard Shard 0".
fn remove_repeated_noun(output: &mut String, name: &str) {
    let previous_word = output.split_inclusive(' ').next_back().unwrap_or_default();
    let noun = name.split_inclusive(' ').next().unwrap_or_default();
    if previous_word.eq_ignore_ascii_case(noun) {
        output.truncate(output.len() - noun.len());
    }
}

/// Rounds a number that is joined to its unit, such as `2.758303s`.
fn rounded_quantity(word: &str) -> Option<String> {
    let (number, unit_name) = word.split_at(word.find(char::is_alphabetic)?);
    let value = parse_decimal(number)?;
    match unit_name {
        "us" | "ms" | "s" if value == 0.0 => Some("0 s".to_owned()),
        "us" => Some(unit::time(value)),
        "ms" => Some(unit::time(value * 1e3)),
        "s" => Some(unit::time(value * 1e6)),
        "B" | "B/s" => Some(unit::format_value(value, unit_name)),
        "kB" | "MB" | "GB" | "kB/s" | "MB/s" => {
            Some(format!("{} {unit_name}", unit::significant(value)))
        }
        _ => None,
    }
}

fn parse_decimal(word: &str) -> Option<f64> {
    let is_decimal = word.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'.' | b','));
    is_decimal.then(|| word.replace(',', "").parse().ok()).flatten()
}

/// The text after a leading ` B` or ` bytes`.
fn strip_byte_unit(text: &str) -> Option<&str> {
    let rest = text.strip_prefix(" bytes").or_else(|| text.strip_prefix(" B"))?;
    (!rest.starts_with(|next: char| next.is_alphanumeric() || next == '-')).then_some(rest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rounds_quantities_and_spells_out_names() {
        for (engine, screen) in [
            ("prepared for 2.758303s so far", "prepared for 2.76 s so far"),
            ("from 0s to 12.041ms.", "from 0 s to 12 ms."),
            ("latency 950us..1500ms", "latency 950 µs..1.5 s"),
            ("s3 for g2: 18432 B at 50000 B/s", "Shard 3 for Group 2: 18.4 kB at 50 kB/s"),
            ("n1's copy of shard s0 is g4's", "n1's copy of Shard 0 is Group 4's"),
            ("(s0–7)", "(Shards 0–7)"),
        ] {
            assert_eq!(readable(engine), screen);
            assert_eq!(readable(screen), screen);
        }
    }

    #[test]
    fn groups_the_digits_of_bare_integers() {
        assert_eq!(group_digits("total unchanged at 24000"), "total unchanged at 24,000");
        let others = "user:1234 '5000' 0.12345 0042 1,000";
        assert_eq!(group_digits(others), others);
    }

    #[test]
    fn keeps_data_and_other_words() {
        for text in [
            "put user:s1 \"g1\" 's2' `move s0 to g1` “p99 < 1500ms”",
            "G1c on n1, sha256, s, s1x, 2000 B-trees, 1e5s, 1.2.3s",
            "{ g1: { s0: 1 }, g2: [] }",
            "{ g3: 1, s1: …",
            "an unclosed “quote, größe, 12 bytes",
            "",
        ] {
            assert_eq!(readable(text), text);
        }
    }
}
