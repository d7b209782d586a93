//! Parses the `.spec` and `.out` files of PostgreSQL's isolation tester.
//!
//! A `.spec` file defines the sessions and their steps:
//!
//! ```text
//! setup { create table t (v int); insert into t values (1); }
//! session s1
//! setup { begin; }
//! step w1 { update t set v = 2; }
//! step c1 { commit; }
//! session s2
//! step w2 { update t set v = 3; }
//! permutation w1 w2 c1
//! ```
//!
//! Its `.out` file is the transcript of every permutation on PostgreSQL, which
//! [`parse_expected`] reads.

mod expected;

use shardlab::sql::SqlState;

pub use self::expected::parse_expected;

/// A syntax error in a specification.
#[derive(Debug, thiserror::Error)]
pub enum SpecError {
    #[error("expected `session` before the first `step`")]
    StepOutsideSession,
    #[error("expected `setup`, `teardown`, `session`, `step` or `permutation`, found `{0}`")]
    UnknownKeyword(String),
    #[error("expected `{0}`")]
    MissingBrace(char),
    #[error("its expected output does not have each of its permutations")]
    MissingPermutations,
}

/// The contents of a `.spec` file. Teardowns are dropped, because every permutation gets a new
/// database.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct IsolationSpec {
    /// SQL blocks that run before each permutation.
    pub setup: Vec<String>,
    pub sessions: Vec<SpecSession>,
    /// The number of `permutation` lines.
    listed_permutations: usize,
}

impl IsolationSpec {
    /// A specification that lists no permutations runs every interleaving of its sessions.
    #[must_use]
    pub fn permutation_count(&self) -> usize {
        if self.listed_permutations > 0 {
            return self.listed_permutations;
        }
        // This is the multinomial coefficient (a + b + ...)! / (a! b! ...) for sessions of a, b,
        // ... steps. After each step, `count` is that coefficient for the steps so far, so every
        // division is exact. Two sessions of two steps each give 1, 1, 3 and finally 6.
        let (mut count, mut total_steps): (usize, usize) = (1, 0);
        for session in &self.sessions {
            for session_steps in 1..=session.steps.len() {
                total_steps += 1;
                count = count.saturating_mul(total_steps) / session_steps;
            }
        }
        count
    }

    pub(super) fn step(&self, name: &str) -> Option<&Step> {
        self.sessions.iter().flat_map(|session| &session.steps).find(|step| step.name == name)
    }
}

/// One database connection of a spec.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SpecSession {
    /// SQL that runs in this session before the first step of a permutation.
    pub setup: Option<String>,
    pub steps: Vec<Step>,
}

impl SpecSession {
    pub(super) fn has_step(&self, name: &str) -> bool {
        self.steps.iter().any(|step| step.name == name)
    }
}

/// One or more statements that a permutation refers to by name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step {
    pub name: String,
    pub sql: String,
    /// The position of the step's session in [`IsolationSpec::sessions`].
    pub session_index: usize,
}

/// An ordering of steps and its expected outcomes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Permutation {
    /// The names of the steps.
    pub steps: Vec<String>,
    /// The events in output order. A step that blocks appears again on completion.
    pub events: Vec<StepEvent>,
}

/// A step blocked or ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StepEvent {
    /// The name of the step.
    pub step: String,
    pub outcome: StepOutcome,
}

impl StepEvent {
    pub(super) fn is_serialization_failure(&self) -> bool {
        let expected = SqlState::SerializationFailure.code();
        matches!(&self.outcome, StepOutcome::Failed(code) if code == expected)
    }
}

/// How a step blocked or ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StepOutcome {
    /// Blocked on a lock.
    Blocked,
    /// Succeeded with these rows, from all of its queries. NULL is an empty cell.
    Rows(Vec<Vec<String>>),
    /// Succeeded without a result set.
    Done,
    /// The step raised an error with this SQLSTATE.
    Failed(String),
}

/// Parses a `.spec` file.
pub fn parse_spec(text: &str) -> Result<IsolationSpec, SpecError> {
    let mut spec = IsolationSpec::default();
    let mut reader = SpecReader { rest: text };
    loop {
        match reader.word() {
            "" if reader.rest.is_empty() => return Ok(spec),
            "" if reader.rest.starts_with('{') => {
                return Err(SpecError::UnknownKeyword("{".into()));
            }
            "setup" => {
                let sql = reader.block()?;
                match spec.sessions.last_mut() {
                    Some(session) => session.setup = Some(sql),
                    None => spec.setup.push(sql),
                }
            }
            "teardown" => drop(reader.block()?),
            "session" => {
                let _session_name = reader.word();
                spec.sessions.push(SpecSession::default());
            }
            "step" => {
                let name = reader.word().to_owned();
                let sql = reader.block()?;
                let session_index =
                    spec.sessions.len().checked_sub(1).ok_or(SpecError::StepOutsideSession)?;
                spec.sessions[session_index].steps.push(Step { name, sql, session_index });
            }
            // Permutations end the file. They are only counted, because the expected output
            // repeats them.
            "permutation" => {
                let is_permutation =
                    |line: &&str| line.split_whitespace().next() == Some("permutation");
                spec.listed_permutations = 1 + reader.rest.lines().filter(is_permutation).count();
                return Ok(spec);
            }
            other => return Err(SpecError::UnknownKeyword(other.into())),
        }
    }
}

/// Consumes the text of a spec from the front.
struct SpecReader<'a> {
    rest: &'a str,
}

impl<'a> SpecReader<'a> {
    fn skip_whitespace_and_comments(&mut self) {
        self.rest = self.rest.trim_start();
        while let Some(comment) = self.rest.strip_prefix('#') {
            self.rest = comment.split_once('\n').map_or("", |(_, rest)| rest).trim_start();
        }
    }

    /// Reads a bare or double-quoted word, which is empty at the end of the text and before `{`.
    fn word(&mut self) -> &'a str {
        self.skip_whitespace_and_comments();
        let text = self.rest;
        let quoted = text.strip_prefix('"').and_then(|inside| inside.split_once('"'));
        let (word, rest) = quoted.unwrap_or_else(|| {
            let end = text.find(|next: char| next.is_whitespace() || next == '{');
            text.split_at(end.unwrap_or(text.len()))
        });
        self.rest = rest;
        word
    }

    /// Reads `{ sql }` and returns the SQL.
    fn block(&mut self) -> Result<String, SpecError> {
        self.skip_whitespace_and_comments();
        let inside = self.rest.strip_prefix('{').ok_or(SpecError::MissingBrace('{'))?;
        let (sql, rest) = inside.split_once('}').ok_or(SpecError::MissingBrace('}'))?;
        self.rest = rest;
        Ok(sql.trim().to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::{StepEvent, StepOutcome, parse_expected, parse_spec};

    #[test]
    fn parses_spec_and_expected_output() {
        let text = "# one\nsetup { CREATE TABLE t (a int); }\nteardown\n{ DROP TABLE t; }\nsession \"s1\"\nsetup {BEGIN;}\n\
            step r { SELECT *\n FROM t; }\nstep u { UPDATE t SET a = 1; }\nsession s2\nstep \"w\" { SELECT 1; }\npermutation r w";
        let spec = parse_spec(text).expect("the spec is valid");
        assert_eq!(spec.setup, ["CREATE TABLE t (a int);"]);
        assert_eq!(spec.sessions.len(), 2);
        let out = "Parsed test spec with 2 sessions\n\nstarting permutation: r u w\nstep r: SELECT *\n FROM t;\na|b\n-+-\n1| x\n(1 row)\n\n\
            step u: UPDATE t SET a = 1; <waiting ...>\nstep w: SELECT 1;\nERROR:  deadlock detected\nstep u: <... completed>\n";
        let permutations = parse_expected(out, &spec);
        let event = |name: &str, outcome| StepEvent { step: name.to_owned(), outcome };
        assert_eq!(
            permutations[0].events,
            [
                event("r", StepOutcome::Rows(vec![vec!["1".into(), "x".into()]])),
                event("u", StepOutcome::Blocked),
                event("w", StepOutcome::Failed("40P01".into())),
                event("u", StepOutcome::Done),
            ]
        );
    }

    #[test]
    fn a_stray_block_does_not_end_the_spec() {
        assert!(parse_spec("session s\n{ BEGIN; }\nstep r { SELECT 1; }").is_err());
    }
}
