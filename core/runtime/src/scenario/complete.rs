//! Syntax highlighting and completion for the scenario language.
//!
//! `labs` is the registry of simulated systems, such as Raft, each of which adds its own keywords.
//! `QUANTIFIERS` are the words that may qualify an `expect`, such as `not` and `always`.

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
use shardlab_base::text::KeywordEntry;
use shardlab_base::text::quantity::parse_quantity;
use shardlab_base::text::reader::parse_range;
use shardlab_base::text::token::{TokenKind, VERBATIM_KEYWORDS, tokenize};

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
    let (scenario, _diagnostics) = parse(labs, text);
    let names = known_names(&scenario);
    let keywords = Vec::from_iter(statement_keywords(labs));
    for line in tokenize(text) {
        for (index, token) in line.tokens.iter().enumerate() {
            let canonical = aliases::resolve(aliases::STATEMENTS, token.raw);
            let is_one_of =
                |entries: &[KeywordDoc]| entries.iter().any(|(word, _)| *word == canonical);
            let css_class = match token.kind {
                TokenKind::Quoted => "token-string",
                TokenKind::Punct => "token-punctuation",
                TokenKind::Word
                    if parse_quantity(token.raw).is_some() || parse_range(token.raw).is_some() =>
                {
                    "token-number"
                }
                TokenKind::Word if is_one_of(&keywords) || is_one_of(OPERATIONS) => "token-keyword",
                TokenKind::Word if names.contains(token.raw) => "token-name",
                TokenKind::Word => "token-word",
            };
            highlights.push((token.start, token.end(), css_class));
            // A raw keyword, such as `title`, takes the rest of its line as free text.
            if index == 0 && VERBATIM_KEYWORDS.contains(&token.raw) {
                let end = text[token.end() as usize..]
                    .find('\n')
                    .map_or(text.len(), |length| token.end() as usize + length);
                highlights.push((token.end(), end as u32, "token-string"));
            }
        }
    }
    for (start, end) in comment_spans(text) {
        highlights.push((start, end, "token-comment"));
    }
    highlights.sort();
    highlights
}

/// The byte range of each `#` comment.
fn comment_spans(text: &str) -> Vec<(u32, u32)> {
    let mut spans = Vec::new();
    let mut start = 0;
    for line in text.split('\n') {
        let is_free_text = VERBATIM_KEYWORDS.iter().any(|word| line.starts_with(word));
        let mut in_string = false;
        let mut previous_char = ' ';
        for (index, ch) in line.char_indices() {
            match ch {
                '"' => in_string = !in_string,
                '#' if !in_string
                    && !is_free_text
                    && (previous_char.is_whitespace() || ",|=<>:\"".contains(previous_char)) =>
                {
                    spans.push(((start + index) as u32, (start + line.len()) as u32));
                    break;
                }
                _ => {}
            }
            previous_char = ch;
        }
        start += line.len() + 1;
    }
    spans
}

/// Removes the cluster or node that a metric applies to: `moved(b)` becomes `moved`.
fn metric_name(word: &str) -> &str {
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
    let line_start = text[..cursor].rfind('\n').map_or(0, |index| index + 1);
    let line_prefix = &text[line_start..cursor];
    let last_word = line_prefix.rsplit(|c: char| c.is_whitespace() || ",|(\"".contains(c)).next();
    let word_start = cursor - last_word.map_or(0, str::len);
    let typed_prefix = &text[word_start..cursor];
    let preceding: Vec<&str> = text[line_start..word_start].split_whitespace().collect();
    let (scenario, _diagnostics) = parse(labs, text);
    let mut candidates: Vec<(String, String)> = Vec::new();
    let mut offer = |entries: &[KeywordDoc]| {
        candidates.extend(
            entries
                .iter()
                .map(|(word, description)| (String::from(*word), String::from(*description))),
        );
    };
    // A command starts a line, or follows a complete timing clause such as `at 1s`.
    let at_command_start = match preceding.as_slice() {
        [] | ["at" | "after", _] => true,
        // After the interval come pairs such as `from 1s` and `until 5s`.
        ["every", _, rest @ ..] => rest.len() % 2 == 0,
        // A `when` clause ends with an event, or with `again` if it repeats.
        ["when", .., last] => {
            events(labs).any(|(event, _)| event == aliases::resolve(aliases::TRIGGERS, last))
                || *last == "again"
        }
        _ => false,
    };
    let offer_names = |candidates: &mut Vec<(String, String)>| {
        for name in known_names(&scenario) {
            candidates.push((name, String::from("a node, client or group in this scenario")));
        }
    };
    // The line declares a cluster if it starts with a lab's keyword, such as `raft`.
    let lab = preceding.first().and_then(|word| labs.declared_by(word));
    let lab_completions = lab.map(|lab| (lab.completions)(&preceding[1..])).unwrap_or_default();
    let mut command_options = labs.keywords(|lab| lab.command_options);
    let command_options = command_options.find(|(command, _)| preceding.contains(command));
    match preceding.as_slice() {
        _ if let Some((_, options)) = command_options => offer(options),
        _ if at_command_start => offer(&Vec::from_iter(statement_keywords(labs))),
        ["expect", rest @ ..]
            if rest
                .iter()
                .all(|word| QUANTIFIERS.iter().any(|(quantifier, _)| quantifier == word)) =>
        {
            offer(QUANTIFIERS);
            offer(&Vec::from_iter(invariants(labs).map(KeywordEntry::keyword_doc)));
            offer(&Vec::from_iter(metrics(labs).map(KeywordEntry::keyword_doc)));
        }
        // Some metrics continue with another word, as in `staleness max`.
        ["expect", .., metric] if metric_suffixes(labs, metric_name(metric)).next().is_some() => {
            offer(&metric_suffixes(labs, metric_name(metric)).collect::<Vec<KeywordDoc>>());
        }
        ["bug"] => offer(&Vec::from_iter(labs.bugs())),
        _ if !lab_completions.is_empty() => offer(&lab_completions),
        // In a cluster declaration, `reads [by]` selects a read mode and `no` disables an option.
        [_, .., "reads"] | [_, .., "reads", "by"] if let Some(lab) = lab => {
            offer(lab.info.key_value().read_modes);
        }
        [_, .., "no"] if let Some(lab) = lab => offer(lab.info.negatable_options),
        _ if let Some(lab) = lab
            && !lab.info.options.is_empty() =>
        {
            offer(lab.info.options);
        }
        ["traffic", ..] | ["at" | "after", _, "traffic", ..] => {
            offer(TRAFFIC_OPTIONS);
            offer_names(&mut candidates);
        }
        ["disk", ..] | ["at" | "after", _, "disk", ..] => {
            offer(DISK_OPTIONS);
            offer_names(&mut candidates);
        }
        ["node", ..] | ["at" | "after", _, "node", ..] => {
            offer(NODE_OPTIONS);
            offer_names(&mut candidates);
        }
        // A word like `c1:` names the client of an operation, and `by` selects how it is executed.
        [.., "by"] if preceding.iter().any(|word| word.ends_with(':')) => {
            offer(&Vec::from_iter(labs.keywords(|lab| lab.key_value().operation_modes)));
        }
        [.., client] if client.ends_with(':') => {
            offer(OPERATIONS);
            let mut commands = Vec::from_iter(labs.distinct_keywords(|lab| lab.commands));
            commands.retain(|command| {
                scenario.clusters.iter().any(|it| it.lab_spec.lab().commands.contains(command))
            });
            offer(&Vec::from_iter(commands.into_iter().map(KeywordEntry::keyword_doc)));
        }
        ["when"] => {
            offer_names(&mut candidates);
            candidates.extend(
                events(labs)
                    .map(|(event, description)| (String::from(event), String::from(description))),
            );
        }
        ["when", _] => offer(&Vec::from_iter(events(labs))),
        _ => offer_names(&mut candidates),
    }
    candidates.retain(|(word, _)| word.starts_with(typed_prefix) && word != typed_prefix);
    candidates.truncate(MAX_COMPLETIONS);
    candidates
        .into_iter()
        .map(|(word, description)| Completion {
            word,
            description,
            start: word_start as u32,
            end: cursor as u32,
        })
        .collect()
}
