//! Each scenario in `tests/verdicts` gets the verdicts that it states.
//!
//! These scenarios once misled a checker: it passed a broken run, or failed a correct one. Each
//! begins with a comment that explains the right verdict. An `expect` line cannot require that a
//! verdict is *untested*, so a comment at the end of the line states the outcome, and optionally
//! some words that the verdict's explanation must contain:
//!
//! ```text
//! expect fresh      # untested: no key was read
//! expect durable    # fails
//! expect available  # holds: 0 operations failed
//! ```
//!
//! Every other verdict must hold, including those of the invariants that a lab checks implicitly.

use shardlab::LABS;
use shardlab::session::{Outcome, Verdict};
use shardlab_testkit::files::{self, ScenarioFile};
use shardlab_testkit::{run_headless, scale};

#[test]
fn scenarios_get_the_verdicts_that_they_state() {
    let entries = files::root().join("tests/verdicts").read_dir().expect("the directory exists");
    let directories = entries.flatten().map(|entry| entry.path()).filter(|path| path.is_dir());
    let scenarios: Vec<_> = directories.flat_map(|path| files::scenarios(&path)).collect();
    assert!(!scenarios.is_empty());
    let problems = scale::par_map(&scenarios, wrong_verdicts).concat();
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

fn wrong_verdicts(file: &ScenarioFile) -> Vec<String> {
    let verdicts = run_headless(LABS, &file.text).verdicts();
    assert!(!verdicts.is_empty(), "{} checks nothing", file.name);
    let mut problems = Vec::new();
    for verdict in verdicts {
        let stated = StatedVerdict::of(&verdict, &file.text);
        let outcome = outcome_name(verdict.outcome());
        if outcome != stated.outcome || !verdict.reason.contains(stated.words) {
            let Verdict { text, reason, .. } = verdict;
            problems.push(format!("{}: `{text}` {outcome}, not {stated:?}. {reason}", file.name));
        }
    }
    problems
}

/// What the comment at the end of an `expect` line requires.
#[derive(Debug)]
struct StatedVerdict<'a> {
    outcome: &'a str,
    /// Words that the verdict's explanation must contain. May be empty.
    words: &'a str,
}

impl<'a> StatedVerdict<'a> {
    fn of(verdict: &Verdict, scenario: &'a str) -> Self {
        let own_comment = |line: &'a str| {
            let (assertion, comment) = line.strip_prefix("expect")?.split_once('#')?;
            (assertion.trim() == verdict.text).then_some(comment)
        };
        let comment = scenario.lines().find_map(own_comment).unwrap_or("holds");
        let (outcome, words) = comment.split_once(':').unwrap_or((comment, ""));
        Self { outcome: outcome.trim(), words: words.trim() }
    }
}

fn outcome_name(outcome: Outcome) -> &'static str {
    match outcome {
        Outcome::Held | Outcome::ExpectedViolation => "holds",
        Outcome::Failed => "fails",
        Outcome::Untested => "untested",
        Outcome::Undecided => "undecided",
    }
}
