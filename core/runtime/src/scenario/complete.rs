//! Syntax highlighting and completion for the page's scenario editor.
//!
//! Both must work on text that does not parse yet, so they look at single tokens and use the parser
//! only to learn the scenario's names. Completion matches the words before the cursor against
//! patterns, from the most specific to the most general. For example, it offers commands after `at
//! 1s`, invariants and metrics after `expect always`, and the names of nodes if no pattern applies.

use super::aliases;
use super::ast::Scenario;
use super::check::known_names;
use super::end::NEVER;
use super::keywords::{
    DISK_OPTIONS, KeywordDoc, NODE_OPTIONS, OPERATIONS, QUANTIFIERS, TRAFFIC_OPTIONS, events,
    invariants, metric_suffixes, metrics, statement_keywords,
};
use super::parse::{MAX_SOURCE_BYTES, parse};
use crate::lab::Registry;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::quantity::parse_quantity;
use shardlab_base::text::reader::parse_range;
use shardlab_base::text::token::{Marker, Side, TokenKind, VERBATIM_KEYWORDS, tokenize};
use shardlab_base::text::{KeywordEntry, contains_keyword};

const MAX_COMPLETIONS: usize = 40;

/// A candidate that replaces the bytes `start..end`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Completion {
    pub word: String,
    pub description: String,
    pub start: u32,
    pub end: u32,
}

/// The bytes `start..end` of the text, with the CSS class that colors them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Highlight {
    pub start: u32,
    pub end: u32,
    pub class: &'static str,
}

/// The highlighted parts of the text, in source order.
#[must_use]
pub fn highlight(labs: Registry, text: &str) -> Vec<Highlight> {
    let mut highlights = Vec::new();
    if text.len() > MAX_SOURCE_BYTES {
        return highlights;
    }
    let scenario = parse(labs, text).scenario;
    let names = known_names(&scenario);
    let keywords = Vec::from_iter(statement_keywords(labs));
    let mut comments = comment_highlights(text);
    for line in tokenize(text) {
        // A `#` in free text, which may span several lines, begins no comment.
        if !line.verbatim_text.is_empty() {
            comments.retain(|comment| !(line.start..line.verbatim_end).contains(&comment.start));
        }
        if let Some(Marker { side, source, .. }) = line.marker {
            let start = text.substr_range(source).map_or(line.start, |bytes| bytes.start as u32);
            // A statement of the earlier run has no part in the run on the screen.
            let (class, length) = match side {
                Side::Before => ("token-comment", source.len()),
                Side::WhatIf => ("token-keyword", side.keyword().len()),
            };
            let end = start + length as u32;
            comments.retain(|comment| !(start..end).contains(&comment.start));
            highlights.push(Highlight { start, end, class });
        }
        for (index, token) in line.tokens.iter().enumerate() {
            if token.block().is_some() {
                comments.retain(|comment| !(token.start..token.end()).contains(&comment.start));
            }
            let canonical = aliases::resolve(aliases::STATEMENTS, token.raw);
            let is_one_of =
                |entries: &[KeywordDoc]| entries.iter().any(|doc| doc.keyword == canonical);
            let class = match token.kind {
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
            highlights.push(Highlight { start: token.start, end: token.end(), class });
            // A keyword such as `title` takes the rest of its line as free text.
            if index == 0 && VERBATIM_KEYWORDS.contains(&token.raw) {
                let start = token.end();
                let rest = &text[start as usize..];
                let end = start + rest.find('\n').unwrap_or(rest.len()) as u32;
                highlights.push(Highlight { start, end, class: "token-string" });
            }
        }
    }
    highlights.extend(comments);
    highlights.sort();
    highlights
}

/// Finds the comments, whose positions the tokenizer does not keep.
fn comment_highlights(text: &str) -> Vec<Highlight> {
    let mut comments = Vec::new();
    let mut line_start = 0;
    for line in text.split('\n') {
        if let Some(offset) = comment_offset(line) {
            let start = (line_start + offset) as u32;
            let end = (line_start + line.len()) as u32;
            comments.push(Highlight { start, end, class: "token-comment" });
        }
        line_start += line.len() + 1;
    }
    comments
}

/// The byte offset of the first `#` that is not within a word or a string.
fn comment_offset(line: &str) -> Option<usize> {
    let (mut in_string, mut in_word) = (false, false);
    for (offset, character) in line.char_indices() {
        match character {
            '"' => in_string = !in_string,
            '#' if !in_string && !in_word => return Some(offset),
            _ => {}
        }
        let ends_word = character.is_whitespace() || ",|=<>:\"".contains(character);
        in_word = !ends_word;
    }
    None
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
    let is_separator = |character: char| character.is_whitespace() || ",|(\"".contains(character);
    let last_word = line_prefix.rsplit(is_separator).next();
    let word_start = cursor - last_word.map_or(0, str::len);
    let typed_prefix = &text[word_start..cursor];
    let preceding: Vec<&str> = text[line_start..word_start].split_whitespace().collect();
    let scenario = parse(labs, text).scenario;
    let mut candidates = Candidates {
        typed_prefix,
        start: word_start as u32,
        end: cursor as u32,
        completions: Vec::new(),
    };
    add_candidates(&scenario, &preceding, &mut candidates);
    candidates.completions
}

/// Collects the words that would complete `typed_prefix`, which occupies the bytes `start..end`.
struct Candidates<'t> {
    typed_prefix: &'t str,
    start: u32,
    end: u32,
    completions: Vec<Completion>,
}

impl Candidates<'_> {
    fn add_word(&mut self, word: &str, description: &str) {
        let extends_prefix = word.starts_with(self.typed_prefix) && word != self.typed_prefix;
        if extends_prefix && self.completions.len() < MAX_COMPLETIONS {
            self.completions.push(Completion {
                word: String::from(word),
                description: String::from(description),
                start: self.start,
                end: self.end,
            });
        }
    }

    fn add(&mut self, keywords: &[KeywordDoc]) {
        for doc in keywords {
            self.add_word(doc.keyword, doc.description);
        }
    }

    fn add_names(&mut self, scenario: &Scenario) {
        for name in known_names(scenario) {
            self.add_word(&name, "a node, client or group in this scenario");
        }
    }
}

/// Whether a command comes next: at the start of a line, or after a complete timing clause.
fn is_command_start(labs: Registry, preceding: &[&str]) -> bool {
    match preceding {
        [] | ["at" | "after", _] => true,
        // After the interval come pairs such as `from 1s` and `until 5s`.
        ["every", _, rest @ ..] => rest.chunks(2).all(|pair| matches!(pair, ["from" | "until", _])),
        ["when", .., "from", _] => true,
        // Otherwise, a `when` clause ends with an event, or with `again` if it repeats.
        ["when", .., last] => {
            events(labs).any(|doc| doc.keyword == aliases::resolve(aliases::TRIGGERS, last))
                || *last == "again"
        }
        _ => false,
    }
}

/// Adds the words that may follow `preceding`, which are the earlier words of the line.
fn add_candidates(scenario: &Scenario, preceding: &[&str], candidates: &mut Candidates<'_>) {
    let labs = scenario.labs;
    // The line declares a cluster if it starts with a lab's keyword, such as `raft`.
    let lab = preceding.first().and_then(|word| labs.declared_by(word));
    let lab_completions = lab.map_or_default(|lab| (lab.completions)(&preceding[1..]));
    // Labs that share a command differ in its options, so the scenario's own labs come first.
    let own_options =
        scenario.clusters.iter().flat_map(|cluster| cluster.lab_spec.lab().command_options);
    let mut command_options = own_options.copied().chain(labs.keywords(|lab| lab.command_options));
    let command_options = command_options.find(|entry| preceding.contains(&entry.command));
    match preceding {
        _ if let Some(entry) = command_options => candidates.add(entry.options),
        _ if is_command_start(labs, preceding) => {
            candidates.add(&Vec::from_iter(statement_keywords(labs)));
        }
        // Only quantifiers, such as `not` and `always`, have followed `expect` so far.
        ["expect", rest @ ..] if rest.iter().all(|word| contains_keyword(QUANTIFIERS, word)) => {
            candidates.add(QUANTIFIERS);
            candidates.add(&Vec::from_iter(invariants(labs).map(KeywordEntry::keyword_doc)));
            candidates.add(&Vec::from_iter(metrics(labs).map(KeywordEntry::keyword_doc)));
        }
        // Some metrics continue with another word, as in `staleness max`.
        ["expect", .., metric] if metric_suffixes(labs, metric_name(metric)).next().is_some() => {
            candidates.add(&Vec::from_iter(metric_suffixes(labs, metric_name(metric))));
        }
        ["end"] => candidates.add_word(NEVER, "keep the cluster running"),
        ["nemesis" | "every", .., "until"] => candidates.add_word(NEVER, "last as long as the run"),
        ["bug"] => candidates.add(&Vec::from_iter(labs.bugs())),
        _ if !lab_completions.is_empty() => candidates.add(&lab_completions),
        // In a cluster declaration, `reads [by]` selects a read mode and `no` disables an option.
        [_, .., "reads"] | [_, .., "reads", "by"] if let Some(lab) = lab => {
            candidates.add(lab.info.key_value().read_modes);
        }
        [_, .., "no"] if let Some(lab) = lab => candidates.add(lab.info.negatable_options),
        _ if let Some(lab) = lab
            && !lab.info.options.is_empty() =>
        {
            candidates.add(lab.info.options);
        }
        ["traffic" | "change-traffic", ..]
        | ["at" | "after", _, "traffic" | "change-traffic", ..] => {
            candidates.add(TRAFFIC_OPTIONS);
            candidates.add_names(scenario);
        }
        ["disk", ..] | ["at" | "after", _, "disk", ..] => {
            candidates.add(DISK_OPTIONS);
            candidates.add_names(scenario);
        }
        ["node", ..] | ["at" | "after", _, "node", ..] => {
            candidates.add(NODE_OPTIONS);
            candidates.add_names(scenario);
        }
        // A word like `c1:` names the client of an operation, and `by` selects how it is executed.
        [.., "by"] if preceding.iter().any(|word| word.ends_with(':')) => {
            candidates.add(&Vec::from_iter(labs.keywords(|lab| lab.key_value().operation_modes)));
        }
        [.., client] if client.ends_with(':') => {
            candidates.add(OPERATIONS);
            let mut commands = Vec::from_iter(labs.distinct_keywords(|lab| lab.commands));
            let used_labs = || scenario.clusters.iter().map(|cluster| cluster.lab_spec.lab());
            commands.retain(|command| used_labs().any(|lab| lab.commands.contains(command)));
            candidates.add(&Vec::from_iter(commands.into_iter().map(KeywordEntry::keyword_doc)));
        }
        ["when"] => {
            candidates.add_names(scenario);
            candidates.add(&Vec::from_iter(events(labs)));
        }
        ["when", _] => candidates.add(&Vec::from_iter(events(labs))),
        _ => candidates.add_names(scenario),
    }
}
