//! Sorts the statements of a SQL file into schema definitions, table rows and calls of the
//! workload.
//!
//! Most statements show their kind by their first word, but an INSERT is ambiguous. In a dump it
//! supplies rows, whereas in a list of queries it is a call. The file is read as a stream, so the
//! INSERTs before the first query are recorded both ways. The wrong reading is discarded at the
//! first query, or at the end of a file that has none. Every INSERT after a query is a call.
//!
//! The leading INSERTs of a dump are always rows. In another file, a following query suggests a
//! workload, so the INSERTs are rows only if they come after definitions and load data in bulk. For
//! example, between CREATE TABLE and a SELECT, an INSERT of 500 rows supplies rows, but an INSERT
//! of one row is a call. In a file without any query, even that one row is data.

use crate::input::formats::dump_rows::{CopyIn, read_insert};
use crate::input::formats::splitter::line_breaks;
use crate::input::formats::{Contents, MAX_RECORD_BYTES, too_long};
use crate::input::recorder::Event;
use crate::input::rows::RowSets;
use crate::input::scanner::{Class, Syntax, scan};
use crate::input::statement::{Statement, classify, has_unbalanced_brackets, is_application_query};
use crate::input::unexported::{Change, DEFINITION_HEAD_TOKENS};
use crate::input::{Result, count, truncated};
use alloc::format;

/// The kinds of definition that hold code, and are skipped.
const ROUTINES: [&str; 5] = ["function", "procedure", "trigger", "rule", "event"];
/// The kinds of definition that make up the schema.
const OBJECTS: [&str; 6] = ["table", "index", "view", "type", "domain", "sequence"];
/// A file is refused if more than one in this many statements is not SQL.
const STATEMENTS_PER_UNKNOWN: u64 = 4;
/// A file with fewer statements or rows is taken to be written by hand.
const MIN_GENERATED_ITEMS: u64 = 100;
/// A file counts as a log only if it repeats its templates this often on average.
const MIN_CALLS_PER_TRACED_TEMPLATE: u64 = 3;

/// The meaning of the INSERTs that precede a file's first query.
#[derive(Clone, Copy, PartialEq, Eq)]
enum InsertReading {
    /// They supply the contents of the tables.
    Rows,
    /// They are a part of the workload.
    Calls,
}

/// Interprets the statements of a script, and remembers what kinds it has seen.
#[derive(Default)]
pub(super) struct Statements {
    pub(super) syntax: Syntax,
    /// Whether a dump's header or a COPY has shown that the file holds data.
    is_dump: bool,
    /// The COPY whose rows are being read.
    pub(super) copy: Option<CopyIn>,
    /// The number of open blocks, while skipping the body of a routine that was split at its inner
    /// semicolons.
    open_blocks: i32,
    /// Whether a query of the application has been seen. Until then, INSERTs are ambiguous.
    has_query: bool,
    /// Whether a table is defined before the first query, as in a schema or a migration.
    opens_with_table: bool,
    /// The number of INSERTs before the first query.
    inserts: u64,
    /// The number of rows in those INSERTs.
    inserted_rows: u64,
    /// The number of line breaks in the file up to the end of the last kept definition.
    ddl_lines: usize,
    /// The number of statements of any kind.
    pub(super) total: u64,
    routines: u64,
    /// The number of statements that do not start like SQL.
    unknown: u64,
    first_unknown_line: Option<usize>,
}

impl Statements {
    pub(super) fn new(syntax: Syntax, is_dump: bool) -> Self {
        Self { syntax, is_dump, ..Self::default() }
    }

    /// Reads the statement that starts on `line` of the file.
    pub(super) fn read(&mut self, sql: &str, line: usize, contents: &mut Contents) -> Result<()> {
        self.total += 1;
        match classify(sql, self.syntax) {
            _ if self.open_blocks > 0 => self.open_blocks += block_nesting(sql, self.syntax),
            // `mysqldump` wraps the definition of a view in version comments.
            None if sql.starts_with("/*!") && sql.contains(" VIEW ") => {
                self.keep_ddl(sql, line, contents)?;
            }
            None => {}
            Some(Statement::Definition) => self.read_definition(sql, line, contents)?,
            Some(Statement::Utility) => {
                self.copy = CopyIn::parse(sql);
                if let Some(clause) = self.copy.as_ref().and_then(CopyIn::unsupported_clause) {
                    return Err(format!(
                        "the COPY on line {line} uses {clause}, which is not supported; load the \
                        rows and export them with `pg_dump --encoding=UTF8`"
                    ));
                }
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
            // Once the INSERTs are known to be rows, their calls would only be discarded.
            if self.reading_before_query(contents) == InsertReading::Calls {
                self.record(sql, contents);
            }
            return;
        }
        // After definitions, a bare function call is a part of the setup and not of the workload.
        let is_setup = !contents.ddl.is_empty() && is_function_call(sql);
        if !is_setup && is_application_query(sql) {
            self.has_query = true;
            self.settle_inserts(self.reading_before_query(contents), contents);
            self.record(sql, contents);
        }
    }

    /// The meaning of the INSERTs so far, should a query follow. Outside a dump, they are rows only
    /// if they follow a schema, and either insert several rows at once or are too many to have been
    /// written by hand.
    fn reading_before_query(&self, contents: &Contents) -> InsertReading {
        let is_bulk = self.inserted_rows > self.inserts || self.inserted_rows > MIN_GENERATED_ITEMS;
        let are_rows = self.is_dump || (!contents.ddl.is_empty() && is_bulk);
        if are_rows { InsertReading::Rows } else { InsertReading::Calls }
    }

    /// The meaning of the INSERTs in a file that has no query. Nothing suggests a workload then, so
    /// they are calls only if they have few rows and the file is neither a dump nor a schema.
    fn reading_without_query(&self, contents: &Contents) -> InsertReading {
        let are_rows =
            self.is_dump || !contents.ddl.is_empty() || self.inserted_rows >= MIN_GENERATED_ITEMS;
        if are_rows { InsertReading::Rows } else { InsertReading::Calls }
    }

    /// Discards the wrong reading of the leading INSERTs: either their rows or their calls.
    fn settle_inserts(&self, reading: InsertReading, contents: &mut Contents) {
        match reading {
            InsertReading::Calls => contents.rows = RowSets::default(),
            // No other query has been seen, so the recorder holds only the calls of these INSERTs.
            InsertReading::Rows if self.inserts > 0 => contents.recorder.discard_calls(),
            InsertReading::Rows => {}
        }
    }

    /// Keeps a CREATE, ALTER or DROP that affects the schema, and skips any other.
    fn read_definition(&mut self, sql: &str, line: usize, contents: &mut Contents) -> Result<()> {
        contents.unexported.extend(Change::parse(sql, self.syntax));
        let tokens = || self.syntax.scan(sql);
        let mut head = tokens().take(DEFINITION_HEAD_TOKENS);
        let Some(object) = head.find(|token| token.is_any(&ROUTINES) || token.is_any(&OBJECTS))
        else {
            return Ok(());
        };
        if object.is_any(&ROUTINES) {
            self.routines += u64::from(tokens().eat("create"));
            // A body with BEGIN but no END was split at its first semicolon, and continues in the
            // next statements. If one of its tokens is a semicolon, then the body was kept whole.
            let is_whole = tokens().any(|token| token.is(";"));
            self.open_blocks = if is_whole { 0 } else { block_nesting(sql, self.syntax) };
            return Ok(());
        }
        if has_unbalanced_brackets(sql, self.syntax) {
            return Err(format!("the statement on line {line} has unbalanced parentheses"));
        }
        let mut modifiers = tokens().take_while(|token| token.start < object.start);
        if modifiers.any(|token| token.is_any(&["temp", "temporary"])) {
            return Ok(());
        }
        self.opens_with_table |= !self.has_query && object.is("table");
        self.keep_ddl(sql, line, contents)
    }

    /// Appends a definition to the schema, after enough line breaks to keep its line number.
    fn keep_ddl(&mut self, sql: &str, line: usize, contents: &mut Contents) -> Result<()> {
        // A final line comment would swallow the semicolon that is added below.
        let last = self.syntax.scan(sql).with_comments().last();
        let comment = last
            .filter(|token| token.text.starts_with(['-', '#']) && token.class == Class::Comment);
        let sql = comment.map_or(sql, |comment| &sql[..comment.start]);
        // The padding is limited, so line numbers in warnings are too low after a long run of rows.
        let gap = (line - 1).saturating_sub(self.ddl_lines).min(u16::MAX.into());
        contents.ddl.extend([&"\n".repeat(gap), sql, ";"]);
        self.ddl_lines = line - 1 + line_breaks(sql);
        if contents.ddl.len() > MAX_RECORD_BYTES { too_long("the schema") } else { Ok(()) }
    }

    /// Settles what is still open at the end of the file, and reports the skipped statements.
    pub(super) fn finish(&self, contents: &mut Contents) -> Result<()> {
        if self.open_blocks > 0 {
            return truncated("the body of a function, procedure or trigger has no END");
        }
        if !self.has_query {
            self.settle_inserts(self.reading_without_query(contents), contents);
        }
        self.report_skipped(contents)?;
        self.detect_query_log(contents);
        Ok(())
    }

    /// Warns of the skipped statements, and fails if too many of them were not SQL.
    fn report_skipped(&self, contents: &mut Contents) -> Result<()> {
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
        Ok(())
    }

    /// Decides whether the calls are a real trace, and whether the file is a workload or a schema.
    fn detect_query_log(&self, contents: &mut Contents) {
        // A list of queries names each template once or twice, whereas a pasted log repeats them.
        let recording = &mut contents.recorder.recording;
        let min_calls = MIN_CALLS_PER_TRACED_TEMPLATE * recording.templates.len() as u64;
        recording.is_traced = recording.calls() >= min_calls.max(MIN_GENERATED_ITEMS);
        contents.is_query_log = recording.is_traced || (self.has_query && !self.opens_with_table);
    }
}

/// The number of blocks that `sql` opens with BEGIN or CASE, less those that it closes with END.
/// Brackets count too, because they enclose the statements of a rule.
fn block_nesting(sql: &str, syntax: Syntax) -> i32 {
    let (mut brackets, mut blocks) = (0, 0);
    let mut tokens = syntax.scan(sql);
    while let Some(token) = tokens.next() {
        brackets += token.nesting();
        // Inside brackets or after a dot, these words may name a parameter or a column.
        if brackets > 0 || (token.is(".") && tokens.next().is_some()) {
            continue;
        }
        if token.is_any(&["begin", "case"]) {
            blocks += 1;
        } else if token.is("end") {
            // END IF and the end of a loop close nothing that was counted. END CASE opens nothing.
            let is_counted = !["if", "loop", "repeat", "while"].iter().any(|word| tokens.eat(word));
            blocks -= i32::from(is_counted);
            tokens.eat("case");
        }
    }
    blocks + brackets
}

/// Schemas call functions to set themselves up, for example to create partitions.
fn is_function_call(sql: &str) -> bool {
    scan(sql).eat("select") && !scan(sql).any(|token| token.is("from"))
}
