//! Syntax highlighting and completion.

use super::aliases;
use super::check::known_names;
use super::keywords::{
    DISK_OPTIONS, KeywordDoc, NODE_OPTIONS, OPERATIONS, QUANTIFIERS, TRAFFIC_OPTIONS, events,
    invariants, metric_suffixes, metrics, statement_keywords,
};
use super::parse::{MAX_SOURCE_BYTES, parse};
use crate::lab::Registry;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::quantity::quantity;
use shardlab_base::text::reader::range;
use shardlab_base::text::token::{RAW_KEYWORDS, TokenKind, lines};

const MAX_COMPLETIONS: usize = 40;

/// A candidate that replaces the bytes `start..end`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Completion {
    pub word: String,
    pub description: String,
    pub start: u32,
    pub end: u32,
}

/// Highlighted spans as (start byte, end byte, CSS class), in source order.
#[must_use]
pub fn highlight(labs: Registry, text: &str) -> Vec<(u32, u32, &'static str)> {
    let mut highlights = Vec::new();
    if text.len() > MAX_SOURCE_BYTES {
        return highlights;
    }
    let names = known_names(&parse(labs, text).0);
    let verbs = Vec::from_iter(statement_keywords(labs));
    for line in lines(text) {
        for (at, token) in line.tokens.iter().enumerate() {
            let canonical = aliases::resolve(aliases::STATEMENTS, token.raw);
            let known = |words: &[KeywordDoc]| words.iter().any(|(word, _)| *word == canonical);
            let kind = match token.kind {
                TokenKind::Text => "word-text",
                TokenKind::Punct => "word-mark",
                TokenKind::Word if quantity(token.raw).is_some() || range(token.raw).is_some() => {
                    "word-number"
                }
                TokenKind::Word if known(&verbs) || known(OPERATIONS) => "word-verb",
                TokenKind::Word if names.contains(token.raw) => "word-name",
                TokenKind::Word => "word-word",
            };
            highlights.push((token.start, token.end(), kind));
            if at == 0 && RAW_KEYWORDS.contains(&token.raw) {
                let end = text[token.end() as usize..]
                    .find('\n')
                    .map_or(text.len(), |length| token.end() as usize + length);
                highlights.push((token.end(), end as u32, "word-text"));
            }
        }
    }
    for (start, end) in comment_spans(text) {
        highlights.push((start, end, "word-comment"));
    }
    highlights.sort();
    highlights
}

/// The byte range of each `#` comment.
fn comment_spans(text: &str) -> Vec<(u32, u32)> {
    let mut spans = Vec::new();
    let mut start = 0;
    for line in text.split('\n') {
        let raw = RAW_KEYWORDS.iter().any(|word| line.starts_with(word));
        let mut quoted = false;
        let mut before = ' ';
        for (at, ch) in line.char_indices() {
            match ch {
                '"' => quoted = !quoted,
                '#' if !quoted
                    && !raw
                    && (before.is_whitespace() || ",|=<>:\"".contains(before)) =>
                {
                    spans.push(((start + at) as u32, (start + line.len()) as u32));
                    break;
                }
                _ => {}
            }
            before = ch;
        }
        start += line.len() + 1;
    }
    spans
}

/// Turns `moved(b)` into `moved`.
fn strip_subject(word: &str) -> &str {
    word.split('(').next().unwrap_or(word)
}

/// Completions at the byte offset `cursor`.
#[must_use]
pub fn complete(labs: Registry, text: &str, cursor: u32) -> Vec<Completion> {
    let mut cursor = (cursor as usize).min(text.len());
    while !text.is_char_boundary(cursor) {
        cursor -= 1;
    }
    if text.len() > MAX_SOURCE_BYTES {
        return Vec::new();
    }
    let line_start = text[..cursor].rfind('\n').map_or(0, |at| at + 1);
    let before = &text[line_start..cursor];
    let last_word = before.rsplit(|c: char| c.is_whitespace() || ",|(\"".contains(c)).next();
    let word_start = cursor - last_word.map_or(0, str::len);
    let typed = &text[word_start..cursor];
    let preceding: Vec<&str> = text[line_start..word_start].split_whitespace().collect();
    let scenario = parse(labs, text).0;
    let mut words: Vec<(String, String)> = Vec::new();
    let mut offer = |entries: &[KeywordDoc]| {
        words.extend(
            entries
                .iter()
                .map(|(word, description)| (String::from(*word), String::from(*description))),
        );
    };
    let at_command_start = match preceding.as_slice() {
        [] | ["at" | "after", _] => true,
        ["every", _, rest @ ..] => rest.len() % 2 == 0,
        ["when", .., last] => events(labs).any(|(event, _)| event == aliases::resolve(aliases::TRIGGERS, last)) || *last == "again",
        _ => false,
    };
    let names = |words: &mut Vec<(String, String)>| {
        for name in known_names(&scenario) {
            words.push((name, String::from("a node, client or group in this scenario")));
        }
    };
    let lab = preceding.first().and_then(|word| labs.declared_by(word));
    let required = lab.map(|lab| (lab.complete)(&preceding[1..])).unwrap_or_default();
    match preceding.as_slice() {
        _ if at_command_start => offer(&Vec::from_iter(statement_keywords(labs))),
        ["expect", rest @ ..]
            if rest.iter().all(|word| QUANTIFIERS.iter().any(|(m, _)| m == word)) =>
        {
            offer(QUANTIFIERS);
            offer(&Vec::from_iter(invariants(labs)));
            offer(&Vec::from_iter(metrics(labs)));
        }
        ["expect", .., words] if metric_suffixes(labs, strip_subject(words)).next().is_some() => {
            offer(&metric_suffixes(labs, strip_subject(words)).collect::<Vec<KeywordDoc>>());
        }
        ["bug"] => offer(&Vec::from_iter(labs.bugs())),
        _ if !required.is_empty() => offer(&required),
        [_, .., "reads"] | [_, .., "reads", "by"] if let Some(lab) = lab => {
            offer(lab.info.read_modes);
        }
        [_, .., "no"] if let Some(lab) = lab => offer(lab.info.negatable_options),
        _ if let Some(lab) = lab
            && !lab.info.options.is_empty() =>
        {
            offer(lab.info.options);
        }
        ["traffic", ..] | ["at" | "after", _, "traffic", ..] => {
            offer(TRAFFIC_OPTIONS);
            names(&mut words);
        }
        ["disk", ..] | ["at" | "after", _, "disk", ..] => {
            offer(DISK_OPTIONS);
            names(&mut words);
        }
        ["node", ..] | ["at" | "after", _, "node", ..] => {
            offer(NODE_OPTIONS);
            names(&mut words);
        }
        [.., "by"] if preceding.iter().any(|word| word.ends_with(':')) => {
            offer(&Vec::from_iter(labs.keywords(|lab| lab.operation_modes)));
        }
        [.., client] if client.ends_with(':') => offer(OPERATIONS),
        ["when"] => {
            names(&mut words);
            words.extend(events(labs).map(|(w, n)| (String::from(w), String::from(n))));
        }
        ["when", _] => offer(&Vec::from_iter(events(labs))),
        _ => names(&mut words),
    }
    words.retain(|(word, _)| word.starts_with(typed) && word != typed);
    words.truncate(MAX_COMPLETIONS);
    words
        .into_iter()
        .map(|(word, description)| Completion {
            word,
            description,
            start: word_start as u32,
            end: cursor as u32,
        })
        .collect()
}
