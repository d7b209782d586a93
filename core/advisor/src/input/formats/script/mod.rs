//! Reads SQL files: dumps, migrations, lists of queries and mixtures of them.
//!
//! The reader splits a file into statements. It keeps definitions as the schema, reads COPY data as
//! rows, and records queries as the workload.
//!
//! An INSERT is ambiguous: in a dump it supplies rows, but in a list of queries it is a call. The
//! INSERTs before the first query are therefore read both ways until the file shows which is meant.
//! For example, CREATE TABLE followed by an INSERT of 500 rows supplies rows, whereas a single-row
//! INSERT followed by a SELECT is a call.

use super::dump_rows::{CopyIn, read_insert};
use super::splitter::{SourceStatement, Splitter, line_breaks};
use super::{Contents, Detected, Format, HEAD_LINES, MAX_RECORD_BYTES, too_long};
use crate::input::recorder::{Event, Recorder};
use crate::input::rows::RowSets;
use crate::input::scanner::{Syntax, scan};
use crate::input::statement::{
    Statement, classify, has_unbalanced_brackets, is_application_query, is_incomplete, is_statement,
};
use crate::input::{Result, count, truncated};
use alloc::boxed::Box;
use alloc::format;

/// A program that writes dumps, with the comments that open and close them.
struct DumpTool {
    name: &'static str,
    syntax: Syntax,
    header: &'static str,
    trailer: &'static str,
}

const DUMP_TOOLS: [DumpTool; 3] = [
    DumpTool {
        name: "pg_dump",
        syntax: Syntax::Postgres,
        header: "-- PostgreSQL database dump",
        trailer: "-- PostgreSQL database dump complete",
    },
    DumpTool {
        name: "mysqldump",
        syntax: Syntax::MySql,
        header: "-- MySQL dump",
        trailer: "-- Dump completed",
    },
    DumpTool {
        name: "mariadb-dump",
        syntax: Syntax::MySql,
        header: "-- MariaDB dump",
        trailer: "-- Dump completed",
    },
];
/// The number of lines in which a dump must show its header.
const DUMP_HEADER_LINES: usize = 10;
/// The kinds of definition that hold code, and are skipped.
const ROUTINES: [&str; 5] = ["function", "procedure", "trigger", "rule", "event"];
/// The kinds of definition that make up the schema.
const OBJECTS: [&str; 6] = ["table", "index", "view", "type", "domain", "sequence"];
/// The number of tokens in which a definition must name its kind. MySQL can put long clauses, such
/// as DEFINER, before it.
const DEFINITION_HEAD_TOKENS: usize = 16;
/// A file is refused if more than one in this many statements is not SQL.
const STATEMENTS_PER_UNKNOWN: u64 = 4;
/// A file with fewer statements or rows is taken to be written by hand.
const MIN_GENERATED_ITEMS: u64 = 100;
/// A file counts as a log only if it repeats its templates this often on average.
const MIN_CALLS_PER_TRACED_TEMPLATE: u64 = 3;

/// The parser of a SQL file.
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
    /// Whether a dump's header or a COPY has shown that the file holds data.
    is_dump: bool,
    /// The COPY whose rows are being read.
    copy: Option<CopyIn>,
    /// Set while skipping the body of a routine that was split at its inner semicolons.
    is_in_routine: bool,
    /// Whether a query of the application has been seen. Until then, INSERTs are ambiguous.
    has_query: bool,
    /// The number of INSERTs before the first query.
    inserts: u64,
    /// The number of rows in those INSERTs.
    inserted_rows: u64,
    /// The number of line breaks in the file up to the end of the last kept definition.
    ddl_lines: usize,
    /// The number of statements of any kind.
    total: u64,
    routines: u64,
    /// The number of statements that do not start like SQL.
    unknown: u64,
    first_unknown_line: Option<usize>,
}

pub(super) fn detect(head: &str) -> Option<Detected> {
    let has_header = |tool: &&DumpTool| {
        head.lines().take(DUMP_HEADER_LINES).any(|line| line.starts_with(tool.header))
    };
    let dump = DUMP_TOOLS.iter().find(has_header);
    let syntax = dump.map_or_else(|| Syntax::guess(head), |tool| tool.syntax);
    if dump.is_none() && !starts_with_statement(head, syntax) {
        return None;
    }
    let delimiter = has_one_statement_per_line(head).then(|| "\n".into());
    let script = Script {
        splitter: Splitter::new(syntax, delimiter),
        missing_trailer: dump.map(|tool| tool.trailer),
        statements: Statements { syntax, is_dump: dump.is_some(), ..Statements::default() },
    };
    Some(Detected { name: dump.map_or("SQL", |tool| tool.name), parser: Box::new(script) })
}

/// Recognizes a list of queries that has line breaks instead of semicolons.
fn has_one_statement_per_line(head: &str) -> bool {
    let is_code = |line: &&str| !line.is_empty() && !line.starts_with("--");
    let mut lines = head.lines().map(str::trim_end).filter(is_code).take(HEAD_LINES);
    lines.clone().count() > 1 && lines.all(|line| !line.ends_with(';') && is_statement(line))
}

fn starts_with_statement(head: &str, syntax: Syntax) -> bool {
    // A CSV header may start with a keyword too.
    let is_sql =
        |sql: &str| is_statement(sql) && scan(sql).nth(1).is_none_or(|second| second.text != ",");
    let mut splitter = Splitter::new(syntax, /* delimiter */ None);
    splitter.push(head);
    while let Some(SourceStatement { sql, .. }) = splitter.next_statement() {
        if scan(sql).next().is_some() {
            return is_sql(sql);
        }
    }
    is_sql(splitter.rest())
}

impl Format for Script {
    fn push(&mut self, text: &str, contents: &mut Contents) -> Result<()> {
        self.missing_trailer.take_if(|trailer| text.contains(*trailer));
        self.splitter.push(text);
        loop {
            if let Some(copy) = &mut self.statements.copy {
                match self.splitter.next_line() {
                    None => break,
                    // This line ends the rows of a COPY.
                    Some("\\.") => self.statements.copy = None,
                    Some("") => {}
                    Some(line) => copy.read(line, &mut contents.rows),
                }
            } else if let Some(SourceStatement { sql, line }) = self.splitter.next_statement() {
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
        let rest = self.splitter.rest().trim();
        let line = self.splitter.line();
        let syntax = self.statements.syntax;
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
            // A statement that was cut before its WHERE still parses. After other statements, a
            // missing delimiter is therefore excused only if the last one fills one whole line.
            if self.statements.total > 0 && (contents.ends_mid_line || rest.contains('\n')) {
                return Err(format!(
                    "the file seems truncated: the statement on line {line} has no semicolon; add \
                    one if it is complete"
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
            // `mysqldump` wraps the definition of a view in version comments.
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

    /// Whether the INSERTs so far supply data. Outside a dump, they must follow a schema, and
    /// either insert several rows at once or be too many to have been written by hand.
    fn inserts_are_rows(&self, contents: &Contents) -> bool {
        let is_bulk = self.inserted_rows > self.inserts || self.inserted_rows > MIN_GENERATED_ITEMS;
        self.is_dump || (!contents.ddl.is_empty() && is_bulk)
    }

    /// Discards the wrong reading of the leading INSERTs: either their rows or their calls.
    fn settle_inserts(&self, are_rows: bool, contents: &mut Contents) {
        if !are_rows {
            contents.rows = RowSets::default();
        } else if self.inserts > 0 {
            contents.recorder = Recorder::default();
        }
    }

    /// Keeps a CREATE, ALTER or DROP that affects the schema, and skips any other.
    fn read_definition(&mut self, sql: &str, line: usize, contents: &mut Contents) -> Result<()> {
        let tokens = || self.syntax.scan(sql);
        let mut head = tokens().take(DEFINITION_HEAD_TOKENS);
        let Some(object) = head.find(|token| token.is_any(&ROUTINES) || token.is_any(&OBJECTS))
        else {
            return Ok(());
        };
        if object.is_any(&ROUTINES) {
            self.routines += u64::from(tokens().eat("create"));
            // A body with BEGIN but no END was split at its first semicolon, and continues in the
            // next statements. If the text has a semicolon, then the body was kept whole.
            self.is_in_routine = tokens().any(|token| token.is("begin"))
                && !tokens().last().is_some_and(|token| token.is("end"))
                && !sql.contains(';');
            return Ok(());
        }
        if has_unbalanced_brackets(sql, self.syntax) {
            return Err(format!("the statement on line {line} has unbalanced parentheses"));
        }
        if tokens().take(2).any(|token| token.is_any(&["temp", "temporary"])) {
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
            // With no query in the file, the INSERTs are calls only if they are few and stand
            // alone.
            let are_rows = self.is_dump
                || !contents.ddl.is_empty()
                || self.inserted_rows >= MIN_GENERATED_ITEMS;
            self.settle_inserts(are_rows, contents);
        }
        if let Some(line) = self.first_unknown_line {
            let problem = format!(
                "{} not recognized as SQL, the first on line {line}",
                count(self.unknown, "statement")
            );
            if self.unknown * STATEMENTS_PER_UNKNOWN > self.total {
                return Err(problem);
            }
            contents.warn(&format!("Skipped {problem}."));
        }
        if self.routines > 0 {
            contents.warn(&format!(
                "Functions, procedures and triggers are neither analyzed nor exported; the file \
                has {}.",
                self.routines
            ));
        }
        let recording = &mut contents.recorder.recording;
        let min_calls = MIN_CALLS_PER_TRACED_TEMPLATE * recording.templates.len() as u64;
        recording.is_traced = recording.calls() >= min_calls.max(MIN_GENERATED_ITEMS);
        Ok(())
    }
}

/// Schemas call functions to set themselves up, for example to create partitions.
fn is_function_call(sql: &str) -> bool {
    scan(sql).eat("select") && !scan(sql).any(|token| token.is("from"))
}
