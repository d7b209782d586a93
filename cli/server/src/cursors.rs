//! Cursors in the extended protocol.
//!
//! In PostgreSQL, a cursor that DECLARE has opened is a portal, so the messages Describe, Execute
//! and Close find it by its name. For example, psycopg sends `DECLARE c CURSOR FOR ...`, and then
//! learns the columns from a Describe of the portal `c`.
//!
//! Here the cluster's session holds the cursors, and the connection holds the portals that Bind has
//! created. If a message names a portal that the connection lacks, `extended` asks this module for
//! a cursor of that name. Cursors and portals share one namespace, so a new one must not reuse a
//! name of either kind.

use crate::connection::Connection;
use crate::response::unsupported;
use crate::types::{Field, Format};
use pgwire::messages::extendedquery::PortalSuspended;
use shardlab_sql::error::Span;
use shardlab_sql::parse::ast::Ident;
use shardlab_sql::parse::cursor::{CursorCommand, FetchDirection};
use shardlab_sql::parse::statement::{SessionCommand, Statement};
use shardlab_sql::{SqlError, SqlResult, SqlState};

/// The statement as DECLARE, FETCH, MOVE or CLOSE, if it is one of them.
pub(crate) fn cursor_command(statement: &Statement) -> Option<&CursorCommand> {
    match statement {
        Statement::Session(SessionCommand::Cursor(command)) => Some(command),
        _ => None,
    }
}

impl Connection<'_> {
    /// The result columns of a cursor. They are in text format, because no Bind has chosen another.
    pub(crate) fn cursor_fields(&self, name: &str) -> SqlResult<Vec<Field>> {
        let Some(columns) = self.cluster().cursor_columns(self.id, name) else {
            let message = format!("portal \"{name}\" does not exist");
            return Err(SqlError::new(SqlState::InvalidCursorName, message));
        };
        self.check_block_not_failed()?;
        Ok(columns
            .iter()
            .map(|column| Field::new(&column.name, column.data_type, Format::Text))
            .collect())
    }

    /// Handles Execute for a cursor, as a FETCH of up to `max_rows` rows.
    pub(crate) async fn execute_cursor(&mut self, name: String, max_rows: usize) -> SqlResult<()> {
        let fields = self.cursor_fields(&name)?;
        let direction = FetchDirection::Forward(i64::try_from(max_rows).unwrap_or(i64::MAX));
        let fetch = CursorCommand::Fetch(Ident { text: name, span: Span::default() }, direction);
        let reply = self.run_on_cluster(&Statement::Session(SessionCommand::Cursor(fetch))).await?;
        self.send_rows(&reply.rows, &fields).await?;
        if reply.rows.len() == max_rows {
            self.send(&PortalSuspended::new());
        } else {
            self.send_tag(&format!("SELECT {}", reply.rows.len()));
        }
        Ok(())
    }

    /// Fails if a cursor or a portal has this name.
    pub(crate) fn check_portal_name_is_free(&self, name: &str) -> SqlResult<()> {
        if self.portals.contains_key(name) || self.cluster().cursor_columns(self.id, name).is_some()
        {
            let message = format!("cursor \"{name}\" already exists");
            return Err(SqlError::new(SqlState::DuplicateCursor, message));
        }
        Ok(())
    }

    /// Fails if a cursor command names a portal that Bind has created, which the cluster cannot
    /// see.
    pub(crate) fn check_names_no_portal(&self, statement: &Statement) -> SqlResult<()> {
        match cursor_command(statement) {
            Some(CursorCommand::Declare { name, .. }) if self.portals.contains_key(&name.text) => {
                self.check_portal_name_is_free(&name.text)
            }
            Some(
                CursorCommand::Fetch(name, _)
                | CursorCommand::Move(name, _)
                | CursorCommand::Close(Some(name)),
            ) if self.portals.contains_key(&name.text) => {
                Err(unsupported("FETCH, MOVE or CLOSE of a portal that Bind has created")
                    .hint("send an Execute or Close message"))
            }
            _ => Ok(()),
        }
    }
}
