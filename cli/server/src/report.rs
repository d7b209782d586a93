//! The report on statements that scatter, transactions that cross shards, and refusals.

use shardlab_sql::gateway::Footprint;
use shardlab_sql::parse::normalize;
use shardlab_sql::parse::statement::{SessionCommand, Statement};
use shardlab_sql::value::{Row, Type};
use shardlab_sql::{Dialect, Reply, SqlError, Value};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;

const VARIABLE: &str = "shardlab.report";
/// Further entries are counted together.
const MAX_ENTRIES: usize = 5_000;
const MAX_STATEMENT_BYTES: usize = 4_000;
const MAX_TRANSACTION_STATEMENTS: usize = 20;
const ELLIPSIS: &str = "...";

/// Groups statements that differ only in their literals. `Display` formats it for a terminal.
#[derive(Debug, Default)]
pub struct Report {
    statements: u64,
    transactions: u64,
    entries: BTreeMap<(Kind, String), Entry>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Scatter,
    MultiShard,
    CrossShardWrite,
    CrossShardRead,
    Refused,
}

/// Each kind with its name in SHOW and its heading.
const SECTIONS: [(Kind, &str, &str); 5] = [
    (Kind::Scatter, "scatter", "Statements that scatter to all shards"),
    (Kind::MultiShard, "multi-shard", "Other statements that touch several shards"),
    (Kind::CrossShardWrite, "cross-shard write", "Transactions that write to several shards"),
    (Kind::CrossShardRead, "cross-shard read", "Other transactions that touch several shards"),
    (Kind::Refused, "refused", "Refused statements"),
];

#[derive(Debug, Default)]
struct Entry {
    calls: u64,
    max_shards: usize,
    error: Option<String>,
}

/// The distinct statements of a transaction, normalized and in order.
#[derive(Default)]
pub(crate) struct TransactionLog(Vec<String>);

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

pub(crate) fn columns() -> Vec<(String, Type)> {
    let columns = [
        ("kind", Type::Text),
        ("calls", Type::BigInt),
        ("max_shards", Type::Integer),
        ("statement", Type::Text),
        ("error", Type::Text),
    ];
    columns.map(|(name, data_type)| (name.into(), data_type)).into()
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
        if log.0.len() <= MAX_TRANSACTION_STATEMENTS && !log.0.contains(&text) {
            log.0.push(text);
        }
    }

    pub(crate) fn add_transaction(&mut self, mut log: TransactionLog, footprint: &Footprint) {
        if log.0.is_empty() {
            return;
        }
        self.transactions += 1;
        if let Some(excess) = log.0.get_mut(MAX_TRANSACTION_STATEMENTS) {
            *excess = ELLIPSIS.into();
        }
        let (kind, shards) = match (footprint.written.len(), footprint.transaction.len()) {
            (shards @ 2.., _) => (Kind::CrossShardWrite, shards),
            (_, shards @ 2..) => (Kind::CrossShardRead, shards),
            _ => return,
        };
        self.count(kind, log.0.join(";\n"), shards);
    }

    pub(crate) fn add_refusal(&mut self, text: &str, error: &SqlError) {
        self.statements += 1;
        self.count(Kind::Refused, normalized(text), 0).error = Some(printable(&error.to_string()));
    }

    fn count(&mut self, kind: Kind, text: String, shards: usize) -> &mut Entry {
        let mut key = (kind, text);
        if self.entries.len() >= MAX_ENTRIES && !self.entries.contains_key(&key) {
            key.1 = "(others)".into();
        }
        let entry = self.entries.entry(key).or_default();
        entry.calls += 1;
        entry.max_shards = entry.max_shards.max(shards);
        entry
    }

    /// The most frequent entry comes first.
    fn section(&self, kind: Kind) -> Vec<(&str, &Entry)> {
        let entries = self.entries.iter().filter(|(key, _)| key.0 == kind);
        let mut entries: Vec<_> = entries.map(|(key, entry)| (&*key.1, entry)).collect();
        entries.sort_by_key(|(_, entry)| Reverse(entry.calls));
        entries
    }

    pub(crate) fn run(&mut self, command: ReportCommand) -> Reply {
        if matches!(command, ReportCommand::Reset) {
            *self = Self::default();
            return Reply { command_tag: "RESET".into(), ..Reply::default() };
        }
        let mut rows = Vec::new();
        for (kind, name, _) in SECTIONS {
            rows.extend(self.section(kind).into_iter().map(|(text, entry)| {
                Row::from([
                    Value::text(name),
                    Value::Integer(entry.calls as i64),
                    Value::Integer(entry.max_shards as i64),
                    Value::text(text),
                    entry.error.as_deref().map_or(Value::Null, Value::text),
                ])
            }));
        }
        let (columns, column_types) = columns().into_iter().unzip();
        Reply { columns, column_types, rows, command_tag: "SHOW".into(), ..Reply::default() }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (kind, _, heading) in SECTIONS {
            let entries = self.section(kind);
            let calls: u64 = entries.iter().map(|(_, entry)| entry.calls).sum();
            let is_transaction = matches!(kind, Kind::CrossShardWrite | Kind::CrossShardRead);
            let total = if is_transaction { self.transactions } else { self.statements };
            writeln!(f, "{heading}: {calls} of {total}")?;
            for (text, Entry { calls, max_shards, error }) in entries {
                let detail = error.clone().unwrap_or_else(|| format!("up to {max_shards} shards"));
                let noun = if *calls == 1 { "call" } else { "calls" };
                writeln!(f, "  {calls} {noun}, {detail}")?;
                text.lines().try_for_each(|line| writeln!(f, "    {line}"))?;
            }
        }
        Ok(())
    }
}
