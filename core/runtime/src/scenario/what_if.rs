//! Reads and writes a *what-if*, which is one text that describes two runs.
//!
//! A deterministic simulator can answer "What if I had five replicas?" exactly, by repeating a run
//! with that one thing changed. Both runs live in one scenario, so that a link, an undo step and a
//! file carry the whole comparison. A marker assigns a statement to one run, and the unmarked
//! statements belong to both:
//!
//! ```text
//! before   raft 3 nodes
//! what-if  raft 5 nodes
//! at 3s    crash n1 n2
//! compare  until 10s
//! ```
//!
//! The lexer hides the `before` statements, so all other code sees an ordinary scenario for the
//! *changed* run. Only this module recovers the *earlier* run. [`crate::session::comparison`]
//! measures the two.
//!
//! Invariant: both runs suffer the same faults. A nemesis would draw other faults for another
//! cluster, so one that both runs share draws them for the earlier run's.

mod wording;

use super::nemesis::expand_source_until;
use super::rewrite::{SourceStatement, source_statements};
use super::{Command, Diagnostic, Edit, ParsedScenario, When, apply_edit, parse};
use crate::lab::Registry;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_base::text::token::{Side, VERBATIM_KEYWORDS};

const COMPARE: &str = "compare";
/// A long session has more actions than anybody would leave out one by one.
const MAX_EARLIER_ACTIONS: usize = 40;

/// Two scenarios that are compared from their start until the same time. Neither has markers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WhatIf {
    pub before: String,
    pub changed: String,
    pub until: Time,
}

/// A timed statement of the earlier run, which the changed run may leave out.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct EarlierAction {
    /// The index among the statements of the earlier run.
    pub index: usize,
    /// For example, "crash n2 at 5.4 s".
    pub title: String,
    pub is_repeated: bool,
}

/// A stretch in which two scenarios differ, and the statement that follows it in both.
#[derive(Default)]
struct Hunk<'t> {
    removed: Vec<&'t str>,
    /// Includes the changed scenario's commentary, which is never marked.
    added: Vec<SourceLine<'t>>,
    shared: Option<&'t str>,
}

#[derive(Clone, Copy)]
struct SourceLine<'t> {
    source: &'t str,
    /// Blank lines, comments and titles do not affect a run.
    is_commentary: bool,
}

fn source_lines(text: &str) -> Vec<SourceLine<'_>> {
    let to_line = |statement: SourceStatement<'_>| {
        let keyword = statement.line.tokens.first();
        SourceLine {
            source: text[statement.bytes].trim(),
            is_commentary: keyword.is_none_or(|word| VERBATIM_KEYWORDS.contains(&word.raw)),
        }
    };
    let lines = source_statements(text).into_iter();
    lines.filter(|statement| !statement.bytes.is_empty()).map(to_line).collect()
}

/// The source of each statement that affects the run.
fn statements(text: &str) -> Vec<&str> {
    let lines = source_lines(text).into_iter();
    lines.filter(|line| !line.is_commentary).map(|line| line.source).collect()
}

/// Matches each changed statement with the next equal one of `before`. That is not always the
/// shortest difference, but it keeps the order of both scenarios, on which their runs depend.
fn diff<'t>(before: &'t str, changed: &'t str) -> Vec<Hunk<'t>> {
    let earlier = statements(before);
    let known = BTreeSet::from_iter(&earlier);
    let (mut unmatched, mut hunks, mut hunk) = (&earlier[..], Vec::new(), Hunk::default());
    for line in source_lines(changed) {
        let candidates = if known.contains(&line.source) { unmatched } else { &[] };
        let Some(position) = candidates.iter().position(|old| *old == line.source) else {
            hunk.added.push(line);
            continue;
        };
        hunk.removed = unmatched[..position].into();
        hunk.shared = Some(line.source);
        unmatched = &unmatched[position + 1..];
        hunks.push(core::mem::take(&mut hunk));
    }
    hunks.push(Hunk { removed: unmatched.into(), ..hunk });
    hunks
}

fn join_lines<'t>(lines: impl IntoIterator<Item = &'t str>) -> String {
    lines.into_iter().flat_map(|line| [line, "\n"]).collect()
}

/// The plain scenario of one side of a marked text.
pub(crate) fn side_of(text: &str, side: Side) -> String {
    let mut plain = String::new();
    for SourceStatement { line, bytes } in source_statements(text) {
        match line.marker {
            _ if line.tokens.first().is_some_and(|keyword| keyword.raw == COMPARE) => {}
            Some(marker) if marker.side == side => plain += &join_lines([marker.statement]),
            Some(_) => {}
            None => plain += &text[bytes],
        }
    }
    plain
}

fn is_nemesis(statement: &str) -> bool {
    statement.split_whitespace().next() == Some("nemesis")
}

/// Whether the statement only checks or narrates the run. An example has its own for each side,
/// and they are no part of the change.
fn is_observation(statement: &str) -> bool {
    let mut words =
        statement.split_whitespace().take_while(|word| !word.starts_with('"')).peekable();
    matches!(words.peek(), Some(&("expect" | "evidence"))) || words.any(|word| word == "caption")
}

/// Whether the statement begins with a timing clause.
fn is_timed(statement: &str) -> bool {
    matches!(statement.split_whitespace().next(), Some("at" | "after" | "every" | "when"))
}

/// Whether the diagnostic is about a command that runs after the start.
#[must_use]
pub fn concerns_action(text: &str, diagnostic: &Diagnostic) -> bool {
    is_timed(source_at(text, diagnostic))
}

fn source_at<'t>(text: &'t str, diagnostic: &Diagnostic) -> &'t str {
    let mut all = source_statements(text).into_iter();
    let culprit = all.find(|statement| statement.line.number == diagnostic.line);
    culprit.map_or("", |statement| text[statement.bytes].trim())
}

fn errors(labs: Registry, text: &str) -> Vec<Diagnostic> {
    let mut diagnostics = parse(labs, text).diagnostics;
    diagnostics.retain(|diagnostic| !diagnostic.is_warning);
    diagnostics
}

/// The source of each action that is invalid in the scenario.
fn invalid_actions(labs: Registry, text: &str) -> Vec<&str> {
    let culprits = errors(labs, text).into_iter().map(|error| source_at(text, &error));
    culprits.filter(|source| is_timed(source)).collect()
}

/// The scenario without the actions that are invalid in it, such as the crash of a machine that
/// only the other run has.
#[must_use]
pub fn without_invalid_actions(labs: Registry, text: &str) -> String {
    let invalid = invalid_actions(labs, text);
    let sources = source_statements(text).into_iter().map(|statement| &text[statement.bytes]);
    sources.filter(|source| !invalid.contains(&source.trim())).collect()
}

impl WhatIf {
    /// `None` if `text` is an ordinary scenario.
    #[must_use]
    pub fn read(labs: Registry, text: &str) -> Option<Self> {
        let has_what_if = |SourceStatement { line, .. }: &SourceStatement<'_>| {
            line.marker.is_some() || line.tokens.first().is_some_and(|word| word.raw == COMPARE)
        };
        source_statements(text).iter().any(has_what_if).then(|| {
            let [before, changed] = [Side::Before, Side::WhatIf].map(|side| side_of(text, side));
            let until = parse(labs, text).scenario.compare_until;
            let until = until.unwrap_or_else(|| parse(labs, &before).scenario.finite_end());
            Self { before, changed, until }
        })
    }

    /// The one text that describes both runs.
    #[must_use]
    pub fn to_text(&self) -> String {
        let marked = |side: Side, source: &str| format!("{:<8} {source}\n", side.keyword());
        let mut text = String::new();
        for Hunk { removed, added, shared } in diff(&self.before, &self.changed) {
            // Commentary introduces the statements after it, in both of their versions.
            let (commentary, added) =
                added.split_at(added.iter().take_while(|line| line.is_commentary).count());
            text += &join_lines(commentary.iter().map(|line| line.source));
            text.extend(removed.iter().map(|source| marked(Side::Before, source)));
            for SourceLine { source, is_commentary } in added {
                text += &if *is_commentary {
                    join_lines([*source])
                } else {
                    marked(Side::WhatIf, source)
                };
            }
            text += &join_lines(shared);
        }
        text + &format!("{COMPARE:<8} until {}\n", self.until)
    }

    /// Both scenarios, with the faults of the earlier run's nemeses as written statements. The changed
    /// run keeps nemeses that differ from those, and so do both if the faults are too many to write.
    #[must_use]
    pub fn with_written_faults(&self, labs: Registry) -> [String; 2] {
        let scenario = parse(labs, &self.before).scenario;
        let Some(written) = expand_source_until(&scenario, &self.before, self.until) else {
            return [self.before.clone(), self.changed.clone()];
        };
        let [earlier_nemeses, changed_nemeses] = [&self.before, &self.changed].map(|text| {
            Vec::from_iter(statements(text).into_iter().filter(|line| is_nemesis(line)))
        });
        if earlier_nemeses != changed_nemeses {
            return [written, self.changed.clone()];
        }
        let added = diff(&self.before, &written).into_iter().flat_map(|hunk| hunk.added);
        let faults = added.filter(|line| !line.is_commentary).map(|line| line.source);
        let others = statements(&self.changed).into_iter().filter(|line| !is_nemesis(line));
        let changed = join_lines(others.chain(faults));
        [written, changed]
    }

    /// The finite scenarios of the earlier and the changed run. Trial 0 has the seeds as written,
    /// and each further trial has the next ones.
    #[must_use]
    pub fn runs(&self, labs: Registry, trial: u64) -> [String; 2] {
        self.with_written_faults(labs).map(|text| {
            let seed = parse(labs, &text).scenario.seed.wrapping_add(trial);
            let finite = apply_edit(&text, &Edit::End(self.until), self.until);
            apply_edit(&finite, &Edit::Seed(seed), self.until)
        })
    }

    /// The reason why the runs cannot be compared, if there is one. An invalid action is none, since
    /// it may just name a machine that the changed cluster lacks.
    #[must_use]
    pub fn obstacle(&self, labs: Registry) -> Option<String> {
        [("earlier", &self.before), ("changed", &self.changed)].into_iter().find_map(
            |(run, text)| {
                let error =
                    errors(labs, text).into_iter().find(|error| !concerns_action(text, error))?;
                Some(format!("The {run} run has an error: {}.", error.message))
            },
        )
    }

    /// The last actions of the earlier run until the end of the comparison, in the order of the text.
    /// An action from which an `after` clause counts is not listed, since the other would move without it.
    #[must_use]
    pub fn earlier_actions(&self, labs: Registry) -> Vec<EarlierAction> {
        let ParsedScenario { scenario, .. } = parse(labs, &self.before);
        let is_compared = |source: &str| {
            scenario.statements.iter().any(|statement| {
                let start = match statement.when {
                    When::Start => return false,
                    When::At(from) | When::Every { from, .. } | When::On { from, .. } => from,
                };
                let written = self.before.get(statement.span.start as usize..);
                start <= self.until
                    && !matches!(statement.command, Command::Caption(_))
                    && written.is_some_and(|written| written.starts_with(source))
            })
        };
        let (repeated, mut actions) = (statements(&self.changed), Vec::new());
        let mut is_anchor = false;
        for (index, source) in statements(&self.before).into_iter().enumerate().rev() {
            if !is_timed(source) {
                continue;
            }
            if !is_anchor && actions.len() < MAX_EARLIER_ACTIONS && is_compared(source) {
                let (title, is_repeated) = (wording::action(source), repeated.contains(&source));
                actions.push(EarlierAction { index, title, is_repeated });
            }
            is_anchor = source.starts_with("after");
        }
        actions.reverse();
        actions
    }

    /// The changed scenario, with an earlier action left out or else put back in its place.
    #[must_use]
    pub fn toggle_action(&self, index: usize) -> String {
        let (mut lines, mut earlier_index) = (Vec::new(), 0..);
        for Hunk { removed, added, shared } in diff(&self.before, &self.changed) {
            let restored = removed.into_iter().filter(|_| earlier_index.next() == Some(index));
            lines.extend(restored);
            lines.extend(added.iter().map(|line| line.source));
            lines.extend(shared.filter(|_| earlier_index.next() != Some(index)));
        }
        join_lines(lines)
    }

    /// The change in words, such as "With 5 nodes instead of 3". `None` if nothing is changed.
    #[must_use]
    pub fn describe(&self) -> Option<String> {
        let (mut removed, mut added) = (Vec::new(), Vec::new());
        for hunk in diff(&self.before, &self.changed) {
            removed.extend(hunk.removed);
            added.extend(
                hunk.added.iter().filter(|line| !line.is_commentary).map(|line| line.source),
            );
        }
        removed.retain(|source| !is_observation(source));
        added.retain(|source| !is_observation(source));
        (removed.len() + added.len() > 0).then(|| wording::change(removed, added))
    }

    /// The ways in which the runs differ although the user has not asked for it, as sentences.
    /// `idle` has the source of the actions that did nothing in each run.
    pub(crate) fn caveats(&self, labs: Registry, idle: [&[String]; 2]) -> Vec<String> {
        let texts = self.with_written_faults(labs);
        let [earlier, changed] = [0, 1].map(|side| {
            let idle = idle[side].iter().map(String::as_str);
            BTreeSet::from_iter(idle.chain(invalid_actions(labs, &texts[side])))
        });
        let mut caveats = Vec::new();
        for (opening, failed, failed_in_other, other_text) in [
            ("Could not be repeated", &changed, &earlier, &texts[0]),
            ("Applied only to the changed run", &earlier, &changed, &texts[1]),
        ] {
            let is_shared = |action: &&&str| other_text.contains(**action);
            let one_sided = failed.difference(failed_in_other).filter(is_shared);
            let titles = Vec::from_iter(one_sided.map(|action| wording::action(action)));
            if !titles.is_empty() {
                caveats.push(format!("{opening}: {}.", wording::abridged_list(&titles)));
            }
        }
        if statements(&texts[1]).into_iter().any(is_nemesis) {
            caveats.push("The changed run drew its own random faults.".into());
        }
        caveats
    }

    /// Whether the earlier run has actions, and the changed run has exactly the same ones.
    pub(crate) fn repeats_all_actions(&self, labs: Registry) -> bool {
        let texts = self.with_written_faults(labs);
        let [earlier, changed] = texts.each_ref().map(|text| {
            let is_action = |source: &&str| is_timed(source) && !is_observation(source);
            Vec::from_iter(statements(text).into_iter().filter(is_action))
        });
        !earlier.is_empty() && earlier == changed
    }
}
