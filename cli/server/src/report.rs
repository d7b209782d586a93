//! The report that tells users how well their shard keys suit their application. It lists the
//! statements and transactions that need several shards, and the statements that were refused.
//!
//! The routing analysis classifies and counts them, in a `Tally` that `recorder` fills. This module
//! shows that tally to clients as rows, and to the terminal as text.

use shardlab_sql::gateway::ColumnDescription;
use shardlab_sql::parse::statement::{SessionCommand, Statement};
use shardlab_sql::routing::{Category, Entry, Tally};
use shardlab_sql::value::{Row, Type};
use shardlab_sql::{Reply, Value};

/// The name by which SHOW and RESET refer to the report.
const VARIABLE: &str = "shardlab.report";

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

    pub(crate) fn run(self, report: &mut Tally) -> Reply {
        if matches!(self, Self::Reset) {
            *report = Tally::default();
            return Reply { command_tag: "RESET".into(), ..Reply::default() };
        }
        let mut rows = Vec::new();
        for category in Category::ALL {
            rows.extend(report.entries(category).into_iter().map(|entry| row(category, entry)));
        }
        let (columns, column_types) =
            columns().into_iter().map(|column| (column.name, column.data_type)).unzip();
        Reply { columns, column_types, rows, command_tag: "SHOW".into(), ..Reply::default() }
    }
}

/// The result columns of `SHOW shardlab.report`.
pub(crate) fn columns() -> Vec<ColumnDescription> {
    vec![
        ColumnDescription::new("kind", Type::Text),
        ColumnDescription::new("calls", Type::BigInt),
        ColumnDescription::new("statement", Type::Text),
        ColumnDescription::new("reason", Type::Text),
        ColumnDescription::new("remedy", Type::Text),
    ]
}

fn row(category: Category, entry: &Entry) -> Row {
    let optional = |text: &str| if text.is_empty() { Value::Null } else { Value::text(text) };
    Row::from([
        Value::text(category.keyword()),
        Value::Integer(entry.calls as i64),
        Value::text(&entry.text),
        optional(&entry.reason),
        optional(&entry.remedy),
    ])
}
