//! The report that tells users how well their shard keys suit their application. It lists the
//! statements and transactions that touch several shards, and the statements that were refused.
//!
//! Statements are normalized by replacing their literals with placeholders, so that `WHERE id = 7`
//! and `WHERE id = 8` are both counted as `WHERE id = $1`. A transaction is identified by the list
//! of its distinct statements. The `transaction` module supplies the data.

use shardlab_sql::gateway::{ColumnDescription, Footprint};
use shardlab_sql::parse::normalize;
use shardlab_sql::parse::statement::{SessionCommand, Statement};
use shardlab_sql::value::{Row, Type};
use shardlab_sql::{Dialect, Reply, SqlError, Value};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;

/// The name by which SHOW and RESET refer to the report.
const VARIABLE: &str = "shardlab.report";
/// Once the report has this many entries, new texts are counted under `(others)` in their section.
const MAX_ENTRIES: usize = 5_000;
const MAX_STATEMENT_BYTES: usize = 4_000;
/// The number of distinct statements listed for a transaction. An ellipsis stands for the rest.
const MAX_TRANSACTION_STATEMENTS: usize = 20;
const ELLIPSIS: &str = "...";

/// Counts of the statements and transactions that touched several shards or were refused, grouped
/// by their normalized text. `Display` formats the report for a terminal.
#[derive(Debug, Default)]
pub struct Report {
    /// The number of recorded statements, including those that stayed on one shard.
    statements: u64,
    /// The number of recorded transactions, including those that stayed on one shard.
    transactions: u64,
    entries: BTreeMap<EntryKey, Entry>,
}

/// The section and the normalized text under which an entry is listed.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct EntryKey {
    kind: Kind,
    text: String,
}

/// The reason why an entry is listed. Each kind is one section of the report.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    /// A statement whose plan reads every shard.
    Scatter,
    /// Any other statement that touched several shards, for example to check a foreign key.
    MultiShard,
    /// A transaction that wrote to several shards, which requires two-phase commit.
    CrossShardWrite,
    /// Any other transaction that touched several shards.
    CrossShardRead,
    /// A statement that is unsupported or invalid.
    Refused,
}

impl Kind {
    /// The sections in the order of the report.
    const ALL: [Self; 5] = [
        Self::Scatter,
        Self::MultiShard,
        Self::CrossShardWrite,
        Self::CrossShardRead,
        Self::Refused,
    ];

    /// The value of the column `kind` in `SHOW shardlab.report`.
    fn name(self) -> &'static str {
        match self {
            Self::Scatter => "scatter",
            Self::MultiShard => "multi-shard",
            Self::CrossShardWrite => "cross-shard write",
            Self::CrossShardRead => "cross-shard read",
            Self::Refused => "refused",
        }
    }

    fn heading(self) -> &'static str {
        match self {
            Self::Scatter => "Statements that scatter to all shards",
            Self::MultiShard => "Other statements that touch several shards",
            Self::CrossShardWrite => "Transactions that write to several shards",
            Self::CrossShardRead => "Other transactions that touch several shards",
            Self::Refused => "Refused statements",
        }
    }
}

/// The totals for one normalized statement or transaction.
#[derive(Debug, Default)]
struct Entry {
    calls: u64,
    max_shards: usize,
    /// The most recent error of a refused statement.
    error: Option<String>,
}

/// An entry as its section lists it.
struct ListedEntry<'r> {
    text: &'r str,
    entry: &'r Entry,
}

/// The distinct statements of a transaction, normalized and in order.
#[derive(Default)]
pub(crate) struct TransactionLog {
    statements: Vec<String>,
}

/// `SHOW shardlab.report` or `RESET shardlab.report`, which the server answers itself.
#[derive(Clone, Copy)]
pub(crate) enum ReportCommand {
    Show,
    Reset,
}

impl ReportCommand {
    pub(crate) fn of(statement: &Statement) -> Option<Self> {
        let (command, name) = match statement {
            Statement::Session(SessionCommand::Show(name)) => (Self::Show, name),
            Statement::Session(SessionCommand::Reset(Some(name))) => (Self::Reset, name),
            _ => return None,
        };
        (name.text == VARIABLE).then_some(command)
    }
}

/// The result columns of `SHOW shardlab.report`.
pub(crate) fn columns() -> Vec<ColumnDescription> {
    vec![
        ColumnDescription::new("kind", Type::Text),
        ColumnDescription::new("calls", Type::BigInt),
        ColumnDescription::new("max_shards", Type::Integer),
        ColumnDescription::new("statement", Type::Text),
        ColumnDescription::new("error", Type::Text),
    ]
}

/// Bounds the length of a client's text, and removes what could control a terminal.
fn printable(text: &str) -> String {
    let end = text.floor_char_boundary(MAX_STATEMENT_BYTES);
    text[..end].replace(char::is_control, " ") + if end < text.len() { ELLIPSIS } else { "" }
}

fn normalized(text: &str) -> String {
    printable(normalize(text, Dialect::Postgres).as_deref().unwrap_or(text))
}

impl Report {
    /// Counts a successful statement that touched `shards` shards, and adds it to the `log` of its
    /// transaction.
    pub(crate) fn add_statement(
        &mut self,
        log: &mut TransactionLog,
        text: &str,
        shards: usize,
        scatters: bool,
    ) {
        self.statements += 1;
        let text = normalized(text);
        if shards > 1 {
            self.count(
                if scatters { Kind::Scatter } else { Kind::MultiShard },
                text.clone(),
                shards,
            );
        }
        // The log keeps one statement over the limit, which `add_transaction` turns into an
        // ellipsis.
        if log.statements.len() <= MAX_TRANSACTION_STATEMENTS && !log.statements.contains(&text) {
            log.statements.push(text);
        }
    }

    /// Counts a finished transaction, and lists it if it touched several shards. A transaction
    /// without recorded statements is ignored.
    pub(crate) fn add_transaction(&mut self, mut log: TransactionLog, footprint: &Footprint) {
        if log.statements.is_empty() {
            return;
        }
        self.transactions += 1;
        if let Some(excess) = log.statements.get_mut(MAX_TRANSACTION_STATEMENTS) {
            *excess = ELLIPSIS.into();
        }
        let text = log.statements.join(";\n");
        let written_shards = footprint.written.len();
        let touched_shards = footprint.transaction.len();
        if written_shards > 1 {
            self.count(Kind::CrossShardWrite, text, written_shards);
        } else if touched_shards > 1 {
            self.count(Kind::CrossShardRead, text, touched_shards);
        }
    }

    pub(crate) fn add_refusal(&mut self, text: &str, error: &SqlError) {
        self.statements += 1;
        let entry = self.count(Kind::Refused, normalized(text), /* shards */ 0);
        entry.error = Some(printable(&error.to_string()));
    }

    /// Counts one call, and returns the entry that it was counted under.
    fn count(&mut self, kind: Kind, text: String, shards: usize) -> &mut Entry {
        let mut key = EntryKey { kind, text };
        if self.entries.len() >= MAX_ENTRIES && !self.entries.contains_key(&key) {
            key.text = "(others)".into();
        }
        let entry = self.entries.entry(key).or_default();
        entry.calls += 1;
        entry.max_shards = entry.max_shards.max(shards);
        entry
    }

    /// The entries of one kind, with the most frequent first.
    fn section(&self, kind: Kind) -> Vec<ListedEntry<'_>> {
        let entries = self.entries.iter().filter(|(key, _)| key.kind == kind);
        let mut entries: Vec<_> =
            entries.map(|(key, entry)| ListedEntry { text: &key.text, entry }).collect();
        entries.sort_by_key(|listed| Reverse(listed.entry.calls));
        entries
    }

    pub(crate) fn run(&mut self, command: ReportCommand) -> Reply {
        if matches!(command, ReportCommand::Reset) {
            *self = Self::default();
            return Reply { command_tag: "RESET".into(), ..Reply::default() };
        }
        let mut rows = Vec::new();
        for kind in Kind::ALL {
            rows.extend(self.section(kind).into_iter().map(|ListedEntry { text, entry }| {
                Row::from([
                    Value::text(kind.name()),
                    Value::Integer(entry.calls as i64),
                    Value::Integer(entry.max_shards as i64),
                    Value::text(text),
                    entry.error.as_deref().map_or(Value::Null, Value::text),
                ])
            }));
        }
        let (columns, column_types) =
            columns().into_iter().map(|column| (column.name, column.data_type)).unzip();
        Reply { columns, column_types, rows, command_tag: "SHOW".into(), ..Reply::default() }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for kind in Kind::ALL {
            let entries = self.section(kind);
            let calls: u64 = entries.iter().map(|listed| listed.entry.calls).sum();
            let is_transaction = matches!(kind, Kind::CrossShardWrite | Kind::CrossShardRead);
            let total = if is_transaction { self.transactions } else { self.statements };
            writeln!(f, "{}: {calls} of {total}", kind.heading())?;
            for ListedEntry { text, entry } in entries {
                let Entry { calls, max_shards, error } = entry;
                let detail = error.clone().unwrap_or_else(|| format!("up to {max_shards} shards"));
                let noun = if *calls == 1 { "call" } else { "calls" };
                writeln!(f, "  {calls} {noun}, {detail}")?;
                text.lines().try_for_each(|line| writeln!(f, "    {line}"))?;
            }
        }
        Ok(())
    }
}
