//! Keeps prepared statements from slipping past the parts.
//!
//! `execute add_like(1)` does not show which table it writes, because its text is stored in the
//! gateway. A cache would therefore send no invalidation for it, and a salted counter would be read
//! without its sub-keys. The application node remembers what each of its sessions has prepared, and
//! refuses to EXECUTE a statement on a table that one of its parts intercepts.
//!
//! The crate root defines *part*, *call* and *salted* counters.

use crate::usage::Usage;
use crate::{Call, ClientId, Sql};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::parse::scanner::{Class, Token, starts_with_keyword};
use shardlab_sql::parse::statement::Statement;
use shardlab_sql::parse::{Node, replace_tokens, walk};
use shardlab_sql::{SqlError, SqlState};

/// The text of the last successful PREPARE of each session and name. An entry outlives DEALLOCATE,
/// after which EXECUTE fails in any case.
#[derive(Clone, Debug, Default)]
pub struct PreparedStatements(BTreeMap<(ClientId, String), String>);

impl PreparedStatements {
    /// Takes note of a statement that has succeeded.
    pub fn record(&mut self, session: &ClientId, sql: &str) {
        if starts_with_keyword(sql, &["prepare"])
            && let Some(Statement::Prepare(prepare)) = Sql::from(sql).statement()
        {
            self.0.insert((session.clone(), prepare.name.text.clone()), prepare.text.clone());
        }
    }

    /// The error for a call that would execute a prepared statement on one of `tables`.
    pub(super) fn refusal<'t>(
        &self,
        call: &Call,
        mut tables: impl Iterator<Item = &'t str>,
        catalog: &Catalog,
    ) -> Option<SqlError> {
        if self.0.is_empty() {
            return None;
        }
        let mut text = None;
        walk(Node::Statement(call.sql.statement()?), &mut |node| {
            if let Node::Statement(Statement::Execute(execute)) = node {
                text = self.0.get(&(call.session.clone(), execute.name.text.clone()));
            }
        });
        let prepared = with_null_parameters(text?);
        let statement = prepared.statement();
        // A text that cannot be parsed might use any table.
        let table = tables.find(|table| {
            statement.is_none_or(|statement| Usage::of(statement, table, catalog).mentions > 0)
        })?;
        let message =
            format!("a part intercepts the statements on {table}, and cannot see into EXECUTE");
        let error = SqlError::new(SqlState::FeatureNotSupported, message);
        Some(error.hint("send the statement itself, with its arguments in place"))
    }
}

/// Replaces each parameter with NULL, since the arguments do not affect which tables are used.
fn with_null_parameters(text: &str) -> Sql {
    let replace = |token: Token<'_>| (token.class == Class::Parameter).then(|| " null ".into());
    replace_tokens(text, replace).into()
}
