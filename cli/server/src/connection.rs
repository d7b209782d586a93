//! A connection's life cycle, and the simple query protocol.
//!
//! After the startup handshake, the conversation proceeds in cycles: the client sends a batch, and
//! the server answers it and ends with ReadyForQuery, which carries the transaction status. In the
//! simple protocol, the batch is one Query message of SQL text. For example, `SELECT 1` is answered
//! with RowDescription, DataRow, CommandComplete and ReadyForQuery.
//!
//! An error in a statement skips the rest of its batch and aborts the transaction, but the
//! connection stays open. A message that cannot be decoded ends the connection.
//!
//! The crate root defines *batch*, *block* and *pipeline*.

use crate::engine::{Engine, wait_for, yield_once};
use crate::extended::Portal;
use crate::grouping::{TransactionMode, Transactions};
use crate::interrupt::has_passed;
use crate::recorder::Recorder;
use crate::response::{error_response, protocol_error, suggest_recording, unsupported};
use crate::transaction::Transaction;
use crate::transport::{Transport, is_cancelable};
use crate::types::{Field, Format};
use bytes::BytesMut;
use pgwire::messages::PgWireFrontendMessage as Request;
use pgwire::messages::response::{EmptyQueryResponse, ReadyForQuery, TransactionStatus};
use pgwire::messages::startup::{
    Authentication, BackendKeyData, NegotiateProtocolVersion, ParameterStatus, SecretKey, Startup,
};
use shardlab_sql::parse::parse;
use shardlab_sql::parse::statement::{ParsedStatement, Statement};
use shardlab_sql::variables::{StartupSetting, Variables};
use shardlab_sql::{Dialect, SqlError, SqlResult, SqlState};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::mpsc::TryRecvError;
use std::time::Instant;

/// The client is told the values of these variables, and of any change to them.
const REPORTED_VARIABLES: [&str; 12] = [
    "application_name",
    "client_encoding",
    "DateStyle",
    "default_transaction_read_only",
    "integer_datetimes",
    "IntervalStyle",
    "is_superuser",
    "server_encoding",
    "server_version",
    "session_authorization",
    "standard_conforming_strings",
    "TimeZone",
];

/// The protocol state of one client, which lives on the engine's thread. The other modules that
/// handle requests add their methods to this type.
pub(crate) struct Connection<'e> {
    /// The engine that all connections share. A borrow must not be held across an `await`, since
    /// the other connections run in the meantime.
    pub(crate) engine: &'e RefCell<Engine>,
    /// The session number in the cluster.
    pub(crate) id: u32,
    pub(crate) transport: Transport,
    /// The number of the latest Query or Execute message that was taken from `transport`.
    pub(crate) message_number: u64,
    /// Encoded messages that have not yet been handed to the writer thread.
    pub(crate) output: BytesMut,
    pub(crate) transaction: Transaction,
    /// Passes the calls to the report, grouped into transactions.
    pub(crate) grouping: Transactions<Recorder<'e>>,
    /// The open portals by name. The unnamed portal has the empty name.
    pub(crate) portals: BTreeMap<String, Portal>,
    /// The SQL text that the position of an error refers to.
    pub(crate) source: Rc<str>,
    /// The session's variables when they were last reported to the client, for detecting changes.
    reported_variables: Option<Rc<Variables>>,
    /// After an error, the extended protocol discards messages until Sync.
    awaits_sync: bool,
    /// The current query or pipeline has run DDL, which an error cannot undo.
    pub(crate) batch_has_ddl: bool,
}

impl<'e> Connection<'e> {
    pub(crate) fn new(engine: &'e RefCell<Engine>, transport: Transport) -> Self {
        Self {
            engine,
            id: transport.client.id,
            transport,
            message_number: 0,
            output: BytesMut::new(),
            transaction: Transaction::default(),
            grouping: Transactions::new(TransactionMode::Server, Recorder::new(engine)),
            portals: BTreeMap::new(),
            source: Rc::default(),
            reported_variables: None,
            awaits_sync: false,
            batch_has_ddl: false,
        }
    }

    /// Serves the client until the connection ends. Closing the session then rolls back any open
    /// transaction.
    pub(crate) async fn serve(mut self) {
        let result = self.handle_requests().await;
        self.end_transaction(/* is_commit */ false);
        self.cluster().close_session(self.id);
        if let Err(error) = result {
            self.send(&error_response("FATAL", &error, ""));
        }
        self.flush().await;
    }

    /// Performs the startup handshake, then dispatches messages until the client terminates. Errors
    /// in statements are reported here; an error that is returned ends the connection.
    async fn handle_requests(&mut self) -> SqlResult<()> {
        let Request::Startup(startup) = self.receive_command().await? else { return Ok(()) };
        self.start_session(&startup)?;
        self.finish_cycle(Ok(())).await;
        loop {
            match self.receive_command().await? {
                Request::Terminate(_) => return Ok(()),
                Request::Sync(_) => self.finish_cycle(Ok(())).await,
                Request::Flush(_) => self.flush().await,
                // A client may still be sending data for a COPY that has already failed.
                Request::CopyData(_) | Request::CopyDone(_) | Request::CopyFail(_) => {}
                _ if self.awaits_sync => {}
                Request::Query(query) => {
                    let result = self.simple_query(&query.query).await;
                    self.finish_cycle(result).await;
                }
                request if request.is_extended_query() => {
                    if let Err(error) = self.extended_request(request).await {
                        self.fail(error);
                        self.awaits_sync = true;
                        self.flush().await;
                    }
                }
                _ => return Err(protocol_error("unexpected message type")),
            }
        }
    }

    /// Waits for the client's next message between statements. Inside a block, the wait is limited
    /// by `idle_in_transaction_session_timeout`.
    async fn receive_command(&mut self) -> SqlResult<Request> {
        self.flush_if_full().await;
        let is_in_block = self.block().is_some();
        let deadline =
            if is_in_block { self.deadline("idle_in_transaction_session_timeout") } else { None };
        self.next_message(deadline).await
    }

    /// Waits for a message within a statement, such as COPY's data. The session is not idle then.
    pub(crate) async fn receive(&mut self) -> SqlResult<Request> {
        self.flush_if_full().await;
        self.next_message(/* idle_deadline */ None).await
    }

    async fn next_message(&mut self, idle_deadline: Option<Instant>) -> SqlResult<Request> {
        // Otherwise a client with a long pipeline could starve the others.
        yield_once().await;
        let request = wait_for(|| match self.transport.input.try_recv() {
            Ok(request) => Some(request),
            Err(TryRecvError::Disconnected) => Some(Err(protocol_error("invalid message"))),
            Err(TryRecvError::Empty) => has_passed(idle_deadline).then(|| {
                let message = "terminating connection due to idle-in-transaction timeout";
                Err(SqlError::new(SqlState::IdleInTransactionSessionTimeout, message))
            }),
        })
        .await;
        self.message_number += u64::from(is_cancelable(&request));
        request
    }

    /// Applies the settings in the startup message, accepts the client without authentication, and
    /// sends the key with which it can cancel statements.
    fn start_session(&mut self, startup: &Startup) -> SqlResult<()> {
        let (mut user, mut database) = ("postgres", None);
        let mut extensions = Vec::new();
        let options = startup.parameters.get("options");
        let option_words = split_options(options.map_or("", String::as_str));
        // As in PostgreSQL, `options` is applied first, so that the other parameters override it.
        let mut settings: Vec<_> = command_line_settings(&option_words).collect();
        for (name, value) in &startup.parameters {
            match &**name {
                "user" => user = value,
                "database" => database = Some(&**value),
                "options" => {}
                _ if name.starts_with("_pq_.") => extensions.push(name.clone()),
                _ => settings.push(StartupSetting { name, value }),
            }
        }
        let variables = Variables::for_client(self.id, user, database.unwrap_or(user), &settings)
            .map_err(suggest_recording)?;
        *self.cluster().variables(self.id) = Rc::new(variables);
        // A client that asks for a newer minor version or for protocol extensions (`_pq_.`) is told
        // that the server speaks only version 3.0, without those extensions.
        if startup.protocol_number_minor > 0 || !extensions.is_empty() {
            let version = pgwire::messages::ProtocolVersion::PROTOCOL3_0;
            self.send(&NegotiateProtocolVersion::new(version.into(), extensions));
        }
        self.send(&Authentication::Ok);
        let secret = SecretKey::I32(self.transport.client.secret);
        self.send(&BackendKeyData::new(self.id as i32, secret));
        Ok(())
    }

    /// Runs the statements of a Query message in order, and stops at the first error. The whole
    /// text is parsed first, so nothing runs if any statement has a syntax error.
    async fn simple_query(&mut self, text: &str) -> SqlResult<()> {
        let substitute = self.substitute_driver_query(text);
        let text = substitute.as_deref().unwrap_or(text);
        self.source = text.into();
        let statements =
            parse(text, Dialect::Postgres).map_err(|error| self.record_error(text, error))?;
        if statements.is_empty() {
            self.send(&EmptyQueryResponse::new());
        }
        for parsed @ ParsedStatement { statement, span, .. } in &statements {
            let text = &text[span.start as usize..span.end as usize];
            let is_batched = statements.len() > 1;
            if !is_batched {
                self.check_explicit_block(statement)?;
            }
            let reply = self.run_statement(parsed, text, is_batched).await?;
            let columns = reply.columns.iter().zip(&reply.column_types);
            let fields: Vec<_> = columns
                .map(|(name, data_type)| Field::new(name, *data_type, Format::Text))
                .collect();
            let is_query = matches!(statement, Statement::Query(_)) || !reply.rows.is_empty();
            // A result set may lack columns or rows. Unlike Describe, this protocol sends no NoData
            // for a statement that has none.
            if is_query || !fields.is_empty() {
                self.send_description(&fields, is_query);
                self.send_rows(&reply.rows, &fields).await?;
            }
            self.send_tag(&reply.command_tag);
        }
        Ok(())
    }

    /// Aborts the session's transaction and sends the error. A warning precedes the error if the
    /// batch has run DDL, which stays in effect.
    fn fail(&mut self, error: SqlError) {
        self.cluster().fail_session(self.id);
        if self.batch_has_ddl {
            self.send_warning(&unsupported("rolling back DDL"));
        }
        self.send(&error_response("ERROR", &suggest_recording(error), &self.source));
    }

    /// Ends a simple query or a pipeline, and tells the client to send the next.
    async fn finish_cycle(&mut self, result: SqlResult<()>) {
        // Failing first makes an implicit block roll back instead of committing.
        if let Err(error) = result {
            self.fail(error);
        }
        if let Err(error) = self.end_implicit_block().await {
            self.fail(error);
        }
        let status = match self.block() {
            Some(block) if block.has_failed => TransactionStatus::Error,
            Some(_) => TransactionStatus::Transaction,
            None => TransactionStatus::Idle,
        };
        // A portal lasts only as long as its transaction.
        if self.block().is_none() {
            self.portals.clear();
        }
        self.awaits_sync = false;
        self.batch_has_ddl = false;
        self.report_variables();
        self.send(&ReadyForQuery::new(status));
        self.flush().await;
    }

    /// Sends ParameterStatus for each of `REPORTED_VARIABLES` that has changed since the last call.
    /// The first call sends them all.
    fn report_variables(&mut self) {
        let current = Rc::clone(self.cluster().variables(self.id));
        let previous = self.reported_variables.replace(Rc::clone(&current));
        if previous.as_ref().is_some_and(|previous| Rc::ptr_eq(previous, &current)) {
            return;
        }
        for name in REPORTED_VARIABLES {
            if let Ok(value) = current.get(name)
                && previous.as_ref().is_none_or(|previous| previous.get(name) != Ok(value))
            {
                self.send(&ParameterStatus::new(name.into(), value.into()));
            }
        }
    }
}

impl Drop for Connection<'_> {
    /// Records the transaction of a client that is still connected when the server stops.
    fn drop(&mut self) {
        self.end_transaction(/* is_commit */ false);
    }
}

/// Splits the startup parameter `options` at white space. A backslash escapes the next character,
/// as in `-c default_transaction_isolation=repeatable\ read`.
fn split_options(options: &str) -> Vec<String> {
    let (mut words, mut word) = (Vec::new(), String::new());
    let mut characters = options.chars();
    while let Some(character) = characters.next() {
        match character {
            '\\' => word.extend(characters.next()),
            _ if character.is_whitespace() => words.push(std::mem::take(&mut word)),
            _ => word.push(character),
        }
    }
    words.push(word);
    words
}

/// Parses the words of `options`, which has settings of the form `-c name=value` or `--name=value`.
fn command_line_settings(words: &[String]) -> impl Iterator<Item = StartupSetting<'_>> {
    let words = words.iter().map(|word| word.trim_start_matches("-c").trim_start_matches("--"));
    words.filter(|word| !word.is_empty()).map(|word| {
        let (name, value) = word.split_once('=').unwrap_or((word, ""));
        StartupSetting { name, value }
    })
}
