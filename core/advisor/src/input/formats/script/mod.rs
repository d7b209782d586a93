//! Reads SQL files: dumps, migrations, lists of queries and mixtures of them.
//!
//! This module recognizes such a file, and divides it into statements and lines of COPY data.
//! `statements` then sorts them into the schema, the rows and the workload.
//!
//! A truncated file would silently lose tables or filters, so it is refused. The signs are a dump
//! without its closing comment, a COPY without its end marker, and an unfinished last statement.

mod statements;

use super::splitter::{Delimiter, SourceStatement, Splitter};
use super::{Contents, Detected, Format, HEAD_LINES, MAX_RECORD_BYTES, too_long};
use crate::input::scanner::{Syntax, scan};
use crate::input::statement::{is_incomplete, is_statement, is_well_formed};
use crate::input::{Result, truncated};
use alloc::boxed::Box;
use alloc::format;
use statements::Statements;

/// A program that writes dumps, with the comments that open and close them.
struct DumpTool {
    name: &'static str,
    syntax: Syntax,
    header: &'static str,
    trailer: &'static str,
}

static DUMP_TOOLS: [DumpTool; 3] = [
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

/// The parser of a SQL file.
struct Script {
    splitter: Splitter,
    dump_tool: Option<&'static DumpTool>,
    /// The closing comment of a dump, until it has been seen.
    missing_trailer: Option<&'static str>,
    statements: Statements,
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
    let delimiter = if has_one_statement_per_line(head, syntax) {
        Delimiter::LineBreak
    } else {
        Delimiter::Semicolon
    };
    let script = Script {
        splitter: Splitter::new(syntax, delimiter),
        dump_tool: dump,
        missing_trailer: None,
        statements: Statements::new(syntax, /* is_dump */ dump.is_some()),
    };
    Some(Detected { name: dump.map_or("SQL", |tool| tool.name), parser: Box::new(script) })
}

/// Recognizes a list of queries that has line breaks instead of semicolons.
fn has_one_statement_per_line(head: &str, syntax: Syntax) -> bool {
    let is_code = |line: &&str| !line.is_empty() && !line.starts_with("--");
    let mut lines = head.lines().map(str::trim_end).filter(is_code).take(HEAD_LINES);
    lines.clone().count() > 1
        && lines.all(|line| !ends_with_semicolon(line, syntax) && is_statement(line))
        && !is_one_wrapped_statement(head, syntax)
}

/// Recognizes a single statement whose lines all start like statements, as `UPDATE t` and
/// `SET a = 1` do.
fn is_one_wrapped_statement(head: &str, syntax: Syntax) -> bool {
    let first_line = head.lines().find(|line| is_statement(line));
    first_line.is_some_and(|line| is_incomplete(line, syntax)) && is_well_formed(head, syntax)
}

/// Whether a semicolon is the last character of a line, or its last token before a comment. The
/// character is tested too, because a misread quote would hide the token.
fn ends_with_semicolon(line: &str, syntax: Syntax) -> bool {
    line.ends_with(';') || syntax.scan(line).last().is_some_and(|token| token.text == ";")
}

fn starts_with_statement(head: &str, syntax: Syntax) -> bool {
    // A CSV header may start with a keyword too.
    let is_sql =
        |sql: &str| is_statement(sql) && scan(sql).nth(1).is_none_or(|second| second.text != ",");
    let mut splitter = Splitter::new(syntax, Delimiter::Semicolon);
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
        // A batch consists of whole lines, so the trailer cannot be split between two.
        if let Some(tool) = self.dump_tool {
            // Dumps may be concatenated, so each further header needs a trailer of its own.
            for line in text.lines() {
                if line.starts_with(tool.trailer) {
                    self.missing_trailer = None;
                } else if line.starts_with(tool.header) {
                    self.missing_trailer = Some(tool.trailer);
                }
            }
        }
        self.splitter.push(text);
        loop {
            if let Some(copy) = &mut self.statements.copy {
                if copy.pending_bytes() > MAX_RECORD_BYTES {
                    return too_long("a quoted field of COPY");
                }
                match self.splitter.next_line() {
                    None => break,
                    // Outside quotes, this line ends the rows of a COPY.
                    Some("\\.") if copy.pending_bytes() == 0 => self.statements.copy = None,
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
            // `DELETE FROM t WHERE id = 12` still parses if it is cut after `t` or `1`, or at a
            // line break before WHERE. After other statements, a missing delimiter is therefore
            // excused only if the last one is on a single line that has its line break.
            let fills_one_line = !contents.ends_mid_line && !rest.contains('\n');
            if self.statements.total > 0 && !fills_one_line {
                // Unlike `truncated`, this message allows that the author left the semicolon out.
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
