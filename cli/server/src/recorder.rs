//! Records a connection's statements and transactions in the report.
//!
//! Each query or write is classified by the routing analysis, from its text and the design. The
//! shards that it happened to touch play no part, because a test database is too small to show
//! where rows would be in production. For example, the first user and the first order both get the
//! ID 1 and so share a shard, but a transaction that inserts both is reported as a cross-shard
//! write.
//!
//! Literals are replaced with placeholders, so that `WHERE id = 7` and `WHERE id = 8` are both
//! counted as `WHERE id = $1`. `grouping` decides which calls form a transaction.

use crate::connection::Connection;
use crate::copy;
use crate::cursors::cursor_command;
use crate::engine::Engine;
use crate::grouping::{TransactionMode, TransactionSink};
use crate::response::unsupported;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::gateway::AnalyzedCall;
use shardlab_sql::parse::normalize;
use shardlab_sql::parse::scanner::scan;
use shardlab_sql::parse::statement::{Statement, TransactionControl as Control};
use shardlab_sql::routing::{Category, Route, TransactionLog};
use shardlab_sql::{Dialect, SqlError, SqlResult, SqlState};
use std::cell::RefCell;
use std::mem::take;
use std::num::NonZeroUsize;

/// The depth of the savepoints that count as transactions, like `shardlab record --savepoints`.
const SAVEPOINTS_VARIABLE: &str = "shardlab.savepoints";
/// The SQLSTATE classes of an unsupported feature (0A), an invalid schema name (3F), and a syntax
/// error or access rule violation (42).
const REFUSAL_CLASSES: [&str; 3] = ["0A", "3F", "42"];
/// The classes of an invalid transaction state (25) and an unknown prepared statement (26), in
/// which a statement is not even attempted.
const UNATTEMPTED_CLASSES: [&str; 2] = ["25", "26"];

/// One execution of a query or a write.
pub(crate) struct Call {
    template: String,
    analysis: AnalyzedCall,
}

/// Adds one connection's calls to the report.
pub(crate) struct Recorder<'e> {
    engine: &'e RefCell<Engine>,
    /// The calls of the current transaction.
    log: TransactionLog,
}

impl<'e> Recorder<'e> {
    pub(crate) fn new(engine: &'e RefCell<Engine>) -> Self {
        Self { engine, log: TransactionLog::default() }
    }
}

impl TransactionSink for Recorder<'_> {
    type Call = Call;

    fn add_call(&mut self, Call { template, analysis }: Call) {
        let AnalyzedCall { shape, arguments, .. } = &analysis;
        let report = &mut self.engine.borrow_mut().report;
        report.add_statement(&mut self.log, &analysis.router(), &template, shape, arguments);
    }

    fn end_transaction(&mut self) {
        self.engine.borrow_mut().report.add_transaction(&take(&mut self.log));
    }

    fn note_split_transaction(&mut self) {
        let reason = "The transaction was too long to hold back, and was counted in parts.";
        let text = "End of a long transaction";
        self.engine.borrow_mut().report.add_failure(Category::NotAnalyzed, text, reason);
    }
}

fn is_in_classes(error: &SqlError, classes: &[&str]) -> bool {
    classes.contains(&&error.state.code()[..2])
}

/// Whether a statement that ended with `error` belongs in the report under its route. One that
/// violates a constraint or is canceled does, since that depends on the rows and on timing.
pub(crate) fn has_route(error: &SqlError) -> bool {
    !is_in_classes(error, &REFUSAL_CLASSES) && !is_in_classes(error, &UNATTEMPTED_CLASSES)
}

/// The text with placeholders for its literals, or the unchanged text if it cannot be normalized.
fn template(text: &str) -> String {
    normalize(text, Dialect::Postgres).unwrap_or_else(|_| text.into())
}

/// The query in the text of a DECLARE. Drivers invent a new name for each cursor, which would keep
/// equal queries from being counted together.
fn declared_query(text: &str) -> &str {
    scan(text).find(|token| token.is("for")).map_or(text, |keyword| &text[keyword.end()..])
}

/// The name of the prepared statement that an EXECUTE runs, perhaps under EXPLAIN.
fn executed_name(statement: &Statement) -> Option<&str> {
    match statement {
        Statement::Execute(execute) => Some(&execute.name.text),
        Statement::Explain(_, inner) => executed_name(inner),
        _ => None,
    }
}

impl Connection<'_> {
    /// Adds the statement to the report, if it is or runs a query or a write.
    pub(crate) fn record_call(&mut self, statement: &Statement, text: &str) {
        let analysis = match statement {
            Statement::CopyIn(copy) => {
                self.cluster().analyze_call(self.id, &copy::insert(copy, String::new()))
            }
            _ => self.cluster().analyze_call(self.id, statement),
        };
        let Some(analysis) = analysis else { return };
        let template = self.template_of(statement, text);
        match analysis {
            Ok(analysis) => {
                let argument_bytes: usize = analysis.arguments.iter().map(String::len).sum();
                let bytes = size_of::<Call>() + template.len() + argument_bytes;
                self.grouping.add_call(Call { template, analysis }, bytes);
            }
            Err(reason) => {
                let report = &mut self.engine.borrow_mut().report;
                report.add_failure(Category::NotAnalyzed, &template, &reason);
            }
        }
    }

    /// The text under which a call is listed. For a prepared statement or a cursor, that is the
    /// text of the statement that it runs.
    fn template_of(&self, statement: &Statement, text: &str) -> String {
        let prepared = executed_name(statement)
            .and_then(|name| self.cluster().prepared_statements(self.id).get(name).ok());
        match prepared {
            Some(prepared) => template(&prepared.text),
            None if cursor_command(statement).is_some() => template(declared_query(text)),
            None => template(text),
        }
    }

    /// The definition of a transaction that the session has chosen.
    pub(crate) fn transaction_mode(&self) -> SqlResult<TransactionMode> {
        let mut cluster = self.cluster();
        let value = cluster.variables(self.id).get(SAVEPOINTS_VARIABLE).unwrap_or_default();
        let depth = if value.is_empty() { Ok(0) } else { value.parse() };
        let depth = depth.map_err(|_| {
            let message =
                format!("invalid value for parameter \"{SAVEPOINTS_VARIABLE}\": \"{value}\"");
            SqlError::new(SqlState::InvalidParameterValue, message)
                .hint("give the depth of the savepoints that count as transactions, or 0 for none")
        })?;
        let savepoints =
            NonZeroUsize::new(depth).map(|depth| TransactionMode::Savepoints { depth });
        Ok(savepoints.unwrap_or(TransactionMode::Server))
    }

    /// Notes a transaction control statement that has succeeded, unless it ends the block.
    pub(crate) fn record_control(&mut self, control: &Control) {
        match control {
            Control::Begin(_) => self.grouping.begin(),
            Control::Savepoint(name) => self.grouping.open_savepoint(&name.text),
            Control::Release(name) => self.grouping.release(&name.text),
            Control::RollbackTo(name) => self.grouping.roll_back_to(&name.text),
            _ => {}
        }
    }

    /// Adds the statement to the report if the error is a refusal. Returns the error to send to the
    /// client, which is replaced with a clearer one if the statement reads a system catalog.
    pub(crate) fn record_error(&self, text: &str, mut error: SqlError) -> SqlError {
        if is_in_classes(&error, &REFUSAL_CLASSES) {
            if reads_system_catalog(text, self.cluster().gateway().catalog()) {
                let hint = "use SHOW TABLES and SHOW COLUMNS FROM name instead of \\dt and \\d";
                error = unsupported("querying the system catalogs").hint(hint);
            }
            let (category, reason) = (Category::Statement(Route::Refused), error.to_string());
            self.engine.borrow_mut().report.add_failure(category, &template(text), &reason);
        }
        error
    }
}

/// Whether FROM or JOIN is followed by `information_schema` or a name that starts with `pg_`, other
/// than a relation of the user's, such as `pg_search_documents`. This looks only at tokens, so it
/// also works for text that the parser rejects.
fn reads_system_catalog(text: &str, catalog: &Catalog) -> bool {
    let is_catalog = |name: String| {
        (name.starts_with("pg_") || name == "information_schema")
            && catalog.relation_kind(&name).is_none()
    };
    let mut pairs = scan(text).zip(scan(text).skip(1));
    pairs.any(|(keyword, next)| {
        keyword.is_any(&["from", "join"]) && next.name().is_some_and(is_catalog)
    })
}
