//! Derives each release's statements from the original ones, as a developer would edit them.

use super::{Migration, Release};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;
use shardlab_sql::Dialect;
use shardlab_sql::parse::{find_identifier, lexemes};

/// An INSERT without a column list or without VALUES.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct UnsupportedInsert;

/// `None` if the statement does not concern the migration.
pub(super) fn rewrite(
    sql: &str,
    spec: &Migration,
    release: Release,
) -> Result<Option<String>, UnsupportedInsert> {
    let mut tokens = lexemes(sql, Dialect::Postgres).unwrap_or_default();
    // The migration's names need no quotes, but a statement may still quote them.
    for token in tokens.iter_mut().filter(|token| token.ends_with(['"', '`', '\''])) {
        let mut names = [&spec.table, &spec.old].into_iter();
        if let Some(name) = names.find(|name| !find_identifier(token, name).is_empty()) {
            *token = name;
        }
    }
    if release == Release::Original || !tokens.iter().any(|it| it.eq_ignore_ascii_case(&spec.table))
    {
        return Ok(None);
    }
    let rename = |token: &&str| {
        let is_renamed = release >= Release::ReadNew && token.eq_ignore_ascii_case(&spec.old);
        if is_renamed { spec.new.clone() } else { String::from(*token) }
    };
    let mut editor = Editor { output: tokens.iter().map(rename).collect(), tokens, spec };
    if release < Release::StopOld {
        editor.write_both(if release == Release::DualWrite { &spec.new } else { &spec.old })?;
    }
    Ok((editor.output != editor.tokens).then(|| editor.output.join(" ")))
}

struct Editor<'a> {
    spec: &'a Migration,
    tokens: Vec<&'a str>,
    /// The replacement of each token.
    output: Vec<String>,
}

impl Editor<'_> {
    fn is(&self, position: usize, word: &str) -> bool {
        self.tokens.get(position).is_some_and(|it| it.eq_ignore_ascii_case(word))
    }

    /// The position after the first occurrence of `words`.
    fn after(&self, words: &[&str]) -> Option<usize> {
        let matches = |start: &usize| words.iter().zip(*start..).all(|(it, at)| self.is(at, it));
        (0..self.tokens.len()).find(matches).map(|start| start + words.len())
    }

    /// The items of the comma-separated list that begins at `start`.
    fn list(&self, mut start: usize) -> Vec<Range<usize>> {
        const TERMINATORS: [&str; 6] = [")", ";", "from", "where", "on", "returning"];
        let (mut items, mut depth, mut end) = (Vec::new(), 0, start);
        while let Some(token) = self.tokens.get(end) {
            let is_terminator =
                TERMINATORS.iter().any(|it| self.is(end, it)) && !self.is(end - 1, "distinct");
            match *token {
                _ if depth == 0 && is_terminator => break,
                "," if depth == 0 => items.push(core::mem::replace(&mut start, end + 1)..end),
                "(" => depth += 1,
                ")" => depth -= 1,
                _ => {}
            }
            end += 1;
        }
        items.push(start..end);
        items.retain(|item| !item.is_empty());
        items
    }

    /// Adds a list item after `item`: `prefix` followed by a copy of `item`.
    fn repeat(&mut self, item: Range<usize>, prefix: &str) {
        let copy = format!(", {prefix}{}", self.output[item.clone()].join(" "));
        self.output[item.end - 1] += &copy;
    }

    /// Makes each write of the migrated column also write `other`.
    fn write_both(&mut self, other: &str) -> Result<(), UnsupportedInsert> {
        if let Some(position) = self.after(&["into", &self.spec.table]) {
            self.insert_both(position + if self.is(position, "as") { 2 } else { 0 }, other)?;
        } else if self.after(&["update", &self.spec.table]).is_none() {
            return Ok(());
        }
        let assignments = self.after(&["set"]).map(|start| self.list(start)).unwrap_or_default();
        if let Some(item) = assignments.iter().find(|it| self.is(it.start, &self.spec.old)) {
            self.repeat(item.start + 1..item.end, &format!("{other} "));
        }
        Ok(())
    }

    fn insert_both(&mut self, open: usize, other: &str) -> Result<(), UnsupportedInsert> {
        let columns = self.list(open + 1);
        let close = columns.last().filter(|_| self.is(open, "(")).ok_or(UnsupportedInsert)?.end;
        let Some(index) = columns.iter().position(|it| self.is(it.start, &self.spec.old)) else {
            return Ok(());
        };
        if !self.is(close + 1, "values") {
            return Err(UnsupportedInsert);
        }
        self.repeat(columns[index].end..columns[index].end, other);
        for row in self.list(close + 2) {
            let value = self.list(row.start + 1).into_iter().nth(index);
            self.repeat(value.ok_or(UnsupportedInsert)?, "");
        }
        Ok(())
    }
}
