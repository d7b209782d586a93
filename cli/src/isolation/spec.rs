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
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct IsolationSpec {
    /// SQL blocks that run before each permutation.
    pub setup: Vec<String>,
    pub sessions: Vec<SpecSession>,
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
    /// The step raised an error.
    Failed(ErrorClass),
}

/// The kind of an error, without details such as table names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ErrorClass {
    ConcurrentUpdate,
    ReadWriteDependencies,
    Deadlock,
    DuplicateKey,
    LockNotAvailable,
    TransactionAborted,
    /// Any other error, with its message.
    Other(String),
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
            "permutation" => return Ok(spec),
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

/// Classifies an error by PostgreSQL's wording, because `.out` files contain no SQLSTATEs.
#[must_use]
pub fn error_class(message: &str) -> ErrorClass {
    let known = [
        ("due to concurrent", ErrorClass::ConcurrentUpdate),
        ("due to read/write", ErrorClass::ReadWriteDependencies),
        ("deadlock", ErrorClass::Deadlock),
        ("duplicate key", ErrorClass::DuplicateKey),
        ("could not obtain lock", ErrorClass::LockNotAvailable),
        ("transaction is aborted", ErrorClass::TransactionAborted),
    ];
    let entry = known.into_iter().find(|(fragment, _)| message.contains(fragment));
    entry.map_or_else(|| ErrorClass::Other(message.to_owned()), |(_, class)| class)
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
            let output = output.strip_prefix(sql).unwrap_or(output);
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
        return StepOutcome::Failed(error_class(error.trim()));
    }
    let is_separator =
        |line: &&str| line.starts_with('-') && line.chars().all(|it| it == '-' || it == '+');
    let Some(separator) = lines.iter().position(is_separator) else { return StepOutcome::Done };
    // A footer such as "(1 row)" ends the table.
    let rows = lines[separator + 1..].iter().take_while(|line| !line.starts_with('('));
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
    use super::{ErrorClass, StepOutcome, parse_expected, parse_spec};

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
                event("w", StepOutcome::Failed(ErrorClass::Deadlock)),
                event("u", StepOutcome::Done),
            ]
        );
    }
}
