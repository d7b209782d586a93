//! Replays the listings of Hermitage (see [`super::hermitage`]) on the transactions lab.
//!
//! A listing is written for people: each line has SQL, and a comment that names the session and
//! describes in words what happened. The lab's models do not speak SQL, but Hermitage uses only a
//! few forms of statement on one table, `test (id, value)`. We therefore translate each statement
//! to a scenario step, in which the row with ID 1 is the key `k1`, and search its comment for the
//! phrases that state an outcome. For example,
//!
//! ```text
//! update test set value = 12 where id = 1; -- T2, BLOCKS
//! ```
//!
//! becomes the step `t2: write k1 = 12`, which must wait for a lock. We run the resulting scenario,
//! and compare each step's waiting, failure and rows with the listing.

mod translate;

use shardlab::isolation::IsolationLevel;
use shardlab::labs::transactions::system::level::DatabaseProduct;
use shardlab::labs::transactions::system::message::{StepError, StepResult};
use shardlab::labs::transactions::view::hermitage::{known_difference, scenario};
use shardlab::sql::parse::scanner::Syntax;

use self::translate::{ends_transaction, translate_sql};
use super::hermitage::run_scenario;

/// A Hermitage listing could not be replayed.
#[derive(Debug, thiserror::Error)]
pub enum ListingError {
    #[error("unsupported statement `{0}`")]
    UnsupportedStatement(String),
    #[error("unknown isolation level `{0}`")]
    UnknownLevel(String),
    #[error("the listing translates to an invalid scenario:\n{0}")]
    InvalidScenario(String),
}

/// A step that behaves differently in our model than in the listing.
#[derive(Debug, thiserror::Error)]
#[error("`{step}`: {kind}")]
pub(super) struct Mismatch {
    pub(super) line: usize,
    /// The step in scenario syntax, such as `t1: commit`.
    step: String,
    kind: MismatchKind,
}

#[derive(Debug, thiserror::Error)]
enum MismatchKind {
    #[error("was never executed")]
    NotExecuted,
    #[error("failed unexpectedly")]
    UnexpectedFailure,
    #[error("was expected to fail")]
    MissingFailure,
    #[error("blocked unexpectedly")]
    UnexpectedWait,
    #[error("was expected to block")]
    MissingWait,
    #[error("expected rows {expected:?}, found {actual:?}")]
    Rows { expected: Vec<String>, actual: Vec<String> },
    #[error("expected {expected} affected rows, found {actual}")]
    AffectedRows { expected: usize, actual: usize },
}

/// A step and its published outcome.
#[derive(Debug, Default)]
struct ListingStep {
    line_number: usize,
    session: String,
    /// The statement in scenario syntax, such as `write k1 = 12`.
    step: String,
    waits: bool,
    fails: bool,
    rows: PublishedRows,
}

/// What a listing says about the rows that a step returns or affects.
#[derive(Debug, Default)]
enum PublishedRows {
    #[default]
    Unstated,
    /// The step returns or affects no row.
    Nothing,
    /// Rows such as `k1 = 10`. A query may return others too, which the comment leaves out.
    Including(Vec<String>),
}

impl PublishedRows {
    fn add(&mut self, row: String) {
        match self {
            Self::Including(rows) => rows.push(row),
            Self::Unstated | Self::Nothing => *self = Self::Including(vec![row]),
        }
    }
}

/// One interleaving at one level.
#[derive(Debug)]
pub(super) struct Listing {
    level: IsolationLevel,
    steps: Vec<ListingStep>,
    /// Sessions that are not listed here commit each statement.
    sessions_in_transaction: Vec<String>,
}

/// A line of a listing that runs SQL.
struct ListingLine<'a> {
    session: String,
    sql: &'a str,
    comment: &'a str,
}

/// Splits a line into session, SQL and comment. Hermitage writes `sql -- t1 comment`, or
/// `tell 0 "sql" # comment` in its FoundationDB shell script.
fn split_line(line: &str) -> Option<ListingLine<'_>> {
    if let Some(rest) = line.strip_prefix("    tell ") {
        let (session_index, rest) = rest.split_once(" \"")?;
        let (sql, comment) = rest.split_once('"')?;
        let session = format!("t{}", session_index.parse::<u32>().ok()?.checked_add(1)?);
        return Some(ListingLine { session, sql, comment });
    }
    let (sql, comment) = line.split_once("-- ")?;
    // `either` marks a statement that any session may run; it gets a session of its own.
    let session = words(comment).next().filter(|word| is_session(word) || *word == "either")?;
    Some(ListingLine { session: session.to_owned(), sql, comment })
}

fn words(comment: &str) -> impl Iterator<Item = &str> {
    comment.split([' ', ',', '.', ':', '"', '(', ')', '-']).filter(|word| !word.is_empty())
}

fn is_session(word: &str) -> bool {
    matches!(word.as_bytes(), [b't', b'1'..=b'9'])
}

/// Parses all listings in the Markdown file of one DBMS.
pub(super) fn parse_listings(
    text: &str,
    dbms: DatabaseProduct,
) -> Result<Vec<Listing>, ListingError> {
    let new_listing = || Listing {
        level: dbms.default_level(),
        steps: Vec::new(),
        sessions_in_transaction: Vec::new(),
    };
    let (mut listings, mut listing) = (Vec::new(), new_listing());
    for (line_number, line) in (1..).zip(text.to_lowercase().lines()) {
        // A listing ends with its code block, or with its `case` branch in the shell script.
        if matches!(line.trim(), "```" | ";;") {
            listings.push(std::mem::replace(&mut listing, new_listing()));
        }
        let Some(ListingLine { session, sql, comment }) = split_line(line) else { continue };
        let was_outside_transaction = !listing.sessions_in_transaction.contains(&session);
        for sql in Syntax::Postgres.statements(sql) {
            listing.add(dbms, line_number, &session, sql)?;
        }
        listing.parse_comment(&session, comment);
        // The lab has no autocommit, so a statement outside a transaction gets its own commit.
        if was_outside_transaction && !listing.sessions_in_transaction.contains(&session) {
            listing.add(dbms, line_number, &session, "commit")?;
        }
    }
    listings.retain(|listing| !listing.steps.is_empty());
    Ok(listings)
}

impl ListingStep {
    /// Compares the published outcome with what the step did in our model.
    fn mismatch(&self, result: &StepResult, waited: bool) -> Option<MismatchKind> {
        // Ending a transaction that is already over does not count as a failure.
        let failed =
            matches!(result, StepResult::Failed(error) if *error != StepError::NoTransaction);
        if failed != self.fails {
            return Some(if failed {
                MismatchKind::UnexpectedFailure
            } else {
                MismatchKind::MissingFailure
            });
        }
        if waited != self.waits {
            return Some(if waited {
                MismatchKind::UnexpectedWait
            } else {
                MismatchKind::MissingWait
            });
        }
        let expected: &[String] = match &self.rows {
            PublishedRows::Unstated => return None,
            PublishedRows::Nothing => &[],
            PublishedRows::Including(rows) => rows,
        };
        match result {
            StepResult::Rows(rows) => {
                let actual: Vec<String> =
                    rows.iter().map(|row| format!("{} = {}", row.name, row.value)).collect();
                let agrees = match self.rows {
                    PublishedRows::Nothing => actual.is_empty(),
                    _ => expected.iter().all(|row| actual.contains(row)),
                };
                (!agrees).then(|| MismatchKind::Rows { expected: expected.to_vec(), actual })
            }
            StepResult::RowsAffected(count) if *count as usize != expected.len() => {
                Some(MismatchKind::AffectedRows {
                    expected: expected.len(),
                    actual: *count as usize,
                })
            }
            _ => None,
        }
    }
}

impl Listing {
    /// Adds a statement. One that begins a transaction or sets its level does not become a step.
    fn add(
        &mut self,
        dbms: DatabaseProduct,
        line_number: usize,
        session: &str,
        sql: &str,
    ) -> Result<(), ListingError> {
        if let Some((_, level)) = sql.split_once("isolation level ") {
            self.level = dbms
                .level(&level.replace(' ', "-"))
                .ok_or_else(|| ListingError::UnknownLevel(level.into()))?;
        }
        // SQL Server enables READ_COMMITTED_SNAPSHOT per database. Hermitage does so in the
        // database whose name ends in `_snap1`, which appears in the qualified table name.
        if sql.contains("_snap1.") && self.level == IsolationLevel::SqlServerReadCommitted {
            self.level = IsolationLevel::SqlServerReadCommittedSnapshot;
        }
        // Some listings open a transaction with SET TRANSACTION alone.
        if sql.starts_with("begin") || sql.starts_with("set ") {
            self.sessions_in_transaction.push(session.to_owned());
            return Ok(());
        }
        if ends_transaction(sql) {
            self.sessions_in_transaction.retain(|open| open != session);
        }
        self.steps.push(ListingStep {
            line_number,
            session: session.to_owned(),
            step: translate_sql(sql)?,
            ..ListingStep::default()
        });
        Ok(())
    }

    /// Extracts expected outcomes from a comment such as `T2, BLOCKS`. Each applies to the latest
    /// statement of the most recently mentioned session.
    fn parse_comment(&mut self, session: &str, comment: &str) {
        let words: Vec<&str> = words(comment).collect();
        let mut mentioned_session = session;
        for (index, &word) in words.iter().enumerate() {
            if is_session(word) {
                mentioned_session = word;
            }
            let Some(step) = self.steps.iter_mut().rfind(|step| step.session == mentioned_session)
            else {
                continue;
            };
            match words[index..] {
                // In "PostgreSQL BLOCKS but YugabyteDB ...", the product that blocks is not the one
                // under test, so no wait is expected.
                ["blocks", "but", ..] => {}
                ["blocks", ..] => step.waits = true,
                // `ora` is the prefix of Oracle's error codes.
                ["error" | "ora" | "deadlocked", ..] | ["aborted", "due", ..] => step.fails = true,
                // "delete anything" is part of "doesn't delete anything".
                ["returns", "nothing", ..] | ["delete", "anything", ..] => {
                    step.rows = PublishedRows::Nothing;
                }
                // The "newly inserted" row of the listings is (3, 30).
                ["newly", "inserted", ..] => {
                    step.rows = PublishedRows::Including(vec!["k3 = 30".to_owned()]);
                }
                [key, "=>", value, ..] => step.rows.add(format!("k{key} = {value}")),
                _ => {}
            }
        }
    }

    /// Replays the listing and returns the first step that differs from its published outcome.
    pub(super) fn first_mismatch(&self) -> Result<Option<Mismatch>, ListingError> {
        let steps: Vec<String> =
            self.steps.iter().map(|step| format!("{}: {}", step.session, step.step)).collect();
        // Every test of Hermitage starts with these two rows.
        let text = scenario(self.level, "k1 = 10, k2 = 20", &steps.join("\n"));
        let mut replay = run_scenario(&text).ok_or(ListingError::InvalidScenario(text))?;
        for (published, step) in self.steps.iter().zip(steps) {
            // Pair the step with its session's earliest replayed step that is still unmatched.
            let position = replay
                .steps
                .iter()
                .position(|replayed| *replay.sessions[replayed.session] == published.session);
            let kind = match position.map(|position| replay.steps.remove(position)) {
                None => Some(MismatchKind::NotExecuted),
                Some(replayed) => {
                    let waited = !replayed.blocked_by.is_empty();
                    published.mismatch(&replayed.result, waited)
                }
            };
            if let Some(kind) = kind {
                return Ok(Some(Mismatch { line: published.line_number, step, kind }));
            }
        }
        Ok(None)
    }

    /// Explains a mismatch that is a known difference between our model and the listing.
    pub(super) fn explain_known_mismatch(&self, mismatch: &Mismatch) -> Option<&'static str> {
        use MismatchKind::{MissingFailure, Rows, UnexpectedFailure};
        match (self.level, mismatch.step.as_str(), &mismatch.kind) {
            (IsolationLevel::OracleSerializable, "t2: insert k4 = 42", MissingFailure) => {
                Some("Hermitage notes that this failure occurred once and was not reproducible")
            }
            (IsolationLevel::SqlServerSerializable, "t3: read all", Rows { expected, actual })
                if *expected == ["k1 = 10", "k2 = 20"] && *actual == ["k1 = 10", "k2 = 25"] =>
            {
                Some("probably a typo in the listing, where t3 blocks until t2 commits k2 = 25")
            }
            (IsolationLevel::Optimistic, "t2: commit", UnexpectedFailure) => Some(
                "the listing gives no outcome for this commit; each transaction overwrites a row \
                 that the other read, so only one can commit serializably",
            ),
            (IsolationLevel::YugabyteSerializable, "t2: write k2 = 21", MissingFailure)
            | (
                IsolationLevel::YugabyteSerializable,
                "t1: insert k3 = 30" | "t2: write k2 = k2 + 5",
                UnexpectedFailure,
            ) => Some(
                "YugabyteDB picks the victim by transaction priority, which the listing sets; \
                 our model aborts the later requester",
            ),
            (IsolationLevel::OracleSerializable, "t1: write k1 = 0", MissingFailure) => {
                // This listing tests Adya's anomaly G2, a cycle of anti-dependencies.
                known_difference(self.level, "G2")
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LISTING: &str = "```sql\nbegin isolation level repeatable read; -- T1\nbegin; -- T2\n\
        select * from test where mod(value, 4) = 0; -- T2. Shows 2 => 20\n\
        update test set value = value + 7 where id = 2; -- T1\ndelete from test where id in (1,2); -- T2, BLOCKS\n\
        commit; -- T1. T2 gets an ERROR\nselect * from test; -- either. 2 => 27\n```\n";

    #[test]
    fn detects_mismatched_rows_blocking_and_errors() {
        let mismatch_line = |text: &str| {
            parse_listings(text, DatabaseProduct::Postgres).unwrap()[0]
                .first_mismatch()
                .unwrap()
                .map(|mismatch| mismatch.line)
        };
        assert_eq!(mismatch_line(LISTING), None);
        for (original, replacement, expected_line) in [
            ("=> 20", "=> 21", 4),
            (", BLOCKS", "", 6),
            ("ERROR", "answer", 6),
            ("2 => 27", "Returns nothing", 8),
        ] {
            assert_eq!(
                mismatch_line(&LISTING.replace(original, replacement)),
                Some(expected_line),
                "{original}"
            );
        }
    }
}
