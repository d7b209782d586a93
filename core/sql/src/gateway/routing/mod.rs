//! Applies the routing analysis of `shardlab_routing` to this engine, for `SET scatter = off` and
//! for a server's report.
//!
//! Whether a *plan* scatters depends on the statistics. While two tables hold one row each, as in a
//! test, the cheapest way to join them may be to read both in full. The user wants to know whether
//! the *statement* would scatter in production, which only its text and the design decide.
//!
//! For example, `SELECT * FROM a JOIN b ON b.id = a.b_id WHERE a.id = 1` needs one key of each
//! table. `SET scatter = off` accepts it at any size, whichever plan then runs.
//!
//! `design` describes the catalog to the analysis. The gateway does so only when a statement is
//! first analyzed under a new catalog, so sessions that allow scatters pay nothing.

mod design;

pub(super) use design::Design;

use super::{Gateway, SessionContext};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_routing::{Explanation, ParsedCall, Route, Router, Shape};
use shardlab_sql_query::catalog::Catalog;
use shardlab_sql_syntax::cursor::CursorCommand;
use shardlab_sql_syntax::statement::{SessionCommand, Statement};
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// The message for a statement that `SET scatter = off` rejects as a scatter.
pub const SCATTER_DISABLED_MESSAGE: &str =
    "statement would read from all shards, but scatter is off";

/// One execution of a statement, with the design under which it was analyzed.
#[derive(Clone, Debug)]
pub struct AnalyzedCall {
    design: Rc<Design>,
    pub shape: Shape,
    /// The statement's values, to which the parameters of `shape` refer.
    pub arguments: Vec<String>,
}

impl AnalyzedCall {
    /// The router that plans `shape`.
    #[must_use]
    pub fn router(&self) -> Router<'_> {
        self.design.router(&self.shape)
    }

    /// The statement's route, with its reason and a remedy.
    #[must_use]
    pub fn explain(&self) -> Explanation {
        let router = self.router();
        router.explain(&self.shape, &router.plan(&self.shape))
    }
}

/// The query or write that `statement` is or runs. `None` for a statement that has no route, such
/// as DDL, a plain EXPLAIN, or ON SHARD, which names its shard itself.
pub(super) fn routed_part(statement: &Statement) -> Option<&Statement> {
    match statement {
        Statement::Query(_)
        | Statement::Insert(_)
        | Statement::Update(_)
        | Statement::Delete(_) => Some(statement),
        Statement::Explain(options, inner) if options.analyze => routed_part(inner),
        Statement::Session(SessionCommand::Cursor(CursorCommand::Declare { query, .. })) => {
            Some(query)
        }
        _ => None,
    }
}

impl Gateway {
    /// Analyzes a query or a write. The error says why the analysis could not read it.
    pub(super) fn analyze_call(
        &mut self,
        catalog: &Rc<Catalog>,
        statement: &Statement,
    ) -> Result<AnalyzedCall, String> {
        self.design.take_if(|design| !design.describes(catalog));
        let design = Rc::clone(self.design.get_or_insert_with(|| Rc::new(Design::new(catalog))));
        let ParsedCall { shape, arguments } = design.schema.analyze_parsed(statement)?;
        Ok(AnalyzedCall { design, shape, arguments })
    }
}

impl SessionContext<'_> {
    /// Enforces `SET scatter = off`. The caller has planned the statement, so that a mistake in it
    /// gets its usual error, but has not yet sent any request.
    pub(super) fn check_scatter(&mut self, statement: &Statement) -> SqlResult<()> {
        if !self.session.options.rejects_scatter {
            return Ok(());
        }
        let Some(statement) = routed_part(statement) else { return Ok(()) };
        let catalog = Rc::clone(self.statement_catalog());
        let call = self.gateway.analyze_call(&catalog, statement).map_err(|reason| {
            rejection(format!("statement cannot be analyzed, and scatter is off: {reason}"))
                .hint("simplify the statement, or SET scatter = on")
        })?;
        let Explanation { route, reason, remedy, .. } = call.explain();
        if route == Route::Scatter {
            return Err(rejection(SCATTER_DISABLED_MESSAGE.into()).hint(format!(
                "{reason} {remedy} Another shard key or a GLOBAL index may also help."
            )));
        }
        Ok(())
    }
}

fn rejection(message: String) -> SqlError {
    SqlError::new(SqlState::ProhibitedSqlStatementAttempted, message)
}
