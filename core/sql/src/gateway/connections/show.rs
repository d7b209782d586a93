//! SHOW TABLES, SHOW COLUMNS and SHOW SNAPSHOT. The gateway answers them from its own catalog and
//! session, without contacting a shard. SHOW of a variable is in `session_commands`.

use crate::gateway::state::JobState;
use crate::gateway::{Reply, SessionContext};
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_syntax::ast::Ident;
use shardlab_sql_value::{Row, SqlResult, Type, Value};

/// Builds the reply to a SHOW statement. A column is BOOLEAN if it holds a boolean, else TEXT.
pub(super) fn show(columns: &[&str], rows: Vec<Row>) -> JobState {
    let is_boolean =
        |position: usize| rows.iter().any(|row| matches!(row[position], Value::Boolean(_)));
    let column_types = (0..columns.len())
        .map(|position| if is_boolean(position) { Type::Boolean } else { Type::Text })
        .collect();
    let columns = columns.iter().copied().map(String::from).collect();
    JobState::Done(Reply {
        columns,
        column_types,
        rows,
        command_tag: "SHOW".into(),
        ..Reply::default()
    })
}

impl SessionContext<'_> {
    pub(crate) fn show_tables(&self) -> JobState {
        let tables = self.gateway.catalog.tables.values();
        let visible = tables.filter(|table| self.check_visible(&table.name).is_ok());
        let rows = visible.map(|table| {
            Row::from([Value::text(&table.name), Value::text(&table.describe_sharding())])
        });
        show(&["name", "sharding"], rows.collect())
    }

    pub(crate) fn show_columns(&self, name: &Ident) -> SqlResult<JobState> {
        let table = self.resolve_table(name)?;
        let rows = table.columns.iter().enumerate().map(|(position, column)| {
            let is_key = table
                .indexes
                .iter()
                .any(|index| index.primary && index.columns.contains(&position));
            Row::from([
                Value::text(&column.name),
                Value::text(&column.declared_type().sql_name()),
                Value::Boolean(is_key),
            ])
        });
        Ok(show(&["name", "type", "primary_key"], rows.collect()))
    }

    pub(crate) fn show_snapshot(&self) -> JobState {
        let snapshot = Value::text(&self.session.txn.snapshot.to_string());
        show(&["snapshot"], vec![Row::from([snapshot])])
    }
}
