//! Parameter sweeps: `vary nodes 1 2 4 8` derives one scenario per value. The original still runs
//! as written.

use super::command::Scenario;
use crate::lab::Registry;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::Diagnostic;
use shardlab_base::text::quantity::quantity;
use shardlab_base::text::reader::{Read, Reader};
use shardlab_base::text::token::{Line, Token, TokenKind, lines};

pub const VALUES_MAX: usize = 24;

const SILENT: [&str; 5] = ["title", "summary", "tags", "expect", "vary"];

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VarySpec {
    pub word: String,
    pub values: Vec<String>,
    pub line: u32,
}

fn is_amount(token: &Token<'_>) -> bool {
    token.raw.starts_with(|letter: char| letter.is_ascii_digit())
}

/// A range doubles from its first value to its last: `1..8` is 1 2 4 8.
fn spread(word: &str) -> Vec<String> {
    let parts = || {
        let (low, high) = word.split_once("..")?;
        let (from, to) = (quantity(low)?, quantity(high)?);
        let digits = |word: &str| word.find(|letter: char| !letter.is_ascii_digit());
        let (number, unit) = low.split_at(digits(low).unwrap_or(low.len()));
        let number = number.parse::<u64>().ok().filter(|number| *number > 0)?;
        (from.unit == to.unit && from.millionths < to.millionths)
            .then_some((from, to, number, unit))
    };
    let Some((from, to, number, unit)) = parts() else { return Vec::from([String::from(word)]) };
    let mut values = Vec::new();
    let mut times = 1_i64;
    while values.len() <= VALUES_MAX && from.millionths.saturating_mul(times) < to.millionths {
        values.push(format!("{}{unit}", number.saturating_mul(times as u64)));
        times = times.saturating_mul(2);
    }
    values.extend(word.split_once("..").map(|(_, high)| String::from(high)));
    values
}

pub(super) fn read(reader: &mut Reader<'_, '_>, scenario: &mut Scenario) -> Read<()> {
    let line = reader.line().number;
    reader.take();
    let word = String::from(reader.word("what varies, such as nodes or rate")?);
    let mut values: Vec<String> = Vec::new();
    while let Some(token) = reader.take() {
        if token.raw != "," {
            values.extend(spread(token.raw));
        }
    }
    if values.len() < 2 {
        return reader
            .refuse(format!("Between which values? Write two or more: vary {word} 1 2 4"));
    }
    if values.len() > VALUES_MAX {
        return reader.refuse(format!("At most {VALUES_MAX} values."));
    }
    if scenario.vary.is_some() {
        return reader.refuse(String::from("One quantity varies at a time."));
    }
    scenario.vary = Some(VarySpec { word, values, line });
    Ok(())
}

/// Byte ranges of the parameter's values in the source.
fn places(lines: &[Line<'_>], word: &str) -> Vec<(u32, u32)> {
    let mut places = Vec::new();
    for line in lines {
        let tokens = &line.tokens;
        if tokens.first().is_none_or(|head| SILENT.contains(&head.raw)) {
            continue;
        }
        if word == "rate" {
            let rate = tokens.iter().find(|token| is_amount(token) && token.raw.ends_with("/s"));
            let traffic = tokens.iter().any(|token| token.raw == "traffic");
            places.extend(rate.filter(|_| traffic).map(|token| (token.start, token.end())));
            continue;
        }
        for (at, token) in tokens.iter().enumerate() {
            if token.raw != word || token.kind != TokenKind::Word {
                continue;
            }
            let next = tokens.get(at + 1).filter(|next| next.kind != TokenKind::Mark);
            let before = at.checked_sub(1).map(|at| &tokens[at]).filter(|before| is_amount(before));
            // In `write 200us sync 2ms`, the quantity before `sync` belongs to `write`.
            let taken =
                at > 2 && tokens[at - 2].kind == TokenKind::Word && next.is_some_and(is_amount);
            let value = if taken { next } else { before.or(next) };
            places.extend(value.map(|value| (value.start, value.end())));
        }
    }
    places
}

/// Reports a parameter that does not occur in the scenario.
pub(super) fn check(scenario: &Scenario, lines: &[Line<'_>], problems: &mut Vec<Diagnostic>) {
    let Some(vary) = &scenario.vary else { return };
    let own = lines.iter().find(|line| line.number == vary.line);
    if let Some((line, token)) = own.and_then(|line| Some((line, line.tokens.get(1)?)))
        && places(lines, &vary.word).is_empty()
    {
        let message = format!(
            "Nothing in this text has \"{}\" to vary: it takes the place of a number beside that word, such as 3 nodes or latency 2ms; rate is that of traffic.",
            vary.word
        );
        Reader::new(line, problems).complain((token.start, token.end()), message, None);
    }
}

/// Each value with its scenario source; empty without a sweep.
#[must_use]
pub fn variants(labs: Registry, text: &str) -> Vec<(String, String)> {
    let (scenario, _) = super::parse(labs, text);
    let Some(vary) = scenario.vary else { return Vec::new() };
    let lines = lines(text);
    let places = places(&lines, &vary.word);
    if places.is_empty() {
        return Vec::new();
    }
    // Variants omit the `vary` line.
    let own = lines.iter().position(|line| line.number == vary.line);
    let own = own.map_or((0, 0), |at| {
        let next = lines.get(at + 1).map_or(text.len(), |next| next.start as usize);
        (lines[at].start as usize, next)
    });
    let with = |value: String| {
        let mut written = String::with_capacity(text.len());
        let mut at = 0;
        let mut cuts: Vec<(usize, usize, &str)> = places
            .iter()
            .map(|(from, to)| (*from as usize, *to as usize, value.as_str()))
            .collect();
        cuts.push((own.0, own.1, ""));
        cuts.sort();
        for (from, to, new) in cuts {
            written.push_str(text.get(at..from).unwrap_or_default());
            written.push_str(new);
            at = to.max(at);
        }
        written.push_str(text.get(at..).unwrap_or_default());
        (value, written)
    };
    vary.values.into_iter().map(with).collect()
}
