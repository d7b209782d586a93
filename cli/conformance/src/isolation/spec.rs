//! Parses the `.spec` and `.out` files of PostgreSQL's isolation tester.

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

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct IsolationSpec {
    /// SQL blocks that run before each permutation.
    pub setup: Vec<String>,
    pub sessions: Vec<SpecSession>,
    listed_permutations: usize,
}

impl IsolationSpec {
    /// A specification that lists no permutations runs every interleaving of its sessions.
    #[must_use]
    pub fn permutation_count(&self) -> usize {
        if self.listed_permutations > 0 {
            return self.listed_permutations;
        }
        let positions = self.sessions.iter().flat_map(|it| 1..=it.steps.len());
        positions
            .zip(1..)
            .fold(1, |count: usize, (own, overall)| count.saturating_mul(overall) / own)
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SpecSession {
    pub setup: Option<String>,
    /// Pairs of name and SQL.
    pub steps: Vec<(String, String)>,
}

/// An ordering of steps and its expected outcomes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Permutation {
    /// The names of the steps.
    pub steps: Vec<String>,
    /// Step names and outcomes in output order. A step that blocks appears again on completion.
    pub events: Vec<(String, StepOutcome)>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StepOutcome {
    /// Blocked on a lock.
    Blocked,
    Rows(Vec<Vec<String>>),
    /// Succeeded without a result set.
    Done,
    /// The step raised an error with this SQLSTATE.
    Failed(String),
}

pub fn parse_spec(text: &str) -> Result<IsolationSpec, SpecError> {
    let mut spec = IsolationSpec::default();
    let mut rest = text;
    loop {
        rest = skip_trivia(rest);
        let (word, tail) = next_token(rest);
        rest = tail;
        match word {
            "" => return Ok(spec),
            "setup" => {
                let (sql, tail) = parse_block(rest)?;
                match spec.sessions.last_mut() {
                    Some(session) => session.setup = Some(sql),
                    None => spec.setup.push(sql),
                }
                rest = tail;
            }
            "teardown" => (_, rest) = parse_block(rest)?,
            "session" => {
                // Skip the session's name.
                (_, rest) = next_token(skip_trivia(rest));
                spec.sessions.push(SpecSession::default());
            }
            "step" => {
                let (name, tail) = self::next_token(skip_trivia(rest));
                let (sql, tail) = parse_block(tail)?;
                let session = spec.sessions.last_mut().ok_or(SpecError::StepOutsideSession)?;
                session.steps.push((name.to_owned(), sql));
                rest = tail;
            }
            // Permutations are read from the expected output instead.
            "permutation" => {
                let first_words = rest.lines().filter_map(|it| it.split_whitespace().next());
                spec.listed_permutations =
                    1 + first_words.filter(|it| *it == "permutation").count();
                return Ok(spec);
            }
            other => return Err(SpecError::UnknownKeyword(other.into())),
        }
    }
}

fn skip_trivia(text: &str) -> &str {
    let mut rest = text.trim_start();
    while let Some(comment) = rest.strip_prefix('#') {
        rest = comment.split_once('\n').map_or("", |(_, rest)| rest).trim_start();
    }
    rest
}

/// Splits off a bare or double-quoted word, and returns it with the remaining input.
fn next_token(text: &str) -> (&str, &str) {
    if let Some((word, rest)) = text.strip_prefix('"').and_then(|text| text.split_once('"')) {
        return (word, rest);
    }
    let end = text.find(|ch: char| ch.is_whitespace() || ch == '{');
    text.split_at(end.unwrap_or(text.len()))
}

/// Parses `{ sql }` and returns the SQL and the remaining input.
fn parse_block(text: &str) -> Result<(String, &str), SpecError> {
    let inside = skip_trivia(text).strip_prefix('{').ok_or(SpecError::MissingBrace('{'))?;
    let (sql, rest) = inside.split_once('}').ok_or(SpecError::MissingBrace('}'))?;
    Ok((sql.trim().to_owned(), rest))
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
        while let Some(step_text) =
            rest.strip_prefix("step ").or_else(|| Some(rest.split_once("\nstep ")?.1))
        {
            let Some((name, output)) = step_text.split_once(": ") else { break };
            // The output starts with an echo of the step's SQL.
            let mut spec_steps = spec.sessions.iter().flat_map(|session| &session.steps);
            let step = spec_steps.find(|(step_name, _)| step_name == name);
            let sql = step.map_or("", |(_, sql)| sql.as_str());
            let output = output.trim_start().strip_prefix(sql).unwrap_or(output);
            let end = output.find("\nstep ").unwrap_or(output.len());
            events.push((name.to_owned(), parse_outcome(&output[..end])));
            rest = &output[end..];
        }
        permutations.push(Permutation { steps, events });
    }
    permutations
}

fn parse_outcome(output: &str) -> StepOutcome {
    if output.trim_start().starts_with("<waiting") {
        return StepOutcome::Blocked;
    }
    let lines: Vec<&str> = output.lines().collect();
    if let Some(error) = lines.iter().find_map(|line| line.strip_prefix("ERROR:")) {
        return StepOutcome::Failed(sqlstate_of(error.trim()).into());
    }
    let is_separator =
        |line: &&str| line.starts_with('-') && line.chars().all(|it| it == '-' || it == '+');
    if !lines.iter().any(is_separator) {
        return StepOutcome::Done;
    }
    // A step has one table per query, and a footer such as "(1 row)" ends each.
    let tables = lines.split(|line| line.ends_with(" row)") || line.ends_with(" rows)"));
    let rows = tables.flat_map(|table| table.iter().skip_while(|it| !is_separator(it)).skip(1));
    let cells = |line: &&str| line.split('|').map(|cell| normalize_cell(cell.trim())).collect();
    StepOutcome::Rows(rows.map(cells).collect())
}

/// Converts the tester's MM-DD-YYYY dates to ISO format.
fn normalize_cell(cell: &str) -> String {
    let parts: Vec<&str> = cell.split('-').collect();
    let is_number = |part: &&str| !part.is_empty() && part.bytes().all(|it| it.is_ascii_digit());
    match parts.as_slice() {
        [month, day, year] if year.len() == 4 && parts.iter().all(is_number) => {
            format!("{year}-{month}-{day}")
        }
        _ => cell.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::{StepOutcome, parse_expected, parse_spec};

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
        let event = |name: &str, outcome| (name.to_owned(), outcome);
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
