//! SQL files: dumps, migrations, lists of queries and mixtures of them.
//!
//! The reader splits a file into statements. It keeps definitions as the schema, reads COPY data as
//! rows, and records queries as the workload.
//!
//! An INSERT is ambiguous: in a dump it supplies rows, but in a list of queries it is a call. The
//! INSERTs before the first query are therefore read both ways until the file shows which is meant.
//! For example, CREATE TABLE followed by an INSERT of 500 rows supplies rows, whereas a single-row
//! INSERT followed by a SELECT is a call.

use super::dump_rows::{CopyIn, read_insert};
use super::splitter::{Splitter, line_breaks};
use super::{Contents, Detected, Format, HEAD_LINES, MAX_RECORD_BYTES, too_long};
use crate::input::recorder::{Event, Recorder};
use crate::input::rows::RowSets;
use crate::input::scanner::{Syntax, scan};
use crate::input::statement::{
    Statement, classify, is_application_query, is_incomplete, is_statement,
};
use crate::input::{Result, count, truncated};
use alloc::boxed::Box;
use alloc::format;

/// Each dump tool with its header and trailer.
const DUMPS: [[&str; 3]; 3] = [
    ["pg_dump", "-- PostgreSQL database dump", "-- PostgreSQL database dump complete"],
    ["mysqldump", "-- MySQL dump", "-- Dump completed"],
    ["mariadb-dump", "-- MariaDB dump", "-- Dump completed"],
];
const ROUTINES: [&str; 5] = ["function", "procedure", "trigger", "rule", "event"];
const OBJECTS: [&str; 6] = ["table", "index", "view", "type", "domain", "sequence"];
/// A file with fewer statements or rows is taken to be written by hand.
const MIN_RECORDED: u64 = 100;
/// A file counts as a log only if it repeats its templates this often on average.
const MIN_CALLS_PER_TRACED_TEMPLATE: u64 = 3;

struct Script {
    splitter: Splitter,
    /// The closing comment of a dump, until it has been seen.
    missing_trailer: Option<&'static str>,
    statements: Statements,
}

/// Interprets the statements of a script, and remembers what kinds it has seen.
#[derive(Default)]
struct Statements {
    syntax: Syntax,
    is_dump: bool,
    /// The COPY whose rows are being read.
    copy: Option<CopyIn>,
    /// Set while skipping the body of a routine that was split at its inner semicolons.
    is_in_routine: bool,
    /// The INSERTs before the first query are read as both rows and calls, until `settle_inserts`.
    has_query: bool,
    inserts: u64,
    inserted_rows: u64,
    ddl_lines: usize,
    total: u64,
    routines: u64,
    unknown: u64,
    first_unknown_line: Option<usize>,
}

pub(super) fn detect(head: &str) -> Option<Detected> {
    let dump =
        DUMPS.iter().find(|[_, header, _]| head.lines().take(10).any(|it| it.starts_with(header)));
    let syntax = match dump {
        Some(["pg_dump", ..]) => Syntax::Postgres,
        Some(_) => Syntax::MySql,
        None => Syntax::guess(head),
    };
    if dump.is_none() && !starts_with_statement(head, syntax) {
        return None;
    }
    let lines = head
        .lines()
        .map(str::trim_end)
        .filter(|it| !it.is_empty() && !it.starts_with("--"))
        .take(HEAD_LINES);
    let is_line_based =
        lines.clone().count() > 1 && lines.clone().all(|it| !it.ends_with(';') && is_statement(it));
    let script = Script {
        splitter: Splitter::new(syntax, is_line_based.then(|| "\n".into())),
        missing_trailer: dump.map(|it| it[2]),
        statements: Statements { syntax, is_dump: dump.is_some(), ..Statements::default() },
    };
    Some((dump.map_or("SQL", |it| it[0]), Box::new(script)))
}

fn starts_with_statement(head: &str, syntax: Syntax) -> bool {
    // A CSV header may start with a keyword too.
    let is_sql = |sql: &str| is_statement(sql) && scan(sql).nth(1).is_none_or(|it| it.text != ",");
    let mut splitter = Splitter::new(syntax, None);
    splitter.push(head);
    while let Some((_, sql)) = splitter.next_statement() {
        if scan(sql).next().is_some() {
            return is_sql(sql);
        }
    }
    is_sql(splitter.rest())
}

impl Format for Script {
    fn push(&mut self, text: &str, contents: &mut Contents) -> Result<()> {
        self.missing_trailer.take_if(|it| text.contains(*it));
        self.splitter.push(text);
        loop {
            if let Some(copy) = &mut self.statements.copy {
                match self.splitter.next_line() {
                    None => break,
                    Some("\\.") => self.statements.copy = None,
                    Some("") => {}
                    Some(line) => copy.read(line, &mut contents.rows),
                }
            } else if let Some((line, sql)) = self.splitter.next_statement() {
                self.statements.read(sql, line, contents)?;
            } else {
                break;
            }
        }
        if self.splitter.rest().len() > MAX_RECORD_BYTES {
            return too_long(&format!("the statement on line {}", self.splitter.line()));
        }
        Ok(())
    }

    fn finish(&mut self, contents: &mut Contents) -> Result<()> {
        let (rest, line, syntax) =
            (self.splitter.rest().trim(), self.splitter.line(), self.statements.syntax);
        if let Some(trailer) = self.missing_trailer {
            return truncated(&format!("the dump does not end with `{trailer}`"));
        }
        if self.statements.copy.is_some() {
            return truncated("the rows of COPY do not end with `\\.`");
        }
        if syntax.scan(rest).next().is_some() {
            if is_incomplete(rest, syntax) {
                return truncated(&format!("the statement on line {line} is incomplete"));
            }
            // Many prefixes of a statement are statements.
            if self.statements.total > 0 && (contents.ends_mid_line || rest.contains('\n')) {
                return Err(format!(
                    "the file seems truncated: the statement on line {line} has no semicolon; add one if it is complete"
                ));
            }
            self.statements.read(rest, line, contents)?;
        }
        self.statements.finish(contents)
    }
}

impl Statements {
    fn read(&mut self, sql: &str, line: usize, contents: &mut Contents) -> Result<()> {
        self.total += 1;
        match classify(sql, self.syntax) {
            statement if self.is_in_routine => {
                self.is_in_routine = statement != Some(Statement::End);
            }
            None if sql.starts_with("/*!") && sql.contains(" VIEW ") => {
                self.keep_ddl(sql, line, contents)?;
            }
            None => {}
            Some(Statement::Definition) => self.read_definition(sql, line, contents)?,
            Some(Statement::Utility) => {
                self.copy = CopyIn::parse(sql);
                self.is_dump |= self.copy.is_some();
            }
            Some(Statement::Unknown) => {
                self.unknown += 1;
                self.first_unknown_line.get_or_insert(line);
            }
            Some(Statement::Query(_) | Statement::Prepare { .. }) if !self.has_query => {
                self.read_leading_query(sql, contents);
            }
            Some(_) => self.record(sql, contents),
        }
        Ok(())
    }

    fn record(&self, sql: &str, contents: &mut Contents) {
        contents.recorder.record(&Event { sql, syntax: self.syntax, ..Event::default() });
    }

    /// Reads a query or INSERT while no query of the application has been seen yet.
    fn read_leading_query(&mut self, sql: &str, contents: &mut Contents) {
        if let Some(rows) = read_insert(sql, self.syntax, &mut contents.rows) {
            self.inserts += 1;
            self.inserted_rows += rows;
            if !self.inserts_are_rows(contents) {
                self.record(sql, contents);
            }
        } else if is_application_query(sql) && (contents.ddl.is_empty() || !is_function_call(sql)) {
            self.has_query = true;
            self.settle_inserts(self.inserts_are_rows(contents), contents);
            self.record(sql, contents);
        }
    }

    fn inserts_are_rows(&self, contents: &Contents) -> bool {
        self.is_dump
            || !contents.ddl.is_empty() && self.inserted_rows > self.inserts.min(MIN_RECORDED)
    }

    /// Discards the wrong reading of the leading INSERTs: either their rows or their calls.
    fn settle_inserts(&self, are_rows: bool, contents: &mut Contents) {
        if !are_rows {
            contents.rows = RowSets::default();
        } else if self.inserts > 0 {
            contents.recorder = Recorder::default();
        }
    }

    fn read_definition(&mut self, sql: &str, line: usize, contents: &mut Contents) -> Result<()> {
        let tokens = || self.syntax.scan(sql);
        let Some(object) = tokens().take(16).find(|it| it.is_any(&ROUTINES) || it.is_any(&OBJECTS))
        else {
            return Ok(());
        };
        if object.is_any(&ROUTINES) {
            self.routines += u64::from(tokens().eat("create"));
            self.is_in_routine = tokens().any(|it| it.is("begin"))
                && !tokens().last().is_some_and(|it| it.is("end"))
                && !sql.contains(';');
            return Ok(());
        }
        if tokens().map(|it| it.nesting()).sum::<i32>() != 0 {
            return Err(format!("the statement on line {line} has unbalanced parentheses"));
        }
        if tokens().take(2).any(|it| it.is_any(&["temp", "temporary"])) {
            return Ok(());
        }
        self.keep_ddl(sql, line, contents)
    }

    /// Appends a definition to the schema, after enough line breaks to keep its line number.
    fn keep_ddl(&mut self, sql: &str, line: usize, contents: &mut Contents) -> Result<()> {
        // Line numbers in warnings are approximate after a long run of rows.
        let gap = (line - 1).saturating_sub(self.ddl_lines).min(u16::MAX.into());
        contents.ddl.extend([&"\n".repeat(gap), sql, ";"]);
        self.ddl_lines = line - 1 + line_breaks(sql);
        if contents.ddl.len() > MAX_RECORD_BYTES { too_long("the schema") } else { Ok(()) }
    }

    fn finish(&self, contents: &mut Contents) -> Result<()> {
        if !self.has_query {
            self.settle_inserts(
                self.is_dump || !contents.ddl.is_empty() || self.inserted_rows >= MIN_RECORDED,
                contents,
            );
        }
        if let Some(line) = self.first_unknown_line {
            let problem = format!(
                "{} not recognized as SQL, the first on line {line}",
                count(self.unknown, "statement")
            );
            if self.unknown * 4 > self.total {
                return Err(problem);
            }
            contents.warn(&format!("Skipped {problem}."));
        }
        if self.routines > 0 {
            contents.warn(&format!("Functions, procedures and triggers are neither analyzed nor exported; the file has {}.", self.routines));
        }
        let recording = &mut contents.recorder.recording;
        recording.is_traced = recording.calls()
            >= MIN_RECORDED.max(MIN_CALLS_PER_TRACED_TEMPLATE * recording.templates.len() as u64);
        Ok(())
    }
}

/// Schemas call functions to set themselves up, for example to create partitions.
fn is_function_call(sql: &str) -> bool {
    scan(sql).eat("select") && !scan(sql).any(|it| it.is("from"))
}
