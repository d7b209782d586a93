//! Structured edits of a scenario's text, for the page's controls.
//!
//! The text is the only input of a run, so a control such as a slider must change the text.
//! Printing a modified syntax tree would lose the author's layout. An edit therefore uses the lexer
//! to find the bytes that it must change, and copies all others. There are two kinds of edit:
//!
//! - An edit of an option replaces one token. Setting `vnodes` to 20 turns `ring 150 vnodes # many`
//!   into `ring 20 vnodes # many`.
//! - Every other edit replaces whole statements, including their indented continuation lines, and
//!   writes the new ones in the standard layout.
//!
//! Invariant: no edit loses a comment. If one statement replaces another, it inherits the comment.
//! Otherwise, as when a statement is removed, the comment gets a line of its own.
//!
//! The terms of the scenario language are defined in [`super`].

mod nemesis;

pub use nemesis::nemesis_faults;

use super::end::NEVER;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;
use shardlab_base::Time;
use shardlab_base::text::quoted;
use shardlab_base::text::token::{Line, Token, TokenKind, tokenize};

/// A change to a scenario's text.
#[derive(Clone, Debug)]
pub enum Edit<'e> {
    Seed(u64),
    /// `Time::NEVER` writes `end never`.
    End(Time),
    /// Replaces all `load` statements with one that reads its keys from a column of a file.
    /// Strings have no escapes, so a name with a quotation mark or a newline changes nothing.
    LoadFile {
        file: &'e str,
        column: &'e str,
    },
    /// Replaces all loads with these keys, skipping any that contain a quotation mark or newline.
    LoadKeys(&'e [&'e str]),
    /// Sets the faults that `nemesis` injects at random and keeps its timing; `None` removes it.
    /// In an endless run, the change takes effect at the playhead.
    Nemesis(Option<&'e str>),
    /// Sets the number before `option` in every `keyword` statement, as in `150 vnodes`.
    NumberBeforeOption {
        keyword: &'e str,
        option: &'e str,
        value: u32,
    },
    /// Sets the quantity after `option` in every `keyword` statement, as in `latency 2ms`.
    ValueAfterOption {
        keyword: &'e str,
        option: &'e str,
        value: &'e str,
    },
    /// Replaces all clusters declared with this keyword. Commands that named an old cluster lose
    /// that name, so they apply to every cluster. Expectations about removed clusters are dropped.
    Clusters {
        keyword: &'e str,
        /// The text after the keyword for each new cluster, such as `x: jump, 7 nodes`.
        declarations: Vec<String>,
    },
}

/// A range of the source, and the text that takes its place.
struct Replacement {
    bytes: Range<usize>,
    text: String,
}

/// A statement and the byte range of its lines.
pub(crate) struct SourceStatement<'t> {
    pub(crate) line: Line<'t>,
    pub(crate) bytes: Range<usize>,
}

impl SourceStatement<'_> {
    /// Removes the statement, but keeps its comment.
    fn removal(&self) -> Replacement {
        let text = self.comment().map_or_else(String::new, |comment| comment + "\n");
        Replacement { bytes: self.bytes.clone(), text }
    }

    /// Whether the statement judges or presents the run, and does not shape it.
    pub(super) fn is_about_results(&self) -> bool {
        matches!(self.keyword(), "expect" | "evidence")
    }

    fn keyword(&self) -> &str {
        match self.line.tokens.first() {
            Some(first) if first.kind == TokenKind::Word => first.raw,
            _ => "",
        }
    }

    /// The statement's comment, starting with `#`. The lexer joins those of its lines into one.
    fn comment(&self) -> Option<String> {
        let comment = self.line.comment.as_ref()?;
        Some(if comment.is_empty() { String::from("#") } else { format!("# {comment}") })
    }
}

/// Divides the whole text into statements. Each extends to the start of the next.
pub(crate) fn source_statements(text: &str) -> Vec<SourceStatement<'_>> {
    let source_lines = tokenize(text);
    let ends = source_lines.iter().skip(1).map(|line| line.start as usize).chain([text.len()]);
    let bytes: Vec<Range<usize>> =
        source_lines.iter().zip(ends).map(|(line, end)| line.start as usize..end).collect();
    source_lines
        .into_iter()
        .zip(bytes)
        .map(|(line, bytes)| SourceStatement { line, bytes })
        .collect()
}

/// The text after an edit. `end`, the run's end time, only sets the timing of a new `nemesis`.
/// Under `end never` it is the time reached so far, after which that nemesis begins.
#[must_use]
pub fn apply_edit(text: &str, edit: &Edit<'_>, end: Time) -> String {
    match edit {
        Edit::Seed(seed) => {
            replace_statements(text, "seed", &[format!("seed     {seed}")], before_any_statement)
        }
        Edit::End(end) => {
            let end = if *end == Time::NEVER { String::from(NEVER) } else { format!("{end}") };
            let text = nemesis::with_explicit_ends(text);
            replace_statements(&text, "end", &[format!("end      {end}")], |keyword| {
                keyword == "expect"
            })
        }
        Edit::LoadFile { file, column } => match (quoted(file), quoted(column)) {
            (Some(file), Some(column)) => {
                replace_load(text, &format!("file {file} column {column}"))
            }
            _ => String::from(text),
        },
        Edit::LoadKeys(keys) => {
            let keys: Vec<String> = keys.iter().filter_map(|key| quoted(key)).collect();
            replace_load(text, &format!("these {}", keys.join(" ")))
        }
        Edit::Nemesis(faults) => nemesis::set_faults(text, *faults, end),
        Edit::NumberBeforeOption { keyword, option, value } => {
            set_number_before(text, keyword, option, *value)
        }
        Edit::ValueAfterOption { keyword, option, value } => {
            set_value_after(text, keyword, option, value)
        }
        Edit::Clusters { keyword, declarations } => set_clusters(text, keyword, declarations),
    }
}

fn set_clusters(text: &str, keyword: &str, declarations: &[String]) -> String {
    let named = declarations.iter().filter_map(|declaration| declaration.split_once(':'));
    let new_names: Vec<&str> = named.map(|(name, _options)| name).collect();
    let old_names = cluster_names(text, keyword);
    let removed_names: Vec<&str> =
        old_names.iter().copied().filter(|name| !new_names.contains(name)).collect();
    let text = drop_expectations_about(text, &removed_names);
    let text = strip_cluster_qualifiers(&text, keyword, &old_names);
    let lines: Vec<String> =
        declarations.iter().map(|declaration| format!("{keyword:<8} {declaration}")).collect();
    replace_statements(&text, keyword, &lines, before_any_statement)
}

fn set_number_before(text: &str, keyword: &str, option: &str, value: u32) -> String {
    let mut changes = Vec::new();
    for statement in source_statements(text) {
        if statement.keyword() == keyword
            && let Some(number) = number_before(&statement.line, option)
        {
            changes.push(Replacement { bytes: span(number), text: format!("{value}") });
        }
    }
    replace_spans(text, &changes)
}

fn set_value_after(text: &str, keyword: &str, option: &str, value: &str) -> String {
    let mut changes = Vec::new();
    for statement in source_statements(text).iter().filter(|other| other.keyword() == keyword) {
        let tokens = &statement.line.tokens;
        for (name, old_value) in tokens.iter().zip(tokens.iter().skip(1)) {
            if name.raw == option && old_value.kind == TokenKind::Word {
                changes.push(Replacement { bytes: span(*old_value), text: value.into() });
            }
        }
    }
    replace_spans(text, &changes)
}

/// An `insert_before` predicate that puts new statements at the top of the scenario.
fn before_any_statement(_keyword: &str) -> bool {
    true
}

fn replace_load(text: &str, key_source: &str) -> String {
    let belongs_after_load =
        |keyword: &str| matches!(keyword, "at" | "when" | "every" | "nemesis" | "expect");
    replace_statements(text, "load", &[format!("load     {key_source}")], belongs_after_load)
}

/// Returns `text` with `line` after its last line that is not blank.
#[must_use]
pub fn append_line(text: &str, line: &str) -> String {
    let before = text.trim_end();
    let separator = if before.is_empty() { "" } else { "\n" };
    format!("{before}{separator}{line}\n")
}

/// The number before `option` in the first matching statement.
#[must_use]
pub fn option_value(text: &str, keyword: &str, option: &str) -> Option<u32> {
    let mut statements =
        source_statements(text).into_iter().filter(|statement| statement.keyword() == keyword);
    statements.find_map(|statement| number_before(&statement.line, option)?.raw.parse().ok())
}

fn span(token: Token<'_>) -> Range<usize> {
    token.start as usize..token.end() as usize
}

/// The first number that directly precedes the word `option`.
fn number_before<'t>(line: &Line<'t>, option: &str) -> Option<Token<'t>> {
    let mut pairs = line.tokens.iter().zip(line.tokens.iter().skip(1));
    let (number, _name) = pairs.find(|(value, name)| {
        name.raw == option && value.raw.starts_with(|first: char| first.is_ascii_digit())
    })?;
    Some(*number)
}

/// Applies the replacements, whose ranges must be sorted and disjoint.
fn replace_spans(text: &str, changes: &[Replacement]) -> String {
    let (mut out, mut copied_until) = (String::with_capacity(text.len()), 0);
    for Replacement { bytes, text: replacement } in changes {
        out.push_str(&text[copied_until..bytes.start]);
        out.push_str(replacement);
        copied_until = bytes.end;
    }
    out.push_str(&text[copied_until..]);
    out
}

/// Replaces all `keyword` statements. If there are none, inserts the replacements before the first
/// statement whose keyword satisfies `insert_before`, or else at the end.
fn replace_statements(
    text: &str,
    keyword: &str,
    replacements: &[String],
    insert_before: impl Fn(&str) -> bool,
) -> String {
    let statements = source_statements(text);
    let existing = statements.iter().position(|statement| statement.keyword() == keyword);
    let index = existing
        .or_else(|| statements.iter().position(|statement| insert_before(statement.keyword())));
    let replaced: Vec<&SourceStatement<'_>> =
        statements.iter().filter(|statement| statement.keyword() == keyword).collect();
    let new_lines = with_inherited_comments(replacements, &replaced);
    let mut out = String::with_capacity(text.len());
    let write_replacements = |out: &mut String| {
        for line in &new_lines {
            out.push_str(line);
            out.push('\n');
        }
    };
    for (position, statement) in statements.iter().enumerate() {
        if Some(position) == index {
            write_replacements(&mut out);
        }
        if statement.keyword() != keyword {
            out.push_str(&text[statement.bytes.clone()]);
        }
    }
    if !out.is_empty() && !out.ends_with('\n') {
        out.push('\n');
    }
    if index.is_none() {
        write_replacements(&mut out);
    }
    out
}

/// Combines new statements with the comments of the statements that they replace.
fn with_inherited_comments(
    replacements: &[String],
    replaced: &[&SourceStatement<'_>],
) -> Vec<String> {
    if let ([new], [old]) = (replacements, replaced)
        && let Some(comment) = old.comment()
    {
        return Vec::from([format!("{new}  {comment}")]);
    }
    // No new statement corresponds to a particular old one, so the comments go above them all.
    let comments = replaced.iter().filter_map(|statement| statement.comment());
    comments.chain(replacements.iter().cloned()).collect()
}

/// The names of the clusters that `keyword` declares, such as `a` in `place a: ring`.
fn cluster_names<'t>(text: &'t str, keyword: &str) -> Vec<&'t str> {
    let mut names = Vec::new();
    for statement in source_statements(text) {
        if statement.keyword() == keyword
            && let [_keyword, name, colon, ..] = &statement.line.tokens[..]
            && colon.raw == ":"
        {
            names.push(name.raw);
        }
    }
    names
}

/// Removes the expectations and evidence about one of `clusters` or its nodes, such as `moved(a)` or
/// `share(a.n1)` for cluster `a`.
fn drop_expectations_about(text: &str, clusters: &[&str]) -> String {
    let refers_to_cluster = |token: &Token<'_>| {
        token.kind == TokenKind::Word
            && subject_prefix(token.raw).is_some_and(|prefix| clusters.contains(&prefix))
    };
    let mut changes = Vec::new();
    for statement in source_statements(text) {
        if statement.is_about_results() && statement.line.tokens.iter().any(refers_to_cluster) {
            changes.push(statement.removal());
        }
    }
    replace_spans(text, &changes)
}

/// The part of a metric's or invariant's subject that can name a cluster: `a` in both `moved(a)`
/// and `share(a.n1)`. Returns `None` if `word` has no subject in parentheses.
fn subject_prefix(word: &str) -> Option<&str> {
    let (_keyword, subject) = word.split_once('(')?;
    subject.split(['.', ')']).next()
}

/// Rewrites `join a.n5` as `join n5` and `load a: 9 keys` as `load 9 keys`, if `a` is one of
/// `clusters`. The declarations of the clusters, which start with `keyword`, are left alone.
fn strip_cluster_qualifiers(text: &str, keyword: &str, clusters: &[&str]) -> String {
    let mut changes = Vec::new();
    for statement in source_statements(text).iter().filter(|other| other.keyword() != keyword) {
        let tokens = &statement.line.tokens;
        for (index, token) in tokens.iter().enumerate() {
            if token.kind != TokenKind::Word {
                continue;
            }
            if clusters.contains(&token.raw)
                && let Some(colon) = tokens.get(index + 1).filter(|next| next.raw == ":")
            {
                // The spaces after the colon go too, or the line might become a continuation line.
                let rest = text[colon.end() as usize..].trim_start_matches([' ', '\t']);
                let bytes = token.start as usize..text.len() - rest.len();
                changes.push(Replacement { bytes, text: String::new() });
            } else if let Some((qualifier, node)) = token.raw.split_once('.')
                && clusters.contains(&qualifier)
            {
                changes.push(Replacement { bytes: span(*token), text: String::from(node) });
            }
        }
    }
    replace_spans(text, &changes)
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLACEMENT_SCENARIO: &str = "title T\nplace    a: ring, 10 nodes, 150 vnodes\nplace b: jump, 4 nodes\n\
        load     9 keys \"k{n}\"\nat 1s join n5\nexpect moved(a) < 2\nexpect balance < 2\n";

    fn edit(text: &str, edit: &Edit<'_>) -> String {
        apply_edit(text, edit, Time(8_000_000))
    }

    #[test]
    fn sets_seed_and_end() {
        let text = "title a\nseed 7\nend 1s\n";
        assert_eq!(edit(text, &Edit::Seed(9)), "title a\nseed     9\nend 1s\n");
        assert_eq!(edit("end 1s\n", &Edit::Seed(9)), "seed     9\nend 1s\n");
        assert_eq!(edit("", &Edit::Seed(9)), "seed     9\n");
        let set_end = |text| edit(text, &Edit::End(Time(2_500_000)));
        assert_eq!(set_end("end 1s\nexpect durable\n"), "end      2.5s\nexpect durable\n");
        assert_eq!(set_end("ring\nexpect durable\n"), "ring\nend      2.5s\nexpect durable\n");
    }

    #[test]
    fn edits_option_in_place() {
        assert_eq!(option_value(PLACEMENT_SCENARIO, "place", "vnodes"), Some(150));
        assert_eq!(option_value("place b: jump, 4 nodes", "place", "vnodes"), None);
        let text = edit(
            PLACEMENT_SCENARIO,
            &Edit::NumberBeforeOption { keyword: "place", option: "vnodes", value: 20 },
        );
        assert!(text.contains("place    a: ring, 10 nodes, 20 vnodes\nplace b: jump, 4 nodes\n"));
        // Continuation lines are edited; comments are not.
        let text = "place a: ring, 3 nodes, # 7 vnodes\n  5 vnodes\n";
        let edited =
            edit(text, &Edit::NumberBeforeOption { keyword: "place", option: "vnodes", value: 20 });
        assert_eq!(edited, "place a: ring, 3 nodes, # 7 vnodes\n  20 vnodes\n");
    }

    fn replace_clusters(text: &str) -> String {
        edit(
            text,
            &Edit::Clusters {
                keyword: "place",
                declarations: ["x: jump, 7 nodes", "y: maglev, 7 nodes"].map(String::from).into(),
            },
        )
    }

    #[test]
    fn replaces_clusters() {
        let text = replace_clusters(PLACEMENT_SCENARIO);
        assert!(
            text.contains("title T\nplace    x: jump, 7 nodes\nplace    y: maglev, 7 nodes\nload")
        );
        assert!(!text.contains("a: ring") && !text.contains("moved(a)"));
        let with_retained_cluster = replace_clusters(
            "place x: ring\nplace a: ring\nexpect moved(x) < 2\nexpect moved(x) < moved(a)\n",
        );
        assert!(
            with_retained_cluster.ends_with("7 nodes\nexpect moved(x) < 2\n"),
            "{with_retained_cluster}"
        );
        assert!(text.contains("expect balance < 2") && text.contains("load     9 keys"));
        let text = "place a: ring, 2 nodes\nload a: 9 keys \"a.{n}\"\nat 1s join a.n5 # a.n5\nat 2s caption \"a: a.n5\"\n";
        let text = replace_clusters(text);
        assert!(
            text.ends_with(
                "load 9 keys \"a.{n}\"\nat 1s join n5 # a.n5\nat 2s caption \"a: a.n5\"\n"
            ),
            "{text}"
        );
    }

    #[test]
    fn replaces_loads() {
        let text = edit(PLACEMENT_SCENARIO, &Edit::LoadFile { file: "a.csv", column: "1" });
        assert!(text.contains("4 nodes\nload     file \"a.csv\" column \"1\"\nat 1s"));
        assert!(!text.contains("9 keys"));
        let text = edit("place a: jump, 2 nodes", &Edit::LoadKeys(&["x"]));
        assert_eq!(text, "place a: jump, 2 nodes\nload     these \"x\"\n");
        let text = "place a: jump, 2 nodes\nload these \"a\",\n  \"b\"\nend 1s\n";
        assert_eq!(
            edit(text, &Edit::LoadKeys(&["x"])),
            "place a: jump, 2 nodes\nload     these \"x\"\nend 1s\n"
        );
    }

    #[test]
    fn replacing_clusters_drops_only_expectations_about_removed_ones() {
        let retained = "expect share(x.n4) < 40%\nexpect arc(n5) < 11%\n";
        let text = format!("place x: ring\nplace a: ring\nexpect share(a.n4) < 40%\n{retained}");
        let edited = replace_clusters(&text);
        assert!(edited.ends_with(&format!("7 nodes\n{retained}")), "{edited}");
    }

    #[test]
    fn edits_keep_comments() {
        assert_eq!(edit("seed 7 # lost update\n", &Edit::Seed(9)), "seed     9  # lost update\n");
        assert_eq!(edit("nemesis crash # why\nend 1s\n", &Edit::Nemesis(None)), "# why\nend 1s\n");
        let nemesis = "nemesis crash, # one\n  until 4s # two\n";
        let edited = edit(nemesis, &Edit::Nemesis(Some("skew")));
        assert_eq!(edited, "nemesis  skew, until 4s  # one two\n");
        let text = "place a: ring # one\nload a: # two\n  9 keys\nexpect moved(a) < 2 # three\n";
        let edited = replace_clusters(text);
        assert!(edited.starts_with("# one\nplace    x:"), "{edited}");
        assert!(edited.ends_with("load # two\n  9 keys\n# three\n"), "{edited}");
    }

    #[test]
    fn nemesis_without_comma_keeps_timing() {
        let set_skew = |text| edit(text, &Edit::Nemesis(Some("skew")));
        assert_eq!(set_skew("nemesis crash\n"), "nemesis  skew\n");
        assert_eq!(set_skew("nemesis crash until 4s\n"), "nemesis  skew, until 4s\n");
    }

    #[test]
    fn faults_after_an_option_are_replaced() {
        let text = "nemesis crash, until 4s, pause\n";
        assert_eq!(nemesis_faults(text).as_deref(), Some("crash pause"));
        assert_eq!(edit(text, &Edit::Nemesis(Some("skew"))), "nemesis  skew, until 4s\n");
    }

    #[test]
    fn inapplicable_edits_change_nothing() {
        let text = "place a: ring, vnodes\nload 9 keys\n";
        let set_vnodes = Edit::NumberBeforeOption { keyword: "place", option: "vnodes", value: 20 };
        assert_eq!(edit(text, &set_vnodes), text);
        assert_eq!(edit(text, &Edit::LoadFile { file: "a\".csv", column: "1" }), text);
    }

    const RAFT_SCENARIO: &str = "title a\nraft 3 nodes\nat 1s crash n1\nend 8s\n";

    #[test]
    fn inserts_nemesis_before_timed_statements() {
        let edited = edit(RAFT_SCENARIO, &Edit::Nemesis(Some("crash pause")));
        let expected_line = "nemesis  crash pause, every 300ms..1500ms, lasting 200ms..2s, from 1000ms, until 6000ms";
        assert_eq!(edited.lines().nth(2), Some(expected_line));
        assert_eq!(nemesis_faults(&edited).as_deref(), Some("crash pause"));
        assert_eq!(edit(&edited, &Edit::Nemesis(None)), RAFT_SCENARIO);
    }

    #[test]
    fn replacing_nemesis_keeps_timing() {
        let two_nemeses =
            "raft 3 nodes\nnemesis crash, every 1s, until 4s\nnemesis partition\nend 8s\n";
        assert_eq!(nemesis_faults(two_nemeses).as_deref(), Some("crash partition"));
        let edited = edit(two_nemeses, &Edit::Nemesis(Some("skew")));
        assert_eq!(edited, "raft 3 nodes\nnemesis  skew, every 1s, until 4s\nend 8s\n");
    }

    #[test]
    fn nemesis_of_an_endless_run_begins_at_the_time_reached() {
        let endless = edit(RAFT_SCENARIO, &Edit::End(Time::NEVER));
        assert!(endless.ends_with("end      never\n"), "{endless}");
        let edited = edit(&endless, &Edit::Nemesis(Some("crash")));
        assert!(edited.contains("from 8001ms\n"), "{edited}");
    }

    #[test]
    fn nemesis_scales_with_run_length() {
        let edited = apply_edit("ring 2 nodes", &Edit::Nemesis(Some("partition")), Time(400_000));
        assert!(edited.ends_with("from 50ms, until 300ms\n"), "{edited}");
    }
}
