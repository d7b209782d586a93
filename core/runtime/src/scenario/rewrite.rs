//! Structured edits of scenario source, for UI controls. Edits work on tokens, so they respect
//! strings, comments and continuation lines.
//!
//! Invariant: never panics, and leaves unrelated text unchanged.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;
use shardlab_base::Time;
use shardlab_base::text::quoted;
use shardlab_base::text::token::{Line, Token, TokenKind, lines};

#[derive(Clone, Debug)]
pub enum Edit<'e> {
    Seed(u64),
    End(Time),
    /// Replaces all loads with a file and column.
    LoadFile(&'e str, &'e str),
    /// Replaces all loads with these keys, skipping any that contain a quotation mark.
    LoadThese(&'e [&'e str]),
    /// Sets the nemesis's faults and keeps its timing; `None` removes it.
    Nemesis(Option<&'e str>),
    /// Statement keyword, option, and the number that precedes the option.
    Option(&'e str, &'e str, u32),
    /// Statement keyword, option, and the quantity that follows the option.
    Amount(&'e str, &'e str, &'e str),
    /// Replaces all clusters declared with this keyword. Commands for the old clusters then apply
    /// to all; expectations about removed ones are dropped.
    Parties(&'e str, Vec<String>),
}

/// A statement and the bytes of its lines.
struct Place<'t> {
    line: Line<'t>,
    bytes: Range<usize>,
}

impl Place<'_> {
    fn word(&self) -> &str {
        self.line.tokens.first().filter(|it| it.kind == TokenKind::Word).map_or("", |it| it.raw)
    }
}

fn places(text: &str) -> Vec<Place<'_>> {
    let all = lines(text);
    let ends = all.iter().skip(1).map(|line| line.start as usize).chain([text.len()]);
    let bytes: Vec<Range<usize>> =
        all.iter().zip(ends).map(|(line, end)| line.start as usize..end).collect();
    all.into_iter().zip(bytes).map(|(line, bytes)| Place { line, bytes }).collect()
}

/// The text after an edit, for a run that ends at `end`.
#[must_use]
pub fn rewritten(text: &str, edit: &Edit<'_>, end: Time) -> String {
    match edit {
        Edit::Seed(seed) => put(text, "seed", &[format!("seed     {seed}")], |_| true),
        Edit::End(end) => put(text, "end", &[format!("end      {end}")], |word| word == "expect"),
        Edit::LoadFile(name, column) => load(text, &format!("file \"{name}\" column \"{column}\"")),
        Edit::LoadThese(keys) => {
            let keys: Vec<String> = keys.iter().filter_map(|key| quoted(key)).collect();
            load(text, &format!("these {}", keys.join(" ")))
        }
        Edit::Nemesis(words) => {
            let line = words.map(|words| nemesis_line(text, words, end));
            let late = |word: &str| matches!(word, "at" | "when" | "every" | "end" | "expect");
            put(text, "nemesis", line.as_slice(), late)
        }
        Edit::Option(word, option, value) => {
            let of_word = |place: &Place<'_>| place.word() == *word;
            let numbers = places(text).into_iter().filter(of_word);
            let spans: Vec<Range<usize>> =
                numbers.filter_map(|place| number_before(&place.line, option)).map(span).collect();
            replaced(text, spans.into_iter().map(|span| (span, format!("{value}"))))
        }
        Edit::Amount(word, option, value) => {
            let mut changes = Vec::new();
            for place in places(text).iter().filter(|place| place.word() == *word) {
                for pair in place.line.tokens.windows(2) {
                    if pair[0].raw == *option && pair[1].kind == TokenKind::Word {
                        changes.push((span(pair[1]), String::from(*value)));
                    }
                }
            }
            replaced(text, changes.into_iter())
        }
        Edit::Parties(word, statements) => {
            let stay: Vec<&str> =
                statements.iter().filter_map(|it| Some(it.split_once(':')?.0)).collect();
            let text = meant_for_all(text, word, &stay);
            let lines: Vec<String> =
                statements.iter().map(|statement| format!("{word:<8} {statement}")).collect();
            put(&text, word, &lines, |_| true)
        }
    }
}

fn load(text: &str, keys: &str) -> String {
    let happens = |word: &str| matches!(word, "at" | "when" | "every" | "nemesis" | "expect");
    put(text, "load", &[format!("load     {keys}")], happens)
}

/// Appends a line.
#[must_use]
pub fn with_line(text: &str, line: &str) -> String {
    let before = text.trim_end();
    let gap = if before.is_empty() { "" } else { "\n" };
    format!("{before}{gap}{line}\n")
}

/// A scenario that shards a file by `column`, then resizes from `nodes` to `final_nodes`.
#[must_use]
pub fn placing(file: &str, column: &str, (nodes, then): (u32, u32)) -> String {
    let mut text = format!("title    {column} as the key\n");
    if nodes.abs_diff(then) > 1 {
        text +=
            "summary  Nodes change one by one here, so a row can move twice, and counts twice.\n";
    }
    text += &format!("place    jump, {nodes} nodes\n");
    text = rewritten(&text, &Edit::LoadFile(file, column), Time::ZERO);
    for node in nodes + 1..=then {
        text += &format!("at 1s    join n{node}\n");
    }
    // Jump hash lets only the last node go without moving more than it must.
    for node in (then + 1..=nodes).rev() {
        text += &format!("at 1s    leave n{node}\n");
    }
    text
}

/// The number before `option` in the first matching statement.
#[must_use]
pub fn option(text: &str, word: &str, option: &str) -> Option<u32> {
    let mut all = places(text).into_iter().filter(|place| place.word() == word);
    all.find_map(|place| number_before(&place.line, option)?.raw.parse().ok())
}

/// The fault keywords of the first nemesis.
#[must_use]
pub fn nemesis(text: &str) -> Option<String> {
    let place = places(text).into_iter().find(|place| place.word() == "nemesis")?;
    let words = place.line.tokens.iter().skip(1).take_while(|token| token.raw != ",");
    Some(words.map(|token| token.raw).collect::<Vec<_>>().join(" "))
}

fn span(token: Token<'_>) -> Range<usize> {
    token.start as usize..token.end() as usize
}

fn number_before<'t>(line: &Line<'t>, option: &str) -> Option<Token<'t>> {
    let at = line.tokens.iter().position(|token| token.raw == option)?;
    line.tokens.get(at.checked_sub(1)?).copied()
}

/// The spans must be sorted and disjoint.
fn replaced(text: &str, changes: impl Iterator<Item = (Range<usize>, String)>) -> String {
    let (mut out, mut done) = (String::with_capacity(text.len() + 16), 0);
    for (bytes, words) in changes {
        out.push_str(&text[done..bytes.start]);
        out.push_str(&words);
        done = bytes.end;
    }
    out.push_str(&text[done..]);
    out
}

/// Replaces all `keyword` statements. If there are none, inserts at the first match of
/// `insert_before`, or at the end.
fn put(text: &str, word: &str, new: &[String], late: impl Fn(&str) -> bool) -> String {
    let all = places(text);
    let known = all.iter().position(|place| place.word() == word);
    let at = known.or_else(|| all.iter().position(|place| late(place.word())));
    let mut out = String::with_capacity(text.len() + 96);
    let lines = |out: &mut String| {
        for line in new {
            out.push_str(line);
            out.push('\n');
        }
    };
    for (number, place) in all.iter().enumerate() {
        if Some(number) == at {
            lines(&mut out);
        }
        if place.word() != word {
            out.push_str(&text[place.bytes.clone()]);
        }
    }
    if !out.is_empty() && !out.ends_with('\n') {
        out.push('\n');
    }
    if at.is_none() {
        lines(&mut out);
    }
    out
}

fn nemesis_line(text: &str, words: &str, end: Time) -> String {
    let written = places(text).into_iter().find(|place| place.word() == "nemesis");
    let when = written.and_then(|place| {
        let comma = place.line.tokens.iter().find(|token| token.raw == ",")?;
        Some(&text[comma.end() as usize..place.bytes.end])
    });
    match when {
        Some(when) => format!("nemesis  {words},{}", when.trim_end_matches('\n')),
        // Leave the last quarter of the run for recovery.
        None => {
            let from = (end.0 / 8_000).clamp(1, 1_000);
            let until = (end.0 / 4_000 * 3).max(from + 1);
            let often = "every 300ms..1500ms, lasting 200ms..2s";
            format!("nemesis  {words}, {often}, from {from}ms, until {until}ms")
        }
    }
}

/// Rewrites `join a.n5` as `join n5` and `load a: 9 keys` as `load 9 keys`. Drops expectations
/// whose subject is not in `retained`.
fn meant_for_all(text: &str, word: &str, stay: &[&str]) -> String {
    let all = places(text);
    let mut names: Vec<&str> = Vec::new();
    for place in all.iter().filter(|place| place.word() == word) {
        if let [_, name, colon, ..] = &place.line.tokens[..]
            && colon.raw == ":"
        {
            names.push(name.raw);
        }
    }
    let mut changes: Vec<(Range<usize>, String)> = Vec::new();
    for place in all.iter().filter(|place| place.word() != word) {
        let tokens = &place.line.tokens;
        let plain = |token: &&Token<'_>| token.kind == TokenKind::Word;
        let goes = |it: &Token<'_>| {
            it.raw.split_once('(').is_some_and(|(_, of)| !stay.contains(&of.trim_end_matches(')')))
        };
        if place.word() == "expect" && tokens.iter().filter(plain).any(goes) {
            changes.push((place.bytes.clone(), String::new()));
            continue;
        }
        for (at, token) in tokens.iter().enumerate().filter(|(_, token)| plain(token)) {
            let next = tokens.get(at + 1);
            if names.contains(&token.raw) && next.is_some_and(|next| next.raw == ":") {
                // Include the whitespace after the colon.
                let end = tokens.get(at + 2).map_or(span(*token).end + 1, |it| it.start as usize);
                changes.push((token.start as usize..end, String::new()));
            } else if let Some((head, rest)) = token.raw.split_once('.')
                && names.contains(&head)
            {
                changes.push((span(*token), String::from(rest)));
            }
        }
    }
    replaced(text, changes.into_iter())
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "title T\nplace    a: ring, 10 nodes, 150 vnodes\nplace b: jump, 4 nodes\n\
        load     9 keys \"k{n}\"\nat 1s join n5\nexpect moved(a) < 2\nexpect balance < 2\n";

    fn edit(text: &str, edit: &Edit<'_>) -> String {
        rewritten(text, edit, Time(8_000_000))
    }

    #[test]
    fn a_seed_is_changed_or_added() {
        let text = "title a\nseed 7\nend 1s\n";
        assert_eq!(edit(text, &Edit::Seed(9)), "title a\nseed     9\nend 1s\n");
        assert_eq!(edit("end 1s\n", &Edit::Seed(9)), "seed     9\nend 1s\n");
        assert_eq!(edit("", &Edit::Seed(9)), "seed     9\n");
        let longer = |text| edit(text, &Edit::End(Time(2_500_000)));
        assert_eq!(longer("end 1s\nexpect durable\n"), "end      2.5s\nexpect durable\n");
        assert_eq!(longer("ring\nexpect durable\n"), "ring\nend      2.5s\nexpect durable\n");
    }

    #[test]
    fn an_option_is_read_and_written_where_it_stands() {
        assert_eq!(option(TEXT, "place", "vnodes"), Some(150));
        assert_eq!(option("place b: jump, 4 nodes", "place", "vnodes"), None);
        let text = edit(TEXT, &Edit::Option("place", "vnodes", 20));
        assert!(text.contains("place    a: ring, 10 nodes, 20 vnodes\nplace b: jump, 4 nodes\n"));
        // Continuation lines are edited; comments are not.
        let text = "place a: ring, 3 nodes, # 7 vnodes\n  5 vnodes\n";
        let edited = edit(text, &Edit::Option("place", "vnodes", 20));
        assert_eq!(edited, "place a: ring, 3 nodes, # 7 vnodes\n  20 vnodes\n");
    }

    fn all(text: &str) -> String {
        edit(
            text,
            &Edit::Parties(
                "place",
                ["x: jump, 7 nodes", "y: maglev, 7 nodes"].map(String::from).into(),
            ),
        )
    }

    #[test]
    fn other_parties_take_the_place_of_some() {
        let text = all(TEXT);
        assert!(
            text.contains("title T\nplace    x: jump, 7 nodes\nplace    y: maglev, 7 nodes\nload")
        );
        assert!(!text.contains("a: ring") && !text.contains("moved(a)"));
        let kept =
            all("place x: ring\nplace a: ring\nexpect moved(x) < 2\nexpect moved(x) < moved(a)\n");
        assert!(kept.ends_with("7 nodes\nexpect moved(x) < 2\n"), "{kept}");
        assert!(text.contains("expect balance < 2") && text.contains("load     9 keys"));
        let text = "place a: ring, 2 nodes\nload a: 9 keys \"a.{n}\"\nat 1s join a.n5 # a.n5\nat 2s say \"a: a.n5\"\n";
        let text = all(text);
        assert!(
            text.ends_with("load 9 keys \"a.{n}\"\nat 1s join n5 # a.n5\nat 2s say \"a: a.n5\"\n"),
            "{text}"
        );
    }

    #[test]
    fn other_keys_take_the_place_of_those_that_were_loaded() {
        let text = edit(TEXT, &Edit::LoadFile("a.csv", "1"));
        assert!(text.contains("4 nodes\nload     file \"a.csv\" column \"1\"\nat 1s"));
        assert!(!text.contains("9 keys"));
        let text = edit("place a: jump, 2 nodes", &Edit::LoadThese(&["x"]));
        assert_eq!(text, "place a: jump, 2 nodes\nload     these \"x\"\n");
        let text = "place a: jump, 2 nodes\nload these \"a\",\n  \"b\"\nend 1s\n";
        assert_eq!(
            edit(text, &Edit::LoadThese(&["x"])),
            "place a: jump, 2 nodes\nload     these \"x\"\nend 1s\n"
        );
    }

    const GROUP: &str = "title a\nraft 3 nodes\nat 1s crash n1\nend 8s\n";

    #[test]
    fn a_nemesis_is_put_before_what_happens() {
        let mixed = edit(GROUP, &Edit::Nemesis(Some("crash pause")));
        let fresh = "nemesis  crash pause, every 300ms..1500ms, lasting 200ms..2s, from 1000ms, until 6000ms";
        assert_eq!(mixed.lines().nth(2), Some(fresh));
        assert_eq!(nemesis(&mixed).as_deref(), Some("crash pause"));
        assert_eq!(edit(&mixed, &Edit::Nemesis(None)), GROUP);
    }

    #[test]
    fn another_nemesis_keeps_its_times_and_stands_alone() {
        let two = "raft 3 nodes\nnemesis crash, every 1s, until 4s\nnemesis cut\nend 8s\n";
        let mixed = edit(two, &Edit::Nemesis(Some("skew")));
        assert_eq!(mixed, "raft 3 nodes\nnemesis  skew, every 1s, until 4s\nend 8s\n");
    }

    #[test]
    fn a_short_run_has_a_short_nemesis() {
        let mixed = rewritten("ring 2 nodes", &Edit::Nemesis(Some("cut")), Time(400_000));
        assert!(mixed.ends_with("from 50ms, until 300ms\n"), "{mixed}");
    }
}
