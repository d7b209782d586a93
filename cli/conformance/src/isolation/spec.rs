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
//! Its `.out` file is the transcript of every permutation on PostgreSQL:
//!
//! ```text
//! starting permutation: w1 w2 c1
//! step w1: update t set v = 2;
//! step w2: update t set v = 3; <waiting ...>
//! step c1: commit;
//! step w2: <... completed>
//! ```

use shardlab::sql::SqlState;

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
        // ... steps. Taking one step at a time keeps every division exact.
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
            "" => return Ok(spec),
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

    /// Reads a bare or double-quoted word, which is empty at the end of the text.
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

/// `.out` files contain no SQLSTATEs. These are the codes of PostgreSQL's messages, with `%` in
/// place of each quoted name.
const SQLSTATES: [(&str, &str); 15] = [
    ("40001", "could not serialize access due to concurrent update"),
    ("40001", "could not serialize access due to concurrent delete"),
    ("40001", "could not serialize access due to read/write dependencies among transactions"),
    ("40P01", "deadlock detected"),
    ("23502", "null value in column % of relation % violates not-null constraint"),
    ("23503", "insert or update on table % violates foreign key constraint %"),
    ("23503", "update or delete on table % violates foreign key constraint % on table %"),
    ("23505", "duplicate key value violates unique constraint %"),
    ("23514", "new row for relation % violates check constraint %"),
    ("22012", "division by zero"),
    ("21000", "ON CONFLICT DO UPDATE command cannot affect row a second time"),
    ("55P03", "could not obtain lock on row in relation %"),
    ("55P03", "canceling statement due to lock timeout"),
    ("57014", "canceling statement due to statement timeout"),
    ("25P02", "current transaction is aborted, commands ignored until end of transaction block"),
];

/// An unknown message is returned as it is, so it equals no SQLSTATE.
fn sqlstate_of(message: &str) -> &str {
    // Splitting at the quotes alternates between fixed text and names; keep the former.
    let template = message.split('"').step_by(2).collect::<Vec<_>>().join("%");
    SQLSTATES.iter().find(|(_, known)| *known == template).map_or(message, |(code, _)| code)
}

/// Parses an expected-output file.
#[must_use]
pub fn parse_expected(text: &str, spec: &IsolationSpec) -> Vec<Permutation> {
    let mut permutations = Vec::new();
    for part in text.split("starting permutation: ").skip(1) {
        let (steps, mut rest) = part.split_once('\n').unwrap_or((part, ""));
        let steps =
            steps.split_whitespace().map(|step| step.trim_matches('"').to_owned()).collect();
        let mut events = Vec::new();
        while let Some(step_text) = after_next_step_keyword(rest) {
            let Some((name, output)) = step_text.split_once(": ") else { break };
            // The output starts with an echo of the step's SQL.
            let sql = spec.step(name).map_or("", |step| step.sql.as_str());
            let output = output.trim_start().strip_prefix(sql).unwrap_or(output);
            let end = output.find("\nstep ").unwrap_or(output.len());
            events
                .push(StepEvent { step: name.to_owned(), outcome: parse_outcome(&output[..end]) });
            rest = &output[end..];
        }
        permutations.push(Permutation { steps, events });
    }
    permutations
}

/// The text after `step` on the next line that starts with it.
fn after_next_step_keyword(text: &str) -> Option<&str> {
    text.strip_prefix("step ").or_else(|| text.split_once("\nstep ").map(|(_, after)| after))
}

/// Parses what the tester printed after a step's SQL.
fn parse_outcome(output: &str) -> StepOutcome {
    if output.trim_start().starts_with("<waiting") {
        return StepOutcome::Blocked;
    }
    let lines: Vec<&str> = output.lines().collect();
    if let Some(error) = lines.iter().find_map(|line| line.strip_prefix("ERROR:")) {
        return StepOutcome::Failed(sqlstate_of(error.trim()).into());
    }
    // A line such as `--+--` separates the header of a table from its rows.
    let is_separator =
        |line: &&str| line.starts_with('-') && line.chars().all(|mark| matches!(mark, '-' | '+'));
    if !lines.iter().any(is_separator) {
        return StepOutcome::Done;
    }
    // A step has one table per query, and a footer such as "(1 row)" ends each.
    let tables = lines.split(|line| line.ends_with(" row)") || line.ends_with(" rows)"));
    let rows = tables.flat_map(|table| table.iter().skip_while(|line| !is_separator(line)).skip(1));
    let cells = |line: &&str| line.split('|').map(|cell| normalize_cell(cell.trim())).collect();
    StepOutcome::Rows(rows.map(cells).collect())
}

/// Converts the tester's MM-DD-YYYY dates to ISO format.
fn normalize_cell(cell: &str) -> String {
    let parts: Vec<&str> = cell.split('-').collect();
    let is_number =
        |part: &&str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    match parts.as_slice() {
        [month, day, year] if year.len() == 4 && parts.iter().all(is_number) => {
            format!("{year}-{month}-{day}")
        }
        _ => cell.to_owned(),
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
}
