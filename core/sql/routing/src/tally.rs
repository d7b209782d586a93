//! Counts the routes of an application's statements and transactions, for a short report.
//!
//! A test suite repeats a few statements many times. The tally groups them by their text, so that
//! the report lists each once, with its reason and its remedy. Lists of different lengths count as
//! the same text: `id IN ($1, $2)` is grouped with `id IN ($1, $2, $3)`.
//!
//! A transaction is listed only if it shows something that its statements do not. A lone scatter
//! is a cross-shard transaction too, but listing it twice would not help anyone.
//!
//! Invariant: the tally's memory is bounded, however long the application runs.

use crate::shape::Shape;
use crate::{Explanation, Route, Router, Spread, Transaction};
use alloc::collections::BTreeMap;
use alloc::{format, string::String, vec::Vec};
use core::cmp::Reverse;
use core::fmt;
use shardlab_base::hash::{fnv1a_64, mix};
use shardlab_base::number::pluralize;
use shardlab_sql_syntax::scanner::{Class, Token, scan};

/// Once there are this many entries, new texts are counted under `OTHERS` in their category.
const MAX_ENTRIES: usize = 5_000;
const OTHERS: &str = "(others)";
const OTHERS_FINGERPRINT: u64 = 0;
const MAX_STATEMENT_BYTES: usize = 4_000;
/// The number of distinct statements listed for a transaction. An ellipsis stands for the rest.
const MAX_TRANSACTION_STATEMENTS: usize = 20;
/// The number of entries that `Display` shows for each category.
const MAX_SHOWN_ENTRIES: usize = 10;
/// The number of distinct statements by which transactions are told apart.
const MAX_TRANSACTION_FINGERPRINTS: usize = 1_000;
/// A report abbreviates a longer list of plain output columns, as ORMs write them.
const MAX_SHOWN_COLUMN_BYTES: usize = 40;
/// A report shows this much from each end of a longer statement, such as a bulk INSERT.
const SHOWN_END_BYTES: usize = 250;
const ELLIPSIS: &str = "...";

/// The statements and transactions of one run, grouped by category and text. `Display` formats
/// them for a terminal.
#[derive(Clone, Debug, Default)]
pub struct Tally {
    /// The number of calls, including those that are not listed.
    pub statements: u64,
    /// The number of transactions, including those that are not listed.
    pub transactions: u64,
    entries: BTreeMap<(Category, u64), Entry>,
}

/// One section of the report.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Category {
    /// Statements with this route. Those that need one shard are listed only if they must change.
    Statement(Route),
    /// Statements that the analysis could not read.
    NotAnalyzed,
    /// Transactions that write several shards.
    CrossShardWrite,
    /// Transactions whose statements each need one shard, but not the same one.
    CrossShardRead,
}

/// The totals for one statement, or for one sequence of statements.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Entry {
    /// The first text that was counted, without characters that could control a terminal. The
    /// statements of a transaction are on separate lines.
    pub text: String,
    /// Identifies the entry within its category, and is the same in every run. Users keep these in
    /// the file of `shardlab record --accept`, so a change to their computation breaks such files.
    pub fingerprint: u64,
    pub calls: u64,
    pub reason: String,
    pub remedy: String,
}

/// The state of one open transaction, which its connection keeps until `Tally::add_transaction`.
#[derive(Clone, Debug, Default)]
pub struct TransactionLog {
    transaction: Transaction,
    /// The distinct statements in order, by fingerprint and by text.
    fingerprints: Vec<u64>,
    texts: Vec<String>,
    calls: u64,
    worst_route: Route,
    /// The first side effect that has written another shard.
    remote_write: Option<Explanation>,
}

impl Category {
    /// The categories in the order of the report, which starts with the most serious.
    pub const ALL: [Self; 10] = [
        Self::Statement(Route::Refused),
        Self::Statement(Route::Scatter),
        Self::NotAnalyzed,
        Self::CrossShardWrite,
        Self::Statement(Route::EveryCopy),
        Self::Statement(Route::ConstraintCheck),
        Self::Statement(Route::IndexLookup),
        Self::Statement(Route::SeveralKeys),
        Self::CrossShardRead,
        Self::Statement(Route::OneShard),
    ];

    /// The word for the category in options and in machine-readable output.
    #[must_use]
    pub fn keyword(self) -> &'static str {
        match self {
            Self::Statement(Route::OneShard) => "to-be-changed",
            Self::Statement(route) => route.keyword(),
            Self::NotAnalyzed => "not-analyzed",
            Self::CrossShardWrite => "cross-shard-write",
            Self::CrossShardRead => "cross-shard-read",
        }
    }

    #[must_use]
    pub fn from_keyword(keyword: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|category| category.keyword() == keyword)
    }

    #[must_use]
    pub fn heading(self) -> &'static str {
        match self {
            Self::Statement(Route::OneShard) => "One shard, but to be changed",
            Self::Statement(route) => route.label(),
            Self::NotAnalyzed => "Not analyzed",
            Self::CrossShardWrite => "Transactions that write several shards",
            Self::CrossShardRead => "Transactions that read several shards",
        }
    }

    fn is_transaction(self) -> bool {
        matches!(self, Self::CrossShardWrite | Self::CrossShardRead)
    }
}

impl Tally {
    /// Routes and counts one call of `template`, and adds it to the `log` of its transaction.
    /// `shape` is the template's, and `arguments` are SQL literals, which are not kept.
    pub fn add_statement(
        &mut self,
        log: &mut TransactionLog,
        router: &Router<'_>,
        template: &str,
        shape: &Shape,
        arguments: &[String],
    ) -> Route {
        self.statements += 1;
        let plan = router.plan(shape);
        let explanation = router.explain_call(shape, &plan, arguments);
        let route = explanation.route;
        let fingerprint = fingerprint(template);
        if explanation.needs_attention {
            let entry = self.count(Category::Statement(route), fingerprint, || printable(template));
            entry.explain(&explanation.reason, &explanation.remedy);
        }
        log.transaction.add(router, shape, &plan, arguments);
        if log.remote_write.is_none() {
            log.remote_write = router.explain_remote_write(shape, &plan);
        }
        log.calls += 1;
        log.worst_route = log.worst_route.max(route);
        let has_room = log.fingerprints.len() < MAX_TRANSACTION_FINGERPRINTS;
        if has_room && !log.fingerprints.contains(&fingerprint) {
            log.fingerprints.push(fingerprint);
            match log.texts.len() {
                ..MAX_TRANSACTION_STATEMENTS => log.texts.push(printable(template)),
                MAX_TRANSACTION_STATEMENTS => log.texts.push(ELLIPSIS.into()),
                _ => {}
            }
        }
        route
    }

    /// Counts a call that has no route, because it was not analyzed or because the server refused
    /// it. Neither `template` nor `reason` may contain the user's values.
    pub fn add_failure(&mut self, category: Category, template: &str, reason: &str) {
        self.statements += 1;
        self.count(category, fingerprint(template), || printable(template)).explain(reason, "");
    }

    /// Counts a finished transaction. One without statements is ignored.
    pub fn add_transaction(&mut self, log: &TransactionLog) {
        if log.calls == 0 {
            return;
        }
        self.transactions += 1;
        let has_only_local_calls = log.worst_route == Route::OneShard;
        // The better routes do not tell whether a statement writes several shards or only reads
        // them.
        let is_evident = log.calls == 1 && log.worst_route >= Route::EveryCopy;
        let (category, reason, remedy) = match log.transaction.spread() {
            Spread::WritesSeveral if !is_evident => (
                Category::CrossShardWrite,
                "The written rows can be on different shards, so an atomic commit needs two \
                 phases.",
                "Give the rows one shard key, or commit each part by itself and make it safe to \
                 retry.",
            ),
            Spread::ReadsSeveral if has_only_local_calls => (
                Category::CrossShardRead,
                "Each statement needs one shard, but not the same one.",
                "Check that the application can do without one snapshot of all the rows.",
            ),
            _ => return,
        };
        let fingerprint = log.fingerprints.iter().fold(0, |hash, next| mix(hash ^ next));
        let entry = self.count(category, fingerprint, || log.texts.join(";\n"));
        match log.remote_write.as_ref().filter(|_| log.transaction.writes_local_rows()) {
            Some(cause) => entry.explain(
                &format!("{} An atomic commit therefore needs two phases.", cause.reason),
                &cause.remedy,
            ),
            None => entry.explain(reason, remedy),
        }
    }

    /// The entries of one category, with the most frequent first.
    #[must_use]
    pub fn entries(&self, category: Category) -> Vec<&Entry> {
        let entries = self.entries.iter().filter(|((own, _), _)| *own == category);
        let mut entries: Vec<&Entry> = entries.map(|(_, entry)| entry).collect();
        entries.sort_by_key(|entry| Reverse(entry.calls));
        entries
    }

    /// The number of calls or transactions in one category.
    #[must_use]
    pub fn calls(&self, category: Category) -> u64 {
        self.entries(category).iter().map(|entry| entry.calls).sum()
    }

    /// Counts one call, and returns the entry that it was counted under.
    fn count(
        &mut self,
        category: Category,
        fingerprint: u64,
        text: impl FnOnce() -> String,
    ) -> &mut Entry {
        let key = (category, fingerprint);
        let is_full = self.entries.len() >= MAX_ENTRIES && !self.entries.contains_key(&key);
        let key = if is_full { (category, OTHERS_FINGERPRINT) } else { key };
        let entry = self.entries.entry(key).or_insert_with(|| Entry {
            text: if is_full { OTHERS.into() } else { text() },
            fingerprint: key.1,
            ..Entry::default()
        });
        entry.calls += 1;
        entry
    }
}

impl Entry {
    /// Whether the entry counts all the texts for which the tally had no room.
    #[must_use]
    pub fn is_overflow(&self) -> bool {
        self.fingerprint == OTHERS_FINGERPRINT
    }

    /// The text with an ellipsis in place of a long list of output columns, and of the middle of a
    /// statement that is still long.
    #[must_use]
    pub fn short_text(&self) -> String {
        let lines = self.text.lines().map(|sql| without_middle(without_column_list(sql)));
        lines.collect::<Vec<_>>().join("\n")
    }

    /// Keeps the explanation of the first call. Names in it come from the user's schema.
    fn explain(&mut self, reason: &str, remedy: &str) {
        if self.calls == 1 && !self.is_overflow() {
            self.reason = printable(reason);
            self.remedy = printable(remedy);
        }
    }
}

/// Bounds the length of a client's text, and removes what could control a terminal.
fn printable(text: &str) -> String {
    let end = text.floor_char_boundary(MAX_STATEMENT_BYTES);
    let words: Vec<&str> = text[..end].split_whitespace().collect();
    words.join(" ").replace(char::is_control, " ") + if end < text.len() { ELLIPSIS } else { "" }
}

/// Shortens `SELECT t.a, t.b, t.c FROM …`, provided that the list has nothing but names.
fn without_column_list(sql: &str) -> String {
    let mut tokens = scan(sql);
    let select = tokens.next().filter(|first| first.is("select"));
    let is_part_of_list = |token: &Token<'_>| {
        let is_name = matches!(token.class, Class::Word | Class::QuotedName);
        token.is_any(&[",", "."]) || (is_name && !token.is_any(&["from", "distinct"]))
    };
    let from = tokens.find(|token| !is_part_of_list(token)).filter(|end| end.is("from"));
    match select.zip(from) {
        Some((select, from)) if from.start - select.end() > MAX_SHOWN_COLUMN_BYTES => {
            format!("{} {ELLIPSIS} {}", select.text, &sql[from.start..])
        }
        _ => sql.into(),
    }
}

fn without_middle(mut sql: String) -> String {
    if sql.len() > 2 * SHOWN_END_BYTES + ELLIPSIS.len() {
        let end = sql.floor_char_boundary(sql.len() - SHOWN_END_BYTES);
        sql.replace_range(sql.floor_char_boundary(SHOWN_END_BYTES)..end, ELLIPSIS);
    }
    sql
}

/// A hash that is equal for templates that differ only in spacing, in the numbers and casts of
/// their parameters, or in the lengths of their lists of values or of rows.
#[must_use]
pub fn fingerprint(template: &str) -> u64 {
    let mut kept: Vec<&str> = Vec::new();
    for token in scan(template) {
        // Drivers that put values into the text write these as keywords, which templates keep.
        let is_constant = token.is_any(&["null", "true", "false", "default"])
            && matches!(kept.last(), Some(&("(" | "," | "=")));
        kept.push(if token.class == Class::Parameter || is_constant { "$" } else { token.text });
        match kept[..] {
            [.., "$", ",", "$"] | [.., "$", "::", _] => kept.truncate(kept.len() - 2),
            [.., "(", "$", ")", ",", "(", "$", ")"] => kept.truncate(kept.len() - 4),
            _ => {}
        }
    }
    fnv1a_64(kept.join(" ").as_bytes())
}

impl Tally {
    /// Formats the report for a terminal. The entries for which `is_accepted` holds are counted,
    /// but not listed, so that known problems do not crowd out new ones.
    pub fn write_report(
        &self,
        f: &mut fmt::Formatter<'_>,
        is_accepted: &dyn Fn(Category, &Entry) -> bool,
    ) -> fmt::Result {
        let listed = Category::ALL.into_iter().filter(|category| {
            !category.is_transaction() && *category != Category::Statement(Route::OneShard)
        });
        let local = self.statements - listed.map(|category| self.calls(category)).sum::<u64>();
        writeln!(f, "One shard: {local} of {}", pluralize(self.statements, "statement"))?;
        for category in Category::ALL.into_iter().filter(|category| self.calls(*category) > 0) {
            let (accepted, others): (Vec<&Entry>, Vec<&Entry>) =
                self.entries(category).into_iter().partition(|entry| is_accepted(category, entry));
            let total = if category.is_transaction() { self.transactions } else { self.statements };
            write!(f, "\n{}: {} of {total}", category.heading(), self.calls(category))?;
            match accepted.iter().map(|entry| entry.calls).sum::<u64>() {
                0 => writeln!(f)?,
                calls => writeln!(f, " ({calls} accepted)")?,
            }
            write_entries(
                f,
                &others,
                if category.is_transaction() { "transaction" } else { "call" },
            )?;
        }
        Ok(())
    }
}

fn write_entries(f: &mut fmt::Formatter<'_>, entries: &[&Entry], unit: &str) -> fmt::Result {
    for entry in entries.iter().take(MAX_SHOWN_ENTRIES) {
        writeln!(f, "  {}", pluralize(entry.calls, unit))?;
        let text = entry.short_text();
        let explanation =
            [&*entry.reason, &*entry.remedy].into_iter().filter(|line| !line.is_empty());
        text.lines().chain(explanation).try_for_each(|line| writeln!(f, "    {line}"))?;
    }
    if entries.len() > MAX_SHOWN_ENTRIES {
        writeln!(f, "  and {} more", entries.len() - MAX_SHOWN_ENTRIES)?;
    }
    Ok(())
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write_report(f, &|_, _| false)
    }
}
