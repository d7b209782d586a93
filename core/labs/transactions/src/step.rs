//! Session steps and their scenario syntax.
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
use super::spec::{name, number};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::hash::tagged;
use shardlab_base::text::reader::{Read, Reader};
use shardlab_base::text::token::TokenKind;
use shardlab_isolation::{Busy, Change};

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum Rows {
    All,
    Named(Vec<Arc<str>>),
    Value(i64),
    Multiple(i64),
}

tagged!(Rows { 0 All, 1 Named(a), 2 Value(a), 3 Multiple(a) });

/// Which snapshot a read-only transaction asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Snapshot {
    Now,
    /// Waits for a safe snapshot, like PostgreSQL's DEFERRABLE.
    Deferrable,
    /// After this many commits since the database opened. Requires a timestamp oracle.
    AtCommit(u64),
    /// At a wall-clock time in microseconds. Requires hybrid timestamps.
    AtTime(u64),
}

tagged!(Snapshot { 0 Now, 1 Deferrable, 2 AtCommit(a), 3 AtTime(a) });

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum Step {
    /// Optionally overrides the isolation level.
    Begin(Option<&'static str>),
    /// Begins a read-only transaction.
    ReadOnly(Option<&'static str>, Snapshot),
    /// With a wait policy, reads FOR UPDATE.
    Read(Rows, Option<Busy>),
    Write(Rows, Change),
    Insert(Arc<str>, i64),
    Remove(Rows),
    Commit,
    Abort,
    Savepoint(Arc<str>),
    RollbackTo(Arc<str>),
    Release(Arc<str>),
}

tagged!(Step {
    0 Begin(a),
    1 Read(a, b),
    2 Write(a, b),
    3 Insert(a, b),
    4 Remove(a),
    5 Commit,
    6 Abort,
    7 Savepoint(a),
    8 RollbackTo(a),
    9 Release(a),
    10 ReadOnly(a, b),
});

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Deed {
    pub session: Arc<str>,
    pub step: Step,
}

/// Parses the step that starts with the keyword `word`.
pub fn read(word: &str, reader: &mut Reader<'_, '_>) -> Read<Step> {
    Ok(match word {
        "begin" => begin(reader)?,
        "read" => {
            let rows = rows(reader)?;
            Step::Read(rows, lock(reader)?)
        }
        "write" => write(reader)?,
        "insert" => {
            let name = name(reader)?;
            equals(reader, "insert z = 30")?;
            Step::Insert(name, number(reader)?)
        }
        "remove" => Step::Remove(rows(reader)?),
        "commit" => Step::Commit,
        "savepoint" => Step::Savepoint(point(reader)?),
        "release" => {
            reader.accept("savepoint");
            Step::Release(point(reader)?)
        }
        "rollback" if reader.accept("to") => {
            reader.accept("savepoint");
            Step::RollbackTo(point(reader)?)
        }
        _ => Step::Abort,
    })
}

/// Parses a level, `read only`, and `deferrable` or `as of`, all optional.
fn begin(reader: &mut Reader<'_, '_>) -> Read<Step> {
    let is_only = |reader: &Reader<'_, '_>| reader.peek_second().is_some_and(|it| it.raw == "only");
    let has_level = !matches!(reader.ahead(), "" | "as" | "deferrable") && !is_only(reader);
    let level = if has_level { Some(level::read(reader)?) } else { None };
    let only = is_only(reader) && reader.accept("read") && reader.accept("only");
    if reader.accept("deferrable") {
        return Ok(Step::ReadOnly(level, Snapshot::Deferrable));
    }
    if !reader.accept("as") {
        return Ok(if only { Step::ReadOnly(level, Snapshot::Now) } else { Step::Begin(level) });
    }
    reader.accept("of");
    let snapshot = match reader.accept("commit") {
        true => Snapshot::AtCommit(reader.count("a number of commits", 0, u32::MAX.into())?),
        false => Snapshot::AtTime(reader.time("a time, or a commit: as of commit 2")?.0),
    };
    Ok(Step::ReadOnly(level, snapshot))
}

fn point(reader: &mut Reader<'_, '_>) -> Read<Arc<str>> {
    let name = reader.text("the name of a savepoint, such as a")?;
    if name.is_empty() || name.len() > 24 {
        return reader.refuse(String::from("The name of a savepoint has 1 to 24 letters."));
    }
    Ok(name.into())
}

fn equals(reader: &mut Reader<'_, '_>, such: &str) -> Read<()> {
    if reader.accept("=") {
        return Ok(());
    }
    reader.take();
    reader.refuse(format!("Here should be =, such as: {such}"))
}

/// Parses `x y`, `x, y`, `all`, `where value = 30` or `where value % 3 = 0`.
fn rows(reader: &mut Reader<'_, '_>) -> Read<Rows> {
    if reader.accept("all") {
        return Ok(Rows::All);
    }
    if reader.accept("where") {
        return condition(reader);
    }
    let mut names = Vec::from([name(reader)?]);
    while reader.accept(",")
        || reader.peek().is_some_and(|it| it.kind != TokenKind::Mark && it.raw != "for")
    {
        names.push(name(reader)?);
    }
    Ok(Rows::Named(names))
}

fn condition(reader: &mut Reader<'_, '_>) -> Read<Rows> {
    const SUCH: &str = "where value = 30, or where value % 3 = 0";
    if !reader.accept("value") {
        reader.take();
        return reader.refuse(format!("Rows are looked for by their values: {SUCH}"));
    }
    if reader.accept("%") {
        let of = number(reader)?;
        equals(reader, SUCH)?;
        if of < 1 || !reader.accept("0") {
            reader.take();
            return reader.refuse(format!("One can ask for multiples only: {SUCH}"));
        }
        return Ok(Rows::Multiple(of));
    }
    equals(reader, SUCH)?;
    Ok(Rows::Value(number(reader)?))
}

fn lock(reader: &mut Reader<'_, '_>) -> Read<Option<Busy>> {
    if !reader.accept("for") {
        return Ok(None);
    }
    if !reader.accept("update") {
        reader.take();
        return reader.refuse(String::from("For what? Such as: read x for update"));
    }
    if reader.accept("skip") {
        reader.accept("locked");
        return Ok(Some(Busy::Skip));
    }
    Ok(Some(if reader.accept("nowait") { Busy::NoWait } else { Busy::Wait }))
}

/// Parses `x = 11`, `x = x + 5`, `value = value + 10` or `value = 12 where value = 10`.
fn write(reader: &mut Reader<'_, '_>) -> Read<Step> {
    const SUCH: &str = "write x = 11, or write x = x + 5";
    let all = reader.accept("value");
    let (mut rows, word) = match all {
        true => (Rows::All, Arc::from("value")),
        false => {
            let name = name(reader)?;
            (Rows::Named(Vec::from([name.clone()])), name)
        }
    };
    equals(reader, SUCH)?;
    let relative = reader.accept(&word);
    let change = match reader.ahead() {
        sign @ ("+" | "-") if relative => {
            reader.take();
            let by = number(reader)?;
            Change::By(if sign == "+" { by } else { -by })
        }
        _ if relative => {
            reader.take();
            return reader.refuse(format!("More or less than before? Such as: {SUCH}"));
        }
        _ => Change::To(number(reader)?),
    };
    if all && reader.accept("where") {
        rows = condition(reader)?;
    }
    Ok(Step::Write(rows, change))
}

impl Rows {
    /// The predicate in scenario syntax.
    #[must_use]
    pub fn text(&self) -> String {
        match self {
            Self::All => String::from("all"),
            Self::Named(names) => names.join(" "),
            Self::Value(value) => format!("where value = {value}"),
            Self::Multiple(of) => format!("where value % {of} = 0"),
        }
    }
}

impl Step {
    /// The step in scenario syntax.
    #[must_use]
    pub fn text(&self) -> String {
        match self {
            Self::Begin(None) => String::from("begin"),
            Self::Begin(Some(level)) => format!("begin {level}"),
            Self::ReadOnly(level, snapshot) => {
                let begin = Self::Begin(*level).text();
                match snapshot {
                    Snapshot::Now => format!("{begin} read only"),
                    Snapshot::Deferrable => format!("{begin} read only deferrable"),
                    Snapshot::AtCommit(commits) => format!("{begin} as of commit {commits}"),
                    Snapshot::AtTime(at) if at % 1_000 == 0 => {
                        format!("{begin} as of {}ms", at / 1_000)
                    }
                    Snapshot::AtTime(at) => format!("{begin} as of {at}us"),
                }
            }
            Self::Read(rows, busy) => {
                let how = match busy {
                    None => "",
                    Some(Busy::Wait) => " for update",
                    Some(Busy::NoWait) => " for update nowait",
                    Some(Busy::Skip) => " for update skip locked",
                };
                format!("read {}{how}", rows.text())
            }
            Self::Write(rows, change) => {
                let (name, rest) = match rows {
                    Rows::Named(names) => (names.join(" "), String::new()),
                    Rows::All => (String::from("value"), String::new()),
                    Rows::Value(_) | Rows::Multiple(_) => {
                        (String::from("value"), format!(" {}", rows.text()))
                    }
                };
                let new = match change {
                    Change::To(value) => value.to_string(),
                    Change::By(by) if *by < 0 => format!("{name} - {}", by.unsigned_abs()),
                    Change::By(by) => format!("{name} + {by}"),
                };
                format!("write {name} = {new}{rest}")
            }
            Self::Insert(name, value) => format!("insert {name} = {value}"),
            Self::Remove(rows) => format!("remove {}", rows.text()),
            Self::Savepoint(name) => format!("savepoint {name}"),
            Self::RollbackTo(name) => format!("rollback to {name}"),
            Self::Release(name) => format!("release {name}"),
            Self::Commit => String::from("commit"),
            Self::Abort => String::from("abort"),
        }
    }
}
