//! The extended query protocol, which sends a statement's parameters separately from its text.
//!
//! A query is split into steps, so that a client can prepare it once and run it many times. Parse
//! creates a prepared statement, Bind supplies its arguments and creates a *portal*, and Execute
//! fetches the portal's rows. Describe returns the parameter types or the result columns. The
//! client can send many of these messages without waiting, and ends the pipeline with Sync.
//!
//! Execute may limit the number of rows. The engine computes the whole result at once, so the
//! portal keeps it and hands it out in parts. For example, with three rows and a limit of two, the
//! first Execute returns two rows and PortalSuspended, and the second returns the last row and
//! CommandComplete.

use crate::connection::Connection;
use crate::cursors::cursor_command;
use crate::driver_queries;
use crate::report::{self, ReportCommand};
use crate::response::{protocol_error, unsupported};
use crate::types::{Field, Format, decode_value, oid_of, type_of};
use pgwire::messages::PgWireFrontendMessage as Request;
use pgwire::messages::data::ParameterDescription;
use pgwire::messages::extendedquery::{
    Bind, BindComplete, CloseComplete, Parse, ParseComplete, PortalSuspended,
    TARGET_TYPE_BYTE_PORTAL, TARGET_TYPE_BYTE_STATEMENT,
};
use pgwire::messages::response::EmptyQueryResponse;
use shardlab_sql::gateway::PreparedStatement;
use shardlab_sql::limits::MAX_SESSION_OBJECTS;
use shardlab_sql::memory::MemoryBudget;
use shardlab_sql::parse::ParsedStatement;
use shardlab_sql::parse::cursor::CursorCommand;
use shardlab_sql::parse::parse;
use shardlab_sql::parse::statement::Statement;
use shardlab_sql::value::Type;
use shardlab_sql::{Dialect, Reply, SqlError, SqlResult, SqlState, Value};
use std::rc::Rc;

/// A prepared statement that is bound to its arguments, and the client's position in its result.
/// The first Execute runs the statement to completion.
pub(crate) struct Portal {
    /// The SQL text, for the report and for the positions of errors.
    text: Rc<str>,
    /// The statement as it was described to the client.
    prepared: Rc<PreparedStatement>,
    /// `None` for an empty query.
    statement: Option<ParsedStatement>,
    /// The result columns, in the formats that Bind requested.
    fields: Vec<Field>,
    /// The statement's result, or `None` before the first Execute.
    reply: Option<Reply>,
    rows_sent: usize,
    /// The memory of the rows in `reply` while the client has yet to fetch some of them.
    suspended_bytes: u64,
}

impl Portal {
    /// Whether the portal has run a statement that has no result set. Another Execute must fail, as
    /// in PostgreSQL, because repeating the command tag would claim that the statement ran twice.
    fn is_completed_command(&self) -> bool {
        let is_query =
            matches!(self.statement, Some(ParsedStatement { statement: Statement::Query(_), .. }));
        self.reply.is_some() && self.fields.is_empty() && !is_query
    }
}

impl Connection<'_> {
    /// Handles one Parse, Bind, Describe, Close or Execute message.
    pub(crate) async fn extended_request(&mut self, request: Request) -> SqlResult<()> {
        match request {
            Request::Parse(message) => self.parse(&message),
            Request::Bind(message) => self.bind(message),
            Request::Describe(message) => {
                self.describe(message.target_type, &message.name.unwrap_or_default())
            }
            Request::Close(message) => {
                self.close(message.target_type, &message.name.unwrap_or_default())
            }
            Request::Execute(message) => {
                let name = message.name.unwrap_or_default();
                // A limit of zero or less means that the client wants all rows.
                let limit = usize::try_from(message.max_rows).ok().filter(|limit| *limit > 0);
                let max_rows = limit.unwrap_or(usize::MAX);
                // The portal leaves the map while it runs, so one that fails is gone afterwards.
                let Some(mut portal) = self.portals.remove(&name) else {
                    return self.execute_cursor(name, max_rows).await;
                };
                if portal.is_completed_command() {
                    let reason = format!("portal \"{name}\" cannot be run");
                    return Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, reason));
                }
                self.execute(&mut portal, max_rows).await?;
                self.portals.insert(name, portal);
                Ok(())
            }
            _ => Err(protocol_error("unexpected message type")),
        }
    }

    fn parse(&mut self, request: &Parse) -> SqlResult<()> {
        self.source = request.query.as_str().into();
        // Parse replaces the unnamed statement, and discards the old one even if the new one fails.
        if request.name.is_none() {
            // The removal fails only if there is no unnamed statement yet.
            let _ = self.cluster().prepared_statements(self.id).remove("");
        }
        let statement =
            self.prepare(request).map_err(|error| self.record_error(&request.query, error))?;
        let name = request.name.as_deref().unwrap_or_default();
        self.cluster().prepared_statements(self.id).insert(name, statement)?;
        self.send(&ParseComplete::new());
        Ok(())
    }

    /// Determines the parameter types and result columns of a statement without running it.
    fn prepare(&self, request: &Parse) -> SqlResult<PreparedStatement> {
        let substitute = self.substitute_driver_query(&request.query);
        let text = substitute.as_ref().unwrap_or(&request.query);
        let declared: Vec<_> =
            request.type_oids.iter().copied().map(type_of).collect::<SqlResult<_>>()?;
        let described = self.cluster().describe(self.id, text, &declared);
        // The cluster cannot describe an empty query or a report command; the server handles both.
        described.or_else(|error| match parse(text, Dialect::Postgres).as_deref() {
            Ok([]) => Ok(PreparedStatement::default()),
            Ok([parsed]) if ReportCommand::of(&parsed.statement).is_some() => {
                Ok(PreparedStatement {
                    text: text.clone(),
                    columns: report::columns(),
                    ..PreparedStatement::default()
                })
            }
            _ => Err(error),
        })
    }

    /// Looks up a prepared statement and checks it against the current schema. A substitute for a
    /// driver's catalog query is regenerated, so that it lists the current names.
    fn current_statement(&self, name: &str) -> SqlResult<Rc<PreparedStatement>> {
        let mut cluster = self.cluster();
        let prepared = cluster.revalidate(self.id, name)?;
        match driver_queries::refresh(&prepared.text, cluster.gateway().catalog()) {
            Some(text) => cluster.describe(self.id, &text, &prepared.parameter_types).map(Rc::new),
            None => Ok(prepared),
        }
    }

    fn bind(&mut self, request: Bind) -> SqlResult<()> {
        let statement_name = request.statement_name.as_deref().unwrap_or_default();
        let mut prepared = self.current_statement(statement_name)?;
        let arguments = decode_arguments(&request, &prepared.parameter_types)?;
        driver_queries::check_arguments(&prepared.text, &arguments)?;
        let statement =
            (!prepared.text.is_empty()).then(|| prepared.bind(&arguments)).transpose()?;
        // The name in a FETCH may refer to another cursor than when it was prepared.
        if let Some(CursorCommand::Fetch(..)) =
            statement.as_ref().and_then(|parsed| cursor_command(&parsed.statement))
        {
            prepared = Rc::new(self.cluster().describe(self.id, &prepared.text, &[])?);
        }
        let portal = Portal {
            text: prepared.text.as_str().into(),
            statement,
            fields: result_fields(&prepared, &request.result_column_format_codes)?,
            prepared: Rc::clone(&prepared),
            reply: None,
            rows_sent: 0,
            suspended_bytes: 0,
        };
        let name = request.portal_name.unwrap_or_default();
        // The unnamed portal is simply replaced, so neither of these checks applies to it.
        let is_named = !name.is_empty();
        if is_named {
            self.check_portal_name_is_free(&name)?;
        }
        if is_named && self.portals.len() >= MAX_SESSION_OBJECTS {
            let message = format!("session has {MAX_SESSION_OBJECTS} portals");
            return Err(SqlError::new(SqlState::ProgramLimitExceeded, message));
        }
        self.portals.insert(name, portal);
        self.send(&BindComplete::new());
        Ok(())
    }

    fn describe(&mut self, target: u8, name: &str) -> SqlResult<()> {
        let (fields, is_query) = match target {
            TARGET_TYPE_BYTE_STATEMENT => {
                let prepared = self.cluster().prepared_statements(self.id).get(name)?;
                let oids = prepared
                    .parameter_types
                    .iter()
                    .map(|data_type| oid_of(data_type.unwrap_or(Type::Text)));
                self.send(&ParameterDescription::new(oids.collect()));
                // Bind NULLs only to learn whether the statement is a query.
                let statement = prepared.bind(&vec![Value::Null; prepared.parameter_types.len()]);
                (
                    result_fields(&prepared, &[])?,
                    matches!(statement, Ok(ParsedStatement { statement: Statement::Query(_), .. })),
                )
            }
            TARGET_TYPE_BYTE_PORTAL => match self.portals.get(name) {
                Some(portal) => (
                    portal.fields.clone(),
                    matches!(
                        portal.statement,
                        Some(ParsedStatement { statement: Statement::Query(_), .. })
                    ),
                ),
                None => (self.cursor_fields(name)?, true),
            },
            _ => return Err(protocol_error("invalid Describe message subtype")),
        };
        self.send_description(&fields, is_query);
        Ok(())
    }

    /// Drops a prepared statement, a portal or a cursor. Closing one that does not exist is not an
    /// error.
    fn close(&mut self, target: u8, name: &str) -> SqlResult<()> {
        match target {
            TARGET_TYPE_BYTE_STATEMENT => {
                drop(self.cluster().prepared_statements(self.id).remove(name));
            }
            TARGET_TYPE_BYTE_PORTAL => {
                self.portals.remove(name);
                self.cluster().close_cursor(self.id, name);
            }
            _ => return Err(protocol_error("invalid Close message subtype")),
        }
        self.send(&CloseComplete::new());
        Ok(())
    }

    /// Runs the portal's statement if it has not run yet, and sends up to `max_rows` further rows.
    async fn execute(&mut self, portal: &mut Portal, max_rows: usize) -> SqlResult<()> {
        let Some(parsed @ ParsedStatement { statement, .. }) = &portal.statement else {
            self.send(&EmptyQueryResponse::new());
            return Ok(());
        };
        self.source = Rc::clone(&portal.text);
        let reply = match &mut portal.reply {
            Some(reply) => {
                // The cluster is not asked again for a stored result, so it cannot refuse this.
                self.check_block_not_failed()?;
                reply
            }
            not_yet_run => {
                self.check_explicit_block(statement)?;
                if ReportCommand::of(statement).is_none() {
                    self.check_result_type(&portal.prepared)?;
                }
                let reply = self.run_statement(parsed, &portal.text, /* is_batched */ true).await?;
                not_yet_run.insert(reply)
            }
        };
        // The result is charged once, before its first part is sent.
        let will_suspend = reply.rows.len() >= max_rows;
        if portal.rows_sent == 0 && will_suspend {
            portal.suspended_bytes = self.charge_suspended(reply)?;
        }
        let remaining = &reply.rows[portal.rows_sent..];
        let rows = &remaining[..max_rows.min(remaining.len())];
        portal.rows_sent += rows.len();
        self.send_rows(rows, &portal.fields).await?;
        // Reaching the limit suspends the portal even if no rows remain, as in PostgreSQL.
        if rows.len() == max_rows {
            self.send(&PortalSuspended::new());
            return Ok(());
        }
        // The tag of a query counts only the rows of this Execute.
        if matches!(statement, Statement::Query(_)) {
            self.send_tag(&format!("SELECT {}", rows.len()));
        } else {
            self.send_tag(&reply.command_tag);
        }
        // A finished portal stays until its transaction ends, but no longer needs its rows.
        reply.rows = Vec::new();
        portal.rows_sent = 0;
        portal.suspended_bytes = 0;
        Ok(())
    }

    /// Fails if DDL has changed the result columns since Bind, because the client would read the
    /// rows by their old description.
    fn check_result_type(&self, prepared: &PreparedStatement) -> SqlResult<()> {
        let mut cluster = self.cluster();
        let is_current = prepared.schema_version == cluster.gateway().catalog().version;
        if is_current || prepared.columns.is_empty() {
            return Ok(());
        }
        let current = cluster.describe(self.id, &prepared.text, &prepared.parameter_types)?;
        if current.columns != prepared.columns {
            return Err(unsupported("changing the result type of an open portal"));
        }
        Ok(())
    }

    /// Returns the memory of a result that is about to be suspended, or fails if it does not fit.
    ///
    /// A suspended portal keeps its whole result, and a client can suspend any number of them. They
    /// therefore share one budget, of the size that a single statement gets.
    fn charge_suspended(&self, reply: &Reply) -> SqlResult<u64> {
        let budget = MemoryBudget::new(self.cluster().memory_limit());
        let other_portals = self.portals.values().map(|portal| portal.suspended_bytes).sum();
        budget.charge(other_portals)?;
        budget.charge_rows(&reply.rows)?;
        Ok(budget.used() - other_portals)
    }
}

/// Decodes the parameter values of a Bind message. A parameter of unknown type is read as text.
fn decode_arguments(request: &Bind, types: &[Option<Type>]) -> SqlResult<Vec<Value>> {
    let (supplied, required) = (request.parameters.len(), types.len());
    if supplied != required {
        return Err(protocol_error(format!(
            "Bind supplies {supplied} parameters, but the statement requires {required}"
        )));
    }
    let formats = Format::expand(&request.parameter_format_codes, supplied)?;
    let arguments = request.parameters.iter().zip(types).zip(formats);
    arguments
        .map(|((bytes, data_type), format)| {
            decode_value(bytes.as_deref(), data_type.unwrap_or(Type::Text), format)
        })
        .collect()
}

fn result_fields(prepared: &PreparedStatement, format_codes: &[i16]) -> SqlResult<Vec<Field>> {
    let columns =
        prepared.columns.iter().zip(Format::expand(format_codes, prepared.columns.len())?);
    Ok(columns.map(|(column, format)| Field::new(&column.name, column.data_type, format)).collect())
}
