//! Splits a dump file into statements, as `psql` and `mysql` would before sending them.
//!
//! A dump is not pure SQL. It may contain commands for the client, the rows of COPY, a change of
//! the statement delimiter, and statements that MySQL hides in version comments:
//!
//! ```sql
//! DELIMITER $$
//! /*!50003 CREATE TRIGGER t BEFORE INSERT ON a FOR EACH ROW BEGIN SET @n = 1; END */$$
//! ```
//!
//! The splitter takes its tokens from the shared scanner, in the one syntax that it has chosen for
//! the file, and moves the scanner past everything that is not SQL.
//!
//! Invariant: text that may contain a statement always becomes an [`Entry`], even if it is
//! unreadable, so that the importer can warn about it.

use crate::SchemaImporter;
use crate::lexer::{self, Token, TokenKind};
use crate::reader::TokenReader;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use serde_json::value::RawValue;
use shardlab_sql_syntax::scanner::{self, Class, Scanner, Syntax, has_phrase, scan};
use shardlab_sql_value::limits::MAX_EXPR_DEPTH;

/// The commands of `psql` that neither run SQL nor read a file.
const HARMLESS_COMMANDS: [&str; 9] =
    ["restrict", "unrestrict", "connect", "c", "set", "unset", "echo", "encoding", "timing"];

/// Objects whose definition can contain semicolons.
const ROUTINES: [&str; 5] = ["function", "procedure", "trigger", "event", "rule"];
/// Objects whose definition cannot. Whichever kind of object CREATE names first decides.
const OTHER_OBJECTS: [&str; 7] = ["table", "view", "index", "type", "domain", "sequence", "schema"];

/// The tokens within which a statement names its kind of object, even after MySQL's DEFINER clause.
const OBJECT_KIND_TOKENS: usize = 16;

const TOO_DEEP_REASON: &str = "its brackets are nested too deeply";

/// A top-level element of a file.
#[derive(Debug)]
pub(crate) enum Entry<'t> {
    /// At least one token, without the delimiter.
    Statement(Vec<Token>),
    /// A JSON object, which describes the sharding of a Vitess keyspace. It may be invalid.
    VSchema { json: &'t str, line: u32 },
    /// Text that could not be read as a statement.
    Unreadable { line: u32, object: String, reason: String },
}

impl Entry<'_> {
    pub(crate) fn statement(&self) -> Option<&[Token]> {
        if let Self::Statement(tokens) = self { Some(tokens) } else { None }
    }
}

impl SchemaImporter {
    /// Warns about unreadable text, and about a statement that hides another behind a missing
    /// semicolon. The readers skip clauses that they do not know, and would skip that statement
    /// too.
    pub(crate) fn check_entry(&mut self, entry: &Entry<'_>) {
        if let Entry::Unreadable { line, object, reason } = entry {
            return self.warn(*line, object, reason);
        }
        let Some(statement) = entry.statement() else { return };
        let mut reader = TokenReader::new(statement);
        // Only some statements are searched, because GRANT, WITH, CREATE TRIGGER and the like may
        // contain CREATE TABLE or INSERT INTO legitimately.
        let simple_verb =
            reader.eat_any(&["create", "alter", "drop", "set", "use", "comment", "go"]);
        let is_routine =
            statement.iter().take(OBJECT_KIND_TOKENS).any(|token| token.is_word(&ROUTINES));
        if simple_verb.is_none() || is_routine {
            return;
        }
        while reader.skip_to(&["create", "alter", "insert"]) {
            let start = reader;
            reader.next();
            if let Some(object) = reader.eat_any(&["table", "index", "unique", "view", "into"])
                && let Some(verb) = start.peek()
            {
                let object = format!("{} {object}", verb.text).to_uppercase();
                self.warn(verb.line, &object, "statement skipped: no semicolon precedes it");
            }
        }
    }
}

/// Splits one file. Its lines are numbered from `first_line`.
pub(crate) fn split(text: &str, first_line: u32) -> Vec<Entry<'_>> {
    let text = text.trim_start_matches('\u{feff}');
    let syntax = Syntax::guess(text);
    let mut splitter = Splitter {
        text,
        syntax,
        scanner: syntax.scan(text),
        line: first_line,
        counted: 0,
        delimiter: None,
        in_version_comment: false,
        current: PartialStatement::default(),
        entries: Vec::new(),
    };
    while let Some(token) = splitter.scanner.next_with_comments() {
        splitter.read(token);
    }
    if splitter.current.depth > 0 {
        splitter.current.defect =
            Some("its body is not closed; the rest of the file is skipped".into());
    }
    splitter.finish_statement();
    splitter.entries
}

/// Whether a statement defines one of the `ROUTINES`.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum StatementKind {
    /// The statement has not begun, or its CREATE has yet to name the kind of object.
    #[default]
    Undecided,
    Routine,
    Ordinary,
}

/// The statement that is being read.
#[derive(Default)]
struct PartialStatement {
    tokens: Vec<Token>,
    kind: StatementKind,
    /// The number of open parentheses, BEGINs and CASEs in a routine.
    depth: u32,
    /// The reason why the statement cannot be imported.
    defect: Option<String>,
}

impl PartialStatement {
    /// Takes note of `token` before it is appended. `rest` is positioned just after it.
    fn track(&mut self, token: scanner::Token<'_>, rest: &Scanner<'_>) {
        match self.kind {
            StatementKind::Undecided => {
                let lacks_create = self.tokens.is_empty() && !token.is("create");
                if lacks_create || token.is_any(&OTHER_OBJECTS) {
                    self.kind = StatementKind::Ordinary;
                } else if token.is_any(&ROUTINES) {
                    self.kind = StatementKind::Routine;
                }
            }
            StatementKind::Routine => self.track_nesting(token, rest),
            StatementKind::Ordinary => {}
        }
    }

    /// Follows the nesting of a routine, whose inner statements must not be taken for the dump's.
    fn track_nesting(&mut self, token: scanner::Token<'_>, rest: &Scanner<'_>) {
        let previous = self.tokens.last().map_or("", |last| last.text.as_str());
        // Within parentheses or after a dot, BEGIN may be the name of a parameter or a column.
        let opens_body = token.is("begin") && self.depth == 0 && previous != ".";
        // The CASE of END CASE opens nothing.
        let opens_case = token.is("case") && previous != "end";
        // END IF and the like close a construct whose start was not counted.
        let ends_other_construct =
            || rest.peek().is_some_and(|next| next.is_any(&["if", "loop", "while", "repeat"]));
        let closes_block = token.is("end") && !ends_other_construct();
        if opens_body || opens_case || token.text == "(" {
            self.depth += 1;
        } else if closes_block || token.text == ")" {
            self.depth = self.depth.saturating_sub(1);
        }
    }

    /// The readers search for the end of a bracket again at each level within it. Refusing what the
    /// engine's parser would refuse anyway keeps that from taking quadratic time.
    fn is_too_deep(&self) -> bool {
        let mut depth = 0_u16;
        self.tokens.iter().filter(|token| token.kind == TokenKind::Symbol).any(|token| {
            match token.text.as_str() {
                "(" | "[" => depth += 1,
                ")" | "]" => depth = depth.saturating_sub(1),
                _ => {}
            }
            depth > MAX_EXPR_DEPTH
        })
    }

    fn copies_from_stdin(&self) -> bool {
        self.tokens.first().is_some_and(|first| first.is_word(&["copy"]))
            && self
                .tokens
                .windows(2)
                .any(|pair| pair[0].is_word(&["from"]) && pair[1].is_word(&["stdin"]))
    }
}

/// The state of splitting one file.
struct Splitter<'t> {
    text: &'t str,
    syntax: Syntax,
    scanner: Scanner<'t>,
    /// The line that contains the offset `counted`, which only moves forwards.
    line: u32,
    counted: usize,
    /// Set by MySQL's DELIMITER, unless it is the semicolon.
    delimiter: Option<&'t str>,
    /// Whether the scanner is within MySQL's `/*!50003 … */`, whose content counts as SQL.
    in_version_comment: bool,
    current: PartialStatement,
    entries: Vec<Entry<'t>>,
}

impl<'t> Splitter<'t> {
    /// Adds one token to the current statement, or ends the statement at it.
    fn read(&mut self, token: scanner::Token<'t>) {
        let skipped = &self.text.as_bytes()[self.counted..token.start];
        self.line += skipped.iter().filter(|byte| **byte == b'\n').count() as u32;
        self.counted = token.start;
        if let Some(length) = self.read_non_sql(token) {
            return self.scanner.seek(token.start + length);
        }
        if let Some(delimiter) = self.delimiter
            && let Some(offset) = token.find_delimiter(self.text, delimiter)
        {
            if offset > token.start {
                self.push(scanner::Token { text: &self.text[token.start..offset], ..token });
            }
            self.scanner.seek(offset + delimiter.len());
            return self.finish_statement();
        }
        // Under a custom delimiter, only that delimiter ends a routine.
        let is_in_routine = self.current.kind == StatementKind::Routine
            && (self.delimiter.is_some() || self.current.depth > 0);
        match token.class {
            Class::Comment => {}
            Class::Symbol if token.text == ";" && !is_in_routine => self.finish_statement(),
            _ => self.push(token),
        }
    }

    /// Handles text at `token` that is meant for the client, and returns its length.
    fn read_non_sql(&mut self, token: scanner::Token<'t>) -> Option<usize> {
        let rest = &self.text[token.start..];
        let line = || rest.split('\n').next().unwrap_or_default();
        let starts_line = || {
            let before = self.text[..token.start].trim_end_matches([' ', '\t']);
            before.is_empty() || before.ends_with('\n')
        };
        let starts_statement = self.current.tokens.is_empty();
        match rest.as_bytes() {
            [b'/', b'*', b'!', version @ ..] if self.syntax == Syntax::MySql => {
                self.in_version_comment = true;
                Some(3 + version.iter().take_while(|byte| byte.is_ascii_digit()).count())
            }
            [b'*', b'/', ..] if self.in_version_comment => {
                self.in_version_comment = false;
                Some(2)
            }
            // A comment in MySQL's style, unless it is PostgreSQL's JSON operator.
            [b'#', ..] if !token.text.starts_with("#>") && starts_line() => Some(line().len()),
            [b'\\', ..] if starts_statement || starts_line() => {
                Some(self.read_psql_command(token.start, line()))
            }
            [b'{', ..] if starts_statement => Some(self.read_vschema(rest)),
            _ if starts_statement && token.is("delimiter") => {
                let delimiter = line()[token.text.len()..].split_whitespace().next();
                self.delimiter = delimiter.filter(|delimiter| *delimiter != ";");
                Some(line().len())
            }
            // Editors leave byte order marks and no-break spaces, which the scanner reads as
            // letters.
            [0x80..=0xff, ..] => rest.chars().next().filter(|ch| is_blank(*ch)).map(char::len_utf8),
            _ => None,
        }
    }

    /// Skips the command in `line`, which begins at the offset `start`. Returns its length,
    /// including any rows that follow `\copy`.
    fn read_psql_command(&mut self, start: usize, line: &str) -> usize {
        let name = scan(&line[1..]).next().map_or("", |name| name.text);
        if !HARMLESS_COMMANDS.contains(&name) {
            self.report(format!("\\{name}"), "psql commands are not run".into());
        }
        let end = start + line.len();
        let has_rows = name == "copy" && has_phrase(line, &["from", "stdin"]);
        (if has_rows { self.skip_rows(end) } else { end }) - start
    }

    /// Records the JSON value at the start of `rest`, and returns its length. Invalid JSON has no
    /// known end, and so takes all of `rest`.
    fn read_vschema(&mut self, rest: &'t str) -> usize {
        let first = serde_json::Deserializer::from_str(rest).into_iter::<&RawValue>().next();
        let json = first.and_then(Result::ok).map_or(rest, RawValue::get);
        self.entries.push(Entry::VSchema { json, line: self.line });
        json.len()
    }

    /// Skips the rows of COPY from the offset `start`. Returns the offset after their final line
    /// `\.`.
    fn skip_rows(&mut self, start: usize) -> usize {
        let mut end = start;
        for row in self.text[start..].split_inclusive('\n') {
            end += row.len();
            if row.trim_end() == "\\." {
                return end;
            }
        }
        if !self.text[start..].trim().is_empty() {
            let reason = "no line `\\.` ends the rows; the rest of the file is skipped";
            self.report("COPY".into(), reason.into());
        }
        end
    }

    /// Appends a token to the current statement, after correcting where the scanner ended it.
    fn push(&mut self, mut token: scanner::Token<'t>) {
        let is_stray_backtick = self.syntax == Syntax::Postgres
            && token.text.starts_with('`')
            && (token.class == Class::Unterminated || token.text.contains('\n'));
        if is_stray_backtick {
            // To PostgreSQL itself, a backtick is an operator character and quotes nothing.
            token = scanner::Token { class: Class::Symbol, text: "`", ..token };
            self.scanner.seek(token.end());
        } else if token.class == Class::Word
            && let Some(length) = token.text.find(is_blank)
        {
            // The scanner took a no-break space for a letter, but it ends the word.
            token.text = &token.text[..length];
            self.scanner.seek(token.end());
        }
        if token.class == Class::Unterminated {
            let reason = "a quote or comment is not closed; the rest of the file is skipped";
            self.current.defect = Some(reason.into());
        }
        self.current.track(token, &self.scanner);
        let tokens = &mut self.current.tokens;
        // MySQL's user variables, such as `@old`, are single words.
        if token.class == Class::Word
            && self.text[..token.start].ends_with('@')
            && let Some(last) = tokens.last_mut().filter(|last| last.text == "@")
        {
            last.kind = TokenKind::Word;
            last.text = format!("@{}", token.text.to_lowercase());
        } else if let Err(error) = lexer::push(tokens, token, self.syntax, self.line) {
            self.current.defect = Some(format!("statement skipped: {}", error.message));
        }
    }

    fn finish_statement(&mut self) {
        let statement = core::mem::take(&mut self.current);
        let has_rows = statement.copies_from_stdin();
        let nesting_defect = || statement.is_too_deep().then(|| TOO_DEEP_REASON.into());
        match statement.defect.clone().or_else(nesting_defect) {
            Some(reason) => {
                let words = statement.tokens.iter().take(3).map(|token| token.text.as_str());
                let object = words.chain(["…"]).collect::<Vec<_>>().join(" ");
                let line = statement.tokens.first().map_or(self.line, |first| first.line);
                self.entries.push(Entry::Unreadable { line, object, reason });
            }
            None if statement.tokens.is_empty() => {}
            None => self.entries.push(Entry::Statement(statement.tokens)),
        }
        if has_rows {
            let end = self.skip_rows(self.text.len() - self.scanner.rest().len());
            self.scanner.seek(end);
        }
    }

    fn report(&mut self, object: String, reason: String) {
        self.entries.push(Entry::Unreadable { line: self.line, object, reason });
    }
}

fn is_blank(ch: char) -> bool {
    ch.is_whitespace() || ch == '\u{feff}'
}
