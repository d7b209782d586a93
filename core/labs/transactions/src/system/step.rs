//! The steps of a session, with their parser and their printer. The crate root defines the terms.
//! These examples show the syntax, for a session called `t1`:
//!
//! ```text
//! t1: begin serializable read only deferrable
//! t1: begin as of commit 2
//! t1: read x y
//! t1: read all for update nowait
//! t1: write x = x + 5
//! t1: write value = 12 where value = 10
//! t1: insert z = 30
//! t1: remove where value % 3 = 0
//! t1: savepoint a
//! t1: rollback to a
//! t1: release a
//! t1: commit
//! t1: abort
//! ```

use super::level;
use crate::language::spec::{MAX_NAME_BYTES, parse_row_name, parse_value};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::hash::tagged;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::text::token::TokenKind;
use shardlab_isolation::{Assignment, WaitPolicy};

/// The rows to which a step applies, like a WHERE clause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum RowPredicate {
    All,
    Named(Vec<Arc<str>>),
    /// Rows that hold this value.
    Value(i64),
    /// Rows whose value is a multiple of this number.
    MultipleOf(i64),
}

// `tagged!` implements `Hash` with fixed variant tags.
tagged!(RowPredicate { 0 All, 1 Named(payload), 2 Value(payload), 3 MultipleOf(payload) });

/// Which snapshot a read-only transaction asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum SnapshotChoice {
    Now,
    /// Waits for a safe snapshot, like PostgreSQL's DEFERRABLE.
    Deferrable,
    /// After this many commits since the database opened. Requires a timestamp oracle.
    AtCommit(u64),
    /// At a wall-clock time in microseconds. Requires hybrid timestamps.
    AtTime(u64),
}

tagged!(SnapshotChoice { 0 Now, 1 Deferrable, 2 AtCommit(payload), 3 AtTime(payload) });

/// One statement of a session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum SessionStep {
    /// Begins a transaction. The keyword of an isolation level overrides the database's default.
    Begin(Option<&'static str>),
    /// Begins a read-only transaction, optionally overriding the isolation level.
    BeginReadOnly(Option<&'static str>, SnapshotChoice),
    /// Reads rows. With a wait policy, it also locks them, like SELECT FOR UPDATE.
    Read(RowPredicate, Option<WaitPolicy>),
    Write(RowPredicate, Assignment),
    Insert {
        row: Arc<str>,
        value: i64,
    },
    Remove(RowPredicate),
    Commit,
    Abort,
    Savepoint(Arc<str>),
    RollbackTo(Arc<str>),
    Release(Arc<str>),
}

tagged!(SessionStep {
    0 Begin(payload),
    1 Read(rows, wait_policy),
    2 Write(rows, assignment),
    3 Insert { row, value },
    4 Remove(payload),
    5 Commit,
    6 Abort,
    7 Savepoint(payload),
    8 RollbackTo(payload),
    9 Release(payload),
    10 BeginReadOnly(level, snapshot),
});

/// A line of the scenario such as `t1: read x`, which is a step and the session that runs it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SessionCommand {
    pub session: Arc<str>,
    pub step: SessionStep,
}

/// Parses the step that starts with `keyword`.
pub fn parse(keyword: &str, reader: &mut Reader<'_, '_>) -> ParseResult<SessionStep> {
    Ok(match keyword {
        "begin" => parse_begin(reader)?,
        "read" => {
            let rows = parse_rows(reader)?;
            SessionStep::Read(rows, parse_lock_clause(reader)?)
        }
        "write" => parse_write(reader)?,
        "insert" => {
            let name = parse_row_name(reader)?;
            expect_equals(reader, "`insert z = 30`")?;
            SessionStep::Insert { row: name, value: parse_value(reader)? }
        }
        "remove" => SessionStep::Remove(parse_rows(reader)?),
        "commit" => SessionStep::Commit,
        "savepoint" => SessionStep::Savepoint(parse_savepoint_name(reader)?),
        "release" => {
            reader.accept("savepoint");
            SessionStep::Release(parse_savepoint_name(reader)?)
        }
        "rollback" if reader.accept("to") => {
            reader.accept("savepoint");
            SessionStep::RollbackTo(parse_savepoint_name(reader)?)
        }
        // The remaining step keywords are `abort` and a plain `rollback`.
        _ => SessionStep::Abort,
    })
}

/// Parses a level, `read only`, and `deferrable` or `as of`, all optional.
/// `deferrable` and `as of` each imply `read only`.
fn parse_begin(reader: &mut Reader<'_, '_>) -> ParseResult<SessionStep> {
    // `read` also starts levels such as `read committed`, so the second word decides.
    let is_read_only_next =
        |reader: &Reader<'_, '_>| reader.peek_second().is_some_and(|token| token.raw == "only");
    let has_level =
        !matches!(reader.peek_text(), "" | "as" | "deferrable") && !is_read_only_next(reader);
    let level = if has_level { Some(level::parse(reader)?) } else { None };
    let read_only = is_read_only_next(reader) && reader.accept("read") && reader.accept("only");
    if reader.accept("deferrable") {
        return Ok(SessionStep::BeginReadOnly(level, SnapshotChoice::Deferrable));
    }
    if !reader.accept("as") {
        return Ok(if read_only {
            SessionStep::BeginReadOnly(level, SnapshotChoice::Now)
        } else {
            SessionStep::Begin(level)
        });
    }
    reader.accept("of");
    let snapshot = if reader.accept("commit") {
        SnapshotChoice::AtCommit(reader.count("a commit count", 0, u32::MAX.into())?)
    } else {
        SnapshotChoice::AtTime(reader.duration("a time or `commit`")?.0)
    };
    Ok(SessionStep::BeginReadOnly(level, snapshot))
}

fn parse_savepoint_name(reader: &mut Reader<'_, '_>) -> ParseResult<Arc<str>> {
    let name = reader.text("a savepoint name")?;
    if name.is_empty() || name.len() > MAX_NAME_BYTES {
        return reader.expected(&format!("a savepoint name of 1 to {MAX_NAME_BYTES} bytes"));
    }
    Ok(name.into())
}

fn expect_equals(reader: &mut Reader<'_, '_>, example: &str) -> ParseResult<()> {
    if reader.accept("=") {
        return Ok(());
    }
    reader.expected_next(&format!("`=` (as in {example})"))
}

/// Parses `x y`, `x, y`, `all`, `where value = 30` or `where value % 3 = 0`.
fn parse_rows(reader: &mut Reader<'_, '_>) -> ParseResult<RowPredicate> {
    if reader.accept("all") {
        return Ok(RowPredicate::All);
    }
    if reader.accept("where") {
        return parse_condition(reader);
    }
    let mut names = Vec::from([parse_row_name(reader)?]);
    while reader.accept(",")
        || reader.peek().is_some_and(|token| token.kind != TokenKind::Punct && token.raw != "for")
    {
        names.push(parse_row_name(reader)?);
    }
    Ok(RowPredicate::Named(names))
}

fn parse_condition(reader: &mut Reader<'_, '_>) -> ParseResult<RowPredicate> {
    const EXAMPLE: &str = "`where value = 30` or `where value % 3 = 0`";
    if !reader.accept("value") {
        return reader.expected_next(&format!("`value` (as in {EXAMPLE})"));
    }
    if reader.accept("%") {
        let divisor = parse_value(reader)?;
        expect_equals(reader, EXAMPLE)?;
        if divisor < 1 || !reader.accept("0") {
            reader.next_token();
            let message = "`%` requires a positive divisor and remainder 0, as in `value % 3 = 0`";
            return reader.fail(String::from(message));
        }
        return Ok(RowPredicate::MultipleOf(divisor));
    }
    expect_equals(reader, EXAMPLE)?;
    Ok(RowPredicate::Value(parse_value(reader)?))
}

/// Parses an optional `for update`, which `nowait` or `skip locked` may follow.
fn parse_lock_clause(reader: &mut Reader<'_, '_>) -> ParseResult<Option<WaitPolicy>> {
    if !reader.accept("for") {
        return Ok(None);
    }
    if !reader.accept("update") {
        return reader.expected_next("`update`");
    }
    if reader.accept("skip") {
        reader.accept("locked");
        return Ok(Some(WaitPolicy::Skip));
    }
    Ok(Some(if reader.accept("nowait") { WaitPolicy::NoWait } else { WaitPolicy::Wait }))
}

/// Parses `x = 11`, `x = x + 5`, `value = value + 10` or `value = 12 where value = 10`.
fn parse_write(reader: &mut Reader<'_, '_>) -> ParseResult<SessionStep> {
    const EXAMPLE: &str = "`write x = 11` or `write x = x + 5`";
    // The target `value` stands for every row, or for those that a `where` clause selects.
    let is_predicate_write = reader.accept("value");
    let (mut rows, target) = if is_predicate_write {
        (RowPredicate::All, Arc::from("value"))
    } else {
        let name = parse_row_name(reader)?;
        (RowPredicate::Named(Vec::from([name.clone()])), name)
    };
    expect_equals(reader, EXAMPLE)?;
    let relative = reader.accept(&target);
    let assignment = match reader.peek_text() {
        sign @ ("+" | "-") if relative => {
            reader.next_token();
            let delta = parse_value(reader)?;
            Assignment::By(if sign == "+" { delta } else { -delta })
        }
        _ if relative => return reader.expected_next("`+` or `-`"),
        _ => Assignment::To(parse_value(reader)?),
    };
    if is_predicate_write && reader.accept("where") {
        rows = parse_condition(reader)?;
    }
    Ok(SessionStep::Write(rows, assignment))
}

impl RowPredicate {
    /// Whether a step with this predicate looks at the row. Only a list of names leaves any out.
    #[must_use]
    pub fn covers(&self, row: &str) -> bool {
        match self {
            Self::Named(names) => names.iter().any(|name| **name == *row),
            Self::All | Self::Value(_) | Self::MultipleOf(_) => true,
        }
    }

    /// The predicate in scenario syntax.
    #[must_use]
    pub fn text(&self) -> String {
        match self {
            Self::All => String::from("all"),
            Self::Named(names) => names.join(" "),
            Self::Value(value) => format!("where value = {value}"),
            Self::MultipleOf(divisor) => format!("where value % {divisor} = 0"),
        }
    }
}

impl SessionStep {
    /// The step in scenario syntax.
    #[must_use]
    pub fn text(&self) -> String {
        match self {
            Self::Begin(None) => String::from("begin"),
            Self::Begin(Some(level)) => format!("begin {level}"),
            Self::BeginReadOnly(level, snapshot) => {
                let begin = Self::Begin(*level).text();
                match snapshot {
                    SnapshotChoice::Now => format!("{begin} read only"),
                    SnapshotChoice::Deferrable => format!("{begin} read only deferrable"),
                    SnapshotChoice::AtCommit(commits) => format!("{begin} as of commit {commits}"),
                    SnapshotChoice::AtTime(micros) if micros % 1_000 == 0 => {
                        format!("{begin} as of {}ms", micros / 1_000)
                    }
                    SnapshotChoice::AtTime(micros) => format!("{begin} as of {micros}us"),
                }
            }
            Self::Read(rows, wait_policy) => {
                let clause = match wait_policy {
                    None => "",
                    Some(WaitPolicy::Wait) => " for update",
                    Some(WaitPolicy::NoWait) => " for update nowait",
                    Some(WaitPolicy::Skip) => " for update skip locked",
                };
                format!("read {}{clause}", rows.text())
            }
            Self::Write(rows, assignment) => {
                let (name, where_clause) = match rows {
                    RowPredicate::Named(names) => (names.join(" "), String::new()),
                    RowPredicate::All => (String::from("value"), String::new()),
                    RowPredicate::Value(_) | RowPredicate::MultipleOf(_) => {
                        (String::from("value"), format!(" {}", rows.text()))
                    }
                };
                let expression = match assignment {
                    Assignment::To(value) => value.to_string(),
                    Assignment::By(delta) if *delta < 0 => {
                        format!("{name} - {}", delta.unsigned_abs())
                    }
                    Assignment::By(delta) => format!("{name} + {delta}"),
                };
                format!("write {name} = {expression}{where_clause}")
            }
            Self::Insert { row: name, value } => format!("insert {name} = {value}"),
            Self::Remove(rows) => format!("remove {}", rows.text()),
            Self::Savepoint(name) => format!("savepoint {name}"),
            Self::RollbackTo(name) => format!("rollback to {name}"),
            Self::Release(name) => format!("release {name}"),
            Self::Commit => String::from("commit"),
            Self::Abort => String::from("abort"),
        }
    }
}
