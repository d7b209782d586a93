//! Parses MySQL's slow and general query logs.
//!
//! In the slow log, comment lines such as `# Query_time:` precede each statement. In the general
//! log, an entry starts with a time, a connection ID and a command. A statement may span lines in
//! both, so it is recorded only when the next entry begins or the file ends.

use super::{
    Contents, Detected, Format, HEAD_LINES, MS_PER_SECOND, append_line, quantity, starts_with_date,
};
use crate::input::recorder::Event;
use crate::input::scanner::Syntax;
use crate::input::statement::is_incomplete;
use crate::input::{Result, truncated};
use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use core::mem::take;

/// The first words of the commands in a general log.
const COMMANDS: &str = "Query Execute Prepare Close Reset Fetch Long Connect Quit Init Field \
    Change Set Ping Statistics Processlist Kill Refresh Shutdown Debug Binlog Register";

pub(super) fn detect(head: &str) -> Option<Detected> {
    let lines = || head.lines().take(HEAD_LINES);
    if lines().any(|line| line.starts_with("# Query_time:")) {
        return Some(Detected { name: "MySQL slow log", parser: Box::<SlowLog>::default() });
    }
    let has_call = lines().filter_map(GeneralLine::parse).any(|line| line.is_call());
    has_call.then(|| Detected { name: "MySQL general log", parser: Box::<GeneralLog>::default() })
}

/// The server writes these lines whenever it opens a log.
fn is_banner(line: &str) -> bool {
    let names_server = line.ends_with("). started with:") && line.contains(", Version: ");
    let names_port = (line.starts_with("Tcp port: ") && line.contains("  Unix socket:"))
        || (line.starts_with("TCP Port: ") && line.contains(", Named Pipe:"));
    let names_columns = line.split_ascii_whitespace().eq(["Time", "Id", "Command", "Argument"]);
    names_server || names_port || names_columns
}

/// Whether a line is one of the comments with which an entry of the slow log can begin.
fn is_slow_log_header(line: &str) -> bool {
    line.starts_with("# User@Host:")
        || line.starts_with("# Query_time:")
        || line.strip_prefix("# Time: ").and_then(parse_time).is_some()
}

/// Returns a time in ISO 8601. Also accepts the `YYMMDD H:MM:SS` of MariaDB and older servers.
fn parse_time(time: &str) -> Option<String> {
    if starts_with_date(time) {
        return Some(time.into());
    }
    let (date, clock) = time.split_once(' ')?;
    if date.len() != "YYMMDD".len() || !date.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let (year, month, day) = (&date[..2], &date[2..4], &date[4..]);
    // The hour is padded to two digits, so that times can be compared as text.
    let (hour, after_hour) = clock.trim().split_once(':')?;
    Some(format!("20{year}-{month}-{day} {hour:0>2}:{after_hour}"))
}

/// The log entry that is being read.
#[derive(Default)]
struct Entry {
    time: String,
    session: String,
    sql: String,
    ms: Option<f64>,
    rows: Option<u64>,
}

impl Entry {
    /// Records the pending statement, if any. The time and session carry over to the next entry,
    /// because older servers omit them when unchanged.
    fn flush(&mut self, contents: &mut Contents) {
        if self.sql.is_empty() {
            return;
        }
        contents.recorder.record(&Event {
            sql: &take(&mut self.sql),
            syntax: Syntax::MySql,
            session: &self.session,
            time: &self.time,
            total_ms: self.ms.take(),
            total_rows: self.rows.take(),
            ..Event::default()
        });
    }

    fn set_time(&mut self, time: &str) {
        if let Some(time) = parse_time(time) {
            self.time = time;
        }
    }
}

/// The parser of a slow log, whose entries look like this:
///
/// ```text
/// # Time: 2025-01-31T12:00:00.000000Z
/// # User@Host: app[app] @ localhost []  Id: 7
/// # Query_time: 0.002  Lock_time: 0.000  Rows_sent: 1  Rows_examined: 1
/// SET timestamp=1738324800;
/// SELECT * FROM orders WHERE id = 5;
/// ```
#[derive(Default)]
struct SlowLog {
    entry: Entry,
    /// Whether the last line ended a statement, so that the file may end here.
    is_complete: bool,
}

impl SlowLog {
    /// Reads the `name: value` pairs of a comment line.
    fn read_header(&mut self, line: &str) {
        if let Some(time) = line.strip_prefix("# Time: ") {
            return self.entry.set_time(time);
        }
        let words = line.split_ascii_whitespace();
        for (name, value) in words.clone().zip(words.skip(1)) {
            match name {
                "Id:" | "Thread_id:" => self.entry.session = value.into(),
                "Query_time:" => {
                    self.entry.ms = quantity(value).map(|seconds| seconds * MS_PER_SECOND);
                }
                "Rows_sent:" => self.entry.rows = value.parse().ok(),
                _ => {}
            }
        }
    }
}

impl Format for SlowLog {
    fn push(&mut self, text: &str, contents: &mut Contents) -> Result<()> {
        for line in text.lines().filter(|line| !is_banner(line)) {
            let is_between_statements = self.entry.sql.is_empty() || self.is_complete;
            if line.trim().is_empty() {
                // A blank line may be a part of a string.
                if !self.entry.sql.is_empty() {
                    append_line(&mut self.entry.sql, line)?;
                }
                continue;
            }
            // The server adds this statement to each entry; the application did not send it.
            let is_preamble = is_between_statements && line.starts_with("SET timestamp=");
            self.is_complete = !is_preamble && line.trim_end().ends_with(';');
            if is_slow_log_header(line) {
                self.entry.flush(contents);
            }
            // Once the statement has begun, a line with `#` is a comment inside it.
            if line.starts_with('#') && self.entry.sql.is_empty() {
                self.read_header(line);
            } else if !is_preamble {
                append_line(&mut self.entry.sql, line)?;
            }
        }
        Ok(())
    }

    fn finish(&mut self, contents: &mut Contents) -> Result<()> {
        if !self.is_complete {
            return truncated("its last entry is incomplete");
        }
        self.entry.flush(contents);
        // The semicolon shows that the entry is whole, so `finish_log` and its demand for a final
        // line break are not needed.
        contents.recorder.recording.is_traced = true;
        contents.warn("A slow log omits fast statements unless long_query_time is 0.");
        Ok(())
    }
}

/// The parser of a general log.
#[derive(Default)]
struct GeneralLog {
    entry: Entry,
}

/// The first line of an entry in the general log. Tabs set off the time and the argument:
///
/// ```text
/// 2025-01-31T12:00:00.000000Z      7 Query    SELECT * FROM orders
/// ```
struct GeneralLine<'a> {
    /// Empty if an older server has omitted it.
    time: &'a str,
    session: &'a str,
    command: &'a str,
    argument: &'a str,
}

impl<'a> GeneralLine<'a> {
    /// Returns `None` for a line that continues a statement.
    fn parse(line: &'a str) -> Option<Self> {
        let (time, rest) = line.split_once('\t')?;
        let (session, rest) = rest.trim_start().split_once(' ')?;
        let (command, argument) = rest.split_once('\t').unwrap_or((rest, ""));
        // A line of a statement may have tabs too, so a line without a time needs a known command.
        let first_word = command.split(' ').next()?;
        let is_known = COMMANDS.split(' ').any(|known| known == first_word);
        let is_framed = if time.is_empty() {
            is_known
        } else {
            time.contains(':') && parse_time(time).is_some()
        };
        let is_capitalized = matches!(command.as_bytes(), [b'A'..=b'Z', b'a'..=b'z', ..]);
        let has_all_fields = is_known || rest.contains('\t');
        let is_entry =
            is_framed && has_all_fields && is_capitalized && session.parse::<u64>().is_ok();
        is_entry.then_some(Self { time, session, command, argument })
    }

    /// Whether the command runs a statement, unlike `Connect` or `Prepare`.
    fn is_call(&self) -> bool {
        matches!(self.command, "Query" | "Execute")
    }
}

impl Format for GeneralLog {
    fn push(&mut self, text: &str, contents: &mut Contents) -> Result<()> {
        let entry = &mut self.entry;
        for line in text.lines() {
            if let Some(start) = GeneralLine::parse(line) {
                entry.flush(contents);
                entry.set_time(start.time);
                entry.session = start.session.into();
                if start.is_call() {
                    append_line(&mut entry.sql, start.argument)?;
                }
            } else if !entry.sql.is_empty() && !is_banner(line) {
                append_line(&mut entry.sql, line)?;
            }
        }
        Ok(())
    }

    fn finish(&mut self, contents: &mut Contents) -> Result<()> {
        if is_incomplete(&self.entry.sql, Syntax::MySql) {
            return truncated("its last statement is incomplete");
        }
        self.entry.flush(contents);
        contents.finish_log()
    }
}
