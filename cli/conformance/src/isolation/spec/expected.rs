//! Parses the `.out` file of an isolation spec: the transcript of every permutation on PostgreSQL.
//!
//! The tester prints each step's name and SQL, followed by its rows or its error. A step that
//! blocks is printed a second time when it completes:
//!
//! ```text
//! starting permutation: w1 w2 c1
//! step w1: update t set v = 2;
//! step w2: update t set v = 3; <waiting ...>
//! step c1: commit;
//! step w2: <... completed>
//! ```

use super::{IsolationSpec, Permutation, StepEvent, StepOutcome};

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
            // The output starts with an echo of the step's SQL, unless it reports the completion
            // of a blocked step. The echo is removed, since SQL can look like a table or an error.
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
    let mut rows: Vec<Vec<String>> = Vec::new();
    for table in tables {
        let Some(separator_index) = table.iter().position(is_separator) else { continue };
        for line in &table[separator_index + 1..] {
            rows.push(line.split('|').map(|cell| normalize_cell(cell.trim())).collect());
        }
    }
    StepOutcome::Rows(rows)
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
