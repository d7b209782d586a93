//! Parses MySQL's slow and general query logs.
//!
//! In the slow log, comment lines such as `# Query_time:` precede each statement. In the general
//! log, an entry starts with a time, a connection ID and a command. A statement may span lines in
//! both, so it is recorded only when the next entry begins or the file ends.

use super::{Contents, Detected, Format, HEAD_LINES, append_line, quantity, starts_with_date};
use crate::input::recorder::Event;
use crate::input::scanner::Syntax;
use crate::input::statement::is_incomplete;
use crate::input::{Result, truncated};
use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use core::mem::take;

pub(super) fn detect(head: &str) -> Option<Detected> {
    let mut lines = head.lines().take(HEAD_LINES);
    if lines.clone().any(|it| it.starts_with("# Query_time:")) {
        return Some(("MySQL slow log", Box::<SlowLog>::default()));
    }
    lines.find(|it| general_entry(it).is_some_and(|[_, _, command, _]| is_call(command)))?;
    Some(("MySQL general log", Box::<GeneralLog>::default()))
}

/// The server writes these lines whenever it opens a log.
fn is_banner(line: &str) -> bool {
    line.ends_with("started with:")
        || line.starts_with("Tcp port:")
        || line.starts_with("Time  ") && line.ends_with("Argument")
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

    /// Accepts ISO 8601, and the `YYMMDD H:MM:SS` of MariaDB and older servers.
    fn set_time(&mut self, time: &str) {
        if starts_with_date(time) {
            self.time = time.into();
        } else if let Some((date, clock)) = time.split_once(' ')
            && date.len() == 6
            && date.is_ascii()
        {
            self.time =
                format!("20{}-{}-{} {:0>8}", &date[..2], &date[2..4], &date[4..], clock.trim());
        }
    }
}

#[derive(Default)]
struct SlowLog {
    entry: Entry,
    /// Whether the last line ended a statement, so that the file may end here.
    is_complete: bool,
}

impl SlowLog {
    fn read_header(&mut self, line: &str) {
        if let Some(time) = line.strip_prefix("# Time: ") {
            return self.entry.set_time(time);
        }
        let words = line.split_ascii_whitespace();
        for (name, value) in words.clone().zip(words.skip(1)) {
            match name {
                "Id:" | "Thread_id:" => self.entry.session = value.into(),
                "Query_time:" => self.entry.ms = quantity(value).map(|it| it * 1e3),
                "Rows_sent:" => self.entry.rows = value.parse().ok(),
                _ => {}
            }
        }
    }
}

impl Format for SlowLog {
    fn push(&mut self, text: &str, contents: &mut Contents) -> Result<()> {
        for line in text.lines().filter(|it| !is_banner(it) && !it.trim().is_empty()) {
            let is_preamble = line.starts_with("SET timestamp=");
            self.is_complete = !is_preamble && line.trim_end().ends_with(';');
            if ["# Time:", "# User@Host:", "# Query_time:"].iter().any(|it| line.starts_with(it)) {
                self.entry.flush(contents);
            }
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
        contents.recorder.recording.is_traced = true;
        contents.warn("A slow log omits fast statements unless long_query_time is 0.");
        Ok(())
    }
}

#[derive(Default)]
struct GeneralLog(Entry);

fn is_call(command: &str) -> bool {
    matches!(command, "Query" | "Execute")
}

/// Splits a line into time, connection, command and argument.
fn general_entry(line: &str) -> Option<[&str; 4]> {
    let (time, rest) = line.split_once('\t')?;
    let (session, rest) = rest.trim_start().split_once(' ')?;
    let (command, argument) = rest.split_once('\t').or((rest == "Quit").then_some((rest, "")))?;
    let is_entry = time.bytes().take(4).all(|it| it.is_ascii_digit())
        && session.parse::<u64>().is_ok()
        && matches!(command.as_bytes(), [b'A'..=b'Z', b'a'..=b'z', ..]);
    is_entry.then_some([time, session, command, argument])
}

impl Format for GeneralLog {
    fn push(&mut self, text: &str, contents: &mut Contents) -> Result<()> {
        let entry = &mut self.0;
        for line in text.lines().filter(|it| !is_banner(it)) {
            if let Some([time, session, command, argument]) = general_entry(line) {
                entry.flush(contents);
                entry.set_time(time);
                entry.session = session.into();
                if is_call(command) {
                    append_line(&mut entry.sql, argument)?;
                }
            } else if !entry.sql.is_empty() {
                append_line(&mut entry.sql, line)?;
            }
        }
        Ok(())
    }

    fn finish(&mut self, contents: &mut Contents) -> Result<()> {
        if is_incomplete(&self.0.sql, Syntax::MySql) {
            return truncated("its last statement is incomplete");
        }
        self.0.flush(contents);
        contents.finish_log()
    }
}
